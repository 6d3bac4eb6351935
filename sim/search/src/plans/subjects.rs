//! The topics and groups for which a search answers, and what each of them needs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use scenario::{ClientKind, Scenario};
use serde::{Deserialize, Serialize};

use super::probes::{Probes, group_of, inputs_of, output_of};
use super::settings::{TopicDefaults, is_internal};

/// A part of the system that a fault can harm. Each comes after those on which it can depend.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "kind", content = "name")]
pub enum Subject {
    Cluster,
    Topic(String),
    Group(String),
    /// The transactional client that an audit adds.
    Transactions,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Cluster => f.write_str("the cluster"),
            Subject::Topic(name) => write!(f, "topic {name}"),
            Subject::Group(name) => write!(f, "group {name}"),
            Subject::Transactions => f.write_str("a transactional client"),
        }
    }
}

/// The topics that must take writes for a subject to work.
#[derive(Clone, Debug, Default)]
pub struct Needs {
    /// The topic itself, or the internal topics with a group's state.
    pub own: BTreeSet<String>,
    /// The topics that a group reads or writes, whose outages are not its own.
    pub others: BTreeSet<String>,
}

/// The subjects of one scenario.
pub struct Subjects {
    pub needs: BTreeMap<Subject, Needs>,
    /// The `min.insync.replicas` with which each needed topic starts.
    pub min_isr: BTreeMap<String, usize>,
    pub probes: Probes,
    /// The subject for which each process of a client works.
    of_processes: BTreeMap<String, Subject>,
}

impl Subjects {
    pub fn of(scenario: &Scenario, probes: Probes) -> Subjects {
        let mut subjects = Subjects {
            needs: BTreeMap::new(),
            min_isr: BTreeMap::new(),
            probes,
            of_processes: BTreeMap::new(),
        };
        subjects.needs.insert(Subject::Cluster, Needs::default());

        let written = scenario.clients.iter().filter_map(|client| output_of(&client.kind));
        for name in scenario.topics.iter().map(|topic| &topic.name).chain(written) {
            if let Some(subject) = subjects.of_topic(name).filter(|_| !is_internal(name)) {
                subjects.needs.entry(subject).or_default().own.insert(name.clone());
            }
        }
        scenario.clients.iter().for_each(|client| subjects.add_client(client));

        let defaults = TopicDefaults::new(scenario);
        let declared: BTreeMap<_, _> = scenario.topics.iter().map(|topic| (&topic.name, topic)).collect();
        for name in subjects.needs.values().flat_map(|needs| needs.own.iter().chain(&needs.others)) {
            subjects.min_isr.insert(name.clone(), defaults.min_isr(name, declared.get(name).copied()));
        }
        subjects
    }

    fn add_client(&mut self, client: &scenario::Client) {
        let kind = &client.kind;
        let output = output_of(kind);
        let subject = match (group_of(kind), output) {
            (_, Some(topic)) if self.probes.transaction_topics.contains(topic) => Subject::Transactions,
            (Some(group), _) => Subject::Group(group.clone()),
            (None, Some(topic)) => Subject::Topic(topic.clone()),
            (None, None) => return,
        };

        let needs = self.needs.entry(subject.clone()).or_default();
        if group_of(kind).is_some() {
            needs.own.insert(GROUP_TOPIC.to_owned());
            needs.others.extend(inputs_of(kind).into_iter().chain(output).cloned());
        }
        if matches!(kind.declared(), ClientKind::Transactional { .. }) {
            needs.own.insert(TRANSACTION_TOPIC.to_owned());
        }
        self.of_processes.extend(client.processes().into_iter().map(|process| (process, subject.clone())));
    }

    /// Returns `None` for the topics of the transactional probe, which are weak on purpose.
    pub fn of_topic(&self, name: &str) -> Option<Subject> {
        let is_of_probe = self.probes.transaction_topics.iter().any(|topic| topic == name);
        (!is_of_probe)
            .then(|| if is_internal(name) { Subject::Cluster } else { Subject::Topic(name.to_owned()) })
    }

    pub fn of_process(&self, name: &str) -> Option<&Subject> {
        self.of_processes.get(name)
    }

    pub fn processes_of<'a>(&'a self, subject: &'a Subject) -> impl Iterator<Item = &'a String> {
        self.of_processes.iter().filter(move |(_, own)| *own == subject).map(|(process, _)| process)
    }
}
