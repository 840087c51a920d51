import java.sql.*;
import org.hibernate.*;
import org.hibernate.cfg.Configuration;

/** Inserts with the JDBC and the Hibernate program of docs/applications.md, from two threads each. */
class Play {
    static final String SHOP = "jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT") + "/shop?user=app";

    interface Adding {
        void add(String item) throws Exception;
    }

    static Thread adding(String name, Adding to) {
        Thread t = new Thread(() -> {
            for (int i = 0; i < 9; i++) {
                try {
                    to.add(i % 3 == 1 ? "refused" : name);
                } catch (Exception e) {
                    Throwable cause = e;
                    while (cause.getCause() != null) cause = cause.getCause();
                    System.out.println(cause.getMessage());
                }
            }
        });
        t.start();
        return t;
    }

    public static void main(String[] args) throws Exception {
        Thread[] all = new Thread[4];
        for (int i = 0; i < 2; i++) {
            Connection shop = DriverManager.getConnection(SHOP);
            all[i] = adding("JDBC", item -> Orders.add(shop, item));
        }
        Configuration c = new Configuration().addAnnotatedClass(Order.class).setProperty("hibernate.connection.url", SHOP);
        SessionFactory shop = c.buildSessionFactory();
        for (int i = 2; i < 4; i++) {
            all[i] = adding("Hibernate", item -> {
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
            });
        }
        for (Thread t : all) t.join();
    }
}
