//! The key `cluster_from`, with which a scenario takes its cluster and topics from another file.
//!
//! Loading a scenario replaces the key by those values, all on its line. The text is then complete, so records, films,
//! shrunk scenarios, fingerprints and the search for passwords need not know of the other file. [`Sources`] remembers
//! where each value came from, so that a message can point at the file in which it was written.

use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use user_files::InputKind;

use super::is_scenario_key;
use crate::diagnostic::Diagnostic;
use crate::syntax::lines::LineIndex;
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::{self, Entry, Kind, Tree};

pub(crate) const KEY: &str = "cluster_from";

pub(super) const FIELD: Field = opt(
    KEY,
    Schema::Text,
    "In place of `cluster`: [another file](../scenarios.md#share-a-cluster), relative to this one, whose `cluster` or \
     `clusters`, `links`, `topics`, `differences` and `defects` this scenario takes.",
);

/// The keys that describe nodes. Only one of the two files can have them.
const NODES: [&str; 2] = ["cluster", "clusters"];
/// The lists that are taken too. A scenario's own elements follow those of the other file.
const LISTS: [&str; 4] = ["topics", "links", "differences", "defects"];
/// The further keys of a file that has no steps.
const DESCRIPTIONS: [&str; 4] = ["$schema", "title", "about", "from"];

/// The longest chain of files, each of which takes its cluster from the next.
const MAX_FILES: usize = 16;

/// A file as it was written, and what has been inserted into it from the file that it names.
#[derive(Debug)]
pub(crate) struct Sources {
    pub path: PathBuf,
    pub text: String,
    lines: LineIndex,
    /// In the order of the text.
    insertions: Vec<Insertion>,
    other: Option<Box<Sources>>,
}

/// Values of the other file, on one line.
#[derive(Debug)]
struct Insertion {
    /// The part of the written text that they replace, which may be empty.
    replaced: Range<usize>,
    text: String,
    /// For each key and value, its offset in `text` and its span in the other file's complete text.
    tokens: Vec<(usize, Range<usize>)>,
}

/// A mistake in one of the files, whose span is in the complete text of `sources`.
pub(crate) struct SourceError {
    pub sources: Box<Sources>,
    pub diagnostic: Diagnostic,
}

/// Returns true for the text of a file that describes a cluster for others, and is no scenario itself.
pub fn is_cluster_file(text: &str) -> bool {
    tree::parse(text).is_ok_and(|root| {
        let has_cluster = NODES.iter().chain([&KEY]).any(|key| root.field(key).is_some());
        has_cluster && root.entries().iter().all(|entry| belongs_in_cluster_file(&entry.key))
    })
}

fn belongs_in_cluster_file(key: &str) -> bool {
    key == KEY || NODES.contains(&key) || LISTS.contains(&key) || DESCRIPTIONS.contains(&key)
}

/// Fails if a tree still has the key, because it did not come from a file.
pub(crate) fn refuse_unread(root: &Tree) -> Result<(), Diagnostic> {
    let Some(name) = root.field(KEY) else { return Ok(()) };
    let text = format!(
        "\"{KEY}\" names a file, but no file can be read here: it works only at the top level of a scenario \
         that is itself read from a file"
    );
    Err(name
        .error(text)
        .help("use the text that `highwater scenarios FILE` prints, which has the cluster in it"))
}

impl Sources {
    /// Returns the sources of a text that is complete.
    pub fn single(path: &Path, text: String) -> Sources {
        let lines = LineIndex::new(&text);
        Sources { path: path.to_owned(), text, lines, insertions: Vec::new(), other: None }
    }

    /// Reads the files from which the scenario at `path` takes its cluster.
    pub fn read(path: &Path, text: String) -> Result<Sources, SourceError> {
        Sources::read_chain(path, text, &mut Vec::new())
    }

    /// `chain` identifies the files that have led to this one.
    fn read_chain(path: &Path, text: String, chain: &mut Vec<PathBuf>) -> Result<Sources, SourceError> {
        let own = Sources::single(path, text);
        // A syntax error is left to the caller, which parses the complete text.
        let root = own.text.contains(KEY).then(|| tree::parse(&own.text).ok()).flatten();
        let entry = root.iter().flat_map(Tree::entries).find(|entry| entry.key == KEY);
        let (Some(root), Some(entry)) = (&root, entry) else { return Ok(own) };

        chain.push(identity(path));
        let (other_path, other_text) = match read_named(path, &entry.value, chain) {
            Ok(file) => file,
            Err(diagnostic) => return Err(own.error(diagnostic)),
        };
        let other = Sources::read_chain(&other_path, other_text, chain)?;
        let other_root = match parse_other(&other.complete_text()) {
            Ok(root) => root,
            Err(diagnostic) => return Err(other.error(diagnostic)),
        };

        match insertions(&own.text, root, entry, &other_root) {
            Ok(insertions) => Ok(Sources { insertions, other: Some(Box::new(other)), ..own }),
            Err(diagnostic) => Err(own.error(diagnostic)),
        }
    }

    fn error(self, diagnostic: Diagnostic) -> SourceError {
        SourceError { sources: Box::new(self), diagnostic }
    }

    /// Returns the text with the values of the other file. All that was written in this file keeps its line.
    pub fn complete_text(&self) -> String {
        let mut complete = String::new();
        let mut copied = 0;
        for insertion in &self.insertions {
            complete += &self.text[copied..insertion.replaced.start];
            complete += &insertion.text;
            copied = insertion.replaced.end;
        }
        complete + &self.text[copied..]
    }

    /// Returns the file in which a span of the complete text was written, and its span there.
    pub fn locate(&self, span: &Range<usize>) -> (&Sources, Range<usize>) {
        let mut start = span.start;
        for Insertion { replaced, text, tokens } in &self.insertions {
            // `start` is an offset in a text that lacks the earlier insertions.
            let Some(offset) = start.checked_sub(replaced.start) else { break };
            let token = tokens[..tokens.partition_point(|(at, _)| *at <= offset)].last();
            if let (Some((_, token)), Some(other)) = (token.filter(|_| offset < text.len()), &self.other) {
                // An error about a whole object marks only its opening brace.
                let end = if span.len() == 1 { token.start + 1 } else { token.end };
                return other.locate(&(token.start..end));
            }
            start = replaced.end + offset.saturating_sub(text.len());
        }

        let boundary = |offset: usize| self.text.floor_char_boundary(offset);
        (self, boundary(start)..boundary(start + span.len()))
    }

    /// Returns the file in which an offset of the complete text was written, and its line there.
    pub fn line(&self, offset: usize) -> (&Path, usize) {
        let (file, span) = self.locate(&(offset..offset));
        (&file.path, file.lines.line(span.start))
    }

    /// Returns `line 3`, followed by the name of the file unless it is the scenario's.
    pub fn describe_line(&self, offset: usize) -> String {
        match self.line(offset) {
            (path, line) if path == self.path => format!("line {line}"),
            (path, line) => format!("line {line} of {}", path.display()),
        }
    }
}

fn identity(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Returns the path and the text of the file that the file at `path` names.
fn read_named(path: &Path, name: &Tree, chain: &[PathBuf]) -> Result<(PathBuf, String), Diagnostic> {
    let written = PathBuf::from(read::text(name)?);
    let other = path.parent().unwrap_or(Path::new("")).join(&written);
    let shown = other.display();
    let refuse = |problem: String| {
        name.error(problem)
            .help("name a JSON file with a \"cluster\", by its path from the folder of this file")
    };

    if matches!(written.components().next(), Some(Component::RootDir | Component::Prefix(_))) {
        return Err(refuse(format!("\"{KEY}\" takes no absolute path")));
    }
    if chain.last() == Some(&identity(&other)) {
        return Err(refuse("a file cannot take its cluster from itself".to_owned()));
    }
    if chain.contains(&identity(&other)) {
        let text = format!("\"{KEY}\" leads in a circle back to {shown}, so none of the files has a cluster");
        return Err(name.error(text).help(format!("replace \"{KEY}\" by \"cluster\" in one of the files")));
    }
    if chain.len() >= MAX_FILES {
        return Err(refuse(format!("found a chain of more than {MAX_FILES} files with \"{KEY}\"")));
    }
    // Opening a pipe would block.
    if other.exists() && !other.is_file() {
        return Err(refuse(format!("{shown} is not a regular file")));
    }

    let text =
        user_files::read(&other, InputKind::Scenario).map_err(|error| refuse(error.in_file(&shown)))?;

    // Later errors quote their lines. A third-party scenario could copy a line of any file into a report with those, so
    // until the file is recognised, an error gives only a position.
    let unrecognised = |offset: usize, problem: &str| {
        let line = LineIndex::new(&text).line(offset);
        let help = format!(
            "if the file is meant to describe a cluster, `highwater check {shown}` shows the mistake"
        );
        name.error(format!("{shown}:{line}: {problem}")).help(help)
    };
    let root =
        tree::parse(&text).map_err(|error| unrecognised(error.span.start, "this is not valid JSON"))?;
    if NODES.iter().chain([&KEY]).all(|key| root.field(key).is_none()) {
        return Err(refuse(format!("{shown} has no \"cluster\"")));
    }
    let is_known = |key: &str| is_scenario_key(key) || belongs_in_cluster_file(key);
    if let Some(entry) = root.entries().iter().find(|entry| !is_known(&entry.key)) {
        return Err(unrecognised(entry.key_span.start, "no scenario has this key"));
    }
    Ok((other, text))
}

/// Parses the other file. It may be a whole scenario, whose clients and steps are its own affair.
fn parse_other(text: &str) -> Result<Tree, Diagnostic> {
    let root = tree::parse(text)?;
    let is_scenario = root.field("steps").is_some();
    let is_known = |key: &str| is_scenario || belongs_in_cluster_file(key);

    if let Some(entry) = root.entries().iter().find(|entry| !is_known(&entry.key)) {
        let help = format!("\"{KEY}\" takes only these keys: {}", [&NODES[..], &LISTS].concat().join(", "));
        return Err(entry
            .key_error(format!("no scenario can take \"{}\" from this file", entry.key))
            .help(help));
    }
    Ok(root)
}

/// Returns what a file takes from the other one. `reference` is its entry `cluster_from`.
fn insertions(
    text: &str,
    root: &Tree,
    reference: &Entry,
    other: &Tree,
) -> Result<Vec<Insertion>, Diagnostic> {
    if let Some(own) = root.entries().iter().find(|entry| NODES.contains(&entry.key.as_str())) {
        let error = own.key_error(format!("found both \"{}\" and \"{KEY}\", expected one of them", own.key));
        return Err(error.help("to change a value of the other file's cluster, write a variant or use --set"));
    }

    let mut all = Vec::new();
    let mut in_place = Insertion::at(reference.key_span.start..reference.value.span.end);
    let is_taken = |entry: &&Entry| NODES.iter().chain(&LISTS).any(|key| *key == entry.key);
    for entry in other.entries().iter().filter(is_taken) {
        match root.field(&entry.key) {
            None => in_place.push_entry(entry),
            Some(Tree { kind: Kind::List(own), span }) => {
                let after_bracket = span.start + 1;
                let mut elements = Insertion::at(after_bracket..after_bracket);
                entry.value.one_or_many().iter().for_each(|element| elements.push_element(element));
                if !own.is_empty() {
                    elements.separate();
                }
                all.push(elements);
            }
            Some(own) => {
                let text =
                    format!("found {}, expected a list to add to that of the other file", own.describe());
                return Err(own.error(text).help("put it into [ and ]"));
            }
        }
    }

    in_place.text.extend(text[in_place.replaced.clone()].matches('\n'));
    all.push(in_place);
    all.sort_by_key(|insertion| insertion.replaced.start);
    Ok(all)
}

impl Insertion {
    fn at(replaced: Range<usize>) -> Insertion {
        Insertion { replaced, text: String::new(), tokens: Vec::new() }
    }

    /// Writes a comma, unless a list or an object has just begun.
    fn separate(&mut self) {
        if !self.text.is_empty() && !self.text.ends_with(['[', '{']) {
            self.text += ", ";
        }
    }

    fn push_entry(&mut self, entry: &Entry) {
        self.separate();
        self.tokens.push((self.text.len(), entry.key_span.clone()));
        self.text += &serde_json::Value::from(entry.key.as_str()).to_string();
        self.text += ": ";
        self.push_value(&entry.value);
    }

    fn push_element(&mut self, element: &Tree) {
        self.separate();
        self.push_value(element);
    }

    fn push_value(&mut self, value: &Tree) {
        self.tokens.push((self.text.len(), value.span.clone()));
        match &value.kind {
            Kind::Map(entries) => {
                self.text.push('{');
                entries.iter().for_each(|entry| self.push_entry(entry));
                self.text.push('}');
            }
            Kind::List(elements) => {
                self.text.push('[');
                elements.iter().for_each(|element| self.push_element(element));
                self.text.push(']');
            }
            Kind::Number(digits) => self.text += digits,
            Kind::Null | Kind::Bool(_) | Kind::Text(_) => self.text += &value.to_json().to_string(),
        }
    }
}
