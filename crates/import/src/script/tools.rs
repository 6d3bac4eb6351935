//! Kafka's tools in a script: their options, and the topics that they create.

use super::{CREATE, Reader};
use crate::Location;
use crate::model::{Inventory, Setting, Topic};

impl Reader<'_> {
    /// Adds the topic of `kafka-topics --create`.
    pub(super) fn topic(&mut self, arguments: &Arguments<'_>) {
        let name = arguments.last("topic").unwrap_or_default().trim();
        let number = |option: &str| arguments.last(option).and_then(|value| value.trim().parse().ok());
        if name.is_empty() || name.contains('$') || !arguments.describe_a_topic() {
            let reason = "the topic's name, replicas or settings are known only at run time; add it to \"topics\" by hand";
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
        if arguments.last("partitions").is_some_and(|count| count.contains('$')) {
            let reason = "the number of partitions is known only at run time, so the default is taken";
            self.inventory.remarks.harmless(&topic.location, name, reason);
        }
        self.add_topic(topic);
    }

    fn add_topic(&mut self, topic: Topic) {
        let shape = |topic: &Topic| {
            let config = Vec::from_iter(topic.config.iter().map(|it| (it.name.clone(), it.value.clone())));
            (topic.replication_factor, topic.assignment.clone(), config)
        };
        let contradicts = |known: &Topic| known.name == topic.name && shape(known) != shape(&topic);
        if self.is_undecided() && self.inventory.topics.iter().any(contradicts) {
            let reason = "a condition decides how this topic is created, and the first way was taken";
            self.inventory.remarks.difference(&topic.location, topic.name.clone(), reason);
        }
        self.inventory.topics.push(topic);
    }
}

/// Returns the tool with which a text creates topics, or changes what they survive.
pub fn tool_that_changes_topics(text: &str) -> Option<&'static str> {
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
pub struct Arguments<'a> {
    options: Vec<(&'a str, Option<&'a str>)>,
    /// True if a variable without a value is in the position of an option.
    has_unknown_options: bool,
}

impl<'a> Arguments<'a> {
    pub fn parse(words: &'a [String]) -> Arguments<'a> {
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

    /// Returns true if everything that decides what a new topic survives is known.
    fn describe_a_topic(&self) -> bool {
        let is_known =
            |(option, value): &(&str, Option<&str>)| match (*option, value.unwrap_or_default().trim()) {
                ("replication-factor", count) => count == "-1" || count.parse::<u32>().is_ok(),
                ("replica-assignment", lists) => !lists.contains('$'),
                ("config", setting) => setting.split('=').next().is_some_and(|name| !name.contains('$')),
                _ => true,
            };
        !self.has_unknown_options && self.options.iter().all(is_known)
    }

    pub fn has(&self, option: &str) -> bool {
        self.options.iter().any(|(name, _)| *name == option)
    }

    pub fn all(&self, option: &str) -> impl Iterator<Item = &'a str> {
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
