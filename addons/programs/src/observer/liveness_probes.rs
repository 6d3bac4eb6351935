//! Decides from the checks of liveness probes when a program is restarted, by the rules of Kubernetes.
//!
//! The checks are made by a second process on the instance's host, the *checker*. It lives as long as one incarnation,
//! and prints a line for each check. The runner carries out the [`ProbeAction`]s.

use account::{ProgramReport, ProgramWarning};
use scenario::Scenario;
use scenario::program::{Liveness, ProbeConfig};
use wire::sans_io::Nanos;
use world::{ProcEvent, ProcId, SimEvent, SimEventKind, SimTime};

#[derive(Clone, Debug)]
pub(crate) struct LivenessProbes(Vec<LivenessProbe>);

/// The probe of one instance.
#[derive(Clone, Debug)]
pub(crate) struct LivenessProbe {
    pub client: String,
    pub process: String,
    pub config: Liveness,
    pub checker: Option<ProcId>,
    phase: Phase,
    due: Option<(SimTime, ProbeAction)>,
    has_passed: bool,
    /// The time from which the next failure counts. Until a check passes, checks are more frequent than the period.
    counts_from: SimTime,
    last_failure: Option<String>,
    /// The time and the last failure of each restart.
    restarts: Vec<(SimTime, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The instance is down or stopping, so checks do not count.
    Idle,
    /// No check of this incarnation has passed. A failure counts only from `until` on.
    Starting {
        until: SimTime,
    },
    Checking {
        failures: u32,
    },
    /// The probe has sent SIGTERM, and the event of that is still to come.
    Signalled,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProbeAction {
    StartChecks,
    StopChecks,
    /// SIGTERM for the instance.
    Terminate,
    /// SIGKILL for the instance.
    Kill,
}

impl LivenessProbes {
    pub(super) fn new(scenario: &Scenario) -> LivenessProbes {
        let mut probes = Vec::new();
        for (client, program) in scenario.programs() {
            let Some(config) = &program.liveness else { continue };
            probes.extend(client.processes().into_iter().map(|process| LivenessProbe {
                client: client.name.clone(),
                process,
                config: config.clone(),
                checker: None,
                phase: Phase::Idle,
                due: None,
                has_passed: false,
                counts_from: SimTime::default(),
                last_failure: None,
                restarts: Vec::new(),
            }));
        }
        LivenessProbes(probes)
    }

    /// Takes an event of a client's process.
    pub(super) fn record(&mut self, process: &str, event: &SimEvent) {
        let SimEventKind::Proc(change) = &event.kind else { return };
        if let Some(probe) = self.0.iter_mut().find(|probe| probe.process == process) {
            probe.on_process_event(event.at, change);
        }
    }

    /// Takes an event of a process that has no role in the scenario.
    pub(super) fn record_check(&mut self, event: &SimEvent) {
        let (SimEventKind::Stdout(line), Some(proc)) = (&event.kind, event.proc) else { return };
        if let Some(probe) = self.0.iter_mut().find(|probe| probe.checker == Some(proc)) {
            probe.on_check(event.at, line.trim_end());
        }
    }

    pub(crate) fn next_due(&self) -> Option<SimTime> {
        self.0.iter().filter_map(|probe| Some(probe.due?.0)).min()
    }

    /// Returns an action that is due, which the caller must carry out, and a copy of its probe.
    pub(crate) fn take_due(&mut self, now: SimTime) -> Option<(LivenessProbe, ProbeAction)> {
        let probe = self.0.iter_mut().find(|probe| probe.due.is_some_and(|(at, _)| at <= now))?;
        let (_, action) = probe.due.take()?;
        if action == ProbeAction::Terminate {
            probe.phase = Phase::Signalled;
            probe.restarts.push((now, probe.last_failure.clone().expect("a check has failed")));
        }
        Some((probe.clone(), action))
    }

    /// Notes the process that makes the checks of an instance.
    pub(crate) fn set_checker(&mut self, process: &str, checker: ProcId) {
        let probe = self.0.iter_mut().find(|probe| probe.process == process);
        probe.expect("the instance has a probe").checker = Some(checker);
    }

    /// Adds what the probes of a program have done to its report. `seconds` gives the times of the report.
    pub(crate) fn report(&self, client: &str, report: &mut ProgramReport, seconds: &dyn Fn(SimTime) -> f64) {
        let probes: Vec<&LivenessProbe> = self.0.iter().filter(|probe| probe.client == client).collect();
        if probes.is_empty() {
            return;
        }

        let restarts = probes.iter().flat_map(|probe| &probe.restarts);
        let count = restarts.clone().count() as u64;
        report.liveness_restarts = Some(count);
        if let Some((at, failure)) = restarts.min() {
            // The stacks are of use only before the signal.
            let before = (seconds(*at) * 10.0 - 1.0).floor().max(0.0) / 10.0;
            let text = format!(
                "The liveness probe restarted {client} {} at {:.3} s, when {failure}. `highwater run` with \
                 --stacks-at {before:.1}s shows what it was doing.",
                if count == 1 { "once,".to_owned() } else { format!("{count} times, first") },
                seconds(*at)
            );
            report.warnings.push(ProgramWarning { name: "liveness-restart", text });
        }

        if !probes.iter().any(|probe| probe.has_passed) {
            let failure = probes.iter().find_map(|probe| probe.last_failure.as_deref());
            let reason = failure.unwrap_or("the program had ended before the first check");
            let text = format!("The liveness probe of {client} never passed: {reason}.");
            report.warnings.push(ProgramWarning { name: "liveness-never-passed", text });
        }
    }
}

impl LivenessProbe {
    pub(crate) fn last_failure(&self) -> &str {
        self.last_failure.as_deref().unwrap_or_default()
    }

    fn on_process_event(&mut self, at: SimTime, event: &ProcEvent) {
        match event {
            ProcEvent::Running => {
                let first_check = at + Nanos(self.config.initial_delay.0);
                self.phase = Phase::Starting { until: first_check + Nanos(self.config.startup.0) };
                self.due = Some((first_check, ProbeAction::StartChecks));
            }
            ProcEvent::AskedToStop if self.phase == Phase::Signalled => {
                self.phase = Phase::Idle;
                self.due = Some((at + Nanos(self.config.grace.0), ProbeAction::Kill));
            }
            _ if *event == ProcEvent::AskedToStop || event.ends_client() => {
                self.phase = Phase::Idle;
                self.due = Some((at, ProbeAction::StopChecks));
            }
            _ => {}
        }
    }

    fn on_check(&mut self, at: SimTime, result: &str) {
        // With an action pending, the check is a late one about an incarnation whose fate is decided.
        if matches!(self.phase, Phase::Idle | Phase::Signalled) || self.due.is_some() {
            return;
        }
        if result == ProbeConfig::PASSED {
            self.has_passed = true;
            self.phase = Phase::Checking { failures: 0 };
            return;
        }

        self.last_failure = Some(result.to_owned());
        let failures = match self.phase {
            Phase::Starting { until } if at < until => return,
            Phase::Checking { failures: 1.. } if at < self.counts_from => return,
            Phase::Checking { failures } => failures + 1,
            _ => 1,
        };
        // A check that times out has its result later than one that fails at once.
        self.counts_from =
            SimTime(at.0.saturating_add(self.config.period.0.saturating_sub(self.config.timeout.0)));
        self.phase = Phase::Checking { failures };
        if failures >= self.config.failures {
            self.due = Some((at, ProbeAction::Terminate));
        }
    }
}
