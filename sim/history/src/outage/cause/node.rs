//! Why a process does not run, or a broker does not serve.

use account::{Cause, CauseKind, Setting};
use broker_core::node::{Node, NodeState};
use wire::{ApiKey, ErrorCode};
use world::{FaultKind, ProcId, ProcState, SimTime};

use super::{Chain, Diagnosis};
use crate::run::{Fault, How, NodeTraffic};

impl Diagnosis<'_> {
    /// Explains a process that is down, paused or launching.
    pub(super) fn not_running(&self, proc: ProcId) -> Option<Chain> {
        let (name, past) = (self.name(proc), self.past(proc));
        match self.world.state(proc) {
            ProcState::Running | ProcState::Stopping => None,
            ProcState::Paused => {
                let step = self.step_if(past.pause().and_then(|pause| pause.step));
                Some(Chain::new(CauseKind::Paused, format!("{name} is paused")).about(name).because_of(step))
            }
            ProcState::Starting => {
                Some(self.after_restart(proc, CauseKind::Starting, format!("{name} is starting")))
            }
            ProcState::Down | ProcState::Halted => Some(match past.end() {
                None => Chain::new(CauseKind::NotStarted, format!("{name} has not been started"))
                    .about(name)
                    .setting(Setting::new("start", "later")),
                Some(end) if matches!(end.how, How::Failed | How::Exited) => self.interruption(proc, end),
                Some(end) => Chain::new(CauseKind::Down, format!("{name} is down"))
                    .about(name)
                    .because(self.ending(proc, end)),
            }),
        }
    }

    /// Explains a node that does not handle requests.
    pub(super) fn not_serving(&self, proc: ProcId) -> Option<Chain> {
        self.not_running(proc).or_else(|| {
            let (name, node) = (self.name(proc), self.world.node(proc)?);
            let is_listening = node.listeners().any(|(_, listener)| !listener.controller);
            match node.state() {
                NodeState::Starting => Some(self.startup(proc, node)),
                NodeState::Stopping if node.replicas().is_none() || !is_listening => {
                    let step = self.step_if(self.past(proc).end().and_then(|end| end.step));
                    Some(
                        Chain::new(CauseKind::Stopping, format!("{name} is shutting down"))
                            .about(name)
                            .because_of(step),
                    )
                }
                _ => None,
            }
        })
    }

    /// Explains a broker whose followers do not run. They do not wait for its registration.
    pub(super) fn not_replicating(&self, proc: ProcId) -> Option<Chain> {
        let Some(node) = self.world.node(proc).filter(|node| node.state() == NodeState::Starting) else {
            return self.not_serving(proc);
        };
        self.not_running(proc).or_else(|| match node.has_started_replicas() {
            true => None,
            false => self.log_recovery(proc, node).or_else(|| self.not_serving(proc)),
        })
    }

    /// Explains a broker that may neither lead nor be in an ISR.
    pub(super) fn not_eligible(&self, id: i32) -> Option<Chain> {
        let proc = self.node_proc(id)?;
        self.not_serving(proc).or_else(|| {
            let name = self.name(proc);
            let chain = match self.image()?.broker(id) {
                None => Chain::new(CauseKind::Unregistered, format!("{name} is not registered"))
                    .because_of(self.command(ApiKey::UnregisterBroker).or_else(|| self.lost_metadata())),
                Some(broker) if broker.fenced => {
                    Chain::new(CauseKind::Fenced, format!("{name} is fenced")).about(name).because_of(
                        self.no_controller_response(proc, NodeTraffic::Session)
                            .or_else(|| self.refused_by_controller(proc))
                            .or_else(|| self.missed_heartbeats(proc)),
                    )
                }
                Some(broker) if broker.in_controlled_shutdown => {
                    let step = self.step_if(self.past(proc).end().and_then(|end| end.step));
                    Chain::new(CauseKind::Stopping, format!("{name} is in controlled shutdown"))
                        .about(name)
                        .because_of(step)
                }
                Some(_) => return None,
            };
            Some(chain)
        })
    }

    /// Explains what a broker's lifecycle waits for before the broker is unfenced.
    fn startup(&self, proc: ProcId, node: &Node) -> Chain {
        let name = self.name(proc);
        if let Some(chain) = self.refused_by_controller(proc) {
            return chain;
        }
        let no_session = self.no_controller_response(proc, NodeTraffic::Session);
        if let Some(reason) = no_session.or_else(|| self.no_controller_for(proc)) {
            let text = format!("{name} cannot finish its start without the controller");
            return Chain::new(CauseKind::AwaitsController, text).about(name).because(reason);
        }
        self.log_recovery(proc, node).unwrap_or_else(|| {
            self.after_restart(proc, CauseKind::Starting, format!("{name} is starting, and is still fenced"))
        })
    }

    /// Explains the error in the controller's last response to a broker.
    pub(super) fn refused_by_controller(&self, proc: ProcId) -> Option<Chain> {
        let (name, error) = (self.name(proc), self.world.node(proc)?.lifecycle_error()?);
        let refusal = format!("the controller refuses {name} with {}", error.name());
        Some(match error {
            ErrorCode::DUPLICATE_BROKER_REGISTRATION => {
                let text = format!("{refusal} until the session of its previous process has expired");
                let chain =
                    Chain::new(CauseKind::OldSession, text).about(name).setting(self.session_timeout());
                chain.because_of(self.past(proc).end().map(|end| self.ending(proc, end)))
            }
            _ => Chain::new(CauseKind::RegistrationRefused, refusal).about(name).because_of(
                self.replaced_disk(proc)
                    .or_else(|| self.lost_metadata())
                    .or_else(|| self.changed_settings(proc)),
            ),
        })
    }

    pub(super) fn session_timeout(&self) -> Setting {
        self.node_setting(self.quorum_leader(), "broker.session.timeout.ms")
    }

    /// Explains something that follows from the last start of a process by what ended the previous one.
    pub(super) fn after_restart(&self, proc: ProcId, kind: CauseKind, text: String) -> Chain {
        let past = self.past(proc);
        let start = || self.step_if(past.start.and_then(|(_, step)| step));
        let reason = past.end().map(|end| self.ending(proc, end)).or_else(start);
        Chain::new(kind, text).about(self.name(proc)).because_of(reason)
    }

    /// Returns the step or the failure that ended a process.
    pub(super) fn ending(&self, proc: ProcId, end: Fault) -> Chain {
        match end.how {
            How::Failed | How::Exited => self.interruption(proc, end),
            _ => self.step_if(end.step).unwrap_or_else(|| self.cleanup()),
        }
    }

    /// After the last step, the runner stops the clients, and restarts the nodes if `finally` says so.
    fn cleanup(&self) -> Chain {
        match self.history.is_finishing() {
            true => Chain::new(CauseKind::EndOfRun, "the steps have ended".to_owned())
                .setting(Setting::named("finally")),
            false => Chain::unknown(),
        }
    }

    /// Describes a time in which a process did not run.
    pub(super) fn interruption(&self, proc: ProcId, interruption: Fault) -> Chain {
        match interruption.how {
            How::Exited => self.finished(proc),
            How::Failed => {
                let causes = self.past(proc).failure.as_ref().and_then(|failure| failure.causes.clone());
                causes.unwrap_or_else(Chain::unknown)
            }
            _ => Chain::of(self.history.cause(&interruption))
                .because(self.ending(proc, interruption))
                .weighed(&interruption),
        }
    }

    /// Explains a process that has exited by itself: its command or its `count` gave it only so much to do.
    fn finished(&self, proc: ProcId) -> Chain {
        let name = self.name(proc);
        let chain =
            Chain::new(CauseKind::Exited, format!("{name} has finished its work and exited")).about(name);
        match self.client_of(proc) {
            Some(client) => chain.setting(Setting::named(format!("clients.{}", client.name))),
            None => chain.because_of(self.last_start(proc)),
        }
    }

    /// Returns the step that has asked a running process to stop, or the command that made it stop by itself.
    pub(super) fn asked_to_stop(&self, proc: ProcId) -> Option<Chain> {
        match self.past(proc).end().filter(|end| end.until.is_none()) {
            Some(end) => Some(self.ending(proc, end)),
            None => self.last_start(proc).filter(|_| self.client_of(proc).is_none()),
        }
    }

    /// Explains the gravest time since `since` in which a process was down or paused.
    pub(super) fn interrupted_since(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let past = self.past(proc);
        // A failure that is being diagnosed is not its own cause.
        let is_known =
            |it: &Fault| it.how != How::Failed || past.failure.as_ref().is_some_and(|it| it.causes.is_some());
        let pauses = self.history.faults_of(proc).filter(|it| it.how == How::Paused && it.is_harmful());
        let all = pauses.chain(past.end().filter(is_known)).filter(|it| it.overlaps(&(since..=self.now)));
        Some(self.interruption(proc, all.max_by_key(|it| (it.harm(), it.from))?))
    }

    /// Explains why a broker that reaches the controller now has missed a session.
    fn missed_heartbeats(&self, proc: ProcId) -> Option<Chain> {
        let fault = self.history.behind_fencing(proc, self.now).map(|it| self.interruption(it.proc, it));
        fault.or_else(|| self.stale_metadata(proc)).or_else(|| {
            let config = self.world.node(proc)?.config();
            let text = "its heartbeats are further apart than its session lasts".to_owned();
            (config.lifecycle.heartbeat_interval >= config.controller.session_timeout)
                .then(|| Chain::new(CauseKind::ShortSession, text).setting(self.session_timeout()))
        })
    }

    pub(super) fn replaced_disk(&self, proc: ProcId) -> Option<Chain> {
        let (name, step) = (self.name(proc), self.past(proc).new_disk()?);
        Some(
            Chain::new(CauseKind::NewDisk, format!("{name} has another disk"))
                .about(name)
                .because(self.step(step)),
        )
    }

    /// Returns the step that last started a node, if it changed settings.
    pub(super) fn changed_settings(&self, proc: ProcId) -> Option<Chain> {
        let step = self.past(proc).start?.1?;
        let record = &self.history.steps[step];
        let mut changed: Vec<&str> = record.settings.iter().map(String::as_str).collect();
        changed.extend(record.has_address.then_some("address"));
        if changed.is_empty() {
            return None;
        }
        let name = self.name(proc);
        let text = format!("{name} has another {}", changed.join(" and "));
        Some(Chain::new(CauseKind::NewSettings, text).about(name).because(self.step(step)))
    }

    /// Explains a log directory that has failed in a node's present or last incarnation.
    pub(super) fn offline_dir(&self, proc: ProcId) -> Option<Chain> {
        let (name, reason) = (self.name(proc), self.past(proc).offline_dir.as_ref()?);
        let chain = Chain::new(CauseKind::LogDirOffline, format!("on {name}, {reason}")).about(name);
        Some(chain.because_of(self.broken_disk(proc).or_else(|| self.replaced_disk(proc))))
    }

    /// Explains why operations on a node's disk fail, or why its files are damaged.
    pub(super) fn broken_disk(&self, proc: ProcId) -> Option<Chain> {
        let faults = || self.history.faults_of(proc).filter(Fault::breaks_disk);
        let active = faults().rfind(|it| it.until.is_none() && it.how != How::Disk(FaultKind::LyingSync));
        let describe = |fault: Fault| match fault.how {
            // Its damage outlasts it. A directory, for one, stays offline until the node restarts.
            How::Disk(kind) if fault.until.is_some() => {
                let text = format!("the disk of {} had a fault ({kind}), which has ended", self.name(proc));
                let cause = Cause { text, ..self.history.cause(&fault) };
                Chain::of(cause).because_of(self.step_if(fault.step)).weighed(&fault)
            }
            _ => self.fault(fault),
        };
        active.map(describe).or_else(|| self.full_disk(proc)).or_else(|| faults().next_back().map(describe))
    }
}
