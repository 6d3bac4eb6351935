//! Finds out what a container's command does: which topics it creates, and how it starts a server.
//!
//! The parser covers what such scripts typically use: quotes, `\` at the end of a line, `;`, `&&`, `||`, `|`,
//! `&`, variables, and `for NAME in …; do … done`. Constructs that depend on run time (`if`, `$(…)`) are not
//! evaluated.

use std::collections::BTreeSet;

use super::model::{Inventory, Topic};
use super::variables::Variables;
use super::{Location, files};

/// Maximum number of commands to evaluate, counting each loop iteration.
const MAX_COMMANDS: usize = 10_000;
/// Maximum nesting of scripts, as in `sh -c "bash -c '…'"`.
const MAX_DEPTH: usize = 4;

/// Splits a script into commands and words. A literal `$` is escaped as `$$`.
fn commands(script: &str) -> Vec<Vec<String>> {
    let (mut all, mut words, mut word) = (Vec::new(), Vec::new(), None::<String>);
    let (mut quote, mut chars) = (None, script.chars().peekable());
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
            (None, '#') if word.is_none() => while chars.next_if(|c| *c != '\n').is_some() {},
            (None, ' ' | '\t') => words.extend(word.take()),
            (None, '\n' | '\r' | ';' | '&' | '|' | '(' | ')') => {
                words.extend(word.take());
                all.push(std::mem::take(&mut words));
            }
            (None, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    all.push(words);
    all.retain(|words| !words.is_empty());
    all
}

/// Words that may precede a command.
const COMMAND_PREFIXES: [&str; 10] = ["do", "then", "else", "elif", "if", "{", "!", "exec", "time", "nohup"];

/// Prefixes of scripts that create no topics: Kafka's own, and those of its images.
const KNOWN_SCRIPTS: [&str; 4] = ["kafka-", "zookeeper-", "start-kafka", "wait-for"];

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

/// Returns the name and the text of the file that is mounted at a path of a container, or why it cannot be read.
pub type ReadMounted<'a> = &'a dyn Fn(&str) -> Option<(String, Result<String, String>)>;

/// What a container's command does, apart from creating topics.
#[derive(Clone, Debug, Default)]
pub struct Script {
    /// True if it runs `kafka-server-start`.
    pub starts_server: bool,
    /// The properties file of `kafka-server-start`.
    pub config_file: Option<String>,
    /// `--override` arguments of `kafka-server-start`.
    pub overrides: Vec<(String, String)>,
    /// True if it runs the start script of its image.
    pub runs_image_script: bool,
    /// True if it runs a script file that is not mounted.
    pub has_unread_script: bool,
    /// True if it changes a properties file.
    pub edits_properties: bool,
    /// The variables that it refers to.
    pub used_variables: BTreeSet<String>,
}

/// Evaluates the command of a container.
pub struct Reader<'a> {
    /// Variables of the container's shell.
    variables: Variables,
    /// Location of the command.
    location: Location,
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
        location: Location,
        read_mounted: ReadMounted<'a>,
        inventory: &'a mut Inventory,
    ) -> Reader<'a> {
        Reader {
            variables,
            location,
            read_mounted,
            inventory,
            result: Script::default(),
            budget: MAX_COMMANDS,
        }
    }

    pub fn run(mut self, words: &[String]) -> Script {
        self.words(words, 0);
        self.result
    }

    /// Evaluates a container's command, which may be a shell with a script.
    fn words(&mut self, words: &[String], depth: usize) {
        let is_script =
            |word: &String| word.starts_with('-') && !word.starts_with("--") && word.contains('c');
        match words.iter().position(is_script).and_then(|index| words.get(index + 1)) {
            Some(script) if depth < MAX_DEPTH => self.script(script, depth + 1),
            _ => self.command(words, depth),
        }
    }

    fn script(&mut self, script: &str, depth: usize) {
        self.result.used_variables.extend(Variables::default().interpolate(script).missing);
        // Enclosing loops, each with its variable and values.
        let mut loops: Vec<(String, Vec<String>)> = Vec::new();
        for mut words in commands(script) {
            while let Some(word) = words.first().map(String::as_str) {
                match word {
                    // These loops also end with `done`.
                    "while" | "until" => loops.push((String::new(), vec![String::new()])),
                    _ if COMMAND_PREFIXES.contains(&word) => {}
                    _ => break,
                }
                words.remove(0);
            }
            match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
                [] => {}
                ["for", name, "in", ref values @ ..] => {
                    let values = values.iter().flat_map(|v| {
                        let filled = self.variables.interpolate(v).text;
                        filled.split_whitespace().map(str::to_owned).collect::<Vec<_>>()
                    });
                    loops.push((name.to_owned(), values.collect()));
                }
                ["done", ..] => drop(loops.pop()),
                [only] | ["export", only] if is_assignment(only) => {
                    let (name, value) = only.split_once('=').expect("an assignment contains `=`");
                    let value = self.variables.interpolate(value).text;
                    self.variables.0.insert(name.to_owned(), value);
                }
                _ => self.run_in_loops(&loops, &words, depth),
            }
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
            let filled: Vec<String> =
                words.iter().map(|word| self.variables.interpolate(word).text).collect();
            self.words(&filled, depth);
        }
    }

    fn command(&mut self, words: &[String], depth: usize) {
        let Some(first) = words.first() else { return };
        let writes = |word: &String| word.starts_with('>') || word.starts_with("-i") || word == "tee";
        self.result.edits_properties |=
            words.iter().any(writes) && words.iter().any(|word| word.ends_with(".properties"));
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
                _ if IMAGE_SCRIPTS.iter().any(|script| word.ends_with(script)) => {
                    self.result.runs_image_script = true
                }
                _ => {}
            }
        }
        let is_shell = |word: &&String| {
            word.starts_with('-') || ["bash", "sh", "source", "."].contains(&tool_name(word))
        };
        if let Some(program) = words.iter().find(|word| !is_shell(word)) {
            self.script_file(program, depth);
        }
    }

    fn start_server(&mut self, words: &[String]) {
        let given = Arguments::parse(words)
            .all("override")
            .filter_map(|value| value.split_once('='))
            .collect::<Vec<_>>();
        self.result
            .overrides
            .extend(given.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
        self.result.config_file = words.iter().find(|word| !word.starts_with('-')).cloned();
        self.result.starts_server = true;
    }

    /// Evaluates a program if it is a mounted script.
    fn script_file(&mut self, program: &str, depth: usize) {
        if !program.ends_with(".sh") || IMAGE_SCRIPTS.iter().any(|script| program.ends_with(script)) {
            return;
        }
        match (self.read_mounted)(&files::join("/", program)) {
            Some((_, Ok(text))) if depth < MAX_DEPTH => self.script(&text, depth + 1),
            _ if KNOWN_SCRIPTS.iter().any(|known| tool_name(program).starts_with(known)) => {}
            _ => {
                self.result.has_unread_script = true;
                let reason = "this script was not read; add the topics that it creates to \"topics\"";
                self.inventory.remarks.add(&self.location, program, reason);
            }
        }
    }

    fn topic(&mut self, arguments: &Arguments<'_>) {
        let name = arguments.last("topic").unwrap_or_default().trim();
        if name.is_empty() || name.contains('$') {
            let reason = "the topic name is known only at run time; add it to \"topics\" by hand";
            return self.inventory.remarks.add(&self.location, "kafka-topics --create", reason);
        }
        let number = |option: &str| arguments.last(option).and_then(|value| value.trim().parse().ok());
        let replicas = |list: &str| list.split(':').map(|id| id.trim().parse().ok()).collect();
        let topic = Topic {
            name: name.to_owned(),
            partitions: number("partitions"),
            replication_factor: number("replication-factor"),
            assignment: arguments
                .last("replica-assignment")
                .and_then(|a| a.split(',').map(replicas).collect()),
            config: arguments
                .all("config")
                .filter_map(|c| c.split_once('='))
                .map(|(k, v)| (k.to_owned(), v.to_owned()))
                .collect(),
            created_at: arguments
                .last("bootstrap-server")
                .or(arguments.last("zookeeper"))
                .unwrap_or_default()
                .to_owned(),
            location: self.location.clone(),
        };
        self.inventory.topics.push(topic);
    }
}

/// Returns the name of a program without its folder and `.sh`.
fn tool_name(word: &str) -> &str {
    let name = word.rsplit('/').next().unwrap_or_default();
    name.strip_suffix(".sh").unwrap_or(name)
}

fn is_assignment(word: &str) -> bool {
    let name = word.split_once('=').map(|(name, _)| name);
    name.is_some_and(|name| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
}

/// Options of Kafka's tools: `--topic orders` or `--topic=orders`.
struct Arguments<'a>(Vec<(&'a str, Option<&'a str>)>);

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
        Arguments(all)
    }

    fn has(&self, option: &str) -> bool {
        self.0.iter().any(|(name, _)| *name == option)
    }

    fn all(&self, option: &str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(name, _)| *name == option).filter_map(|(_, value)| *value)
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
            config: policy.map(|p| ("cleanup.policy".to_owned(), (*p).to_owned())).into_iter().collect(),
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
        let location = Location::line("c.yml", 7);
        let reader = Reader::new(variables, location, &|_| None, &mut inventory);
        let overrides = reader.run(&["bash".into(), "-ec".into(), script.into()]).overrides;
        let shown = inventory.topics.iter().map(|t| {
            let number = |n: Option<u32>| n.map_or("-".to_owned(), |n| n.to_string());
            let config: String = t.config.iter().map(|(k, v)| format!(" {k}={v}")).collect();
            format!("{}:{}:{}{config}", t.name, number(t.partitions), number(t.replication_factor))
        });
        (shown.collect(), overrides, inventory.remarks.0.len())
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
    fn server_overrides_are_extracted() {
        let (_, overrides, _) = read(
            "bin/kafka-server-start.sh config/server.properties --override a.b=c=d --override e=$BROKER",
        );
        assert_eq!(overrides, [("a.b".into(), "c=d".into()), ("e".into(), "kafka:9092".to_owned())]);
    }

    proptest! {
        #[test]
        fn script_parser_never_panics(script in "(for |in |do |done|;|a|'|\"|\\$|\\\\|\n|kafka-topics |--create |--topic|=| ){0,30}") {
            let _ = read(&script);
        }
    }
}
