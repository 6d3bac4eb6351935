//! Error recovery: finds the other errors of a scenario that has one.
//!
//! The readers stop at their first error, which keeps them simple and valid files fast. Recovery works on a copy of the
//! tree, in two passes:
//!
//! 1. [`shape`] reports all that is wrong regardless of context (keys, types and settings), and repairs or removes it.
//! 2. The readers run again and again, and each value that they reject is removed.
//!
//! A removal can cause errors that the file does not have. [`Damage`] recognises them, and they are not reported. In
//! doubt an error is left for the user's next attempt.

mod damage;
mod shape;

use crate::Implementation;
use crate::diagnostic::Diagnostic;
use crate::format::build::Timing;
use crate::format::{SCENARIO, overrides};
use crate::syntax::tree::Tree;
use damage::Damage;

/// The largest number of errors that is reported.
pub const MAX_ERRORS: usize = 20;
/// Bounds the work, since each round reads the whole scenario.
const MAX_ROUNDS: usize = 200;

/// Reads a tree as a variant, and returns its warnings or its first error.
pub(crate) type Reader<'a> = &'a dyn Fn(&Tree, Option<&str>, Timing) -> Result<Vec<String>, Diagnostic>;

/// The errors of a file.
#[derive(Default)]
pub(crate) struct Errors {
    /// In file order, and not empty.
    pub list: Vec<Diagnostic>,
    pub warnings: Vec<String>,
    /// True if the search ended at one of its limits.
    pub is_cut_short: bool,
    rounds: usize,
}

impl Errors {
    pub fn one(error: Diagnostic) -> Errors {
        Errors { list: vec![error], ..Errors::default() }
    }

    /// Returns `first`, the error with which the readers have rejected `original`, and all independent ones.
    pub fn all(
        original: &Tree,
        first: Diagnostic,
        implementation: Implementation,
        read: Reader<'_>,
    ) -> Errors {
        let (mut errors, mut damage, mut root) = (Errors::one(first), Damage::default(), original.clone());
        if shape::repair(&SCENARIO, &mut root, implementation, &mut errors, &mut damage) {
            errors.read_repeatedly(root.clone(), None, damage.clone(), read);
            for variant in root.field("variants").map_or(&[][..], Tree::entries) {
                if errors.is_cut_short {
                    break;
                }
                let (mut changed, mut damage) = (root.clone(), damage.clone());
                if let Err(error) = overrides::apply_variant(&mut changed, &variant.value) {
                    // The pointer may lead to a value that was removed.
                    let in_original = overrides::apply_variant(&mut original.clone(), &variant.value);
                    if in_original.as_ref() == Err(&error) && !damage.has_unknown_section {
                        errors.add(error);
                    }
                } else if !damage.has_shifted_list
                    && shape::repair(&SCENARIO, &mut changed, implementation, &mut errors, &mut damage)
                {
                    errors.read_repeatedly(changed, Some(&variant.key), damage, read);
                }
            }
        }
        errors.list.sort_by_key(|error| error.span.start);
        errors
    }

    fn read_repeatedly(
        &mut self,
        mut root: Tree,
        variant: Option<&str>,
        mut damage: Damage,
        read: Reader<'_>,
    ) {
        // The values of a variant are now in their places, and must be found there.
        root.remove("variants");
        while !self.is_cut_short && !damage.has_lost_nodes {
            self.rounds += 1;
            self.is_cut_short = self.rounds == MAX_ROUNDS;
            let timing = if damage.has_changed_timing { Timing::Unchecked } else { Timing::Checked };
            if damage.has_removals() {
                // Its pointers may lead elsewhere now.
                root.remove("swarm");
            }
            match SCENARIO.check(&root).and_then(|()| read(&root, variant, timing)) {
                Ok(warnings) if variant.is_none() => {
                    self.warnings = damage.reliable_warnings(warnings);
                    return;
                }
                Ok(_) => return,
                Err(error) => {
                    let offset = error.span.start;
                    if !damage.explains(&root, offset) {
                        self.add(error);
                    }
                    if !damage.remove(&mut root, offset) {
                        return;
                    }
                }
            }
        }
    }

    fn add(&mut self, error: Diagnostic) {
        // An object can lack several keys, and these errors all point at its opening brace.
        if self.list.iter().any(|known| known.span == error.span && known.text == error.text) {
            return;
        }
        if self.list.len() == MAX_ERRORS {
            self.is_cut_short = true;
        } else {
            self.list.push(error);
        }
    }
}
