//! Proposes the usual repairs for what an audit has found. Whether they help is decided by running them.

use std::collections::BTreeMap;

use scenario::{LoadError, Scenario, Topic};
use serde_json::{Value, json};
use wire::sorted::ColdSort;

use crate::audit::faults::Fault;
use crate::audit::findings::{Finding, Findings, Subject};
use crate::audit::plan::Audit;

/// The replication factor that survives the loss of one replica and still has a spare one.
const SAFE_REPLICAS: usize = 3;
const MIN_ISR: &str = "min.insync.replicas";
const OFFSETS_REPLICAS: &str = "offsets.topic.replication.factor";

impl Audit {
    /// Returns the audit of the cluster with all repairs, and the changes that concern each failing subject.
    pub fn repaired(&self, findings: &Findings) -> Result<(Audit, BTreeMap<Subject, String>), LoadError> {
        let mut repair = Repair { audit: self, document: self.document.clone() };
        let mut changes: BTreeMap<Subject, Vec<String>> = BTreeMap::new();
        let mut failing = findings.failing();
        // A group's remedy includes those of its topics.
        failing.cold_sort_by_key(|finding| &finding.subject);
        for finding in failing {
            let mut own = match &finding.subject {
                Subject::Cluster => Vec::new(),
                Subject::Topic(name) => repair.topic(name, finding),
                Subject::Group(name) => {
                    let is_repaired =
                        |topic: &&String| changes.contains_key(&Subject::Topic((*topic).clone()));
                    let topics = self.groups[name].iter().any(|topic| is_repaired(&topic));
                    [repair.offsets_topic(), Vec::from_iter(topics.then(|| "its topics repaired".to_owned()))]
                        .concat()
                }
            };
            if finding.subject == Subject::Cluster || self.depends_on_a_controller(finding) {
                own.extend(repair.quorum());
            }
            changes.extend((!own.is_empty()).then(|| (finding.subject.clone(), own)));
        }
        let Value::Object(mut keys) = repair.document else { unreachable!("a scenario is an object") };
        keys.retain(|key, _| ["title", "cluster", "topics"].contains(&key.as_str()));
        keys.insert("steps".to_owned(), json!([{ "wait": "1s" }]));
        let document = Value::Object(keys);
        let scenario = scenario::parse("repaired.json".as_ref(), document.to_string())?.variant(None)?;
        let mut repaired = Audit { scenario, document, ..self.clone() };
        repaired.limit_traffic(|subject| changes.contains_key(subject));
        let changes = changes.into_iter().map(|(subject, all)| (subject, all.join(" and "))).collect();
        Ok((repaired, changes))
    }

    /// Leaves out the clients that the results for the wanted subjects do not need.
    fn limit_traffic(&mut self, is_wanted: impl Fn(&Subject) -> bool) {
        if is_wanted(&Subject::Cluster) {
            return;
        }
        self.groups.retain(|name, _| is_wanted(&Subject::Group(name.clone())));
        let is_needed = |name: &String| {
            is_wanted(&Subject::Topic(name.clone()))
                || self.groups.values().any(|topics| topics.contains(name))
        };
        let names = self.scenario.topics.iter().map(|topic| topic.name.clone());
        self.idle_topics = names.filter(|name| !is_needed(name)).collect();
    }

    /// Returns true if the loss of a controller, or of its disk, harms the subject.
    fn depends_on_a_controller(&self, finding: &Finding) -> bool {
        finding.faults.iter().any(|fault| match &self.faults[*fault] {
            Fault::NodeDies(name) | Fault::DiskIsLost(name) => {
                self.scenario.cluster.nodes.iter().any(|node| node.name == *name && node.controller)
            }
            Fault::RackDies { .. } | Fault::RollingRestart => false,
        })
    }
}

/// Returns the number of replicas that every partition of a topic has.
pub fn replicas(topic: &Topic) -> usize {
    let assigned = topic.assignment.iter().flatten().map(Vec::len).min();
    assigned.unwrap_or(topic.replication_factor as usize)
}

/// Returns a numeric setting of the brokers.
fn broker_setting(scenario: &Scenario, name: &str) -> Option<usize> {
    let own = scenario.cluster.nodes.iter().filter(|node| node.broker).find_map(|node| node.config.get(name));
    own.or(scenario.cluster.config.get(name))?.parse().ok()
}

struct Repair<'a> {
    audit: &'a Audit,
    document: Value,
}

impl Repair<'_> {
    fn safe_replicas(&self) -> usize {
        self.audit.scenario.cluster.brokers().len().min(SAFE_REPLICAS)
    }

    fn topic(&mut self, name: &str, finding: &Finding) -> Vec<String> {
        let scenario = &self.audit.scenario;
        let Some(index) = scenario.topics.iter().position(|topic| topic.name == name) else {
            return Vec::new();
        };
        let topic = &scenario.topics[index];
        let own_min_isr = topic.config.get(MIN_ISR).and_then(|value| value.parse().ok());
        let min_isr = own_min_isr.or(broker_setting(scenario, MIN_ISR)).unwrap_or(1);
        let (old, new) = (replicas(topic), replicas(topic).max(self.safe_replicas()));
        let lost_a_rack =
            finding.faults.iter().any(|fault| matches!(self.audit.faults[*fault], Fault::RackDies { .. }));
        let mut changes = Vec::new();
        if new > old {
            changes.push(format!("{new} replicas instead of {old}"));
        } else if lost_a_rack && self.shares_a_rack_needlessly(topic) {
            changes.push("the replicas spread over the racks".to_owned());
        }
        let entry = &mut self.document["topics"][index];
        if !changes.is_empty() {
            entry.as_object_mut().map(|keys| keys.shift_remove("assignment"));
            (entry["partitions"], entry["replication_factor"]) = (json!(topic.partitions), json!(new));
        }
        if min_isr >= new && new > 1 {
            entry["config"][MIN_ISR] = json!(new - 1);
            changes.push(format!("{MIN_ISR}={} instead of {min_isr}", new - 1));
        }
        changes
    }

    /// Returns true if the replicas of a partition are in fewer racks than they could be.
    fn shares_a_rack_needlessly(&self, topic: &Topic) -> bool {
        let brokers = || self.audit.scenario.cluster.nodes.iter().filter(|node| node.broker);
        let racks = |ids: &[i32]| {
            let racks = brokers().filter(|node| ids.contains(&node.id)).map(|node| &node.rack);
            racks.collect::<std::collections::BTreeSet<_>>().len()
        };
        let available = racks(&self.audit.scenario.cluster.brokers());
        topic.assignment.iter().flatten().any(|replicas| racks(replicas) < available.min(replicas.len()))
    }

    fn offsets_topic(&mut self) -> Vec<String> {
        let scenario = &self.audit.scenario;
        let old = broker_setting(scenario, OFFSETS_REPLICAS).unwrap_or(self.safe_replicas());
        let new = old.max(self.safe_replicas());
        let mut changes = Vec::new();
        if new > old {
            changes.push(self.set_everywhere(OFFSETS_REPLICAS, new, old));
        }
        if let Some(min_isr) = broker_setting(scenario, MIN_ISR).filter(|min_isr| *min_isr >= new && new > 1)
        {
            changes.push(format!("the brokers' {}", self.set_everywhere(MIN_ISR, new - 1, min_isr)));
        }
        changes
    }

    /// Changes a setting of all nodes, and describes the change.
    fn set_everywhere(&mut self, name: &str, new: usize, old: usize) -> String {
        let cluster = &mut self.document["cluster"];
        for list in ["brokers", "controllers"] {
            let nodes = cluster
                .get_mut(list)
                .and_then(Value::as_object_mut)
                .into_iter()
                .flat_map(|nodes| nodes.values_mut());
            for config in nodes.filter_map(|node| node.get_mut("config")?.as_object_mut()) {
                config.shift_remove(name);
            }
        }
        cluster["config"][name] = json!(new);
        format!("{name}={new} instead of {old}")
    }

    /// Adds separate controllers until there are three.
    fn quorum(&mut self) -> Vec<String> {
        let cluster = &self.audit.scenario.cluster;
        let mut ids: Vec<i32> =
            cluster.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
        let old = ids.len();
        let is_combined = cluster.nodes.iter().any(|node| node.controller && node.broker);
        if old >= SAFE_REPLICAS || is_combined {
            return Vec::new();
        }
        let first_free = cluster.nodes.iter().map(|node| node.id + 1).max().unwrap_or(1);
        ids.extend((first_free..).take(SAFE_REPLICAS - old));
        self.document["cluster"]["controllers"] = json!(ids);
        let config = self.document["cluster"].get_mut("config").and_then(Value::as_object_mut);
        config.map(|config| config.shift_remove(scenario::BOOTSTRAP_SERVERS));
        vec![format!("{SAFE_REPLICAS} controllers instead of {old}")]
    }
}
