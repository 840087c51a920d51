package plpgsql

import (
	_ "embed"
	"strings"
	"sync"

	"seqd/protocol/sqlstate"
)

// SQLSTATEs that only PL/pgSQL reports.
const (
	noActiveHandler     sqlstate.Code = "0Z002"
	caseNotFound        sqlstate.Code = "20000"
	errorInAssignment   sqlstate.Code = "22005"
	noReturnStatement   sqlstate.Code = "2F005"
	raiseException      sqlstate.Code = "P0001"
	noDataFound         sqlstate.Code = "P0002"
	tooManyRows         sqlstate.Code = "P0003"
	assertFailure       sqlstate.Code = "P0004"
	conditionOthers     sqlstate.Code = ""
	sqlStateLength                    = 5
	sqlStateClassLength               = 2
)

// conditionTable lists the condition names of Appendix A of the PostgreSQL 15 manual, each with its SQLSTATE.
//
//go:embed conditions.tsv
var conditionTable string

// conditions maps a condition name to its SQLSTATEs. A few names have two.
var conditions = sync.OnceValue(func() map[string][]sqlstate.Code {
	byName := map[string][]sqlstate.Code{}
	for line := range strings.Lines(conditionTable) {
		name, code, _ := strings.Cut(strings.TrimSpace(line), "\t")
		byName[name] = append(byName[name], sqlstate.Code(code))
	}
	return byName
})

func conditionCodes(name string) ([]sqlstate.Code, error) {
	if codes := conditions()[name]; codes != nil {
		return codes, nil
	}
	return nil, sqlstate.Errorf(sqlstate.UndefinedObject, `unrecognized exception condition "%s"`, name)
}

func isSQLState(text string) bool {
	return len(text) == sqlStateLength && strings.Trim(text, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == ""
}

// catches reports whether the handler applies to an error.
func (h *handler) catches(code sqlstate.Code) bool {
	for _, c := range h.conditions {
		switch {
		case c == conditionOthers:
			if code != sqlstate.QueryCanceled && code != assertFailure {
				return true
			}
		case c == code,
			c[sqlStateClassLength:] == "000" && strings.HasPrefix(string(code), string(c[:sqlStateClassLength])):
			return true
		}
	}

	return false
}
