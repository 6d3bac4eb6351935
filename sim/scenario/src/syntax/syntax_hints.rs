//! Hints for JSON syntax errors with common causes: text pasted from a document, and backslashes in paths and
//! patterns.

use jsonc_parser::errors::{ParseError, ParseErrorKind};

use crate::diagnostic::Diagnostic;

/// Typographic quotation marks that word processors substitute for straight ones.
const TYPOGRAPHIC_QUOTES: &[char] = &['“', '”', '„', '‟', '«', '»', '″', '‘', '’', '‚', '‛', '′', '＂'];

/// Converts a JSON parse error to a diagnostic with a hint.
pub(crate) fn diagnostic(text: &str, error: &ParseError) -> Diagnostic {
    let span = error.range().start..error.range().end.max(error.range().start);
    let at_error = text.get(span.start..).unwrap_or_default();
    if let Some(mark) = at_error.chars().next().filter(|c| TYPOGRAPHIC_QUOTES.contains(c)) {
        let span = span.start..span.start + mark.len_utf8();
        return Diagnostic::new(span, format!("not JSON: found the quotation mark {mark}, expected \""))
            .help(STRAIGHT_QUOTE_HINT);
    }
    if at_error.starts_with("```") {
        return Diagnostic::new(
            span.start..span.start + 3,
            "not JSON: found ```, which marks code in a document",
        )
        .help("remove this line and the ``` at the end");
    }
    if let ParseErrorKind::String(_) = error.kind()
        && let Some(escaped) = at_error.strip_prefix('\\').and_then(|rest| rest.chars().next())
    {
        return invalid_escape(span.start, escaped, error);
    }
    let message = error.kind().to_string();
    let mut chars = message.chars();
    let first: String = chars.next().into_iter().flat_map(char::to_lowercase).collect();
    let diagnostic = Diagnostic::new(span.clone(), format!("not JSON: {first}{}", chars.as_str()));
    // A string that was closed with a typographic quotation mark extends to the next straight one.
    let line = text.get(..span.start).unwrap_or_default().rsplit('\n').next().unwrap_or_default();
    match line.chars().rfind(|c| TYPOGRAPHIC_QUOTES.contains(c) && !"‘’′".contains(*c)) {
        Some(mark) => diagnostic.help(format!(
            "the quotation mark {mark} before it does not end the string; {STRAIGHT_QUOTE_HINT}"
        )),
        None => {
            diagnostic.help("a scenario is one JSON object; // comments and trailing commas are accepted")
        }
    }
}

const STRAIGHT_QUOTE_HINT: &str =
    "JSON accepts only the straight quotation mark \"; word processors replace it";

/// Builds the diagnostic for an invalid escape sequence.
fn invalid_escape(at: usize, escaped: char, error: &ParseError) -> Diagnostic {
    let span = at..at + 1 + escaped.len_utf8();
    if escaped == 'u' {
        let reason = error.kind().to_string();
        return Diagnostic::new(span, format!("not JSON: \\u and its digits are not a character: {reason}"))
            .help("write the character itself, or a backslash as \\\\");
    }
    let help = match escaped {
        '\'' => "write ' without a backslash".to_owned(),
        _ => format!("a backslash is written \\\\ in JSON: \\\\{escaped}"),
    };
    Diagnostic::new(span, format!("not JSON: \\{escaped} is not an escape sequence")).help(help)
}
