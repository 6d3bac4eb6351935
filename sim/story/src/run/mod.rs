//! The state of a run over time, reconstructed from its film. Claims and pictures are derived from it.

mod group;
mod lane;
pub(crate) mod letters;
pub mod log;
mod owners;
mod partition;
mod process;
mod quorum;
mod results;
mod topic;
mod transactions;

use std::collections::BTreeMap;

use broker_core::event::ConfigResource;
use history::film::format::{
    AcksChange, Client, Document, Fact, FilmError, FilmTimer, FilmWait, Focus, HostFault, Intercept, Kind,
    Link, Node, Outage,
};

use crate::curve::{Count, Curve};
use crate::spans::Micros;
pub use group::{Group, Skipped};
pub use history::film::format::Reason;
pub use lane::Lane;
use letters::{Letters, MessageId};
pub use owners::Owner;
pub use partition::{Commit, Leadership, Partition, ReplicaState};
pub use process::{Process, Status};
pub use quorum::Quorum;
pub(crate) use results::checker_named;
pub use results::{Failover, Finding, Mirror, Results, Violation};
pub use topic::{Message, Topic};
pub use transactions::Transactions;

#[derive(Debug)]
pub struct Run {
    pub title: String,
    pub seed: u64,
    pub end: Micros,
    /// The first line of the reason why the run failed, unless it passed.
    pub failure: Option<String>,
    /// True if a step selects the coordinator of a group.
    pub targets_coordinator: bool,
    pub processes: Vec<Process>,
    pub nodes: Vec<Node>,
    pub clients: Vec<Client>,
    pub facts: Vec<Fact>,
    pub outages: Vec<Outage>,
    pub violations: Vec<Violation>,
    /// The gravest first. A film of an earlier build has none.
    pub findings: Vec<Finding>,
    /// `None` if the film is too old to have them.
    pub links: Option<Vec<Link>>,
    pub faults: Vec<HostFault>,
    pub results: Results,
    pub intercepts: Vec<Intercept>,
    pub acks_changes: Vec<AcksChange>,
    pub focus: Option<Focus>,
    pub lanes: Vec<Lane>,
    /// By the film's index. One that was requested but never created has no commits.
    pub partitions: Vec<Partition>,
    pub topics: Vec<Topic>,
    /// The groups that had an assignment at some time.
    pub groups: Vec<Group>,
    /// One for each cluster.
    pub quorums: Vec<Quorum>,
    /// The time of the loss of each message whose fate is lost. Their order is that of the film's table.
    pub(crate) loss_times: BTreeMap<MessageId, Micros>,
    /// `None` if the run has too many messages to name them.
    pub(crate) letters: Option<Letters>,
    /// Only lessons and sessions have waits and timers.
    pub(crate) waits: Vec<FilmWait>,
    pub(crate) timers: Vec<FilmTimer>,
    curves: Vec<Curve>,
}

impl Run {
    pub(crate) fn read(mut document: Document) -> Result<Run, FilmError> {
        name_leaving_members(&mut document.facts);
        mark_failed_logins(&mut document.facts);
        let violations = results::violations(&document);
        let mut run = Run {
            title: document.scenario.title.clone(),
            seed: document.scenario.seed,
            end: document.end,
            failure: results::failure(&document, &violations),
            targets_coordinator: document.scenario.targets_coordinator,
            processes: process::read(&document),
            nodes: document.nodes.clone(),
            clients: document.clients.clone(),
            violations,
            findings: results::findings(&document),
            facts: std::mem::take(&mut document.facts),
            outages: std::mem::take(&mut document.outages),
            links: document.links.take(),
            faults: std::mem::take(&mut document.faults),
            results: Results::read(std::mem::take(&mut document.results)),
            intercepts: std::mem::take(&mut document.intercepts),
            acks_changes: std::mem::take(&mut document.acks_changes),
            focus: document.focus.take(),
            lanes: Vec::new(),
            partitions: Vec::new(),
            topics: Vec::new(),
            groups: Vec::new(),
            quorums: Vec::new(),
            loss_times: BTreeMap::new(),
            letters: None,
            waits: std::mem::take(&mut document.waits),
            timers: std::mem::take(&mut document.timers),
            // The default count is always 0.
            curves: vec![Curve::default()],
        };
        run.read_partitions(&document)?;
        run.read_topics(&document)?;
        run.read_transactions(&document)?;
        run.read_groups(&document)?;
        run.read_quorums(&document);
        run.letters = run.read_letters(&document)?;
        let letters = run.letters.iter().flat_map(|letters| &letters.messages);
        run.loss_times.extend(letters.filter_map(|letter| Some((letter.id(), letter.message.lost?))));
        let commits = document.rows(&document.commits, ["at", "partition", "offset"])?;
        document.traces.into_iter().for_each(|trace| run.read_lane(trace, &commits));
        Ok(run)
    }

    fn add(&mut self, curve: Curve) -> Count {
        if curve.points().is_empty() {
            return Count::default();
        }
        self.curves.push(curve);
        Count { curve: self.curves.len() - 1 }
    }

    pub fn curve(&self, count: Count) -> &Curve {
        &self.curves[count.curve]
    }

    pub fn value(&self, count: Count, at: Micros) -> i64 {
        self.curve(count).at(at)
    }

    pub(crate) fn partition_named(&self, name: &str) -> Option<&Partition> {
        self.created_partitions().find(|partition| partition.name == name)
    }

    pub fn node(&self, cluster: &str, id: i32) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == id && node.cluster == cluster)
    }

    pub fn node_name(&self, cluster: &str, id: i32) -> String {
        self.node(cluster, id).map_or_else(|| format!("broker {id}"), |node| node.name.clone())
    }

    /// Returns a process. One that the film does not know always runs.
    pub fn process(&self, name: &str) -> &Process {
        self.processes.iter().find(|process| process.name == name).unwrap_or_else(|| Process::unknown())
    }

    pub fn broker(&self, cluster: &str, id: i32) -> &Process {
        match self.node(cluster, id) {
            Some(node) => self.process(&node.name),
            None => Process::unknown(),
        }
    }

    /// Returns the cuts that separate one of `these` hosts from one of `those`.
    pub fn cuts_between(&self, these: &[String], those: &[String]) -> Vec<&Link> {
        let has = |side: &[String], hosts: &[String]| hosts.iter().any(|host| side.contains(host));
        let separates = |link: &&Link| {
            has(&link.from, these) && has(&link.to, those) || has(&link.from, those) && has(&link.to, these)
        };
        self.links.iter().flatten().filter(|link| link.kind == "cut").filter(separates).collect()
    }

    /// Returns the value of a dynamic setting of a topic, or else the default of its cluster.
    pub fn setting(&self, partition: &Partition, setting: &str, at: Micros) -> Option<&str> {
        let value = |wanted: &ConfigResource| {
            let changes = partition.settings.iter().rev().map(|index| &self.facts[*index]);
            let mut values = changes.filter(|fact| fact.at <= at).filter_map(|fact| match &fact.kind {
                Kind::Setting { resource, name, value } if resource == wanted && name == setting => {
                    Some(value.as_deref())
                }
                Kind::Topic { exists: false, .. } if *wanted != ConfigResource::BrokerDefault => Some(None),
                _ => None,
            });
            values.next().flatten()
        };
        value(&ConfigResource::Topic(partition.topic_name.as_str().into()))
            .or_else(|| value(&ConfigResource::BrokerDefault))
    }

    pub fn client(&self, process: &str) -> Option<&Client> {
        self.clients.iter().find(|client| client.processes.iter().any(|name| name == process))
    }

    /// Returns true if the film tells what a process owns and has processed. It does not for programs and tools.
    pub(crate) fn is_simulated_consumer(&self, process: &str) -> bool {
        self.client(process).is_some_and(|client| matches!(&*client.kind, "consumer" | "transactional"))
    }

    /// Returns the names of hosts, with that of a cluster in place of all its nodes.
    pub fn host_names(&self, hosts: &[String]) -> Vec<String> {
        let name = |host: &String| {
            let node = self.nodes.iter().find(|node| node.name == *host && !node.cluster.is_empty());
            let is_whole = |cluster: &&String| {
                self.nodes.iter().all(|node| node.cluster != **cluster || hosts.contains(&node.name))
            };
            node.map(|node| &node.cluster).filter(is_whole).unwrap_or(host).clone()
        };
        let mut names: Vec<String> = hosts.iter().map(name).collect();
        names.dedup();
        names
    }
}

/// A film has only the line of a failed authentication, in the words of Kafka's `NetworkClient`. Users' programs print
/// the same words.
fn mark_failed_logins(facts: &mut [Fact]) {
    for fact in facts {
        if matches!(fact.kind, Kind::Line { .. }) && fact.text().contains("failed authentication due to") {
            fact.kind = Kind::LoginFailed;
        }
    }
}

/// Replaces the id of each member that leaves by its name, which sentences use.
fn name_leaving_members(facts: &mut [Fact]) {
    const UUID_LEN: usize = 36;
    for fact in facts {
        let Kind::Left { member, client, .. } = &mut fact.kind else { continue };
        // An id begins with the `client.id` or the `group.instance.id`.
        let prefix = member.len().checked_sub(UUID_LEN + 1).and_then(|end| member.get(..end));
        *member = client.take().unwrap_or_else(|| prefix.unwrap_or(member).to_owned());
    }
}
