package bugs;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.common.errors.RetriableException;

/** Waits for states of the cluster and its clients. */
final class Wait {
    /** The timeout for a state that must be reached, sized for a busy machine. */
    static final Duration LIMIT = Duration.ofSeconds(120);
    /** The time for which a state is watched to show that it lasts: several heartbeats and metadata refreshes. */
    static final Duration WATCH = Duration.ofSeconds(30);

    private static final long POLL_INTERVAL_MS = 200;

    private Wait() {}

    /** Returns when the condition holds, and fails with its description if it does not within the limit. */
    static void until(String description, Callable<Boolean> condition) throws Exception {
        if (!within(LIMIT, condition)) {
            throw new TimeoutException("waited " + LIMIT.toSeconds() + " s in vain until " + description);
        }
    }

    /** Returns whether the condition came to hold in time. Kafka's retriable errors count as "not yet". */
    static boolean within(Duration limit, Callable<Boolean> condition) throws Exception {
        long start = System.nanoTime();
        while (System.nanoTime() - start < limit.toNanos()) {
            try {
                if (condition.call()) {
                    return true;
                }
            } catch (ExecutionException failure) {
                if (!(failure.getCause() instanceof RetriableException)) {
                    throw failure;
                }
            }
            Thread.sleep(POLL_INTERVAL_MS);
        }
        return false;
    }
}
