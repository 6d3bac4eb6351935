//! `finally.leave_down`: brokers stay down while programs catch up, so that a program which waits for one fails.
//!
//! That is fair only if the rest of the cluster can serve the program, and the program can find it. Otherwise the
//! brokers are started after all, with a warning, and the program gets its whole time again.

use account::{Tone, condense};
use broker_core::event::PartitionState;
use sim::runner::addons::Probe;
use sim::runner::environment::ConditionInputs;
use sim::runner::steps::chaos::keep;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sans_io::Nanos;
use world::{ProcState, SimTime};

use super::programs::POLL_INTERVAL;
use crate::observer::ProgramRun;
use crate::runner::{ProgramRunner, programs_of};
use crate::verdict::DownBroker;

/// The starts in a row that have tried only brokers that are down, after which more time would end in a crash loop.
const MAX_STRANDED_STARTS: usize = 3;

#[derive(Clone, Debug, Default)]
pub(crate) struct LeftDown {
    /// The brokers that are being kept down now.
    brokers: Vec<DownBroker>,
    /// Says why they were started early.
    pub warning: Option<String>,
}

impl LeftDown {
    pub(super) fn is_empty(&self) -> bool {
        self.brokers.is_empty()
    }

    fn names(&self) -> Vec<String> {
        self.brokers.iter().map(|broker| broker.name.clone()).collect()
    }

    /// Counts the nodes among `ids` that are not kept down.
    fn count_others(&self, ids: &[i32]) -> usize {
        ids.iter().filter(|id| self.brokers.iter().all(|broker| broker.id != **id)).count()
    }

    /// Returns whether the ISR is exactly the replicas that are not kept down.
    pub(super) fn has_full_isr(&self, state: &PartitionState) -> bool {
        let others = self.count_others(&state.replicas);
        state.isr.len() == others && self.count_others(&state.isr) == others
    }
}

impl ProgramRunner<'_> {
    /// Heals the cluster, except for the brokers that stay down, and waits until it has failed over.
    pub(in crate::runner) async fn restore_for_programs(&mut self) -> Result<(), RunFailure> {
        if self.scenario().finally.leave_down {
            self.choose_down_brokers();
        }
        self.stage.restore_cluster(self.run().left_down.names()).await?;
        if self.run().left_down.is_empty() {
            return Ok(());
        }
        if shortage(self.stage.runner(), self.probe()).is_none() {
            self.restore_programs().await?;
            self.await_full_isrs()?;
        }
        if let Some(reason) = obstacle(self.stage.runner(), self.probe()) {
            return self.start_early(&reason).await;
        }
        for name in &self.run().left_down.names() {
            let text = "stays down while the programs catch up".to_owned();
            self.stage.add_entry(name, text, Tone::Plain);
        }
        Ok(())
    }

    fn choose_down_brokers(&mut self) {
        let runner = self.stage.runner();
        let probe = self.probe();
        let is_down = |name: &String| {
            runner.has_joined(name)
                && probe.process(name).is_some_and(|proc| probe.process_state(proc) == ProcState::Down)
        };
        let nodes = runner.scenario.cluster.nodes.iter().filter(|node| node.broker && is_down(&node.name));
        let brokers: Vec<DownBroker> =
            nodes.map(|it| DownBroker { id: it.id, name: it.name.clone() }).collect();
        brokers.iter().for_each(|broker| self.stage.restarts_mut().cancel(&broker.name));
        self.set_down_brokers(brokers);
    }

    fn set_down_brokers(&mut self, brokers: Vec<DownBroker>) {
        self.programs_mut().set_down_brokers(brokers.clone());
        self.run_mut().left_down.brokers = brokers;
    }

    /// Starts the brokers if the wait that has just ended was not fair without them. Returns whether it must be repeated.
    pub(super) async fn start_needed_brokers(&mut self) -> Result<bool, RunFailure> {
        if self.run().left_down.is_empty() {
            return Ok(false);
        }
        let Some(reason) =
            shortage(self.stage.runner(), self.probe()).or_else(|| stranded(self.stage.runner(), 1))
        else {
            return Ok(false);
        };
        self.start_early(&reason).await.map(|()| true)
    }

    async fn start_early(&mut self, reason: &str) -> Result<(), RunFailure> {
        let names = condense::list(self.run().left_down.brokers.iter().map(|broker| &broker.name), ", ");
        self.run_mut().left_down.warning =
            Some(format!("progress without {names} was not checked, because {reason}"));
        self.start_down_brokers().await
    }

    /// Starts the brokers that were kept down, and waits until they are in sync.
    pub(super) async fn start_down_brokers(&mut self) -> Result<(), RunFailure> {
        if self.run().left_down.is_empty() {
            return Ok(());
        }
        self.set_down_brokers(Vec::new());
        self.stage.restore_cluster(Vec::new()).await?;
        self.await_full_isrs()
    }

    fn await_full_isrs(&mut self) -> Result<(), RunFailure> {
        let (deadline, mut next) =
            (self.now() + Nanos(self.scenario().finally.catch_up_time().0), SimTime::ZERO);
        let inputs = ConditionInputs { quorum: true, ..ConditionInputs::metadata() };
        self.stage.advance(deadline, &inputs, &mut |runner, probe| {
            if probe.now() < next {
                return false;
            }
            next = probe.now() + POLL_INTERVAL;
            pending_failover(runner, probe).is_none() || has_stranded_program(runner)
        })?;
        Ok(())
    }
}

/// Describes why the time to catch up cannot begin without the brokers.
fn obstacle(runner: &ScenarioRunner, probe: &dyn Probe) -> Option<String> {
    let within = runner.scenario.finally.catch_up_time();
    shortage(runner, probe)
        .or_else(|| stranded(runner, MAX_STRANDED_STARTS))
        .or_else(|| Some(format!("{} after {within}", pending_failover(runner, probe)?)))
}

/// Describes a quorum or a partition that cannot work with the remaining nodes.
fn shortage(runner: &ScenarioRunner, probe: &dyn Probe) -> Option<String> {
    let voters = probe.boxed_view(runner).quorum().voters;
    let left = ProgramRun::of(runner).left_down.count_others(&voters);
    if 2 * left <= voters.len() {
        return Some(format!("only {left} of the quorum's {} voters would be left", voters.len()));
    }
    let image = probe.world().and_then(|world| keep::newest_image(runner, world));
    // The topics of clients are more informative than internal ones.
    let partitions = runner.observer.cluster.partitions.iter();
    let short = partitions.filter_map(|((topic, index), state)| {
        let left = ProgramRun::of(runner).left_down.count_others(&state.replicas);
        let needed = keep::min_isr(runner, image, topic, state.replicas.len());
        (left < needed).then_some((topic, index, left, needed))
    });
    Some(match short.min_by_key(|(topic, ..)| topic.starts_with("__"))? {
        (topic, index, 0, _) => format!("{topic}-{index} has no other replica"),
        (topic, index, _, needed) => {
            format!("{topic}-{index} would have fewer replicas than min.insync.replicas={needed}")
        }
    })
}

/// Describes what the running nodes have yet to take over.
fn pending_failover(runner: &ScenarioRunner, probe: &dyn Probe) -> Option<String> {
    if probe.boxed_view(runner).quorum().leader.is_none() {
        return Some("the quorum had no leader".to_owned());
    }
    runner.observer.cluster.partitions.iter().find_map(|((topic, index), state)| {
        if !probe.has_running_leader(runner, topic, *index) {
            return Some(format!("{topic}-{index} had no leader"));
        }
        (!ProgramRun::of(runner).left_down.has_full_isr(state))
            .then(|| format!("{topic}-{index} was not in sync"))
    })
}

fn stranded(runner: &ScenarioRunner, starts: usize) -> Option<String> {
    let process = programs_of(runner).stranded(starts)?;
    Some(format!(
        "{process} tried no other broker after its start. Give it the addresses of several brokers; if it has them, \
         the cause may be its library"
    ))
}

/// Returns whether a program keeps exiting because it knows no broker that is running.
pub(super) fn has_stranded_program(runner: &ScenarioRunner) -> bool {
    stranded(runner, MAX_STRANDED_STARTS).is_some()
}
