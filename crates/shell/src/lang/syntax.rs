//! What a line of shell consists of: lists of pipelines of commands, and the words of these.

use std::sync::Arc;

/// Commands behind each other.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct List(pub Vec<Item>);

/// Pipelines joined by `&&` and `||`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// The first of them.
    pub first: Pipeline,
    /// The others, with what stands before each.
    pub rest: Vec<(Joint, Pipeline)>,
    /// Whether `&` stands behind it.
    pub background: bool,
    /// As it was typed.
    pub text: String,
}

/// On what a pipeline depends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joint {
    /// `&&`: what came before went well.
    And,
    /// `||`: it did not.
    Or,
}

/// Commands of which each reads what the one before it prints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pipeline {
    /// `!` stands before it.
    pub negated: bool,
    /// At least one.
    pub commands: Vec<Command>,
}

/// A command, and where it reads and prints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// What it does.
    pub what: What,
    /// In their order.
    pub redirects: Vec<Redirect>,
}

/// What a command does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// Variables, then a name and its arguments.
    Simple {
        /// `NAME=value`
        sets: Vec<(String, Word)>,
        /// None if only variables are set.
        words: Vec<Word>,
    },
    /// `while`, `until`, and `for (( … ))`.
    Loop {
        /// Whether it ends when the test holds.
        until: bool,
        /// The test of the first round, if it is another one.
        first: Option<Arc<List>>,
        /// The test.
        test: Arc<List>,
        /// What is repeated.
        body: Arc<List>,
    },
    /// `for NAME in …`
    For {
        /// The variable.
        name: String,
        /// Its values.
        values: Vec<Word>,
        /// What is repeated.
        body: Arc<List>,
    },
    /// `if`
    If {
        /// Tests, and what is done if one holds.
        arms: Vec<(Arc<List>, Arc<List>)>,
        /// `else`
        other: Option<Arc<List>>,
    },
    /// `case WORD in PATTERN) …;; esac`
    Case {
        /// What is compared.
        word: Word,
        /// Patterns, and what is done if one fits.
        arms: Vec<(Vec<Word>, Arc<List>)>,
    },
    /// `NAME() { …; }`
    Function {
        /// Its name.
        name: String,
        /// What it does.
        body: Arc<List>,
    },
    /// `NAME=( … )`
    Array {
        /// The variable.
        name: String,
        /// Whether it keeps what it has: `+=`.
        adds: bool,
        /// Its values.
        values: Vec<Word>,
    },
    /// `(( … ))`
    Sum(String),
    /// `{ …; }`
    Group(Arc<List>),
    /// `( … )`: what it sets and where it goes is forgotten at its end.
    Apart(Arc<List>),
}

/// Where a command reads or prints instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Redirect {
    /// 0, 1 or 2; [`BOTH`] for standard output and standard error.
    pub fd: u8,
    /// Where to.
    pub to: Target,
}

/// Standard output and standard error together.
pub const BOTH: u8 = 3;

/// The other end of a redirection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// `< FILE`
    Read(Word),
    /// `> FILE`
    Write(Word),
    /// `>> FILE`
    Append(Word),
    /// The text of a here-document.
    Here(Word),
    /// `>&1`
    Same(u8),
}

/// A word: its parts stand together.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Word(pub Vec<Part>);

/// A part of a word.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// Inside quotation marks, where nothing is split.
    pub quoted: bool,
    /// What stands there.
    pub piece: Piece,
}

/// What a part of a word is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece {
    /// Itself.
    Text(String),
    /// `$NAME`, and `${NAME…}`
    Variable(String, Shape),
    /// `$( … )`
    Output(Arc<List>),
    /// `$(( … ))`
    Sum(String),
}

/// What becomes of a variable's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Nothing.
    Whole,
    /// `${NAME:-…}`: something else if it is empty.
    Or(Word),
    /// `${#NAME}`: how long it is, or how many values an array has.
    Length,
    /// `${NAME#…}`, `${NAME%…}`: without what fits a pattern at its beginning or end.
    Without {
        /// Whether at its end.
        end: bool,
        /// Whether as much as possible: `##` and `%%`.
        longest: bool,
        /// The pattern.
        pattern: Word,
    },
}

impl Word {
    /// The word if it is plain text without any quotation mark.
    pub fn plain(&self) -> Option<&str> {
        match self.0.as_slice() {
            [Part { quoted: false, piece: Piece::Text(text) }] => Some(text),
            _ => None,
        }
    }
}
