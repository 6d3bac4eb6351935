//! The one budget for all reruns of a report.
//!
//! It counts simulated events and not seconds, so a report is the same on every machine.

/// A report with a finding may cost this many further runs: the replay, and a cause and a fix for two findings.
const RUNS: u64 = 5;
/// What an optimised build simulates in about five seconds. Any report may cost that much.
const LEAST_EVENTS: u64 = 500_000;
/// What it costs to build or copy a small cluster, and to report on it.
const EVENTS_TO_START: u64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Budget {
    total: u64,
    spent: u64,
    /// No rerun begins that is expected to take `spent` beyond this.
    ceiling: u64,
}

impl Budget {
    pub const UNLIMITED: Budget = Budget::of(u64::MAX);

    const fn of(total: u64) -> Budget {
        Budget { total, spent: 0, ceiling: total }
    }

    /// Returns the budget for a run of this many events that has found something.
    pub fn for_findings(events: u64) -> Budget {
        Budget::of(Budget::for_programs(events).total.max(LEAST_EVENTS))
    }

    /// An event of a program costs hundreds of times as much as one of the cluster, so only runs are counted.
    pub fn for_programs(events: u64) -> Budget {
        Budget::of(RUNS * (events + EVENTS_TO_START))
    }

    /// An outage that has broken nothing is not worth several times the wait for a large run.
    pub fn for_outages() -> Budget {
        Budget::of(LEAST_EVENTS)
    }

    pub fn allows(self, events: u64) -> bool {
        self.spent + events + EVENTS_TO_START <= self.ceiling
    }

    pub fn spend(&mut self, events: u64) {
        self.spent += events + EVENTS_TO_START;
    }

    /// Sets how much of what is left the next reruns may take.
    pub fn release(&mut self, portion: Portion) {
        self.ceiling = match portion {
            Portion::Nothing if self.total == u64::MAX => self.total,
            Portion::Nothing => 0,
            Portion::Share => self.total.min(self.spent + self.total / RUNS),
            Portion::Rest => self.total,
        };
    }
}

/// A part of a budget. Each part of an unlimited budget is unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Portion {
    /// Only the reruns that have been made count.
    Nothing,
    /// Enough for one whole run, so that one hard question cannot starve the others.
    Share,
    Rest,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs_within(mut budget: Budget, portion: Portion, events: u64) -> u64 {
        budget.release(portion);
        let mut runs = 0;
        while budget.allows(events) {
            budget.spend(events);
            runs += 1;
        }
        runs
    }

    #[test]
    fn a_large_run_gets_five_reruns_and_a_small_one_hundreds() {
        assert_eq!(runs_within(Budget::for_findings(3_000_000), Portion::Rest, 3_000_000), 5);
        assert_eq!(runs_within(Budget::for_findings(3_000_000), Portion::Share, 3_000_000), 1);
        assert_eq!(runs_within(Budget::for_findings(1_500), Portion::Rest, 1_500), 200);
        assert_eq!(runs_within(Budget::for_findings(1_500), Portion::Nothing, 1_500), 0);
        assert_eq!(runs_within(Budget::for_programs(1_500), Portion::Rest, 1_500), 5);
        assert_eq!(runs_within(Budget::for_outages(), Portion::Rest, 3_000_000), 0);
    }
}
