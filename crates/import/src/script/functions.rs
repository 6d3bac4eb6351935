//! Functions, and the arguments of functions and scripts.

use std::rc::Rc;

use super::branches::Branch;
use super::lexer::{Command, before_redirections};
use super::scopes::Extent;
use super::tools::tool_that_changes_topics;
use super::{BYTES_PER_COMMAND, NOT_FOLLOWED, Reader};
use crate::location::Passage;

/// Maximum nesting of calls. A function can call itself.
const MAX_CALLS: usize = 12;
/// Maximum size of `$@`, which each call can multiply.
const MAX_ARGUMENT_BYTES: usize = 4 << 10;
const NUMBERED_ARGUMENTS: usize = 9;
/// Passing over so many commands costs as much as evaluating one.
const SKIPPED_PER_COMMAND: usize = 8;

#[derive(Clone)]
pub struct Function {
    body: Rc<[Command]>,
    /// The words of the body.
    text: Rc<str>,
    passage: Passage,
    /// The number of times that `--create` occurs in that passage before the body.
    earlier_creates: usize,
    /// True if it may change topics or settings.
    may_matter: bool,
    is_called: bool,
}

/// Returns the name of the function whose definition begins here, and the index of its `{`.
fn heading(commands: &[Command]) -> Option<(&str, usize)> {
    let word = |index: usize| commands.get(index).map(|command| command.words[0].as_str());
    let has_parentheses = (word(1), word(2)) == (Some("("), Some(")"));
    let name = match &commands[0].words[..] {
        [keyword, name] if keyword == "function" => name,
        [name] if has_parentheses && !name.contains('=') => name,
        _ => return None,
    };
    let open = if has_parentheses { 3 } else { 1 };
    (word(open) == Some("{")).then_some((name, open))
}

/// Returns the index of the `}` that closes the first command.
pub fn closing_brace(commands: &[Command]) -> Option<usize> {
    let mut open = 0;
    commands.iter().position(|command| {
        open += i32::from(command.words[0] == "{") - i32::from(command.words[0] == "}");
        open == 0
    })
}

fn unknown_arguments() -> Vec<String> {
    vec!["$(an argument)".to_owned(); NUMBERED_ARGUMENTS]
}

impl Reader<'_> {
    /// Records the function whose definition begins here, if any. Returns the number of its commands.
    pub(super) fn define_function(&mut self, commands: &[Command]) -> Option<usize> {
        let (name, open) = heading(commands).filter(|_| self.budget > 0)?;
        let close = closing_brace(&commands[open..]).map(|index| open + index);
        self.charge(close.unwrap_or(commands.len()) / SKIPPED_PER_COMMAND);
        let body = &commands[open + 1..close?];
        let function = Function {
            body: body.into(),
            text: body.iter().map(Command::text).collect::<Vec<_>>().join("\n").into(),
            passage: self.passage.clone(),
            earlier_creates: self.earlier_creates,
            may_matter: body.iter().any(|command| self.may_matter(command)),
            is_called: false,
        };
        if !self.is_skipped() {
            self.add_function(name, function);
        }
        Some(close? + 1)
    }

    fn may_matter(&self, command: &Command) -> bool {
        let text = command.text();
        let is_assignment = |word: &str| word.starts_with("KAFKA_") && word.contains('=');
        let is_message = command.words[0] == "echo" && before_redirections(&command.words) == command.words;
        let changes_settings = |word: &str| is_assignment(word) || word.ends_with(".properties");
        let changes =
            tool_that_changes_topics(&text).is_some() || text.split_whitespace().any(changes_settings);
        changes && !is_message || self.named_function(&command.words).is_some()
    }

    /// Returns a function that may matter, and whose name begins a word or a substitution in one.
    fn named_function<'w>(&self, words: &'w [String]) -> Option<&'w str> {
        let parts = words.iter().flat_map(|word| word.split(['(', '`']));
        let mut names = parts.filter_map(|part| part.trim_start().split([' ', ')', ';']).next());
        names.find(|name| self.functions.get(*name).is_some_and(|function| function.may_matter))
    }

    /// Adds a difference if a command that has had no result passes on a function, or calls one within quotes.
    pub(super) fn report_indirect_call(&mut self, words: &[String]) {
        let program = words.iter().position(|word| !word.contains('=')).unwrap_or(words.len());
        let (assignments, arguments) = (&words[..program], words.get(program + 1..).unwrap_or_default());
        let name = self.named_function(assignments).or_else(|| self.named_function(arguments));
        let only_exports = words.get(1).is_some_and(|option| option == "-f");
        if let Some(name) = name.filter(|_| !only_exports) {
            self.count_as_called(name);
            self.inventory.remarks.difference(&self.passage.skip_to(name).start, name, NOT_FOLLOWED);
        }
    }

    fn add_function(&mut self, name: &str, function: Function) {
        let text = function.text.clone();
        let Some(old) = self.functions.insert(name.to_owned(), function) else { return };
        // A script or a subshell may use a name of its caller, whatever the conditions around it.
        let is_undecided = |branch: &Branch| matches!(branch, Branch::Undecided { .. });
        let limits = |branch: &&mut Branch| is_undecided(branch) || branch.is_scope_of(&[Extent::Subshell]);
        match self.branches.iter_mut().rfind(limits) {
            Some(Branch::Scope(subshell)) => subshell.hide(name, old),
            Some(_) if old.text != text => {
                let reason = "a condition decides how this function is defined, and the last way was taken";
                self.inventory.remarks.difference(&self.passage.skip_to(name).start, name, reason);
            }
            _ => {}
        }
    }

    /// Evaluates a function, and returns true if there is one of that name.
    pub(super) fn call(&mut self, name: &str, arguments: &[String], depth: usize) -> bool {
        self.count_as_called(name);
        let Some(function) = self.functions.get(name).cloned() else { return false };
        self.charge(function.body.len() / SKIPPED_PER_COMMAND + function.text.len() / BYTES_PER_COMMAND);
        if self.branches.iter().filter(|branch| branch.is_scope_of(&[Extent::Function])).count() >= MAX_CALLS
        {
            let reason = "its calls are nested too deeply to be followed";
            self.inventory.remarks.difference(&function.passage.skip_to(name).start, name, reason);
            return true;
        }
        let outer = std::mem::replace(&mut self.passage, function.passage);
        self.earlier_creates = function.earlier_creates;
        self.with_arguments(arguments, |reader| {
            reader.in_scope(Extent::Function, |reader| reader.sequence(&function.body, depth));
        });
        self.passage = outer;
        true
    }

    pub(super) fn count_as_called(&mut self, name: &str) {
        if let Some(function) = self.functions.get_mut(name) {
            function.is_called = true;
        }
    }

    /// Evaluates `return`, after which the rest of a function or of a sourced script may not run.
    pub(super) fn leave(&mut self) {
        let is_left = |branch: &Branch| branch.is_scope_of(&[Extent::Function, Extent::Sourced]);
        if let Some(index) = self.branches.iter().rposition(is_left) {
            self.branches.insert(index + 1, Branch::undecided());
        }
    }

    /// A computed name may still call such a function.
    pub(super) fn report_uncalled_functions(&mut self) {
        for (name, function) in self.functions.iter().filter(|(_, it)| !it.is_called && it.may_matter) {
            let reason = "no call of this function was found, so it was not followed";
            self.inventory.remarks.difference(&function.passage.skip_to(name).start, name, reason);
        }
    }

    /// Evaluates something that has its own `$@` and `$1` to `$9`.
    pub(super) fn with_arguments(&mut self, arguments: &[String], evaluate: impl FnOnce(&mut Self)) {
        let own = before_redirections(arguments).to_vec();
        let bytes: usize = own.iter().map(|word| word.len() + size_of::<String>()).sum();
        let outer =
            self.replace_arguments(if bytes <= MAX_ARGUMENT_BYTES { own } else { unknown_arguments() });
        evaluate(self);
        self.replace_arguments(outer);
    }

    /// Evaluates `shift`. Inside a loop or a condition, the arguments become unknown instead.
    pub(super) fn shift(&mut self, count: Option<usize>) {
        let is_certain =
            self.branches.last().is_none_or(|open| open.is_scope_of(&[Extent::Function, Extent::Subshell]));
        let rest = count.and_then(|count| self.arguments.get(count..));
        match rest.filter(|_| is_certain && self.arguments != unknown_arguments()) {
            Some(rest) => _ = self.replace_arguments(rest.to_vec()),
            None => self.forget_arguments(),
        }
    }

    pub(super) fn forget_arguments(&mut self) {
        self.replace_arguments(unknown_arguments());
    }

    fn replace_arguments(&mut self, arguments: Vec<String>) -> Vec<String> {
        for index in 0..NUMBERED_ARGUMENTS {
            let value = arguments.get(index).cloned().unwrap_or_default();
            self.variables.0.insert((index + 1).to_string(), value);
        }
        std::mem::replace(&mut self.arguments, arguments)
    }
}
