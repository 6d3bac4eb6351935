//! Splits a shell script into commands and words.

use std::iter::Peekable;
use std::str::Chars;

use super::MAX_DEPTH;

/// The first character of a word that is the body of a here-document.
pub const HERE_DOCUMENT: char = '\0';

/// A here-document whose body begins on the next line.
struct Pending {
    command: usize,
    word: usize,
    delimiter: String,
    /// True if the delimiter is quoted, so that variables stay as they are.
    is_literal: bool,
}

/// A simple command.
#[derive(Default)]
pub struct Command {
    pub words: Vec<String>,
    /// The character of the `&&` or `||` that comes before it.
    pub chain: Option<char>,
    /// True if it is inside `$(…)`.
    pub is_nested: bool,
}

/// Returns the commands. A literal `$` is escaped as `$$`, and `>` and `>>` are words of their own.
/// `(`, `)` and `{` are commands of their own. The commands within `$(…)` follow the one that has it.
pub fn commands(script: &str, depth: usize) -> Vec<Command> {
    let (mut all, mut words, mut word) = (Vec::new(), Vec::new(), None::<String>);
    let (mut quote, mut chars, mut pending) = (None, script.chars().peekable(), Vec::new());
    let (mut chain, mut nested) = (None, Vec::new());
    // After one quoted `$(` without an end, the others are plain text too, so that the time stays linear.
    let mut are_closed = true;
    while let Some(c) = chars.next() {
        match (quote, c) {
            (Some(q), c) if q == c => quote = None,
            (Some('\''), '$') => word.get_or_insert_default().push_str("$$"),
            (Some('\''), c) => word.get_or_insert_default().push(c),
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (_, '\\') => match chars.next() {
                Some('\n') | None => {}
                Some('$') => word.get_or_insert_default().push_str("$$"),
                Some(c) => word.get_or_insert_default().push(c),
            },
            // A quoted `$(…)` has its own quoting. Its text is kept, since the word may be a script for `sh -c`.
            (Some(_), '$') if are_closed && chars.next_if_eq(&'(').is_some() => {
                let mut ahead = chars.clone();
                let (inner, is_closed) = substitution(&mut ahead);
                word.get_or_insert_default().push_str("$(");
                if is_closed {
                    word.get_or_insert_default().extend([&inner, ")"]);
                    chars = ahead;
                }
                are_closed = is_closed;
            }
            (None, '$') if chars.next_if_eq(&'(').is_some() => {
                word.get_or_insert_default().push_str("$(…)");
                let (inner, _) = substitution(&mut chars);
                let inner = if depth < MAX_DEPTH { commands(&inner, depth + 1) } else { Vec::new() };
                nested.extend(inner.into_iter().map(|command| Command { is_nested: true, ..command }));
            }
            (Some(_), c) => word.get_or_insert_default().push(c),
            (None, '#') if word.is_none() => while chars.next_if(|c| *c != '\n').is_some() {},
            (None, ' ' | '\t') => words.extend(word.take()),
            (None, '>') => {
                words.extend(word.take());
                words.push(if chars.next_if_eq(&'>').is_some() { ">>" } else { ">" }.to_owned());
            }
            (None, '<') if chars.next_if_eq(&'<').is_some() && chars.next_if_eq(&'<').is_none() => {
                words.extend(word.take());
                pending.push(Pending::new(all.len(), words.len(), &mut chars));
                words.push(HERE_DOCUMENT.to_string());
            }
            (None, '\n' | '\r' | ';' | '&' | '|' | '(' | ')') => {
                words.extend(word.take());
                // The command after `&&` may begin on the next line.
                let continued = chain.filter(|_| words.is_empty());
                all.push(Command { words: std::mem::take(&mut words), chain, is_nested: false });
                all.append(&mut nested);
                chain = chars.next_if(|next| *next == c && "&|".contains(c)).or(continued);
                if "()".contains(c) {
                    all.push(Command { words: vec![c.to_string()], chain: chain.take(), is_nested: false });
                }
                for document in pending.extract_if(.., |_| c == '\n') {
                    all[document.command].words[document.word] += &document.body(&mut chars);
                }
            }
            (None, c) => word.get_or_insert_default().push(c),
        }
    }
    // After a quote that is never closed, the rest of the script must not vanish as an argument of `echo`.
    let rest = word.take_if(|_| quote.is_some());
    words.extend(word);
    all.push(Command { words, chain, is_nested: false });
    all.push(Command { words: rest.into_iter().collect(), ..Command::default() });
    all.append(&mut nested);
    all.into_iter().flat_map(Command::split_at_brace).filter(|command| !command.words.is_empty()).collect()
}

impl Command {
    /// Separates the `{` that opens a group from the keyword before it and the command after it.
    fn split_at_brace(self) -> Vec<Command> {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let at = match words[..] {
            ["{", ..] => 0,
            ["do" | "then" | "else", "{", ..] => 1,
            ["function", _, "{", ..] => 2,
            _ => return vec![self],
        };
        let part =
            |words: &[String], chain| Command { words: words.to_vec(), chain, is_nested: self.is_nested };
        let (before, rest) = self.words.split_at(at);
        vec![part(before, None), part(&rest[..1], self.chain), part(&rest[1..], None)]
    }
}

/// Reads up to the parenthesis that closes `$(`. Returns the text before it, and false if there is none.
fn substitution(chars: &mut Peekable<Chars<'_>>) -> (String, bool) {
    let (mut open, mut quote, mut is_escaped) = (1, None, false);
    let (mut is_comment, mut is_line_start) = (false, true);
    let is_inside = |&c: &char| {
        match (quote, c) {
            _ if is_comment => is_comment = c != '\n',
            _ if is_escaped => is_escaped = false,
            (Some(q), c) if q == c => quote = None,
            (None | Some('"'), '\\') => is_escaped = true,
            (None, '\'' | '"') => quote = Some(c),
            (None, '#') if is_line_start => is_comment = true,
            (None, '(') => open += 1,
            (None, ')') => open -= 1,
            _ => {}
        }
        is_line_start = c == '\n' || is_line_start && c.is_whitespace();
        open > 0
    };
    let inner = chars.take_while(is_inside).collect();
    (inner, open == 0)
}

impl Pending {
    /// Reads the delimiter after `<<`.
    fn new(command: usize, word: usize, chars: &mut Peekable<Chars<'_>>) -> Pending {
        while chars.next_if(|c| " -".contains(*c)).is_some() {}
        let written: String = std::iter::from_fn(|| chars.next_if(|c| !" \t\r\n;|&>".contains(*c))).collect();
        let delimiter = written.replace(['\'', '"', '\\'], "");
        Pending { command, word, is_literal: delimiter != written, delimiter }
    }

    fn body(&self, chars: &mut Peekable<Chars<'_>>) -> String {
        let mut body = String::new();
        while chars.peek().is_some() {
            let line: String = chars.take_while(|c| *c != '\n').collect();
            if line.trim() == self.delimiter {
                break;
            }
            body.extend([&line, "\n"]);
        }
        if self.is_literal { body.replace('$', "$$") } else { body }
    }
}
