//! The phase after the last step: producers stop, consumers catch up, a reader reads all topics, and the checkers
//! validate the history.

mod declared;
mod final_read;
mod in_flight;
mod ledger;
mod problems;
mod progress;
pub(crate) mod report;
mod restore_to_read;
mod same_event;
pub mod unread;

use account::FinalCheck;
use scenario::condition::{FieldCheck, Input};
use scenario::{Checker, ClientKind, ClusterId, NodeDef};
use wire::sans_io::Nanos;
use world::{ProcId, ProcState};

use super::addons::{Moment, Phase};
use super::environment::{ClusterProbe, ConditionInputs, Environment, ProcessAction};
use super::recovery::UnreadCursor;
use super::steps::evaluate::View;
use super::{RunFailure, ScenarioRunner};

/// The result of checking `finally.expect`.
type Expectations = Result<(), RunFailure>;

impl ScenarioRunner {
    /// Ends the run after its last step.
    pub async fn finish<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        // A scenario that requires `unseen` is about messages that nobody can read.
        let required = &self.scenario.finally.violations.has;
        let may_restore = required.iter().all(|violation| violation.name != Checker::Unseen.name());
        self.close(env, may_restore).await
    }

    /// Like [`ScenarioRunner::finish`], but leaves the messages of an offline partition unchecked.
    pub async fn finish_without_restoring<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        self.close(env, false).await
    }

    async fn close<E: Environment>(&mut self, env: &mut E, may_restore: bool) -> Result<(), RunFailure> {
        self.end_invariants_on_states(env)?;
        self.observer.outages.finish_steps(env.now());
        self.end_intercepts(env)?;
        env.deliver_events(self);
        self.observer.timeline.begin_closing();

        let read = self.drain_and_read(env, may_restore).await;
        self.select(ClusterId::FIRST);
        if matches!(read, Ok(_) | Err(RunFailure::Liveness(_))) {
            self.for_each_cluster(|runner| {
                let hanging = env.probe().hanging_transactions(runner);
                runner.observer.hanging(env.now(), &hanging);
            });
        }
        let before_restoring = read?;

        self.close_ledgers(env);
        self.end_invariants(env.probe());
        self.check_finally(env, before_restoring)
    }

    /// Lets the clients catch up, and reads all topics. If the cluster had to be restored for that, returns the result
    /// that the final expectations on its state had before.
    async fn drain_and_read<E: Environment>(
        &mut self,
        env: &mut E,
        may_restore: bool,
    ) -> Result<Option<Expectations>, RunFailure> {
        self.drain(env).await?;

        let unreadable = if may_restore { self.unreadable_partitions(env.probe()) } else { Vec::new() };
        let mut before_restoring = None;
        if !unreadable.is_empty() {
            // The user's conditions are about the cluster as the steps have left it.
            self.end_invariants_except_on_logs(env.probe());
            before_restoring = Some(self.check_final_expectations(env, |it| !reads_logs(it)));
            self.restore_to_read(env, &unreadable).await?;
        }

        self.read_all_topics(env).await?;
        Ok(before_restoring)
    }

    fn close_ledgers<E: Environment>(&mut self, env: &mut E) {
        if self.observer.checkers.ledger_partitions().any(|(.., needs_records)| needs_records) {
            env.refresh(self, &ConditionInputs { offsets: true, ..ConditionInputs::metadata() });
        }

        // The findings of the add-on are the last ones.
        let of_addon = self.observer.cluster_of_addon();
        for id in self.cluster_ids().filter(|id| *id != of_addon).chain([of_addon]) {
            self.in_cluster(id, |runner| runner.close_ledger(env.probe(), true));
        }
    }

    /// Makes the checks that need the whole run. `before_restoring` is the result of [`ScenarioRunner::drain_and_read`].
    fn check_finally<E: Environment>(
        &mut self,
        env: &mut E,
        before_restoring: Option<Expectations>,
    ) -> Result<(), RunFailure> {
        self.deferred_failure.take().map_or(Ok(()), Err)?;
        self.addon_failure(Moment::FinalChecks).map_or(Ok(()), Err)?;
        let fired = self.check_intercepts_fired();
        if self.fails_final_check(FinalCheck::InterceptsFired, fired.is_ok()) {
            return fired;
        }
        let printed = self.check_background_commands(env.probe());
        if self.fails_final_check(FinalCheck::BackgroundCommands, printed.is_ok()) {
            return printed;
        }

        self.check_topics_of_violations()?;
        self.warn_of_unused_parts();
        let was_restored = before_restoring.transpose()?.is_some();
        self.check_final_expectations(env, |it| !was_restored || reads_logs(it))?;
        self.for_each_cluster(|runner| runner.stalled_clients.extend(runner.clients_without_progress()));

        // This can take time, which must not help an expectation.
        env.simulator().map_or(Ok(()), |sim| self.check_background_work(sim))
    }

    /// Returns a copy of the runner whose history was validated against the leaders' current logs, as if the run ended
    /// now. Messages in flight and open transactions are not counted as lost.
    pub fn validated_against_logs(&self, probe: &impl ClusterProbe) -> ScenarioRunner {
        let mut copy = self.clone();
        copy.check_mirrors(probe);
        copy.for_each_cluster(|runner| runner.validate_against_logs(probe));
        copy
    }

    fn validate_against_logs(&mut self, probe: &impl ClusterProbe) {
        let mut reader = self.observer.checkers.without_final_read();
        self.read_logs(&mut reader, |topic, partition| probe.log_content(self, topic, partition));
        *self.observer.checkers = reader;
        let hanging = probe.hanging_transactions(self);
        self.observer.hanging(probe.now(), &hanging);
        self.close_ledger(probe, false);
    }

    /// Returns the existing topics that the scenario's clients write to or that the add-on needs, sorted.
    pub(super) fn written_topics(&self) -> Vec<String> {
        let written = self.scenario.local_clients().filter_map(|client| match client.kind.declared() {
            ClientKind::Producer { topic, .. } | ClientKind::Transactional { to: topic, .. } => Some(topic),
            _ => None,
        });
        let of_addon = self.observer.topics_of_addon().written;
        let exists =
            |topic: &&String| self.observer.cluster.partitions.keys().any(|(known, _)| known == *topic);
        let mut topics: Vec<String> = written.chain(&of_addon).filter(exists).cloned().collect();
        topics.sort();
        topics.dedup();
        topics
    }

    /// Lets the clients catch up, and stops them.
    async fn drain<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let restores = self.must_recover();
        let is_consumer = |kind: &ClientKind| matches!(kind, ClientKind::Consumer { .. });
        self.run_addon(env, Phase::AfterSteps).await?;
        // The cluster cannot become idle while other clients write or change it.
        self.stop_clients(env, |kind| {
            kind.makes_inputs()
                || !is_consumer(kind) && !matches!(kind, ClientKind::Program(_) | ClientKind::Mirror(_))
        })
        .await?;
        if restores {
            self.restore_cluster(env).await?;
        }
        self.finish_mirrors(env).await?;
        self.run_addon(env, Phase::Finish).await?;
        if restores && env.simulator().is_some() {
            self.time_limit = self.time_limit.max(self.scenario.recovery_limit);
        }
        for id in self.cluster_ids() {
            self.select(id);
            self.await_messages_in_flight(env)?;
            if restores {
                self.await_recovery(env).await?;
            } else {
                self.await_consumers(env)?;
            }
            env.refresh(self, &ConditionInputs::consumption(&self.scenario));
            self.stalled_clients.extend(self.consumers_without_progress(env.probe()));
        }
        self.stop_clients(env, is_consumer).await?;
        self.check_mirrors(env.probe());
        Ok(())
    }

    async fn read_all_topics<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let restores = self.must_recover();
        let has_delivery = self.scenario.programs().any(|(_, program)| program.delivery.is_some());
        for id in self.cluster_ids() {
            self.select(id);
            // A program's results count only once a consumer can read them. And a recovered cluster has appended the
            // marker of each transaction, but the reader gets past one only when it is replicated.
            if has_delivery || (restores && self.has_open_transactions(env.probe())) {
                self.await_high_watermarks(env)?;
            }
            self.final_read(env).await?;
            if restores {
                self.await_high_watermarks(env)?;
            }
        }
        env.check_invariants()
    }

    pub(super) async fn stop_clients<E: Environment>(
        &mut self,
        env: &mut E,
        selects: impl Fn(&ClientKind) -> bool,
    ) -> Result<(), RunFailure> {
        let scenario = self.scenario.clone();
        let clients = scenario.clients.iter().filter(|client| selects(client.kind.declared()));
        env.deliver_events(self);
        clients.clone().for_each(|client| self.cancel_restarts(client));
        let procs =
            clients.flat_map(|client| client.processes()).filter_map(|name| env.probe().process(&name));
        let procs: Vec<ProcId> = procs.filter(|proc| env.probe().is_alive(*proc)).collect();
        for proc in &procs {
            // A paused process would not handle SIGTERM.
            resume_if_paused(env, *proc).await?;
            control(env, *proc, ProcessAction::Stop).await?;
        }
        if !self.await_exit(env, &procs)? {
            return Err(RunFailure::liveness("a client did not close within 10 minutes"));
        }
        Ok(())
    }

    /// Ends all faults, and gets every node running again that the add-on does not keep down.
    pub(super) async fn restore_cluster<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        self.restore_nodes(env, |_| true).await
    }

    /// Like [`ScenarioRunner::restore_cluster`], but starts only the selected nodes.
    async fn restore_nodes<E: Environment>(
        &mut self,
        env: &mut E,
        selects: impl Fn(&NodeDef) -> bool,
    ) -> Result<(), RunFailure> {
        env.heal_everything();
        self.observer.outages.history.heal_links(env.now());
        if let Some(simulation) = env.simulator() {
            self.observer.outages.history.update_disk_faults(simulation.world());
        }
        let nodes = self
            .scenario
            .all_nodes()
            .filter(|node| selects(node))
            .filter(|node| !self.not_joined.contains(&node.name) && !self.kept_down.contains(&node.name));
        let procs: Vec<ProcId> = nodes.filter_map(|node| env.probe().process(&node.name)).collect();
        for &proc in &procs {
            if !env.probe().is_alive(proc) {
                control(env, proc, ProcessAction::Start).await?;
                continue;
            }
            resume_if_paused(env, proc).await?;
            // Only a restart brings an offline log directory back.
            if env.probe().has_offline_log_dir(proc) {
                control(env, proc, ProcessAction::Kill).await?;
                control(env, proc, ProcessAction::Start).await?;
            }
        }
        self.await_launch(env, &procs)
    }

    /// Gives the consumers time to read all committed records. It is no failure if they do not.
    pub(super) fn await_consumers<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let deadline = env.now() + Nanos(self.scenario.finally.catch_up_time().0);
        let inputs = ConditionInputs::consumption(&self.scenario);

        // Whatever was missing at the last event is checked first.
        let mut cursor = UnreadCursor::default();
        let mut awaits_transaction = false;
        self.advance(env, deadline, &inputs, |runner, probe| {
            if awaits_transaction && runner.has_open_transactions(probe) {
                return false;
            }
            let is_read = probe.consumers_caught_up(runner, &mut cursor);
            awaits_transaction = is_read && runner.has_open_transactions(probe);
            is_read && !awaits_transaction
        })?;
        Ok(())
    }

    /// Returns whether a transaction is open in the output topic of a transactional client. The coordinator aborts that
    /// of a killed client after its timeout.
    fn has_open_transactions(&self, probe: &impl ClusterProbe) -> bool {
        self.scenario.local_clients().any(|client| {
            let ClientKind::Transactional { to, .. } = &client.kind else { return false };
            let partitions = probe.view(self).partitions(to);
            partitions.into_iter().any(|partition| probe.has_open_transaction(self, to, partition))
        })
    }
}

fn reads_logs(check: &FieldCheck) -> bool {
    check.field.inputs.contains(&Input::WholeLogs)
}

pub(super) async fn control<E: Environment>(
    env: &mut E,
    proc: ProcId,
    action: ProcessAction,
) -> Result<(), RunFailure> {
    env.control(proc, action).await.map_err(RunFailure::liveness)
}

pub(super) async fn resume_if_paused<E: Environment>(env: &mut E, proc: ProcId) -> Result<(), RunFailure> {
    if env.probe().process_state(proc) == ProcState::Paused {
        control(env, proc, ProcessAction::Resume).await?;
    }
    Ok(())
}
