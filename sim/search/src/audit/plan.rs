//! The scenario of an audit: the user's cluster and topics, traffic, and one fault.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use scenario::{ClientKind, Duration, LoadError, Scenario, ScenarioFile};
use serde_json::{Value, json};

use crate::audit::faults::Fault;
use crate::audit::traffic::{Traffic, reader, writer};
use crate::remedy::Change;

/// The group that reads all topics if the scenario has none.
const DEFAULT_GROUP: &str = "any-group";

/// The reason why a scenario cannot be audited.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    #[error(
        "error: {0}: an audit takes one cluster, and this scenario has \"clusters\"\n  = help: copy each into a file of its own"
    )]
    SeveralClusters(String),
    #[error(
        "error: {0}: there is no topic to audit\n  = help: add \"topics\", or import the output of kafka-topics --describe as well"
    )]
    NoTopics(String),
    #[error(transparent)]
    Invalid(#[from] LoadError),
}

/// A cluster with its topics and groups, and the faults to try on it.
#[derive(Clone, Debug)]
pub struct Audit {
    /// The user's scenario, of which only the cluster, the topics and the consumers' groups count.
    pub scenario: Scenario,
    /// The same as JSON, without `changes`.
    document: Value,
    /// The remedies on trial.
    pub(crate) changes: Vec<Change>,
    /// The topics of each group.
    pub groups: BTreeMap<String, BTreeSet<String>>,
    /// The topics that get no traffic, because their results are not needed.
    pub(crate) idle_topics: BTreeSet<String>,
    pub faults: Vec<Fault>,
    /// The longest outage that is not a finding.
    pub max_outage: Duration,
}

impl Audit {
    pub fn new(file: &ScenarioFile, overrides: &[String], max_outage: Duration) -> Result<Audit, AuditError> {
        let (scenario, document) = (file.with_overrides(None, overrides)?, file.document(None, overrides)?);
        if scenario.has_named_clusters() {
            return Err(AuditError::SeveralClusters(file.path.display().to_string()));
        }
        if scenario.topics.is_empty() {
            return Err(AuditError::NoTopics(file.path.display().to_string()));
        }
        let (groups, faults) = (groups(&scenario), Fault::all(&scenario));
        Ok(Audit {
            groups,
            idle_topics: BTreeSet::new(),
            faults,
            scenario,
            document,
            changes: Vec::new(),
            max_outage,
        })
    }

    /// Returns how long a node stays away when it dies. An outage that lasts until it returns is then clearly too long.
    pub(crate) fn away(&self) -> Duration {
        Duration(2 * self.max_outage.0)
    }

    /// Returns the scenario that runs one fault, with the remedies on trial.
    pub fn scenario_of(&self, fault: &Fault) -> Result<Scenario, LoadError> {
        let mut scenario = self.file(fault)?.variant(None)?;
        self.changes.iter().for_each(|change| _ = change.apply(&mut scenario));
        Ok(scenario)
    }

    /// Returns the file that runs one fault on the user's cluster.
    pub fn file(&self, fault: &Fault) -> Result<ScenarioFile, LoadError> {
        let mut cluster = self.document["cluster"].clone();
        // Who may connect has no bearing on what survives a fault.
        cluster.as_object_mut().map(|keys| keys.shift_remove("security"));
        let traffic = Traffic::new(&self.scenario.topics, self.max_outage);
        let topics = || self.scenario.topics.iter().filter(|topic| !self.idle_topics.contains(&topic.name));
        let mut steps = vec![json!({ "wait": traffic.warm_up() })];
        for group in self.groups.keys() {
            let reads = json!({ "client": reader(group), "received": { "at_least": 1 } });
            steps.push(json!({ "expect": reads, "within": "30s", "optional": true }));
        }
        steps.extend(fault.steps(&self.scenario, self.away()));
        steps.push(json!({ "wait": "10s" }));
        let intact = |topic: &scenario::Topic| {
            let latency = json!({ "max": self.max_outage.to_string() });
            json!({ "client": writer(&topic.name), "lost": 0, "failed": 0, "indefinite": 0, "latency": latency })
        };
        let document = json!({
            "title": format!("What happens when {}", fault.description()),
            "cluster": cluster,
            "topics": self.document["topics"],
            "clients": traffic.clients(topics(), &self.groups),
            "steps": steps,
            "finally": { "expect": topics().map(intact).collect::<Vec<_>>() },
            "limit": "24h",
        });
        let name = format!("{}-{}.json", self.scenario.name, fault.name().replace('/', "-"));
        scenario::parse(Path::new(&name), crate::shrink::write::text(&document))
    }
}

fn groups(scenario: &Scenario) -> BTreeMap<String, BTreeSet<String>> {
    let declared: BTreeSet<String> = scenario.topics.iter().map(|topic| topic.name.clone()).collect();
    let mut groups = BTreeMap::new();
    for client in &scenario.clients {
        if let ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. } =
            &client.kind
        {
            let topics = scenario.topics_of_group(group).into_iter().filter(|topic| declared.contains(topic));
            groups.insert(group.clone(), topics.collect::<BTreeSet<_>>());
        }
    }
    groups.retain(|_, topics| !topics.is_empty());
    if groups.is_empty() {
        groups.insert(DEFAULT_GROUP.to_owned(), declared);
    }
    groups
}
