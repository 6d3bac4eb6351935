//! The seam through which an add-on follows the clients that it runs, such as users' programs.
//!
//! Such clients emit no events of their own. The add-on's [`Follower`] reads their frames and their output, and reports
//! what a simulated client would have reported. So one set of checkers judges all clients.
//!
//! A follower never gets the checkers or the findings to change. It reports through a [`Translation`], and the findings
//! of its [`Judgement`] are appended to the others.

use std::any::Any;
use std::sync::Arc;

use checkers::ledger::ProgramWrites;
use checkers::suite::{Checkers, Finding};
use checkers::translation::CheckerInput;
use client::{ClientEvent, WholeRecord};
use history::ClusterState;
use history::wait::RunView;
use scenario::ClusterId;
use wire::TopicPartition;
use wire::sorted::SortedMap;
use world::{SimEvent, SimEventKind, SimTime, World};

use super::translation::{OutageInput, Translation};
use super::{Observer, Role};

/// The state of an add-on in one run. It is cloned with the run, and never changes the world.
pub trait Follower: Any + Send + Sync {
    /// Handles any event that does not take the fast path, as those of the add-on's processes never do.
    fn on_event(&mut self, seen: &Seen<'_>, translation: Option<Translation<'_>>);

    /// Notes that a simulated producer of the add-on's cluster has made `total` messages by now.
    fn on_messages_made(&mut self, process: &str, total: u64);

    /// Reports the waits that no frame shows. It is called whenever the outages are sampled.
    fn sample(&mut self, outages: OutageInput<'_>, run: &dyn RunView, world: &World);

    /// Returns what is known of a client or of one of its processes. Times count from `origin`.
    fn facts(&self, name: &str, origin: SimTime) -> ClientFacts;

    /// Returns the position of a consumer's process, if that has reported one.
    fn position(&self, process: &str, partition: &TopicPartition) -> Option<i64>;

    /// Returns the topics that the final read must include for the add-on.
    fn topics(&self) -> FinalTopics;

    /// Takes the final contents of a partition of [`FinalTopics::in_full`].
    fn on_final_records(&mut self, partition: &TopicPartition, records: &[WholeRecord]);

    /// Passes the final contents to the checkers. Returns what they show about the acknowledged records, for the ledger.
    fn writes(&self, checkers: CheckerInput<'_>) -> ProgramWrites;

    /// Makes the add-on's own checks, once the ledger is closed.
    fn judge(&mut self, observer: &Observer, now: SimTime) -> Judgement;

    fn box_clone(&self) -> Box<dyn Follower>;
}

impl Clone for Box<dyn Follower> {
    fn clone(&self) -> Box<dyn Follower> {
        self.box_clone()
    }
}

/// An event as a [`Follower`] gets it.
pub struct Seen<'a> {
    /// What a client has printed has no passwords here.
    pub sim_event: &'a SimEvent,
    /// The event with its passwords: hiding must not change a verdict.
    pub original: &'a SimEventKind,
    pub sender: Sender<'a>,
    /// `None` on real nodes.
    pub world: Option<&'a World>,
    /// The cluster that `cluster` describes. It is that of the process, if the event has one.
    pub selected: ClusterId,
    pub cluster: &'a ClusterState,
}

/// The kind of process that an event comes from.
#[derive(Clone, Copy)]
pub enum Sender<'a> {
    Node,
    /// A process of one of the scenario's clients, by its name. Only its events come with a [`Translation`].
    Client(&'a Arc<str>),
    /// A command, the final reader, a process that the add-on has added, or the network.
    Other,
}

/// What conditions and the scope of a report ask about a client of the add-on. The default is that of any other client.
#[derive(Clone, Debug, Default)]
pub struct ClientFacts {
    pub starts: u64,
    /// The groups that it has joined.
    pub groups: Vec<String>,
    /// Whether it has sent any request to a broker.
    pub uses_kafka: bool,
    /// Whether it has written or read records.
    pub has_traffic: bool,
    /// Whether other clients need it, and none has ever connected.
    pub is_unused: bool,
    /// The seconds and the description of the longest outage that it can have had without a frame to show it.
    pub unseen_wait: Option<(f64, String)>,
}

#[derive(Clone, Debug, Default)]
pub struct FinalTopics {
    /// They are read as the topics of simulated producers are.
    pub written: Vec<String>,
    /// If one of these is read, the add-on needs its whole records.
    pub in_full: Vec<String>,
}

/// The result of an add-on's checks.
#[derive(Debug, Default)]
pub struct Judgement {
    pub findings: Vec<Finding>,
    /// The reasons why checks could not be made. A run with one does not pass.
    pub unchecked: Vec<String>,
    /// For each process: the number of second copies that its retries have written.
    pub duplicated: SortedMap<Arc<str>, u64>,
}

/// A follower with its place in the run.
#[derive(Clone)]
pub(super) struct Following {
    pub follower: Box<dyn Follower>,
    /// All clients of the add-on use this cluster.
    pub cluster: ClusterId,
    /// See [`Translation::report`].
    pub reported: Vec<ClientEvent>,
}

impl Observer {
    /// Passes all further events to the follower of an add-on, whose clients use `cluster`.
    pub(crate) fn follow(&mut self, follower: Box<dyn Follower>, cluster: ClusterId) {
        self.following = Some(Box::new(Following { follower, cluster, reported: Vec::new() }));
    }

    #[inline]
    pub fn follower(&self) -> Option<&dyn Follower> {
        self.following.as_ref().map(|following| &*following.follower)
    }

    pub(crate) fn follower_mut(&mut self) -> Option<&mut dyn Follower> {
        Some(&mut *self.following.as_mut()?.follower)
    }

    /// Returns the cluster that the add-on's clients use, or any cluster if there are none.
    pub fn cluster_of_addon(&self) -> ClusterId {
        self.following.as_ref().map_or(self.selected, |following| following.cluster)
    }

    pub fn facts(&self, client: &str) -> ClientFacts {
        self.follower().map(|follower| follower.facts(client, self.origin)).unwrap_or_default()
    }

    /// Returns the checkers of the add-on's cluster.
    pub fn checkers_of_addon(&self) -> &Checkers {
        self.checkers_of(self.cluster_of_addon())
    }

    /// Returns the add-on's topics in the selected cluster.
    pub(crate) fn topics_of_addon(&self) -> FinalTopics {
        let following = self.following.as_ref().filter(|it| it.cluster == self.selected);
        following.map(|it| it.follower.topics()).unwrap_or_default()
    }

    /// Returns what the final read of the selected cluster shows about the records of the add-on's clients.
    pub(crate) fn writes_of_addon(&mut self) -> Option<ProgramWrites> {
        let following = self.following.as_ref().filter(|it| it.cluster == self.selected)?;
        Some(following.follower.writes(CheckerInput::new(&mut self.checkers)))
    }

    /// Adds the findings of the add-on, whose cluster must be selected. Returns [`Judgement::unchecked`].
    pub(crate) fn add_judgement(&mut self, at: SimTime) -> Vec<String> {
        // The follower reads the observer, of which it is a part.
        let Some(mut following) = self.following.take() else { return Vec::new() };
        assert_eq!(following.cluster, self.selected, "the findings belong to the add-on's cluster");
        let Judgement { findings, unchecked, duplicated } = following.follower.judge(self, at);
        self.following = Some(following);
        self.assert_nothing_is_excused(&findings);

        for process in self.roles.iter().flatten() {
            if let (Role::Client(role), Some(copies)) = (process.role, duplicated.get(&process.name)) {
                self.clients.update_stats(role, |stats| stats.duplicated += copies);
            }
        }

        let first_new = self.checkers.findings.len();
        self.checkers.findings.extend(findings);
        self.add_finding_entries(at, first_new);
        unchecked
    }

    /// The add-on words the violations that the checkers have found about its clients, and must not change their verdict.
    fn assert_nothing_is_excused(&self, worded: &[Finding]) {
        let losses = self.checkers.awaiting_advice().map(|(violation, exemption, ..)| (violation, exemption));
        for (violation, exemption) in losses.chain(self.checkers.witnessed_violations()) {
            let verdict = (violation.checker, exemption.map(|exemption| exemption.kind));
            assert!(
                worded.iter().any(|it| (it.violation.checker, it.exemption_kind) == verdict),
                "an add-on has dropped or excused a finding: {}",
                violation.text
            );
        }
    }

    /// Takes the follower out, so that it can change while it reads the whole run.
    pub(crate) fn lend_follower(&mut self) -> Option<(Box<dyn Follower>, ClusterId)> {
        self.following.take().map(|following| (following.follower, following.cluster))
    }
}
