//! Finds out what a container's command does: which topics it creates, and how it starts a server.
//!
//! The parser covers what such scripts typically use: quotes, `\` at the end of a line, `;`, `&&`, `||`, `|`, `&`,
//! variables, here-documents, and `for NAME in …; do … done`. `$(…)` and most conditions are not
//! evaluated. A value that depends on one keeps a `$`, by which it is recognised later.

mod branches;
mod hooks;
mod lexer;
mod scopes;
mod writes;

use std::collections::{BTreeMap, BTreeSet};

use super::location::Passage;
use super::model::{Inventory, Setting, Topic};
use super::variables::Variables;
use super::{Location, files};
use branches::Branch;
pub use hooks::{check_hook, may_change_topics};
use lexer::{Command, commands};
pub use writes::WrittenFile;

const NOT_FOLLOWED: &str = "this command was not followed; add what it does to \"topics\"";
const CREATE: &str = "--create";
/// The placeholder for a value that is assigned in a branch of `if` or `case`.
const CONDITIONAL: &str = "$(depends on a condition)";

/// Maximum number of commands to evaluate, counting each loop iteration.
const MAX_COMMANDS: usize = 10_000;
/// A long command counts as one more for each so many bytes, since variables can multiply its length.
const BYTES_PER_COMMAND: usize = 1 << 10;
/// Maximum number of assignments that become settings. Kafka has fewer.
const MAX_ASSIGNMENTS: usize = 500;
/// Maximum nesting of scripts, as in `sh -c "bash -c '…'"`.
const MAX_DEPTH: usize = 4;

/// Words that may precede a command.
const COMMAND_PREFIXES: [&str; 10] = ["do", "then", "else", "elif", "if", "{", "!", "exec", "time", "nohup"];

/// Prefixes of scripts that create no topics: Kafka's own, and those of its images.
const KNOWN_SCRIPTS: [&str; 5] = ["kafka-", "zookeeper-", "start-kafka", "wait-for", "__cacert_entrypoint"];

/// Ends of the paths of the images' scripts that turn variables into settings.
const IMAGE_SCRIPTS: [&str; 7] = [
    "docker/run",
    "docker/configure",
    "docker/launch",
    "kafka/run.sh",
    "kafka/setup.sh",
    "start-kafka.sh",
    "docker-entrypoint.sh",
];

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
    /// The variables of an image that it assigns, with their last values.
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
    /// The names of the variables that have been assigned.
    assigned: BTreeSet<String>,
    /// The variables of an image that have ended with a subshell, with their last values there.
    ended: BTreeMap<String, String>,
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
            variables,
            passage,
            earlier_creates: 0,
            branches: Vec::new(),
            assigned: BTreeSet::new(),
            ended: BTreeMap::new(),
            read_mounted,
            inventory,
            result: Script::default(),
            budget: MAX_COMMANDS,
        }
    }

    /// Evaluates a command, which finds the `files` that earlier containers have written.
    pub fn run(mut self, words: &[String], files: BTreeMap<String, WrittenFile>) -> Script {
        self.result.files = files;
        self.checked(words, |reader| reader.words(words, 0));
        if self.budget == 0 {
            self.inventory.remarks.difference(
                &self.passage.start,
                "a script",
                "too long to be read to its end",
            );
        }
        // Any program that has got them may be the one that starts the server.
        if !self.has_started_server() {
            self.assigned.extend(self.ended.keys().cloned());
            self.variables.0.append(&mut self.ended);
        }
        let of_image = self.assigned.iter().filter(|name| is_image_variable(name));
        let setting =
            |name: &String| Setting::new(name, &self.variables.0[name], &self.passage.skip_to(name).start);
        self.result.assignments = of_image.take(MAX_ASSIGNMENTS).map(setting).collect();
        self.result
    }

    fn has_started_server(&self) -> bool {
        self.result.runs_image_script || self.result.starts_server
    }

    /// Evaluates a container's command, which may be a shell with a script.
    fn words(&mut self, words: &[String], depth: usize) {
        match script_position(words).and_then(|index| words.get(index)) {
            Some(script) if depth < MAX_DEPTH => self.child_script(script, depth),
            _ => self.command(words, depth),
        }
    }

    /// Evaluates a script in a new shell. That of the container itself lasts to the end.
    fn child_script(&mut self, script: &str, depth: usize) {
        match depth {
            0 => self.script(script, 1),
            _ => self.in_subshell(|reader| reader.script(script, depth + 1)),
        }
    }

    fn script(&mut self, script: &str, depth: usize) {
        self.result.used_variables.extend(Variables::default().interpolate(script).missing);
        // Enclosing loops, each with its variable and values.
        let mut loops: Vec<(String, Vec<String>)> = Vec::new();
        let (mut creates, mut follows_test) = (self.earlier_creates, false);
        for Command { words, chain, is_nested } in commands(script, depth) {
            self.earlier_creates = creates;
            creates += words.iter().map(|word| word.matches(CREATE).count()).sum::<usize>();
            // The assignments of a subshell do not last either.
            let is_conditional = is_nested || chain == Some('|') || chain.is_some() && follows_test;
            if !is_nested {
                follows_test =
                    chain.is_some() && follows_test || ["[", "[[", "test"].contains(&words[0].as_str());
            }
            if self.follow_brackets(&words, is_conditional) {
                continue;
            }
            self.follow_branches(&words);
            self.branches.extend(is_conditional.then(|| Branch::Undecided(Vec::new())));
            self.checked(&words, |reader| reader.statement(&words, &mut loops, depth));
            if is_conditional {
                self.close_branch();
            }
        }
    }

    fn statement(&mut self, mut words: &[String], loops: &mut Vec<(String, Vec<String>)>, depth: usize) {
        while let [word, rest @ ..] = words {
            match word.as_str() {
                // These loops also end with `done`.
                "while" | "until" => loops.push((String::new(), vec![String::new()])),
                word if COMMAND_PREFIXES.contains(&word) => {}
                _ => break,
            }
            words = rest;
        }
        match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["for", name, "in", ref values @ ..] => {
                let values = values.iter().flat_map(|v| {
                    let filled = self.variables.expand_known(v);
                    filled.split_whitespace().map(str::to_owned).collect::<Vec<_>>()
                });
                loops.push((name.to_owned(), values.take(MAX_COMMANDS).collect()));
                self.defer(name);
            }
            ["done", ..] => drop(loops.pop()),
            [_, ..] if !self.is_skipped() => {
                self.assign(words, |reader, rest| reader.run_in_loops(loops, rest, depth));
            }
            _ => {}
        }
    }

    /// Evaluates a command, and adds a difference if it looks like a change of topics but has had no result.
    fn checked(&mut self, words: &[String], evaluate: impl FnOnce(&mut Self)) {
        let results = |inventory: &Inventory| (inventory.topics.len(), inventory.remarks.additions);
        let before = results(self.inventory);
        evaluate(self);
        let is_printed = words.iter().take(2).any(|word| word == "echo");
        if !is_printed
            && results(self.inventory) == before
            && let Some(tool) = tool_that_changes_topics(&words.join(" "))
        {
            self.inventory.remarks.difference(&self.passage.skip_to(tool).start, tool, NOT_FOLLOWED);
        }
    }

    /// Evaluates a command once for each iteration of its enclosing loops.
    fn run_in_loops(&mut self, loops: &[(String, Vec<String>)], words: &[String], depth: usize) {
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
            let bytes: usize = filled.iter().map(String::len).sum();
            self.budget = self.budget.saturating_sub(bytes / BYTES_PER_COMMAND);
            self.checked(&filled, |reader| reader.words(&filled, depth));
        }
        loops.iter().for_each(|(name, _)| self.defer(name));
    }

    /// Leaves a loop's variable unexpanded, so that a value that is built from it is completed in each iteration.
    fn defer(&mut self, name: &str) {
        self.variables.0.insert(name.to_owned(), format!("${{{name}}}"));
    }

    fn expand(&self, words: &[String], is_in_loop: bool) -> Vec<String> {
        let script = script_position(words);
        let expand = |(index, word): (usize, &String)| {
            let text = self.variables.expand_known(word);
            let text = if is_in_loop { self.variables.expand_known(&text) } else { text };
            // Quotes are gone by now, but a variable that holds options is used within them only as a script.
            let holds_options = word.starts_with('$')
                && script != Some(index)
                && text.split_whitespace().any(|part| part.starts_with("--"));
            if holds_options { text.split_whitespace().map(str::to_owned).collect() } else { vec![text] }
        };
        words.iter().enumerate().flat_map(expand).collect()
    }

    fn command(&mut self, words: &[String], depth: usize) {
        let Some(first) = words.first() else { return };
        // A command may wait in an array or a variable, to be run later.
        if words.len() == 1 && first.contains(CREATE) && depth < MAX_DEPTH {
            return self.script(first, depth + 1);
        }
        self.follow_writes(words);
        // `echo kafka-topics --create …` only prints the command.
        if ["echo", "sed", "chmod"].contains(&first.as_str()) {
            return;
        }
        for (index, word) in words.iter().enumerate() {
            let rest = &words[index + 1..];
            match tool_name(word) {
                "kafka-topics" if Arguments::parse(rest).has("create") => {
                    return self.topic(&Arguments::parse(rest));
                }
                "kafka-server-start" => return self.start_server(rest),
                _ => self.result.runs_image_script |= self.is_image_script(word),
            }
        }
        let is_shell = |word: &&String| {
            word.starts_with('-') || ["bash", "sh", "source", "."].contains(&tool_name(word))
        };
        if let Some(program) = words.iter().find(|word| !is_shell(word)) {
            self.script_file(program, ["source", "."].contains(&first.as_str()), depth);
        }
    }

    fn is_image_script(&self, path: &str) -> bool {
        // Bitnami's have names that anyone might choose.
        let is_bitnami = ["/entrypoint.sh", "/run.sh"].contains(&path) && (self.read_mounted)(path).is_none();
        is_bitnami || IMAGE_SCRIPTS.iter().any(|script| path.ends_with(script))
    }

    fn start_server(&mut self, words: &[String]) {
        if self.result.starts_server {
            let reason = "the script starts it in several ways, and the last one was taken";
            self.inventory.remarks.difference(&self.passage.start, "kafka-server-start", reason);
            self.result.overrides.clear();
        }
        for (name, value) in Arguments::parse(words).all("override").filter_map(|text| text.split_once('=')) {
            let setting = Setting::new(name, value, &self.passage.skip_to(name).start);
            self.result.overrides.push(setting.written_as(format!("--override {name}")));
        }
        self.result.config_file = words.iter().find(|word| !word.starts_with('-')).cloned();
        self.result.starts_server = true;
    }

    /// Evaluates a program if it is a mounted script.
    fn script_file(&mut self, program: &str, is_sourced: bool, depth: usize) {
        if self.is_image_script(program) {
            return;
        }
        match (self.read_mounted)(&files::join("/", program)) {
            Some((passage, Ok(text))) if depth < MAX_DEPTH => {
                let outer = std::mem::replace(&mut self.passage, passage);
                self.earlier_creates = 0;
                match is_sourced {
                    true => self.script(&text, depth + 1),
                    false => self.child_script(&text, depth),
                }
                self.passage = outer;
            }
            _ if !program.ends_with(".sh") || program.starts_with("/opt/bitnami/scripts/") => {}
            _ if KNOWN_SCRIPTS.iter().any(|known| tool_name(program).starts_with(known)) => {}
            _ => {
                self.result.has_unread_script = true;
                let reason = "this script was not read; add the topics that it creates to \"topics\"";
                self.inventory.remarks.difference(&self.passage.start, program, reason);
            }
        }
    }

    fn topic(&mut self, arguments: &Arguments<'_>) {
        let name = arguments.last("topic").unwrap_or_default().trim();
        let number = |option: &str| arguments.last(option).and_then(|value| value.trim().parse().ok());
        let has_factor = number("replication-factor").is_some()
            || arguments.last("replication-factor").is_none_or(|it| it == "-1");
        if name.is_empty() || name.contains('$') || !has_factor || arguments.has_unknown_options {
            let reason =
                "the topic's name or replicas are known only at run time; add it to \"topics\" by hand";
            return self.inventory.remarks.difference(&self.passage.start, "kafka-topics --create", reason);
        }
        let replicas = |list: &str| list.split(':').map(|id| id.trim().parse().ok()).collect();
        let command =
            self.passage.skip_to_nth(CREATE, self.earlier_creates).back_to("kafka-topics", &self.passage);
        let written = |option: &str, value: &str| Setting::new(option, value, &command.skip_to(option).start);
        let source = |option: &str| Some(written(&format!("--{option}"), arguments.last(option)?));
        let topic = Topic {
            name: name.to_owned(),
            replicas_source: source("replica-assignment").or_else(|| source("replication-factor")),
            partitions: number("partitions"),
            replication_factor: number("replication-factor"),
            assignment: arguments
                .last("replica-assignment")
                .and_then(|a| a.split(',').map(replicas).collect()),
            config: arguments
                .all("config")
                .filter_map(|c| c.split_once('='))
                .map(|(name, value)| written(name, value))
                .collect(),
            created_at: arguments
                .last("bootstrap-server")
                .or(arguments.last("zookeeper"))
                .unwrap_or_default()
                .to_owned(),
            location: command.start.clone(),
        };
        self.inventory.topics.push(topic);
    }
}

fn is_image_variable(name: &str) -> bool {
    name.starts_with("KAFKA_") || name == "CLUSTER_ID"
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

/// Returns the tool with which a text creates topics, or changes what they survive.
fn tool_that_changes_topics(text: &str) -> Option<&'static str> {
    let has_any = |words: &[&str]| words.iter().any(|word| text.contains(word));
    // The tool's own name may be hidden in a variable or a function.
    if text.contains(CREATE) && has_any(&["kafka-topics", "--topic"]) {
        return Some("kafka-topics");
    }
    if has_any(&["kafka-configs", "--alter"])
        && has_any(&["min.insync.replicas", "unclean.leader", "--add-config-file"])
    {
        return Some("kafka-configs");
    }
    (text.contains("kafka-reassign-partitions") && text.contains("--execute"))
        .then_some("kafka-reassign-partitions")
}

/// Options of Kafka's tools: `--topic orders` or `--topic=orders`.
struct Arguments<'a> {
    options: Vec<(&'a str, Option<&'a str>)>,
    /// True if a variable without a value is in the position of an option.
    has_unknown_options: bool,
}

impl<'a> Arguments<'a> {
    fn parse(words: &'a [String]) -> Arguments<'a> {
        let mut all: Vec<(&str, Option<&str>)> = Vec::new();
        for word in words {
            match (word.strip_prefix("--"), all.last_mut()) {
                (Some(option), _) => all.push(match option.split_once('=') {
                    Some((name, value)) => (name, Some(value)),
                    None => (option, None),
                }),
                (None, Some((_, value @ None))) => *value = Some(word),
                _ => {}
            }
        }
        let takes_value = |word: &str| {
            word.starts_with("--") && ![CREATE, "--if-not-exists"].contains(&word) && !word.contains('=')
        };
        let is_unknown =
            |pair: &[String]| pair[1].starts_with('$') && !takes_value(&pair[0]) && !pair[0].starts_with('>');
        let has_unknown_options =
            words.first().is_some_and(|it| it.starts_with('$')) || words.windows(2).any(is_unknown);
        Arguments { options: all, has_unknown_options }
    }

    fn has(&self, option: &str) -> bool {
        self.options.iter().any(|(name, _)| *name == option)
    }

    fn all(&self, option: &str) -> impl Iterator<Item = &'a str> {
        self.options.iter().filter(move |(name, _)| *name == option).filter_map(|(_, value)| *value)
    }

    fn last(&self, option: &str) -> Option<&'a str> {
        self.all(option).last()
    }
}

/// Parses wurstmeister's `KAFKA_CREATE_TOPICS`: comma-separated `NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]`.
pub fn parse_topic_list(list: &str, location: &Location, server: &str, inventory: &mut Inventory) {
    for item in list.split([',', ';', '\n']).map(str::trim).filter(|item| !item.is_empty()) {
        let parts: Vec<&str> = item.split(':').map(str::trim).collect();
        let number = |index: usize| parts.get(index).and_then(|n| n.parse().ok());
        let policy = parts.get(3).filter(|policy| !policy.is_empty());
        inventory.topics.push(Topic {
            name: parts[0].to_owned(),
            partitions: number(1),
            replication_factor: number(2),
            assignment: None,
            replicas_source: parts
                .get(2)
                .map(|count| Setting::new(&format!("the replicas of {}", parts[0]), count, location)),
            config: policy
                .map(|policy| Setting::new("cleanup.policy", policy, location))
                .into_iter()
                .collect(),
            created_at: server.to_owned(),
            location: location.clone(),
        });
    }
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
            for t in x "y z"; do for s in 1 2; do kafka-topics --create --topic $t-$s --partitions $N; done; done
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
    fn server_overrides_are_extracted() {
        let (_, overrides, _) = read(
            "bin/kafka-server-start.sh config/server.properties --override a.b=c=d --override e=$BROKER",
        );
        assert_eq!(overrides, [("a.b".into(), "c=d".into()), ("e".into(), "kafka:9092".to_owned())]);
    }

    proptest! {
        #[test]
        fn script_parser_never_panics(script in "(for |in |do |done|;|a|'|\"|\\$|\\\\|\n|kafka-topics |--create |--topic|=| |<<|>|cat |sed |a\\.properties|if |fi|\\(|\\)|\\{ |\\}|local |&&){0,30}") {
            let _ = read(&script);
        }
    }
}
