//! Assignments, and the groups and subshells that limit how long they last.

use std::collections::BTreeMap;

use super::branches::Branch;
use super::{CONDITIONAL, Reader, is_image_variable};

/// Maximum length of a variable's value.
const MAX_VALUE: usize = 8 << 10;

const DECLARATIONS: [&str; 4] = ["export", "local", "readonly", "declare"];

/// `{ … }`, which is also the body of a function, or a subshell.
#[derive(Default)]
pub struct Scope {
    is_subshell: bool,
    /// True if it is the only content of an undecided branch, which ends with it.
    is_conditional: bool,
    /// The earlier state of each variable that a subshell has changed.
    saved: BTreeMap<String, Saved>,
    /// The variables that a group has declared as local.
    locals: Vec<String>,
}

struct Saved {
    value: Option<String>,
    was_assigned: bool,
}

impl Reader<'_> {
    /// Opens or closes a scope, and returns true if the command is such a bracket.
    pub(super) fn follow_brackets(&mut self, words: &[String], is_conditional: bool) -> bool {
        let bracket = words[0].as_str();
        let is_subshell = ["(", ")"].contains(&bracket);
        match bracket {
            "(" | "{" => {
                self.branches.extend(is_conditional.then(|| Branch::Undecided(Vec::new())));
                self.branches.push(Branch::Scope(Scope { is_subshell, is_conditional, ..Scope::default() }));
            }
            ")" | "}" => {
                // A pattern of `case` also ends with `)`.
                if matches!(self.branches.last(), Some(Branch::Scope(open)) if open.is_subshell == is_subshell)
                {
                    self.close_branch();
                }
            }
            _ => return false,
        }
        words.len() == 1
    }

    /// Evaluates something whose assignments and open branches end with it.
    pub(super) fn in_subshell(&mut self, evaluate: impl FnOnce(&mut Self)) {
        let outer = self.branches.len();
        self.branches.push(Branch::Scope(Scope { is_subshell: true, ..Scope::default() }));
        evaluate(self);
        while self.branches.len() > outer {
            self.close_branch();
        }
    }

    pub(super) fn end_scope(&mut self, scope: Scope) {
        // Functions are evaluated where they are defined, so the outer value is not certain for those that follow.
        scope.locals.iter().for_each(|name| self.set(name, CONDITIONAL.to_owned()));
        for (name, saved) in scope.saved {
            let last = self.variables.0.remove(&name).filter(|_| is_image_variable(&name));
            self.variables.0.extend(saved.value.map(|value| (name.clone(), value)));
            if !saved.was_assigned {
                self.assigned.remove(&name);
            }
            match last {
                // The server has got this value, which is read when the whole command has ended.
                Some(value) if self.has_started_server() => self.store(&name, value),
                Some(value) => drop(self.ended.insert(name, value)),
                None => {}
            }
        }
        if scope.is_conditional {
            self.close_branch();
        }
    }

    /// Evaluates a command's assignments, and passes the rest of it to `run`.
    pub(super) fn assign(&mut self, words: &[String], run: impl FnOnce(&mut Self, &[String])) {
        let keyword = words[0].as_str();
        if keyword == "unset" {
            return words[1..].iter().for_each(|name| self.set(name, String::new()));
        }
        if DECLARATIONS.contains(&keyword) {
            return self.declare(keyword, &words[1..]);
        }
        let is_prefix = |word: &&String| {
            let is_wrapper = |word: &str| ["env", "exec"].contains(&word);
            assignment(word).is_some() || is_wrapper(word) || is_wrapper(keyword) && word.starts_with('-')
        };
        let (prefix, rest) = words.split_at(words.iter().take_while(is_prefix).count());
        let has_program = rest.first().is_some_and(|word| !["2", ">", ">>"].contains(&word.as_str()));
        let evaluate = |reader: &mut Self| {
            prefix.iter().for_each(|word| reader.evaluate_assignment(word));
            run(reader, rest);
        };
        if has_program && !prefix.is_empty() { self.in_subshell(evaluate) } else { evaluate(self) }
    }

    fn declare(&mut self, keyword: &str, words: &[String]) {
        let is_global = words.iter().any(|word| word.starts_with('-') && word.contains('g'));
        let is_local = keyword == "local" || keyword == "declare" && !is_global;
        let is_group = |branch: &Branch| matches!(branch, Branch::Scope(scope) if !scope.is_subshell);
        let group = self.branches.iter().rposition(is_group).filter(|_| is_local);
        for word in words.iter().filter(|word| !word.starts_with('-')) {
            let name = assignment(word).map_or(word.as_str(), |(name, _)| name);
            if let Some(Branch::Scope(scope)) = group.map(|index| &mut self.branches[index]) {
                scope.locals.push(name.to_owned());
                if name == word {
                    self.set(name, String::new());
                }
            }
            self.evaluate_assignment(word);
        }
    }

    fn evaluate_assignment(&mut self, word: &str) {
        if let Some((name, text)) = assignment(word) {
            self.set(name, self.variables.expand_known(text));
        }
    }

    pub(super) fn set(&mut self, name: &str, value: String) {
        let Some(budget) = self.budget.checked_sub(1) else { return };
        self.budget = budget;
        self.ended.remove(name);
        self.store(name, value);
    }

    fn store(&mut self, name: &str, value: String) {
        let old = self.variables.0.get(name);
        if old == Some(&value) {
            return;
        }
        // An undecided branch passes its changes on to the next one when it ends.
        let mut is_noted = false;
        for branch in self.branches.iter_mut().rev() {
            match branch {
                Branch::Undecided(changed) if !is_noted => {
                    changed.push(name.to_owned());
                    is_noted = true;
                }
                Branch::Scope(scope) if scope.is_subshell => {
                    let saved = || Saved { value: old.cloned(), was_assigned: self.assigned.contains(name) };
                    scope.saved.entry(name.to_owned()).or_insert_with(saved);
                    break;
                }
                _ => {}
            }
        }
        let value = if value.len() > MAX_VALUE { "$(too long)".to_owned() } else { value };
        self.variables.0.insert(name.to_owned(), value);
        self.assigned.insert(name.to_owned());
    }
}

/// Splits `NAME=VALUE`.
fn assignment(word: &str) -> Option<(&str, &str)> {
    let is_name =
        |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    word.split_once('=').filter(|(name, _)| is_name(name))
}
