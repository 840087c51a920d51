// Package copyformat reads and writes the data of COPY in text, CSV and binary format, and validates the options of
// COPY. It does no I/O and knows nothing about tables or data types: a field is a sequence of bytes.
//
// The formats and their errors are those of PostgreSQL 15. The options that PostgreSQL 16 to 18 added behave as in
// PostgreSQL 18.
package copyformat

import (
	"slices"
	"strings"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Options holds the validated options of a COPY statement.
type Options struct {
	CSV, Binary bool
	Freeze      bool
	// Encoding is the encoding of data in text or CSV format.
	Encoding *charset.Encoding
	// HasDefault is true if the DEFAULT option was given.
	HasDefault bool
	// IgnoreErrors is true for ON_ERROR ignore.
	IgnoreErrors bool
	// RejectLimit is the maximum number of rows that ON_ERROR may skip, or 0 for no limit.
	RejectLimit int64
	// Verbose and Silent are true for the corresponding values of LOG_VERBOSITY.
	Verbose, Silent bool

	header, matchHeader                 bool
	delimiter, quote, escape            string
	null, defaultMarker                 string
	forceQuote, forceNotNull, forceNull columnSet

	columns []string // Names of the copied columns.
}

// columnSet is the argument of a FORCE_* option.
type columnSet struct {
	all     bool
	names   []string
	applies []bool // For each copied column, whether the option applies to it.
}

// ParseOptions validates the options of c. The argument client is the session's client encoding; nil means UTF8.
// Call SetColumns before you use the result to read or write data.
func ParseOptions(c *parser.CopyStmt, client *charset.Encoding) (*Options, error) {
	o := &Options{Encoding: client}
	if client == nil {
		o.Encoding = charset.UTF8
	}

	given := map[string]bool{}
	for _, option := range c.Options {
		if given[option.Name] {
			return nil, sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(int(option.Pos))
		}
		if err := o.set(option, c.From); err != nil {
			return nil, err
		}
		given[option.Name] = true
	}

	for _, name := range []string{"delimiter", "null", "default"} {
		if o.Binary && given[name] {
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "cannot specify %s in BINARY mode", strings.ToUpper(name))
		}
	}

	o.setDefaults(given)
	if err := o.checkCharacters(); err != nil {
		return nil, err
	}
	if err := o.checkModes(given, c.From); err != nil {
		return nil, err
	}

	return o, o.checkNewerOptions(c.From)
}

func (o *Options) set(option parser.CopyOption, from bool) (err error) {
	var word string
	switch option.Name {
	case "format":
		word, err = stringValue(option)
		o.CSV = word == "csv"
		o.Binary = word == "binary"
		if err == nil && !o.CSV && !o.Binary && word != "text" {
			return invalidOption(option, "COPY format \"%s\" not recognized", word)
		}
	case "freeze":
		o.Freeze, err = boolValue(option)
	case "delimiter":
		o.delimiter, err = stringValue(option)
	case "null":
		o.null, err = stringValue(option)
	case "default":
		o.HasDefault = true
		o.defaultMarker, err = stringValue(option)
	case "header":
		return o.setHeader(option, from)
	case "quote":
		o.quote, err = stringValue(option)
	case "escape":
		o.escape, err = stringValue(option)
	case "force_quote":
		return o.forceQuote.set(option)
	case "force_not_null":
		return o.forceNotNull.set(option)
	case "force_null":
		return o.forceNull.set(option)
	case "encoding":
		word, err = stringValue(option)
		o.Encoding = charset.Find(word)
		if err == nil && o.Encoding == nil {
			return invalidOption(option, "argument to option \"%s\" must be a valid encoding name", option.Name)
		}
	case "on_error":
		if option.Given && !from {
			return invalidOption(option, "COPY ON_ERROR cannot be used with COPY TO")
		}
		word, err = keywordValue(option, "stop", "ignore")
		o.IgnoreErrors = word == "ignore"
	case "log_verbosity":
		word, err = keywordValue(option, "silent", "default", "verbose")
		o.Verbose = word == "verbose"
		o.Silent = word == "silent"
	case "reject_limit":
		o.RejectLimit, err = rejectLimit(option)
	default:
		return sqlstate.Errorf(sqlstate.SyntaxError, "option \"%s\" not recognized", option.Name).At(int(option.Pos))
	}

	return err
}

func invalidOption(option parser.CopyOption, format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, format, args...).At(int(option.Pos))
}

// stringValue returns an option's argument as a string, whatever its syntax was.
func stringValue(option parser.CopyOption) (string, error) {
	switch {
	case !option.Given:
		return "", sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a parameter", option.Name)
	case option.Star:
		return "*", nil
	case option.List != nil:
		return strings.Join(option.List, "."), nil
	}

	return option.Text, nil
}

// keywordValue returns an option's argument in lowercase. The argument must be one of the given keywords.
func keywordValue(option parser.CopyOption, keywords ...string) (string, error) {
	text, err := stringValue(option)
	word := strings.ToLower(text)
	if err == nil && !slices.Contains(keywords, word) {
		err = invalidOption(option, "COPY %s \"%s\" not recognized", strings.ToUpper(option.Name), text)
	}
	return word, err
}

// boolValue returns an option's argument as a Boolean. It accepts fewer spellings than the boolean type does.
func boolValue(option parser.CopyOption) (bool, error) {
	if !option.Given {
		return true, nil
	}

	switch strings.ToLower(option.Text) {
	case "true", "on", "1":
		return true, nil
	case "false", "off", "0":
		return false, nil
	}

	return false, sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a Boolean value", option.Name)
}

func rejectLimit(option parser.CopyOption) (int64, error) {
	if !option.Given || option.Star || option.List != nil {
		return 0, sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a numeric value", option.Name)
	}

	limit, err := pgtypes.ParseText(pgtypes.Int8, option.Text)
	if err != nil {
		return 0, err
	}
	if limit.Int() <= 0 {
		return 0, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"REJECT_LIMIT (%d) must be greater than zero", limit.Int())
	}

	return limit.Int(), nil
}

func (o *Options) setHeader(option parser.CopyOption, from bool) (err error) {
	if strings.EqualFold(option.Text, "match") {
		if !from {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"cannot use \"%s\" with HEADER in COPY TO", option.Text)
		}
		o.header = true
		o.matchHeader = true
		return nil
	}

	if o.header, err = boolValue(option); err != nil {
		return sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a Boolean value or \"match\"", option.Name)
	}

	return nil
}

func (c *columnSet) set(option parser.CopyOption) error {
	c.all = option.Star
	c.names = option.List
	if !c.all && c.names == nil {
		return invalidOption(option, "argument to option \"%s\" must be a list of column names", option.Name)
	}
	return nil
}

func (o *Options) setDefaults(given map[string]bool) {
	if !given["delimiter"] {
		o.delimiter = "\t"
		if o.CSV {
			o.delimiter = ","
		}
	}

	if !given["null"] && !o.CSV {
		o.null = `\N`
	}
	if o.CSV && !given["quote"] {
		o.quote = `"`
	}
	if o.CSV && !given["escape"] {
		o.escape = o.quote
	}
}

func (o *Options) checkCharacters() error {
	switch {
	case len(o.delimiter) != 1:
		return unsupported("COPY delimiter must be a single one-byte character")
	case strings.ContainsAny(o.delimiter, "\r\n"):
		return sqlstate.New(sqlstate.InvalidParameterValue, "COPY delimiter cannot be newline or carriage return")
	case strings.ContainsAny(o.null, "\r\n"):
		return sqlstate.New(sqlstate.InvalidParameterValue,
			"COPY null representation cannot use newline or carriage return")
	case strings.ContainsAny(o.defaultMarker, "\r\n"):
		return sqlstate.New(sqlstate.InvalidParameterValue,
			"COPY default representation cannot use newline or carriage return")
	case !o.CSV && strings.Contains(`\.abcdefghijklmnopqrstuvwxyz0123456789`, o.delimiter):
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, "COPY delimiter cannot be \"%s\"", o.delimiter)
	}

	return nil
}

func (o *Options) checkModes(given map[string]bool, from bool) error {
	switch {
	case o.Binary && o.header:
		return unsupported("cannot specify HEADER in BINARY mode")
	case !o.CSV && given["quote"]:
		return unsupported("COPY quote available only in CSV mode")
	case o.CSV && len(o.quote) != 1:
		return unsupported("COPY quote must be a single one-byte character")
	case o.CSV && o.delimiter == o.quote:
		return sqlstate.New(sqlstate.InvalidParameterValue, "COPY delimiter and quote must be different")
	case !o.CSV && given["escape"]:
		return unsupported("COPY escape available only in CSV mode")
	case o.CSV && len(o.escape) != 1:
		return unsupported("COPY escape must be a single one-byte character")
	case !o.CSV && given["force_quote"]:
		return unsupported("COPY force quote available only in CSV mode")
	case given["force_quote"] && from:
		return unsupported("COPY force quote only available using COPY TO")
	case !o.CSV && given["force_not_null"]:
		return unsupported("COPY force not null available only in CSV mode")
	case given["force_not_null"] && !from:
		return unsupported("COPY force not null only available using COPY FROM")
	case !o.CSV && given["force_null"]:
		return unsupported("COPY force null available only in CSV mode")
	case given["force_null"] && !from:
		return unsupported("COPY force null only available using COPY FROM")
	case strings.Contains(o.null, o.delimiter):
		return unsupported("COPY delimiter must not appear in the NULL specification")
	case o.CSV && strings.Contains(o.null, o.quote):
		return unsupported("CSV quote character must not appear in the NULL specification")
	}

	return nil
}

// checkNewerOptions validates the options that PostgreSQL 16 to 18 added.
func (o *Options) checkNewerOptions(from bool) error {
	switch {
	case o.HasDefault && !from:
		return unsupported("COPY DEFAULT cannot be used with COPY TO")
	case strings.Contains(o.defaultMarker, o.delimiter):
		return unsupported("COPY delimiter character must not appear in the DEFAULT specification")
	case o.CSV && strings.Contains(o.defaultMarker, o.quote):
		return unsupported("CSV quote character must not appear in the DEFAULT specification")
	case o.HasDefault && o.defaultMarker == o.null:
		return unsupported("NULL specification and DEFAULT specification cannot be the same")
	case o.Binary && o.IgnoreErrors:
		return sqlstate.New(sqlstate.SyntaxError, "only ON_ERROR STOP is allowed in BINARY mode")
	case o.RejectLimit > 0 && !o.IgnoreErrors:
		return sqlstate.New(sqlstate.InvalidParameterValue, "COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE")
	}

	return nil
}

func unsupported(message string) error { return sqlstate.New(sqlstate.FeatureNotSupported, message) }

// CheckColumns validates a column list of COPY against the available columns. The name of the relation is empty
// for a query.
func CheckColumns(available, listed []string, relation string) error {
	for i, name := range listed {
		switch {
		case !slices.Contains(available, name) && relation == "":
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" does not exist", name)
		case !slices.Contains(available, name):
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist",
				name, relation)
		case slices.Contains(listed[:i], name):
			return sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" specified more than once", name)
		}
	}

	return nil
}

// SetColumns sets the names of the copied columns, and validates the column lists of the FORCE_* options.
func (o *Options) SetColumns(available, copied []string, relation string) error {
	o.columns = copied

	for i, set := range []*columnSet{&o.forceQuote, &o.forceNotNull, &o.forceNull} {
		if err := CheckColumns(available, set.names, relation); err != nil {
			return err
		}

		set.applies = slices.Repeat([]bool{set.all}, len(copied))
		for _, name := range set.names {
			at := slices.Index(copied, name)
			if at < 0 {
				option := [...]string{"FORCE_QUOTE", "FORCE_NOT_NULL", "FORCE_NULL"}[i]
				return sqlstate.Errorf(sqlstate.InvalidColumnReference,
					"%s column \"%s\" not referenced by COPY", option, name)
			}
			set.applies[at] = true
		}
	}

	return nil
}
