//! Extracts created topics and server overrides from the commands that containers run.
//!
//! The parser covers what such scripts typically use: quotes, `\` at the end of a line, `;`, `&&`, `||`, `|`,
//! `&`, variables, and `for NAME in …; do … done`. Constructs that depend on run time (`if`, `$(…)`) are not
//! evaluated.

use super::Location;
use super::model::{Inventory, Topic};
use super::variables::Variables;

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

/// Evaluates the command of a container.
pub struct Reader<'a> {
    /// Variables of the container's shell.
    pub variables: Variables,
    /// Location of the command.
    pub location: Location,
    /// Receives topics and remarks.
    pub inventory: &'a mut Inventory,
    /// `--override` arguments of `kafka-server-start`.
    pub overrides: Vec<(String, String)>,
    /// True if the command runs a separate script file, which is not read.
    pub has_unread_script: bool,
    /// Remaining command budget.
    budget: usize,
}

impl<'a> Reader<'a> {
    pub fn new(variables: Variables, location: Location, inventory: &'a mut Inventory) -> Reader<'a> {
        Reader {
            variables,
            location,
            inventory,
            overrides: Vec::new(),
            has_unread_script: false,
            budget: MAX_COMMANDS,
        }
    }

    /// Evaluates a container's command, which may be a shell with a script.
    pub fn words(&mut self, words: &[String], depth: usize) {
        let is_script =
            |word: &String| word.starts_with('-') && !word.starts_with("--") && word.ends_with('c');
        match words.iter().position(is_script).and_then(|index| words.get(index + 1)) {
            Some(script) if depth < MAX_DEPTH => self.script(script, depth + 1),
            _ => self.command(words),
        }
    }

    fn script(&mut self, script: &str, depth: usize) {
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
                [only] if is_assignment(only) => {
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

    fn command(&mut self, words: &[String]) {
        let tool = |word: &String| {
            let name = word.rsplit('/').next().unwrap_or_default();
            name.strip_suffix(".sh").unwrap_or(name).to_owned()
        };
        // `echo kafka-topics --create …` only prints the command.
        let executes = words.first().is_some_and(|first| first != "echo");
        for (index, word) in words.iter().enumerate().filter(|_| executes) {
            let arguments = Arguments::parse(&words[index + 1..]);
            match tool(word).as_str() {
                "kafka-topics" if arguments.has("create") => return self.topic(&arguments),
                "kafka-server-start" => {
                    let given = arguments.all("override").filter_map(|value| value.split_once('='));
                    self.overrides.extend(given.map(|(k, v)| (k.to_owned(), v.to_owned())));
                    return;
                }
                _ => {}
            }
        }
        let is_shell = |word: &String| word.starts_with('-') || ["bash", "sh"].contains(&tool(word).as_str());
        let first =
            words.iter().find(|word| !is_shell(word)).filter(|word| executes && word.ends_with(".sh"));
        if let Some(script) =
            first.filter(|word| !KNOWN_SCRIPTS.iter().any(|known| tool(word).starts_with(known)))
        {
            self.has_unread_script = true;
            let reason = "this script was not read; add the topics that it creates to \"topics\"";
            self.inventory.remarks.add(&self.location, script.clone(), reason);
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
            location: self.location.clone(),
        };
        if self.inventory.topics.iter().all(|known| known.name != topic.name) {
            self.inventory.topics.push(topic);
        }
    }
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
pub fn parse_topic_list(list: &str, location: &Location, inventory: &mut Inventory) {
    for item in list.split([',', '\n']).map(str::trim).filter(|item| !item.is_empty()) {
        let parts: Vec<&str> = item.split(':').map(str::trim).collect();
        let number = |index: usize| parts.get(index).and_then(|n| n.parse().ok());
        let policy = parts.get(3).filter(|policy| !policy.is_empty());
        inventory.topics.push(Topic {
            name: parts[0].to_owned(),
            partitions: number(1),
            replication_factor: number(2),
            assignment: None,
            config: policy.map(|p| ("cleanup.policy".to_owned(), (*p).to_owned())).into_iter().collect(),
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
        variables.read("BROKER=kafka:9092");
        let location = Location::line("c.yml", 7);
        let mut reader = Reader::new(variables, location, &mut inventory);
        reader.words(&["bash".into(), "-ec".into(), script.into()], 0);
        let overrides = reader.overrides;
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
