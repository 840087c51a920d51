import java.sql.*;
import java.util.*;
import java.util.logging.*;
import org.hibernate.*;
import org.hibernate.cfg.Configuration;
import org.hibernate.tool.hbm2ddl.SchemaExport;
import sun.misc.Signal;

/** Inserts with the JDBC and the Hibernate program of docs/applications.md, from two threads each. */
class Play {
    static final String SHOP = "jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT") + "/shop?user=app";

    interface Adding {
        void add(String item) throws Exception;
    }

    static void attempt(Adding to, String item) {
        try {
            to.add(item);
        } catch (Throwable e) {
            Throwable cause = e;
            while (cause.getCause() != null) cause = cause.getCause();
            System.out.println(String.valueOf(e.getMessage()).contains("unavailable") ? e.getMessage() : cause.getMessage());
        }
    }

    static Thread adding(String name, Adding to) {
        Thread t = new Thread(() -> {
            for (int i = 0; i < 9; i++) attempt(to, i % 3 == 1 ? "refused" : name);
        });
        t.start();
        return t;
    }

    static Adding jdbc() throws SQLException {
        Connection shop = DriverManager.getConnection(SHOP);
        return item -> Orders.add(shop, item);
    }

    static Configuration configuration() {
        return new Configuration().addAnnotatedClass(Order.class).setProperty("hibernate.connection.url", SHOP)
            .setProperty("hibernate.dialect", "org.hibernate.dialect.PostgreSQLDialect")
            .setProperty("hibernate.connection.pool_size", "0"); // The built-in pool keeps broken connections.
    }

    static void bulk(SessionFactory shop) {
        StatelessSession stateless = shop.openStatelessSession();
        Transaction transaction = stateless.beginTransaction();
        stateless.insert(new Order());
        transaction.commit();
        stateless.close();

        Session session = shop.openSession();
        transaction = session.beginTransaction();
        session.save(new Order());
        session.saveOrUpdate(new Order());
        session.merge(new Order());
        System.out.println("stored 4");
        try {
            Query copy = session.createQuery("insert into Order (item) select o.item from Order o");
            System.out.println("stored " + copy.executeUpdate());
        } catch (QueryException e) {
            System.out.println(e.getMessage().contains("bulk insert") ? "rejected" : e);
        }
        transaction.commit();
        session.close();
    }

    static final Logger DRIVER_LOG = Logger.getLogger("org.postgresql.core.v3.QueryExecutorImpl");

    /** Throws an Error inside the driver, when it logs the next message that it receives. */
    static void failInDriver() {
        DRIVER_LOG.setFilter(record -> {
            DRIVER_LOG.setLevel(Level.OFF);
            throw new OutOfMemoryError("interrupted");
        });
        DRIVER_LOG.setLevel(Level.FINEST);
    }

    static void interruptOnSignal(Thread thread) {
        Iterator<Runnable> ways = List.<Runnable>of(thread::interrupt, Play::failInDriver, thread::interrupt).iterator();
        Signal.handle(new Signal("USR1"), signal -> {
            ways.next().run();
            System.out.println("done");
        });
    }

    static Adding hibernate(SessionFactory shop) {
        return item -> {
            Session session = shop.openSession();
            Transaction transaction = session.beginTransaction();
            try {
                Order order = new Order();
                order.item = item;
                session.persist(order);
                transaction.commit();
            } catch (Exception e) {
                transaction.rollback();
                throw e;
            } finally {
                session.close();
            }
        };
    }

    public static void main(String[] args) throws Exception {
        SessionFactory shop = configuration().buildSessionFactory();
        Adding jdbc = jdbc(), hibernate = hibernate(shop);
        Thread[] all = {adding("JDBC", jdbc), adding("JDBC", jdbc()), adding("Hibernate", hibernate), adding("Hibernate", hibernate)};
        for (Thread t : all) t.join();

        interruptOnSignal(Thread.currentThread());
        System.out.println("done");
        String current = "";
        for (Scanner in = new Scanner(System.in); in.hasNext(); System.out.println("done")) {
            String item = in.next(), name = in.next();
            if (!name.equals(current)) Orders.IDS = OrderIds.IDS = new Sequence(name);
            current = name;
            switch (item) {
                case "bulk" -> bulk(shop);
                case "create-table" -> new SchemaExport(configuration()).create(false, true);
                default -> attempt(item.equals("JDBC") ? jdbc : hibernate, item);
            }
            Thread.interrupted();
        }
    }
}
