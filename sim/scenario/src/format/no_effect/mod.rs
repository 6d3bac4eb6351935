//! Warns of the lines of a valid file that do nothing, whatever the seed.
//!
//! Such a line is harmless, so the file still runs. But its author believes that the run tests something which it does
//! not. What only a run can tell, such as a cut that drops no packet, is the runner's to report.

mod conditions;
mod settings;
mod steps;

use std::fmt::Display;

use wire::sorted::SortedSet;

use crate::Scenario;
use crate::syntax::lines::LineIndex;
use crate::syntax::tree::Tree;

struct Warnings<'a> {
    text: &'a str,
    /// Built for the first warning.
    lines: Option<LineIndex>,
    known: SortedSet<String>,
    list: Vec<String>,
}

/// `root` and `scenario` have their variant and overrides applied. `text` is the file.
pub(crate) fn warnings(root: &Tree, scenario: &Scenario, text: &str) -> Vec<String> {
    let mut warnings = Warnings { text, lines: None, known: SortedSet::new(), list: Vec::new() };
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
        let lines = self.lines.get_or_insert_with(|| LineIndex::new(self.text));
        let line = match place.span.start {
            0 => String::new(),
            offset => format!("line {}: ", lines.line(offset)),
        };

        let warning = format!("{line}\"{name}\" has no effect: {reason}");
        if self.known.insert(warning.clone()) {
            self.list.push(warning);
        }
    }
}

fn items<'t>(object: &'t Tree, key: &str) -> &'t [Tree] {
    object.field(key).map_or(&[], Tree::one_or_many)
}
