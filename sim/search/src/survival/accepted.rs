//! The entries of searches and audits in the file of accepted findings.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use scenario::Caveat;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::accepted_file::{self, EntryOwner, EntryPlace};

/// The name of a difference or a defect that has none in its scenario. It is about its own text.
pub const UNNAMED: &str = "unnamed";

/// The identity of a finding or a difference. Lines, seeds and Highwater's wording are no part of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingId {
    pub name: String,
    /// The topics, settings or files; empty if it concerns the whole cluster.
    pub about: BTreeSet<String>,
}

impl FindingId {
    pub fn new(name: &str, about: Option<&str>) -> FindingId {
        FindingId { name: name.to_owned(), about: about.map(str::to_owned).into_iter().collect() }
    }

    pub fn of_caveat(caveat: &Caveat) -> FindingId {
        match &caveat.name {
            Some(name) => FindingId { name: name.clone(), about: caveat.about.iter().cloned().collect() },
            None => FindingId::new(UNNAMED, Some(&caveat.text)),
        }
    }
}

/// An accepted finding or difference. Whatever it leaves out matches anything.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditEntry {
    #[serde(rename = "audit")]
    pub name: String,
    pub about: Option<BTreeSet<String>>,
    cluster: Option<String>,
    pub reason: String,
    #[serde(skip)]
    pub place: EntryPlace,
}

/// The accepted entries for one cluster.
#[derive(Clone, Debug, Default)]
pub struct AcceptedEntries {
    pub(super) file: String,
    cluster: String,
    pub(super) entries: Vec<AuditEntry>,
    /// The other clusters that entries name.
    pub(super) other_clusters: BTreeSet<String>,
}

impl AcceptedEntries {
    /// Reads the entries for a cluster, each of which must have one of the `names`. An error is a complete message.
    pub fn read(path: &Path, cluster: String, names: &[&str]) -> Result<AcceptedEntries, String> {
        let is_own = |entry: &AuditEntry| entry.cluster.as_ref().is_none_or(|name| *name == cluster);
        let convert = |mut value: Value, place: EntryPlace| -> Result<AuditEntry, String> {
            // As in a scenario, a single string is accepted in place of a list.
            if let Some(one) = value.get_mut("about").filter(|it| it.is_string()) {
                *one = json!([one.take()]);
            }
            let entry: AuditEntry = serde_json::from_value(value).map_err(|error| error.to_string())?;
            if is_own(&entry) && !names.contains(&entry.name.as_str()) {
                return Err(format!(
                    "found the name {:?}, expected one that an audit or a search prints, such as \"one-replica\"",
                    entry.name
                ));
            }
            if entry.about.as_ref().is_some_and(BTreeSet::is_empty) {
                return Err(
                    "\"about\" is empty; remove the entry, or this key to accept all of its kind".to_owned()
                );
            }
            Ok(AuditEntry { place, ..entry })
        };

        let all = accepted_file::read(path, EntryOwner::Audit, convert)?;
        let (entries, others): (Vec<AuditEntry>, Vec<AuditEntry>) = all.into_iter().partition(is_own);
        let other_clusters = others.into_iter().filter_map(|entry| entry.cluster).collect();
        Ok(AcceptedEntries { file: path.display().to_string(), cluster, entries, other_clusters })
    }

    /// Returns the team's reasons, if the entries accept everything that `id` is about.
    pub(super) fn reason_for(&self, id: &FindingId) -> Option<String> {
        if id.about.is_empty() {
            return self.find(&id.name, None).map(|entry| entry.reason.clone());
        }
        let reasons =
            id.about.iter().map(|word| self.find(&id.name, Some(word)).map(|entry| entry.reason.as_str()));
        Some(Vec::from_iter(reasons.collect::<Option<BTreeSet<&str>>>()?).join(" "))
    }

    fn find(&self, name: &str, word: Option<&String>) -> Option<&AuditEntry> {
        let has_word = |about: &BTreeSet<String>| word.is_some_and(|word| about.contains(word));
        self.entries.iter().find(|entry| entry.name == name && entry.about.as_ref().is_none_or(has_word))
    }

    /// Returns the entry for what is not yet accepted of `id`, on one line and without a reason.
    pub(super) fn suggest(&self, id: &FindingId) -> String {
        let about = Vec::from_iter(id.about.iter().filter(|word| self.find(&id.name, Some(*word)).is_none()));
        let mut keys = vec![format!("\"audit\": {}", json!(id.name))];
        keys.extend((!about.is_empty()).then(|| format!("\"about\": {}", json!(about))));
        keys.push(format!("\"cluster\": {}", json!(self.cluster)));
        format!("{{ {}, \"reason\": \"\" }}", keys.join(", "))
    }

    /// Returns how much of each entry is among the things that have occurred.
    pub(super) fn usage<'a>(&self, occurred: impl Iterator<Item = &'a FindingId>) -> Vec<EntryUsage> {
        let mut words_of: BTreeMap<&str, BTreeSet<&String>> = BTreeMap::new();
        for id in occurred {
            words_of.entry(&id.name).or_default().extend(&id.about);
        }

        let usage = |entry: &AuditEntry| {
            let Some(words) = words_of.get(entry.name.as_str()) else { return EntryUsage::Gone };
            let gone =
                Vec::from_iter(entry.about.iter().flatten().filter(|word| !words.contains(word)).cloned());
            match &entry.about {
                Some(about) if about.len() == gone.len() => EntryUsage::Gone,
                _ => EntryUsage::Occurred { gone },
            }
        };
        self.entries.iter().map(usage).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryUsage {
    /// `gone` are those words of its `about` that have not occurred.
    Occurred {
        gone: Vec<String>,
    },
    Gone,
    /// It has not occurred, but runs are missing.
    Untried,
}
