package parser

import (
	"regexp"
	"slices"
	"strings"

	"seqd/protocol/connstring"
)

// HideInMessage redacts the passwords in one field of an error or a notice. The statements are the SQL texts that the
// message is about. A message without a password is unchanged.
//
// A message quotes either a statement, which need not be one of the arguments, or a token. The quoted statement has no
// reliable end, so it is cut off where its password begins. The token is removed if HidePasswords would remove it.
func HideInMessage(message string, statements ...string) string {
	message = hideToken(message, statements)

	setsSecret := func(src string) bool { return maySetSecret(nil, src) }
	labels := setsSecret(message) || slices.ContainsFunc(statements, setsSecret)
	if !labels && !mentionsPassword(nil, message) {
		return message
	}

	var b strings.Builder
	start := 0
	for _, at := range contextLine.FindAllStringIndex(message, -1) {
		b.WriteString(cutAtSecret(message[start:at[0]], labels))
		start = at[0]
	}

	b.WriteString(cutAtSecret(message[start:], labels))

	return b.String()
}

var (
	// contextLine matches the end of a statement in the context of an error.
	contextLine = regexp.MustCompile(`"\n(?:PL/pgSQL|SQL) function `)
	// passwordStart matches a text that ends just inside a password, and labelSecretStart one that ends
	// before a secret.
	passwordStart    = regexp.MustCompile(`(?is)` + quotedPassword + `|` + rolePassword + `\s*\S`)
	labelSecretStart = regexp.MustCompile(`(?i)\bsecret\s*=\s*['\w$"]`)
	passwordWord     = regexp.MustCompile(`(?is)^.*\bpassword\b`)
	// hexSecret matches a hexadecimal number that is too long for a bigint.
	hexSecret = regexp.MustCompile(`(?i)[0-9a-f]{20,}`)
)

// cutAtSecret removes the text from the first password or secret on.
func cutAtSecret(text string, labels bool) string {
	if at := passwordStart.FindStringIndex(text); at != nil {
		end := at[0] + len(passwordWord.FindString(text[at[0]:at[1]]))
		text = text[:end] + " " + hidden
	}

	if labels {
		if at := labelSecretStart.FindStringIndex(text); at != nil {
			text = text[:at[1]-1] + hidden
		}
		text = hexSecret.ReplaceAllString(text, "***")
	}

	if connectionString.MatchString(text) {
		text = connstring.Hide(text)
	}

	return text
}

// maxNesting limits the depth to which secretsOf searches code in literals, such as EXECUTE in a DO block.
const maxNesting = 4

// secretsOf returns the parts of src that HidePasswords removes, both as they are written and as the parser reads them.
// For a literal with code, it also returns the secrets in that code, so that errors can still quote its other tokens.
func secretsOf(src string, nesting int) (secrets []string) {
	labels := maySetSecret(nil, src)
	if !labels && !mentionsPassword(nil, src) {
		return nil
	}

	for _, literals := range []Strings{{}, {Escapes: true}} {
		findSecrets(nil, src, literals, labels, func(t token) {
			secrets = append(secrets, src[t.start:t.end], t.text)
			if t.kind == tokString && nesting > 0 {
				secrets = append(secrets, secretsOf(t.text, nesting-1)...)
			}
		})

		if !strings.Contains(src, `\'`) {
			break
		}
	}

	return secrets
}

// quotedToken matches the messages that quote a token which the parser could not use. Other messages quote names. They
// stay as they are, because hiding a name that equals the password would reveal the password.
var quotedToken = regexp.MustCompile(`(?s)(?:at or near|unrecognized role option|^identifier) "(.*)"`)

// truncatedNameBytes is the least length of a truncated identifier, which may end before a multibyte character.
const truncatedNameBytes = 60

// hideToken removes the token that a message quotes, if it is a secret of one of the statements.
func hideToken(message string, statements []string) string {
	if len(statements) == 0 {
		return message
	}

	at := quotedToken.FindStringSubmatchIndex(message)
	if at == nil {
		return message
	}

	token, _, _ := strings.Cut(message[at[2]:at[3]], `" will be truncated to "`)
	token = strings.TrimSuffix(token, "...")
	if strings.Trim(token, `(),=|'"`) == "" { // Punctuation reveals nothing, and explains the error.
		return message
	}

	// The token may be truncated. After an error of the lexer, the secret is the whole rest of the statement.
	isToken := func(secret string) bool {
		return strings.HasPrefix(secret, token) ||
			(len(secret) >= truncatedNameBytes && strings.HasPrefix(token, secret))
	}
	for _, src := range statements {
		if slices.ContainsFunc(secretsOf(src, maxNesting), isToken) {
			return message[:at[2]] + "***" + message[at[3]:]
		}
	}

	return message
}
