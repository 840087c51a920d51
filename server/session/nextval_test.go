package session_test

import (
	"fmt"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

// This file is the table of every form of nextval against every rule. A cell is one form, one kind of sequence and
// one rule. A rule states one outcome for all cells; every exception is in the list of differences, with its reason.
// The expectations come from PostgreSQL (see TestNextvalRulesOnPostgres) or from the manual, never from seqd's output.
//
// The test uses the wire protocol and the interface Backend. Only the list of paths knows how sessions work inside.
// To run one cell, pass -run TestNextvalRules/FORM/KIND/RULE. The methods of cell are in nextval_cell_test.go.

// A path is identified by functions that are on the stack when the session calls its backend.
var (
	replay     = path{through: "replayValues", traits: fast | replayed}
	fastSingle = path{through: "allocateForUnits", avoids: "replayValues resolveUnit", traits: fast}
	fastByName = path{through: "allocateForUnits resolveUnit", avoids: "replayValues", traits: fast | byName}
	fastRow    = path{through: "allocateRow", traits: fast}
	fastSeries = path{through: "sendFastSeries", traits: fast}
	slowSeries = path{through: "(*seriesRows).send", avoids: "sendFastSeries"}
	castSeries = path{through: "(*seriesBlock).next"}
	shortcut   = path{through: "(*oneRow).Next"}
	executor   = path{through: ".NextVal"}
	inFunction = path{through: ".NextVal plpgsql."}
	inIdentity = path{through: ".IdentityValue", traits: identity | column}
	inRange    = path{through: ".NextValRange", traits: ranged}
	keyedFast  = path{through: "allocateKeyedUnit", traits: keyed | fast}
	keyedSQL   = path{through: ".NextKeyed", traits: keyed}
)

// Each form allocates from the sequence s. In sql and args, # stands for a number that differs for each statement.
var forms = []form{
	{name: "replay", path: replay, sql: nextval},
	{name: "replay of a pipeline", path: replay, sql: nextval, pipeline: 3},
	{name: "fast pipeline", path: fastSingle, sql: nextval, pipeline: 3, traits: noReplay},
	{name: "fast parked", path: fastSingle, sql: nextval, pipeline: 3, traits: noReplay | shortBlocks | parks},
	{name: "fast by name", path: fastByName, sql: "SELECT nextval($1)", args: "s", traits: noReplay},
	{name: "fast row", path: fastRow, sql: "SELECT nextval('s'), nextval('s')", each: 2},
	{name: "fast series", path: fastSeries, sql: series, each: 3},
	{name: "series with a cast", path: castSeries, sql: "SELECT nextval('s')::text FROM generate_series(1, 3)", each: 3},
	{name: "shortcut", path: shortcut, sql: nextval, traits: namedPortal},
	{name: "executor", path: executor, sql: "SELECT nextval('s') + 0"},
	{name: "identity", path: inIdentity, sql: insert, create: tableWithIdentity, traits: inserts},
	{name: "range", path: inRange, sql: "SELECT first, last FROM seqd.nextval_range('s', 3)", each: 3},
	{name: "keyed fast pipeline", path: keyedFast, sql: "SELECT nextval('s', $1)", args: "k", pipeline: 3},
	{name: "keyed SQL with ID", path: keyedSQL, sql: "SELECT nextval('s', $1, $2) + 0", args: "k #", traits: requestID},
	{name: "keyed SQL array with IDs", path: keyedSQL, sql: "SELECT unnest(nextvals('s', $1, $2))",
		args: "{k,k,k} {a#,b#,c#}", each: 3, traits: requestID},

	{name: "replay of Query", path: replay, sql: nextval, traits: variant | simple},
	{name: "replay in a block", path: replay, sql: nextval, traits: variant | inBlock},
	{name: "replay in binary", path: replay, sql: nextval, pipeline: 3, traits: variant | inBinary},
	{name: "replay with short blocks", path: replay, sql: nextval, pipeline: 3, traits: variant | shortBlocks},
	{name: "replay parked", path: replay, sql: nextval, pipeline: 3, traits: variant | parks},
	{name: "fast", path: fastSingle, sql: nextval, traits: variant | noReplay},
	{name: "slow series", path: slowSeries, sql: series, each: 3, traits: variant | namedPortal},
	{name: "series with parameters", path: fastSeries, sql: boundSeries, args: "s 3", each: 3, traits: variant},
	{name: "series by name", path: slowSeries, sql: "SELECT nextval($1::text) FROM generate_series(1, $2::int2)",
		args: "s 3", each: 3, traits: variant | textName},
	{name: "function", path: inFunction, sql: "SELECT next_id()", traits: variant},
	{name: "trigger", path: inFunction, sql: insert, create: tableWithTrigger, traits: variant | inserts},
	{name: "serial", path: executor, sql: insert, create: tableWithSerial, traits: variant | inserts | column},
	{name: "keyed fast", path: keyedFast, sql: "SELECT nextval('s', $1)", args: "k", traits: variant},
	{name: "keyed fast with ID", path: keyedFast, sql: "SELECT nextval('s', $1, $2)",
		args: "k #", traits: variant | requestID},
	{name: "keyed fast Query", path: keyedFast, sql: "SELECT nextval('s', 'k', '#')",
		traits: variant | requestID | simple | byName},
	{name: "keyed fast parked", path: keyedFast, sql: "SELECT nextval('s', $1)",
		args: "k", pipeline: 3, traits: variant | parks},
	{name: "keyed SQL", path: keyedSQL, sql: "SELECT nextval('s', $1) + 0", args: "k", traits: variant},
	{name: "keyed SQL array", path: keyedSQL, sql: "SELECT unnest(nextvals('s', '{k,k,k}'))", each: 3, traits: variant},
}

const (
	nextval           = "SELECT nextval('s')"
	series            = "SELECT nextval('s') FROM generate_series(1, 3)"
	insert            = "INSERT INTO t DEFAULT VALUES RETURNING id"
	tableWithSerial   = "CREATE TABLE t (id bigserial); ALTER SEQUENCE t_id_seq RENAME TO s"
	tableWithIdentity = "CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY); ALTER SEQUENCE t_id_seq RENAME TO s"
	tableWithTrigger  = `CREATE TABLE t (id bigint); CREATE SEQUENCE s OWNED BY t.id;
		CREATE TRIGGER set_id BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION set_id()`
)

var kinds = []kind{
	{name: "plain", traits: plain},
	{name: "cached", traits: cached},
	{name: "shuffled", traits: shuffled},
	{name: "temporary", traits: temporary},
	{name: "uncommitted", traits: uncommitted},

	{name: "shuffled and cached", traits: variant | shuffled | cached},
	{name: "time-ordered", traits: variant | timed},
	{name: "temporary and shuffled", traits: variant | temporary | shuffled},
	{name: "temporary and time-ordered", traits: variant | temporary | timed},
	{name: "uncommitted and cached", traits: variant | uncommitted | cached},
	{name: "uncommitted and shuffled", traits: variant | uncommitted | shuffled},
	{name: "uncommitted and time-ordered", traits: variant | uncommitted | timed},
}

// These forms do not work with these kinds of sequences, or not on their own path. Instead of the rules, such a pair
// has one cell, which checks that.
var incompatible = []difference{
	{keyed, shuffled | timed | temporary | uncommitted, "55000",
		"keys.md: such a sequence cannot have keys, or not yet"},
	{ranged, shuffled, "0A000", "time-ordered-and-shuffled.md: the values are not consecutive"},
	{fast, uncommitted, takesAnotherPath, "a transaction that has changed the catalog cannot use cached responses"},
	{replayed | byName, temporary, takesAnotherPath,
		"a session with temporary objects neither replays nor caches names"},
}

// These differences between forms and kinds are legitimate. Each applies where a rule names it.
var (
	identityNeedsNoPrivilege = difference{
		identity,
		all,
		continues,
		"PostgreSQL checks only the privileges on the table",
	}
	columnKeepsSequence = difference{column, all, continues, "a column refers to its sequence by OID, not by name"}
	temporaryIsWritable = difference{
		all,
		temporary,
		continues,
		"a read-only transaction may change temporary objects",
	}
	temporaryHasNoQuota = difference{
		all,
		temporary,
		unlimited,
		"reference.md: values from temporary sequences do not count",
	}
	temporaryIsNotAudited = difference{
		all,
		temporary,
		unrecorded,
		"records are stored in the Raft log, and a temporary sequence is not",
	}
	keysAreNotAudited = difference{
		keyed,
		all,
		unrecorded,
		"records describe the ordinary counter, which keys do not use",
	}
	keysAreIndependent = difference{
		keyed,
		all,
		continues,
		"keys.md: setval and RESTART change only the ordinary counter",
	}
	keysNeedCommit = difference{
		keyed,
		all,
		"55000",
		"the transaction that altered the sequence must commit first",
	}
	requestIDRepeats = difference{
		requestID,
		all,
		restarts,
		"keys.md: calls with the same request ID return the same value",
	}
)

// Each rule starts with a new sequence s. The caller is the role joe, who has USAGE on s and is a member of the role
// guests. c.call sends the form's request often enough to warm its path. It checks the outcome of each request, and
// that the last one took the path.
var rules = []rule{
	{name: "same messages again", only: plain, run: func(c *cell) {
		c.call(continues)
		c.serial = 0
		c.call(continues, requestIDRepeats)
	}},
	{name: "exhausted", only: plain, run: func(c *cell) {
		c.call(continues)
		c.owner(fmt.Sprint("ALTER SEQUENCE s MAXVALUE ", c.next-1))
		c.call(exhausted)
	}},

	{name: "no privilege", only: plain, run: func(c *cell) {
		c.owner("REVOKE ALL ON s FROM joe")
		c.call(denied, identityNeedsNoPrivilege)
		c.owner("GRANT USAGE ON s TO joe")
		c.call(continues)
	}},
	{name: "SELECT only", run: func(c *cell) {
		c.owner("REVOKE ALL ON s FROM joe; GRANT SELECT ON s TO joe")
		c.call(denied, identityNeedsNoPrivilege)
		c.owner("GRANT USAGE ON s TO joe")
		c.call(continues)
	}},
	{name: "UPDATE only", only: plain, run: func(c *cell) {
		c.owner("REVOKE ALL ON s FROM joe; GRANT UPDATE ON s TO joe")
		c.call(continues)
	}},
	{name: "USAGE revoked", run: func(c *cell) {
		c.call(continues)
		c.owner("REVOKE ALL ON s FROM joe")
		c.call(denied, identityNeedsNoPrivilege)
		c.owner("GRANT USAGE ON s TO joe")
		c.call(continues)
	}},
	{name: "membership revoked", only: plain, run: func(c *cell) {
		c.owner("REVOKE ALL ON s FROM joe; GRANT USAGE ON s TO guests")
		c.call(continues)
		c.owner("REVOKE guests FROM joe")
		c.call(denied, identityNeedsNoPrivilege)
	}},
	{name: "SET ROLE", only: plain | cached, run: func(c *cell) {
		c.call(continues)
		c.exec("SET ROLE guests")
		c.call(denied, identityNeedsNoPrivilege)
		c.exec("RESET ROLE")
		c.call(continues)
	}},

	{name: "read-only session", except: uncommitted, run: func(c *cell) {
		c.call(continues)
		c.exec("SET default_transaction_read_only = on")
		c.call(readOnly, temporaryIsWritable)
		c.exec("RESET default_transaction_read_only")
		c.call(continues)
	}},
	{name: "read-only transaction", run: func(c *cell) {
		c.call(continues)
		c.begin()
		c.exec("SAVEPOINT writable; SET TRANSACTION READ ONLY")
		c.callOnAnyPath(readOnly, temporaryIsWritable)
		c.exec("ROLLBACK TO writable; COMMIT")
		c.call(continues)
	}},

	{name: "currval and lastval", everywhere: true, run: func(c *cell) {
		c.shows("currval('s')", undefined)
		c.shows("lastval()", undefined)
		c.call(continues)
		c.shows("currval('s')", c.lastValue())
		c.shows("lastval()", c.lastValue())
		c.exec("SELECT nextval('other')")
		c.call(continues)
		c.shows("currval('s')", c.lastValue())
		c.shows("lastval()", c.lastValue())
	}},
	{name: "currval after an error", only: plain | cached, run: func(c *cell) {
		c.call(continues)
		c.owner("REVOKE ALL ON s FROM joe; GRANT SELECT ON s TO joe")
		c.call(denied, identityNeedsNoPrivilege)
		c.shows("currval('s')", c.lastValue())
	}},
	{name: "DISCARD SEQUENCES", only: plain, run: func(c *cell) {
		c.call(continues)
		c.exec("DISCARD SEQUENCES")
		c.shows("currval('s')", undefined)
		c.shows("lastval()", undefined)
		c.call(continues)
		c.shows("currval('s')", c.lastValue())
	}},

	{name: "within the quota", seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.superuser("SET seqd.max_values_per_second = 1000000")
		c.callOnAnyPath(continues)
	}},
	{name: "over the quota", seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.useUpCache()
		c.superuser("SET seqd.max_values_per_second = 1")
		c.exceedOneValuePerSecond(limited, temporaryHasNoQuota)
	}},

	{name: "audit", everywhere: true, seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.useUpCache()
		c.audited(unrecorded)
		c.label("audit=blocks")
		c.call(continues)
		c.useUpCache()
		c.commit()
		c.audited(recorded, keysAreNotAudited, temporaryIsNotAudited)
	}},
	{name: "audit after ROLLBACK", only: uncommitted, seqdOnly: true, run: func(c *cell) {
		c.label("audit=blocks")
		c.call(continues)
		c.exec("ROLLBACK")
		c.audited(unrecorded)
	}},

	{name: "counters", seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.call(continues)
		c.commit()
		c.counted()
	}},
	{name: "counters after errors", only: plain, seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.owner("REVOKE ALL ON s FROM joe")
		c.call(denied, identityNeedsNoPrivilege)
		c.counted()
	}},

	{name: "setval", only: plain | cached | temporary, except: shuffled | timed, run: func(c *cell) {
		c.call(continues)
		c.superuser("SELECT setval('s', 1, false)")
		c.call(restarts, keysAreIndependent)
	}},
	// PostgreSQL keeps cached values after setval in another session. See differences.md.
	{
		name:     "setval in another session",
		only:     plain | cached,
		except:   shuffled | uncommitted,
		seqdOnly: true,
		run: func(c *cell) {
			c.call(continues)
			c.owner("SELECT setval('s', 1, false)")
			c.call(restarts, keysAreIndependent)
		},
	},
	{name: "RESTART", run: func(c *cell) {
		c.call(continues)
		c.owner("ALTER SEQUENCE s RESTART")
		c.call(restarts, keysAreIndependent)
	}},
	// Even cached values must wait for the lock. A keyed call takes no lock, according to keys.md.
	{
		name:       "RESTART under a lock",
		everywhere: true,
		only:       plain | cached,
		except:     uncommitted,
		notFor:     keyed,
		run: func(c *cell) {
			c.call(continues)
			c.callBehindLock("ALTER SEQUENCE s RESTART")
			c.receives(restarts)
			c.call(continues)
		},
	},
	{name: "RESTART rolled back", only: plain, run: func(c *cell) {
		c.call(continues)
		before := c.next
		c.begin()
		c.superuser("ALTER SEQUENCE s RESTART")
		c.callOnAnyPath(restarts, keysNeedCommit)
		c.exec("ROLLBACK")
		c.next = before
		c.call(continues)
	}},

	{name: "rename", run: func(c *cell) {
		c.call(continues)
		c.owner("ALTER SEQUENCE s RENAME TO renamed")
		c.call(missing, columnKeepsSequence)
		c.shows("currval('renamed')", c.lastValue())
		c.owner("ALTER SEQUENCE renamed RENAME TO s")
		c.call(continues)
	}},
	{name: "rename and replace", only: plain, run: func(c *cell) {
		c.call(continues)
		c.owner("ALTER SEQUENCE s RENAME TO renamed; CREATE SEQUENCE s; GRANT USAGE ON s TO joe")
		c.call(restarts, columnKeepsSequence)
	}},
	// Only the statement that waits keeps the old sequence. The rest of its pipeline looks the name up again. PostgreSQL
	// looks a name of type text up for each row; see the documentation of package sql.
	{
		name:       "rename and replace under a lock",
		everywhere: true,
		only:       plain | cached,
		except:     uncommitted | shuffled,
		notFor:     keyed | textName,
		run: func(c *cell) {
			c.call(continues)
			c.callBehindLock("ALTER SEQUENCE s RENAME TO renamed; CREATE SEQUENCE s; GRANT USAGE ON s TO joe")
			got, err := c.form.values(c.finish().fields)
			want := make([]int64, len(got))
			for i := range want {
				want[i] = c.next + int64(i)
				if i > 0 && c.form.pipeline > 1 {
					want[i] = int64(i)
				}
			}

			if err != nil || !slices.Equal(got, want) {
				c.t.Fatalf("got %v (%v), want %v", got, err, want)
			}

			c.commit()
		},
	},
	{name: "search_path", only: plain, run: func(c *cell) {
		c.owner("CREATE SCHEMA front; CREATE SEQUENCE front.s; GRANT USAGE ON SCHEMA front TO joe; GRANT USAGE ON front.s TO joe")
		c.call(continues)
		c.exec("SET search_path = front, public")
		c.call(restarts, columnKeepsSequence)
	}},

	{name: "drop, then create", run: func(c *cell) {
		c.call(continues)
		c.owner(c.drop())
		c.call(missing)
		c.shows("lastval()", undefined)
		c.owner(c.create())
		c.shows("currval('s')", undefined)
		c.call(restarts)
	}},
	{name: "drop and create at once", only: plain | cached, run: func(c *cell) {
		c.call(continues)
		c.owner(c.drop() + "; " + c.create())
		c.call(restarts)
	}},
	{name: "drop and create without privileges", only: plain, run: func(c *cell) {
		c.call(continues)
		c.owner(c.drop() + "; " + c.create() + "; REVOKE ALL ON s FROM joe")
		c.next = c.first()
		c.call(denied, identityNeedsNoPrivilege)
	}},
	// In these two rules, the node learns of the change only from the leader's answer, and must then repeat the call on
	// the new sequence. PostgreSQL has no such state.
	{name: "drop and create on another node", only: plain, seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.onAnotherNode(c.drop() + "; " + c.create())
		c.callOnce(restarts)
		c.call(continues)
	}},
	{name: "drop and create without privileges on another node", only: plain, seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.onAnotherNode(c.drop() + "; " + c.create() + "; REVOKE ALL ON s FROM joe")
		c.next = c.first()
		c.callOnce(denied, identityNeedsNoPrivilege)
	}},

	// Only a call on a shared sequence without cached values has to wait for the backend.
	{
		name:     "waits",
		only:     plain | shuffled,
		except:   cached | temporary | uncommitted,
		seqdOnly: true,
		run: func(c *cell) {
			c.call(continues)
			c.hold().answer()
			c.receives(continues)
			c.shows("currval('s')", c.lastValue())
		},
	},
	{name: "canceled while it waits", only: plain, seqdOnly: true, run: func(c *cell) {
		c.call(continues)
		c.hold()
		c.server.cancel(c.client)
		c.receives(canceled)
		c.call(continues)
		c.counted()
	}},
}

// TestNextvalRules runs the table on seqd, with a new server for each cell.
func TestNextvalRules(t *testing.T) {
	testskip.Sequential(t)

	short := testskip.Shortened(t, testskip.MoreCases)
	for _, f := range forms {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			for _, k := range kinds {
				t.Run(k.name, func(t *testing.T) {
					for _, r := range rulesFor(f, k, short) {
						t.Run(r.name, func(t *testing.T) { r.run(newSeqdCell(t, f, k)) })
					}
				})
			}
		})
	}
}

// TestNextvalRulesOnPostgres checks the expectations of the table, by running every cell that PostgreSQL can run.
func TestNextvalRulesOnPostgres(t *testing.T) {
	testskip.Slow(t, testskip.NeedsPostgres)

	addr := pgserver.ForTest(t, pgserver.Options{}).Addr()
	caller := connect(t, addr)
	admin := connect(t, addr)
	admin.exec(createRoles)
	checkStateCasesOnPostgres(t, addr)

	seen := map[string]bool{}
	for _, f := range forms {
		// Forms with the same SQL have the same expectations. They differ only in the path that they take in seqd.
		if f.has(keyed|ranged) || seen[f.sql+f.create] {
			continue
		}

		seen[f.sql+f.create] = true
		for _, k := range kinds {
			for _, r := range rulesFor(f, k, false) {
				if !r.seqdOnly && !k.has(shuffled|timed) {
					t.Run(f.name+"/"+k.name+"/"+r.name, func(t *testing.T) {
						r.run(newPostgresCell(t, f, k, caller, admin))
					})
				}
			}
		}
	}
}
