//! Warns of the lines of a valid file that do nothing, whatever the seed.
//!
//! Such a line is harmless, so the file still runs. But its author believes that the run tests something which it does
//! not. What only a run can tell, such as a cut that drops no packet, is the runner's to report.

mod conditions;
mod settings;
mod steps;

use std::fmt::Display;

use crate::Scenario;
use crate::syntax::tree::Tree;

struct Warnings<'a> {
    text: &'a str,
    list: Vec<String>,
}

/// `root` and `scenario` have their variant and overrides applied. `text` is the file.
pub(crate) fn warnings(root: &Tree, scenario: &Scenario, text: &str) -> Vec<String> {
    let mut warnings = Warnings { text, list: Vec::new() };
    settings::check(root, scenario, &mut warnings);
    steps::check(root, scenario, &mut warnings);
    warnings.list
}

impl Warnings<'_> {
    /// Warns of a key, if the object exists and has it.
    fn of_key(&mut self, object: Option<&Tree>, key: &str, reason: impl Display) {
        if let Some(value) = object.and_then(|object| object.field(key)) {
            self.add(value, key, reason);
        }
    }

    fn add(&mut self, place: &Tree, name: &str, reason: impl Display) {
        // A value from `--set` has no place in the file.
        let before = self.text.get(..place.span.start).filter(|before| !before.is_empty());
        let line =
            before.map_or(String::new(), |before| format!("line {}: ", before.matches('\n').count() + 1));

        let warning = format!("{line}\"{name}\" has no effect: {reason}");
        if !self.list.contains(&warning) {
            self.list.push(warning);
        }
    }
}

fn items<'t>(object: &'t Tree, key: &str) -> &'t [Tree] {
    object.field(key).map_or(&[], Tree::one_or_many)
}
