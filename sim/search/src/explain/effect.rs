//! Decides whether the trial of a remedy has prevented a finding.

use std::collections::BTreeMap;

use account::{RunReport, ViolationReport};
use scenario::{ClientKind, Scenario};

/// Returns true if the violations of a finding are gone, no other has appeared, and the clients have made similar progress.
pub(crate) fn prevents(
    scenario: &Scenario,
    finding: &[ViolationReport],
    original: &RunReport,
    trial: &RunReport,
) -> bool {
    let is_same = |a: &ViolationReport, b: &ViolationReport| (&a.name, &a.subject) == (&b.name, &b.subject);
    // Any change shifts the timing, and with it the partition that a fault hits. The reason must be the same, though:
    // offsets that go back with a loss are no precedent for messages that a retry reorders.
    let is_alike = |a: &ViolationReport, b: &ViolationReport| {
        (&a.name, &a.reason) == (&b.name, &b.reason) && topic_or_subject(a) == topic_or_subject(b)
    };
    let is_of_other_finding = |found: &ViolationReport| {
        let mut precedents = original.violations.iter().filter(|known| is_alike(known, found));
        if finding.iter().any(|own| is_alike(own, found)) {
            precedents.any(|known| is_same(known, found))
        } else {
            precedents.next().is_some()
        }
    };
    let is_gone = |own: &ViolationReport| {
        crate::proof::symptom::is_measured(own, trial) && !trial.violations.iter().any(|it| is_same(it, own))
    };

    let after = progress(scenario, trial);
    let is_half = |(key, before): (&String, &(u64, u64))| {
        after.get(key).is_some_and(|after| 2 * after.0 >= before.0 && 2 * after.1 >= before.1)
    };
    finding.iter().all(is_gone)
        && trial.violations.iter().all(is_of_other_finding)
        && progress(scenario, original).iter().all(is_half)
}

fn topic_or_subject(violation: &ViolationReport) -> &str {
    let partition = violation.subject.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok());
    partition.filter(|_| violation.invariant().is_none()).map_or(&violation.subject, |(topic, _)| topic)
}

/// Returns the messages that each client, or each group as a whole, has written and received. Acknowledged messages
/// that were lost do not count.
fn progress(scenario: &Scenario, report: &RunReport) -> BTreeMap<String, (u64, u64)> {
    let mut done: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for (name, client) in &report.clients {
        let key = match scenario.clients.iter().find(|client| client.name == *name).map(|client| &client.kind)
        {
            Some(
                ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. },
            ) => {
                format!("group {group}")
            }
            _ => name.clone(),
        };
        let sum = done.entry(key).or_default();
        sum.0 += client.acked.saturating_sub(client.lost);
        sum.1 += client.received;
    }
    done
}
