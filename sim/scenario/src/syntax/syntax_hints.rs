//! Hints for JSON syntax errors with common causes: text pasted from a document, backslashes in paths and patterns,
//! and units without quotation marks.

use std::ops::Range;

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
    if matches!(error.kind(), ParseErrorKind::ExpectedComma | ParseErrorKind::UnexpectedWord)
        && let Some(unquoted) = number_with_unit(text, span.start)
    {
        let value = &text[unquoted.clone()];
        return Diagnostic::new(unquoted, format!("not JSON: {value} is not a number"))
            .help(format!("write it as a string: \"{value}\""));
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

/// Returns the span of a value such as `5s` or `50/s` that lacks its quotation marks, if the parser stopped at its unit.
fn number_with_unit(text: &str, error_at: usize) -> Option<Range<usize>> {
    let is_part = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '/' | '%');
    let (before, after) = text.split_at_checked(error_at)?;
    let span = before.trim_end_matches(is_part).len()..text.len() - after.trim_start_matches(is_part).len();

    let value = &text[span.clone()];
    let starts_as_number = value.trim_start_matches(['-', '.']).starts_with(|c: char| c.is_ascii_digit());
    let has_unit = value.ends_with(|c: char| c.is_ascii_alphabetic() || c == '%');
    // If a quotation mark precedes the value, the mistake is an earlier string that was not closed.
    let is_quoted = text[..span.start].ends_with('"');
    (starts_as_number && has_unit && !is_quoted).then_some(span)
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
