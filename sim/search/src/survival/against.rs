//! Compares the harms of a search with those of an earlier version of its file.
//!
//! The comparison is by kinds of faults, and not by plans: those differ as soon as a partition is added.
//!
//! The plan of a new harm also runs on the earlier version, with several seeds, so that a race that both versions have
//! is no regression. A new or stricter invariant is none either if the earlier version breaks it too. A step or a final
//! expectation that fails in both versions hides what follows it, and leaves the comparison undecided.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use scenario::fault::FaultKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::accepted::FindingId;
use super::answers::{CaseAnswers, HarmKey, is_part_of};
use crate::plans::{Harm, PlanSearch, Subject, Weight, list};

/// All that a later search needs to know of this one. `--json` has it, so the names of the fields are a stored format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Earlier {
    /// The file's name without its folder, if the sweep has several, and the variant and the values of `--matrix`.
    pub case: String,
    /// The options that choose the plans, and the number of faults up to which all were tried.
    pub options: String,
    pub complete_faults: Option<u32>,
    pub scenario: Value,
    has_racks: bool,
    subjects: BTreeSet<Subject>,
    harms: Vec<(Subject, Vec<KnownHarm>)>,
    /// The differences from the real cluster, and its defects.
    pub(super) caveats: Vec<FindingId>,
}

type KnownHarm = (Harm, Vec<FaultKind>);

impl Earlier {
    pub fn of(
        case: String,
        search: &PlanSearch,
        answers: &CaseAnswers,
        complete_faults: Option<u32>,
    ) -> Earlier {
        let mut harms: BTreeMap<Subject, BTreeSet<KnownHarm>> = BTreeMap::new();
        for (key, _) in answers.minimal_harms() {
            let own = harms.entry(key.subject.clone()).or_default();
            own.insert((key.damage.harm.clone(), key.kinds.clone()));
        }

        let source = &search.source;
        let of_default = source.default_topic.iter().filter_map(|default| default.defect.as_ref());
        let caveats = source.scenario.differences.iter().chain(&source.scenario.defects).chain(of_default);
        Earlier {
            case,
            options: search.options.identity(),
            complete_faults,
            scenario: source.document.clone(),
            has_racks: search.single_faults().iter().any(|aim| aim.kind == FaultKind::Rack),
            subjects: answers.subjects.clone(),
            harms: harms.into_iter().map(|(subject, all)| (subject, Vec::from_iter(all))).collect(),
            caveats: caveats.map(FindingId::of_caveat).collect(),
        }
    }

    pub fn has(&self, subject: &Subject) -> bool {
        self.subjects.contains(subject)
    }

    /// Returns the harms of a subject, each with the kinds of its faults.
    pub(super) fn harms_of(&self, subject: &Subject) -> &[KnownHarm] {
        let found = self.harms.binary_search_by(|(own, _)| own.cmp(subject));
        found.map_or(&[], |index| &self.harms[index].1)
    }

    /// Returns the kinds of the faults that have done a subject this harm, or a worse one.
    fn kinds_that_did<'a>(
        &'a self,
        subject: &Subject,
        harm: &'a Harm,
    ) -> impl Iterator<Item = &'a Vec<FaultKind>> {
        // The loss of the metadata takes every topic and group with it.
        let of_cluster = self.harms_of(&Subject::Cluster).iter().filter(|(known, _)| *known == Harm::Loss);
        let own = self.harms_of(subject).iter().filter(|(known, _)| covers(known, harm));
        own.chain(of_cluster).map(|(_, kinds)| kinds)
    }

    /// Returns true if a harm is new. `may_lose` says whether the scenario allows a new subject to lose messages, and so to
    /// be down. `document` is that of the search.
    pub(super) fn is_worse(&self, key: &HarmKey, may_lose: bool, document: &Value) -> bool {
        let harm = &key.damage.harm;
        // Two faults in a row add their outages up, by how much is a matter of chance.
        if matches!(harm, Harm::Outage | Harm::FailedSends) && key.kinds.len() > 1 {
            return false;
        }
        // Whether a power loss finds a single voter before its flush is chance too. Its outage shows what has got worse.
        if harm.is_unflushed_metadata() {
            return false;
        }
        // Naming the racks makes nothing worse that the power of one node could do before.
        let as_before = |kind: &FaultKind| {
            if *kind == FaultKind::Rack && !self.has_racks { FaultKind::PowerOff } else { *kind }
        };
        let mut own = Vec::from_iter(key.kinds.iter().map(as_before));
        own.sort();
        let had_it =
            |subject: &Subject| self.kinds_that_did(subject, harm).any(|kinds| is_part_of(kinds, &own));

        let is_allowed = key.damage.weight == Weight::Allowed;
        if self.has(&key.subject) {
            // A change that allows a harm means to. What was allowed before says nothing about a new way to it.
            let is_meant = is_allowed && allows(document, key) && !allows(&self.scenario, key);
            return !is_meant && !had_it(&key.subject);
        }
        let is_allowed = is_allowed || may_lose && key.damage.weight == Weight::Unchecked;

        let is_alike = |subject: &&Subject| discriminant(*subject) == discriminant(&key.subject);
        let mut old = Vec::from_iter(self.subjects.iter().filter(is_alike));
        if old.is_empty() {
            old.extend(self.subjects.iter().filter(|subject| **subject != Subject::Cluster));
        }
        let fewest =
            |subject: &&Subject| self.kinds_that_did(subject, harm).map(Vec::len).min().unwrap_or(usize::MAX);
        let best = old.iter().map(fewest).max();
        !is_allowed && !old.iter().any(|subject| Some(fewest(subject)) == best && had_it(subject))
    }
}

/// Returns true if an entry of `finally.violations` allows this harm to this subject.
fn allows(document: &Value, key: &HarmKey) -> bool {
    let Some(checker) = key.damage.harm.checker() else { return false };
    let is_own =
        |scope: &Value| matches!(&key.subject, Subject::Topic(name) | Subject::Group(name) if scope == name);
    let mut allowed = document.pointer("/finally/violations/allow").cloned().unwrap_or_default();
    list(&mut allowed)
        .iter()
        .any(|entry| entry == checker || entry["name"] == checker || is_own(&entry[checker]))
}

/// Returns true if `harm` is no worse than `known`. An outage that ends by itself is less than one that does not.
pub(super) fn covers(known: &Harm, harm: &Harm) -> bool {
    match harm {
        Harm::Outage | Harm::FailedSends => *known >= Harm::NeverWorks,
        Harm::Stop | Harm::NoRecovery => (&Harm::NeverWorks..=harm).contains(&known),
        _ => known == harm,
    }
}

#[cfg(test)]
mod tests {
    use FaultKind::*;

    use super::*;
    use crate::plans::Damage;

    fn topic(name: &str) -> Subject {
        Subject::Topic(name.to_owned())
    }

    /// `weak` stops for one kill, and `sound` for two.
    fn earlier() -> Earlier {
        Earlier {
            case: String::new(),
            options: String::new(),
            complete_faults: Some(2),
            scenario: Value::Null,
            has_racks: true,
            subjects: [Subject::Cluster, topic("sound"), topic("weak")].into(),
            harms: vec![
                (topic("sound"), vec![(Harm::Stop, vec![Kill, Kill]), (Harm::Outage, vec![Wipe])]),
                (topic("weak"), vec![(Harm::Stop, vec![Kill])]),
            ],
            caveats: Vec::new(),
        }
    }

    fn is_worse(name: &str, harm: Harm, kinds: &[FaultKind], is_allowed: bool) -> bool {
        let damage = Damage { harm, weight: Weight::Unchecked, exemption: None };
        earlier().is_worse(
            &HarmKey { subject: topic(name), damage, kinds: kinds.to_vec() },
            is_allowed,
            &Value::Null,
        )
    }

    #[test]
    fn an_old_topic_is_held_to_itself() {
        assert!(!is_worse("weak", Harm::Stop, &[Kill, Cut], false));
        assert!(!is_worse("weak", Harm::Outage, &[Kill], false));
        assert!(is_worse("weak", Harm::Stop, &[Rack], false));
        assert!(is_worse("weak", Harm::Loss, &[Kill], false));
        assert!(is_worse("sound", Harm::Stop, &[Kill], false));
        assert!(is_worse("sound", Harm::Stop, &[Wipe], false), "that outage ended by itself");
    }

    #[test]
    fn a_new_topic_is_held_to_the_best_unless_its_harm_is_allowed() {
        assert!(!is_worse("new", Harm::Stop, &[Kill, Kill], false));
        assert!(is_worse("new", Harm::Stop, &[Kill], false));
        assert!(!is_worse("new", Harm::Stop, &[Kill], true));
    }
}
