//! The numbers of a run's JSON report, under the keys of the judge.

use std::collections::BTreeMap;

use serde_json::Value;

use super::generator::{INPUT, MIRROR};
use super::truth::Key;

/// `None` is the `null` of a number that the report does not know.
#[derive(Default)]
pub struct Reported(pub BTreeMap<Key, Option<u64>>);

impl Reported {
    pub fn of(report: &Value) -> Reported {
        let mut reported = Reported::default();
        let ledger = &report["ledger"];
        reported.add_balance("total", ledger);
        for account in list(&ledger["accounts"]) {
            reported.add_balance(
                &format!("{} to {}", name(&account["producer"]), name(&account["topic"])),
                account,
            );
        }
        for entry in list(&ledger["missed"]) {
            reported.add("ledger.missed", &reader(entry), &entry["records"]);
        }
        for entry in list(&ledger["unread"]) {
            // Both are below the group's offset.
            let reason = name(&entry["reason"]).replace("before_start", "skipped");
            reported.add(&format!("ledger.unread.{reason}"), &reader(entry), &entry["records"]);
        }

        for (client, numbers) in fields(&report["clients"]).filter(|(client, _)| *client != MIRROR) {
            reported.add("clients.duplicated", client, &numbers["duplicated"]);
        }
        for (group, numbers) in fields(&report["groups"]) {
            for number in ["processed", "reprocessed", "missed"] {
                reported.add(&format!("group.{number}"), without_cluster(group), &numbers[number]);
            }
        }
        for numbers in list(&report["mirrors"]).iter().filter(|it| it["topic"] == INPUT) {
            for number in ["copied", "duplicated", "missing", "missed", "behind"] {
                reported.add(&format!("mirror.{number}"), MIRROR, &numbers[number]);
            }
        }
        reported
    }

    /// Returns a number. The report omits a 0, and all numbers of a group that has no coordinator.
    pub fn number(&self, kind: &str, subject: &str) -> Option<u64> {
        let omitted = (!kind.starts_with("group.")).then_some(0);
        self.0.get(&(kind.to_owned(), subject.to_owned())).copied().unwrap_or(omitted)
    }

    fn add_balance(&mut self, subject: &str, balance: &Value) {
        for state in ["acknowledged", "present", "lost"] {
            self.add(&format!("ledger.{state}"), subject, &balance[state]);
        }
        for (reason, count) in fields(&balance["removed"]) {
            self.add(&format!("ledger.removed.{reason}"), subject, count);
        }
        for (_, count) in fields(&balance["unchecked"]) {
            self.add("ledger.unchecked", subject, count);
        }
    }

    fn add(&mut self, kind: &str, subject: &str, count: &Value) {
        let sum = self.0.entry((kind.to_owned(), subject.to_owned())).or_insert(Some(0));
        *sum = sum.zip(count.as_u64()).map(|(sum, count)| sum + count);
    }
}

fn reader(entry: &Value) -> String {
    format!("{} {} of {}", name(&entry["kind"]), name(&entry["reader"]), name(&entry["topic"]))
}

fn name(value: &Value) -> &str {
    without_cluster(value.as_str().unwrap())
}

/// No name occurs in both clusters of a drawn scenario.
fn without_cluster(name: &str) -> &str {
    name.split_once('/').map_or(name, |(_, name)| name)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().unwrap().iter()
}
