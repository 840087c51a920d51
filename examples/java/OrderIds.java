// A generator for Hibernate 5.2 to 7, whose built-in generators query the database that stores the rows.
// It uses the class Sequence from Orders.java.
import java.io.Serializable;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.id.IdentifierGenerator;

public class OrderIds implements IdentifierGenerator {
    private static final Sequence IDS = new Sequence("orders");

    @Override
    public Serializable generate(SharedSessionContractImplementor session, Object order) {
        return IDS.next();
    }
}
