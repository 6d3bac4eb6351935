//! Assignments, and the scopes that limit how long they last.

use std::collections::{BTreeMap, BTreeSet};

use super::branches::Branch;
use super::functions::{Function, closing_brace};
use super::lexer::{Command, before_redirections, unmarked};
use super::start::is_image_variable;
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
        // A `return` inserts a branch further out, so the number of branches would not tell where this scope is.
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

    /// Evaluates the commands that change the shell itself, and passes any other to `run`.
    pub(super) fn assign(&mut self, words: &[String], run: impl FnOnce(&mut Self, &[String])) {
        let (keyword, arguments) = (words[0].as_str(), &words[1..]);
        words.iter().for_each(|word| self.assign_default(unmarked(word)));
        match keyword {
            "unset" => arguments.iter().for_each(|name| self.unset(name)),
            "export" | "local" | "readonly" | "declare" | "typeset" => self.declare(keyword, arguments),
            "set" => self.set_options(arguments),
            "shift" => self.shift(arguments.first().map_or(Some(1), |count| count.parse().ok())),
            "return" => self.leave(),
            _ => self.assign_before_command(words, run),
        }
    }

    fn assign_before_command(&mut self, words: &[String], run: impl FnOnce(&mut Self, &[String])) {
        let is_wrapper = |word: &str| ["env", "exec"].contains(&word);
        let is_unset = |index: usize| index > 0 && words[index - 1] == "-u";
        let is_prefix = |(index, word): &(usize, &String)| {
            let is_option = is_wrapper(&words[0]) && (word.starts_with('-') || is_unset(*index));
            assignment(word).is_some() || is_wrapper(word) || is_option
        };
        let (prefix, rest) = words.split_at(words.iter().enumerate().take_while(is_prefix).count());
        let has_program = !before_redirections(rest).is_empty();
        if !has_program || prefix.is_empty() {
            prefix.iter().for_each(|word| self.evaluate_assignment(word));
            return run(self, rest);
        }
        self.in_scope(Extent::Command, |reader| {
            for (index, word) in prefix.iter().enumerate() {
                match assignment(word) {
                    Some((name, text)) => reader.set_for_command(name, reader.variables.expand_known(text)),
                    None if is_unset(index) => reader.set_for_command(word, String::new()),
                    None if word == "-i" && reader.budget > 0 => {
                        reader.charge(reader.exported.len());
                        let names = Vec::from_iter(
                            reader.exported.keys().filter(|it| is_image_variable(it)).cloned(),
                        );
                        names.iter().for_each(|name| reader.set_for_command(name, String::new()));
                    }
                    None => {}
                }
            }
            run(reader, rest);
        });
    }

    fn set_for_command(&mut self, name: &str, value: String) {
        self.make_local(Extent::Command, name);
        self.set(name, value);
        self.export(name);
    }

    /// Evaluates `${NAME:=DEFAULT}`.
    fn assign_default(&mut self, word: &str) {
        let parts = word.strip_prefix("${").and_then(|inner| inner.split_once(":="));
        if let Some((name, _)) = parts.filter(|(name, _)| is_name(name)) {
            self.set(name, self.variables.expand_known(word));
        }
    }

    fn set_options(&mut self, words: &[String]) {
        for (index, word) in words.iter().enumerate() {
            let is_named = words.get(index + 1).is_some_and(|next| next == "allexport");
            match word.starts_with(['-', '+']) {
                _ if word == "--" => return self.forget_arguments(),
                true if is_named || word.contains('a') => self.exports_all = word.starts_with('-'),
                _ => {}
            }
        }
    }

    fn declare(&mut self, keyword: &str, words: &[String]) {
        let has_option =
            |letter: char| words.iter().any(|word| word.starts_with('-') && word.contains(letter));
        let is_local = keyword == "local" || ["declare", "typeset"].contains(&keyword) && !has_option('g');
        let exports = keyword == "export" || has_option('x');
        for written in words.iter().filter(|word| !word.starts_with('-')).take(self.budget) {
            self.charge(usize::from(written.contains('$')));
            let word = if assignment(written).is_some() {
                written
            } else {
                &self.variables.expand_known(unmarked(written))
            };
            let name = assignment(word).map_or(word.as_str(), |(name, _)| name);
            if name.split('=').next().is_some_and(|name| name.contains('$')) {
                let reason =
                    "the names of its variables are known only at run time; add their settings to \"config\"";
                self.inventory.remarks.difference(&self.passage.start, keyword, reason);
            }
            if is_local && self.make_local(Extent::Function, name) && name == word {
                self.set(name, String::new());
            }
            self.evaluate_assignment(word);
            if exports {
                self.export(name);
            }
        }
    }

    /// Lets a variable end with the innermost scope of an extent. Returns false if none is open.
    fn make_local(&mut self, extent: Extent, name: &str) -> bool {
        let innermost = self.branches.iter_mut().rfind(|branch| branch.is_scope_of(&[extent]));
        let Some(Branch::Scope(scope)) = innermost else { return false };
        scope.locals.insert(name.to_owned());
        true
    }

    fn evaluate_assignment(&mut self, word: &str) {
        let Some((name, text)) = assignment(word) else { return };
        let appends = word[name.len()..].starts_with('+');
        let old = self.variables.0.get(name).filter(|_| appends).cloned().unwrap_or_default();
        if self.budget == 0 {
            return;
        }
        self.set(name, old + &self.variables.expand_known(text));
        if self.exports_all {
            self.export(name);
        }
    }

    /// Evaluates `read`, whose input is not known.
    pub(super) fn read_into(&mut self, words: &[String]) {
        for name in before_redirections(words).iter().filter(|word| is_name(word)) {
            self.set(name, "$(read at run time)".to_owned());
        }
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

    fn export(&mut self, name: &str) {
        self.set_export(name, Some(Export::Certain));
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

    fn unset(&mut self, name: &str) {
        self.set(name, String::new());
        self.set_export(name, None);
    }

    /// Tells the open branches that a variable is about to change.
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

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Splits `NAME=VALUE` or `NAME+=VALUE`.
fn assignment(word: &str) -> Option<(&str, &str)> {
    let (left, value) = word.split_once('=')?;
    let name = left.strip_suffix('+').unwrap_or(left);
    is_name(name).then_some((name, value))
}
