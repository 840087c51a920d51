// Usage: Series.java HOST PORT REPEATS SQL...
import java.sql.DriverManager;
import java.util.List;

public class Series {
    public static void main(String[] args) throws Exception {
        Object[] counts = {(short) 100, 100, 100L};
        String url = "jdbc:postgresql://" + args[0] + ":" + args[1] + "/postgres?user=postgres";

        try (var connection = DriverManager.getConnection(url)) {
            for (String sql : List.of(args).subList(3, args.length)) {
                for (int i = 0; i < Integer.parseInt(args[2]); i++) {
                    try (var statement = connection.prepareStatement(sql)) {
                        statement.setString(1, "s");
                        statement.setObject(2, counts[i % counts.length]);
                        statement.executeQuery();
                    }
                }
            }
        }
    }
}
