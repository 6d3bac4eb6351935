//! Decides which kinds of faults apply to a program, and which named faults each seed of the search has.

use world::rng::derive;

use super::Setup;
use crate::faults::FaultKind;
use crate::faults::episode::Episode;
use crate::faults::point::{Outcome, Point};
use crate::options::OptionsError;
use crate::options::dependencies::Kind;

impl Setup {
    /// Returns the kinds of faults that the options select for the current places.
    pub fn chosen_kinds(&self) -> Result<Vec<FaultKind>, OptionsError> {
        let chosen = &self.options.chosen;
        for &kind in chosen {
            if let Some(option) = kind.missing_option(self) {
                return Err(OptionsError::FaultNeeds { kind, option });
            }
        }

        let is_chosen = |kind: &FaultKind| match chosen.is_empty() {
            true => kind.is_default(self) && !self.skips(*kind),
            false => chosen.contains(kind),
        };
        let kinds: Vec<FaultKind> = FaultKind::all().filter(is_chosen).collect();
        if kinds.is_empty() { Err(OptionsError::NoFaults) } else { Ok(kinds) }
    }

    /// Returns true if `--skip` names this kind, or one whose effect it can have.
    pub fn skips(&self, kind: FaultKind) -> bool {
        self.options.skipped.iter().any(|skipped| *skipped == kind || kind.overlaps().contains(skipped))
    }

    pub fn named_kinds(&self) -> Vec<FaultKind> {
        self.observed.kinds.iter().copied().filter(|kind| kind.is_named()).collect()
    }

    /// Returns true if the options let the search try an outcome at a point.
    pub fn tries(&self, point: &Point, outcome: Outcome) -> bool {
        self.observed.kinds.contains(&outcome.kind(point))
            && !self.options.exclusions.iter().any(|it| it.covers(point, outcome))
    }

    /// Returns true if the test aims faults at the program's points.
    pub fn searches(&self) -> bool {
        self.observed.kinds.iter().any(|kind| !kind.is_named())
    }

    /// Returns the named faults of a seed. Seeds from 1 go through the kinds in rounds, so that a few seeds try all of them.
    /// The first round has one fault in each run. Later ones add a random fault, and every second one starts with a backlog.
    pub fn named_episodes(&self, seed: u64) -> Vec<Episode> {
        let named = self.named_kinds();
        if named.is_empty() {
            return Vec::new();
        }
        let index = seed.wrapping_sub(1);
        let count = named.len() as u64;
        let round = index / count;
        let first = named[(index % count) as usize];
        let mut rng = derive(seed, "test/kinds");
        let mut kinds = vec![(first, round)];
        if round > 0 && self.options.has_input() {
            let second = named[rng.below(count) as usize];
            let is_once_only =
                matches!(second, FaultKind::KillAtStart | FaultKind::AbortedInput | FaultKind::Backlog);
            // A long outage counts the program's starts from the beginning of the run.
            let must_lead = |kind| kind == FaultKind::LongOutage;
            let fits = !must_lead(second) && (!must_lead(first) || second != FaultKind::KillAtStart);
            if fits && (!is_once_only || second != first) {
                kinds.insert(usize::from(second != FaultKind::KillAtStart), (second, rng.below(6)));
            }
            let can_start =
                |(kind, _): &(FaultKind, u64)| !matches!(kind, FaultKind::Backlog | FaultKind::KillAtStart);
            if round % 2 == 1
                && self.observed.kinds.contains(&FaultKind::Backlog)
                && kinds.iter().all(can_start)
            {
                kinds.insert(0, (FaultKind::Backlog, 0));
            }
        }
        kinds
            .into_iter()
            .zip(0..)
            .map(|((kind, form), position)| Episode::named(kind, form, (seed, position)))
            .collect()
    }
}

impl FaultKind {
    /// Returns the option without which this kind cannot be injected.
    pub fn missing_option(self, setup: &Setup) -> Option<&'static str> {
        use FaultKind::*;
        let lacks_writes = setup.options.has_input() && setup.result_topics().next().is_none();
        match self {
            _ if setup.options.is_live && self > RollingRestart => {
                Some("the simulator, which --live rules out")
            }
            AbortedInput | Backlog if setup.options.same_state => {
                Some("other inputs, which --same-state rules out")
            }
            KillAtStart if setup.options.warms_up => Some("a start without --warm-up"),
            KillAfterDbCommit | KillBeforeDbCommit | KillInDbOutage if !setup.options.has_input() => {
                Some("--from TOPIC")
            }
            DependencyKill | KillAfterDbCommit | KillInDbOutage | LostDbAck | KillBeforeDbCommit
            | DbKillInCommit | DependencyDisconnect | DependencyPause => {
                setup.options.dependencies.all.is_empty().then_some("--with DEPENDENCY")
            }
            LateDbCommit => {
                let has_postgres = setup.options.dependencies.all.iter().any(|it| it.kind == Kind::Postgres);
                (!has_postgres).then_some("--with postgres")
            }
            LongOutage if !setup.options.has_input() => Some("--from TOPIC"),
            LongOutage => (self.targets(setup) == 0).then_some("--with DEPENDENCY or --stub HOST:PORT"),
            KillAfterResponse => setup.options.http.request.is_none().then_some("--request"),
            StubError | SlowStub | LostStubResponse => {
                setup.options.http.stubs.is_empty().then_some("--stub HOST:PORT")
            }
            KillInOutage | Restart | Pause | KillAtWrite | KillAtRequest | StopAtRequest | PauseAtRequest
                if !setup.options.has_input() =>
            {
                Some("--from TOPIC")
            }
            BrokerDown if !setup.options.has_delivery() => Some("--from TOPIC or --to TOPIC"),
            LeaderChange => setup.observed.topics.is_empty().then_some("--from TOPIC or --to TOPIC"),
            KillAfterCommit | KillBeforeCommit | Rebalance | FailedCommit | KillAtStart | AbortedInput
            | Backlog | IdleInput => (!setup.options.consumes()).then_some("--from TOPIC"),
            KillInOutage | RejectedWrite | StopInOutage | LeaderLoss | LostAck | SlowRetry => {
                lacks_writes.then_some("--to TOPIC")
            }
            Restart | Pause | Disconnect | BrokerKill | RollingRestart | UnknownHost => None,
            KillAtWrite | KillAtRequest | StopAtRequest | PauseAtRequest | LostRequest | LostResponse
            | SlowRequest | RequestError | RejectedRequest | BrokerKillAtRequest | BrokerDown => None,
        }
    }

    /// Returns the number of dependencies, stubs or topics among which the forms of this kind take turns.
    fn targets(self, setup: &Setup) -> u64 {
        use FaultKind::*;
        let dependencies = &setup.options.dependencies;
        let stubs = setup.options.http.stubs.len();
        let count = match self {
            LongOutage => dependencies.all.len() + stubs,
            KillInDbOutage | DependencyDisconnect | DependencyPause => dependencies.all.len(),
            KillAfterDbCommit | KillBeforeDbCommit | LostDbAck | DbKillInCommit => {
                dependencies.commit_routes(&setup.options.name).len()
            }
            StubError | SlowStub | LostStubResponse => stubs,
            KillInOutage | RejectedWrite | LostAck => setup.observed.written_topics.len(),
            _ => 1,
        };
        count as u64
    }

    /// Returns the number of forms that the gate tries: one for each target, or several where they find different bugs.
    pub fn gate_forms(self, setup: &Setup) -> u64 {
        let variants = match self {
            // Whether a retry overtakes a write depends on the moment in the program's batch. These faults are short.
            FaultKind::SlowRetry => 3,
            FaultKind::Rebalance if setup.instances > 1 => 2,
            FaultKind::DbKillInCommit => 2,
            FaultKind::LostAck | FaultKind::FailedCommit | FaultKind::StubError | FaultKind::SlowStub => 2,
            _ => 1,
        };
        variants * self.targets(setup).max(1)
    }

    /// Returns true if this kind is injected unless the user chooses the kinds.
    pub fn is_default(self, setup: &Setup) -> bool {
        match self {
            // A write that fails for good leaves a gap, which only a program with one record in flight can avoid.
            FaultKind::RejectedWrite | FaultKind::RejectedRequest
                if setup.options.ordered && !setup.options.is_exactly_once() =>
            {
                false
            }
            // Most libraries read aborted records by default, which is correct for topics without transactions.
            FaultKind::AbortedInput
                if !setup.options.is_exactly_once() || setup.result_topics().next().is_none() =>
            {
                false
            }
            _ => self.missing_option(setup).is_none(),
        }
    }
}
