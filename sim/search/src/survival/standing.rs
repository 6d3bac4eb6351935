//! Decides whether a failure counts: it does not if the team has accepted it, or if it rests on a guess.
//!
//! Each difference names the facts of the real cluster that it leaves unknown, and each failure has the facts on which
//! it rests. If the two meet, the simulated copy has failed, but the real cluster may be sound. A team that accepts a
//! difference vouches for the copy, so that difference then holds back nothing.

use std::collections::BTreeSet;

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use scenario::origin::Item;
use scenario::{Caveat, ClusterFact};

use super::accepted::{AcceptedEntries, FindingId, UNNAMED};
use super::answers::HarmKey;
use super::weakness::{Examiner, Repair, SESSION_TIMEOUT, Weakness};
use crate::plans::probes::TOO_MANY_REPLICAS;
use crate::plans::settings::{DEFAULT_REPLICAS, TRANSACTION_MIN_ISR, UNCLEAN};
use crate::plans::{Harm, Subject, Weight};
use crate::remedy::{MIN_ISR, replication_setting};

/// The names that a search itself gives. Teams write them into their files, so they never change.
pub const FINDING_NAMES: &[&str] = &[
    "one-broker",
    "too-few-brokers",
    "one-voter",
    "too-few-voters",
    "one-replica",
    "too-few-replicas",
    TOO_MANY_REPLICAS,
    "no-spare-replica",
    "uneven-zones",
    "ephemeral-storage",
    "slow-failover",
    "unclean-election",
    "low-min-isr",
    "unflushed",
    "weak-client",
    "data-loss",
    "missed-messages",
    "duplicates",
    "other-harm",
    "broken-invariant",
    "no-recovery",
    "failed-sends",
    "long-outage",
    Caveat::NEAREST_VERSION,
    UNNAMED,
];

/// Whether a finding or a difference counts for the verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Standing {
    #[default]
    Open,
    Accepted {
        reason: String,
    },
    /// It rests on what the differences with these names leave unknown.
    Undecided {
        differences: BTreeSet<String>,
    },
}

/// A difference or a defect with its standing.
#[derive(Clone, Debug)]
pub struct JudgedCaveat {
    pub caveat: Caveat,
    pub id: FindingId,
    pub standing: Standing,
}

pub struct StandingJudge<'a> {
    examiner: &'a Examiner<'a>,
    accepted: &'a AcceptedEntries,
    pub differences: Vec<JudgedCaveat>,
}

impl<'a> StandingJudge<'a> {
    /// `differences` are those that count for the verdict.
    pub fn new(examiner: &'a Examiner<'a>, differences: &[Caveat], accepted: &'a AcceptedEntries) -> Self {
        let judge = |caveat: &Caveat| {
            let id = FindingId::of_caveat(caveat);
            let standing =
                accepted.reason_for(&id).map_or(Standing::Open, |reason| Standing::Accepted { reason });
            JudgedCaveat { caveat: caveat.clone(), id, standing }
        };
        StandingJudge { examiner, accepted, differences: differences.iter().map(judge).collect() }
    }

    pub fn of_defect(&self, caveat: Caveat) -> JudgedCaveat {
        let id = FindingId::of_caveat(&caveat);
        JudgedCaveat { standing: self.standing(&id, &caveat.facts), caveat, id }
    }

    /// Judges one harm. `repair` has its cause, if that is known.
    pub fn of_harm(
        &self,
        key: &HarmKey,
        needs_zones: bool,
        repair: Option<&Repair>,
    ) -> (FindingId, Standing) {
        let id = match repair {
            Some(repair) => self.id_of_weakness(&key.subject, repair),
            None => id_of_effect(key),
        };
        assert!(FINDING_NAMES.contains(&id.name.as_str()), "{} could not be accepted", id.name);
        if key.damage.weight <= Weight::Unmet {
            return (id, Standing::Open);
        }

        let mut facts = self.basis(&key.subject, repair);
        facts.extend(needs_zones.then_some(ClusterFact::Zones));
        let standing = self.standing(&id, &facts);
        (id, standing)
    }

    fn standing(&self, id: &FindingId, basis: &[ClusterFact]) -> Standing {
        if let Some(reason) = self.accepted.reason_for(id) {
            return Standing::Accepted { reason };
        }

        let is_needed = |unknown: &ClusterFact| basis.iter().any(|fact| unknown.includes(fact));
        let guesses = self
            .differences
            .iter()
            .filter(|it| it.standing == Standing::Open && it.caveat.facts.iter().any(is_needed));
        let differences: BTreeSet<String> = guesses.map(|guess| guess.id.name.clone()).collect();
        if differences.is_empty() { Standing::Open } else { Standing::Undecided { differences } }
    }

    /// The worse form of a weakness has its own name, so that accepting two replicas does not accept one.
    fn id_of_weakness(&self, subject: &Subject, repair: &Repair) -> FindingId {
        let voters = self.examiner.source.scenario.cluster.nodes.iter().filter(|node| node.voter).count();
        let topic = match subject {
            Subject::Topic(name) if !self.examiner.source.is_default_topic(name) => Some(name.as_str()),
            _ => None,
        };
        let (name, about) = match repair.weakness {
            Weakness::TooFewBrokers if self.brokers() == 1 => ("one-broker", None),
            Weakness::TooFewBrokers => return FindingId::new("too-few-brokers", Some(&name_of(subject))),
            Weakness::SmallQuorum if voters == 1 => ("one-voter", None),
            Weakness::SmallQuorum => ("too-few-voters", None),
            Weakness::Zones => return FindingId::new("uneven-zones", Some(&name_of(subject))),
            Weakness::EphemeralStorage => ("ephemeral-storage", None),
            Weakness::SlowFailover(ms) => {
                return FindingId::new("slow-failover", Some(&format!("{SESSION_TIMEOUT}={ms}")));
            }
            Weakness::Replicas { setting, count: 1 } => ("one-replica", topic.or(setting)),
            Weakness::Replicas { setting, count } if count > self.brokers() => {
                (TOO_MANY_REPLICAS, topic.or(setting))
            }
            Weakness::Replicas { setting, .. } => ("too-few-replicas", topic.or(setting)),
            Weakness::MinIsr { setting, .. } => ("no-spare-replica", topic.or(setting)),
            Weakness::UncleanElections { .. } => ("unclean-election", topic.or(Some(UNCLEAN))),
            Weakness::LowMinIsr { .. } => ("low-min-isr", topic.or(Some(MIN_ISR))),
            Weakness::Unflushed => ("unflushed", topic),
            Weakness::Client { name, .. } => {
                let about = repair.clients().map(|client| format!("{client}:{name}")).collect();
                return FindingId { name: "weak-client".to_owned(), about };
            }
        };
        FindingId::new(name, about)
    }

    /// Returns the facts on which a failure rests: what its remedy would change, and what makes that a weakness.
    fn basis(&self, subject: &Subject, repair: Option<&Repair>) -> Vec<ClusterFact> {
        let replicas = self.facts_of_replicas(subject);
        let min_isr = setting(if *subject == Subject::Transactions { TRANSACTION_MIN_ISR } else { MIN_ISR });
        let Some(repair) = repair else {
            let nodes = vec![ClusterFact::Brokers, ClusterFact::Controllers];
            return [replicas, nodes, vec![min_isr, setting(SESSION_TIMEOUT)]].concat();
        };

        let mut facts = match repair.weakness {
            // No setting lets a single broker survive its own death.
            Weakness::TooFewBrokers if self.brokers() == 1 => return vec![ClusterFact::Brokers],
            Weakness::EphemeralStorage | Weakness::SlowFailover(_) | Weakness::Client { .. } => Vec::new(),
            _ if *subject == Subject::Cluster => vec![ClusterFact::Controllers],
            Weakness::Replicas { count: 1, .. } => replicas,
            Weakness::Replicas { count, .. } if count > self.brokers() => {
                [replicas, vec![ClusterFact::Brokers]].concat()
            }
            Weakness::UncleanElections { .. } => [replicas, vec![ClusterFact::Version]].concat(),
            Weakness::Zones => [replicas, vec![ClusterFact::Brokers, min_isr]].concat(),
            Weakness::TooFewBrokers
            | Weakness::SmallQuorum
            | Weakness::Replicas { .. }
            | Weakness::LowMinIsr { .. }
            | Weakness::Unflushed
            | Weakness::MinIsr { .. } => [replicas, vec![min_isr]].concat(),
        };
        facts.extend(repair.values.iter().filter_map(|(item, _)| match item {
            Item::Brokers => Some(ClusterFact::Brokers),
            Item::Controllers => Some(ClusterFact::Controllers),
            Item::Storage => Some(ClusterFact::Storage),
            Item::Setting(name) => Some(setting(name)),
            Item::Replicas(topic) | Item::TopicSetting { topic, .. } => {
                Some(ClusterFact::Topic(topic.clone()))
            }
            // A remedy also places the brokers that it adds. The faults show whether zones matter.
            Item::Zones | Item::RackAwareness | Item::Key(_) => None,
        }));
        facts
    }

    /// Returns the facts that decide whether a subject's topic exists, and how many replicas it has.
    fn facts_of_replicas(&self, subject: &Subject) -> Vec<ClusterFact> {
        match subject {
            Subject::Cluster => Vec::new(),
            Subject::Topic(name) if self.examiner.source.is_default_topic(name) => {
                vec![setting(DEFAULT_REPLICAS), setting("auto.create.topics.enable")]
            }
            Subject::Topic(name) if self.examiner.inherits_replicas(name) => {
                vec![ClusterFact::Topic(name.clone()), setting(DEFAULT_REPLICAS)]
            }
            Subject::Topic(name) => vec![ClusterFact::Topic(name.clone())],
            Subject::Group(_) => Vec::from_iter(replication_setting(GROUP_TOPIC).map(setting)),
            Subject::Transactions => Vec::from_iter(replication_setting(TRANSACTION_TOPIC).map(setting)),
        }
    }

    fn brokers(&self) -> usize {
        self.examiner.source.scenario.cluster.initial_brokers().len()
    }
}

fn id_of_effect(key: &HarmKey) -> FindingId {
    let name = match &key.damage.harm {
        Harm::Loss => "data-loss",
        Harm::Missed => "missed-messages",
        Harm::Duplicate => "duplicates",
        Harm::Message(checker) => {
            return FindingId::new("other-harm", Some(&format!("{}:{checker}", name_of(&key.subject))));
        }
        Harm::Invariant(name) => return FindingId::new("broken-invariant", Some(name)),
        Harm::Check(_) | Harm::NeverWorks | Harm::NoRecovery => "no-recovery",
        Harm::FailedSends => "failed-sends",
        Harm::Stop | Harm::Outage => "long-outage",
    };
    FindingId::new(name, Some(&name_of(&key.subject)))
}

fn name_of(subject: &Subject) -> String {
    match subject {
        Subject::Cluster => "cluster".to_owned(),
        Subject::Topic(name) => format!("topic:{name}"),
        Subject::Group(name) => format!("group:{name}"),
        Subject::Transactions => "transactions".to_owned(),
    }
}

fn setting(name: &str) -> ClusterFact {
    ClusterFact::Setting(name.to_owned())
}
