//! Conditions. A variable that only one branch of an undecided condition sets is unknown afterwards.

use super::scopes::Scope;
use super::{CONDITIONAL, Reader};
use crate::files;

/// An open `if`, `case`, group or subshell.
pub enum Branch {
    Taken,
    /// `was_taken` is true if an earlier branch of the same `if` has run.
    Skipped {
        was_taken: bool,
    },
    /// With the variables that it has changed.
    Undecided(Vec<String>),
    Scope(Scope),
}

impl Reader<'_> {
    /// Opens, switches or closes a branch if a command begins with such a keyword.
    pub(super) fn follow_branches(&mut self, words: &[String]) {
        match words[0].as_str() {
            "then" | "do" if words.len() > 1 => self.follow_branches(&words[1..]),
            "if" => self.branches.push(self.branch_on(&words[1..])),
            "case" => self.branches.push(Branch::Undecided(Vec::new())),
            "fi" | "esac" => self.close_branch(),
            keyword @ ("else" | "elif") => {
                let next = match self.branches.last() {
                    Some(Branch::Taken | Branch::Skipped { was_taken: true }) => {
                        Branch::Skipped { was_taken: true }
                    }
                    Some(Branch::Skipped { .. }) if keyword == "else" => Branch::Taken,
                    Some(Branch::Skipped { .. }) => self.branch_on(&words[1..]),
                    _ => Branch::Undecided(Vec::new()),
                };
                self.close_branch();
                self.branches.push(next);
                if keyword == "else" && words.len() > 1 {
                    self.follow_branches(&words[1..]);
                }
            }
            _ => {}
        }
    }

    /// Decides the tests that scripts use for defaults and for a first start, when only mounted files exist.
    pub(super) fn branch_on(&self, test: &[String]) -> Branch {
        let words: Vec<&str> = test
            .iter()
            .map(String::as_str)
            .filter(|word| !["[", "[[", "]", "]]", "test"].contains(word))
            .collect();
        let (is_negated, words) =
            if let ["!", rest @ ..] = &words[..] { (true, rest) } else { (false, &words[..]) };
        let value =
            |text: &str| Some(self.variables.interpolate(text).text).filter(|value| !value.contains('$'));
        let exists = |path: String| {
            let path = files::join("/", &path);
            self.result.files.contains_key(&path) || (self.read_mounted)(&path).is_some()
        };
        let holds = match words {
            ["-z", text] => value(text).map(|value| value.is_empty()),
            ["-n", text] => value(text).map(|value| !value.is_empty()),
            // Another file may be one of the image.
            ["-f", path] => {
                value(path).map(exists).filter(|found| *found || is_negated || path.ends_with(".properties"))
            }
            _ => None,
        };
        match holds {
            Some(holds) if holds != is_negated => Branch::Taken,
            Some(_) => Branch::Skipped { was_taken: false },
            None => Branch::Undecided(Vec::new()),
        }
    }

    pub(super) fn close_branch(&mut self) {
        match self.branches.pop() {
            Some(Branch::Undecided(changed)) => {
                changed.iter().for_each(|name| self.set(name, CONDITIONAL.to_owned()));
            }
            Some(Branch::Scope(scope)) => self.end_scope(scope),
            _ => {}
        }
    }

    pub(super) fn is_skipped(&self) -> bool {
        self.branches.iter().any(|branch| matches!(branch, Branch::Skipped { .. }))
    }

    pub(super) fn is_undecided(&self) -> bool {
        self.branches.iter().any(|branch| matches!(branch, Branch::Undecided(_)))
    }
}
