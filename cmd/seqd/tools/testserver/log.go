package testserver

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/proc"
)

// messagesOf maps each logging setting that seqd supports to the start of the messages that it selects.
var messagesOf = map[string]string{
	"log_statement":              "statement",
	"log_duration":               "statement",
	"log_min_duration_statement": "statement",
	"log_min_messages":           "message from a function",
}

var (
	// unsupportedLog matches PostgreSQL's other settings that select messages.
	unsupportedLog = regexp.MustCompile(
		`^log_(connections|disconnections|lock_waits|\w+_stats|min_error_statement|min_duration_sample|transaction_\w+)$`)
	// logsNothing matches an assignment that turns one of them off. So does 0, but only for a switch or a rate.
	logsNothing = regexp.MustCompile(`(?i)(=(off|false|no|-1|fatal|panic)|(s|rate)=0)$`)
)

// requestedMessages returns the start of each message that the values of --set ask for. It also returns a warning for
// each logging setting that has no effect.
func requestedMessages(set []string) (messages, warnings []string) {
	for name, value := range config.Assignments(set) {
		name = strings.ToLower(name)
		switch {
		case messagesOf[name] != "":
			messages = append(messages, messagesOf[name])
		case unsupportedLog.MatchString(name) && !logsNothing.MatchString(name+"="+value):
			warnings = append(warnings, "--set "+name+" has no effect; seqd supports only these logging settings: "+
				strings.Join(slices.Sorted(maps.Keys(messagesOf)), ", "))
		}
	}

	return messages, warnings
}

// infoLine matches the start of a line at level INFO, up to its message.
var infoLine = regexp.MustCompile(`^time=\S+ level=INFO msg="?`)

// maxProblems is the number of lines that are kept for the report of a failure.
const maxProblems = 400

// serverLog sorts the lines of the server log. Until the server has exited, only the goroutine that calls read may use
// the fields from isReady on.
type serverLog struct {
	requested []string // The result of requestedMessages.
	out       io.Writer
	ready     chan started

	isReady   bool
	scripts   scriptLog
	problems  []string // The lines for text.
	recreated bool     // A client has tried to recreate the default database.
}

// level returns the server's --log-level.
func (l *serverLog) level() string {
	if l.requested != nil {
		return "info"
	}
	return "warn"
}

// read handles the next line.
func (l *serverLog) read(line string) {
	if start := infoLine.FindString(line); start != "" {
		begins := func(message string) bool { return strings.HasPrefix(line[len(start):], message) }
		if slices.ContainsFunc(l.requested, begins) {
			fmt.Fprintln(l.out, line)
		}
		return
	}

	switch address := proc.ReadyAddress(line); {
	case address != "" && !l.isReady:
		l.isReady = true
		l.ready <- started{address, l.scripts}
	case strings.Contains(line, recreatedDefault):
		l.recreated = true
	default:
		l.problems = append(l.problems[max(0, len(l.problems)+1-maxProblems):], line)
		if !l.isReady {
			l.scripts.read(line)
		}
	}
}

// text returns the most recent warnings and errors.
func (l *serverLog) text() string { return strings.Join(l.problems, "\n") }
