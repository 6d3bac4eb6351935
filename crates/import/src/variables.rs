//! Variable interpolation (`${VARIABLE:-default}`) as in Docker Compose and shells.

use std::collections::BTreeMap;

/// Maximum nesting of defaults.
const MAX_DEPTH: usize = 16;
/// Maximum length of a braced variable with its default; bounds the search for a closing brace.
const MAX_LENGTH: usize = 4_096;

/// Values by name.
#[derive(Clone, Debug, Default)]
pub struct Variables(pub BTreeMap<String, String>);

/// Result of interpolating a text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interpolated {
    pub text: String,
    /// Variables with neither a value nor a default; they expand to nothing.
    pub missing: Vec<String>,
}

impl Variables {
    /// Reads an `.env` file: `NAME=VALUE`, quotes, comments, `export`.
    pub fn read(&mut self, text: &str) {
        for line in text.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
            let line = line.strip_prefix("export ").unwrap_or(line);
            let Some((name, value)) = line.split_once('=') else { continue };
            let value = value.trim();
            let quoted = ['"', '\''].iter().find_map(|q| value.strip_prefix(*q)?.split_once(*q));
            let value =
                quoted.map_or_else(|| value.split(" #").next().unwrap_or_default().trim_end(), |q| q.0);
            self.0.insert(name.trim().to_owned(), value.to_owned());
        }
    }

    /// Interpolates all variables in a text. `$$` is a literal dollar sign.
    pub fn interpolate(&self, text: &str) -> Interpolated {
        let mut result = Interpolated::default();
        self.interpolate_into(text, &mut result, 0);
        result
    }

    fn interpolate_into(&self, text: &str, result: &mut Interpolated, depth: usize) {
        let mut rest = text;
        while let Some(at) = rest.find('$') {
            result.text.push_str(&rest[..at]);
            rest = &rest[at + 1..];
            if let Some(after) = rest.strip_prefix('$') {
                result.text.push('$');
                rest = after;
            } else if let Some((inner, after)) = rest.strip_prefix('{').and_then(split_at_closing_brace) {
                self.expand_braced(inner, result, depth);
                rest = after;
            } else {
                let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
                match rest[..end].starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') {
                    true => self.expand_plain(&rest[..end], result),
                    false => result.text.push_str(&format!("${}", &rest[..end])),
                }
                rest = &rest[end..];
            }
        }
        result.text.push_str(rest);
    }

    fn expand_plain(&self, name: &str, result: &mut Interpolated) {
        match self.0.get(name) {
            Some(value) => result.text.push_str(value),
            None => result.missing.push(name.to_owned()),
        }
    }

    /// Expands the text between `${` and `}`.
    fn expand_braced(&self, inner: &str, result: &mut Interpolated, depth: usize) {
        let end = inner.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(inner.len());
        let (name, rest) = inner.split_at(end);
        let (empty_is_set, rest) = match rest.strip_prefix(':') {
            Some(rest) => (false, rest),
            None => (true, rest),
        };
        let value = self.0.get(name).filter(|value| empty_is_set || !value.is_empty());
        match (rest.chars().next(), value) {
            (Some('+'), None) => {}
            (Some('+'), Some(_)) | (Some('-'), None) if depth < MAX_DEPTH => {
                self.interpolate_into(&rest[1..], result, depth + 1);
            }
            (_, Some(value)) => result.text.push_str(value),
            (_, None) => result.missing.push(name.to_owned()),
        }
    }
}

/// Splits a text at the brace that closes an already open one.
fn split_at_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    for (at, c) in text.char_indices().take(MAX_LENGTH) {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some((&text[..at], &text[at + 1..]));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn interpolates_like_compose() {
        let mut all = Variables::default();
        all.read("# a comment\nTAG=7.6.0\nexport HOST = \"a b\" # more\nEMPTY=\nBARE=x # y\n");
        for (text, expected) in [
            ("cp-kafka:${TAG}", "cp-kafka:7.6.0"),
            ("$TAG-x $$TAG", "7.6.0-x $TAG"),
            ("${HOST}|${BARE}", "a b|x"),
            ("${EMPTY-a}|${EMPTY:-b}|${NONE:-c}|${NONE:-${EMPTY:-d}}", "|b|c|d"),
            ("${TAG:+set}${NONE:+set}", "set"),
            ("${open 5$ $1", "${open 5$ $1"),
        ] {
            assert_eq!(
                all.interpolate(text),
                Interpolated { text: expected.into(), missing: vec![] },
                "{text}"
            );
        }
        assert_eq!(all.interpolate("a${NONE}b${NEVER:?why}").missing, ["NONE", "NEVER"]);
    }

    proptest! {
        #[test]
        fn interpolation_never_panics(text in "[$${}:+?ä A-]{0,40}") {
            let _ = Variables::default().interpolate(&text);
        }

        #[test]
        fn text_without_dollar_is_unchanged(text in "[^$]{0,40}") {
            prop_assert_eq!(Variables::default().interpolate(&text).text, text);
        }
    }
}
