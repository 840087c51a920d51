import java.sql.*;
import java.util.Scanner;
import org.hibernate.*;
import org.hibernate.cfg.Configuration;

/** Inserts with the JDBC and the Hibernate program of docs/applications.md, from two threads each. */
class Play {
    static final String SHOP = "jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT") + "/shop?user=app";

    interface Adding {
        void add(String item) throws Exception;
    }

    static void attempt(Adding to, String item) {
        try {
            to.add(item);
        } catch (Exception e) {
            Throwable cause = e;
            while (cause.getCause() != null) cause = cause.getCause();
            System.out.println(e.getMessage().contains("unavailable") ? e.getMessage() : cause.getMessage());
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

    static Adding hibernate() {
        Configuration c = new Configuration().addAnnotatedClass(Order.class).setProperty("hibernate.connection.url", SHOP);
        SessionFactory shop = c.buildSessionFactory();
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
        Adding jdbc = jdbc(), hibernate = hibernate();
        Thread[] all = {adding("JDBC", jdbc), adding("JDBC", jdbc()), adding("Hibernate", hibernate), adding("Hibernate", hibernate)};
        for (Thread t : all) t.join();

        System.out.println("done");
        String current = "";
        for (Scanner in = new Scanner(System.in); in.hasNext(); System.out.println("done")) {
            String item = in.next(), name = in.next();
            if (!name.equals(current)) Orders.IDS = OrderIds.IDS = new Sequence(name);
            current = name;
            attempt(item.equals("JDBC") ? jdbc : hibernate, item);
        }
    }
}
