//! Finds the clients that made no progress.
//!
//! A run in which a client fails at its start, or never gets a message through, has not tested what it was
//! written for. Such a run does not pass unless an expectation of the scenario allows zero progress. Clients
//! that were never started, and consumers of empty topics, are exempt.

use scenario::condition::{ClientFigure, FieldCheck, FieldType, Figure, GroupFigure, Named, Test};
use scenario::{Client, ClientKind, Cluster, Condition, Subject, Verb};
use wire::ErrorCode;

use crate::observer::stats::ClientStats;
use crate::runner::ScenarioRunner;
use crate::runner::environment::ClusterProbe;
use crate::runner::environment::capabilities::any_verb;

impl ScenarioRunner {
    /// Describes the running consumers that have received nothing although records are available to them.
    pub(crate) fn consumers_without_progress(&self, probe: &impl ClusterProbe) -> Vec<String> {
        let stalled = self.clients_that_must_progress().filter(|(client, stats)| {
            matches!(client.kind.declared(), ClientKind::Consumer { .. })
                && stats.received == 0
                && stats.fatal_error.is_none()
        });
        let describe = |client| Some(message(client, "received", &probe.unread_by(self, client)?));
        stalled.filter_map(|(client, _)| describe(client)).collect()
    }

    /// Describes the clients that got nothing through because they failed, were refused, or lack their topic.
    pub(crate) fn clients_without_progress(&self) -> Vec<String> {
        let mut messages = Vec::new();
        for (client, stats) in self.clients_that_must_progress() {
            let (progress, field) = match client.kind.declared() {
                ClientKind::Consumer { .. } => (stats.received, "received"),
                // For a client that aborts every transaction, aborts are progress.
                ClientKind::Transactional { abort_every: 1, .. } => (stats.aborted, "acked"),
                _ => (stats.acked, "acked"),
            };
            // A killed client may not have had the time.
            if progress > 0 || stats.killed {
                continue;
            }
            let reason = match (&stats.fatal_error, client.kind.declared()) {
                (Some(error), _) => Some(format!("it ended with an error: {}", error.trim_end_matches('.'))),
                (None, ClientKind::Producer { topic, partition, .. }) if stats.sent > 0 => {
                    let subject = if stats.sent == 1 { "its message was not" } else { "no message was" };
                    Some(format!("{subject} acknowledged{}", self.write_failure(topic, *partition, stats)))
                }
                (None, ClientKind::Transactional { to, .. }) if stats.received + stats.failed > 0 => {
                    Some(format!("no transaction was committed{}", self.write_failure(to, None, stats)))
                }
                (None, ClientKind::Transactional { from, .. }) if stats.started => {
                    self.never_existed(from, None)
                }
                (None, ClientKind::Consumer { .. }) if stats.started => {
                    let missing: Option<Vec<String>> = self.missing_inputs(client).into_iter().collect();
                    missing.and_then(|all| all.into_iter().next())
                }
                _ => None,
            };
            messages.extend(reason.map(|reason| message(client, field, &reason)));
        }
        messages
    }

    /// Describes the inputs that have never existed, of consumers that have others to read. Their progress hides a
    /// misspelled name.
    pub(crate) fn consumers_with_missing_inputs(&self) -> Vec<String> {
        let mut messages = Vec::new();
        for client in self.scenario.clients.iter().filter(|it| self.cluster_of_client(it) == self.selected())
        {
            let inputs = self.missing_inputs(client);
            if inputs.iter().any(Option::is_none) {
                messages.extend(inputs.into_iter().flatten().map(|problem| {
                    format!(
                        "an input of {} has no effect: {problem}. Correct its name, or create it",
                        client.name
                    )
                }));
            }
        }
        messages
    }

    /// Returns the producers and consumers of the selected cluster for which no expectation allows zero progress.
    fn clients_that_must_progress(&self) -> impl Iterator<Item = (&Client, &ClientStats)> {
        let scenario = &self.scenario;
        let is_exempt = |client: &Client| {
            let allows = |condition: &Condition| allows_no_progress(condition, client, &scenario.cluster);
            matches!(
                client.kind.declared(),
                ClientKind::Hostile { .. }
                    | ClientKind::Admin { .. }
                    | ClientKind::Mirror(_)
                    | ClientKind::Program(_)
            ) || any_verb(
                &scenario.steps,
                &|verb| matches!(verb, Verb::Expect(expect) if allows(&expect.condition)),
            ) || scenario.finally.expect.iter().any(allows)
        };
        let clients = scenario
            .clients
            .iter()
            .filter(move |client| self.cluster_of_client(client) == self.selected() && !is_exempt(client));
        clients.filter_map(|client| Some((client, self.observer.stats(&client.name)?)))
    }

    /// Returns ": " and the reason why writes to a topic failed, or an empty string if it is unknown.
    fn write_failure(&self, topic: &str, partition: Option<i32>, stats: &ClientStats) -> String {
        match (self.missing_partition(topic, partition), stats.last_error) {
            (Some(reason), _) => format!(": {reason}"),
            // Kafka's error for a `send` that was still waiting for metadata when its producer was closed.
            (None, Some(error))
                if error == ErrorCode::UNKNOWN_SERVER_ERROR.into() && !stats.has_sent_batch =>
            {
                format!(": it received no metadata for {topic}")
            }
            (None, error) => error.map_or(String::new(), |error| format!(": {}", error.name())),
        }
    }

    /// Describes the problem if a topic, or the given partition of it, does not exist.
    fn missing_partition(&self, topic: &str, partition: Option<i32>) -> Option<String> {
        let count = self.observer.cluster.partitions.keys().filter(|(known, _)| known == topic).count();
        match partition {
            _ if count == 0 => Some(format!("topic {topic} does not exist")),
            Some(index) if index as usize >= count => Some(format!("topic {topic} has no partition {index}")),
            _ => None,
        }
    }

    /// Describes the problem if a topic, or the given partition of it, has never existed.
    fn never_existed(&self, topic: &str, partition: Option<i32>) -> Option<String> {
        self.missing_partition(topic, partition).filter(|_| !self.observer.checkers.was_deleted(topic))
    }

    /// Returns an entry for each topic and partition that a consumer names: its problem, if it has never existed.
    fn missing_inputs(&self, client: &Client) -> Vec<Option<String>> {
        let ClientKind::Consumer { topics, partitions, .. } = client.kind.declared() else {
            return Vec::new();
        };
        let subscribed = topics.iter().map(|topic| self.never_existed(topic, None));
        subscribed
            .chain(partitions.iter().map(|(topic, index)| self.never_existed(topic, Some(*index))))
            .collect()
    }
}

fn message(client: &Client, field: &str, reason: &str) -> String {
    let name = &client.name;
    format!(
        "{name} made no progress: {reason}. If that is intended, expect it: {{ \"client\": \"{name}\", \"{field}\": 0 }}"
    )
}

/// Returns whether an expectation is about a client or its group, and holds for one that makes no progress.
fn allows_no_progress(condition: &Condition, client: &Client, cluster: &Cluster) -> bool {
    let group = match client.kind.declared() {
        ClientKind::Consumer { group, .. } => group.as_deref(),
        ClientKind::Transactional { group, .. } => Some(group.as_str()),
        _ => None,
    };
    let allows = match &condition.subject {
        Subject::Client(name) if *name == client.name || client.processes().contains(name) => {
            holds_for_idle_client
        }
        Subject::Group(name) if group.is_some_and(|group| cluster.qualify(group) == *name) => {
            holds_for_idle_group
        }
        _ => return false,
    };
    condition.checks.iter().any(allows)
}

fn holds_for_idle_client(FieldCheck { field, test }: &FieldCheck) -> bool {
    use ClientFigure::*;
    match field.value {
        FieldType::Number(Figure::Client(Sent | Acked | Received | Processed | Committed))
        | FieldType::Rate(_) => test.accepts_number(0.0),
        FieldType::Number(Figure::Client(Failed | Indefinite | Aborted)) => !test.accepts_number(0.0),
        FieldType::Name(Named::LastError) => !test.accepts_name("none"),
        _ => false,
    }
}

fn holds_for_idle_group(FieldCheck { field, test }: &FieldCheck) -> bool {
    match field.value {
        FieldType::Number(Figure::Group(GroupFigure::Members | GroupFigure::Processed)) => {
            test.accepts_number(0.0)
        }
        FieldType::Offsets => {
            matches!(test.atoms()[0], (Test::Number(Figure::CommittedOffset(None), _), _))
                && test.accepts_number(0.0)
        }
        FieldType::Number(Figure::Group(GroupFigure::Lag)) => !test.accepts_number(0.0),
        FieldType::Name(Named::GroupState) => test.accepts_name("Empty") || test.accepts_name("Dead"),
        _ => false,
    }
}
