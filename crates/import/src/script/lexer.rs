//! Splits a shell script into commands and words.

use std::iter::Peekable;
use std::mem::take;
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

/// The operator between a command and the one before it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Link {
    And,
    Or,
    Pipe,
}

/// A simple command.
#[derive(Clone, Default)]
pub struct Command {
    pub words: Vec<String>,
    pub link: Option<Link>,
    /// The commands within its `$(…)`.
    pub nested: Vec<Command>,
}

/// Returns the commands. A literal `$` is escaped as `$$`, and `>` and `>>` are words of their own.
/// `(`, `)`, `{`, `;;`, `do`, `then`, `else` and `function NAME` are commands of their own.
pub fn commands(script: &str, depth: usize) -> Vec<Command> {
    let (mut all, mut words, mut word) = (Vec::new(), Vec::new(), None::<String>);
    let (mut quote, mut chars, mut pending) = (None, script.chars().peekable(), Vec::new());
    let (mut link, mut nested) = (None, Vec::new());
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
                nested.extend(if depth < MAX_DEPTH { commands(&inner, depth + 1) } else { Vec::new() });
            }
            (Some(_), c) => word.get_or_insert_default().push(c),
            (None, '#') if word.is_none() => while chars.next_if(|c| *c != '\n').is_some() {},
            (None, ' ' | '\t') => words.extend(word.take()),
            (None, '&' | '|' | '(' | ')') if is_in_test(&words, word.as_deref()) => {
                word.get_or_insert_default().push(c)
            }
            (None, '&') if chars.peek() == Some(&'>') => {}
            // `2>&1` neither names a file nor ends the command.
            (None, '>') if chars.next_if_eq(&'&').is_some() => {
                words.extend(word.take().filter(|word| word.parse::<u8>().is_err()));
                chars.next_if(|next| next.is_ascii_digit() || *next == '-');
            }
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
                let continued = link.filter(|_| words.is_empty());
                all.push(Command { words: take(&mut words), link, nested: take(&mut nested) });
                link = link_at(c, &mut chars).or(continued);
                let ends_arm = c == ';' && chars.next_if_eq(&';').is_some();
                if ends_arm || "()".contains(c) {
                    let word = if ends_arm { ";;".to_owned() } else { c.to_string() };
                    all.push(Command { words: vec![word], link: link.take(), nested: Vec::new() });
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
    all.push(Command { words, link, nested });
    all.push(Command { words: rest.into_iter().collect(), ..Command::default() });
    let all = all.into_iter().flat_map(Command::split_at_openers);
    without_patterns(all.filter(|command| !command.words.is_empty()))
}

/// Removes the patterns of `case`, which look like commands and the ends of subshells.
fn without_patterns(commands: impl Iterator<Item = Command>) -> Vec<Command> {
    let mut is_in_pattern = false;
    let is_kept = |command: &Command| {
        let (word, was_in_pattern) = (command.words[0].as_str(), is_in_pattern);
        is_in_pattern = match word {
            "case" | ";;" => true,
            ")" | "esac" => false,
            _ => was_in_pattern,
        };
        !was_in_pattern || word == "esac"
    };
    commands.filter(is_kept).collect()
}

/// Returns true inside `[[ … ]]`, where parentheses, `&` and `|` belong to the test.
fn is_in_test(words: &[String], word: Option<&str>) -> bool {
    let has_begun = words.iter().take(3).any(|word| word == "[[");
    has_begun && word != Some("]]") && words.last().is_some_and(|last| last != "]]")
}

/// Reads the rest of the operator that begins with `first`.
fn link_at(first: char, chars: &mut Peekable<Chars<'_>>) -> Option<Link> {
    match (first, chars.next_if(|next| *next == first && "&|".contains(first))) {
        ('&', Some(_)) => Some(Link::And),
        ('|', Some(_)) => Some(Link::Or),
        ('|', None) => Some(Link::Pipe),
        _ => None,
    }
}

impl Command {
    /// Separates the words that only open a block from the command after them.
    fn split_at_openers(mut self) -> Vec<Command> {
        let opener = |rest: &[String]| match rest.first()?.as_str() {
            "{" | "do" | "then" | "else" => Some(1),
            "function" => Some(rest.len().min(2)),
            _ => None,
        };
        let (mut parts, mut start) = (Vec::new(), 0);
        while let Some(length) = opener(&self.words[start..]) {
            let words = self.words[start..start + length].to_vec();
            parts.push(Command { words, link: self.link.take(), nested: Vec::new() });
            start += length;
        }
        self.words.drain(..start);
        parts.push(self);
        parts
    }

    /// Returns how often a text occurs in the command, with its `$(…)`.
    pub fn count(&self, text: &str) -> usize {
        let own: usize = self.words.iter().map(|word| word.matches(text).count()).sum();
        own + self.nested.iter().map(|command| command.count(text)).sum::<usize>()
    }

    /// Returns the words, followed by those within `$(…)`.
    pub fn text(&self) -> String {
        let nested = self.nested.iter().map(Command::text);
        self.words.iter().cloned().chain(nested).collect::<Vec<_>>().join(" ")
    }
}

/// Reads up to the parenthesis that closes `$(`. Returns the text before it, and false if there is none.
fn substitution(chars: &mut Peekable<Chars<'_>>) -> (String, bool) {
    let (mut open, mut quote, mut is_escaped) = (1, None, false);
    let (mut is_comment, mut is_in_braces, mut previous) = (false, false, ' ');
    let is_inside = |&c: &char| {
        match (quote, c) {
            _ if is_comment => is_comment = c != '\n',
            _ if is_escaped => is_escaped = false,
            (Some(q), c) if q == c => quote = None,
            (None | Some('"'), '\\') => is_escaped = true,
            (None, '\'' | '"') => quote = Some(c),
            (None, '#') if previous.is_whitespace() && !is_in_braces => is_comment = true,
            (None, '{' | '}') => is_in_braces = (previous, c) == ('$', '{'),
            (None, '(') => open += 1,
            (None, ')') => open -= 1,
            _ => {}
        }
        previous = c;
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
