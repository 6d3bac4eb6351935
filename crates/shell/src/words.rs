//! Recognises single words of a command line: names of commands, and durations.

/// Kafka's tool of this name, without folder and ending.
pub fn kafka_tool(word: &str) -> Option<String> {
    let name = plain_name(word);
    sim::scenario::tools().contains(&name).then(|| name.to_owned())
}

/// A command's name without its folder and without `.sh`.
pub fn plain_name(word: &str) -> &str {
    let name = word.rsplit(['/', '\\']).next().unwrap_or(word);
    name.strip_suffix(".sh").or_else(|| name.strip_suffix(".bat")).unwrap_or(name)
}

/// `10s`, `2m`, and seconds without a unit.
pub fn span(text: &str) -> Option<u64> {
    let with_unit =
        if text.ends_with(|c: char| c.is_ascii_digit()) { format!("{text}s") } else { text.to_owned() };
    sim::scenario::units::duration(&with_unit).map(|span| span.0)
}
