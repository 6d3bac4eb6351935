//! Word expansion: variables, command substitution, arithmetic, braces and globs.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;

use wire::sorted::SortedMap;

use super::arithmetic;
use crate::files::{Files, glob_matches};
use crate::lang::syntax::{Command, CommandKind, Expansion, List, Piece, Redirect, RedirectTarget, Word};

/// Maximum number of words that one brace range expands to.
const MAX_BRACE_WORDS: i64 = 100_000;

/// Returns the command substitutions in a command's words, in execution order.
pub fn command_substitutions(command: &Command) -> Vec<Arc<List>> {
    let mut found = Vec::new();
    let mut visit = |word: &Word| collect_substitutions(word, &mut found);
    match &command.kind {
        CommandKind::Simple { assignments, words } => {
            assignments.iter().for_each(|(_, word)| visit(word));
            words.iter().for_each(&mut visit);
        }
        CommandKind::For { values, .. } | CommandKind::Array { values, .. } => {
            values.iter().for_each(&mut visit)
        }
        CommandKind::Case { word, .. } => visit(word),
        _ => {}
    }
    for Redirect { to, .. } in &command.redirects {
        if let RedirectTarget::Read(word)
        | RedirectTarget::Write(word)
        | RedirectTarget::Append(word)
        | RedirectTarget::HereDocument(word) = to
        {
            visit(word);
        }
    }
    found
}

fn collect_substitutions(word: &Word, found: &mut Vec<Arc<List>>) {
    for part in &word.0 {
        match &part.piece {
            Piece::CommandSubstitution(list) => found.push(list.clone()),
            Piece::Variable(_, Expansion::OrDefault(word) | Expansion::Trim { pattern: word, .. }) => {
                collect_substitutions(word, found)
            }
            _ => {}
        }
    }
}

/// The context in which words are expanded.
pub struct Scope<'a> {
    pub variables: &'a SortedMap<String, String>,
    /// Positional parameters, from `$1`.
    pub arguments: &'a [String],
    /// Variables assigned by arithmetic expansions.
    pub assigned: SortedMap<String, String>,
    /// State of the `$RANDOM` generator, if it was used.
    pub random: Cell<Option<u64>>,
    /// The exit status of the last command.
    pub status: i32,
    /// Output of the command substitutions, in order.
    pub outputs: VecDeque<String>,
    /// File system for glob expansion.
    pub files: &'a Files,
    pub cwd: &'a str,
}

impl Scope<'_> {
    /// Expands words into arguments, with field splitting.
    pub fn arguments(&mut self, words: &[Word]) -> Vec<String> {
        let mut all = Vec::new();
        for word in words {
            match word.plain().map(expand_braces) {
                Some(expanded) if expanded.len() > 1 => all.extend(expanded),
                _ => self.fields(word, &mut all),
            }
        }
        all
    }

    /// Expands a word into one string, without field splitting.
    pub fn text(&mut self, word: &Word) -> String {
        word.0.iter().map(|part| self.piece(&part.piece)).collect()
    }

    fn piece(&mut self, piece: &Piece) -> String {
        match piece {
            Piece::Text(text) => text.clone(),
            Piece::Variable(name, expansion) => self.expand_variable(name, expansion),
            Piece::CommandSubstitution(_) => self.outputs.pop_front().unwrap_or_default(),
            Piece::Arithmetic(text) => self.arithmetic(text).to_string(),
        }
    }

    /// Evaluates an arithmetic expression.
    pub fn arithmetic(&mut self, text: &str) -> i64 {
        let mut assigned = std::mem::take(&mut self.assigned);
        let value = arithmetic::evaluate(text, &|name| self.variable(name), &mut assigned);
        self.assigned = assigned;
        value
    }

    fn expand_variable(&mut self, name: &str, expansion: &Expansion) -> String {
        let value = match self.list_values(name) {
            Some(values) if *expansion == Expansion::Length => return values.len().to_string(),
            Some(values) => values.join(" "),
            None => self.variable(name),
        };
        match expansion {
            Expansion::Plain => value,
            Expansion::Length => value.chars().count().to_string(),
            Expansion::OrDefault(word) => {
                // Command substitutions in the default have already run, so their output must be consumed
                // even if it is not used.
                let other = self.text(word);
                if value.is_empty() { other } else { value }
            }
            Expansion::Trim { end, longest, pattern } => {
                let pattern = self.text(pattern);
                trim_pattern(&value, &pattern, *end, *longest).to_owned()
            }
        }
    }

    /// Returns all elements for `NAME[@]`, or all positional parameters for `@`.
    fn list_values(&self, name: &str) -> Option<Vec<String>> {
        if matches!(name, "@" | "*") {
            return Some(self.arguments.to_vec());
        }
        let name = name.strip_suffix("[@]").or_else(|| name.strip_suffix("[*]"))?;
        Some(elements(self.variables, name))
    }

    fn variable(&self, name: &str) -> String {
        match name {
            "?" => self.status.to_string(),
            "#" => self.arguments.len().to_string(),
            "0" => self.variables.get(name).cloned().unwrap_or_else(|| "bash".to_owned()),
            "$" => "4711".to_owned(),
            "PWD" => self.cwd.to_owned(),
            "RANDOM" => {
                let before = || self.variables.get(name).and_then(|text| text.parse().ok()).unwrap_or(0);
                let next = self.random.get().unwrap_or_else(before);
                let next =
                    next.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                self.random.set(Some(next));
                (next >> 49).to_string()
            }
            _ if name.starts_with(|c: char| c.is_ascii_digit()) => {
                let index = name.parse::<usize>().ok().and_then(|index| index.checked_sub(1));
                index.and_then(|index| self.arguments.get(index)).cloned().unwrap_or_default()
            }
            _ => match name.strip_suffix(']').and_then(|name| name.split_once('[')) {
                Some((array, index)) => {
                    let index =
                        arithmetic::evaluate(index, &|name| self.variable(name), &mut SortedMap::new());
                    self.variables.get(&format!("{array}[{index}]")).cloned().unwrap_or_default()
                }
                None => self.variables.get(name).cloned().unwrap_or_default(),
            },
        }
    }

    fn fields(&mut self, word: &Word, all: &mut Vec<String>) {
        let mut field: Option<String> = None;
        let mut pattern = false;
        for part in &word.0 {
            // `"$@"` and `"${NAME[@]}"` expand to one argument per value.
            if let Piece::Variable(name, Expansion::Plain) = &part.piece
                && (name == "@" || name.ends_with("[@]"))
                && let Some(mut values) = self.list_values(name)
            {
                let Some(last) = values.pop() else { continue };
                for value in values {
                    field.get_or_insert_default().push_str(&value);
                    all.extend(field.take());
                }
                field.get_or_insert_default().push_str(&last);
                continue;
            }
            let text = self.piece(&part.piece);
            if part.quoted || matches!(part.piece, Piece::Text(_)) {
                pattern |= !part.quoted && text.contains(['*', '?']);
                field.get_or_insert_default().push_str(&text);
                continue;
            }
            if text.starts_with(char::is_whitespace) {
                all.extend(field.take());
            }
            let mut split = text.split_whitespace().peekable();
            while let Some(next) = split.next() {
                field.get_or_insert_default().push_str(next);
                if split.peek().is_some() || text.ends_with(char::is_whitespace) {
                    all.extend(field.take());
                }
            }
        }
        let Some(field) = field else { return };
        let found = if pattern { self.files.glob(self.cwd, &field) } else { Vec::new() };
        if found.is_empty() { all.push(field) } else { all.extend(found) }
    }
}

/// Returns the elements of an array, which are stored as the variables `NAME[0]`, `NAME[1]` and so on.
pub fn elements(variables: &SortedMap<String, String>, name: &str) -> Vec<String> {
    (0..).map_while(|index: usize| variables.get(&format!("{name}[{index}]")).cloned()).collect()
}

/// Removes the prefix or suffix of `text` that matches `pattern`.
fn trim_pattern<'a>(text: &'a str, pattern: &str, end: bool, longest: bool) -> &'a str {
    let mut boundaries: Vec<usize> = text.char_indices().map(|(at, _)| at).chain([text.len()]).collect();
    if end != longest {
        boundaries.reverse();
    }
    let is_match = |boundary: &usize| {
        let (front, back) = text.split_at(*boundary);
        glob_matches(pattern.as_bytes(), if end { back } else { front }.as_bytes())
    };
    match boundaries.into_iter().find(is_match) {
        Some(boundary) if end => &text[..boundary],
        Some(boundary) => &text[boundary..],
        None => text,
    }
}

/// Expands `{1..10}` and `{a,b}`, keeping any prefix and suffix.
fn expand_braces(text: &str) -> Vec<String> {
    let unchanged = || vec![text.to_owned()];
    let Some((before, rest)) = text.split_once('{') else { return unchanged() };
    let Some((inner, after)) = rest.split_once('}') else { return unchanged() };
    let inner: Vec<String> = match inner.split_once("..") {
        Some((from, to)) => match (from.parse::<i64>(), to.parse::<i64>()) {
            (Ok(from), Ok(to)) if from.abs_diff(to) < MAX_BRACE_WORDS as u64 => match from <= to {
                true => (from..=to).map(|n| n.to_string()).collect(),
                false => (to..=from).rev().map(|n| n.to_string()).collect(),
            },
            _ => return unchanged(),
        },
        None if inner.contains(',') => inner.split(',').map(str::to_owned).collect(),
        None => return unchanged(),
    };
    inner.iter().map(|one| format!("{before}{one}{after}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lang::parse::parse;

    fn arguments(line: &str) -> Vec<String> {
        let list = parse(line).unwrap();
        let CommandKind::Simple { words, .. } = &list.0[0].first.commands[0].kind else { panic!("{list:?}") };
        let variables = [("i", "4"), ("two", "a b"), ("l[0]", "x y"), ("l[1]", "z"), ("f", "a.b.c")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let outputs = VecDeque::from(["1\n2\n3".to_owned()]);
        let files = Files::default();
        let arguments = ["one".to_owned(), "t w o".to_owned()];
        let assigned = SortedMap::new();
        let mut scope = Scope {
            variables: &variables,
            arguments: &arguments,
            assigned,
            random: Cell::default(),
            status: 3,
            outputs,
            files: &files,
            cwd: "/",
        };
        scope.arguments(words)
    }

    #[test]
    fn expands_variables_braces_and_arithmetic() {
        assert_eq!(arguments("$two \"$two\" x$two"), ["a", "b", "a b", "xa", "b"]);
        assert_eq!(
            arguments("{1..3} f-{a,b}.txt '{1..3}' {x}"),
            ["1", "2", "3", "f-a.txt", "f-b.txt", "{1..3}", "{x}"]
        );
        assert_eq!(arguments("$((i+1)) $(( (2 + $i) * 3 )) $((1/0)) $?"), ["5", "18", "0", "3"]);
        assert_eq!(arguments("$(seq 3) ${none:-there} $none"), ["1", "2", "3", "there"]);
        assert_eq!(arguments("${none:-${none:-$i}} ${none:-$(seq 3)}"), ["4", "1", "2", "3"]);
    }

    #[test]
    fn expands_parameters_arrays_and_trimmed_values() {
        assert_eq!(arguments("$# $1 \"$2\" $3 \"a$@b\""), ["2", "one", "t w o", "aone", "t w ob"]);
        assert_eq!(
            arguments("\"${l[@]}\" ${#l[@]} ${l[1]} ${l[i-3]} \"${l[*]}\""),
            ["x y", "z", "2", "z", "z", "x y z"]
        );
        assert_eq!(
            arguments("${f%.*} ${f%%.*} ${f#*.} ${f##*.} ${f%x} ${#f}"),
            ["a.b", "a", "b.c", "c", "a.b.c", "5"]
        );
    }
}
