//! The names such as `exercise-4`, which both the command line and the page accept.

/// The numbered exercises, each with its scenario. Exercise 12 has none.
pub const EXERCISES: [(u32, &str); 13] = [
    (1, "replicas-are-not-brokers"),
    (2, "keys-and-order"),
    (3, "read-from-each-broker"),
    (4, "kill-broker-1"),
    (5, "three-brokers-one-host"),
    (6, "min-isr-equals-replicas"),
    (7, "loop-while-a-broker-restarts"),
    (8, "five-members-three-partitions"),
    (9, "alert-below-800"),
    (10, "grow-the-cluster"),
    (11, "what-wakes-you"),
    (13, "mirror-a-cluster"),
    (14, "fail-over"),
];

/// Returns 4 for `exercise-4`.
pub fn exercise_number(name: &str) -> Option<u32> {
    name.strip_prefix("exercise-")?.parse().ok()
}

/// Returns the scenario that a name such as `exercise-4` stands for. Any other name stands for itself.
pub fn scenario_name(name: &str) -> &str {
    let number = exercise_number(name);
    EXERCISES.into_iter().find(|(known, _)| Some(*known) == number).map_or(name, |(_, scenario)| scenario)
}
