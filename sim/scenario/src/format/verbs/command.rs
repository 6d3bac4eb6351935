//! Syntax of the `command` and `type` verbs. Command lines are split as in a POSIX shell.

use client::command::{CommandProcess, CommandSpec};
use client::{Input, Output, Outputs, Rng};
use codecs::StdCodecs;
use rand_core::SeedableRng;
use wire::sans_io::Now;
use wire::sorted::SortedMap;

use super::{VerbInput, VerbSpec};
use crate::diagnostic::Diagnostic;
use crate::format::clusters::{expand_bootstrap, map_bootstrap_lists};
use crate::format::names::{LAB, Names, RESERVED};
use crate::format::{placement, security};
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::{Kind, Tree};
use crate::{Cluster, Duration, UserLogin, Verb};

const TEXTS: Schema = Schema::List(&Schema::Text);

pub(super) static COMMAND: VerbSpec = VerbSpec {
    key: opt(
        "command",
        Schema::Text,
        "Runs one of [Kafka's tools](../kafka.md), such as `kafka-topics`, and waits until it ends. The tool \
         runs on a host called `lab`, or on a node if the line begins with `docker compose exec broker-1`. In the \
         line, `{NODE.id}` stands for a node's id, and `{NODE.directory}` for the id of its metadata directory. \
         `NODE` is a node's name, a name from `as`, or `active-controller`. `controller-101:server.properties` is \
         that controller's configuration, for `kafka-metadata-quorum --command-config`.",
    ),
    extra_keys: &[
        "prints",
        "prints_error",
        "lacks",
        "exit",
        "stdin",
        "stdin_open",
        "files",
        "timeout",
        "background",
        "user",
        "password",
        "cluster",
    ],
    parse: |verb, names| Ok(Verb::Command(Box::new(command(verb, names)?))),
};

pub(super) static TYPE: VerbSpec = VerbSpec {
    key: opt(
        "type",
        Schema::Either(&[Schema::Text, TEXTS], "a string or a list of lines"),
        "Writes a text, or a list of lines, to the standard input of a command that runs in the background.",
    ),
    extra_keys: &["into", "end_of_input"],
    parse: |verb, names| Ok(Verb::Type(typed(verb, names)?)),
};

/// Keys that can accompany `command` and `type`.
pub(super) const EXTRA_KEYS: [Field; 13] = [
    opt(
        "prints",
        TEXTS,
        "command: Texts that standard output must contain, in this order. A text between slashes is a \
         regular expression.",
    ),
    opt("prints_error", TEXTS, "command: Like `prints`, for standard error."),
    opt(
        "lacks",
        TEXTS,
        "command: Texts that neither output may contain. A text between slashes is a regular expression.",
    ),
    opt("exit", Schema::Int(0, 255), "command: The exit code that the command must have. Default: `0`."),
    opt(
        "stdin",
        Schema::Either(&[Schema::Text, TEXTS], "a string or a list of lines"),
        "command: The standard input, as one text or as a list of lines.",
    ),
    opt(
        "stdin_open",
        Schema::Bool,
        "command: If true, standard input stays open for later `type` steps. It needs `background`. \
         Default: `false`.",
    ),
    opt(
        "into",
        Schema::Text,
        "type: The name of the command, which must have `\"stdin_open\": true`. This key is required.",
    ),
    opt(
        "end_of_input",
        Schema::Bool,
        "type: If true, standard input is closed afterwards, as with Ctrl-D. Default: `false`.",
    ),
    opt(
        "files",
        Schema::Map(&Schema::Json),
        "command: Files that the command can read. Each key is a path, and its value is the content, as a \
         string or as JSON.",
    ),
    opt(
        "timeout",
        Schema::Duration,
        "command: The longest time that the command may take. Default: `\"120s\"`.",
    ),
    opt(
        "background",
        Schema::Text,
        "command: Runs the command in the background under this name. A later step can `stop` it. \
         `prints`, `prints_error`, `lacks` and an explicit `exit` are then checked when the run ends, and \
         `timeout` does not apply.",
    ),
    opt(
        "user",
        Schema::Text,
        "command: With `security`: the user that the command logs in as, or `\"ANONYMOUS\"` for no login. \
         Default: `\"admin\"`.",
    ),
    security::PASSWORD,
];

/// A kafka-* command line.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    /// The line as written in the file, without its passwords.
    pub line: String,
    /// The line split into arguments, without `docker compose exec NODE` and without the tool's directory and
    /// `.sh` suffix.
    pub words: Vec<String>,
    /// The node on whose host the command runs, if `docker compose exec` names one.
    pub on: Option<String>,
    /// Patterns that must appear in standard output, in this order.
    pub prints: Vec<Pattern>,
    /// Patterns that must appear in standard error, in this order.
    pub prints_error: Vec<Pattern>,
    /// Patterns that must not appear in either output.
    pub lacks: Vec<Pattern>,
    /// Expected exit status. Without one, a command in the foreground must exit with 0.
    pub exit: Option<i32>,
    pub stdin: Option<String>,
    /// If true, standard input stays open for later `type` steps.
    pub stdin_open: bool,
    /// Contents of the files that the command can read, by path.
    pub files: SortedMap<String, String>,
    /// Maximum virtual time that the command may take.
    pub timeout: Duration,
    /// Name under which the command keeps running in the background.
    pub background: Option<String>,
    /// The keys `user` and `password`.
    pub login: Option<UserLogin>,
}

impl Command {
    pub const DEFAULT_TIMEOUT: Duration = Duration(120_000_000_000);

    /// Returns true if the step says anything about the output or the exit status.
    pub fn has_checks(&self) -> bool {
        self.exit.is_some()
            || [&self.prints, &self.prints_error, &self.lacks].iter().any(|list| !list.is_empty())
    }
}

/// Input for a command that runs in the background.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypedInput {
    /// Name of the command.
    pub into: String,
    /// The text, including line breaks.
    pub text: String,
    /// If true, standard input is closed after the text.
    pub end_of_input: bool,
}

/// A pattern to search for in a command's output.
#[derive(Clone, Debug)]
pub enum Pattern {
    /// A literal string.
    Text(String),
    Regex(regex::Regex),
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        match (self, other) {
            (Pattern::Text(a), Pattern::Text(b)) => a == b,
            (Pattern::Regex(a), Pattern::Regex(b)) => a.as_str() == b.as_str(),
            _ => false,
        }
    }
}

impl Pattern {
    /// Returns the end of the first match that starts at or after `from`.
    pub fn find(&self, text: &str, from: usize) -> Option<usize> {
        match self {
            Pattern::Text(t) => text[from..].find(t.as_str()).map(|i| from + i + t.len()),
            Pattern::Regex(r) => r.find_at(text, from).map(|m| m.end()),
        }
    }
}

impl std::str::FromStr for Pattern {
    type Err = String;

    /// Reads a literal string, or a regular expression between slashes.
    fn from_str(text: &str) -> Result<Pattern, String> {
        let source = text.strip_prefix('/').and_then(|t| t.strip_suffix('/')).filter(|t| !t.is_empty());
        let Some(source) = source else { return Ok(Pattern::Text(text.to_owned())) };

        // Match line by line, as a reader would expect: `.` stops at a line break, and `^` and `$` match at
        // the ends of each line.
        regex::RegexBuilder::new(source).multi_line(true).build().map(Pattern::Regex).map_err(|error| {
            let message = error.to_string();
            let last = message.lines().last().unwrap_or("").trim().trim_start_matches("error: ");
            format!("{text} is not a regular expression: {last}")
        })
    }
}

impl std::fmt::Display for Pattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Pattern::Text(t) => write!(f, "\"{t}\""),
            Pattern::Regex(r) => write!(f, "/{r}/"),
        }
    }
}

/// Returns the tools that a `command` step can run.
pub fn tools() -> Vec<&'static str> {
    client::command::names().collect()
}

fn command(verb: &VerbInput<'_>, names: &mut Names<'_>) -> Result<Command, Diagnostic> {
    let (value, step) = (verb.value, verb.step);
    let line = crate::secrets::hide(read::text(value)?).into_owned();
    let CommandLine { on, words } = tool_line(value)?;
    let nodes: Vec<&str> = names.nodes.iter().map(String::as_str).collect();
    check_node(value, on.as_deref(), &nodes)?;
    let background = step.field("background").map(|tree| background(tree, names)).transpose()?;
    Ok(Command {
        line,
        words,
        on,
        prints: patterns(step.field("prints"))?,
        prints_error: patterns(step.field("prints_error"))?,
        lacks: patterns(step.field("lacks"))?,
        exit: step.optional("exit", read::integer)?,
        stdin: step.field("stdin").map(lines),
        stdin_open: open_input(step)?,
        files: step
            .field("files")
            .map_or(&[][..], Tree::entries)
            .iter()
            .map(|e| {
                let content = match &e.value.kind {
                    Kind::Text(text) => text.clone(),
                    _ => e.value.to_json().to_string(),
                };
                (e.key.clone(), content)
            })
            .collect(),
        timeout: step.optional("timeout", read::duration)?.unwrap_or(Command::DEFAULT_TIMEOUT),
        background,
        login: security::user_login(step, &names.users)?,
    })
}

/// Returns a string unchanged, or joins a list of lines with a line break after each.
fn lines(tree: &Tree) -> String {
    match &tree.kind {
        Kind::Text(text) => text.clone(),
        _ => tree.one_or_many().iter().filter_map(Tree::text).map(|l| format!("{l}\n")).collect(),
    }
}

/// Parses `stdin_open`. It requires `background`, since no later step can run while this one waits for its
/// command.
fn open_input(step: &Tree) -> Result<bool, Diagnostic> {
    let Some(open) = step.field("stdin_open").filter(|open| open.boolean() == Some(true)) else {
        return Ok(false);
    };
    if step.field("background").is_none() {
        let text = "this command waits for input that no later step can give it";
        return Err(open.error(text).help("add \"background\", a name for \"type\""));
    }
    Ok(true)
}

fn typed(verb: &VerbInput<'_>, names: &Names<'_>) -> Result<TypedInput, Diagnostic> {
    let Some(into) = verb.step.field("into") else {
        let diagnostic = verb.value.error("\"type\" needs \"into\", the name of a command");
        return Err(diagnostic.help("a command in the background with \"stdin_open\": true"));
    };
    let name = read::text(into)?;
    if !names.background.contains(name) {
        let diagnostic = into.error(format!("no command runs in the background as \"{name}\""));
        let known: Vec<&str> = names.background.iter().map(String::as_str).collect();
        return Err(diagnostic.suggest(name, &known));
    }
    let end_of_input = verb.step.field("end_of_input").and_then(Tree::boolean).unwrap_or(false);
    Ok(TypedInput { into: name.to_owned(), text: lines(verb.value), end_of_input })
}

/// Parses the name of a background command, which must not be in use for anything else.
fn background(tree: &Tree, names: &mut Names<'_>) -> Result<String, Diagnostic> {
    let name = read::string(tree)?;
    if names.nodes.contains(&name) || names.clients.contains(&name) || RESERVED.contains(&name.as_str()) {
        let text = format!(
            "\"{name}\" cannot be the name of a command: it is reserved, or the name of a node or client"
        );
        return Err(tree.error(text).help("later steps stop the command by this name"));
    }
    names.check_not_a_cluster(&name, tree)?;
    names.background.insert(name.clone());
    Ok(name)
}

/// Splits a command line into arguments.
pub(crate) fn tool_words(value: &Tree) -> Result<Vec<String>, Diagnostic> {
    Ok(tool_line(value)?.words)
}

/// Parses the command line of an admin client of `cluster` into arguments.
pub(crate) fn client_words(value: &Tree, cluster: &Cluster) -> Result<Vec<String>, Diagnostic> {
    let CommandLine { on, mut words } = tool_line(value)?;
    if !cluster.name.is_empty() {
        words = placement::with_hosts_of(cluster, &words, on.is_some());
        words = map_bootstrap_lists(&words, |servers| expand_bootstrap([cluster].into_iter(), servers));
    }
    let nodes: &[&str] = &cluster.nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>();
    check_node(value, on.as_deref(), nodes)?;
    // An admin client runs repeatedly on its own host, even while the named node is down.
    if on.is_some() && words.iter().any(|w| w.contains("localhost")) {
        let text = "an admin client runs on its own host: no broker listens on localhost there";
        return Err(value.error(text).help("use the name of a broker, as in \"broker-1:9092\""));
    }
    match error_at_start(&words, nodes) {
        Some(error) => Err(value
            .error(format!("this command fails each time: {error}"))
            .help("check its options, and use the name of a broker, as in \"broker-1:9092\"")),
        None => Ok(words),
    }
}

/// Returns the error with which a tool fails before it sends any request. An admin client's output is
/// ignored, so a run would not reveal the error.
fn error_at_start(words: &[String], nodes: &[&str]) -> Option<String> {
    let mut spec = CommandSpec { words: words.to_vec(), ..CommandSpec::default() };
    spec.resolve(|host| nodes.contains(&host));
    let (mut tool, mut out) = (CommandProcess::new(spec, Rng::seed_from_u64(0)), Outputs::new(0));
    tool.handle(Now::default(), Input::Start, &StdCodecs, &mut out);
    if !matches!(out.items.last(), Some(Output::Exit { code: 1.. })) {
        return None;
    }
    let printed = out.items.iter().filter_map(|output| match output {
        Output::Stdout(text) | Output::Stderr(text) => Some(text.as_str()),
        _ => None,
    });
    let lines: Vec<&str> = printed.flat_map(str::lines).filter(|line| !line.is_empty()).collect();
    let cause = lines.iter().rev().find_map(|line| line.strip_prefix("Caused by: "));
    Some(cause.or(lines.first().copied()).unwrap_or_default().to_owned())
}

fn check_node(value: &Tree, on: Option<&str>, nodes: &[&str]) -> Result<(), Diagnostic> {
    match on {
        Some(name) if name != LAB && !nodes.contains(&name) => {
            let diagnostic = value.error(format!("there is no node \"{name}\" to run this on"));
            Err(diagnostic.suggest(name, nodes))
        }
        _ => Ok(()),
    }
}

/// Splits a command line, and checks that it starts with a known tool.
fn tool_line(value: &Tree) -> Result<CommandLine, Diagnostic> {
    let line = split(read::text(value)?).map_err(|message| value.error(message))?;
    let words = &line.words;
    if tools().contains(&words[0].as_str()) || client::command::kcat::Mode::of(words).is_some() {
        return Ok(line);
    }
    let diagnostic = value.error(format!("there is no tool \"{}\"", words[0]));
    let feature = match words[0].as_str() {
        "kafka-streams-groups" => "streams groups",
        "kafka-share-groups"
        | "kafka-console-share-consumer"
        | "kafka-share-consumer-perf-test"
        | "kafka-verifiable-share-consumer" => "share groups",
        name => return Err(diagnostic.suggest(name, &tools())),
    };
    Err(diagnostic.help(format!(
        "Highwater's brokers and tools lack {feature}; use a client of the kind \"program\", and --kafka 4.3.1"
    )))
}

pub(crate) fn patterns(tree: Option<&Tree>) -> Result<Vec<Pattern>, Diagnostic> {
    tree.map_or(&[][..], Tree::one_or_many).iter().map(pattern).collect()
}

fn pattern(tree: &Tree) -> Result<Pattern, Diagnostic> {
    read::text(tree)?.parse().map_err(|error: String| tree.error(error))
}

/// Rejects characters that word processors substitute, since no shell would split such a line as intended.
fn reject_typographic_characters(line: &str) -> Result<(), String> {
    if line.contains('\u{a0}') {
        return Err(
            "found a no-break space in this command line, expected spaces; word processors insert them"
                .to_owned(),
        );
    }
    for word in line.split_whitespace() {
        let mut chars = word.chars();
        match chars.next() {
            Some(dash @ ('–' | '—')) if chars.next().is_some_and(char::is_alphabetic) => {
                let option = &word[dash.len_utf8()..];
                return Err(format!(
                    "found {word}, expected --{option}; word processors replace two dashes by one"
                ));
            }
            Some(mark @ ('“' | '”' | '„' | '‘' | '’')) => {
                return Err(format!(
                    "found the quotation mark {mark}, expected ' or \\\"; word processors replace them"
                ));
            }
            _ => {}
        }
    }
    Ok(())
}

/// A parsed command line.
#[derive(Debug, PartialEq, Eq)]
struct CommandLine {
    /// The node that `docker compose exec` names.
    on: Option<String>,
    words: Vec<String>,
}

/// Splits a command line and strips `docker compose exec [-it] NODE`, the tool's directory and `.sh`.
fn split(line: &str) -> Result<CommandLine, String> {
    reject_typographic_characters(line)?;
    let mut on = None;
    let mut words = shlex::split(line).ok_or("a quotation mark in this command line is not closed")?;
    if let Some(unsupported) =
        words.iter().find(|w| matches!(w.as_str(), "|" | ">" | ">>" | "<" | "&&" | "||" | ";" | "&"))
    {
        return Err(format!(
            "found \"{unsupported}\": pipes, redirections and lists of commands are not supported; use stdin, files or another step"
        ));
    }
    if words.first().is_some_and(|w| w == "docker-compose") {
        words.splice(0..1, ["docker".to_owned(), "compose".to_owned()]);
    }
    if words.len() > 3 && words[0] == "docker" {
        let exec = words
            .iter()
            .position(|w| w == "exec")
            .ok_or("found docker without exec, expected a kafka-* command")?;
        let mut rest = words.split_off(exec + 1);
        while rest.first().is_some_and(|w| w.starts_with('-')) {
            rest.remove(0);
        }
        if rest.is_empty() {
            return Err("found docker exec without a command".to_owned());
        }
        on = Some(rest.remove(0));
        words = rest;
    }
    let Some(first) = words.first_mut() else {
        return Err("the command line is empty, expected a kafka-* command".to_owned());
    };
    let name = first.rsplit('/').next().unwrap_or(first);
    *first = name.strip_suffix(".sh").unwrap_or(name).to_owned();
    Ok(CommandLine { on, words })
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn command_lines_are_split_as_in_a_shell() {
        for (line, on, expected) in [
            ("kafka-topics --list", None, vec!["kafka-topics", "--list"]),
            ("/opt/kafka/bin/kafka-topics.sh --list", None, vec!["kafka-topics", "--list"]),
            (
                "docker compose exec broker-1 kafka-topics --list",
                Some("broker-1"),
                vec!["kafka-topics", "--list"],
            ),
            (
                "docker exec -it broker-1 /opt/bin/kafka-topics.sh --topic 'bad name!'",
                Some("broker-1"),
                vec!["kafka-topics", "--topic", "bad name!"],
            ),
        ] {
            let line = split(line).unwrap();
            assert_eq!(
                (line.on.as_deref(), line.words),
                (on, expected.into_iter().map(str::to_owned).collect())
            );
        }
        assert!(split("kafka-topics --list | grep x").unwrap_err().contains("pipes"));
        assert!(split("kafka-topics 'x").is_err());
        assert!(split("kafka-topics –list").unwrap_err().contains("expected --list"));
        assert!(split("kafka-topics --topic “a”").unwrap_err().contains("quotation mark “"));
        assert!(split("kafka-topics\u{a0}--list").unwrap_err().contains("no-break space"));
        assert!(split("kafka-topics --topic a – --x 'it’s'").is_ok());
        assert!(split("").is_err());
    }
}
