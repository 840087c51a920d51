// Caches blocks of IDs from seqd with JDBC. See docs/applications.md.
import java.sql.*;
import java.util.concurrent.*;

/** Holds cached values of a seqd sequence. */
class Sequence {
    static final String SEQD = "jdbc:postgresql://ids1:5433,ids2:5433,ids3:5433/ids?user=app"
        + "&targetServerType=primary&connectTimeout=1&socketTimeout=2";

    private final BlockingQueue<Long> cache = new ArrayBlockingQueue<>(500);
    private volatile SQLException lastError;

    Sequence(String name) {
        Thread filler = new Thread(() -> {
            try {
                while (true) {
                    fill(name);
                    Thread.sleep(100);
                }
            } catch (InterruptedException e) {
                // The application is shutting down.
            }
        });
        filler.setDaemon(true);
        filler.start();
    }

    /** Connects, and keeps the cache full until an error occurs. */
    private void fill(String name) throws InterruptedException {
        try (Connection c = DriverManager.getConnection(SEQD);
             PreparedStatement s = c.prepareStatement("SELECT first, last FROM seqd.nextval_range(?, 1000)")) {
            s.setString(1, name);
            while (true) {
                ResultSet block = s.executeQuery();
                block.next();
                long first = block.getLong("first"), last = block.getLong("last");
                for (long i = 0; i <= last - first; i++) cache.put(first + i);
            }
        } catch (SQLException e) {
            lastError = e;
        }
    }

    long next() {
        try {
            Long id = cache.poll(15, TimeUnit.SECONDS);
            if (id != null) return id;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        throw new IllegalStateException("could not get an ID from seqd", lastError);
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
