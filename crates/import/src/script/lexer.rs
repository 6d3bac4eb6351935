//! Splits a shell script into commands and words.

use std::iter::Peekable;
use std::mem::take;
use std::str::Chars;

use super::MAX_DEPTH;

/// The first character of a word that is the body of a here-document.
pub const HERE_DOCUMENT: char = '\0';

/// The first character of a word that begins with a variable and has no quotes, so that its value is split.
pub const UNQUOTED: char = '\u{1}';
/// A redirection of another descriptor than standard output.
const OTHER_OUTPUT: &str = "2>";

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
    /// True if `&` or `|` follows, so that it runs in a subshell.
    pub is_forked: bool,
    /// The commands within its `$(…)`.
    pub nested: Vec<Command>,
}

/// Returns the commands. A literal `$` is escaped as `$$`, and `<`, `>` and `>>` are words of their own.
/// `(`, `)`, `{`, `;;`, `do`, `then`, `else` and `function NAME` are commands of their own.
pub fn commands(script: &str, depth: usize) -> Vec<Command> {
    let mut lexer = Lexer {
        chars: script.chars().peekable(),
        depth,
        all: Vec::new(),
        command: Command::default(),
        word: None,
        quote: None,
        pending: Vec::new(),
        are_closed: true,
    };
    while let Some(c) = lexer.chars.next() {
        match lexer.quote {
            Some(quote) => lexer.quoted(c, quote),
            None => lexer.unquoted(c),
        }
    }
    let Lexer { mut all, mut command, mut word, quote, .. } = lexer;
    // After a quote that is never closed, the rest of the script must not vanish as an argument of `echo`.
    let rest = word.take_if(|_| quote.is_some());
    command.words.extend(word);
    all.extend([command, Command { words: rest.into_iter().collect(), ..Command::default() }]);
    let all = all.into_iter().map(Command::without_other_outputs).flat_map(Command::split_at_openers);
    without_patterns(all.filter(|command| !command.words.is_empty()))
}

struct Lexer<'a> {
    chars: Peekable<Chars<'a>>,
    depth: usize,
    all: Vec<Command>,
    /// The command that is being read, without its current word.
    command: Command,
    word: Option<String>,
    quote: Option<char>,
    pending: Vec<Pending>,
    /// After one quoted `$(` without an end, the others are plain text too, so that the time stays linear.
    are_closed: bool,
}

impl Lexer<'_> {
    fn text(&mut self) -> &mut String {
        self.word.get_or_insert_default()
    }

    fn end_word(&mut self) {
        self.command.words.extend(self.word.take());
    }

    fn takes(&mut self, c: char) -> bool {
        self.chars.next_if_eq(&c).is_some()
    }

    fn quoted(&mut self, c: char, quote: char) {
        match (quote, c) {
            _ if c == quote => self.quote = None,
            ('\'', '$') => self.text().push_str("$$"),
            ('"', '\\') => self.escaped(),
            // A quoted `$(…)` has its own quoting. Its text is kept, since the word may be a script for `sh -c`.
            ('"', '$') if self.are_closed && self.takes('(') => {
                let mut ahead = self.chars.clone();
                let (inner, is_closed) = substitution(&mut ahead);
                self.text().push_str("$(");
                if is_closed {
                    self.text().extend([&inner, ")"]);
                    self.chars = ahead;
                }
                self.are_closed = is_closed;
            }
            _ => self.text().push(c),
        }
    }

    fn escaped(&mut self) {
        match self.chars.next() {
            Some('\n') | None => {}
            Some('$') => self.text().push_str("$$"),
            Some(c) => self.text().push(c),
        }
    }

    fn unquoted(&mut self, c: char) {
        match c {
            '\'' | '"' => {
                self.quote = Some(c);
                if self.text().starts_with(UNQUOTED) {
                    self.text().remove(0);
                }
            }
            '\\' => self.escaped(),
            '$' => self.expansion(),
            '#' if self.word.is_none() => while self.chars.next_if(|c| *c != '\n').is_some() {},
            ' ' | '\t' => self.end_word(),
            '&' | '|' | '(' | ')' if is_in_test(&self.command.words, self.word.as_deref()) => {
                self.text().push(c)
            }
            '&' if self.chars.peek() == Some(&'>') => {}
            '>' => {
                let descriptor = self.word.take_if(|word| word.len() == 1 && word.parse::<u8>().is_ok());
                self.end_word();
                let operator = redirection(descriptor.as_deref(), &mut self.chars);
                self.command.words.extend(operator.map(str::to_owned));
            }
            '<' => {
                self.end_word();
                let is_document = self.takes('<') && !self.takes('<');
                if is_document {
                    self.pending.push(Pending::new(
                        self.all.len(),
                        self.command.words.len(),
                        &mut self.chars,
                    ));
                }
                self.command.words.push(if is_document { HERE_DOCUMENT } else { c }.to_string());
            }
            '\n' | '\r' | ';' | '&' | '|' | '(' | ')' => self.end_command(c),
            _ => self.text().push(c),
        }
    }

    /// Reads what follows an unquoted `$`.
    fn expansion(&mut self) {
        if self.takes('(') {
            self.text().push_str("$(…)");
            let (inner, _) = substitution(&mut self.chars);
            if self.depth < MAX_DEPTH {
                self.command.nested.extend(commands(&inner, self.depth + 1));
            }
            return;
        }
        self.word.get_or_insert_with(|| UNQUOTED.to_string()).push('$');
        // Spaces do not end a word such as `${C:+--config "$C"}`.
        let mut open = 0;
        while let Some(c) = self.chars.next_if(|c| *c != '\n' && (open > 0 || *c == '{')) {
            open += i32::from(c == '{') - i32::from(c == '}');
            self.text().extend(Some(c).filter(|c| !"'\"".contains(*c)));
        }
    }

    fn end_command(&mut self, operator: char) {
        self.end_word();
        let is_forked = "&|".contains(operator) && self.chars.peek() != Some(&operator);
        // The command after `&&` may begin on the next line.
        let continued = self.command.link.filter(|_| self.command.words.is_empty());
        self.all.push(Command { is_forked, ..take(&mut self.command) });
        self.command.link = link_at(operator, &mut self.chars).or(continued);
        let ends_arm = operator == ';' && self.takes(';');
        if ends_arm || "()".contains(operator) {
            let word = if ends_arm { ";;".to_owned() } else { operator.to_string() };
            self.all.push(Command { words: vec![word], ..take(&mut self.command) });
        }
        for document in self.pending.extract_if(.., |_| operator == '\n') {
            self.all[document.command].words[document.word] += &document.body(&mut self.chars);
        }
    }
}

/// Reads the rest of an operator after `>`. Returns `None` for one like `2>&1`, which names no file.
fn redirection(descriptor: Option<&str>, chars: &mut Peekable<Chars<'_>>) -> Option<&'static str> {
    if chars.next_if_eq(&'&').is_some() {
        chars.next_if(|next| next.is_ascii_digit() || *next == '-');
        return None;
    }
    let operator = if chars.next_if_eq(&'>').is_some() { ">>" } else { ">" };
    Some(if descriptor.is_none_or(|number| number == "1") { operator } else { OTHER_OUTPUT })
}

/// Returns a word without the mark [`UNQUOTED`].
pub fn unmarked(word: &str) -> &str {
    word.strip_prefix(UNQUOTED).unwrap_or(word)
}

/// Returns the words before the first redirection.
pub fn before_redirections(words: &[String]) -> &[String] {
    let is_operand =
        |word: &&String| !["<", ">", ">>"].contains(&word.as_str()) && !word.starts_with(HERE_DOCUMENT);
    &words[..words.iter().take_while(is_operand).count()]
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
    /// Removes redirections such as `2>/dev/null`.
    fn without_other_outputs(mut self) -> Command {
        let mut is_target = false;
        self.words.retain(|word| {
            let was_target = std::mem::replace(&mut is_target, word == OTHER_OUTPUT);
            !was_target && !is_target
        });
        self
    }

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
            parts.push(Command { words, link: self.link.take(), ..Command::default() });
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
