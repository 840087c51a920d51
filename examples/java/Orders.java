// Caches blocks of IDs from seqd with JDBC, and survives the failure of a node. See docs/applications.md.
import java.sql.*;
import java.util.ArrayDeque;
import java.util.concurrent.*;

/** A connection that moves to the next node after an error. */
class Seqd {
    // Given a list, the driver reports only the last host's error, which can hide a wrong password.
    static final String[] HOSTS = "ids1:5433,ids2:5433,ids3:5433".split(",");
    static final String URL = "jdbc:postgresql://%s/ids?user=app"
        + "&targetServerType=primary&connectTimeout=1&socketTimeout=2"
        + "&prepareThreshold=0"; // PgBouncer needs this.

    /** The SQLSTATEs that a retry cannot fix, such as those of a missing sequence or a wrong password. */
    static final String PERMANENT = "(08004|0A|22|28|3D|3F|42|532|54|55).*";

    private int host;
    private Connection connection;
    private SQLException error;

    /** Runs a statement that is safe to repeat, and returns its row of integers. Retries for up to 15 seconds. */
    Long[] query(String sql, String argument) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(15);
        synchronized (this) {
            while (System.nanoTime() - deadline < 0) {
                try {
                    return attempt(sql, argument);
                } catch (SQLException e) {
                    if (String.valueOf(e.getSQLState()).matches(PERMANENT)) throw new IllegalStateException(e);
                    error = e;
                    host = (host + 1) % HOSTS.length;
                }
                try (Connection broken = connection) {
                    connection = null;
                    Thread.sleep(100);
                } catch (SQLException e) {
                    error.addSuppressed(e);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    break;
                }
            }
            throw new IllegalStateException("seqd is unavailable", error);
        }
    }

    private Long[] attempt(String sql, String argument) throws SQLException {
        if (connection == null) connection = DriverManager.getConnection(String.format(URL, HOSTS[host]));
        try (PreparedStatement s = connection.prepareStatement(sql)) {
            s.setString(1, argument);
            ResultSet result = s.executeQuery();
            result.next();
            Long[] row = new Long[result.getMetaData().getColumnCount()];
            for (int i = 0; i < row.length; i++) row[i] = result.getObject(i + 1, Long.class);
            return row;
        }
    }
}

/** Holds cached values of a seqd sequence. */
class Sequence {
    /** Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale. */
    static final String BLOCK = "SELECT first, last FROM seqd.nextval_range(("
        + "SELECT seqrelid FROM pg_sequence WHERE seqrelid = ?::regclass AND seqincrement = 1 AND NOT EXISTS "
        + "(SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)";

    private final String name;
    private final Seqd seqd = new Seqd();
    private final ArrayDeque<Long> cache = new ArrayDeque<>();
    private volatile boolean uncached; // The sequence has no blocks, so each ID needs a call.
    private CompletableFuture<Void> filling = CompletableFuture.completedFuture(null);

    Sequence(String name) {
        this.name = name;
    }

    long next() {
        while (true) {
            CompletableFuture<Void> pending;
            synchronized (this) {
                if (cache.size() <= 500 && !uncached && filling.isDone()) {
                    filling = CompletableFuture.runAsync(this::fill, Sequence::startDaemon);
                }
                if (!cache.isEmpty()) return cache.remove();
                pending = filling;
            }
            if (uncached) return seqd.query("SELECT nextval(?)", name)[0];
            try {
                pending.join();
            } catch (CompletionException e) { // Only callers that find the cache empty see an error.
                throw new IllegalStateException("could not get an ID: " + e.getCause().getMessage(), e.getCause());
            }
        }
    }

    private static void startDaemon(Runnable task) {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        thread.start();
    }

    private void fill() {
        Long[] block = seqd.query(BLOCK, name);
        synchronized (this) {
            if (block[0] == null) uncached = true;
            else for (long i = 0; i <= block[1] - block[0]; i++) cache.add(block[0] + i);
        }
    }
}

class Orders {
    static final Sequence IDS = new Sequence("orders");

    static void add(Connection shop, String item) throws SQLException {
        try (PreparedStatement s = shop.prepareStatement("INSERT INTO orders (id, item) VALUES (?, ?)")) {
            s.setLong(1, IDS.next());
            s.setString(2, item);
            s.executeUpdate();
        }
    }
}
