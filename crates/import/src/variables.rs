//! Variable interpolation (`${VARIABLE:-default}`) as in Docker Compose and shells.

use std::collections::BTreeMap;

/// Maximum nesting of defaults.
const DEEPEST: usize = 16;
/// Maximum length of a braced variable with its default; bounds the search for a closing brace.
const LONGEST: usize = 4_096;

/// Values by name.
#[derive(Clone, Debug, Default)]
pub struct Variables(pub BTreeMap<String, String>);

/// Result of interpolating a text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filled {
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
    pub fn fill(&self, text: &str) -> Filled {
        let mut filled = Filled::default();
        self.fill_into(text, &mut filled, 0);
        filled
    }

    fn fill_into(&self, text: &str, filled: &mut Filled, depth: usize) {
        let mut rest = text;
        while let Some(at) = rest.find('$') {
            filled.text.push_str(&rest[..at]);
            rest = &rest[at + 1..];
            if let Some(after) = rest.strip_prefix('$') {
                filled.text.push('$');
                rest = after;
            } else if let Some((inner, after)) = rest.strip_prefix('{').and_then(braced) {
                self.braced(inner, filled, depth);
                rest = after;
            } else {
                let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
                match rest[..end].starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') {
                    true => self.plain(&rest[..end], filled),
                    false => filled.text.push_str(&format!("${}", &rest[..end])),
                }
                rest = &rest[end..];
            }
        }
        filled.text.push_str(rest);
    }

    fn plain(&self, name: &str, filled: &mut Filled) {
        match self.0.get(name) {
            Some(value) => filled.text.push_str(value),
            None => filled.missing.push(name.to_owned()),
        }
    }

    /// Expands the text between `${` and `}`.
    fn braced(&self, inner: &str, filled: &mut Filled, depth: usize) {
        let end = inner.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(inner.len());
        let (name, rest) = inner.split_at(end);
        let (empty_counts, rest) = match rest.strip_prefix(':') {
            Some(rest) => (false, rest),
            None => (true, rest),
        };
        let value = self.0.get(name).filter(|value| empty_counts || !value.is_empty());
        match (rest.chars().next(), value) {
            (Some('+'), None) => {}
            (Some('+'), Some(_)) | (Some('-'), None) if depth < DEEPEST => {
                self.fill_into(&rest[1..], filled, depth + 1);
            }
            (_, Some(value)) => filled.text.push_str(value),
            (_, None) => filled.missing.push(name.to_owned()),
        }
    }
}

/// Splits a text at the brace that closes an already open one.
fn braced(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    for (at, c) in text.char_indices().take(LONGEST) {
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
    fn as_compose_fills_them_in() {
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
            assert_eq!(all.fill(text), Filled { text: expected.into(), missing: vec![] }, "{text}");
        }
        assert_eq!(all.fill("a${NONE}b${NEVER:?why}").missing, ["NONE", "NEVER"]);
    }

    proptest! {
        #[test]
        fn no_text_makes_it_panic(text in "[$${}:+?ä A-]{0,40}") {
            let _ = Variables::default().fill(&text);
        }

        #[test]
        fn what_has_no_dollar_stays(text in "[^$]{0,40}") {
            prop_assert_eq!(Variables::default().fill(&text).text, text);
        }
    }
}
