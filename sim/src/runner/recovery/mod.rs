//! The judge of recovery: decides whether a cluster becomes healthy and idle once all its faults have ended.
//!
//! A cluster that waits for a known timer has a long outage, and has not failed. So without `finally.within`, the judge
//! works in rounds:
//!
//! 1. It lists what is `pending`, and leaves out what [`damage`] explains.
//! 2. It waits as long as the settings can delay those things ([`bounds`]).
//! 3. If there was `progress`, another round begins. Otherwise the cluster has stalled, and the run fails unless the
//!    evidence shows a known bug of Kafka ([`exemptions`]).
//!
//! With `finally.within`, the user's deadline decides, and the rounds only find out how `overdue` the recovery was.
//! `explore` takes the deadlines and exemptions of its own steps from here too.

pub mod bounds;
pub mod damage;
pub mod exemptions;
pub(super) mod overdue;
mod overtaken;
pub(super) mod pending;
mod progress;
pub(super) mod readers;

use account::Tone;
use history::wait::Awaited;
use scenario::Duration;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime, Simulation, World};

use super::environment::view::SimView;
use super::environment::{ClusterProbe, ConditionInputs, Environment};
use super::steps::chaos;
use super::{RunFailure, ScenarioRunner};
use crate::observer::group_history::GroupHistory;
use bounds::LivenessBounds;
use damage::PartitionKey;
use pending::{MAX_REASONS, Pending, Reason, reasons};
use progress::RecoveryProgress;
pub use readers::UnreadCursor;

/// The wait before the first round. No run fails at its end: it lets the nodes return, so that damage can be told from
/// a partition whose replicas are still starting.
const SETTLING_TIME: Duration = Duration(Nanos::from_secs(60).0);
/// Interval between convergence checks, in nanoseconds.
const POLL_INTERVAL: u64 = 100_000_000;
/// Initial delay before a halted node is restarted, in nanoseconds. The delay doubles each time.
const INITIAL_RESTART_DELAY: u64 = 1_000_000_000;

impl ScenarioRunner {
    /// Returns true if the end of the run heals all faults, and then requires a recovery.
    pub(super) fn must_recover(&self) -> bool {
        self.scenario.finally.restore
            || chaos::contains_chaos(&self.scenario.steps)
            || self.scenario.programs().any(|(_, program)| program.delivery.is_some())
    }

    /// Starts recording the history of groups, if the judge may need it as evidence.
    pub(super) fn record_evidence_for_recovery(&mut self) {
        let is_judged = self.must_recover() && self.scenario.finally.within.is_none();
        if is_judged && exemptions::may_abandon_partitions(&self.scenario) {
            self.for_each_cluster(|runner| {
                runner.observer.group_history = Some(Box::new(GroupHistory::new(&runner.scenario)));
            });
        }
    }

    /// Returns the time that the nodes of a restored cluster get for what depends on them alone.
    pub(super) fn time_for_nodes(&self) -> Duration {
        self.scenario.finally.within.unwrap_or_else(|| LivenessBounds::of(self).for_nodes())
    }

    /// Requires that the selected cluster, whose faults have ended, becomes healthy and idle.
    pub(super) async fn await_recovery<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let Some(sim) = env.simulator() else { return self.await_real_nodes(env) };
        let began = sim.now();

        let pending = match self.scenario.finally.within {
            Some(within) => self.pending_at_deadline(sim, within).await?,
            None => self.pending_at_stall(sim).await?,
        };
        if pending.is_empty() {
            return Ok(());
        }

        let waited = self.scenario.finally.within.unwrap_or(whole_seconds(sim.now().since(began)));
        let awaited: Vec<Awaited> =
            pending.into_iter().take(MAX_REASONS).filter_map(|reason| self.awaited(reason.on)).collect();
        let failure = self.explain_failure(sim.world(), RunFailure::not_recovered(waited), &awaited);
        self.on_failed_recovery(sim, began);
        Err(failure)
    }

    /// Like [`ScenarioRunner::await_recovery`], for a scenario that does not require the recovery.
    pub(super) async fn await_rest<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        if let Some(sim) = env.simulator() {
            return self.pending_at_stall(sim).await.map(drop);
        }

        let deadline = env.now() + Nanos(self.time_for_nodes().0);
        let is_healthy = |runner: &ScenarioRunner, probe: &E::Probe| probe.pending(runner).is_empty();
        self.advance(env, deadline, &ConditionInputs::metadata(), is_healthy).map(drop)
    }

    /// Real nodes show neither the positions of consumers nor the backlog of replicas, so they get a single round.
    fn await_real_nodes<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let began = env.now();
        let within = self.time_for_nodes();
        let is_healthy = |runner: &ScenarioRunner, probe: &E::Probe| probe.pending(runner).is_empty();
        if self.advance(env, began + Nanos(within.0), &ConditionInputs::metadata(), is_healthy)? {
            return self.await_consumers(env);
        }

        let failure = self.explain_failure(env.probe(), RunFailure::not_recovered(within), &[]);
        self.on_failed_recovery(env, began);
        Err(failure)
    }

    /// Waits for the user's deadline, which counts from the time at which no fault has an effect any more.
    async fn pending_at_deadline(
        &mut self,
        sim: &mut Simulation,
        within: Duration,
    ) -> Result<Vec<Reason>, RunFailure> {
        let pending = self.pending_after(sim, within).await?;
        if pending.is_empty() {
            return Ok(pending);
        }

        match LivenessBounds::of(self).rest_of_deadline(within, &pending, sim.world()) {
            Duration(0) => Ok(pending),
            rest => self.pending_after(sim, rest).await,
        }
    }

    /// Waits in rounds, until the cluster has recovered or stalled.
    async fn pending_at_stall(&mut self, sim: &mut Simulation) -> Result<Vec<Reason>, RunFailure> {
        let began = sim.now();
        let mut pending = self.pending_after(sim, SETTLING_TIME).await?;
        let Some(first) = pending.first().map(|reason| reason.text.clone()) else { return Ok(pending) };

        let readers = overtaken::LateReaders::of(&pending, &SimView { runner: self, world: sim.world() });
        let mut progress = RecoveryProgress::default();
        self.observer.outages.history.is_recovery_slow = true;
        while !pending.is_empty() && progress.advances_to(&pending) {
            let round = LivenessBounds::of(self).for_progress(&pending, sim.world());
            pending = self.pending_after(sim, round).await?;
        }
        self.observer.outages.history.is_recovery_slow = false;

        let overtaken = readers.overtaken(&SimView { runner: self, world: sim.world() });
        self.recovery_warnings
            .extend(overtaken.iter().map(|reason| self.scenario.cluster.label(&reason.text)));
        pending.extend(overtaken);

        if pending.is_empty() && has_converged(self, sim.world()) {
            let took = whole_seconds(sim.now().since(began));
            let text = format!("recovered only after {took} (pending after {SETTLING_TIME}: {first})");
            self.observer.add_entry(sim.now(), "cluster", self.scenario.cluster.label(&text), Tone::Bad);
        }
        pending.retain(|reason| !self.excuse_as_bug_of_kafka(reason, sim.world()));
        Ok(pending)
    }

    /// Waits at most for `span`. Returns what is pending then, apart from damage that needs an operator.
    async fn pending_after(
        &mut self,
        sim: &mut Simulation,
        span: Duration,
    ) -> Result<Vec<Reason>, RunFailure> {
        if self.converges_within(sim, span.0).await? {
            return Ok(Vec::new());
        }

        let view = SimView { runner: self, world: sim.world() };
        let mut pending = self.unexplained_reasons(&self.damage(&view), &view);
        readers::credit_commits(&view, &mut pending);
        if pending.is_empty() {
            self.report_damage(sim.world());
        }
        Ok(pending)
    }

    /// Returns true, and warns, if a known bug of Kafka has left a partition without a reader.
    fn excuse_as_bug_of_kafka(&mut self, reason: &Reason, world: &World) -> bool {
        let Pending::Position((topic, index), Some(group)) = &reason.on else { return false };
        let partition = TopicPartition::new(topic.as_str(), *index);
        let exemption = exemptions::abandoned_partition(group, &partition, &SimView { runner: self, world });
        let Some(bug) = exemption.and_then(exemptions::LivenessExemption::kind) else { return false };

        let text = format!("group {group} does not read {partition} until its next rebalance ({bug})");
        self.recovery_warnings.push(self.scenario.cluster.label(&text));
        true
    }

    /// Lets at most `span` nanoseconds pass. A node may halt by itself, for example if it cannot register in time. A
    /// process supervisor would restart it, and so does this.
    async fn converges_within(&mut self, sim: &mut Simulation, span: u64) -> Result<bool, RunFailure> {
        let until = sim.world().now() + Nanos(span);
        let mut next = SimTime::ZERO;
        let mut restart_delay = INITIAL_RESTART_DELAY;

        loop {
            let remaining = until.since(sim.world().now()).0;
            let converged = self.run_until(sim, remaining, |runner, world| {
                if world.now() < next {
                    return false;
                }
                next = SimTime(world.now().0 + POLL_INTERVAL);
                runner.halted(world).next().is_some() || has_converged(runner, world)
            })?;
            if self.halted(sim.world()).next().is_none() {
                // The cluster may have converged since the last check.
                return Ok(converged || has_converged(self, sim.world()));
            }
            if sim.world().now() >= until {
                return Ok(false);
            }

            self.run_for(sim, restart_delay.min(until.since(sim.world().now()).0))?;
            restart_delay = restart_delay.saturating_mul(2);
            for proc in self.halted(sim.world()).collect::<Vec<_>>() {
                sim.start(proc).await.map_err(|e| RunFailure::Liveness(e.to_string()))?;
            }
        }
    }

    /// Returns the nodes that have halted by themselves.
    fn halted<'a>(&'a self, world: &'a World) -> impl Iterator<Item = ProcId> + 'a {
        let nodes = self.scenario.cluster.nodes.iter().filter_map(|node| world.proc(&node.name));
        nodes.filter(|proc| world.state(*proc) == ProcState::Halted)
    }

    /// Returns the state of the cluster that ends a wait. A consumer that is behind has an outage, with its own causes.
    fn awaited(&self, pending: Pending) -> Option<Awaited> {
        let partition = |(topic, number): &PartitionKey| TopicPartition::new(topic.as_str(), *number);
        Some(match pending {
            Pending::Node(id) => Awaited::Node(id),
            Pending::Quorum => Awaited::Quorum,
            Pending::Partition(key) => match self.observer.cluster.partitions.get(&key)? {
                state if state.leader < 0 => Awaited::Leader(partition(&key)),
                state => {
                    let absent = state.replicas.iter().copied().filter(|id| !state.isr.contains(id));
                    Awaited::InSync(partition(&key), absent.collect())
                }
            },
            Pending::Transaction(key, _) => Awaited::Decided(partition(&key)),
            Pending::Group(group) => Awaited::Stable(group),
            Pending::Position(..) => return None,
        })
    }
}

fn has_converged(runner: &ScenarioRunner, world: &World) -> bool {
    reasons(&SimView { runner, world }, 1).is_empty()
}

/// Rounds a time up for a message.
fn whole_seconds(time: Nanos) -> Duration {
    Duration(time.0.next_multiple_of(Nanos::from_secs(1).0))
}
