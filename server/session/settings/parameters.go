package settings

import (
	_ "embed"
	"maps"
	"slices"
	"strconv"
	"strings"
)

type kind byte

const (
	text kind = iota
	boolean
	enum
	integer
	real
)

var kinds = map[string]kind{"string": text, "bool": boolean, "enum": enum, "integer": integer, "real": real}

// gucContext determines who can change a parameter, and when. Its values are those of pg_settings.context.
type gucContext string

const (
	user             gucContext = "user"
	superuser        gucContext = "superuser"
	backend          gucContext = "backend"
	superuserBackend gucContext = "superuser-backend"
	sighup           gucContext = "sighup"
	postmaster       gucContext = "postmaster"
	internal         gucContext = "internal"
)

// parameter describes a run-time parameter. It holds the columns of pg_settings and some additional properties.
type parameter struct {
	key         string // Name in lower case.
	Name        string // Name as PostgreSQL spells it.
	Default     string // Default value, as SHOW prints it.
	bootValue   string // PostgreSQL's compiled-in default, in the base unit.
	Description string
	extra       string // Additional description (extra_desc).
	category    string

	kind             kind
	context          gucContext
	values           []string // Allowed values of an enum parameter.
	minText, maxText string
	min, max         float64
	unit             string // Base unit: ms, s, min, B, kB, 8kB or MB.
	restricted       bool   // Only superusers and members of pg_read_all_settings can read the value.

	// The remaining fields are not columns of pg_settings.
	aliases    map[string]string // Alternative spellings of enum values, mapped to the canonical value.
	only       string            // The only value that seqd supports, or "" if it supports all.
	list       bool              // SET accepts a list of values.
	quoted     bool              // The list elements are identifiers, which may need quoting.
	special    hook              // Parameter-specific check, or nil.
	report     bool              // Changes are sent to the client in ParameterStatus.
	unlisted   bool              // Omitted from SHOW ALL and pg_settings.
	noResetAll bool
}

// ServerVersion is the PostgreSQL version that seqd emulates. Clients use it to decide which queries to send.
const (
	ServerVersion    = "15.18"
	ServerVersionNum = "150018"
)

// parametersTSV holds the rows of pg_settings from a fresh PostgreSQL 15 installation. See record_test.go.
//
//go:embed parameters.tsv
var parametersTSV string

var (
	parameters    = map[string]*parameter{}
	sortedKeys    []string
	reportedNames []string
)

func init() {
	for line := range strings.Lines(parametersTSV) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		p := &parameter{
			key:         strings.ToLower(f[0]),
			Name:        f[0],
			kind:        kinds[f[1]],
			context:     gucContext(f[2]),
			category:    f[3],
			unit:        f[4],
			Description: f[5],
			extra:       f[6],
			minText:     f[7],
			maxText:     f[8],
			bootValue:   f[10],
			Default:     f[11],
			restricted:  f[12] == "t",
			noResetAll:  strings.Contains(f[13], "NO_RESET_ALL"),
		}
		if p.kind == enum {
			p.values = strings.Split(f[9], "|")
		}

		parameters[p.key] = p
	}

	for i := range unlisted {
		p := &unlisted[i]
		p.key = strings.ToLower(p.Name)
		p.unlisted = true
		parameters[p.key] = p
	}

	for i := range seqdParameters {
		p := &seqdParameters[i]
		p.key = strings.ToLower(p.Name)
		p.category = "Customized Options"
		p.bootValue = p.Default
		parameters[p.key] = p
	}

	for key, p := range parameters {
		// ParseFloat fails for non-numeric parameters, which have no bounds. That error can be ignored.
		p.min, _ = strconv.ParseFloat(p.minText, 64)
		p.max, _ = strconv.ParseFloat(p.maxText, 64)
		p.complete()
		sortedKeys = append(sortedKeys, key)
		if p.report {
			reportedNames = append(reportedNames, key)
		}
	}

	slices.Sort(sortedKeys)
	slices.Sort(reportedNames)
}

// complete fills in the properties that pg_settings does not provide.
func (p *parameter) complete() {
	p.special = hooks[p.key]
	p.only = onlySupported[p.key]
	p.report = slices.Contains(reported, p.key)
	p.quoted = slices.Contains(nameLists, p.key)
	p.list = p.quoted || slices.Contains(wordLists, p.key)

	if d, ok := ownDefaults[p.key]; ok {
		p.Default = d
	}
	if p.kind == enum {
		p.aliases = enumAliases(p)
	}
}

// unlisted holds the parameters that do not appear in pg_settings.
var unlisted = []parameter{
	{Name: "default_with_oids", Default: "off", kind: boolean, context: user,
		Description: "WITH OIDS is no longer supported; this can only be false."},
	{Name: "is_superuser", Default: "on", kind: boolean, context: internal,
		Description: "Shows whether the current user is a superuser."},
	{Name: "role", Default: "none", context: user, noResetAll: true, Description: "Sets the current role."},
	{Name: "seed", Default: "unavailable", kind: real, context: user, minText: "-1", maxText: "1",
		noResetAll: true, Description: "Sets the seed for random-number generation."},
	{Name: "session_authorization", context: user, noResetAll: true, Description: "Sets the session user name."},
	{Name: "ssl_renegotiation_limit", Default: "0", kind: integer, minText: "0", maxText: "0", context: user,
		Description: "SSL renegotiation is no longer supported; this can only be 0."},
	// PostgreSQL lists the parameters of PL/pgSQL only in a session that has used the language.
	{Name: "plpgsql.check_asserts", Default: "on", kind: boolean, context: user,
		Description: "Perform checks given in ASSERT statements."},
	{Name: "plpgsql.extra_errors", Default: "none", context: user,
		Description: "List of programming constructs that should produce an error."},
	{Name: "plpgsql.extra_warnings", Default: "none", context: user,
		Description: "List of programming constructs that should produce a warning."},
	{Name: "plpgsql.print_strict_params", Default: "off", kind: boolean, context: user,
		Description: "Print information about parameters in the DETAIL part of the error messages generated on INTO ... STRICT failures."},
	{
		Name:        "plpgsql.variable_conflict",
		Default:     "error",
		kind:        enum,
		values:      []string{"error", "use_variable", "use_column"},
		context:     superuser,
		Description: "Sets handling of conflicts between PL/pgSQL variable names and table column names.",
	},
	// This parameter is from PostgreSQL 17, whose dumps start by setting it to 0.
	{
		Name:        "transaction_timeout",
		Default:     "0",
		kind:        integer,
		unit:        "ms",
		minText:     "0",
		maxText:     "2147483647",
		context:     user,
		Description: "Sets the maximum allowed duration of any transaction within a session (not a prepared transaction).",
	},
}

// seqdParameters lists the parameters that only seqd has. Their names start with "seqd.", like the parameters of an
// extension.
var seqdParameters = []parameter{
	{Name: "seqd.key_memory", Default: "0", context: internal,
		Description: "Shows the memory limit for keys and request IDs, in bytes."},
	{Name: "seqd.key_memory_used", Default: "0", context: internal,
		Description: "Shows the memory that keys and request IDs use in all databases, in bytes."},
	{Name: "seqd.max_staleness", Default: "-1", kind: integer, unit: "ms", minText: "-1",
		maxText: "2147483647", context: user,
		Description: "Sets how long queries can keep reading this node's copy of the catalog after the node loses contact with the leader.",
		extra:       "With 0, the node checks with the leader before every query that reads the catalog. -1 disables the limit."},
	{Name: "seqd.max_values_per_second", Default: "0", kind: integer, minText: "0",
		maxText: "2147483647", context: superuser,
		Description: "Sets the maximum number of sequence values per second that a role can allocate on this node.",
		extra:       "The limit is shared by all sessions of the role. Requests that exceed the limit are delayed. 0 disables the limit."},
	{Name: VersionParameter, Default: "15", kind: integer, minText: "15", maxText: "9999", context: user,
		Description: "Sets the major version of PostgreSQL that new sessions report.",
		extra:       "The system catalogs remain those of version 15, which psql, pg_dump, pg_dumpall and pg_restore always see."},
	{Name: "seqd.on_hold", Default: "off", kind: boolean, context: internal,
		Description: "Shows whether the cluster is on hold after a restore or a recovery."},
	{Name: "seqd.restored", Default: "off", kind: boolean, context: internal,
		Description: "Shows whether a restore or a recovery may be unfinished."},
	{Name: "seqd.skip_unsupported", Default: "off", kind: boolean, context: user,
		Description: "Lets the load of a dump skip or change what seqd does not support.",
		extra:       "The copy can then lack rows and constraints, and give other results. Its sequences are complete."},
	{Name: "seqd.version", Default: "unknown", context: internal,
		Description: "Shows the seqd version and the commit that it was built from."},
}

// SetSeqdVersion sets the value of the parameter seqd.version for all sessions. Call it before the first session
// starts.
func SetSeqdVersion(version string) {
	p := parameters["seqd.version"]
	p.Default = version
	p.bootValue = version
}

// SetRestored turns the parameter seqd.restored on for all sessions. Call it before the first session starts.
//
// A node calls it if release 1.x has restored its data without a hold, for as long as the report checklist.tsv is in
// its data directory. During a hold, the parameter is on even without this call.
func SetRestored() {
	p := parameters["seqd.restored"]
	p.Default = "on"
	p.bootValue = "on"
}

// reported lists the parameters that PostgreSQL reports to clients in ParameterStatus (GUC_REPORT).
var reported = []string{
	"application_name", "client_encoding", "datestyle", "default_transaction_read_only", "in_hot_standby",
	"integer_datetimes", "intervalstyle", "is_superuser", "server_encoding", "server_version",
	"session_authorization", "standard_conforming_strings", "timezone",
}

// These are the parameters that accept a list (GUC_LIST_INPUT in PostgreSQL). The parameters in nameLists hold
// identifiers, which may need quoting (GUC_LIST_QUOTE); those in wordLists do not.
var (
	nameLists = []string{"local_preload_libraries", "search_path", "session_preload_libraries",
		"shared_preload_libraries", "temp_tablespaces"}
	wordLists = []string{
		"datestyle",
		"debug_io_direct",
		"listen_addresses",
		"log_destination",
		"plpgsql.extra_errors",
		"plpgsql.extra_warnings",
		"restrict_nonsystem_relation_kind",
		"synchronous_standby_names",
		"unix_socket_directories",
		"wal_consistency_checking",
	}
)

// ownDefaults holds the defaults that differ from PostgreSQL's.
var ownDefaults = map[string]string{
	"port":               "5433",
	"server_version":     ServerVersion,
	"server_version_num": ServerVersionNum,
	"timezone":           "UTC",
	// These four values must match protocol/wire/keepalive.go.
	"tcp_keepalives_count":    "6",
	"tcp_keepalives_idle":     "60",
	"tcp_keepalives_interval": "10",
	"tcp_user_timeout":        "120000",
}

// onlySupported holds the parameters for which seqd supports just one value. Other values are rejected, because
// seqd does not implement the behavior that they select.
var onlySupported = map[string]string{
	"array_nulls":           "on",
	"exit_on_error":         "off",
	"transform_null_equals": "off",
}

// enumAliases returns the undocumented spellings that PostgreSQL also accepts for an enum parameter, such as "true"
// for "on". Each is mapped to its canonical value.
func enumAliases(p *parameter) map[string]string {
	aliases := map[string]string{}
	if slices.Contains(p.values, "off") {
		maps.Copy(aliases, map[string]string{
			"true": "on", "yes": "on", "1": "on", "false": "off", "no": "off", "0": "off",
		})
	}

	if slices.Contains(p.values, "debug2") {
		aliases["debug"] = "debug2"
		if !slices.Contains(p.values, "info") {
			aliases["info"] = "info"
		}
	}

	return aliases
}

// IsList reports whether SET accepts a list of values for a parameter, and whether the elements are identifiers
// that may need quoting.
func IsList(name string) (list, quoted bool) {
	p := parameters[strings.ToLower(name)]
	return p != nil && p.list, p != nil && p.quoted
}
