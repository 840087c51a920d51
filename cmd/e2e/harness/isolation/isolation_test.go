package isolation

import (
	"strings"
	"testing"
)

func TestSpecGoesOnWithALaterPermutation(t *testing.T) {
	const sessions = "session one\nsetup { BEGIN }\nstep \"permutation\" { SELECT '# permutation' }\nstep b { COMMIT }\n"
	s := parse("x", "# A session {\nsetup { A }\nsetup # teardown\n{ B }\nteardown { C }\n"+sessions+
		"permutation b\npermutation\n \"permutation\"(*) b")
	want := "setup { A }\nsetup { B }\nteardown { C }\n" + sessions + "\npermutation\n \"permutation\"(*) b\n"
	if got := s.from(1); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestResult(t *testing.T) {
	s := &Spec{expected: [][]string{{"a\n1\n", "b\n2\n", "c\n3\n", "d\n4\n", "e\n5\n"}, {"a\n1\n", "b\n20\n"}}}
	r := &Result{All: 5}
	for _, got := range []string{"a\n1\n", "b\n20\n", "c\n30\n", "d\n4\n" + hangs} {
		r.add(s, got)
	}

	if want := "  2 equal of   5; by an alternative output: 1; hung: 1; not played after that: 1"; r.String() != want {
		t.Fatalf("got %q, want %q", r, want)
	}
	if !strings.Contains(r.Different[0], "\n- 3\n+ 30\n") {
		t.Errorf("the difference is shown as\n%s", r.Different[0])
	}
}
