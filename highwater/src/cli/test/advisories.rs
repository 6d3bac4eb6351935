//! The lines of a test's report about failures that may be right by design.

use serde_json::{Value, json};
use service_test::results::advisory::Advisory;

use super::paragraphs::{first_sentence, hanging};
use super::summary::Summary;

impl Summary<'_> {
    /// Returns the seed, the fault and the whole text of each advisory.
    pub fn advisories(&self) -> impl Iterator<Item = (u64, &str, String)> {
        self.results.advisories.values().map(|(seed, advisory)| {
            let text = format!("{}: {}\n{}", advisory.limit, advisory.reason, choices(advisory));
            (*seed, advisory.fault.as_str(), text)
        })
    }

    pub fn advisory_paragraphs(&self, is_verbose: bool) -> String {
        let mut text = String::new();
        for (seed, advisory) in self.results.advisories.values() {
            let reason = if is_verbose { advisory.reason.as_str() } else { first_sentence(&advisory.reason) };
            text += &hanging(&format!("advisory, {}: ", advisory.fault), reason);
            text += &hanging("  ", &choices(advisory));

            match self.results.saved.get(seed).filter(|_| is_verbose) {
                Some(saved) => text += &(self.origin(saved) + &self.next_steps(saved)),
                None if is_verbose => text += &self.how_to_accept(&advisory.entries),
                None => text.extend(self.reproduce(*seed).map(|command| format!("  {command}\n"))),
            }
        }
        if text.is_empty() { text } else { text + "\n" }
    }

    pub fn advisories_json(&self) -> Value {
        let to_json = |(seed, advisory): &(u64, Advisory)| {
            json!({
                "fault": advisory.fault,
                "limit": advisory.limit,
                "reason": advisory.reason,
                "seed": seed,
                "reproduce": self.reproduce(*seed),
                "entries": advisory.entries,
            })
        };
        self.results.advisories.values().map(to_json).collect()
    }
}

fn choices(advisory: &Advisory) -> String {
    format!("{} makes this a failure; --skip {} leaves it out.", advisory.required_by, advisory.fault)
}
