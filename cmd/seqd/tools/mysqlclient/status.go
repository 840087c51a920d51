package mysqlclient

import (
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgsql"
)

// IsReadOnly reports whether the server rejects the writes of ordinary accounts.
func (c *Conn) IsReadOnly(ctx context.Context) (bool, error) {
	settings, err := c.Rows(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', 'innodb_read_only')")
	return slices.ContainsFunc(settings, func(r Row) bool { return r["Value"] != "OFF" }), err
}

// HasOtherPrimaries reports whether the server is a node of a cluster in which others accept writes too, which is
// either Galera or Group Replication in multi-primary mode.
func (c *Conn) HasOtherPrimaries(ctx context.Context) (bool, error) {
	rows, err := c.Rows(ctx, `SHOW VARIABLES WHERE Variable_name IN
  ('wsrep_on', 'wsrep_provider', 'group_replication_group_name', 'group_replication_single_primary_mode')`)

	value := map[string]string{}
	for _, r := range rows {
		value[r["Variable_name"]] = r["Value"]
	}

	isGalera := value["wsrep_on"] == "ON" && value["wsrep_provider"] != "none"
	isInGroup := value["group_replication_group_name"] != ""
	return isGalera || (isInGroup && value["group_replication_single_primary_mode"] == "OFF"), err
}

// Replication is the state of all channels through which a server replicates from others.
type Replication struct {
	IsReplica         bool
	Received, Applied int64 // sums of positions in the sources' binary logs
	IsStopped         bool  // whether a channel that is behind has stopped applying
}

// Replication reads the state of replication.
func (c *Conn) Replication(ctx context.Context) (r Replication, err error) {
	sql := pgsql.Text("SHOW REPLICA STATUS")
	privilege := pgsql.Text("REPLICATION CLIENT")
	if c.IsMariaDB { // Its SHOW REPLICA STATUS omits the channels that have a name.
		sql = "SHOW ALL SLAVES STATUS"
		privilege = "SLAVE MONITOR"
	}

	channels, err := c.Rows(ctx, sql)
	if err != nil {
		return r, c.Needs(err, privilege, "*.*")
	}

	inMariaDB := strings.NewReplacer("Source", "Master", "Replica", "Slave")
	for _, channel := range channels {
		field := func(name string) string { return channel[name] + channel[inMariaDB.Replace(name)] }
		received := logPosition(field("Source_Log_File"), field("Read_Source_Log_Pos"))
		applied := min(logPosition(field("Relay_Source_Log_File"), field("Exec_Source_Log_Pos")), received)

		r.IsReplica = true
		r.Received += received
		r.Applied += applied
		r.IsStopped = r.IsStopped || (applied < received && field("Replica_SQL_Running") != "Yes")
	}

	return r, nil
}

// logPosition combines the number in the name of a binary log with an offset. It returns 0 if there is no log.
func logPosition(file, offset string) int64 {
	_, suffix, _ := strings.CutLast(file, ".")
	number, err := strconv.ParseInt(suffix, 10, 64)
	if err != nil {
		return 0
	}

	bytes, _ := strconv.ParseInt(offset, 10, 64) // The server sends only numbers.
	return number<<32 + bytes
}

// Transaction is an open InnoDB transaction that has changed a row, or waits to change one.
type Transaction struct {
	ID         string
	Connection string // "" for a prepared XA transaction that has lost its session
}

// The server answers queries on INNODB_TRX from a cache, which it renews only if no session has read it for
// trxCacheAge. Frequent readers can thus keep it outdated indefinitely. A result is current if it shows the query that
// has read it.
const (
	trxCacheAge = 100 * time.Millisecond
	trxAttempts = 25
	trxSQL      = `SELECT ? AS mark, trx_id, trx_mysql_thread_id,
  trx_mysql_thread_id = CONNECTION_ID() AND LOCATE(?, trx_query) > 0 AS is_own
FROM information_schema.INNODB_TRX
WHERE trx_mysql_thread_id = CONNECTION_ID() OR trx_rows_modified > 0
  OR (trx_state = 'LOCK WAIT' AND LOWER(trx_query) NOT LIKE 'select%')
ORDER BY trx_mysql_thread_id`
)

// Writers lists the transactions of the whole server, because INNODB_TRX does not show their tables.
func (c *Conn) Writers(ctx context.Context) (all []Transaction, err error) {
	if _, err := c.Rows(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"); err != nil {
		return nil, err
	}
	defer func() {
		if _, err := c.Rows(ctx, "ROLLBACK"); err != nil {
			c.Close()
		}
	}()

	isOwn := func(r Row) bool { return r["is_own"] == "1" }
	for attempt := range trxAttempts {
		select {
		case <-time.After(time.Until(c.trxReadable)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}

		mark := rand.Text()
		rows, err := c.Rows(ctx, trxSQL, mark, mark)
		if err != nil {
			return nil, c.Needs(err, "PROCESS", "*.*")
		}

		// The random part keeps two of these commands from spoiling each other's attempts.
		jitter := mathrand.N(time.Duration(attempt)*trxCacheAge/5 + 1)
		c.trxReadable = time.Now().Add(trxCacheAge + 5*time.Millisecond + jitter)
		if !slices.ContainsFunc(rows, isOwn) {
			continue
		}

		for _, r := range slices.DeleteFunc(rows, isOwn) {
			all = append(all, Transaction{r["trx_id"], strings.TrimLeft(r["trx_mysql_thread_id"], "0")})
		}
		return all, nil
	}

	return nil, errors.New("INNODB_TRX stays outdated, because other sessions read it more than ten times a second. Pause them, and run the command again")
}
