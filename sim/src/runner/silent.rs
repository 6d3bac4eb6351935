//! Clients that showed nothing: one that ended by an error at its start, or of which no message ever got through.
//!
//! Somebody wrote them down to see what becomes of their messages. A run that cannot tell proves nothing and does not
//! pass, unless an expectation of the file says that nothing was to get through. Clients that were never started, and
//! consumers whose topics stayed empty, are as the file wants them.

use super::evaluate::{number, word};
use super::liveness;
use super::play::Player;
use super::stats::ClientStats;
use super::view::Look;
use crate::scenario::{Client, ClientKind, Expect, ExpectField, Step, Subject, Verb, Want};
use crate::world::World;

impl Player {
    /// Consumers that run and never got a record, although there are some for them. They are asked before they stop.
    pub(super) fn silent_consumers(&self, world: &World) -> Vec<String> {
        let look = Look { player: self, world };
        self.silent_consumers_by(|client| liveness::unread_by(&look, client))
    }

    /// The same in any world, which says what a consumer has not read.
    pub fn silent_consumers_by(&self, unread: impl Fn(&Client) -> Option<String>) -> Vec<String> {
        let consumers = self.unexpected(|kind| matches!(kind, ClientKind::Consumer { .. }));
        let silent = consumers.filter(|(_, stats)| stats.received == 0 && stats.ended.is_none());
        silent.filter_map(|(client, _)| Some(told(client, "received", &unread(client)?))).collect()
    }

    /// Clients that ended by an error at their start, and those that write and of which nothing got through.
    pub fn silent_clients(&self) -> Vec<String> {
        let mut silent = Vec::new();
        for (client, stats) in self.unexpected(|_| true) {
            let (through, field) = match client.kind {
                ClientKind::Consumer { .. } => (stats.received, "received"),
                // One that aborts every transaction has done what was asked of it.
                ClientKind::Transactional { abort_every: 1, .. } => (stats.aborted, "acked"),
                _ => (stats.acked, "acked"),
            };
            // Who was killed has not had the time to get something through.
            if through > 0 || stats.killed {
                continue;
            }
            let why = match (&stats.ended, &client.kind) {
                (Some(why), _) => Some(format!("it ended by an error: {}", why.trim_end_matches('.'))),
                (None, ClientKind::Producer { topic, partition, .. }) if stats.sent > 0 => {
                    let count = if stats.sent == 1 { "its message was not" } else { "no message was" };
                    Some(format!("{count} acknowledged{}", self.refused(topic, *partition, stats)))
                }
                (None, ClientKind::Transactional { to, .. }) if stats.received + stats.failed > 0 => {
                    Some(format!("no transaction was committed{}", self.refused(to, None, stats)))
                }
                (None, ClientKind::Transactional { from, .. }) if stats.started => {
                    self.never_there([(from, None)])
                }
                (None, ClientKind::Consumer { topics, partitions, .. }) if stats.started => {
                    let own = partitions.iter().map(|(topic, partition)| (topic, Some(*partition)));
                    self.never_there(topics.iter().map(|topic| (topic, None)).chain(own))
                }
                _ => None,
            };
            silent.extend(why.map(|why| told(client, field, &why)));
        }
        silent
    }

    /// The clients of some kinds that sent or read, or could not, where no expectation says that nothing gets through.
    fn unexpected(&self, of: impl Fn(&ClientKind) -> bool) -> impl Iterator<Item = (&Client, &ClientStats)> {
        let clients = self.scenario.clients.iter().filter(move |client| {
            of(&client.kind) && !matches!(client.kind, ClientKind::Hostile { .. } | ClientKind::Admin { .. })
        });
        let expected = move |client: &Client| {
            let steps = any(&self.scenario.steps, &|expect| allows_nothing(expect, client));
            steps || self.scenario.finally.expect.iter().any(|expect| allows_nothing(expect, client))
        };
        let with_stats = clients.filter_map(move |client| Some((client, self.observer.stats(&client.name)?)));
        with_stats.filter(move |(client, _)| !expected(client))
    }

    /// Why nothing was written to a topic, as far as it is known.
    fn refused(&self, topic: &str, partition: Option<i32>, stats: &ClientStats) -> String {
        match (self.absent(topic, partition), stats.last_error) {
            (Some(why), _) => format!(": {why}"),
            // Kafka's name for a `send` that still waited for metadata when its producer was closed.
            (None, Some("UNKNOWN_SERVER_ERROR")) if !stats.has_sent_batch => {
                format!(": no broker told it who leads {topic}")
            }
            (None, error) => error.map_or(String::new(), |error| format!(": {error}")),
        }
    }

    /// Says so if a topic does not exist, or a partition of it.
    fn absent(&self, topic: &str, partition: Option<i32>) -> Option<String> {
        let count = self.observer.cluster.partitions.keys().filter(|(known, _)| known == topic).count();
        match partition {
            _ if count == 0 => Some(format!("topic {topic} does not exist")),
            Some(number) if number as usize >= count => {
                Some(format!("topic {topic} has no partition {number}"))
            }
            _ => None,
        }
    }

    /// Says so if nothing of what a client is to read has ever existed.
    fn never_there<'a>(&self, read: impl IntoIterator<Item = (&'a String, Option<i32>)>) -> Option<String> {
        let never = |(topic, partition): (&String, _)| {
            self.absent(topic, partition).filter(|_| !self.observer.judge.was_deleted(topic))
        };
        read.into_iter().map(never).collect::<Option<Vec<String>>>()?.into_iter().next()
    }
}

fn told(client: &Client, field: &str, why: &str) -> String {
    let name = &client.name;
    format!(
        "{name} shows nothing: {why}. If that is what you want to see, expect it: {{ \"client\": \"{name}\", \"{field}\": 0 }}"
    )
}

fn any(steps: &[Step], test: &dyn Fn(&Expect) -> bool) -> bool {
    steps.iter().any(|step| match &step.verb {
        Verb::Expect(expect) => test(expect),
        Verb::Repeat(repeat) => any(&repeat.steps, test),
        _ => false,
    })
}

/// Whether an expectation is about a client or its group, and is met by one that gets nothing through.
fn allows_nothing(expect: &Expect, client: &Client) -> bool {
    let of_group = match &client.kind {
        ClientKind::Consumer { group, .. } => group.as_deref(),
        ClientKind::Transactional { group, .. } => Some(group.as_str()),
        _ => None,
    };
    match &expect.on {
        Subject::Client(name) if *name == client.name || client.processes().contains(name) => {
            expect.fields.iter().any(|(field, want)| client_allows(*field, want))
        }
        Subject::Group(name) if of_group == Some(name) => {
            expect.fields.iter().any(|(field, want)| group_allows(*field, want))
        }
        _ => false,
    }
}

fn client_allows(field: ExpectField, want: &Want) -> bool {
    match field {
        ExpectField::Sent
        | ExpectField::Acked
        | ExpectField::Received
        | ExpectField::Processed
        | ExpectField::Committed => number(want, 0.0),
        ExpectField::Failed | ExpectField::Indefinite | ExpectField::Aborted => !number(want, 0.0),
        ExpectField::AckedRate | ExpectField::ReceivedRate => {
            matches!(want, Want::Rate { at_least, .. } if at_least.is_none_or(|low| low <= 0.0))
        }
        ExpectField::LastError => !word(want, "none", "").1,
        _ => false,
    }
}

fn group_allows(field: ExpectField, want: &Want) -> bool {
    match field {
        ExpectField::Members | ExpectField::Processed | ExpectField::Committed => number(want, 0.0),
        ExpectField::Lag => !number(want, 0.0),
        ExpectField::State => ["Empty", "Dead"].iter().any(|state| word(want, state, "").1),
        _ => false,
    }
}
