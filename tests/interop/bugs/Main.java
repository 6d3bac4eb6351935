package bugs;

import java.util.List;
import org.apache.kafka.common.utils.AppInfoParser;

/** Runs one reproduction and its control. Started by tests/interop/kafka-bugs with the bug's name and the brokers' ports. */
public final class Main {
    private Main() {}

    public static void main(String[] arguments) {
        int exitCode = 1;
        try {
            exitCode = reproduce(arguments[0], List.of(arguments).subList(1, arguments.length)) ? 0 : 1;
        } catch (Exception failure) {
            System.out.println(arguments[0] + " has no result: " + failure);
            failure.printStackTrace();
        }
        // The threads of clients and proxies would keep the process alive.
        System.exit(exitCode);
    }

    private static boolean reproduce(String name, List<String> brokers) throws Exception {
        var bug = (Reproduction) Class.forName("bugs." + name).getDeclaredConstructor().newInstance();
        var cluster = new Cluster(brokers);
        System.out.println("  control: " + bug.control());
        boolean inControl = bug.shows(cluster, new Reproduction.Run("control", "control", true));
        System.out.println("  bug:");
        boolean shown = bug.shows(cluster, new Reproduction.Run("purchases", "billing", false));
        System.out.printf(
                "%s %s on Apache Kafka %s; the control %s%n",
                name,
                shown ? "shows" : "does NOT show",
                AppInfoParser.getVersion(),
                inControl ? "SHOWS it" : "does not show it");
        return shown && !inControl;
    }
}
