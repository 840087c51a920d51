/** Calls the JDBC program of docs/applications.md, and prints its IDs. */
class Pace {
    public static void main(String[] args) throws InterruptedException {
        for (; ; Thread.sleep(Long.parseLong(System.getenv("INTERVAL_MS")))) {
            try {
                System.out.println("id JDBC " + Orders.IDS.next());
            } catch (IllegalStateException e) {
                System.out.println(e.getCause());
            }
        }
    }
}
