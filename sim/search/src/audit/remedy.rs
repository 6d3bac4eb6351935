//! Chooses the usual changes for what an audit has found. Whether they help is decided by running them.

use std::collections::BTreeMap;

use broker_core::coordinator::GROUP_TOPIC;
use wire::sorted::ColdSort;

use crate::audit::faults::Fault;
use crate::audit::findings::{Finding, Findings, Subject};
use crate::audit::plan::Audit;
use crate::remedy::{Applied, Change, MIN_ISR, SAFE_REPLICAS, Scope, replicas};

impl Audit {
    /// Returns the audit of the cluster with all repairs, and the changes that concern each failing subject.
    pub fn repaired(&self, findings: &Findings) -> (Audit, BTreeMap<Subject, String>) {
        let (mut repaired, mut texts) = (self.clone(), BTreeMap::new());
        let mut failing = findings.failing();
        // A group's remedy includes those of its topics.
        failing.cold_sort_by_key(|finding| &finding.subject);
        for finding in failing {
            let (mut scenario, mut phrases) = (self.scenario.clone(), Vec::new());
            for change in self.changes_for(finding) {
                let Some(Applied { new, place, old, method, .. }) = change.apply(&mut scenario) else {
                    continue;
                };
                let place = if matches!(finding.subject, Subject::Topic(_)) { "" } else { &place };
                let old = old.map_or_else(String::new, |old| format!(" instead of {old}"));
                phrases.push(format!("{new}{place}{old}{method}"));
                change.apply(&mut repaired.scenario);
                repaired.changes.push(change);
            }
            if let Subject::Group(name) = &finding.subject
                && self.groups[name].iter().any(|topic| texts.contains_key(&Subject::Topic(topic.clone())))
            {
                phrases.push("its topics repaired".to_owned());
            }
            texts.extend((!phrases.is_empty()).then(|| (finding.subject.clone(), phrases.join(" and "))));
        }
        // The steps of a fault wait for the new replicas, but can name only the nodes of the user's file.
        repaired.scenario.cluster = self.scenario.cluster.clone();
        repaired.limit_traffic(|subject| texts.contains_key(subject));
        (repaired, texts)
    }

    fn changes_for(&self, finding: &Finding) -> Vec<Change> {
        let (scenario, mut faults) =
            (&self.scenario, finding.faults.iter().map(|fault| &self.faults[*fault]));
        let (topic, scope) = match &finding.subject {
            Subject::Cluster => return vec![Change::Controllers(SAFE_REPLICAS)],
            Subject::Topic(name) => (name.as_str(), Scope::Topic(name.clone())),
            Subject::Group(_) => (GROUP_TOPIC, Scope::Nodes),
        };
        let old = replicas(scenario, topic).expect("the topic is declared or internal");
        let brokers = scenario.cluster.initial_brokers().len();
        let count = old.max(SAFE_REPLICAS).min(brokers);
        let mut changes = Vec::new();
        if topic == GROUP_TOPIC && old > brokers {
            // The topic cannot have been created, so the setting still counts.
            changes.push(scope.set("offsets.topic.replication.factor", count));
        } else if count > old || faults.clone().any(|fault| matches!(fault, Fault::RackDies { .. })) {
            changes.push(Change::Reassign { topic: topic.to_owned(), count });
        }
        if count > 1 && scope.number(scenario, MIN_ISR) >= Some(count) {
            changes.push(scope.set(MIN_ISR, count - 1));
        }
        let is_controller =
            |name: &str| scenario.cluster.nodes.iter().any(|it| it.name == name && it.controller);
        if faults
            .any(|it| matches!(it, Fault::NodeDies(node) | Fault::DiskIsLost(node) if is_controller(node)))
        {
            changes.push(Change::Controllers(SAFE_REPLICAS));
        }
        changes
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
}
