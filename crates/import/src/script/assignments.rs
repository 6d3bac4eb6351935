//! The commands that assign, export and unset variables.

use super::Reader;
use super::lexer::{before_redirections, unmarked};
use super::scopes::{Export, Extent};
use super::start::is_image_variable;

impl Reader<'_> {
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
                    None if word == "-i" => reader.clear_for_command(),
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

    /// Evaluates `env -i`.
    fn clear_for_command(&mut self) {
        let names = self.exported.keys().take(self.budget).filter(|name| is_image_variable(name));
        for name in names.cloned().collect::<Vec<_>>() {
            self.set_for_command(&name, String::new());
        }
        self.charge(self.exported.len());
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

    fn evaluate_assignment(&mut self, word: &str) {
        let Some((name, text)) = assignment(word).filter(|_| self.budget > 0) else { return };
        let appends = word[name.len()..].starts_with('+');
        let old = self.variables.0.get(name).filter(|_| appends).cloned().unwrap_or_default();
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

    fn export(&mut self, name: &str) {
        self.set_export(name, Some(Export::Certain));
    }

    fn unset(&mut self, name: &str) {
        self.set(name, String::new());
        self.set_export(name, None);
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
