//! Hints for JSON syntax errors with common causes: text pasted from a document, and backslashes in paths and
//! patterns.

use jsonc_parser::errors::{ParseError, ParseErrorKind};

use crate::problem::Problem;

/// Typographic quotation marks that word processors substitute for straight ones.
const CURLY: &[char] = &['“', '”', '„', '‟', '«', '»', '″', '‘', '’', '‚', '‛', '′', '＂'];

/// Converts a JSON parse error to a diagnostic with a hint.
pub(super) fn problem(text: &str, error: &ParseError) -> Problem {
    let span = error.range().start..error.range().end.max(error.range().start);
    let here = text.get(span.start..).unwrap_or_default();
    if let Some(mark) = here.chars().next().filter(|c| CURLY.contains(c)) {
        let span = span.start..span.start + mark.len_utf8();
        return Problem::new(span, format!("not JSON: found the quotation mark {mark}, expected \""))
            .help(STRAIGHT);
    }
    if here.starts_with("```") {
        return Problem::new(
            span.start..span.start + 3,
            "not JSON: found ```, which marks code in a document",
        )
        .help("remove this line and the ``` at the end");
    }
    if let ParseErrorKind::String(_) = error.kind()
        && let Some(escaped) = here.strip_prefix('\\').and_then(|rest| rest.chars().next())
    {
        return escape(span.start, escaped, error);
    }
    let words = error.kind().to_string();
    let mut chars = words.chars();
    let first: String = chars.next().into_iter().flat_map(char::to_lowercase).collect();
    let problem = Problem::new(span.clone(), format!("not JSON: {first}{}", chars.as_str()));
    // A string that was closed with a typographic quotation mark extends to the next straight one.
    let line = text.get(..span.start).unwrap_or_default().rsplit('\n').next().unwrap_or_default();
    match line.chars().rfind(|c| CURLY.contains(c) && !"‘’′".contains(*c)) {
        Some(mark) => {
            problem.help(format!("the quotation mark {mark} before it does not end the string; {STRAIGHT}"))
        }
        None => problem.help("a scenario is one JSON object; // comments and trailing commas are accepted"),
    }
}

const STRAIGHT: &str = "JSON accepts only the straight quotation mark \"; word processors replace it";

/// Builds the diagnostic for an invalid escape sequence.
fn escape(at: usize, escaped: char, error: &ParseError) -> Problem {
    let span = at..at + 1 + escaped.len_utf8();
    if escaped == 'u' {
        let why = error.kind().to_string();
        return Problem::new(span, format!("not JSON: \\u and its digits are not a character: {why}"))
            .help("write the character itself, or a backslash as \\\\");
    }
    let help = match escaped {
        '\'' => "write ' without a backslash".to_owned(),
        _ => format!("a backslash is written \\\\ in JSON: \\\\{escaped}"),
    };
    Problem::new(span, format!("not JSON: \\{escaped} is not an escape sequence")).help(help)
}
