//! The topics that an audit adds: one with the cluster's defaults, and two for transactions.
//!
//! A declared topic with the default settings and at least three replicas takes the place of `any-topic`.

use scenario::{Caveat, ClusterFact, Scenario, Topic};

use crate::audit::settings::{self, DEFAULT_REPLICAS, Role, UNCLEAN};
use crate::audit::standing::TOO_MANY_REPLICAS;
use crate::remedy::{MIN_ISR, SAFE_REPLICAS};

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
    pub fn of(scenario: &Scenario, probes: &[Probe]) -> Option<DefaultTopic> {
        let creates = probes.contains(&Probe::AutoCreatedTopics)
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
    pub fn is_like_any(&self, declared: &[Topic]) -> bool {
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

/// Returns the input and the output of the transactional client. They survive whatever the brokers allow, so that the
/// client stops only with the internal topics.
pub fn transaction_topics(scenario: &Scenario) -> [Topic; 2] {
    let cluster = &scenario.cluster;
    let brokers: Vec<_> = cluster.nodes.iter().filter(|node| node.broker && !node.starts_later).collect();
    let earlier_in_zone =
        |id: i32, zone| brokers.iter().filter(|it| it.id < id && cluster.zone_of(it) == zone).count();
    let mut spread = brokers.clone();
    spread.sort_by_key(|node| earlier_in_zone(node.id, cluster.zone_of(node)));
    let replicas: Vec<i32> = spread.iter().take(SAFE_REPLICAS).map(|node| node.id).collect();
    ["transactions-in", "transactions-out"].map(|name| Topic {
        name: unused_name(scenario, name),
        partitions: 1,
        replication_factor: replicas.len() as i16,
        assignment: Some(vec![replicas.clone()]),
        config: [(MIN_ISR.to_owned(), "1".to_owned())].into(),
    })
}

/// Returns fewer partitions for a transaction log that would have Kafka's 50, which take a third of a run's time. Unless
/// their placement in zones can vary, all that matters is that each broker leads one.
pub fn transaction_log_partitions(scenario: &Scenario) -> Option<(&'static str, usize)> {
    const SETTING: &str = "transaction.state.log.num.partitions";
    let cluster = &scenario.cluster;
    let is_given = settings::given(scenario, Role::Broker, SETTING).iter().any(Option::is_some);
    let has_zones = cluster.nodes.iter().any(|node| cluster.zone_of(node).is_some());
    let brokers = cluster.initial_brokers().len();
    (!is_given && (!has_zones || brokers <= SAFE_REPLICAS)).then_some((SETTING, brokers))
}

fn unused_name(scenario: &Scenario, name: &str) -> String {
    let mut names = [name.to_owned()].into_iter().chain((2..).map(|number| format!("{name}-{number}")));
    names.find(|name| scenario.topics.iter().all(|topic| topic.name != *name)).expect("the names do not end")
}
