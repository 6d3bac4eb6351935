//! The changes that remedies consist of. Nothing else modifies a scenario for a remedy.

use std::collections::BTreeMap;

use broker_core::config::{node_key, topic_key};
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use client::config::ClientKind::{Consumer, Producer};
use client::workload::PoisonEffect;
use scenario::mutants::Mutant;
use scenario::{ClientKind, Cluster, Commit, NodeDef, RollUntil, Scenario, Step, Verb};

use super::nodes;
use super::settings::{Companion, SettingRow, row_of};

/// A change to a scenario. Nodes and topics are those of the cluster from which the scenario is seen.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// `None` removes the setting.
    Set {
        scope: Scope,
        name: String,
        value: Option<String>,
    },
    /// Gives each partition of a topic at least `count` replicas, in as many racks as possible.
    Reassign {
        topic: String,
        count: usize,
    },
    /// Adds controllers until there are this many.
    Controllers(usize),
    /// Adds brokers until there are this many.
    Brokers(usize),
    /// Moves the nodes of each role into three zones, equally many into each.
    SpreadOverZones,
    /// Makes each node's zone its rack.
    RackAwareness,
    PersistentStorage,
    Instances {
        client: String,
        count: u32,
    },
    /// Makes a consumer catch the error of each record that would end it.
    SkipFatalRecords {
        client: String,
    },
    /// Makes a consumer commit its records after it has processed them.
    CommitAfterProcessing {
        client: String,
    },
    WithoutMutant(Mutant),
    /// `path` is that of [`account::CausingStep`].
    Step {
        path: Vec<usize>,
        edit: StepEdit,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub enum Scope {
    Nodes,
    Topic(String),
    Client(String),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum StepEdit {
    /// Formats a wiped disk with the id of its cluster.
    KeepClusterId,
    StopInsteadOfKill,
    AwaitIsr,
    /// Limits a reassignment to this many bytes a second.
    Throttle(u64),
}

impl StepEdit {
    pub fn of(self, step: &Step) -> Change {
        Change::Step { path: vec![step.index], edit: self }
    }
}

/// Names the step at a path. A change is made in the file, and so in all rounds of a `repeat`.
fn step_name(path: &[usize]) -> String {
    let indexes: Vec<String> = path.iter().map(usize::to_string).collect();
    let rounds = if path.len() > 1 { " in every round" } else { "" };
    format!("step {}{rounds}", indexes.join("."))
}

/// The words for a change that had an effect.
#[derive(Default)]
pub struct Applied {
    /// Such as `topic orders`.
    pub subject: String,
    /// Such as `3 replicas`, to follow "with".
    pub new: String,
    /// The subject as it follows `new`, after a space. It is empty for the only cluster.
    pub place: String,
    pub old: Option<String>,
    /// How the change is made on an existing cluster, after a space. It is empty if that is obvious.
    pub method: &'static str,
}

impl Applied {
    fn new(new: String, preposition: &str, subject: String) -> Applied {
        Applied { new, place: format!(" {preposition} {subject}"), subject, ..Applied::default() }
    }

    pub(super) fn in_cluster(new: String, cluster: &Cluster) -> Applied {
        let applied = Applied::new(new, "in", cluster.title());
        if cluster.name.is_empty() { Applied { place: String::new(), ..applied } } else { applied }
    }
}

impl Scope {
    pub fn set(&self, name: &str, value: impl ToString) -> Change {
        Change::Set { scope: self.clone(), name: name.to_owned(), value: Some(value.to_string()) }
    }

    pub(super) fn unset(&self, name: &str) -> Change {
        Change::Set { scope: self.clone(), name: name.to_owned(), value: None }
    }

    /// Lowers a setting to `limit`, if it is higher or unlimited.
    pub(super) fn at_most(&self, scenario: &Scenario, name: &str, limit: u64) -> Option<Change> {
        self.number(scenario, name).is_none_or(|old| old as u64 > limit).then(|| self.set(name, limit))
    }

    /// Returns the default of Apache Kafka, which is not always that of a scenario.
    pub fn kafka_default(&self, name: &str) -> Option<&'static str> {
        match self {
            Scope::Nodes => node_key(name)?.default,
            Scope::Topic(_) => topic_key(name)?.default,
            Scope::Client(_) => {
                [Producer, Consumer].into_iter().find_map(|kind| client::config::setting(kind, name))?.default
            }
        }
    }

    /// Returns the value with which each node starts, those of brokers first. A client has the same value for all.
    pub(super) fn values(&self, scenario: &Scenario, name: &str) -> Vec<Option<String>> {
        let on = |node: &NodeDef| match self {
            Scope::Nodes => scenario::node_config(scenario, node).remove(name),
            Scope::Topic(topic) => {
                let own = scenario.topics.iter().find(|it| it.name == *topic)?.config.get(name).cloned();
                own.or_else(|| scenario::node_config(scenario, node).remove(topic_key(name)?.server_synonym?))
            }
            Scope::Client(client) => {
                scenario.clients.iter().find(|it| it.name == *client)?.given_setting(name).map(str::to_owned)
            }
        };
        let mut nodes = Vec::from_iter(&scenario.cluster.nodes);
        nodes.sort_by_key(|node| !node.broker);
        nodes
            .into_iter()
            .map(|node| on(node).or_else(|| self.kafka_default(name).map(str::to_owned)))
            .collect()
    }

    pub fn number(&self, scenario: &Scenario, name: &str) -> Option<usize> {
        self.values(scenario, name).swap_remove(0)?.parse().ok()
    }
}

impl Change {
    /// Returns the general row of the setting that is changed.
    pub(super) fn row(&self) -> Option<&'static SettingRow> {
        let Change::Set { name, .. } = self else { return None };
        row_of(name, None)
    }

    /// Adds the changes of those companions that do not fit the new value.
    pub(super) fn with(self, companions: &[Companion], scenario: &Scenario) -> Vec<Change> {
        let Change::Set { scope, value: Some(value), .. } = &self else { return vec![self] };
        if companions.is_empty() {
            return vec![self];
        }

        // A companion that is not set may follow the new value, as reconnect.backoff.max.ms does.
        let mut changed = scenario.clone();
        self.apply(&mut changed);
        let scenario = &changed;

        let share = |percent: u64| Some(value.parse::<u64>().ok()? * percent / 100);
        let is_set = |name: &str| {
            scenario
                .clients
                .iter()
                .any(|it| *scope == Scope::Client(it.name.clone()) && it.config.contains_key(name))
        };

        let change = |companion: &Companion| match *companion {
            Companion::AtMost(name, limit) => scope.at_most(scenario, name, limit),
            Companion::AtMostPercent(name, percent) => scope.at_most(scenario, name, share(percent)?),
            Companion::AtLeastPercent(name, percent) => {
                let least = share(percent)?;
                (least > scope.number(scenario, name)? as u64).then(|| scope.set(name, least))
            }
            Companion::NotZero(name) => {
                let default = scope.kafka_default(name)?;
                (scope.number(scenario, name)? == 0).then(|| scope.set(name, default))
            }
            Companion::Unset(name) => is_set(name).then(|| scope.unset(name)),
        };
        [self.clone()].into_iter().chain(companions.iter().filter_map(change)).collect()
    }

    /// Returns what the change costs or endangers, as a clause. Fixing a bug has no risk.
    pub(crate) fn risk(&self) -> Option<&'static str> {
        Some(match self {
            Change::Set { .. } => self.row()?.risk,
            Change::Reassign { .. } => "each new replica takes disk space, and bandwidth while it is copied",
            Change::Controllers(_) => "each change of metadata waits for more controllers",
            Change::Brokers(_) => "more brokers cost more to run",
            Change::SpreadOverZones | Change::RackAwareness => {
                "traffic between zones is slower, and may be billed"
            }
            Change::PersistentStorage => "a pod can start only where its volume is available",
            Change::Instances { .. } => "each member that joins or leaves causes a rebalance",
            Change::SkipFatalRecords { .. } => {
                "a skipped record is never processed, unless it goes to a dead-letter topic"
            }
            Change::CommitAfterProcessing { .. } => "a member that dies has some records processed twice",
            Change::WithoutMutant(_) => return None,
            Change::Step { edit, .. } => match edit {
                StepEdit::StopInsteadOfKill => "a shutdown takes longer, and a crash still causes the outage",
                StepEdit::AwaitIsr => "the roll takes longer, and halts at a broker that cannot catch up",
                StepEdit::Throttle(_) => {
                    "the move takes longer, and never ends if producers write faster than that"
                }
                StepEdit::KeepClusterId => {
                    "the node joins with an empty disk, and must copy all its replicas"
                }
            },
        })
    }

    /// Returns `None`, and changes nothing, if the change is in effect already or does not fit the scenario.
    pub fn apply(&self, scenario: &mut Scenario) -> Option<Applied> {
        match self {
            Change::Set { scope, name, value } => set(scenario, scope, name, value.as_deref()),
            Change::Reassign { topic, count } => reassign(scenario, topic, *count),
            Change::Controllers(count) => nodes::add_controllers(scenario, *count),
            Change::Brokers(count) => nodes::add_brokers(&mut scenario.cluster, *count),
            Change::SpreadOverZones => nodes::spread_over_zones(&mut scenario.cluster),
            Change::RackAwareness => nodes::enable_rack_awareness(&mut scenario.cluster),
            Change::PersistentStorage => nodes::make_persistent(&mut scenario.cluster),
            Change::Instances { client, count } => {
                scenario
                    .clients
                    .iter_mut()
                    .find(|it| it.name == *client && it.instances < *count)?
                    .instances = *count;
                Some(Applied::new(format!("{count} instances"), "of", client.clone()))
            }
            Change::SkipFatalRecords { client } => {
                let poison = &mut scenario.clients.iter_mut().find(|it| it.name == *client)?.poison;
                let count = poison.len();
                poison.retain(|(_, effect)| !matches!(effect, PoisonEffect::Fatal));

                let new = "an error handler that skips fatal records".to_owned();
                (poison.len() < count).then(|| Applied::new(new, "in", client.clone()))
            }
            Change::CommitAfterProcessing { client } => {
                let own = scenario.clients.iter_mut().find(|it| it.name == *client)?;
                let ClientKind::Consumer { commit: commit @ Commit::Before, .. } = &mut own.kind else {
                    return None;
                };
                *commit = Commit::After;
                Some(Applied::new("\"commit\": \"after\"".to_owned(), "for", client.clone()))
            }
            Change::WithoutMutant(mutant) => {
                // A mirror has the client mutants of all its clusters.
                let others =
                    scenario.other_clusters.iter_mut().filter(|_| matches!(mutant, Mutant::Client(_)));
                for cluster in others.map(|(cluster, _)| cluster).chain([&mut scenario.cluster]) {
                    cluster.mutants.retain(|other| other != mutant);
                }
                Some(Applied::in_cluster(format!("no mutant {mutant}"), &scenario.cluster))
            }
            Change::Step { path, edit } => {
                Some(Applied::new(edit_step(&mut scenario.steps, path, *edit)?, "in", step_name(path)))
            }
        }
    }
}

fn set(scenario: &mut Scenario, scope: &Scope, name: &str, value: Option<&str>) -> Option<Applied> {
    let canonical =
        |text: &str| if (name, text) == ("acks", "-1") { "all".to_owned() } else { text.to_lowercase() };
    let differs = |old: &Option<String>| old.as_deref().map(canonical) != value.map(canonical);
    let old = scope.values(scenario, name).into_iter().find(differs)?;
    let new = value.map_or_else(|| format!("no {name}"), |value| format!("{name}={value}"));
    let Scenario { cluster, topics, clients, .. } = scenario;
    let (applied, config) = match scope {
        Scope::Nodes => {
            cluster.nodes.iter_mut().for_each(|node| _ = node.config.remove(name));
            // The first controller stores this one in the metadata, which hides later values of the files (KIP-966).
            let method = if name == super::MIN_ISR && cluster.release.has_elr() {
                " (for all brokers, by kafka-configs)"
            } else {
                ""
            };
            (Applied { method, ..Applied::in_cluster(new, cluster) }, &mut cluster.config)
        }
        Scope::Topic(topic) => {
            let config = &mut topics.iter_mut().find(|it| it.name == *topic)?.config;
            (Applied::new(new, "for", format!("topic {}", cluster.qualify(topic))), config)
        }
        Scope::Client(client) => {
            let config = &mut clients.iter_mut().find(|it| it.name == *client)?.config;
            (Applied::new(new, "for", client.clone()), config)
        }
    };
    config.remove(name);
    config.extend(value.map(|value| (name.to_owned(), value.to_owned())));
    Some(Applied { old, ..applied })
}

/// Returns the setting with which an internal topic is created. It has no effect on a topic that exists.
pub fn replication_setting(topic: &str) -> Option<&'static str> {
    match topic {
        GROUP_TOPIC => Some("offsets.topic.replication.factor"),
        TRANSACTION_TOPIC => Some("transaction.state.log.replication.factor"),
        _ => None,
    }
}

/// Returns the number of replicas that every partition of a declared or an internal topic starts with.
pub fn replicas(scenario: &Scenario, topic: &str) -> Option<usize> {
    let Some(topic) = scenario.topics.iter().find(|it| it.name == topic) else {
        return Scope::Nodes.number(scenario, replication_setting(topic)?);
    };
    topic.assignment.iter().flatten().map(Vec::len).min().or(Some(topic.replication_factor as usize))
}

/// The trial starts in the state in which the reassignment ends.
fn reassign(scenario: &mut Scenario, name: &str, count: usize) -> Option<Applied> {
    let old = replicas(scenario, name)?;
    let count = count.min(scenario.cluster.initial_brokers().len()).max(old);
    let mut has_changed = count > old;
    if let Some(topic) = scenario.topics.iter_mut().find(|it| it.name == name) {
        topic.replication_factor = topic.replication_factor.max(count as i16);
        let mut known = BTreeMap::new();
        for ids in topic.assignment.iter_mut().flatten() {
            let spread = known
                .entry(ids.clone())
                .or_insert_with(|| spread(&scenario.cluster, ids, count.max(ids.len())));
            has_changed |= spread != ids;
            ids.clone_from(spread);
        }
    } else if has_changed {
        Scope::Nodes.set(replication_setting(name)?, count).apply(scenario);
    }
    let new = if count > old { format!("{count} replicas") } else { "rack-aware replicas".to_owned() };
    let applied = Applied::new(new, "of", format!("topic {}", scenario.cluster.qualify(name)));
    let old = (count > old).then(|| old.to_string());
    has_changed.then_some(Applied { old, method: " (by kafka-reassign-partitions)", ..applied })
}

/// Chooses `count` brokers in as many racks as possible. It prefers the `old` ones, and keeps their order.
fn spread(cluster: &Cluster, old: &[i32], count: usize) -> Vec<i32> {
    let rack = |id: &i32| cluster.rack_of(cluster.nodes.iter().find(|node| node.id == *id)?);
    let rank = |id: &i32| (old.iter().position(|it| it == id).unwrap_or(old.len()), *id < old[0]);
    let mut chosen: Vec<i32> = Vec::new();
    for _ in 0..count {
        let free = old.iter().copied().chain(cluster.initial_brokers()).filter(|id| !chosen.contains(id));
        let next = free.min_by_key(|id| (chosen.iter().filter(|it| rack(it) == rack(id)).count(), rank(id)));
        chosen.extend(next);
    }
    chosen.sort_by_key(rank);
    chosen
}

fn edit_step(steps: &mut [Step], path: &[usize], edit: StepEdit) -> Option<String> {
    let (index, inner) = path.split_first()?;
    let step = steps.iter_mut().find(|step| step.index == *index)?;
    match (edit, &mut step.verb) {
        (_, Verb::Repeat(repeat)) if !inner.is_empty() => return edit_step(&mut repeat.steps, inner, edit),
        (StepEdit::KeepClusterId, _) => _ = step.cluster_id.take()?,
        (StepEdit::StopInsteadOfKill, Verb::Kill(targets)) => {
            step.verb = Verb::Stop(std::mem::take(targets), true)
        }
        (StepEdit::StopInsteadOfKill, Verb::Roll(roll)) if roll.kills => roll.kills = false,
        (StepEdit::AwaitIsr, Verb::Roll(roll)) if roll.until != RollUntil::InSync => {
            roll.until = RollUntil::InSync
        }
        (StepEdit::Throttle(rate), Verb::Command(command)) => {
            let has = |option: &str| command.words.iter().any(|word| word == option);
            if !has("kafka-reassign-partitions") || !has("--execute") || has("--throttle") {
                return None;
            }
            command.words.extend(["--throttle".to_owned(), rate.to_string()]);
        }
        _ => return None,
    }
    Some(match edit {
        StepEdit::KeepClusterId => "the cluster's own id on the new disk".to_owned(),
        StepEdit::StopInsteadOfKill => "stop instead of kill".to_owned(),
        StepEdit::AwaitIsr => "a roll that waits for the ISR".to_owned(),
        StepEdit::Throttle(rate) => format!("--throttle {rate}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_maximum_that_follows_the_reconnect_backoff_is_left_alone() {
        let text = r#"{ "title": "t", "cluster": { "brokers": 1 }, "topics": [{ "name": "t" }], "steps": [],
            "clients": {
                "lone": { "producer": { "topic": "t", "config": { "reconnect.backoff.ms": 5000 } } },
                "both": { "producer": { "topic": "t",
                    "config": { "reconnect.backoff.ms": 5000, "reconnect.backoff.max.ms": 9000 } } } } }"#;
        let file = scenario::parse("t.json".as_ref(), text.to_owned()).unwrap();
        let scenario = file.with_overrides(None, &[]).unwrap();

        for (client, maximum) in [("lone", None), ("both", Some(1000))] {
            let scope = Scope::Client(client.to_owned());
            let change = scope.set("reconnect.backoff.ms", 50);
            let changes = change.clone().with(change.row().unwrap().companions, &scenario);
            let companion = maximum.map(|maximum| scope.set("reconnect.backoff.max.ms", maximum));
            assert_eq!(changes[1..], *companion.as_slice(), "{client}");
        }
    }
}
