//! Finds out what a container's command does: which topics it creates, and how it starts a server.
//!
//! The parser covers what such scripts typically use: quotes, `\` at the end of a line, `;`, `&&`, `||`, `|`, `&`,
//! variables, here-documents, functions, and `for NAME in …; do … done`. The output of `$(…)` and most conditions are
//! not evaluated. A value that depends on one keeps a `$`, by which it is recognised later.

mod assignments;
mod branches;
mod functions;
mod hooks;
mod lexer;
mod scopes;
mod start;
mod tools;
mod writes;

use std::collections::{BTreeMap, BTreeSet};

use super::files;
use super::location::Passage;
use super::model::{Inventory, Setting};
use super::variables::Variables;
use branches::Branch;
use functions::Function;
pub use hooks::{check_hook, may_change_topics};
use lexer::{Command, UNQUOTED, commands, unmarked};
use scopes::{Export, Extent};
use start::{Certainty, Start};
pub use tools::parse_topic_list;
use tools::{Arguments, tool_that_changes_topics};
pub use writes::WrittenFile;

const NOT_FOLLOWED: &str = "this command was not followed; add what it does to \"topics\"";
const CREATE: &str = "--create";
/// The placeholder for a value that is assigned in a branch of `if` or `case`.
const CONDITIONAL: &str = "$(depends on a condition)";

/// Maximum number of commands to evaluate, counting each loop iteration.
const MAX_COMMANDS: usize = 10_000;
/// A long command counts as one more for each so many bytes or words, since variables can multiply its length.
const BYTES_PER_COMMAND: usize = 1 << 10;
const WORDS_PER_COMMAND: usize = 16;
/// Maximum nesting of conditions and scopes, which each command looks through.
const MAX_BRANCHES: usize = 200;
/// Maximum nesting of scripts, as in `sh -c "bash -c '…'"`.
const MAX_DEPTH: usize = 4;

/// Words that may precede a command.
const COMMAND_PREFIXES: [&str; 11] =
    ["do", "then", "else", "elif", "if", "while", "until", "!", "exec", "time", "nohup"];

/// Prefixes of scripts that create no topics: Kafka's own, and those of its images.
const KNOWN_SCRIPTS: [&str; 5] = ["kafka-", "zookeeper-", "start-kafka", "wait-for", "__cacert_entrypoint"];

/// The variable of an open loop, and its values.
type Loop = (String, Vec<String>);

/// Returns the place and the text of the file that is mounted at a path of a container, or why it cannot be read.
pub type ReadMounted<'a> = &'a dyn Fn(&str) -> Option<(Passage, Result<String, String>)>;

/// The effects of a container's command, apart from creating topics.
#[derive(Clone, Debug, Default)]
pub struct Script {
    /// True if it runs `kafka-server-start`.
    pub starts_server: bool,
    /// The properties file of `kafka-server-start`.
    pub config_file: Option<String>,
    /// `--override` arguments of `kafka-server-start`.
    pub overrides: Vec<Setting>,
    /// True if it runs the start script of its image.
    pub runs_image_script: bool,
    /// True if it runs a script file that is not mounted.
    pub has_unread_script: bool,
    /// The properties files that it writes, by path.
    pub files: BTreeMap<String, WrittenFile>,
    /// The variables of an image that it changes, with the values that the server gets.
    pub assignments: Vec<Setting>,
    /// The variables that it refers to.
    pub used_variables: BTreeSet<String>,
}

/// Evaluates the command of a container.
pub struct Reader<'a> {
    /// Variables of the container's shell.
    variables: Variables,
    /// The command or the script file that is being read.
    passage: Passage,
    /// The number of times that `--create` occurs in that passage before the current command.
    earlier_creates: usize,
    branches: Vec<Branch>,
    /// The variables that programs get.
    exported: BTreeMap<String, Export>,
    /// True after `set -a`.
    exports_all: bool,
    /// The positional parameters (`$@`).
    arguments: Vec<String>,
    functions: BTreeMap<String, Function>,
    /// True if the last command was a test, so that one after `&&` may not run.
    may_have_failed: bool,
    /// True if the current command has `exec`.
    is_exec: bool,
    start: Option<Start>,
    read_mounted: ReadMounted<'a>,
    /// Receives topics and remarks.
    inventory: &'a mut Inventory,
    result: Script,
    /// Remaining command budget.
    budget: usize,
}

impl<'a> Reader<'a> {
    pub fn new(
        variables: Variables,
        passage: Passage,
        read_mounted: ReadMounted<'a>,
        inventory: &'a mut Inventory,
    ) -> Reader<'a> {
        Reader {
            exported: variables.0.keys().map(|name| (name.clone(), Export::Certain)).collect(),
            variables,
            passage,
            earlier_creates: 0,
            branches: Vec::new(),
            exports_all: false,
            arguments: Vec::new(),
            functions: BTreeMap::new(),
            may_have_failed: false,
            is_exec: false,
            start: None,
            read_mounted,
            inventory,
            result: Script::default(),
            budget: MAX_COMMANDS,
        }
    }

    /// Evaluates a command, which finds the `files` that earlier containers have written.
    pub fn run(mut self, words: &[String], files: BTreeMap<String, WrittenFile>) -> Script {
        self.result.files = files;
        let given = self.variables.clone();
        self.checked(words, |reader| {
            reader.words(words, 0);
            reader.report_uncalled_functions();
        });
        if self.budget == 0 {
            self.inventory.remarks.difference(
                &self.passage.start,
                "a script",
                "too long to be read to its end",
            );
        }
        self.result.assignments = self.assignments(&given);
        self.result
    }

    fn charge(&mut self, commands: usize) {
        self.budget = self.budget.saturating_sub(commands);
    }

    /// Evaluates a container's command, which may be a shell with a script.
    fn words(&mut self, words: &[String], depth: usize) {
        match script_position(words).and_then(|index| words.get(index..)) {
            // The word after the script becomes `$0`.
            Some([script, rest @ ..]) if depth < MAX_DEPTH => {
                let arguments = rest.get(1..).unwrap_or_default();
                self.with_arguments(arguments, |reader| reader.child_script(script, depth));
            }
            _ => self.command(words, depth),
        }
    }

    /// Evaluates a script in a new shell. That of the container itself lasts to the end.
    fn child_script(&mut self, script: &str, depth: usize) {
        match depth {
            0 => self.script(script, 1),
            _ => self.in_scope(Extent::Subshell, |reader| reader.script(script, depth + 1)),
        }
    }

    fn script(&mut self, script: &str, depth: usize) {
        self.result.used_variables.extend(Variables::default().interpolate(script).missing);
        self.sequence(&commands(script, depth), depth);
    }

    fn sequence(&mut self, mut commands: &[Command], depth: usize) {
        let mut loops: Vec<Loop> = Vec::new();
        let mut creates = self.earlier_creates;
        while let [first, ..] = commands {
            if self.budget == 0 || self.branches.len() > MAX_BRANCHES {
                self.budget = 0;
                return;
            }
            self.earlier_creates = creates;
            self.follow_link(first.link);
            let definition = self.define_function(commands);
            if definition.is_none() {
                self.first_command(commands, &mut loops, depth);
            }
            let length = definition.unwrap_or(1);
            creates += commands[..length].iter().map(|command| command.count(CREATE)).sum::<usize>();
            commands = &commands[length..];
        }
        self.follow_link(None);
    }

    /// Evaluates the first command. The others are only used for lookahead.
    fn first_command(&mut self, commands: &[Command], loops: &mut Vec<Loop>, depth: usize) {
        let Command { words, is_forked, nested, .. } = &commands[0];
        self.charge(words.len() / WORDS_PER_COMMAND);
        self.substitutions(nested, depth);
        self.follow_brackets(commands);
        self.follow_keyword(words, commands.get(1).is_some_and(|next| next.link.is_some()));
        let mut evaluate =
            |reader: &mut Self| reader.checked(words, |reader| reader.statement(words, loops, depth));
        if *is_forked { self.in_scope(Extent::Subshell, evaluate) } else { evaluate(self) }
    }

    /// Evaluates the commands within `$(…)`, which may create topics, but start no server.
    fn substitutions(&mut self, commands: &[Command], depth: usize) {
        if commands.is_empty() {
            return;
        }
        let (start, creates) = (self.start.take(), self.earlier_creates);
        self.in_scope(Extent::Subshell, |reader| reader.sequence(commands, depth));
        (self.start, self.earlier_creates) = (start, creates);
    }

    fn statement(&mut self, all: &[String], loops: &mut Vec<Loop>, depth: usize) {
        let prefixes = all.iter().take_while(|word| COMMAND_PREFIXES.contains(&word.as_str())).count();
        let words = &all[prefixes..];
        // Every loop ends with `done`.
        let once = (String::new(), vec![String::new()]);
        loops.extend(["while", "until"].contains(&all[0].as_str()).then(|| once.clone()));
        match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["for", name, "in", ..] => {
                loops.push((name.to_owned(), self.expand(&words[3..], false)));
                self.defer(name);
            }
            ["for", ..] => loops.push(once),
            [] | ["(" | "{" | "case" | ";;", ..] => {}
            [end @ (")" | "}" | "fi" | "esac" | "done"), ..] => {
                if end == "done" {
                    loops.pop();
                }
                // The output of a whole block may be redirected.
                if !self.is_skipped() {
                    let filled = self.expand(words, false);
                    self.follow_writes(&filled);
                }
            }
            [name, ..] if self.is_skipped() => self.count_as_called(name),
            [name, ..] => {
                let is_assignment = name.contains('=');
                self.may_have_failed = !is_assignment && branches::is_test(name);
                self.is_exec = all.iter().any(|word| word == "exec");
                let before = self.results();
                self.assign(words, |reader, rest| reader.run_in_loops(loops, rest, depth));
                if self.results() == before {
                    self.report_indirect_call(words);
                }
                self.may_have_failed |= all[0] == "!";
            }
        }
    }

    /// Evaluates a command, and adds a difference if it looks like a change of topics but has had no result.
    fn checked(&mut self, words: &[String], evaluate: impl FnOnce(&mut Self)) {
        let before = self.results();
        evaluate(self);
        let is_printed = words.iter().take(2).any(|word| word == "echo");
        if !is_printed
            && self.results() == before
            && let Some(tool) = tool_that_changes_topics(&words.join(" "))
        {
            self.inventory.remarks.difference(&self.passage.skip_to(tool).start, tool, NOT_FOLLOWED);
        }
    }

    /// Returns the numbers of topics and remarks.
    fn results(&self) -> (usize, usize) {
        (self.inventory.topics.len(), self.inventory.remarks.additions)
    }

    /// Evaluates a command once for each iteration of its enclosing loops.
    fn run_in_loops(&mut self, loops: &[Loop], words: &[String], depth: usize) {
        let times = loops.iter().map(|(_, values)| values.len()).fold(1, usize::saturating_mul);
        for number in 0..times {
            let Some(budget) = self.budget.checked_sub(1) else { return };
            self.budget = budget;
            let mut rest = number;
            for (name, values) in loops {
                self.variables.0.insert(name.clone(), values[rest % values.len()].clone());
                rest /= values.len();
            }
            let filled = self.expand(words, !loops.is_empty());
            self.checked(&filled, |reader| reader.words(&filled, depth));
        }
        loops.iter().for_each(|(name, _)| self.defer(name));
    }

    /// Leaves a loop's variable unexpanded, so that a value that is built from it is completed in each iteration.
    fn defer(&mut self, name: &str) {
        self.variables.0.insert(name.to_owned(), format!("${{{name}}}"));
    }

    fn expand(&mut self, words: &[String], is_in_loop: bool) -> Vec<String> {
        let (mut all, mut bytes) = (Vec::new(), 0);
        for word in words {
            let expanded = self.expand_word(word, is_in_loop);
            bytes += expanded.iter().map(|text| text.len() + size_of::<String>()).sum::<usize>();
            if bytes / BYTES_PER_COMMAND > self.budget {
                break;
            }
            all.extend(expanded);
        }
        self.charge(bytes / BYTES_PER_COMMAND);
        all
    }

    fn expand_word(&self, word: &str, is_in_loop: bool) -> Vec<String> {
        if ["$@", "${@}", "$*"].contains(&unmarked(word)) {
            return self.arguments.clone();
        }
        let text = self.variables.expand_known(unmarked(word));
        let text = if is_in_loop { self.variables.expand_known(&text) } else { text };
        // An unknown value, such as `$(depends on a condition)`, must stay one word.
        let is_split = word.starts_with(UNQUOTED) && !text.starts_with("$(");
        if is_split { text.split_whitespace().map(str::to_owned).collect() } else { vec![text] }
    }

    fn command(&mut self, words: &[String], depth: usize) {
        let Some(first) = words.first() else { return };
        // A command may wait in an array or a variable, to be run later.
        if words.len() == 1 && first.contains(CREATE) && depth < MAX_DEPTH {
            return self.script(first, depth + 1);
        }
        self.follow_writes(words);
        // `echo kafka-topics --create …` only prints the command.
        match first.as_str() {
            "echo" | "sed" | "chmod" => return,
            "read" => return self.read_into(&words[1..]),
            "eval" if depth < MAX_DEPTH => return self.script(&words[1..].join(" "), depth + 1),
            _ => {}
        }
        let is_shell = |word: &&String| {
            word.starts_with('-') || ["bash", "sh", "source", "."].contains(&tool_name(word))
        };
        let (shell, command) = words.split_at(words.iter().take_while(is_shell).count());
        let Some((program, arguments)) = command.split_first() else { return };
        let is_sourced = shell.first().is_some_and(|word| ["source", "."].contains(&word.as_str()));
        let (results, had_server) = (self.results(), self.result.starts_server);
        let is_followed =
            self.call(program, arguments, depth) || self.script_file(program, arguments, is_sourced, depth);
        // A wrapper may run its arguments in a way that is not followed.
        if self.results() == results && self.result.starts_server == had_server {
            self.find_tool(command, is_followed);
        }
    }

    /// Evaluates a known program at any position, as in `timeout 5 kafka-topics`. If the first word `is_followed`, its
    /// own commands have shown which variables a server gets.
    fn find_tool(&mut self, words: &[String], is_followed: bool) {
        let mut certainty = if self.is_exec { Certainty::Exec } else { Certainty::UnknownProgram };
        let mut may_start = start::may_start_server(&words[0]);
        for (index, word) in words.iter().enumerate() {
            let rest = &words[index + 1..];
            match tool_name(word) {
                "kafka-topics" if Arguments::parse(rest).has("create") => {
                    return self.topic(&Arguments::parse(rest));
                }
                "kafka-server-start" => {
                    self.start_server(rest);
                    (certainty, may_start) = (Certainty::KnownScript, true);
                    break;
                }
                _ if self.is_image_script(word) => {
                    self.result.runs_image_script = true;
                    certainty = Certainty::KnownScript;
                }
                _ if !is_followed && index == 0 => self.report_unread_script(word),
                _ => {}
            }
        }
        if may_start && !is_followed {
            self.note_start(certainty);
        }
    }

    /// Evaluates a program if it is a mounted script, and returns true if so.
    fn script_file(&mut self, program: &str, arguments: &[String], is_sourced: bool, depth: usize) -> bool {
        if self.is_image_script(program) || depth >= MAX_DEPTH {
            return false;
        }
        let Some((passage, Ok(text))) = (self.read_mounted)(&files::join("/", program)) else { return false };
        let outer = std::mem::replace(&mut self.passage, passage);
        self.earlier_creates = 0;
        let evaluate = |reader: &mut Self| match is_sourced {
            true => reader.in_scope(Extent::Sourced, |reader| reader.script(&text, depth + 1)),
            false => reader.child_script(&text, depth),
        };
        match is_sourced && arguments.is_empty() {
            true => evaluate(self),
            false => self.with_arguments(arguments, evaluate),
        }
        self.passage = outer;
        true
    }

    fn report_unread_script(&mut self, program: &str) {
        let is_known = program.starts_with("/opt/bitnami/scripts/")
            || KNOWN_SCRIPTS.iter().any(|known| tool_name(program).starts_with(known));
        if program.ends_with(".sh") && !is_known {
            self.result.has_unread_script = true;
            let reason = "this script was not read; add the topics that it creates to \"topics\"";
            self.inventory.remarks.difference(&self.passage.start, program, reason);
        }
    }
}

/// Returns the name of a program without its folder and `.sh`.
fn tool_name(word: &str) -> &str {
    let name = word.rsplit('/').next().unwrap_or_default();
    name.strip_suffix(".sh").unwrap_or(name)
}

/// Returns the index of the word after a shell's `-c`.
fn script_position(words: &[String]) -> Option<usize> {
    let is_flag = |word: &String| word.starts_with('-') && !word.starts_with("--") && word.contains('c');
    words.iter().position(is_flag).map(|index| index + 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(script: &str) -> (Vec<String>, Vec<(String, String)>, usize) {
        let mut inventory = Inventory::default();
        let mut variables = Variables::default();
        variables.read_raw("BROKER=kafka:9092");
        let reader = Reader::new(variables, Passage::whole_file("c.sh", script), &|_| None, &mut inventory);
        let overrides = reader.run(&["bash".into(), "-ec".into(), script.into()], BTreeMap::new()).overrides;
        let overrides = overrides.into_iter().map(|setting| (setting.name, setting.value)).collect();
        let shown = inventory.topics.iter().map(|t| {
            let number = |n: Option<u32>| n.map_or("-".to_owned(), |n| n.to_string());
            let config: String = t.config.iter().map(|it| format!(" {}={}", it.name, it.value)).collect();
            format!("{}:{}:{}{config}", t.name, number(t.partitions), number(t.replication_factor))
        });
        (shown.collect(), overrides, inventory.remarks.list.len())
    }

    #[test]
    fn topics_are_extracted_from_scripts() {
        let script = r#"
            # blocks until kafka is reachable
            kafka-topics --bootstrap-server $BROKER --list
            echo -e 'kafka-topics --create' && \
            /opt/kafka/bin/kafka-topics.sh --create --if-not-exists --topic orders --partitions 3 \
                --replication-factor=2 --config retention.ms=1000 --config cleanup.policy=compact > /dev/null;
            while ! nc -z kafka 9092; do sleep 1; done
            (sleep 5 && kafka-topics --create --topic "a.b") &
            N=4
            L="y z"; for t in x $L; do for s in 1 2; do kafka-topics --create --topic $t-$s --partitions $N; done; done
            sh -c "kafka-topics --create --topic inner"
            kafka-topics --create --topic $(date)
            bash ./more-topics.sh
        "#;
        let (topics, _, remarks) = read(script);
        let expected = ["orders:3:2 retention.ms=1000 cleanup.policy=compact", "a.b:-:-"];
        assert_eq!(topics[..2], expected);
        assert_eq!(topics[2..8], ["x-1:4:-", "y-1:4:-", "z-1:4:-", "x-2:4:-", "y-2:4:-", "z-2:4:-"]);
        assert_eq!(topics[8], "inner:-:-");
        assert_eq!((topics.len(), remarks), (9, 2), "{topics:?}");
    }

    #[test]
    fn the_budget_may_end_within_a_subshell() {
        let values = "x ".repeat(110);
        let script =
            format!("docker/run & for a in {values}; do for b in {values}; do KAFKA_OPTS=a true; done; done");
        assert_eq!(read(&script).2, 1);
    }

    #[test]
    fn deep_nesting_ends_the_reading_with_a_remark() {
        let remarks = |depth: usize| read(&"{ ".repeat(depth)).2;
        assert_eq!((remarks(MAX_BRANCHES), remarks(MAX_BRANCHES + 2)), (0, 1));
    }

    #[test]
    fn server_overrides_are_extracted() {
        let (_, overrides, _) = read(
            "bin/kafka-server-start.sh config/server.properties --override a.b=c=d --override e=$BROKER",
        );
        assert_eq!(overrides, [("a.b".into(), "c=d".into()), ("e".into(), "kafka:9092".to_owned())]);
    }

    proptest! {
        #[test]
        fn script_parser_never_panics(script in "(for |in |do |done|;|a|'|\"|\\$|\\\\|\n|kafka-topics |--create |--topic|=| |<<|>|cat |sed |a\\.properties|if |fi|\\(|\\)|\\{ |\\}|local |&&|\\|\\||f\\(\\)|return|\\[\\[ ){0,30}") {
            let _ = read(&script);
        }
    }
}
