//! Accepts unescaped tabs, line breaks and other control characters in JSON strings.
//!
//! Scenarios may have them, but JSON and its parser forbid them. So the parser gets spaces in their place, which keeps
//! every span, and such a string is decoded again from the source.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::{Captures, Regex};

fn is_control(character: char) -> bool {
    character < ' '
}

/// Replaces each control character within a string by a space.
pub(super) fn mask(text: &str) -> Cow<'_, str> {
    // Comments are matched too, because a quotation mark in them starts no string. A string without an end is masked, so
    // that the parser reports the missing quotation mark.
    static STRING_OR_COMMENT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?s)("(?:[^"\\]|\\.)*"?)|//[^\r\n]*|/\*.*?\*/"#).expect("the pattern is valid")
    });

    STRING_OR_COMMENT.replace_all(text, |found: &Captures<'_>| match found.get(1) {
        Some(string) => string.as_str().replace(is_control, " "),
        None => found[0].to_owned(),
    })
}

/// Returns the value of a string that [`mask`] has changed, given its source with the quotation marks.
pub(super) fn unmask(source: &str) -> Option<String> {
    if !source.contains(is_control) {
        return None;
    }

    let escape = |it: char| if is_control(it) { format!("\\u{:04x}", u32::from(it)) } else { it.to_string() };
    let escaped: String = source.chars().map(escape).collect();
    let value = jsonc_parser::parse_to_value(&escaped, &Default::default());
    match value {
        Ok(Some(jsonc_parser::JsonValue::String(text))) => Some(text.into_owned()),
        _ => unreachable!("the same string was parsed with spaces in place of these escapes"),
    }
}
