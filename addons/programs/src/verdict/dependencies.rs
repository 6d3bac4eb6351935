//! The faults of the programs that another one may depend on, such as its database.
//!
//! Their protocols are not decoded, so nothing ties a fault to an input. Explanations only say when it happened.

use std::collections::BTreeSet;
use std::sync::Arc;

use checkers::handling::DependencyFault;
use checkers::mistake::{Mistake, NEEDS_TIMEOUT};
use world::{ProcEvent, ProgramEvent, SimEventKind};

use super::case::{Case, Explanation};
use super::journal::{Journal, RunId, Stamp};

/// The number of incidents that one explanation names.
const MAX_NAMED: usize = 3;

#[derive(Clone, Debug, Default)]
pub struct Incidents {
    /// In the order of their beginnings.
    all: Vec<Incident>,
    /// The processes that have ever listened. After a restart, they are down until they listen again.
    servers: BTreeSet<Arc<str>>,
}

#[derive(Clone, Debug)]
pub struct Incident {
    pub dependency: Arc<str>,
    /// The only process that it affects.
    client: Option<Arc<str>>,
    pub fault: DependencyFault,
    pub from: Stamp,
    /// `None` while it lasts.
    until: Option<Stamp>,
}

impl Incidents {
    pub fn on_event(&mut self, process: &Arc<str>, now: Stamp, event: &SimEventKind) {
        use DependencyFault::{Down, Paused};
        match event {
            SimEventKind::Proc(ProcEvent::Paused) => self.begin(process, None, Paused, now),
            SimEventKind::Proc(ProcEvent::Resumed) => self.end(process, None, Paused, now),
            // A job that has finished is not down.
            SimEventKind::Proc(ProcEvent::Exited { code: 0 }) if !self.servers.contains(process) => {}
            SimEventKind::Proc(event) if event.ends_client() => {
                self.end(process, None, Paused, now);
                self.begin(process, None, Down, now);
                self.end_hung_calls(process, now);
            }
            SimEventKind::Proc(ProcEvent::Started { .. }) if !self.servers.contains(process) => {
                self.end(process, None, Down, now)
            }
            SimEventKind::Program(ProgramEvent::Listening { .. }) => {
                self.servers.insert(process.clone());
                self.end(process, None, Down, now);
            }
            _ => {}
        }
    }

    pub fn begin(
        &mut self,
        dependency: &Arc<str>,
        client: Option<&Arc<str>>,
        fault: DependencyFault,
        now: Stamp,
    ) {
        // Several calls can hang at the same time.
        if fault == DependencyFault::Hung || self.lasting(dependency, client, fault).is_none() {
            self.all.push(Incident {
                dependency: dependency.clone(),
                client: client.cloned(),
                fault,
                from: now,
                until: None,
            });
        }
    }

    pub fn end(
        &mut self,
        dependency: &Arc<str>,
        client: Option<&Arc<str>>,
        fault: DependencyFault,
        now: Stamp,
    ) {
        if let Some(incident) = self.lasting(dependency, client, fault) {
            incident.until = Some(now);
        }
    }

    fn lasting(
        &mut self,
        dependency: &Arc<str>,
        client: Option<&Arc<str>>,
        fault: DependencyFault,
    ) -> Option<&mut Incident> {
        let latest_first = self.all.iter_mut().rev();
        let mut same = latest_first
            .filter(|it| (it.fault, &it.dependency, it.client.as_ref()) == (fault, dependency, client));
        match fault {
            DependencyFault::Hung => same.find(|it| it.until.is_none()),
            _ => same.next().filter(|it| it.until.is_none()),
        }
    }

    /// The end of a process closes its connections.
    fn end_hung_calls(&mut self, process: &Arc<str>, now: Stamp) {
        for call in self.all.iter_mut().filter(|it| it.fault == DependencyFault::Hung) {
            if call.dependency == *process || call.client.as_ref() == Some(process) {
                call.until.get_or_insert(now);
            }
        }
    }

    /// Returns the first call for which a program was still waiting when its time was over.
    pub(super) fn hung_call(&self, journal: &Journal) -> Option<&Incident> {
        let stop = journal.stopped_at?;
        self.all.iter().find(|it| {
            it.fault == DependencyFault::Hung
                && it.client.as_ref().is_some_and(|client| journal.latest.contains_key(client))
                && it.until.is_none_or(|end| end > stop)
        })
    }
}

impl Incident {
    /// Returns a clause such as "postgres was down".
    pub fn clause(&self) -> String {
        let name = &self.dependency;
        match self.fault {
            DependencyFault::Down => format!("{name} was down"),
            DependencyFault::Paused => format!("{name} was paused"),
            DependencyFault::CutOff => format!("the link to {name} was cut"),
            DependencyFault::CommitResponseLost => format!("the response of {name} to a COMMIT was lost"),
            DependencyFault::ResponseLost => format!("a response of {name} was lost"),
            DependencyFault::RequestLost => format!("a request to {name} was lost"),
            DependencyFault::Hung => format!("a request to {name} had no response"),
            DependencyFault::StatementFailed => format!("{name} aborted a statement"),
            DependencyFault::Status(status) => format!("a request to {name} got the status {status}"),
        }
    }
}

impl<'a> Case<'a> {
    /// Adds to the explanation of a stall or a missing result that the program still waits for a call, if it does.
    pub(super) fn with_hung_call(&self, mut explanation: Explanation) -> Explanation {
        use Mistake::{AcceptedDespiteFault, CommitDespiteFault, NotRetried, PollInterval, Slow, Unknown};
        let Some(Incident { dependency, client: Some(client), from, .. }) =
            self.shared.incidents.hung_call(self.journal)
        else {
            return explanation;
        };

        let at = self.time(*from);
        explanation.facts +=
            &format!(" {client} still waits for the call that it made to {dependency} at {at}.");
        match explanation.mistake {
            // A blocked thread looks like each of these.
            Unknown | Slow | PollInterval | NotRetried | CommitDespiteFault | AcceptedDespiteFault => {
                explanation.mistake = Mistake::NoTimeout
            }
            _ => explanation.facts += &format!(" {NEEDS_TIMEOUT}"),
        }
        explanation
    }

    /// Returns the first incidents in a period that can have affected a run, or any run. Without `until`, the period
    /// lasts until the program was stopped.
    pub(super) fn incidents(
        &self,
        run: Option<RunId>,
        from: Stamp,
        until: Option<Stamp>,
    ) -> Vec<&'a Incident> {
        let until = until.or(self.journal.stopped_at);
        let is_own = |process: &Arc<str>| self.journal.latest.contains_key(process);
        let is_affected = |client: &Arc<str>| run.map_or(is_own(client), |run| **client == *self.who(run));
        let is_relevant = |incident: &&Incident| {
            !is_own(&incident.dependency)
                && incident.client.as_ref().is_none_or(is_affected)
                && until.is_none_or(|until| incident.from < until)
                && incident.until.is_none_or(|end| from < end)
        };
        self.shared.incidents.all.iter().filter(is_relevant).take(MAX_NAMED).collect()
    }

    /// Returns a sentence that begins with `opening` and dates the incidents, after a space, or an empty string.
    pub(super) fn incident_facts(&self, opening: &str, incidents: &[&Incident]) -> String {
        let dated = |incident: &&Incident| {
            let (clause, from) = (incident.clause(), self.time(incident.from));
            match incident.until {
                Some(until) if until == incident.from => format!("{clause} at {from}"),
                Some(until) => format!("{clause} from {from} to {}", self.time(until)),
                None => format!("{clause} from {from} on"),
            }
        };
        let clauses: Vec<String> = incidents.iter().map(dated).collect();
        if clauses.is_empty() { String::new() } else { format!(" {opening}, {}.", clauses.join(", and ")) }
    }

    /// Returns a sentence about the incidents between two acts of a run, after a space, or an empty string.
    pub(super) fn dependency_facts(&self, run: RunId, from: Stamp, until: Stamp) -> String {
        self.incident_facts("Meanwhile", &self.incidents(Some(run), from, Some(until)))
    }
}
