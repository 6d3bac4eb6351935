//! The one verdict of every command, and its exit code.

/// The outcome of a check, a run or a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Verdict {
    /// Everything was checked, and has held or has failed as the user declared.
    Pass,
    /// An expectation did not hold.
    Expectation,
    /// A checker found something that `finally` does not allow.
    Violation,
    /// The cluster did not recover, or the run exceeded its limit.
    Liveness,
    /// Two runs with the same seed diverged.
    Nondeterministic,
    /// A node stopped on an assertion.
    Crash,
    /// Nothing has failed, but something that was asked for was not checked.
    #[default]
    Undecided,
    /// The user stopped the run with ^C.
    Interrupted,
}

impl Verdict {
    /// All verdicts except `Interrupted`, in the order of their exit codes.
    pub const ALL: [Verdict; 7] = [
        Verdict::Pass,
        Verdict::Expectation,
        Verdict::Violation,
        Verdict::Liveness,
        Verdict::Nondeterministic,
        Verdict::Crash,
        Verdict::Undecided,
    ];

    /// Returns the worst of the verdicts. Without any, nothing was checked, so the result is `Undecided`.
    pub fn of(all: impl IntoIterator<Item = Verdict>) -> Verdict {
        all.into_iter().max_by_key(|verdict| verdict.severity()).unwrap_or(Verdict::Undecided)
    }

    /// Ranks the verdicts from the best to the worst.
    pub fn severity(self) -> u8 {
        match self {
            Verdict::Pass => 0,
            Verdict::Undecided => 1,
            Verdict::Expectation => 2,
            Verdict::Liveness => 3,
            Verdict::Violation => 4,
            Verdict::Crash => 5,
            Verdict::Nondeterministic => 6,
            // A script must learn of ^C whatever else has happened, so that it stops too.
            Verdict::Interrupted => 7,
        }
    }

    /// Returns true if something was checked and has not held.
    pub fn is_failure(self) -> bool {
        !matches!(self, Verdict::Pass | Verdict::Undecided | Verdict::Interrupted)
    }

    /// Returns the verdict's name in the JSON document.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the verdict as a report prints it.
    pub fn label(self) -> &'static str {
        match self {
            Verdict::Pass => "PASS",
            Verdict::Expectation => "EXPECTATION NOT MET",
            Verdict::Violation => "VIOLATION",
            Verdict::Liveness => "NOT RECOVERED",
            Verdict::Nondeterministic => "NOT DETERMINISTIC",
            Verdict::Crash => "ASSERTION FAILED",
            Verdict::Undecided => "UNDECIDED",
            Verdict::Interrupted => "INTERRUPTED",
        }
    }

    /// Returns the verdict as the report of many runs prints it. They can fail in several ways at once.
    pub fn word(self) -> &'static str {
        if self.is_failure() { "FAIL" } else { self.label() }
    }

    /// Returns the process exit code for the verdict.
    pub fn exit_code(self) -> u8 {
        match self {
            Verdict::Pass => 0,
            Verdict::Expectation => 1,
            Verdict::Violation => 3,
            Verdict::Liveness => 4,
            Verdict::Nondeterministic => 5,
            Verdict::Crash => 6,
            Verdict::Undecided => 7,
            Verdict::Interrupted => 130,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict;

    #[test]
    fn only_checks_that_all_held_give_a_pass() {
        assert_eq!(Verdict::of([]), Verdict::Undecided);
        assert_eq!(Verdict::of([Verdict::Pass, Verdict::Pass]), Verdict::Pass);
        assert_eq!(Verdict::of([Verdict::Pass, Verdict::Undecided]), Verdict::Undecided);
    }

    #[test]
    fn the_most_serious_failure_decides() {
        let mut verdicts = Verdict::ALL;
        verdicts.sort_by_key(|verdict| verdict.severity());

        assert_eq!(verdicts.map(Verdict::exit_code), [0, 7, 1, 4, 3, 6, 5]);
    }
}
