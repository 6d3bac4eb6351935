//! Scopes, which limit how long a change of a variable lasts.

use std::collections::{BTreeMap, BTreeSet};

use super::branches::Branch;
use super::functions::{Function, closing_brace};
use super::lexer::Command;
use super::{BYTES_PER_COMMAND, Reader};

/// Maximum length of a variable's value.
const MAX_VALUE: usize = 8 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// `{ … }`
    Group,
    Subshell,
    Function,
    /// A script that `source` reads.
    Sourced,
    /// A command with assignments before it.
    Command,
}

/// Whether programs get a variable.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Export {
    Certain,
    /// An undecided branch has exported or unset it.
    Conditional,
}

pub struct Scope {
    extent: Extent,
    /// The variables that end with it. In a subshell, all do.
    locals: BTreeSet<String>,
    /// The earlier state of those that have changed.
    saved: BTreeMap<String, Saved>,
    /// The functions that a subshell has replaced.
    hidden: BTreeMap<String, Function>,
    /// Whether `set -a` was on at its start.
    exported_all: bool,
}

struct Saved {
    value: Option<String>,
    export: Option<Export>,
}

impl Scope {
    /// Keeps a function until the end of this subshell.
    pub fn hide(&mut self, name: &str, function: Function) {
        self.hidden.entry(name.to_owned()).or_insert(function);
    }
}

impl Branch {
    pub fn is_scope_of(&self, extents: &[Extent]) -> bool {
        matches!(self, Branch::Scope(scope) if extents.contains(&scope.extent))
    }
}

impl Reader<'_> {
    /// Opens or closes a scope if the first of these commands is such a bracket.
    pub(super) fn follow_brackets(&mut self, commands: &[Command]) {
        let word = commands[0].words[0].as_str();
        let is_open =
            self.branches.last().is_some_and(|open| open.is_scope_of(&[Extent::Group, Extent::Subshell]));
        match word {
            "{" if closing_brace(commands).is_none_or(|end| !commands[end].is_forked) => {
                self.open_scope(Extent::Group)
            }
            "(" | "{" => self.open_scope(Extent::Subshell),
            ")" | "}" if is_open => self.close_branch(),
            _ => {}
        }
        // `(( … ))` is a test.
        self.may_have_failed |= word == ")" && commands.get(1).is_some_and(|next| next.words[0] == ")");
    }

    /// Evaluates something whose open branches end with it.
    pub(super) fn in_scope(&mut self, extent: Extent, evaluate: impl FnOnce(&mut Self)) {
        // `return` can insert a branch below this scope, so its index is not stable. Scopes are counted instead.
        let count = |reader: &Self| reader.branches.iter().filter(|it| it.is_scope_of(&[extent])).count();
        let outer = count(self);
        self.open_scope(extent);
        evaluate(self);
        let mut open = count(self);
        while open > outer {
            open -= usize::from(self.branches.last().is_some_and(|last| last.is_scope_of(&[extent])));
            self.close_branch();
        }
    }

    fn open_scope(&mut self, extent: Extent) {
        self.branches.push(Branch::Scope(Scope {
            extent,
            locals: BTreeSet::new(),
            saved: BTreeMap::new(),
            hidden: BTreeMap::new(),
            exported_all: self.exports_all,
        }));
    }

    pub(super) fn end_scope(&mut self, scope: Scope) {
        if scope.extent == Extent::Subshell {
            self.exports_all = scope.exported_all;
            self.functions.extend(scope.hidden);
        }
        for (name, saved) in scope.saved {
            match saved.export {
                Some(export) => self.exported.insert(name.clone(), export),
                None => self.exported.remove(&name),
            };
            match saved.value {
                Some(value) => self.variables.0.insert(name, value),
                None => self.variables.0.remove(&name),
            };
        }
    }

    /// Lets a variable end with the innermost scope of an extent. Returns false if none is open.
    pub(super) fn make_local(&mut self, extent: Extent, name: &str) -> bool {
        let innermost = self.branches.iter_mut().rfind(|branch| branch.is_scope_of(&[extent]));
        let Some(Branch::Scope(scope)) = innermost else { return false };
        scope.locals.insert(name.to_owned());
        true
    }

    pub(super) fn set(&mut self, name: &str, value: String) {
        self.charge(value.len() / BYTES_PER_COMMAND);
        if self.budget == 0 || self.variables.0.get(name) == Some(&value) {
            return;
        }
        self.before_change(name);
        let value = if value.len() > MAX_VALUE { "$(too long)".to_owned() } else { value };
        self.variables.0.insert(name.to_owned(), value);
    }

    pub(super) fn set_export(&mut self, name: &str, export: Option<Export>) {
        if self.budget == 0 || self.exported.get(name) == export.as_ref() {
            return;
        }
        self.before_change(name);
        match export {
            Some(export) => self.exported.insert(name.to_owned(), export),
            None => self.exported.remove(name),
        };
    }

    /// Records a variable's current state in the open branches, before it changes.
    fn before_change(&mut self, name: &str) {
        self.charge(1);
        let export = self.exported.get(name).copied();
        // An undecided branch passes its changes on to the next one when it ends.
        let mut is_noted = false;
        for branch in self.branches.iter_mut().rev() {
            match branch {
                Branch::Undecided { changed, .. } if !is_noted => {
                    changed.push((name.to_owned(), export));
                    is_noted = true;
                }
                Branch::Scope(scope) if scope.extent == Extent::Subshell || scope.locals.contains(name) => {
                    let saved = || Saved { value: self.variables.0.get(name).cloned(), export };
                    scope.saved.entry(name.to_owned()).or_insert_with(saved);
                    break;
                }
                _ => {}
            }
        }
    }
}
