package hba

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Type is the connection type that a rule applies to, as written in the rule's first field.
type Type string

// Connection types.
const (
	Local        Type = "local"
	Host         Type = "host"
	HostSSL      Type = "hostssl"
	HostNoSSL    Type = "hostnossl"
	HostGSSEnc   Type = "hostgssenc"
	HostNoGSSEnc Type = "hostnogssenc"
)

// Method is an authentication method.
type Method string

// Supported authentication methods.
const (
	Trust    Method = "trust"
	Reject   Method = "reject"
	MD5      Method = "md5" // treated as SCRAM, because seqd stores no MD5 hashes
	SCRAM    Method = "scram-sha-256"
	Password Method = "password"
	Cert     Method = "cert"
	Peer     Method = "peer" // Unix sockets only; the OS user must match the role, directly or through a user name map
)

// In "local" rules, "ident" is a legacy synonym for "peer". The ident protocol over TCP is not supported.
const ident Method = "ident"

// unsupported is the set of PostgreSQL authentication methods that seqd does not implement.
var unsupported = map[string]bool{
	"ident": true, "gss": true, "sspi": true, "pam": true, "bsd": true, "ldap": true, "radius": true, "oauth": true,
}

// CertCheck specifies how a client certificate is verified.
type CertCheck string

// Values of the clientcert option.
const (
	CertOff    CertCheck = ""
	VerifyCA   CertCheck = "verify-ca"
	VerifyFull CertCheck = "verify-full"
)

// Rule is one line of pg_hba.conf.
type Rule struct {
	File       string // path of the file that contains the line
	Line       int
	Text       string // source text of the line
	Type       Type
	Databases  []Token
	Users      []Token
	Address    Address
	Method     Method
	Map        string
	ClientCert CertCheck
	ByDN       bool // clientname=DN: match the user against the certificate's full subject instead of its CN
}

// Address is the range of client addresses that a rule applies to. It is either a keyword (all, samehost or
// samenet) or an IP address with a mask.
type Address struct {
	Keyword  string
	IP, Mask netip.Addr
}

// LineError is an error in a configuration file.
type LineError struct {
	File    string
	Line    int // line number; 0 if the error applies to the whole file
	Message string
	Hint    string
}

// Error implements error.
func (e LineError) Error() string {
	s := e.Message
	if e.Line > 0 {
		s += fmt.Sprintf(" (line %d of configuration file %q)", e.Line, e.File)
	}
	if e.Hint != "" {
		s += "; " + e.Hint
	}

	return s
}

// FileRule is a row of pg_hba_file_rules. Empty strings and nil slices represent NULL.
type FileRule struct {
	Line             int
	Type             string
	Databases        []string
	Users            []string
	Address, Netmask string
	Method           string
	Options          []string
	Error            string
}

// Rules holds the contents of a pg_hba.conf file.
type Rules struct {
	Rules    []Rule
	Errors   []LineError // if non-empty, the rules must not be used
	Warnings []LineError // warnings about rules that can never match, or that have invisible characters
	Rows     []FileRule
	// Generated is the result of IsGenerated for the file.
	Generated bool
}

// ParseRules reads and parses a pg_hba.conf file. It continues after an error, so that every invalid line is
// reported. The last argument specifies whether the server offers TLS.
func ParseRules(name string, read ReadFile, tls bool) *Rules {
	f := &Rules{}
	content, err := read.text(name)
	if err != nil {
		f.Errors = []LineError{{
			File:    name,
			Message: fmt.Sprintf("could not open configuration file %q: %s", name, reason(err)),
		}}
		return f
	}

	f.Generated = isGenerated(string(content))
	z := tokenizer{read: read}
	for _, l := range z.tokenize(name, string(content)) {
		f.add(l, tls)
	}

	if len(f.Rules) == 0 && len(f.Errors) == 0 {
		f.Errors = []LineError{{File: name, Message: fmt.Sprintf("configuration file %q contains no entries", name)}}
	}

	return f
}

func (f *Rules) add(l line, tls bool) {
	f.Warnings = append(f.Warnings, l.warnings()...)
	p := ruleParser{fields: l.fields, rule: Rule{File: l.file, Line: l.number, Text: l.text}}
	if l.err != "" {
		p.fail("%s", l.err)
	} else {
		p.parse()
	}

	if p.err != nil {
		p.err.File = l.file
		p.err.Line = l.number
		f.Errors = append(f.Errors, *p.err)
		f.Rows = append(f.Rows, FileRule{Line: l.number, Error: p.err.Message})
		return
	}

	f.Rules = append(f.Rules, p.rule)
	row := p.rule.row()
	if warning := p.rule.neverMatches(tls); warning != nil {
		warning.File = l.file
		warning.Line = l.number
		f.Warnings = append(f.Warnings, *warning)
		row.Error = warning.Message
	}

	f.Rows = append(f.Rows, row)
}

func (r *Rule) neverMatches(tls bool) *LineError {
	switch {
	case r.Type == HostSSL && !tls:
		return &LineError{
			Message: "hostssl record cannot match because SSL is disabled",
			Hint:    "Start the server with --tls-cert and --tls-key.",
		}
	case r.Type == HostGSSEnc:
		return &LineError{Message: "hostgssenc record cannot match because GSSAPI is not supported by this build"}
	}

	return nil
}

// row returns the rule as a row of pg_hba_file_rules.
func (r *Rule) row() FileRule {
	row := FileRule{
		Line:      r.Line,
		Type:      string(r.Type),
		Databases: texts(r.Databases),
		Users:     texts(r.Users),
		Method:    string(r.Method),
	}
	switch {
	case r.Type == Local:
	case r.Address.Keyword != "":
		row.Address = r.Address.Keyword
	default:
		row.Address = r.Address.IP.String()
		row.Netmask = r.Address.Mask.String()
	}

	if r.Map != "" {
		row.Options = append(row.Options, "map="+r.Map)
	}
	if r.ClientCert != CertOff {
		row.Options = append(row.Options, "clientcert="+string(r.ClientCert))
	}

	return row
}

func texts(tokens []Token) []string {
	s := make([]string, len(tokens))
	for i, t := range tokens {
		s[i] = t.Text
	}
	return s
}

// ruleParser parses the fields of one line, like PostgreSQL's parse_hba_line.
type ruleParser struct {
	fields   []field
	rule     Rule
	hostName string // set if the address field contains a host name
	err      *LineError
}

func (p *ruleParser) fail(format string, args ...any) *LineError {
	p.err = &LineError{Message: fmt.Sprintf(format, args...)}
	return p.err
}

// take consumes and returns the next field. If there is none, it records an error with the given message.
func (p *ruleParser) take(missing string) field {
	if p.err != nil {
		return nil
	}
	if len(p.fields) == 0 {
		p.fail("%s", missing)
		return nil
	}

	f := p.fields[0]
	p.fields = p.fields[1:]
	return f
}

// takeNames is like take, for a list of databases or roles. It compiles the regular expressions in the list.
func (p *ruleParser) takeNames(missing string) field {
	f := p.take(missing)
	for i := range f {
		if message := f[i].compileName(); message != "" {
			p.fail("%s", message)
			return nil
		}
	}

	return f
}

// takeOne consumes and returns the next field, which must be a single token.
func (p *ruleParser) takeOne(missing, multiple, hint string) Token {
	f := p.take(missing)
	if p.err == nil && len(f) > 1 {
		p.fail("%s", multiple).Hint = hint
	}
	if p.err != nil {
		return Token{}
	}

	return f[0]
}

func (p *ruleParser) parse() {
	r := &p.rule
	typ := p.takeOne("end-of-line", "multiple values specified for connection type",
		"Specify exactly one connection type per line.")
	if p.err != nil {
		return
	}

	r.Type = Type(typ.Text)
	switch r.Type {
	case Local, Host, HostSSL, HostNoSSL, HostGSSEnc, HostNoGSSEnc:
	default:
		p.fail(`invalid connection type "%s"`, typ.Text)
		return
	}

	r.Databases = p.takeNames("end-of-line before database specification")
	r.Users = p.takeNames("end-of-line before role specification")
	if r.Type != Local {
		p.address()
	}

	p.method()
	for _, f := range p.fields {
		for _, t := range f {
			if p.err != nil {
				return
			}
			p.option(t.Text)
		}
	}

	if p.hostName != "" && p.err == nil {
		p.fail(`host name "%s" is not supported`, p.hostName).Hint = "Specify an IP address range instead."
	}
	if r.Method == Cert {
		r.ClientCert = VerifyFull // this method always implies verify-full
	}
}

func (p *ruleParser) address() {
	t := p.takeOne("end-of-line before IP address specification",
		"multiple values specified for host address", "Specify one address range per line.")
	if p.err != nil {
		return
	}

	a := &p.rule.Address
	if t.keyword("all") || t.keyword("samehost") || t.keyword("samenet") {
		a.Keyword = t.Text
		return
	}

	host, bits, cidr := strings.Cut(t.Text, "/")
	ip, err := parseAddr(host)
	switch {
	case err != nil && cidr:
		p.fail(`specifying both host name and CIDR mask is invalid: "%s"`, t.Text)
	case err != nil:
		p.hostName = host
	case cidr:
		n, err := strconv.Atoi(bits)
		if err != nil || n < 0 || n > ip.BitLen() {
			p.fail(`invalid CIDR mask in address "%s"`, t.Text)
			return
		}
		a.IP, a.Mask = ip, mask(ip, n)
	default:
		a.IP, a.Mask = ip, p.netmask(ip)
	}
}

func (p *ruleParser) netmask(ip netip.Addr) netip.Addr {
	if len(p.fields) == 0 {
		p.fail("end-of-line before netmask specification").Hint =
			"Specify an address range in CIDR notation, or provide a separate netmask."
		return netip.Addr{}
	}

	t := p.takeOne("", "multiple values specified for netmask", "")
	if p.err != nil {
		return netip.Addr{}
	}

	m, err := parseAddr(t.Text)
	if err != nil {
		p.fail(`invalid IP mask "%s": Name or service not known`, t.Text)
	} else if m.BitLen() != ip.BitLen() {
		p.fail("IP address and mask do not match")
	}

	return m
}

// mask returns a netmask for ip whose first n bits are set.
func mask(ip netip.Addr, n int) netip.Addr {
	b := make([]byte, ip.BitLen()/8)
	for i := range n {
		b[i/8] |= 0x80 >> (i % 8)
	}
	m, _ := netip.AddrFromSlice(b)
	return m
}

func (p *ruleParser) method() {
	t := p.takeOne("end-of-line before authentication method",
		"multiple values specified for authentication type", "Specify exactly one authentication type per line.")
	if p.err != nil {
		return
	}

	p.rule.Method = Method(t.Text)
	if p.rule.Method == ident && p.rule.Type == Local {
		p.rule.Method = Peer
	}

	switch p.rule.Method {
	case Trust, Reject, MD5, SCRAM, Password:
	case Peer:
		if p.rule.Type != Local {
			p.fail("peer authentication is only supported on local sockets")
		}
	case Cert:
		if p.rule.Type != HostSSL {
			p.fail("cert authentication is only supported on hostssl connections")
		}
	default:
		if unsupported[t.Text] {
			p.fail(`invalid authentication method "%s": not supported by this build`, t.Text).Hint =
				"seqd supports trust, reject, scram-sha-256, md5, password, cert and, on Unix sockets, peer."
		} else {
			p.fail(`invalid authentication method "%s"`, t.Text)
		}
	}
}
