//! Explains how to refer to a node by its role, to someone who has written a role where a name belongs.

use crate::syntax::nearest::words_of;

/// What a scenario defines, from which an example is made.
pub(super) struct Defined<'a> {
    pub topics: &'a [String],
    pub groups: &'a [String],
    pub racks: Vec<&'a str>,
    /// The name of the first cluster, if there are several.
    pub cluster: Option<&'a str>,
}

/// Returns the reference that a name such as `leader` or `follower of orders-1` stands for, if it has a role in it.
pub(super) fn reference_for(name: &str, defined: &Defined<'_>) -> Option<String> {
    let words = words_of(name);
    let has = |role: &[&str]| words.iter().any(|word| role.contains(&word.trim_end_matches('s')));
    let prefix = defined.cluster.map_or(String::new(), |cluster| format!("{cluster}/"));
    let topic = longest_in(name, defined.topics.iter().map(String::as_str));
    let partition = || {
        let topic = topic.or(defined.topics.first().map(String::as_str)).unwrap_or("TOPIC");
        let written = name.split_once(&format!("{topic}-")).map(|(_, rest)| words_of(rest));
        let number = written.and_then(|words| words.first()?.parse::<u32>().ok());
        format!("{prefix}{topic}-{}", number.unwrap_or(0))
    };

    // The controller and a coordinator are leaders too, so these roles come first.
    let (role, key, value) = if has(&["controller", "quorum"]) {
        // `controller-1` is a wrong name, and not a role.
        if name.ends_with(|c: char| c.is_ascii_digit()) {
            return None;
        }
        ("the active controller", "controller", defined.cluster.unwrap_or("active").to_owned())
    } else if has(&["coordinator"]) {
        let groups = defined.groups.iter().map(String::as_str);
        let group = longest_in(name, groups.clone()).or(groups.clone().next()).unwrap_or("GROUP");
        ("a group's coordinator", "coordinator_of", format!("{prefix}{group}"))
    } else if has(&["follower", "replica", "secondary"]) {
        ("a partition's follower", "follower_of", partition())
    } else if has(&["leader", "primary", "master"]) || topic.is_some_and(|it| is_topic_or_partition(name, it))
    {
        ("a partition's leader", "leader_of", partition())
    } else if defined.racks.contains(&name) {
        ("the nodes of a rack", "rack", name.to_owned())
    } else if has(&["rack", "zone", "az"]) {
        let is_named = |rack: &&&str| words.iter().any(|word| word == **rack);
        let rack = defined.racks.iter().find(is_named).or(defined.racks.first()).unwrap_or(&"RACK");
        ("the nodes of a rack", "rack", (*rack).to_owned())
    } else {
        return None;
    };
    Some(format!("for {role}, write {{ \"{key}\": \"{value}\" }} in place of the name"))
}

/// Returns the longest of the known names that occurs in `text` as whole words.
fn longest_in<'a>(text: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let spaced = |text: &str| format!(" {} ", words_of(text).join(" "));
    known.filter(|name| spaced(text).contains(&spaced(name))).max_by_key(|name| name.len())
}

fn is_topic_or_partition(name: &str, topic: &str) -> bool {
    let is_number = |rest: &str| rest.strip_prefix('-').is_some_and(|number| number.parse::<u32>().is_ok());
    name.strip_prefix(topic).is_some_and(|rest| rest.is_empty() || is_number(rest))
}
