//! Proposes remedies for findings, outages and audits. One is reported only after the same seed has run with it.
//!
//! Every remedy is a list of [`Change`]s, and a change is something that the operator of an existing Apache Kafka
//! cluster can do: it names its value, differs from what is in effect, and says how it is done if no setting does it.
//! Each has a risk. Leaving out a step is no change of this kind: that experiment belongs to a proof.

mod change;
pub mod finding;
mod named;
mod nodes;
pub mod outage;
mod settings;

use scenario::Scenario;

use crate::trial::Remedy;
pub use change::{Applied, Change, Scope, replicas, replication_setting};
pub(crate) use named::client_of;

/// The number of replicas or voters with which the loss of one leaves a spare one.
pub const SAFE_REPLICAS: usize = 3;
pub const MIN_ISR: &str = "min.insync.replicas";

/// Applies changes and their companions to a copy of a scenario. Returns `None` if all are in effect already.
fn remedy(scenario: &Scenario, changes: &[Change]) -> Option<Remedy> {
    let with_companions =
        |change: &Change| change.clone().with(change.row().map_or(&[], |row| row.companions), scenario);
    let all: Vec<Change> = changes.iter().flat_map(with_companions).collect();
    applied(scenario, &all, risks(scenario, changes))
}

/// Applies exactly these changes to a copy of a scenario.
fn applied(scenario: &Scenario, changes: &[Change], risks: Vec<&'static str>) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let applied: Vec<Applied> = changes.iter().filter_map(|change| change.apply(&mut scenario)).collect();
    if applied.is_empty() {
        return None;
    }

    let phrase = |alike: &[Applied]| {
        let values: Vec<&str> = alike.iter().map(|it| it.new.as_str()).collect();
        format!("{}{}{}", values.join(" and "), alike[0].place, alike[0].method)
    };
    let phrases: Vec<String> =
        applied.chunk_by(|a, b| a.place == b.place && a.method == b.method).map(phrase).collect();
    let settings = applied.iter().map(|it| format!("{}: {}", it.subject, it.new)).collect();
    Some(Remedy {
        text: format!("with {}", phrases.join(" and ")),
        settings,
        risk: join_risks(&risks),
        scenario,
    })
}

/// Returns the risks of those changes that have an effect.
pub fn risks(scenario: &Scenario, changes: &[Change]) -> Vec<&'static str> {
    let mut scenario = scenario.clone();
    changes.iter().filter(|change| change.apply(&mut scenario).is_some()).filter_map(Change::risk).collect()
}

/// Names each risk once.
pub fn join_risks(risks: &[&str]) -> Option<String> {
    let mut distinct: Vec<&str> = Vec::new();
    for risk in risks {
        if !distinct.contains(risk) {
            distinct.push(risk);
        }
    }
    (!distinct.is_empty()).then(|| distinct.join("; "))
}
