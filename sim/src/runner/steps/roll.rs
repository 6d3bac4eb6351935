//! The verb `roll`: a rolling restart, made of the steps `stop` or `kill`, and `start`.

use account::StepReport;
use history::wait::Awaited;
use scenario::{NodeDef, Roll, RollUntil, Step, Target, Verb};
use wire::TopicPartition;
use wire::sans_io::Nanos;

use super::evaluate::View;
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment};
use crate::runner::failure::StepFailure;
use crate::runner::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    pub(crate) async fn roll<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        roll: &Roll,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let names = self.resolve_step(env.probe(), step, "roll", &roll.targets, report)?;
        for (index, name) in names.iter().enumerate() {
            if index > 0 {
                self.run_for(env, roll.gap.0)?;
            }
            self.restart_in_roll(env, step, roll, name).await?;
            self.await_rolled_node(env, step, roll, name)?;
        }
        self.changed_at = env.now();
        Ok(())
    }

    async fn restart_in_roll<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        roll: &Roll,
        name: &str,
    ) -> Result<(), RunFailure> {
        let target = || vec![Target::Name(name.to_owned())];
        let part = |verb| Step { verb, note: None, alias: None, ..step.clone() };
        self.observer.forget_warnings();
        // A process that is down already is only started.
        if env.probe().process(name).is_some_and(|proc| env.probe().is_alive(proc)) {
            let end = if roll.kills { Verb::Kill(target()) } else { Verb::Stop(target(), true) };
            self.execute(env, &part(end).without_reconfiguration(), &mut StepReport::default()).await?;
        }
        self.observer.restarts.cancel(name);
        self.run_for(env, roll.down.0)?;
        self.execute(env, &part(Verb::Start(target())), &mut StepReport::default()).await
    }

    /// Waits until a restarted node has reached the state at which the roll continues.
    fn await_rolled_node<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        roll: &Roll,
        name: &str,
    ) -> Result<(), RunFailure> {
        let scenario = self.scenario.clone();
        let Some(cluster) = scenario.cluster_of_node(name).filter(|_| roll.until != RollUntil::Started)
        else {
            return Ok(());
        };
        let node = cluster.nodes.iter().find(|node| node.name == name).expect("the cluster has this node");
        self.select(cluster.id);
        let (started, inputs) =
            (env.now(), ConditionInputs { quorum: node.voter, ..ConditionInputs::metadata() });
        let mut missing = None;
        self.advance(env, started + Nanos(roll.within.0), &inputs, |runner, probe| {
            missing = runner.missing_for_roll(probe, node, roll.until);
            missing.is_none()
        })?;
        let state = if roll.until == RollUntil::Ready { "ready" } else { "in sync" };
        if let Some((found, awaited)) = missing {
            let reason = format!("roll: expected {name} to be {state} within {}", roll.within);
            let failure = RunFailure::Expectation(StepFailure { reason, found: Some(found) });
            return Err(self.explain_failure(env.probe(), failure, &[awaited]));
        }
        let seconds = env.now().since(started).0 as f64 / 1e9;
        self.log_step(
            env.now(),
            &Step { note: None, ..step.clone() },
            format!("{name} is {state} after {seconds:.1} s"),
        );
        Ok(())
    }

    /// Describes the first thing that a node of the selected cluster lacks for the state `until`.
    fn missing_for_roll(
        &self,
        probe: &impl ClusterProbe,
        node: &NodeDef,
        until: RollUntil,
    ) -> Option<(String, Awaited)> {
        let view = probe.view(self);
        let state = view.node_state(&node.name);
        if state != "running" {
            return Some((format!("it is {state}"), Awaited::Node(node.id)));
        }
        if until == RollUntil::Ready {
            return None;
        }
        if node.voter && view.quorum().lag != Some(0) {
            return Some(("the quorum has no leader, or a voter is behind".to_owned(), Awaited::Quorum));
        }
        let mut partitions = self.observer.cluster.partitions.iter();
        let ((topic, partition), _) = partitions
            .find(|(_, state)| state.replicas.contains(&node.id) && !state.isr.contains(&node.id))?;
        let at = TopicPartition::new(topic.as_str(), *partition);
        Some((format!("it is not in the ISR of {at}"), Awaited::InSync(at, vec![node.id])))
    }
}
