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
    /// True if `&&` or `||` comes before it.
    pub is_chained: bool,
    /// True if it is inside `$(…)`.
    pub is_nested: bool,
}

/// Returns the commands. A literal `$` is escaped as `$$`, and `>` and `>>` are words of their own.
/// The commands within `$(…)` follow the one that has it.
pub fn commands(script: &str, depth: usize) -> Vec<Command> {
    let (mut all, mut words, mut word) = (Vec::new(), Vec::new(), None::<String>);
    let (mut quote, mut chars, mut pending) = (None, script.chars().peekable(), Vec::new());
    let (mut is_chained, mut nested) = (false, Vec::new());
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
            (Some(_), c) => word.get_or_insert_default().push(c),
            (None, '$') if chars.next_if_eq(&'(').is_some() => {
                word.get_or_insert_default().push_str("$(…)");
                let inner = substitution(&mut chars);
                let inner = if depth < MAX_DEPTH { commands(&inner, depth + 1) } else { Vec::new() };
                nested.extend(inner.into_iter().map(|command| Command { is_nested: true, ..command }));
            }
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
                let continues = is_chained && words.is_empty();
                all.push(Command { words: std::mem::take(&mut words), is_chained, is_nested: false });
                all.append(&mut nested);
                is_chained = continues || "&|".contains(c) && chars.next_if_eq(&c).is_some();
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
    all.push(Command { words, is_chained, is_nested: false });
    all.push(Command { words: rest.into_iter().collect(), ..Command::default() });
    all.append(&mut nested);
    all.retain(|command| !command.words.is_empty());
    all
}

/// Reads up to the parenthesis that closes `$(`.
fn substitution(chars: &mut Peekable<Chars<'_>>) -> String {
    let (mut open, mut quote, mut is_escaped) = (1, None, false);
    let is_inside = |&c: &char| {
        match (quote, c) {
            _ if is_escaped => is_escaped = false,
            (Some(q), c) if q == c => quote = None,
            (None | Some('"'), '\\') => is_escaped = true,
            (None, '\'' | '"') => quote = Some(c),
            (None, '(') => open += 1,
            (None, ')') => open -= 1,
            _ => {}
        }
        open > 0
    };
    chars.take_while(is_inside).collect()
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
