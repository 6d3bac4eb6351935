//! The lines of the user's files that a remedy changes.

use std::collections::BTreeMap;
use std::fmt;

use scenario::origin::{Item, Origin};
use serde::Serialize;

/// Finds an item in the audited files.
pub type Origins<'a> = &'a dyn Fn(&Item) -> Vec<Origin>;

/// The value that an item should get.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NewValue {
    Text(String),
    /// A number of nodes. One pool of several gets all that are missing.
    Count {
        old: usize,
        new: usize,
    },
    Persistent,
}

/// One key that gets a new value, on one or more lines of a file. The names of the fields are those of `--json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Edit {
    pub file: String,
    /// Empty if the file has no lines, as the address of a running cluster.
    pub lines: Vec<usize>,
    pub key: String,
    /// `None` if the key must be added.
    pub old: Option<String>,
    pub new: String,
}

/// Returns the edits for new values, without those that would change nothing.
pub fn resolve(values: &[(Item, NewValue)], origins: Origins<'_>) -> Vec<Edit> {
    let mut all: Vec<Edit> = Vec::new();
    let mut indexes = BTreeMap::new();
    for (item, value) in values {
        let limit = if matches!(value, NewValue::Count { .. }) { 1 } else { usize::MAX };
        for origin in origins(item).into_iter().take(limit) {
            let (new, Origin { file, line, key, value: old }) = (value.at(&origin), origin);
            // The zones are changed together, whatever each is now.
            let old = if *item == Item::Zones { Some("unevenly filled zones".to_owned()) } else { old };
            if old.as_ref() == Some(&new) {
                continue;
            }

            let index =
                *indexes.entry((file.clone(), key.clone(), old.clone(), new.clone())).or_insert(all.len());
            if index == all.len() {
                all.push(Edit { file, lines: Vec::new(), key, old, new });
            }
            all[index].lines.extend((line > 0).then_some(line));
        }
    }

    for edit in &mut all {
        edit.lines.sort_unstable();
        edit.lines.dedup();
    }
    all
}

impl NewValue {
    pub fn text(value: impl ToString) -> NewValue {
        NewValue::Text(value.to_string())
    }

    fn at(&self, origin: &Origin) -> String {
        match self {
            NewValue::Text(text) => text.clone(),
            NewValue::Count { old, new } => {
                let own: usize = origin.value.as_ref().and_then(|value| value.parse().ok()).unwrap_or(*old);
                // The file has more than the cluster if `--set` has lowered the number.
                (own.min(*old) + new - old).to_string()
            }
            NewValue::Persistent => match (origin.key.as_str(), origin.value.as_deref()) {
                ("storage", _) => "persistent",
                (_, Some("ephemeral")) => "persistent-claim",
                (key, _) if key.ends_with(".enabled") => "true",
                _ => "a persistent volume claim",
            }
            .to_owned(),
        }
    }
}

impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// The most lines that are named.
        const MAX_LINES: usize = 6;
        f.write_str(&self.file)?;
        for (index, line) in self.lines.iter().take(MAX_LINES).enumerate() {
            write!(f, "{}{line}", if index == 0 { ':' } else { ',' })?;
        }
        if self.lines.len() > MAX_LINES {
            write!(f, " and {} more", self.lines.len() - MAX_LINES)?;
        }
        // A key that is described in words, such as "the number of brokers", cannot be added.
        match self.old.is_none() && !self.key.starts_with("the ") {
            true => write!(f, ": add {} with the value {}", self.key, self.new),
            false => write!(f, ": set {} to {}", self.key, self.new),
        }
    }
}
