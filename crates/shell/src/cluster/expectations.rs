//! Turns what the user has seen in a session into expectations for the saved scenario.
//!
//! A replay with the same seed meets all of them, because each is taken from the cluster at the point where
//! the file checks it.

use serde_json::{Value, json};
use sim::runner::evaluate::View;
use sim::runner::view::Look;

use super::lab::Lab;

/// A topic with more partitions than this gets one expectation instead of one per partition.
const EACH: usize = 6;

/// Returns the value of an option, given as `--option VALUE` or `--option=VALUE`.
fn value<'a>(words: &'a [String], option: &str) -> Option<&'a str> {
    let behind =
        words.iter().zip(words.iter().skip(1)).find(|(word, _)| *word == option).map(|(_, value)| value);
    let joined = words.iter().find_map(|word| word.strip_prefix(option)?.strip_prefix('='));
    behind.map(String::as_str).or(joined)
}

/// Returns expectations for what a command that has just exited displayed.
pub fn by_command(lab: &Lab, words: &[String]) -> Vec<Value> {
    let has = |option: &str| words.iter().any(|word| word == option);
    match words.first().map_or("", String::as_str) {
        "kafka-topics" if has("--describe") => topics(lab, value(words, "--topic")),
        "kafka-get-offsets" => topics(lab, value(words, "--topic")),
        "kafka-consumer-groups" if has("--describe") => {
            value(words, "--group").and_then(|name| group(lab, name)).into_iter().collect()
        }
        _ => Vec::new(),
    }
}

/// Returns an expectation for the message count that a console consumer prints on exit.
pub fn by_consumer(name: &str, printed: &str) -> Option<Value> {
    let total = printed.lines().rfind(|line| line.starts_with("Processed a total of "))?;
    Some(json!({ "client": name, "printed": total }))
}

/// Returns expectations for everything that `status` shows.
pub fn everything(lab: &Lab) -> Vec<Value> {
    let mut all = topics(lab, None);
    all.extend(lab.groups().iter().filter_map(|name| group(lab, name)));
    all
}

fn topics(lab: &Lab, only: Option<&str>) -> Vec<Value> {
    let Some(look) = lab.look() else { return Vec::new() };
    let known = look.player.observer.cluster.partitions.keys().map(|(topic, _)| topic.as_str());
    let mut names: Vec<&str> =
        known.filter(|topic| !topic.starts_with("__") && only.is_none_or(|only| only == *topic)).collect();
    names.dedup();
    names.into_iter().flat_map(|topic| partitions(&look, topic)).collect()
}

fn partitions(look: &Look<'_>, topic: &str) -> Vec<Value> {
    let all = look.partitions(topic);
    if all.len() > EACH {
        let sizes = all.iter().filter_map(|p| Some(look.partition(topic, *p)?.isr.len()));
        let mut sizes: Vec<usize> = sizes.collect();
        sizes.dedup();
        return match sizes.as_slice() {
            [one] => vec![json!({ "topic": topic, "isr_size": one })],
            _ => Vec::new(),
        };
    }
    let of = |number: &i32| {
        let state = look.partition(topic, *number)?;
        let mut expect = json!({ "partition": format!("{topic}-{number}") });
        expect["leader"] = if state.leader < 0 { "none".into() } else { state.leader.into() };
        match state.isr.as_slice() {
            [] => expect["isr_size"] = 0.into(),
            isr => expect["isr"] = isr.into(),
        }
        if let Some((end, _)) = look.leader_log(topic, *number) {
            expect["log_end"] = end.into();
        }
        Some(expect)
    };
    all.iter().filter_map(of).collect()
}

fn group(lab: &Lab, name: &str) -> Option<Value> {
    let known = lab.look()?.group(name).ok()?;
    let mut expect = json!({ "group": name, "members": known.members });
    if let Some(lag) = known.lag {
        expect["lag"] = lag.into();
    }
    Some(expect)
}

impl Lab {
    /// Records expectations for what the user has just seen, skipping those that are unchanged.
    pub fn see(&mut self, what: impl Fn(&Lab) -> Vec<Value>) -> Result<(), String> {
        if what(self).iter().all(|expect| self.knows(expect)) {
            return Ok(());
        }
        // Process all due events first, as the runner does before an expectation in a file.
        self.settle()?;
        let mut news: Vec<Value> = what(self).into_iter().filter(|expect| !self.knows(expect)).collect();
        if news.is_empty() {
            // Keep one expectation, so that the replay processes the same events at this point.
            news.extend(what(self).into_iter().take(1));
        }
        let at = self.steps();
        self.seen.extend(news.into_iter().map(|expect| (at, expect)));
        Ok(())
    }

    /// True if the last recorded expectation for the same subject is identical.
    fn knows(&self, expect: &Value) -> bool {
        let subject = |value: &Value| {
            value.as_object().and_then(|o| o.iter().next().map(|(k, v)| (k.clone(), v.clone())))
        };
        let same = self.seen.iter().rev().find(|(_, known)| subject(known) == subject(expect));
        same.is_some_and(|(_, known)| known == expect)
    }
}
