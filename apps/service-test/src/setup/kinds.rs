//! Decides which kinds of faults apply to a program, and which named faults each seed of the search has.

use world::rng::derive;

use super::Setup;
use super::targets::{NEEDS_INPUT, NEEDS_WRITES};
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::{Extent, ServiceFault};
use crate::faults::outcome::Outcome;
use crate::faults::point::Point;
use crate::faults::table::{Class, Only, Row, rows_of};
use crate::faults::target::Target;
use crate::options::OptionsError;

/// The number of a dependency's requests among which the rounds of the search take turns.
const REQUESTS_IN_TURN: u64 = 3;
/// A drawn form is below this, which is a multiple of most numbers of faults that a name has.
pub const FORMS: u64 = 84;

impl Setup {
    /// Returns the kinds of faults that the options select for the targets that are known.
    pub fn chosen_kinds(&self) -> Result<Vec<ServiceFaultKind>, OptionsError> {
        let chosen = &self.options.chosen;
        // A service may write its dead letters only during another fault.
        let is_needed = |option: &&str| *option != NEEDS_WRITES || self.options.dead_letters.is_empty();
        for (flag, kinds) in [("--faults", chosen), ("--also", &self.options.added)] {
            for &kind in kinds {
                if let Some(option) = kind.missing_option(self).filter(is_needed) {
                    return Err(OptionsError::FaultNeeds { flag, kind, option });
                }
            }
        }
        let is_skipped = |kind: &&ServiceFaultKind| {
            self.skips(**kind) || kind.is_named() && rows_of(**kind).all(|row| self.skips_all_of(row))
        };
        if let Some(kind) = self.options.added.iter().find(is_skipped) {
            return Err(OptionsError::AddedAndSkipped(*kind));
        }

        let applies = |kind: ServiceFaultKind| {
            kind.missing_option(self).is_none() && (!kind.is_named() || !self.faults_of(kind).is_empty())
        };
        let is_chosen =
            |kind: &ServiceFaultKind| chosen.contains(kind) || self.selects(*kind) && applies(*kind);
        let kinds: Vec<ServiceFaultKind> = ServiceFaultKind::all().filter(is_chosen).collect();
        if kinds.is_empty() { Err(OptionsError::NoFaults) } else { Ok(kinds) }
    }

    /// Returns true if the options ask for this kind, wherever the service has a target for it.
    pub fn selects(&self, kind: ServiceFaultKind) -> bool {
        let chosen = &self.options.chosen;
        let is_wanted = kind.is_default(self) || self.options.added.contains(&kind);
        if chosen.is_empty() { is_wanted && !self.skips(kind) } else { chosen.contains(&kind) }
    }

    /// Returns the kinds of input that are sent only on request, and about which the options say nothing.
    pub fn unsent_inputs(&self) -> Vec<ServiceFaultKind> {
        let is_unsent = |kind: &ServiceFaultKind| {
            let is_mentioned = !self.options.chosen.is_empty() || self.skips(*kind);
            !is_mentioned && !self.selects(*kind) && kind.missing_option(self).is_none()
        };
        [ServiceFaultKind::Tombstone, ServiceFaultKind::AbortedInput].into_iter().filter(is_unsent).collect()
    }

    /// Returns true if `--skip` names a kind that this fault resembles.
    pub fn skips_like(&self, fault: &ServiceFault) -> bool {
        fault.resembles().iter().any(|kind| self.options.skipped.contains(kind))
    }

    fn skips_all_of(&self, row: &Row) -> bool {
        let targets = self.targets(row.class);
        !targets.is_empty() && targets.into_iter().all(|target| self.skips_like(&row.at(target)))
    }

    /// Returns true if a row is meant for this kind of service and cluster.
    pub fn allows(&self, row: &Row) -> bool {
        let is_meant = match row.only {
            None => true,
            Some(Only::ShareGroups) => self.has_share_group(),
            Some(Only::WithoutShareGroups) => !self.has_share_group(),
            Some(Only::Consumers) => self.options.consumes() && !self.has_share_group(),
            Some(Only::SeveralInstances) => self.instances > 1,
        };
        // Only the simulator sees how a program reacts, and only by its inputs.
        let awaits_reaction = matches!(row.extent, Extent::UntilCommitted | Extent::UntilGivenUp)
            || row.outcome == Outcome::Unanswered;
        is_meant && (!awaits_reaction || self.options.has_input() && !self.options.is_live)
    }

    /// Returns the faults of a row for this service, one for each target.
    pub fn faults_in(&self, row: &Row) -> Vec<ServiceFault> {
        if !self.allows(row) || self.option_for(row.class).is_some() {
            return Vec::new();
        }
        self.targets(row.class)
            .into_iter()
            .map(|target| ServiceFault {
                in_batch: row.in_batch && self.options.consumes(),
                ..row.at(target)
            })
            .filter(|it| !self.skips_like(it))
            .collect()
    }

    /// Returns the fault that makes the program's group rebalance.
    pub fn rebalance(&self) -> ServiceFault {
        let row = rows_of(ServiceFaultKind::Rebalance)
            .find(|row| row.class == Class::Heartbeats && self.allows(row));
        row.expect("each kind of group has a row").at(Target::Heartbeats(None))
    }

    pub fn faults_of(&self, kind: ServiceFaultKind) -> Vec<ServiceFault> {
        rows_of(kind).flat_map(|row| self.faults_in(row)).collect()
    }

    /// Returns one of the faults of a chosen kind. Consecutive forms go through all of them.
    pub fn named_fault(&self, kind: ServiceFaultKind, form: u64) -> ServiceFault {
        let mut faults = self.faults_of(kind);
        if faults.is_empty() {
            // No topic is known yet, so these aim at any write.
            let rows = rows_of(kind).filter(|row| self.allows(row));
            faults.extend(rows.flat_map(|row| self.targets(row.class).into_iter().map(|it| row.at(it))));
        }

        let count = faults.len() as u64;
        let mut fault = faults.swap_remove((form % count) as usize);
        if fault.target.route().is_some() {
            fault.skip += (form / count % REQUESTS_IN_TURN) as u32;
        }
        fault
    }

    pub fn named_episode(&self, kind: ServiceFaultKind, form: u64, stream: (u64, usize)) -> Episode {
        Episode::new(vec![self.named_fault(kind, form)], false, stream)
    }

    /// Returns true if `--skip` names this kind, or one whose effect it can have.
    pub fn skips(&self, kind: ServiceFaultKind) -> bool {
        self.options.skipped.iter().any(|skipped| *skipped == kind || kind.overlaps().contains(skipped))
    }

    pub fn named_kinds(&self) -> Vec<ServiceFaultKind> {
        self.observed.kinds.iter().copied().filter(|kind| kind.is_named()).collect()
    }

    /// Returns true if the options let the search try an outcome at a point.
    pub fn tries(&self, point: &Point, outcome: Outcome) -> bool {
        self.observed.kinds.contains(&point.kind_of(outcome))
            && !self.skips_like(&ServiceFault::at(point.clone(), outcome))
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
        if round > 0 && self.options.has_input() && !first.runs_apart() {
            let second = named[rng.below(count) as usize];
            let is_once_only = matches!(
                second,
                ServiceFaultKind::KillAtStart | ServiceFaultKind::AbortedInput | ServiceFaultKind::Backlog
            );
            if !second.runs_apart() && (!is_once_only || second != first) {
                kinds
                    .insert(usize::from(second != ServiceFaultKind::KillAtStart), (second, rng.below(FORMS)));
            }
            let can_start = |(kind, _): &(ServiceFaultKind, u64)| {
                !matches!(kind, ServiceFaultKind::Backlog | ServiceFaultKind::KillAtStart)
            };
            if round % 2 == 1
                && self.observed.kinds.contains(&ServiceFaultKind::Backlog)
                && kinds.iter().all(can_start)
            {
                kinds.insert(0, (ServiceFaultKind::Backlog, 0));
            }
        }
        kinds
            .into_iter()
            .zip(0..)
            .map(|((kind, form), position)| self.named_episode(kind, form, (seed, position)))
            .collect()
    }
}

impl ServiceFaultKind {
    /// Returns the option without which this kind cannot be injected.
    pub fn missing_option(self, setup: &Setup) -> Option<&'static str> {
        use ServiceFaultKind::*;
        let options = &*setup.options;
        // A program without input would do its work again after a restart.
        let needs_input = self.kills_program()
            || matches!(self, LongOutage | StartInOutage | StopAtRequest | PauseAtRequest);
        match self {
            _ if options.is_live && self > RollingRestart => Some("the simulator, which --live rules out"),
            AbortedInput | Backlog | Tombstone if options.same_state => {
                Some("other inputs, which --same-state rules out")
            }
            KillAtStart | StartInOutage if options.warms_up => Some("a start without --warm-up"),
            SecondInstance if options.instances > 1 => Some("--instances 1"),
            BrokerDown | LeaderChange if !options.has_delivery() => Some("--from TOPIC or --to TOPIC"),
            SecondInstance if !options.has_input() => Some(NEEDS_INPUT),
            Rebalance | Tombstone if !options.consumes() => Some(NEEDS_INPUT),
            Tombstone if (0..options.from.len()).all(|source| options.input.tombstones(source).is_none()) => {
                Some("a --key with a placeholder")
            }
            _ if needs_input && !options.has_input() => Some(NEEDS_INPUT),
            _ => {
                let lacks =
                    rows_of(self).filter(|row| setup.allows(row)).map(|row| setup.option_for(row.class));
                let first = *lacks.collect::<Option<Vec<_>>>()?.first()?;
                Some(if self == LongOutage {
                    "--to TOPIC, --with DEPENDENCY or --stub HOST:PORT"
                } else {
                    first
                })
            }
        }
    }

    /// Returns true if this kind is injected where it applies, unless the user chooses the kinds.
    pub fn is_default(self, setup: &Setup) -> bool {
        match self {
            // A write that fails for good leaves a gap, which only a program with one record in flight can avoid.
            ServiceFaultKind::RejectedWrite | ServiceFaultKind::RejectedRequest
                if setup.options.ordered && !setup.options.is_exactly_once() =>
            {
                false
            }
            // Only compacted topics usually have them.
            ServiceFaultKind::Tombstone => false,
            // Most libraries read aborted records by default, which is correct for topics without transactions.
            ServiceFaultKind::AbortedInput
                if !setup.options.is_exactly_once() || setup.result_topics().next().is_none() =>
            {
                false
            }
            _ => true,
        }
    }
}
