//! Names what lets a subject fail, and chooses the usual changes. Whether they help is decided by running them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use account::plain::counted;
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use checkers::ExemptionKind;
use scenario::fault::FaultKind;
use scenario::origin::{Item, Origin};
use scenario::{Client, ClientKind, Commit, Duration, NodeDef, Scenario};

use super::answers::HarmKey;
use super::changes::topic_of;
use super::edits::{NewValue, Origins};
use crate::plans::probes::{group_of, inputs_of, output_of};
use crate::plans::settings::{self, DEFAULT_REPLICAS, Role, TRANSACTION_MIN_ISR, TopicDefaults, UNCLEAN};
use crate::plans::{Harm, Question, Source, Subject, Weight};
use crate::remedy::{Change, MIN_ISR, SAFE_REPLICAS, Scope, replicas, replication_setting};

pub const SESSION_TIMEOUT: &str = "broker.session.timeout.ms";
const DEFAULT_SESSION_MS: usize = 9_000;
/// The time that a failover takes beyond the session, for the election and the clients' retries.
const FAILOVER_MS: usize = 5_000;

/// One cause of failures. Subjects with equal weaknesses share a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Weakness {
    TooFewBrokers,
    SmallQuorum,
    Zones,
    EphemeralStorage,
    /// The value of `broker.session.timeout.ms`.
    SlowFailover(usize),
    /// `setting` is that of the nodes, or `None` for topics with their own value.
    Replicas {
        setting: Option<&'static str>,
        count: usize,
    },
    MinIsr {
        setting: Option<&'static str>,
        value: usize,
    },
    UncleanElections {
        is_own: bool,
    },
    /// One replica alone can acknowledge a write.
    LowMinIsr {
        is_own: bool,
    },
    Unflushed,
    /// A setting or a key of clients, with its value.
    Client {
        name: &'static str,
        value: String,
    },
}

/// A weakness of one subject, with the changes to the scenario and to the user's files that remove it.
#[derive(Clone, Debug)]
pub struct Repair {
    pub weakness: Weakness,
    pub changes: Vec<Change>,
    pub values: Vec<(Item, NewValue)>,
}

impl Weakness {
    /// Returns true if this can be why such faults do such harm.
    pub fn explains(&self, key: &HarmKey) -> bool {
        let has = |kind| key.kinds.contains(&kind);
        let harm = &key.damage.harm;
        let is_outage = harm.question() == Question::Outage || *harm == Harm::NoRecovery;
        match self {
            _ if key.damage.weight <= Weight::Unmet => false,
            Weakness::TooFewBrokers | Weakness::SmallQuorum if harm.is_unflushed_metadata() => true,
            Weakness::EphemeralStorage => has(FaultKind::ReplacePods),
            Weakness::UncleanElections { .. } => key.exemption() == Some(ExemptionKind::UncleanElection),
            _ if has(FaultKind::ReplacePods) => false,
            Weakness::Zones => has(FaultKind::Rack) && (is_outage || key.is_lost_with_disks()),
            Weakness::MinIsr { .. } | Weakness::SlowFailover(_) => is_outage,
            Weakness::TooFewBrokers | Weakness::SmallQuorum | Weakness::Replicas { .. } => {
                is_outage || key.is_lost_with_disks()
            }
            Weakness::LowMinIsr { .. } | Weakness::Unflushed => key.is_lost_with_disks(),
            Weakness::Client { .. } => harm.checker().is_some(),
        }
    }
}

impl Repair {
    /// Returns the clients that it changes.
    pub fn clients(&self) -> impl Iterator<Item = &String> {
        self.changes.iter().filter_map(|change| match change {
            Change::Set { scope: Scope::Client(client), .. } | Change::CommitAfterProcessing { client } => {
                Some(client)
            }
            _ => None,
        })
    }

    /// Describes the weakness that these subjects have.
    pub fn title(&self, scenario: &Scenario, subjects: &[Subject]) -> String {
        let cluster = &scenario.cluster;
        let topics = match subjects {
            [only] => format!("{only} has"),
            all => format!("{} topics have", all.len()),
        };
        match &self.weakness {
            Weakness::TooFewBrokers => {
                format!("the cluster has only {}", counted(cluster.initial_brokers().len() as u64, "broker"))
            }
            Weakness::SmallQuorum => {
                let voters = cluster.nodes.iter().filter(|it| it.voter).count() as u64;
                match scenario.replaces_zookeeper() {
                    true => format!("ZooKeeper has only {}, simulated as KRaft", counted(voters, "server")),
                    false => format!("the quorum has only {}", counted(voters, "voter")),
                }
            }
            Weakness::Zones => zones_title(scenario),
            Weakness::EphemeralStorage => {
                let count = cluster.nodes.iter().filter(|node| node.is_ephemeral).count() as u64;
                format!("the storage of {} is ephemeral, and ends with the pod", counted(count, "node"))
            }
            Weakness::SlowFailover(ms) => format!("{SESSION_TIMEOUT}={ms} delays every failover"),
            Weakness::Replicas { setting: Some(name), count } => format!("{name} is {count}"),
            Weakness::Replicas { setting: None, count } => {
                format!("{topics} only {}", counted(*count as u64, "replica"))
            }
            Weakness::MinIsr { setting: Some(name), value } => {
                format!("{name}={value} leaves no spare replica")
            }
            Weakness::MinIsr { setting: None, value } => {
                format!("{topics} {MIN_ISR}={value}, and no spare replica")
            }
            Weakness::UncleanElections { .. } => format!("{topics} {UNCLEAN}=true"),
            Weakness::LowMinIsr { .. } => format!("{topics} {MIN_ISR}=1"),
            Weakness::Unflushed => format!("{topics} writes that no replica has flushed"),
            Weakness::Client { name, value } => {
                let clients = Vec::from_iter(self.clients().cloned());
                let verb = if clients.len() == 1 { "has" } else { "have" };
                format!("{} {verb} {name}={value}", super::words::some(&clients, " and "))
            }
        }
    }
}

fn zones_title(scenario: &Scenario) -> String {
    let of_voters = has_majority_in_one_zone(scenario);
    let counts = |node: &NodeDef| if of_voters { node.voter } else { node.broker };
    let (sizes, all) =
        (zone_sizes(scenario, counts), scenario.cluster.nodes.iter().filter(|node| counts(node)).count());
    match sizes.iter().rev().max_by_key(|(_, count)| **count) {
        Some((zone, count)) if of_voters => format!("zone {zone} has {count} of {all} voters"),
        Some((zone, count)) if sizes.len() < SAFE_REPLICAS => {
            format!("zone {zone} has {count} of {all} brokers")
        }
        _ => "too many replicas of a partition are in one zone".to_owned(),
    }
}

fn zone_sizes(scenario: &Scenario, counts: impl Fn(&NodeDef) -> bool) -> BTreeMap<&str, usize> {
    let (cluster, mut sizes) = (&scenario.cluster, BTreeMap::new());
    for zone in cluster.nodes.iter().filter(|node| counts(node)).filter_map(|node| cluster.zone_of(node)) {
        *sizes.entry(zone).or_default() += 1;
    }
    sizes
}

/// Returns true if the voters outside some zone are no majority.
fn has_majority_in_one_zone(scenario: &Scenario) -> bool {
    let voters = scenario.cluster.nodes.iter().filter(|node| node.voter).count();
    zone_sizes(scenario, |node| node.voter).values().any(|count| *count > 1 && count * 2 >= voters)
}

/// Returns how many of `count` replicas the fullest zone gets if they are spread as widely as the brokers allow.
fn replicas_in_fullest_zone(scenario: &Scenario, count: usize) -> usize {
    let sizes = zone_sizes(scenario, |node| node.broker);
    let without_zone = scenario.cluster.brokers().len() - sizes.values().sum::<usize>();
    let capacity = |each: usize| without_zone + sizes.values().map(|size| each.min(*size)).sum::<usize>();
    (1..count).find(|each| capacity(*each) >= count).unwrap_or(count)
}

impl Repair {
    fn new(weakness: Weakness, change: Change, item: Item, value: NewValue) -> Repair {
        Repair { weakness, changes: vec![change], values: vec![(item, value)] }
    }

    fn setting(weakness: Weakness, scope: Scope, name: &str, value: impl ToString) -> Repair {
        let item = match &scope {
            Scope::Topic(topic) => Item::TopicSetting { topic: topic.clone(), name: name.to_owned() },
            _ => Item::Setting(name.to_owned()),
        };
        Repair::new(weakness, scope.set(name, value.to_string()), item, NewValue::text(value))
    }

    fn controllers(weakness: Weakness, old: usize, new: usize) -> Repair {
        Repair::new(weakness, Change::Controllers(new), Item::Controllers, NewValue::Count { old, new })
    }

    fn spread() -> Repair {
        let value = NewValue::text("three zones with equally many nodes");
        Repair::new(Weakness::Zones, Change::SpreadOverZones, Item::Zones, value)
    }

    /// Adds the changes of another repair, whose weakness follows from this one's.
    pub fn absorb(&mut self, other: Repair) {
        self.changes.extend(other.changes);
        self.values.extend(other.values);
    }

    /// Removes the repeats of what several subjects need.
    pub fn dedup(&mut self) {
        let mut by_topic: BTreeMap<Option<String>, Vec<Change>> = BTreeMap::new();
        self.changes.retain(|change| {
            let known = by_topic.entry(topic_of(change).cloned()).or_default();
            let is_new = !known.contains(change);
            known.extend(is_new.then(|| change.clone()));
            is_new
        });

        let mut known = BTreeSet::new();
        self.values.retain(|value| known.insert(value.clone()));
    }
}

/// Returns the repair that gives a client's setting a value, unless it has that.
fn set_for_client(client: &Client, name: &'static str, new: &str) -> Option<Repair> {
    let scope = Scope::Client(client.name.clone());
    let value =
        client.given_setting(name).or(scope.kafka_default(name)).filter(|it| ![new, "-1"].contains(it))?;
    let weakness = Weakness::Client { name, value: value.to_owned() };
    Some(Repair::new(weakness, scope.set(name, new), key_of(client, &["config", name])?, NewValue::text(new)))
}

fn commit_later(client: &Client) -> Option<Repair> {
    let ClientKind::Consumer { commit: Commit::Before, .. } = client.kind else { return None };
    let weakness = Weakness::Client { name: "commit", value: "before".to_owned() };
    let change = Change::CommitAfterProcessing { client: client.name.clone() };
    Some(Repair::new(weakness, change, key_of(client, &["commit"])?, NewValue::text("after")))
}

/// Returns `None` for a program, whose settings are not in the file.
fn key_of(client: &Client, keys: &[&str]) -> Option<Item> {
    let kind = match client.kind {
        ClientKind::Producer { .. } => "producer",
        ClientKind::Consumer { .. } => "consumer",
        ClientKind::Transactional { .. } => "transactional",
        _ => return None,
    };
    Some(Item::Key(["clients", &client.name, kind].iter().chain(keys).map(ToString::to_string).collect()))
}

/// Finds the repairs for subjects. It looks up once what is the same for all of them.
pub struct Examiner<'a> {
    pub source: &'a Source,
    /// The source's scenario without topics, which is cheap to copy.
    pub bare: Scenario,
    max_outage: Duration,
    origins: Origins<'a>,
    defaults: TopicDefaults,
    session_ms: usize,
    default_replicas: Vec<Origin>,
    of_groups: OnceCell<Vec<Repair>>,
}

impl<'a> Examiner<'a> {
    pub fn new(source: &'a Source, origins: Origins<'a>, max_outage: Duration) -> Examiner<'a> {
        Examiner {
            source,
            bare: Scenario { topics: Vec::new(), ..source.scenario.clone() },
            max_outage,
            origins,
            defaults: TopicDefaults::new(&source.scenario),
            session_ms: settings::highest(&source.scenario, Role::Controller, SESSION_TIMEOUT),
            default_replicas: origins(&Item::Setting(DEFAULT_REPLICAS.to_owned())),
            of_groups: OnceCell::new(),
        }
    }

    /// Returns no repair for a subject that only fails with another, or for an unknown reason.
    pub fn repairs(&self, key: &HarmKey) -> Vec<Repair> {
        let mut all = match &key.subject {
            Subject::Cluster => self.of_cluster(),
            Subject::Topic(name) => self.of_topic(name),
            Subject::Group(group) => {
                let is_transactional = |client: &Client| {
                    matches!(client.kind, ClientKind::Transactional { .. })
                        && group_of(&client.kind) == Some(group)
                };
                let mut all = self.of_groups.get_or_init(|| self.of_topic(GROUP_TOPIC)).clone();
                if self.bare.clients.iter().any(is_transactional) {
                    all.extend(self.of_topic(TRANSACTION_TOPIC));
                }
                all
            }
            Subject::Transactions => self.of_topic(TRANSACTION_TOPIC),
        };
        all.retain(|repair| repair.weakness.explains(key));
        if all.is_empty() { self.of_evidence(key) } else { all }
    }

    /// Returns the repairs for the reason that the checker has found in the run.
    fn of_evidence(&self, key: &HarmKey) -> Vec<Repair> {
        use ExemptionKind::*;
        let clients = self.bare.clients.iter();
        let name = match &key.subject {
            Subject::Topic(name) => name,
            Subject::Group(group) if key.exemption() == Some(GroupMovedOn) => {
                let members = clients.filter(|it| group_of(&it.kind) == Some(group));
                return members.filter_map(commit_later).collect();
            }
            _ => return Vec::new(),
        };

        let writers = clients.clone().filter(|client| output_of(&client.kind) == Some(name));
        let acks = |client| set_for_client(client, "acks", "all");
        match key.exemption() {
            Some(AcksZero | AcksOne) => writers.filter_map(acks).collect(),
            Some(NotIdempotent) => writers
                .filter_map(|it| acks(it).or_else(|| set_for_client(it, "enable.idempotence", "true")))
                .collect(),
            Some(ReadsUncommitted) => {
                let readers = clients.filter(|client| inputs_of(&client.kind).contains(&name));
                readers.filter_map(|it| set_for_client(it, "isolation.level", "read_committed")).collect()
            }
            exemption if key.is_lost_with_disks() => self.more_copies(name, exemption).into_iter().collect(),
            _ => Vec::new(),
        }
    }

    /// Returns what keeps the acknowledged writes of a replicated topic when disks lose data.
    fn more_copies(&self, name: &str, exemption: Option<ExemptionKind>) -> Option<Repair> {
        let topic = self.source.topic(name)?;
        let count = topic.replication_factor as usize;
        if self.defaults.min_isr(name, Some(topic)) > 1
            || self.bare.cluster.initial_brokers().len() < SAFE_REPLICAS
        {
            let flush =
                Repair::setting(Weakness::Unflushed, Scope::Topic(name.to_owned()), "flush.messages", 1);
            return matches!(exemption, Some(ExemptionKind::PowerLoss | ExemptionKind::WithoutElr))
                .then_some(flush);
        }

        let is_own = settings::own(Some(topic), MIN_ISR).is_some();
        let mut repair = Repair { weakness: Weakness::LowMinIsr { is_own }, ..self.min_isr(name, 1, 2) };
        if count < SAFE_REPLICAS {
            repair.absorb(self.replicas(name, count, SAFE_REPLICAS));
        }
        Some(repair)
    }

    fn of_cluster(&self) -> Vec<Repair> {
        let (scenario, nodes) = (&self.source.scenario, &self.source.scenario.cluster.nodes);
        let (change, value) = (Change::PersistentStorage, NewValue::Persistent);
        let mut all = vec![Repair::new(Weakness::EphemeralStorage, change, Item::Storage, value)];
        let voters = nodes.iter().filter(|node| node.voter).count();
        if voters < SAFE_REPLICAS && nodes.iter().all(|node| node.broker && node.controller) {
            all.push(self.more_brokers());
        } else if voters < SAFE_REPLICAS {
            all.push(Repair::controllers(Weakness::SmallQuorum, voters, SAFE_REPLICAS));
        }
        if has_majority_in_one_zone(scenario) {
            let mut repair = Repair::spread();
            // One of three zones would have two of four voters.
            if voters == 4 {
                repair.absorb(Repair::controllers(Weakness::Zones, 4, 5));
            }
            all.push(repair);
        }
        all
    }

    fn more_brokers(&self) -> Repair {
        let scenario = &self.source.scenario;
        let value = NewValue::Count { old: scenario.cluster.initial_brokers().len(), new: SAFE_REPLICAS };
        let mut repair =
            Repair::new(Weakness::TooFewBrokers, Change::Brokers(SAFE_REPLICAS), Item::Brokers, value);
        if !zone_sizes(scenario, |node| node.broker).is_empty() {
            repair.values.extend(Repair::spread().values);
        }
        repair
    }

    fn of_topic(&self, topic: &str) -> Vec<Repair> {
        let scenario = &self.source.scenario;
        let declared = self.source.topic(topic);
        let old = declared.map(|it| it.replication_factor as usize).or_else(|| replicas(&self.bare, topic));
        // A client can create a topic that the file does not declare.
        let Some(old) = old else { return Vec::new() };
        let min_isr = self.defaults.min_isr(topic, declared);
        let brokers = scenario.cluster.initial_brokers().len();

        let (mut all, mut count) = (Vec::new(), old);
        if old > brokers || min_isr >= old {
            let needs_brokers = brokers < SAFE_REPLICAS && (brokers <= min_isr || old > brokers);
            let available = if needs_brokers { SAFE_REPLICAS } else { brokers };
            count = old.max(SAFE_REPLICAS).min(available);
            all.extend((count != old).then(|| self.replicas(topic, old, count)));
            all.extend((min_isr >= count).then(|| self.min_isr(topic, min_isr, count - 1)));
            if needs_brokers {
                let mut repair = self.more_brokers();
                all.drain(..).for_each(|other| repair.absorb(other));
                all.push(repair);
            }
        }
        all.extend(self.of_zones(topic, count, min_isr.min(count - 1)).filter(|_| brokers >= SAFE_REPLICAS));
        let is_own = settings::own(declared, UNCLEAN).is_some();
        let scope = if is_own { Scope::Topic(topic.to_owned()) } else { Scope::Nodes };
        all.push(Repair::setting(Weakness::UncleanElections { is_own }, scope, UNCLEAN, false));
        let session = self.session_ms;
        if session > DEFAULT_SESSION_MS
            && (session + FAILOVER_MS) as f64 > self.max_outage.as_secs_f64() * 1e3
        {
            let weakness = Weakness::SlowFailover(session);
            all.push(Repair::setting(weakness, Scope::Nodes, SESSION_TIMEOUT, DEFAULT_SESSION_MS));
        }
        all
    }

    /// Returns true if the user's files give a topic its replicas by `default.replication.factor`.
    pub fn inherits_replicas(&self, topic: &str) -> bool {
        (self.origins)(&Item::Replicas(topic.to_owned())) == self.default_replicas
    }

    fn replicas(&self, topic: &str, old: usize, count: usize) -> Repair {
        let inherits = self.source.is_default_topic(topic) || self.inherits_replicas(topic);
        let setting = replication_setting(topic).or(inherits.then_some(DEFAULT_REPLICAS));
        let weakness = Weakness::Replicas { setting, count: old };
        match setting {
            // The topic does not exist yet, so the setting still counts.
            Some(name) if self.source.is_default_topic(topic) || count < old => {
                Repair::setting(weakness, Scope::Nodes, name, count)
            }
            _ => {
                let item =
                    setting.map_or(Item::Replicas(topic.to_owned()), |name| Item::Setting(name.to_owned()));
                let change = Change::Reassign { topic: topic.to_owned(), count };
                Repair::new(weakness, change, item, NewValue::text(count))
            }
        }
    }

    fn min_isr(&self, topic: &str, value: usize, new: usize) -> Repair {
        if settings::own(self.source.topic(topic), MIN_ISR).is_some() {
            let scope = Scope::Topic(topic.to_owned());
            return Repair::setting(Weakness::MinIsr { setting: None, value }, scope, MIN_ISR, new);
        }
        let name = if topic == TRANSACTION_TOPIC { TRANSACTION_MIN_ISR } else { MIN_ISR };
        Repair::setting(Weakness::MinIsr { setting: Some(name), value }, Scope::Nodes, name, new)
    }

    /// Returns what a topic with `count` replicas needs to keep `min_isr` of them without any one zone.
    fn of_zones(&self, topic: &str, count: usize, min_isr: usize) -> Option<Repair> {
        let scenario = &self.source.scenario;
        let zones = zone_sizes(scenario, |node| node.broker).len().max(SAFE_REPLICAS);
        let (fullest, even) = (replicas_in_fullest_zone(scenario, count), count.div_ceil(zones));
        let mut parts =
            Vec::from_iter((fullest > even && count - fullest < min_isr.max(1)).then(Repair::spread));
        if count > even && count - even < min_isr {
            parts.push(Repair { weakness: Weakness::Zones, ..self.min_isr(topic, min_isr, count - even) });
        }
        let has_choice = count < scenario.cluster.initial_brokers().len();
        let cluster = &scenario.cluster;
        if has_choice
            && cluster.nodes.iter().any(|node| node.broker && cluster.zone_of(node) != cluster.rack_of(node))
        {
            let value = NewValue::text("the zone of each node");
            parts.push(Repair::new(Weakness::Zones, Change::RackAwareness, Item::RackAwareness, value));
        }
        let assignment = self.source.topic(topic).and_then(|it| it.assignment.as_ref());
        let zone = |id: &i32| cluster.zone_of(cluster.nodes.iter().find(|node| node.id == *id)?);
        let is_crowded = |ids: &Vec<i32>| {
            ids.iter().any(|id| {
                zone(id).is_some()
                    && ids.iter().filter(|other| zone(other) != zone(id)).count() < min_isr.max(1)
            })
        };
        if has_choice
            && assignment.is_some_and(|all| all.iter().any(|ids| ids.len() == count && is_crowded(ids)))
        {
            let change = Change::Reassign { topic: topic.to_owned(), count };
            let value = NewValue::text(format!("{count} brokers in different zones"));
            parts.push(Repair::new(Weakness::Zones, change, Item::Replicas(topic.to_owned()), value));
        }
        parts.into_iter().reduce(|mut all, part| {
            all.absorb(part);
            all
        })
    }
}
