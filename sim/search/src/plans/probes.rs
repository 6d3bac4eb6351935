//! The topics and clients that a search adds, so that nothing "survives" only because it was never used.
//!
//! Each topic without a writer gets a producer. An audit also adds a topic with the cluster's defaults, a group and a
//! transactional client, unless the file has its own. All have the defaults of Kafka's clients.

use scenario::{Caveat, ClientKind, Cluster, ClusterFact, Scenario, Topic};
use serde_json::{Value, json};

use super::base::list;
use super::options::SearchOptions;
use super::settings::{self, DEFAULT_REPLICAS, Role, UNCLEAN};
use crate::remedy::{MIN_ISR, SAFE_REPLICAS};

pub const TOO_MANY_REPLICAS: &str = "too-many-replicas";
/// The name of the transactional client and of its group.
pub const TRANSACTIONAL: &str = "any-transaction";
const GROUP: &str = "any-group";
/// With this many keys for each partition, hardly any gets none.
pub const KEYS_PER_PARTITION: usize = 10;
/// More partitions would show nothing new, because each broker already leads one.
const MAX_DEFAULT_PARTITIONS: usize = 12;

/// Something that an audit tries although the files do not declare it. The user can leave it out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    Transactions,
    AutoCreatedTopics,
}

impl Probe {
    pub const ALL: [Probe; 2] = [Probe::Transactions, Probe::AutoCreatedTopics];

    /// Returns the name for the command line.
    pub fn name(self) -> &'static str {
        match self {
            Probe::Transactions => "transactions",
            Probe::AutoCreatedTopics => "auto-created-topics",
        }
    }

    fn is_on(self, options: &SearchOptions) -> bool {
        options.is_audit() && !options.skips(self.name())
    }
}

/// A topic that represents those that get the cluster's defaults.
#[derive(Clone, Debug)]
pub struct DefaultTopic {
    pub topic: Topic,
    /// True if clients get such topics by writing to them, and false if only an administrator does.
    pub is_auto_created: bool,
    /// Set if Kafka cannot create such a topic. This one then has a replica on each broker.
    pub defect: Option<Caveat>,
}

impl DefaultTopic {
    /// Returns the topic if the cluster creates topics automatically, or declares none.
    pub fn of(scenario: &Scenario, options: &SearchOptions) -> Option<DefaultTopic> {
        let topic = DefaultTopic::if_used(scenario, options).filter(|_| options.is_audit())?;
        (!topic.is_like_any(&scenario.topics)).then_some(topic)
    }

    fn if_used(scenario: &Scenario, options: &SearchOptions) -> Option<DefaultTopic> {
        let creates = Probe::AutoCreatedTopics.is_on(options)
            && settings::is_on_anywhere(scenario, Role::Broker, "auto.create.topics.enable");
        let by_administrator = settings::numbers(scenario, Role::Controller, DEFAULT_REPLICAS).min()?;
        let unset =
            if scenario.cluster.release.controller_has_default_replicas { by_administrator } else { 1 };
        let of_brokers = settings::given(scenario, Role::Broker, DEFAULT_REPLICAS).into_iter();
        let automatic =
            of_brokers.map(|value| value.and_then(|it| it.trim().parse().ok()).unwrap_or(unset)).min()?;
        let ways = [
            creates.then_some(automatic),
            scenario.topics.iter().all(|it| settings::is_internal(&it.name)).then_some(by_administrator),
        ];
        let replicas = ways.into_iter().flatten().min()?;
        let brokers = scenario.cluster.initial_brokers().len();
        let text =
            format!("{DEFAULT_REPLICAS}={replicas}: no topic can be created with it on {brokers} brokers");
        let partitions =
            settings::highest(scenario, Role::Broker, "num.partitions").min(MAX_DEFAULT_PARTITIONS);
        Some(DefaultTopic {
            topic: Topic {
                name: unused_name(scenario, "any-topic"),
                partitions: partitions.max(brokers) as i32,
                replication_factor: replicas.clamp(1, brokers) as i16,
                assignment: None,
                config: Default::default(),
            },
            is_auto_created: creates && automatic == replicas,
            defect: (replicas > brokers).then_some(Caveat {
                text,
                name: Some(TOO_MANY_REPLICAS.to_owned()),
                about: vec![DEFAULT_REPLICAS.to_owned()],
                facts: vec![ClusterFact::Brokers, ClusterFact::Setting(DEFAULT_REPLICAS.to_owned())],
                ..Caveat::default()
            }),
        })
    }

    /// Returns true if it has enough replicas, and so can only fail for a reason that it shares with a declared topic.
    fn is_like_any(&self, declared: &[Topic]) -> bool {
        let is_alike = |topic: &Topic| {
            let inherits = [MIN_ISR, UNCLEAN].iter().all(|name| !topic.config.contains_key(*name));
            inherits
                && topic.assignment.is_none()
                && topic.replication_factor == self.topic.replication_factor
        };
        self.defect.is_none()
            && self.topic.replication_factor as usize >= SAFE_REPLICAS
            && declared.iter().any(is_alike)
    }
}

/// The topics and clients that have been added to a scenario.
#[derive(Clone, Debug, Default)]
pub struct Probes {
    pub clients: Vec<String>,
    /// The topics that only serve the transactional client.
    pub transaction_topics: Vec<String>,
}

impl Probes {
    /// Adds clients for `topics` to the document of `scenario`. `rate` gives the messages a second for a number of partitions.
    pub fn add(
        document: &mut Value,
        scenario: &Scenario,
        topics: &[Topic],
        options: &SearchOptions,
        rate: impl Fn(usize) -> String,
    ) -> Probes {
        let mut probes = Probes::default();
        let kinds = || scenario.clients.iter().map(|client| &client.kind);
        let topics = || topics.iter().filter(|topic| !settings::is_internal(&topic.name));
        let mut add_producer = |probes: &mut Probes, topic: &str, partitions: usize| {
            // Messages without keys would avoid the partitions that are down.
            let body =
                json!({ "topic": topic, "keys": KEYS_PER_PARTITION * partitions, "rate": rate(partitions) });
            probes.add_client(document, scenario, format!("to-{topic}"), "producer", body);
        };

        let fills = |kind: &ClientKind, topic: &Topic| {
            let chooses =
                matches!(kind, ClientKind::Producer { partition: Some(_), .. }) && topic.partitions > 1;
            output_of(kind) == Some(&topic.name) && !chooses
        };
        for topic in topics().filter(|topic| !kinds().any(|kind| fills(kind, topic))) {
            add_producer(&mut probes, &topic.name, topic.partitions as usize);
        }
        if Probe::Transactions.is_on(options)
            && !kinds().any(|kind| matches!(kind, ClientKind::Transactional { .. }))
        {
            let [input, output] =
                ["transactions-in", "transactions-out"].map(|name| unused_name(scenario, name));
            add_producer(&mut probes, &input, 1);
            probes.add_transactions(document, scenario, [input, output]);
        }

        let sturdiest = topics().rev().max_by_key(|topic| topic.replication_factor);
        if let Some(topic) =
            sturdiest.filter(|_| options.is_audit() && !kinds().any(|kind| group_of(kind).is_some()))
        {
            // A consumer that waits for each commit stops reading when its group cannot store offsets.
            let config = json!({ "auto.offset.reset": "earliest", "fetch.min.bytes": 1 << 20 });
            let body = json!({ "group": GROUP, "topics": [topic.name], "commit": "after", "restart": "1s", "config": config });
            probes.add_client(document, scenario, format!("in-{GROUP}"), "consumer", body);
        }
        probes
    }

    fn add_client(
        &mut self,
        document: &mut Value,
        scenario: &Scenario,
        mut name: String,
        kind: &str,
        mut body: Value,
    ) {
        while scenario.clients.iter().any(|client| client.name == name) {
            name += "-probe";
        }
        if scenario.cluster.security.is_some() {
            body["user"] = scenario::ADMIN_USER.into();
        }
        document["clients"][&name] = json!({ kind: body });
        self.clients.push(name);
    }

    /// The client's own topics survive whatever the brokers allow, so that it stops only with the internal topics.
    fn add_transactions(&mut self, document: &mut Value, scenario: &Scenario, topics: [String; 2]) {
        let brokers = scenario.cluster.initial_brokers();
        let replicas = spread(&scenario.cluster, Vec::new(), SAFE_REPLICAS);
        for name in &topics {
            let topic = json!({ "name": name, "assignment": [replicas], "config": { MIN_ISR: 1 } });
            list(&mut document["topics"]).push(topic);
        }

        // After a restart, a static member need not wait for the session of its predecessor.
        let config = json!({ "auto.offset.reset": "earliest", "group.instance.id": TRANSACTIONAL });
        let [from, to] = &topics;
        let body =
            json!({ "from": from, "to": to, "group": TRANSACTIONAL, "restart": "1s", "config": config });
        self.add_client(document, scenario, TRANSACTIONAL.to_owned(), "transactional", body);
        self.transaction_topics = topics.into();

        // Kafka's 50 partitions would take a third of a run's time. Unless their placement in zones can vary, all that
        // matters is that each broker leads one.
        const PARTITIONS: &str = "transaction.state.log.num.partitions";
        let cluster = &scenario.cluster;
        let is_given = settings::given(scenario, Role::Broker, PARTITIONS).iter().any(Option::is_some);
        let has_zones = cluster.nodes.iter().any(|node| cluster.zone_of(node).is_some());
        if !is_given && (!has_zones || brokers.len() <= SAFE_REPLICAS) {
            document["cluster"]["config"][PARTITIONS] = brokers.len().into();
        }
    }
}

/// Adds brokers to `replicas` until there are `count`, or no more. Each is from the zone that has the fewest so far.
pub fn spread(cluster: &Cluster, mut replicas: Vec<i32>, count: usize) -> Vec<i32> {
    let zone = |id: &i32| cluster.zone_of(cluster.nodes.iter().find(|node| node.id == *id)?);
    while replicas.len() < count {
        let free = cluster.initial_brokers().into_iter().filter(|id| !replicas.contains(id));
        let Some(next) = free.min_by_key(|id| replicas.iter().filter(|it| zone(it) == zone(id)).count())
        else {
            break;
        };
        replicas.push(next);
    }
    replicas.truncate(count);
    replicas
}

/// Returns the topic to which a client writes.
pub fn output_of(kind: &ClientKind) -> Option<&String> {
    match kind.declared() {
        ClientKind::Producer { topic, .. } | ClientKind::Transactional { to: topic, .. } => Some(topic),
        _ => None,
    }
}

/// Returns the topics that a client reads.
pub fn inputs_of(kind: &ClientKind) -> Vec<&String> {
    match kind.declared() {
        ClientKind::Consumer { topics, partitions, .. } => {
            topics.iter().chain(partitions.iter().map(|(topic, _)| topic)).collect()
        }
        ClientKind::Transactional { from, .. } => vec![from],
        _ => Vec::new(),
    }
}

pub fn group_of(kind: &ClientKind) -> Option<&String> {
    match kind.declared() {
        ClientKind::Consumer { group, .. } => group.as_ref(),
        ClientKind::Transactional { group, .. } => Some(group),
        _ => None,
    }
}

fn unused_name(scenario: &Scenario, name: &str) -> String {
    let mut names = [name.to_owned()].into_iter().chain((2..).map(|number| format!("{name}-{number}")));
    names.find(|name| scenario.topics.iter().all(|topic| topic.name != *name)).expect("the names do not end")
}
