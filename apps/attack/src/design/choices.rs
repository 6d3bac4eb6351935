//! Defines the settings of a design, and builds its scenario.

use scenario::chapter::{FaultBudget, Requirement};
use scenario::fault::FaultKind;
use search::plans::SearchOptions;
use search::shrink::write;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{AttackError, TerminalRecipe};

pub(super) const TOPIC: &str = "orders";
pub(super) const PRODUCER: &str = "shop";
/// That of `highwater sweep --max-faults`. All students share it, so that one search marks all equal designs.
pub(super) const SEED: u64 = 1;

/// `page/src/attack/designs.ts` has the same number.
const RACKS: [&str; 3] = ["a", "b", "c"];
/// The controllers are in no rack, and their quorum survives any one fault, because the student cannot change them.
const CONTROLLERS: u32 = 3;
const FILE: &str = "design.json";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Design {
    pub brokers: u32,
    /// The brokers are dealt out to the racks in turn.
    pub racks: u32,
    /// The replication factor. The replicas are assigned to the brokers with the lowest ids.
    pub replicas: u32,
    pub min_isr: u32,
    pub acks: Acks,
    /// True if unclean elections are on.
    pub unclean: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Acks {
    #[serde(rename = "all")]
    All,
    #[serde(rename = "1")]
    Leader,
    #[serde(rename = "0")]
    None,
}

/// A student's answer to one requirement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DesignAnswer {
    /// The claim that no design meets it.
    None,
    #[serde(untagged)]
    Design(Design),
}

impl Design {
    /// Returns all designs with up to that many brokers, the smallest first.
    pub fn all(max_brokers: u32) -> Vec<Design> {
        let mut all = Vec::new();
        for brokers in 1..=max_brokers {
            for racks in (1..=max_racks(brokers)).rev() {
                let copies =
                    (1..=brokers).flat_map(|replicas| (1..=replicas).map(move |min| (replicas, min)));
                for (replicas, min_isr) in copies {
                    for acks in [Acks::All, Acks::Leader, Acks::None] {
                        let design = |unclean| Design { brokers, racks, replicas, min_isr, acks, unclean };
                        all.extend([false, true].map(design));
                    }
                }
            }
        }
        all
    }

    /// Returns designs of which one meets a requirement if any design with up to that many brokers does.
    ///
    /// A broker without a replica adds no copy, and racks matter only if one can fail.
    pub(super) fn candidates(requirement: &Requirement, max_brokers: u32) -> Vec<Design> {
        let budgets = [&requirement.no_loss, &requirement.no_outage];
        let can_rack_fail = budgets.iter().any(|budget| budget.kinds.contains(&FaultKind::Rack));

        let mut all = Design::all(max_brokers);
        all.retain(|design| design.replicas == design.brokers && (can_rack_fail || design.racks == 1));
        all
    }

    /// Refuses what the form does not offer.
    pub fn check(&self, requirement: &Requirement) -> Result<(), AttackError> {
        let limits = [
            ("brokers", self.brokers, requirement.max_brokers),
            ("racks", self.racks, max_racks(self.brokers)),
            ("replicas", self.replicas, self.brokers),
            ("min_isr", self.min_isr, self.replicas),
        ];
        match limits.into_iter().find(|(_, count, max)| !(1..=*max).contains(count)) {
            Some((key, count, max)) => {
                Err(AttackError::Invalid(format!("found {count} in \"{key}\", expected 1 to {max}")))
            }
            None => Ok(()),
        }
    }

    /// Returns the scenario of this cluster at work, without faults.
    pub fn document(&self) -> Value {
        let rack = |id: u32| json!({ "rack": RACKS[((id - 1) % self.racks) as usize] });
        let brokers = Map::from_iter((1..=self.brokers).map(|id| (id.to_string(), rack(id))));
        let replicas = Vec::from_iter(1..=self.replicas);

        json!({
            "title": "A design",
            "cluster": { "brokers": brokers, "controllers": CONTROLLERS, "network": { "latency": "1ms..2ms" } },
            "topics": [{
                "name": TOPIC,
                "assignment": [replicas],
                "config": { "min.insync.replicas": self.min_isr, "unclean.leader.election.enable": self.unclean },
            }],
            "clients": {
                PRODUCER: { "producer": { "topic": TOPIC, "rate": "0.5/s", "config": { "acks": self.acks } } },
            },
            "steps": [{ "wait": "5s" }],
        })
    }

    /// Returns the two sweeps that attack this design in a terminal.
    pub fn recipe(&self, requirement: &Requirement) -> TerminalRecipe {
        let max_outage = requirement.max_outage.to_string();
        let mut document = self.document();
        let bounded = json!({
            "expect": [{ "client": PRODUCER, "longest_outage": max_outage }],
            "violations": { "allow": ["lost-write"] },
        });
        document["variants"] = json!({ "loss": {}, "outage": { "finally": bounded } });

        let sweep = |variant: &str, budget: &FaultBudget| {
            let kinds = Vec::from_iter(budget.kinds.iter().map(|kind| kind.name())).join(",");
            format!(
                "highwater sweep {FILE} --variant {variant} --max-faults {} --faults {kinds}",
                budget.max_faults
            )
        };
        let mut commands = vec![sweep("loss", &requirement.no_loss), sweep("outage", &requirement.no_outage)];
        if requirement.max_outage != SearchOptions::DEFAULT_MAX_OUTAGE {
            commands[1] += &format!(" --max-outage {max_outage}");
        }
        TerminalRecipe { file: FILE, text: write::text(&document), commands }
    }
}

fn max_racks(brokers: u32) -> u32 {
    brokers.min(RACKS.len() as u32)
}
