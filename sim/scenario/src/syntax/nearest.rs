//! Suggests the most similar valid word for a mistyped one.

use crate::diagnostic::Diagnostic;

pub use wire::nearest::nearest;

/// Returns `did you mean "x"?` or, if no word is similar and there are only a few, a list of all valid words.
pub fn suggestion(word: &str, known: &[&str]) -> Option<String> {
    const MAX_LISTED: usize = 24;

    if let Some(near) = nearest(word, known.iter().copied()) {
        return Some(format!("did you mean \"{near}\"?"));
    }

    // A client with one instance has the same name as that instance.
    let mut listed = known.to_vec();
    listed.dedup();
    (1..=MAX_LISTED).contains(&listed.len()).then(|| format!("valid values: {}", listed.join(", ")))
}

/// Splits a name into lowercase words, whichever way it joins them: `linger.ms`, `linger_ms` or `lingerMs`.
pub(crate) fn words_of(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for c in name.chars() {
        if c.is_uppercase() && follows_lowercase {
            spaced.push(' ');
        }
        spaced.push(if c.is_alphanumeric() { c } else { ' ' });
        follows_lowercase = c.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}

impl Diagnostic {
    /// Replaces the help with a [`suggestion`], if there is one.
    pub(crate) fn suggest(self, word: &str, known: &[&str]) -> Diagnostic {
        Diagnostic { help: suggestion(word, known).or(self.help), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_listed_once() {
        assert_eq!(suggestion("zzzzzz", &["shop", "shop", "bank"]).unwrap(), "valid values: shop, bank");
    }

    #[test]
    fn suggests_a_similar_word_or_lists_all() {
        assert_eq!(suggestion("kil", &["kill", "stop"]).unwrap(), "did you mean \"kill\"?");
        assert_eq!(suggestion("elephant", &["kill", "stop"]).unwrap(), "valid values: kill, stop");
    }
}
