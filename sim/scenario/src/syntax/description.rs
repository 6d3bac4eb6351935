//! Reads the descriptions of keys, which are Markdown and can have a line for each verb or subject.

use std::sync::LazyLock;

use regex::{Captures, Regex};

/// Matches a Markdown link, and captures its text and the page without an anchor.
static LINK: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\[([^\[\]]+)\]\(([^#)]*)[^)]*\)").expect("the regex is valid"));

/// Returns the line that begins with `owner` and a colon, without that prefix, or else the first line.
///
/// A prefix can list several verbs or subjects, as in `start, roll: `.
pub(crate) fn line_for<'a>(description: &'a str, owner: &str) -> &'a str {
    let own = description.lines().find_map(|line| {
        let (owners, text) = line.split_once(": ")?;
        owners.split(", ").any(|name| name == owner).then_some(text)
    });
    own.or(description.lines().next()).unwrap_or_default()
}

/// Converts Markdown links to plain text with the page's path, for error messages and the JSON Schema.
pub(crate) fn without_links(description: &str) -> String {
    let plain = |link: &Captures<'_>| match &link[2] {
        "" => link[1].to_owned(),
        // The links are relative to the generated reference.
        page => match page.strip_prefix("../") {
            Some(page) => format!("{} (docs/{page})", &link[1]),
            None => format!("{} (docs/reference/{page})", &link[1]),
        },
    };
    LINK.replace_all(description, plain).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_owner_gets_its_line() {
        let description = "Waits: a while.\nstop, roll: Default: `true`.";
        assert_eq!(line_for(description, "roll"), "Default: `true`.");
        assert_eq!(line_for(description, "wait"), "Waits: a while.");
    }

    #[test]
    fn links_become_paths() {
        let description = "A [mirror](../clusters.md#the-mirror) is [a client](#a-client).";
        assert_eq!(without_links(description), "A mirror (docs/clusters.md) is a client.");
        assert_eq!(without_links("A [mutant](mutants.md)."), "A mutant (docs/reference/mutants.md).");
    }
}
