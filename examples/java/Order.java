// An entity that uses the generator OrderIds. Before Hibernate 6, replace jakarta with javax.
import jakarta.persistence.*;
import org.hibernate.annotations.GenericGenerator;

@Entity
@Table(name = "orders")
public class Order {
    @Id
    @GeneratedValue(generator = "orders")
    @GenericGenerator(name = "orders", strategy = "OrderIds")
    Long id;

    String item;
}
