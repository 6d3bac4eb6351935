//! Hides passwords in what a run shows: scenario files, `--set` overrides, command lines and settings.
//!
//! This adds the `users` of a scenario to the names that [`wire::security::redact`] knows. It works on text, because a
//! file with a syntax error is quoted too.

use std::borrow::Cow;
use std::ops::Range;

use wire::security::{HIDDEN, secret_ranges};

/// Replaces each password with `[hidden]`. Valid JSON stays valid.
pub fn hide(text: &str) -> Cow<'_, str> {
    let mut hidden = Cow::Borrowed(text);
    for range in ranges(text).into_iter().rev() {
        let is_bare_json = text[..range.start].trim_end().ends_with("\":");
        hidden.to_mut().replace_range(range, if is_bare_json { "\"[hidden]\"" } else { HIDDEN });
    }
    hidden
}

/// Returns a setting's value without passwords.
pub fn hide_value(name: &str, value: &str) -> String {
    let line = format!("{name}={value}");
    hide(&line).get(name.len() + 1..).unwrap_or(HIDDEN).to_owned()
}

/// Returns the byte ranges of the passwords in a text, in ascending order and without overlaps.
pub fn ranges(text: &str) -> Vec<Range<usize>> {
    let mut found = secret_ranges(text);
    if text.contains("security") {
        for (at, word) in text.match_indices("users").filter(|(at, _)| text[..*at].ends_with(['"', '/'])) {
            user_passwords(text, at + word.len(), &mut found);
        }
    }
    found.sort_by_key(|range| range.start);
    found.dedup_by(|next, last| {
        let overlaps = next.start <= last.end;
        last.end = if overlaps { last.end.max(next.end) } else { last.end };
        overlaps
    });
    found
}

/// Finds the passwords after the word `users`, which ends at `at`, in a key or in a JSON pointer.
fn user_passwords(text: &str, at: usize, found: &mut Vec<Range<usize>>) {
    let rest = &text[at..];
    let name_len = if rest.starts_with('/') { rest.find(['=', '"', '\n']).unwrap_or(rest.len()) } else { 0 };
    let after = &rest[name_len..];
    let start = match (after.strip_prefix('='), after.strip_prefix('"')) {
        (Some(value), _) if !value.starts_with(['{', '"']) => {
            let start = text.len() - value.len();
            return found.push(start..start + value.find('\n').unwrap_or(value.len()));
        }
        (Some(value), _) => value,
        (_, Some(after)) if after.trim_start().starts_with(':') => &after.trim_start()[1..],
        _ => return,
    };
    // Everything in the value is secret, except the keys of objects. A client named `users` has objects in an object.
    let (mut at, mut open) = (text.len() - start.len(), Vec::new());
    while let Some(c) = text[at..].chars().next() {
        let rest = &text[at..];
        let len = match c {
            '"' | '\'' => quoted_len(rest, c),
            '{' | '[' | '}' | ']' | ',' | ':' => 1,
            c if c.is_whitespace() => c.len_utf8(),
            '/' if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            _ => rest.find(|c: char| c.is_whitespace() || ",:]}".contains(c)).unwrap_or(rest.len()),
        };
        match c {
            '{' if open.contains(&'{') => return,
            '{' | '[' => open.push(c),
            '}' | ']' => drop(open.pop()),
            _ if c.is_whitespace() || matches!(c, ',' | ':') || rest.starts_with("//") => {}
            _ if open.last() == Some(&'{') && rest[len..].trim_start().starts_with(':') => {}
            '"' | '\'' => {
                found.push(at + 1..at + 1 + rest[1..len].strip_suffix(c).unwrap_or(&rest[1..len]).len())
            }
            _ => found.push(at..at + len),
        }
        at += len;
        if open.is_empty() && !c.is_whitespace() {
            return;
        }
    }
}

/// Returns the length of the string at the start of `text`, with its quotes. It ends with its line at the latest.
fn quoted_len(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            '\n' => return at,
            c if c == quote && !is_escaped => return at + 1,
            _ => is_escaped = c == '\\' && !is_escaped,
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn passwords_of_users_are_hidden() {
        for (text, expected) in [
            (
                r#""security": {"users": {"a": "x\"y", "b": 12}, "m": "z"}"#,
                r#""security": {"users": {"a": "*", "b": "*"}, "m": "z"}"#,
            ),
            (r#""security": {"users": {"a": "x" "b": 'y}"#, r#""security": {"users": {"a": "*" "b": '*"#),
            (
                r#""/cluster/security/users/a": ["x", "y"], "k": 1"#,
                r#""/cluster/security/users/a": ["*", "*"], "k": 1"#,
            ),
            ("/cluster/security/users/a=x y", "/cluster/security/users/a=*"),
            (r#"/cluster/security/users={"a":"x"}"#, r#"/cluster/security/users={"a":"*"}"#),
            ("/clients/shop/producer/password=x y", "/clients/shop/producer/password=*"),
            (r#"{"user": "a", "password": 12, "rate": 1}"#, r#"{"user": "a", "password": "*", "rate": 1}"#),
            (
                r#""security": {}, "users": {"consumer": {"topics": "users"}}"#,
                r#""security": {}, "users": {"consumer": {"topics": "users"}}"#,
            ),
            (r#""security": {}, "super.users": "User:a""#, r#""security": {}, "super.users": "User:a""#),
        ] {
            assert_eq!(hide(text), expected.replace('*', HIDDEN));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_text_can_be_scanned(text in "security(\"users\"|/users|password|[=:,{}\\[\\]\"'\\\\/ \né1])*") {
            prop_assert!(hide(&text).starts_with("security"));
        }

        #[test]
        fn a_scenario_stays_valid_json(padding in "[\\PC\\\\\"'\n]{0,6}") {
            let password = format!("{padding}hunter{padding}");
            let value = serde_json::json!({ "security": { "users": { "a": password } }, "password": password });
            let hidden: serde_json::Value = serde_json::from_str(&hide(&value.to_string())).unwrap();
            prop_assert_eq!(hidden, serde_json::json!({ "security": { "users": { "a": HIDDEN } }, "password": HIDDEN }));
        }
    }
}
