//! Conditions. A variable that only one branch of an undecided condition sets is unknown afterwards.

use super::lexer::{Link, unmarked};
use super::scopes::{Export, Scope};
use super::{CONDITIONAL, Reader};
use crate::files;
use crate::variables::Interpolated;

/// The commands whose purpose is their exit code. Any other program is taken to succeed.
const TESTS: &str = "[ [[ test ! false grep egrep fgrep cmp diff expr ls stat command type which hash \
                     nc ping getent nslookup pgrep mountpoint return exit";

/// An open `if`, `case`, loop, chain or scope.
pub enum Branch {
    Taken,
    /// `was_taken` is true if an earlier branch of the same `if` has run.
    Skipped {
        was_taken: bool,
    },
    Undecided {
        /// The variables that it has changed, each with its export before the change.
        changed: Vec<(String, Option<Export>)>,
        /// The operator that has opened it, if it is a part of a chain such as `a && b || c`.
        link: Option<Link>,
    },
    Scope(Scope),
}

impl Branch {
    pub fn undecided() -> Branch {
        Branch::Undecided { changed: Vec::new(), link: None }
    }
}

/// Returns true if a program may well fail. One whose name is in a variable may be any.
pub fn is_test(program: &str) -> bool {
    program.contains('$') || TESTS.split_whitespace().any(|test| test == program)
}

impl Reader<'_> {
    /// Opens or closes the branch of a chain, at a command that follows this operator.
    pub(super) fn follow_link(&mut self, link: Option<Link>) {
        let open = match self.branches.last() {
            Some(Branch::Undecided { link, .. }) => *link,
            _ => None,
        };
        if link == Some(Link::Pipe) || (open, link) == (Some(Link::And), Some(Link::And)) {
            return;
        }
        if open.is_some() {
            self.close_branch();
        }
        if link == Some(Link::Or) || link == Some(Link::And) && self.may_have_failed {
            self.branches.push(Branch::Undecided { changed: Vec::new(), link });
        }
    }

    /// Opens, switches or closes a branch if a command begins with such a keyword. `is_continued` is true if an
    /// operator follows it.
    pub(super) fn follow_keyword(&mut self, words: &[String], is_continued: bool) {
        let test = if is_continued { &[] } else { &words[1..] };
        let is_in_scope = matches!(self.branches.last(), None | Some(Branch::Scope(_)));
        match words[0].as_str() {
            "if" => self.branches.push(self.branch_on(test)),
            "for" => self.branches.push(Branch::Taken),
            "case" | "while" | "until" => self.branches.push(Branch::undecided()),
            // A stray keyword must not end a subshell or a function.
            _ if is_in_scope => {}
            "fi" | "esac" | "done" => self.close_branch(),
            keyword @ ("else" | "elif" | ";;") => {
                let next = match self.branches.last() {
                    Some(Branch::Taken | Branch::Skipped { was_taken: true }) => {
                        Branch::Skipped { was_taken: true }
                    }
                    Some(Branch::Skipped { .. }) if keyword == "else" => Branch::Taken,
                    Some(Branch::Skipped { .. }) => self.branch_on(test),
                    _ => Branch::undecided(),
                };
                self.close_branch();
                self.branches.push(next);
            }
            _ => {}
        }
    }

    /// Decides the tests that scripts use for defaults and for a first start, when only mounted files exist.
    fn branch_on(&self, test: &[String]) -> Branch {
        let words: Vec<&str> = test
            .iter()
            .map(String::as_str)
            .filter(|word| !["[", "[[", "]", "]]", "test"].contains(word))
            .collect();
        let (is_negated, words) =
            if let ["!", rest @ ..] = &words[..] { (true, rest) } else { (false, &words[..]) };
        let value = |word: &str| {
            let Interpolated { text, missing, .. } = self.variables.interpolate(unmarked(word));
            // A variable is also missing if its operator is not evaluated, as in `${!NAME}` or `${NAME%.*}`.
            let is_unset = |name: &String| !name.is_empty() && !self.variables.0.contains_key(name);
            (missing.iter().all(is_unset) && !text.contains('$')).then_some(text)
        };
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
            None => Branch::undecided(),
        }
    }

    pub(super) fn close_branch(&mut self) {
        match self.branches.pop() {
            Some(Branch::Undecided { changed, .. }) => {
                for (name, export) in changed {
                    self.set(&name, CONDITIONAL.to_owned());
                    if self.exported.get(&name) != export.as_ref() {
                        self.set_export(&name, Some(Export::Conditional));
                    }
                }
            }
            Some(Branch::Scope(scope)) => self.end_scope(scope),
            _ => {}
        }
    }

    pub(super) fn is_skipped(&self) -> bool {
        self.branches.iter().any(|branch| matches!(branch, Branch::Skipped { .. }))
    }

    pub(super) fn is_undecided(&self) -> bool {
        self.branches.iter().any(|branch| matches!(branch, Branch::Undecided { .. }))
    }
}
