package testserver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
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

// read handles the next line. The line that says that the server is ready, and a fatal error, are not records.
func (l *serverLog) read(line string) {
	r, isRecord := parseRecord(line)
	if isRecord {
		line = asText(r)
	}

	switch address := proc.ReadyAddress(line); {
	case isRecord && r.Level == slog.LevelInfo:
		if slices.ContainsFunc(l.requested, func(start string) bool { return strings.HasPrefix(r.Message, start) }) {
			fmt.Fprintln(l.out, line)
		}
	case address != "" && !l.isReady:
		l.isReady = true
		l.ready <- started{address, l.scripts}
	case r.Message == "a client tried to recreate the default database":
		l.recreated = true
	default:
		l.problems = append(l.problems[max(0, len(l.problems)+1-maxProblems):], line)
		if !l.isReady {
			l.scripts.read(r)
		}
	}
}

// text returns the most recent warnings and errors.
func (l *serverLog) text() string { return strings.Join(l.problems, "\n") }

// parseRecord reads a line of slog.JSONHandler, which starts with the time, the level and the message.
func parseRecord(line string) (r slog.Record, ok bool) {
	attrs := parseObject([]byte(line))
	if len(attrs) < 3 {
		return r, false
	}

	r.Message = attrs[2].Value.String()
	r.AddAttrs(attrs[3:]...)
	return r, r.Time.UnmarshalText([]byte(attrs[0].Value.String())) == nil &&
		r.Level.UnmarshalText([]byte(attrs[1].Value.String())) == nil
}

// parseObject returns the members of a JSON object in their order, which a map would lose. It returns nil for
// any other text.
func parseObject(text []byte) (attrs []slog.Attr) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if start, _ := d.Token(); start != json.Delim('{') {
		return nil
	}

	for d.More() {
		key, err := d.Token()
		start := d.InputOffset()

		var value any
		if err != nil || d.Decode(&value) != nil {
			return nil
		}
		if _, isGroup := value.(map[string]any); isGroup {
			value = parseObject(bytes.TrimLeft(text[start:d.InputOffset()], ": "))
		}

		attrs = append(attrs, slog.Any(fmt.Sprint(key), value))
	}

	return attrs
}

// asText formats a record as --log-format=text does.
func asText(r slog.Record) string {
	var b strings.Builder
	_ = slog.NewTextHandler(&b, nil).Handle(context.Background(), r) // A Builder cannot fail.
	return strings.TrimSuffix(b.String(), "\n")
}
