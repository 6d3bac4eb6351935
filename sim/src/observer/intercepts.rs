//! Counts and describes the hits of intercepts.

use world::intercept::Hit;

/// The number of hits of one intercept that appear in the timeline.
const MAX_HIT_ENTRIES: u64 = 20;

/// The intercepts of a run. The index of each is its [`RuleId`](world::intercept::RuleId).
#[derive(Clone, Debug, Default)]
pub struct Intercepts(pub(crate) Vec<Entry>);

#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub name: Option<String>,
    /// The requests that it selects, and what it does to them.
    pub requests: String,
    pub action: String,
    pub optional: bool,
    pub hits: u64,
}

impl Intercepts {
    /// Returns the hits of the latest intercept with this name.
    pub fn hits(&self, name: &str) -> Option<u64> {
        self.0.iter().rfind(|entry| entry.name.as_deref() == Some(name)).map(|entry| entry.hits)
    }

    /// Returns the name and the hits of each intercept, in the order of their steps.
    pub fn iter(&self) -> impl Iterator<Item = (Option<&str>, u64)> {
        self.0.iter().map(|entry| (entry.name.as_deref(), entry.hits))
    }

    /// Counts a hit. Returns its text for the timeline, unless the intercept has had too many.
    pub fn count(&mut self, hit: &Hit) -> Option<String> {
        let entry = self.0.get_mut(hit.rule.0 as usize)?;
        entry.hits += 1;
        let last = if entry.hits == MAX_HIT_ENTRIES { "; later hits are not shown" } else { "" };
        (entry.hits <= MAX_HIT_ENTRIES).then(|| entry.describe(hit) + last)
    }

    /// Returns the name of a hit's intercept, and the text of the hit.
    pub fn describe(&self, hit: &Hit) -> Option<(Option<&str>, String)> {
        self.0.get(hit.rule.0 as usize).map(|entry| (entry.name.as_deref(), entry.describe(hit)))
    }
}

impl Entry {
    fn describe(&self, hit: &Hit) -> String {
        let name = self.name.as_ref().map_or(String::new(), |name| format!(" by {name}"));
        format!("{} to broker {} intercepted{name}: {}", hit.api, hit.broker, self.action)
    }
}
