package bugs;

/** The steps that show one bug of Apache Kafka. */
interface Reproduction {
    /** The topic and the group of one run, and whether that run leaves out the cause of the bug. */
    record Run(String topic, String group, boolean control) {}

    /** Returns how the control differs from the run that shows the bug. */
    String control();

    /**
     * Runs the steps, prints what they observe, and returns whether the bug showed. Leaves all brokers running.
     *
     * @throws Exception if a step failed, so that the run shows neither the bug nor its absence
     */
    boolean shows(Cluster cluster, Run run) throws Exception;

    /** Prints one step or observation. */
    static void report(String format, Object... values) {
        System.out.println("    " + format.formatted(values));
    }
}
