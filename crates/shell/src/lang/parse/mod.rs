//! Parser for the subset of the POSIX shell language that lab sheets use.
//!
//! [`parse`] never panics: input is parsed, reported as incomplete, or rejected with the message that bash
//! would print.

mod word;

use std::sync::Arc;

use crate::lang::syntax::{
    BOTH, Command, Item, Joint, List, Part, Piece, Pipeline, Redirect, Shape, Target, What, Word,
};

/// Maximum nesting depth of commands.
const DEPTH: u32 = 40;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unread {
    /// The command continues on the next line.
    More,
    /// A syntax error that no further input can fix.
    Wrong(String),
}

type Read<T> = Result<T, Unread>;

/// Parses a list of commands.
pub fn parse(text: &str) -> Read<List> {
    let mut parser = Parser { chars: text.chars().collect(), at: 0, here: None, depth: 0 };
    let list = parser.list(&[])?;
    match parser.peek() {
        None => Ok(list),
        Some(_) => Err(parser.unexpected()),
    }
}

struct Parser {
    chars: Vec<char>,
    at: usize,
    /// Position at which parsing resumes after the here-documents of the current line.
    here: Option<usize>,
    depth: u32,
}

impl Parser {
    fn peek(&self) -> Option<char> {
        self.chars.get(self.at).copied()
    }

    fn next_is(&self, text: &str) -> bool {
        text.chars().enumerate().all(|(i, c)| self.chars.get(self.at + i) == Some(&c))
    }

    fn take(&mut self, text: &str) -> bool {
        let found = self.next_is(text);
        if found {
            self.at += text.chars().count();
        }
        found
    }

    fn unexpected(&self) -> Unread {
        let token = match self.peek() {
            None | Some('\n') => "newline".to_owned(),
            Some(c @ ('|' | '&' | ';')) if self.chars.get(self.at + 1) == Some(&c) => format!("{c}{c}"),
            Some(c) if is_meta(c) => c.to_string(),
            Some(_) => self.reserved(),
        };
        Unread::Wrong(format!("syntax error near unexpected token `{token}'"))
    }

    /// Skips blanks, comments and line continuations.
    fn blank(&mut self) {
        while let Some(c) = self.peek() {
            match c {
                ' ' | '\t' => self.at += 1,
                '\\' if self.next_is("\\\n") => self.at += 2,
                '#' => {
                    while self.peek().is_some_and(|c| c != '\n') {
                        self.at += 1;
                    }
                }
                _ => return,
            }
        }
    }

    fn newline(&mut self) -> bool {
        let found = self.take("\n");
        if let Some(at) = self.here.take_if(|_| found) {
            self.at = at;
        }
        found
    }

    /// Skips blanks, comments and newlines between commands.
    fn gap(&mut self) {
        self.blank();
        while self.newline() {
            self.blank();
        }
    }

    /// Returns the characters up to the next blank or operator, which may be a reserved word such as `done`.
    fn reserved(&self) -> String {
        self.chars[self.at..].iter().take_while(|c| !is_meta(**c)).take(40).collect()
    }

    fn expect(&mut self, word: &str) -> Read<()> {
        self.gap();
        match self.peek() {
            None => Err(Unread::More),
            _ if self.reserved() == word => {
                self.take(word);
                Ok(())
            }
            _ => Err(self.unexpected()),
        }
    }

    /// Parses commands up to one of the words in `ends`, a closing parenthesis or the end of input.
    fn list(&mut self, ends: &[&str]) -> Read<List> {
        let mut items = Vec::new();
        loop {
            self.gap();
            match self.peek() {
                None if !ends.is_empty() => return Err(Unread::More),
                None | Some(')') => break,
                _ if self.next_is(";;") && ends.contains(&";;") => break,
                _ if ends.contains(&self.reserved().as_str()) => break,
                _ => items.push(self.item()?),
            }
        }
        Ok(List(items))
    }

    fn item(&mut self) -> Read<Item> {
        let from = self.at;
        let first = self.pipeline()?;
        let mut rest = Vec::new();
        let mut to;
        loop {
            to = self.at;
            self.blank();
            let joint = match () {
                () if self.take("&&") => Joint::And,
                () if self.take("||") => Joint::Or,
                () => break,
            };
            rest.push((joint, self.following()?));
        }
        let background = !self.next_is("&>") && self.take("&");
        // `;;` ends a `case` branch and is left for the caller.
        let ends = self.next_is(";;") || self.take(";");
        if !background && !ends && !matches!(self.peek(), None | Some('\n' | ')')) {
            return Err(self.unexpected());
        }
        let text: String = self.chars[from..to.max(from)].iter().collect();
        Ok(Item { first, rest, background, text: text.trim().to_owned() })
    }

    /// Parses the pipeline after `&&` or `||`, which may start on a later line.
    fn following(&mut self) -> Read<Pipeline> {
        self.gap();
        if self.peek().is_none() { Err(Unread::More) } else { self.pipeline() }
    }

    fn pipeline(&mut self) -> Read<Pipeline> {
        let negated = self.reserved() == "!" && self.take("!");
        self.blank();
        let mut commands = vec![self.command()?];
        loop {
            self.blank();
            if self.next_is("||") || !self.take("|") {
                return Ok(Pipeline { negated, commands });
            }
            if self.take("&") {
                let last = commands.last_mut().expect("a pipeline starts with one command");
                last.redirects.push(Redirect { fd: 2, to: Target::Same(1) });
            }
            self.gap();
            if self.peek().is_none() {
                return Err(Unread::More);
            }
            commands.push(self.command()?);
        }
    }

    fn command(&mut self) -> Read<Command> {
        self.depth += 1;
        if self.depth > DEPTH {
            return Err(Unread::Wrong("commands are nested too deeply".to_owned()));
        }
        let mut redirects = Vec::new();
        let what = match self.compound()? {
            Some(what) => {
                self.blank();
                while let Some(redirect) = self.redirect()? {
                    redirects.push(redirect);
                    self.blank();
                }
                what
            }
            None => self.simple(&mut redirects)?,
        };
        self.depth -= 1;
        Ok(Command { what, redirects })
    }

    fn compound(&mut self) -> Read<Option<What>> {
        if let Some(text) = self.sum() {
            return Ok(Some(What::Sum(text)));
        }
        if self.take("(") {
            let list = self.list(&[])?;
            self.gap();
            return match self.take(")") {
                true => Ok(Some(What::Apart(Arc::new(list)))),
                false => Err(Unread::More),
            };
        }
        let word = self.reserved();
        match word.as_str() {
            "while" | "until" => {
                self.take(&word);
                let test = Arc::new(self.list(&["do"])?);
                Ok(Some(What::Loop { until: word == "until", first: None, test, body: self.body()? }))
            }
            "for" => self.for_each().map(Some),
            "case" => self.case().map(Some),
            "[[" => self.test().map(Some),
            "function" => {
                self.take("function");
                self.blank();
                let name = self.reserved();
                self.take(&name);
                self.brackets();
                self.function(name).map(Some)
            }
            "if" => self.branches().map(Some),
            "{" => {
                self.take("{");
                let list = self.list(&["}"])?;
                self.expect("}")?;
                Ok(Some(What::Group(Arc::new(list))))
            }
            "do" | "done" | "then" | "else" | "elif" | "fi" | "}" => Err(self.unexpected()),
            _ if is_function(&word) => {
                let from = self.at;
                self.take(&word);
                if self.brackets() {
                    return self.function(word).map(Some);
                }
                self.at = from;
                Ok(None)
            }
            _ => Ok(None),
        }
    }

    /// Parses `(( … ))` and returns the expression. Parentheses that are closed separately are nested
    /// subshells instead.
    fn sum(&mut self) -> Option<String> {
        if !self.next_is("((") {
            return None;
        }
        let mut depth = 0;
        for (at, c) in self.chars.iter().enumerate().skip(self.at + 2) {
            match c {
                '(' => depth += 1,
                ')' if depth > 0 => depth -= 1,
                ')' if self.chars.get(at + 1) == Some(&')') => {
                    let text = self.chars[self.at + 2..at].iter().collect();
                    self.at = at + 2;
                    return Some(text);
                }
                ')' => return None,
                _ => {}
            }
        }
        None
    }

    /// Consumes the `()` after a function name, if present.
    fn brackets(&mut self) -> bool {
        let from = self.at;
        self.blank();
        if self.take("(") {
            self.blank();
            if self.take(")") {
                return true;
            }
        }
        self.at = from;
        false
    }

    fn function(&mut self, name: String) -> Read<What> {
        if !is_function(&name) {
            return Err(self.unexpected());
        }
        self.gap();
        if self.peek().is_none() {
            return Err(Unread::More);
        }
        let first = Pipeline { negated: false, commands: vec![self.command()?] };
        let body = Item { first, rest: Vec::new(), background: false, text: name.clone() };
        Ok(What::Function { name, body: Arc::new(List(vec![body])) })
    }

    fn case(&mut self) -> Read<What> {
        self.take("case");
        let word = self.operand()?;
        self.expect("in")?;
        let mut arms = Vec::new();
        loop {
            self.gap();
            if self.reserved() == "esac" {
                self.take("esac");
                return Ok(What::Case { word, arms });
            }
            self.take("(");
            let mut patterns = Vec::new();
            while patterns.is_empty() || self.take("|") {
                self.blank();
                if self.peek().is_none() {
                    return Err(Unread::More);
                }
                patterns.push(self.operand()?);
                self.blank();
            }
            if !self.take(")") {
                return Err(if self.peek().is_none() { Unread::More } else { self.unexpected() });
            }
            arms.push((patterns, Arc::new(self.list(&[";;", "esac"])?)));
            self.take(";;");
        }
    }

    /// Parses `[[ … ]]`, where words are not split and `&&` and `<` are operators of the test.
    fn test(&mut self) -> Read<What> {
        let plain = |text: &str| Word(vec![Part { quoted: true, piece: Piece::Text(text.to_owned()) }]);
        self.take("[[");
        let mut words = vec![plain("[[")];
        loop {
            self.gap();
            if self.peek().is_none() {
                return Err(Unread::More);
            }
            if words.last() == Some(&plain("=~")) {
                let rest = self.chars[self.at..].iter();
                let pattern: String = rest.take_while(|c| !c.is_whitespace()).collect();
                self.at += pattern.chars().count();
                words.push(plain(pattern.trim_matches(['"', '\''])));
                continue;
            }
            if let Some(operator) = ["&&", "||", "(", ")", "<", ">"].into_iter().find(|o| self.take(o)) {
                words.push(plain(operator));
                continue;
            }
            let mut word = self.operand()?;
            if word.plain() == Some("]]") {
                return Ok(What::Simple { sets: Vec::new(), words });
            }
            word.0.iter_mut().for_each(|part| part.quoted = true);
            words.push(word);
        }
    }

    /// `for (( FIRST; TEST; STEP ))`
    fn counted(&mut self, text: &str) -> Read<What> {
        let parts: Vec<&str> = text.split(';').collect();
        let [first, test, step] = parts[..] else {
            return Err(Unread::Wrong(format!("syntax error: arithmetic expression required: (({text}))")));
        };
        let test = if test.trim().is_empty() { "1" } else { test };
        let sums = |texts: [&str; 2]| {
            let item = |text: &str| {
                let command = Command { what: What::Sum(text.to_owned()), redirects: Vec::new() };
                let first = Pipeline { negated: false, commands: vec![command] };
                Item { first, rest: Vec::new(), background: false, text: format!("(({text}))") }
            };
            Arc::new(List(texts.map(item).to_vec()))
        };
        self.blank();
        self.take(";");
        let body = self.body()?;
        Ok(What::Loop { until: false, first: Some(sums([first, test])), test: sums([step, test]), body })
    }

    fn body(&mut self) -> Read<Arc<List>> {
        self.expect("do")?;
        let body = self.list(&["done"])?;
        self.expect("done")?;
        Ok(Arc::new(body))
    }

    fn for_each(&mut self) -> Read<What> {
        self.take("for");
        self.blank();
        if let Some(text) = self.sum() {
            return self.counted(&text);
        }
        let name = self.reserved();
        if !is_name(&name) {
            return Err(self.unexpected());
        }
        self.take(&name);
        self.gap();
        let mut values = Vec::new();
        if self.reserved() == "in" {
            self.take("in");
            self.blank();
            while self.peek().is_some_and(|c| !is_meta(c)) {
                values.push(self.word()?);
                self.blank();
            }
        }
        self.take(";");
        Ok(What::For { name, values, body: self.body()? })
    }

    fn branches(&mut self) -> Read<What> {
        self.take("if");
        let mut arms = Vec::new();
        loop {
            let test = Arc::new(self.list(&["then"])?);
            self.expect("then")?;
            arms.push((test, Arc::new(self.list(&["elif", "else", "fi"])?)));
            if self.reserved() != "elif" {
                break;
            }
            self.take("elif");
        }
        let mut other = None;
        if self.reserved() == "else" {
            self.take("else");
            other = Some(Arc::new(self.list(&["fi"])?));
        }
        self.expect("fi")?;
        Ok(What::If { arms, other })
    }

    fn simple(&mut self, redirects: &mut Vec<Redirect>) -> Read<What> {
        let (mut sets, mut words) = (Vec::new(), Vec::new());
        loop {
            self.blank();
            if let Some(redirect) = self.redirect()? {
                redirects.push(redirect);
                continue;
            }
            match self.peek() {
                None | Some('\n' | ';' | '|' | '&' | ')') => break,
                Some('(') => return Err(self.unexpected()),
                _ => {}
            }
            let word = self.word()?;
            if let Some((name, adds)) = array(&word).filter(|_| words.is_empty() && self.take("(")) {
                return self.array(name, adds);
            }
            match assignment(&word).filter(|_| words.is_empty()) {
                Some(set) => sets.push(set),
                None => words.push(word),
            }
        }
        if sets.is_empty() && words.is_empty() && redirects.is_empty() {
            return Err(self.unexpected());
        }
        Ok(What::Simple { sets, words })
    }

    /// Parses the elements of an array up to the closing parenthesis.
    fn array(&mut self, name: String, adds: bool) -> Read<What> {
        let mut values = Vec::new();
        loop {
            self.gap();
            match self.peek() {
                None => return Err(Unread::More),
                Some(')') => {
                    self.at += 1;
                    return Ok(What::Array { name, adds, values });
                }
                Some(_) => values.push(self.operand()?),
            }
        }
    }

    fn redirect(&mut self) -> Read<Option<Redirect>> {
        let digit = self.peek().and_then(|c| c.to_digit(3)).map(|d| d as u8);
        let given = digit.filter(|_| matches!(self.chars.get(self.at + 1), Some('<' | '>')));
        if given.is_some() {
            self.at += 1;
        }
        if self.take("&>") {
            return Ok(Some(Redirect { fd: BOTH, to: Target::Write(self.operand()?) }));
        }
        let (out, input) = (given.unwrap_or(1), given.unwrap_or(0));
        let redirect = |fd, to| Ok(Some(Redirect { fd, to }));
        match () {
            () if self.take("<<<") => {
                let mut word = self.operand()?;
                word.0.push(Part { quoted: true, piece: Piece::Text("\n".to_owned()) });
                redirect(input, Target::Here(word))
            }
            () if self.take("<<") => redirect(input, Target::Here(self.here_document()?)),
            () if self.take("<") => {
                self.blank();
                // `< <(COMMAND)` reads the output of a command.
                if self.take("<(") {
                    let piece = self.inner()?;
                    return redirect(input, Target::Here(Word(vec![Part { quoted: false, piece }])));
                }
                redirect(input, Target::Read(self.operand()?))
            }
            () if self.take(">>") => redirect(out, Target::Append(self.operand()?)),
            () if self.take(">&") => match self.peek().and_then(|c| c.to_digit(3)) {
                Some(fd) => {
                    self.at += 1;
                    redirect(out, Target::Same(fd as u8))
                }
                None => Err(self.unexpected()),
            },
            () if self.take(">") => redirect(out, Target::Write(self.operand()?)),
            () => Ok(None),
        }
    }

    fn operand(&mut self) -> Read<Word> {
        self.blank();
        match self.peek() {
            Some(c) if !is_meta(c) => self.word(),
            _ => Err(self.unexpected()),
        }
    }

    /// Parses a here-document: the lines after the current one, up to the delimiter.
    fn here_document(&mut self) -> Read<Word> {
        let indented = self.take("-");
        let delimiter = self.operand()?;
        let quoted = delimiter.0.iter().any(|part| part.quoted);
        let end: String = delimiter
            .0
            .iter()
            .map(|part| if let Piece::Text(text) = &part.piece { text.as_str() } else { "" })
            .collect();
        let line_end = self.chars[self.at..].iter().position(|c| *c == '\n').map(|i| self.at + i + 1);
        let mut at = self.here.or(line_end).ok_or(Unread::More)?;
        let mut text = String::new();
        loop {
            let rest = &self.chars[at..];
            let length = rest.iter().position(|c| *c == '\n').unwrap_or(rest.len());
            let line: String = rest[..length].iter().collect();
            let line = if indented { line.trim_start_matches('\t') } else { &line };
            let is_last = length == rest.len();
            if line == end {
                // Parsing resumes here after the newline that ends the command's own line.
                self.here = Some(at + length + usize::from(!is_last));
                break;
            }
            if is_last {
                return Err(Unread::More);
            }
            text.push_str(line);
            text.push('\n');
            at += length + 1;
        }
        if quoted {
            return Ok(Word(vec![Part { quoted: true, piece: Piece::Text(text) }]));
        }
        let mut inner = Parser { chars: text.chars().collect(), at: 0, here: None, depth: self.depth + 1 };
        inner.quoted_until(None)
    }
}

/// True if `name` is a valid function name.
fn is_function(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.:".contains(c))
}

/// If `word` is exactly `NAME=` or `NAME+=`, returns the name and whether it appends.
fn array(word: &Word) -> Option<(String, bool)> {
    let name = word.plain()?.strip_suffix('=')?;
    let adds = name.ends_with('+');
    let name = name.trim_end_matches('+');
    is_name(name).then(|| (name.to_owned(), adds))
}

fn is_meta(c: char) -> bool {
    " \t\n;|&<>()".contains(c)
}

fn is_name(text: &str) -> bool {
    let mut chars = text.chars();
    chars.next().is_some_and(|c| c.is_ascii_alphabetic() || c == '_')
        && chars.all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// `NAME=value`
fn assignment(word: &Word) -> Option<(String, Word)> {
    let Some(Part { quoted: false, piece: Piece::Text(text) }) = word.0.first() else { return None };
    let (name, value) = text.split_once('=').filter(|(name, _)| is_name(name))?;
    let mut parts = word.0.clone();
    parts[0].piece = Piece::Text(value.to_owned());
    Some((name.to_owned(), Word(parts)))
}

#[cfg(test)]
mod tests;
