package examples

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// page is a page of the manual, with its notes applied.
type page struct {
	blocks        []*block
	before, after []string // Steps.
	testedBy      string   // The test that generates the whole page.
}

// block is a code block.
type block struct {
	line          int
	heading       string // The second-level heading above the block.
	language      string // It is "sh" for an indented block.
	written       string // The text as the page has it, which selectors match.
	text          string // The text after the replacements.
	generated     bool
	notes         map[string]string
	before, after []string // Steps.
}

var (
	listItem  = regexp.MustCompile(`^ *([-*]|\d+\.) +`)
	generated = regexp.MustCompile(`^<!-- made by .*: (begin|end) -->`)
)

func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// blocks returns the fenced and indented code blocks of a Markdown text, including those in lists.
func blocks(markdown string) (blocks []*block) {
	lines := strings.Split(markdown, "\n")
	heading, made, margin := "", false, 0 // The margin is the indentation of the current list item's text.
	for i := 0; i < len(lines); i++ {
		line, indent := lines[i], indentation(lines[i])
		afterBlank := i == 0 || lines[i-1] == "" || lines[i-1][0] == '#' || strings.HasPrefix(lines[i-1], "<!--")
		if line != "" && afterBlank && indent < margin {
			margin = indent
		}

		b := &block{line: i + 1, heading: heading, generated: made, notes: map[string]string{}}
		var code []string
		switch language, fenced := strings.CutPrefix(line[indent:], "```"); {
		case fenced:
			b.language = language
			for i++; i < len(lines) && strings.TrimSpace(lines[i]) != "```"; i++ {
				code = append(code, lines[i][min(indent, indentation(lines[i])):])
			}
		case afterBlank && indent >= margin+4:
			b.language = "sh"
			for ; i < len(lines) && (lines[i] == "" || indentation(lines[i]) >= margin+4); i++ {
				code = append(code, lines[i][min(margin+4, len(lines[i])):])
			}
			i--
		case strings.HasPrefix(line, "## "):
			heading = line[3:]
		case generated.MatchString(line):
			made = strings.Contains(line, ": begin")
		case listItem.MatchString(line):
			margin = len(listItem.FindString(line))
		}

		if code != nil {
			b.written = strings.TrimRight(strings.Join(code, "\n"), "\n") + "\n"
			b.text = b.written
			blocks = append(blocks, b)
		}
	}

	return blocks
}

// runs reports whether this package runs the block.
func (b *block) runs() bool {
	return !b.generated && b.notes["tested-by"]+b.notes["cannot-run"]+b.notes["not-an-example"] == ""
}

var (
	comment      = regexp.MustCompile(`(?m)^#.*$`)
	continuation = regexp.MustCompile(`\n[ \t]+`)
	ordinal      = regexp.MustCompile(`^(.*) #([1-9]\d*)$`)
	sudo         = regexp.MustCompile(`\bsudo\b`)
)

// parsePage applies notes to a page. It fails if a note is outdated, or if a block is not accounted for.
func parsePage(markdown, notes string) (*page, error) {
	p := &page{blocks: blocks(markdown)}
	var problems []error
	selected := p.blocks
	wholePage := true
	for line := range strings.Lines(continuation.ReplaceAllString(comment.ReplaceAllString(notes, ""), "\x00")) {
		line = strings.TrimSpace(strings.ReplaceAll(line, "\x00", "\n"))
		var err error
		if selector, ok := strings.CutPrefix(line, "@ "); ok {
			selected, err = p.find(selector)
			wholePage = false
		} else if line != "" && (wholePage || selected != nil) {
			err = p.note(line, selected, wholePage)
		}

		if err != nil {
			problems = append(problems, fmt.Errorf("the note %q %w", line, err))
		}
	}

	for _, b := range p.blocks {
		switch {
		case !b.runs():
		case !slices.Contains([]string{"sh", "sql", "text", ""}, b.language):
			problems = append(problems,
				fmt.Errorf("line %d: no test runs this %s block; add tested-by or cannot-run to the notes",
					b.line, b.language))
		case b.language == "sh" && sudo.MatchString(b.text):
			problems = append(problems, fmt.Errorf(
				"line %d: this test does not run sudo; add replace, tested-by or cannot-run to the notes", b.line))
		}
	}

	return p, errors.Join(problems...)
}

// find returns the blocks that a selector selects.
func (p *page) find(selector string) (found []*block, err error) {
	heading, section := strings.CutPrefix(selector, "## ")
	nth := 0
	if m := ordinal.FindStringSubmatch(selector); m != nil {
		selector = m[1]
		nth, _ = strconv.Atoi(m[2]) // The pattern matches only digits.
	}

	for _, b := range p.blocks {
		if (section && b.heading == heading) || (!section && strings.Contains(b.written, selector)) {
			found = append(found, b)
		}
	}

	switch {
	case len(found) < max(nth, 1):
		return nil, errors.New("selects no block")
	case nth > 0:
		return found[nth-1 : nth], nil
	case len(found) > 1 && !section:
		return nil, fmt.Errorf("selects several blocks, at lines %d and %d", found[0].line, found[1].line)
	}

	return found, nil
}

// note applies a note to the selected blocks.
func (p *page) note(line string, selected []*block, wholePage bool) error {
	key, value, _ := strings.Cut(line, ":")
	value = strings.TrimSpace(value)
	if value == "" {
		return errors.New("has no value")
	}

	switch {
	case key == "replace":
		return replace(selected, value)
	case key == "before" && wholePage:
		p.before = append(p.before, value)
	case key == "after" && wholePage:
		p.after = append(p.after, value)
	case key == "before":
		selected[0].before = append(selected[0].before, value)
	case key == "after":
		last := selected[len(selected)-1]
		last.after = append(last.after, value)
	case key == "tested-by" && wholePage:
		p.testedBy = value
		for _, b := range selected {
			b.generated = true
		}
	case slices.Contains([]string{"tested-by", "cannot-run", "not-an-example", "varies", "status", "retry"}, key):
		for _, b := range selected {
			b.notes[key] = value
		}
	default:
		return errors.New("is of an unknown kind")
	}

	return nil
}

func replace(blocks []*block, rule string) error {
	from, to, ok := strings.Cut(rule, " =>")
	if !ok {
		return errors.New(`has no " =>"`)
	}
	if !slices.ContainsFunc(blocks, func(b *block) bool { return strings.Contains(b.text, from) }) {
		return errors.New("replaces nothing")
	}

	for _, b := range blocks {
		b.text = strings.ReplaceAll(b.text, from, strings.TrimPrefix(to, " "))
	}

	return nil
}
