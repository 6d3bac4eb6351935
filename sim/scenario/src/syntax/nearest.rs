//! Suggests the most similar valid word for a mistyped one.

use crate::diagnostic::Diagnostic;

pub use wire::nearest::nearest;

/// Returns `did you mean "x"?` or, if no word is similar and there are only a few, a list of all valid words.
pub fn suggestion(word: &str, known: &[&str]) -> Option<String> {
    if let Some(near) = nearest(word, known.iter().copied()) {
        return Some(format!("did you mean \"{near}\"?"));
    }
    (!known.is_empty() && known.len() <= 24).then(|| format!("valid values: {}", known.join(", ")))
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
    fn suggests_a_similar_word_or_lists_all() {
        assert_eq!(suggestion("kil", &["kill", "stop"]).unwrap(), "did you mean \"kill\"?");
        assert_eq!(suggestion("elephant", &["kill", "stop"]).unwrap(), "valid values: kill, stop");
    }
}
