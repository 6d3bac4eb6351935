//! Finds a password in text that a program has escaped: as JSON, in a URL, in XML, or as a literal of its language.
//!
//! Libraries differ in which characters they escape, so whole spellings cannot be listed. Each character may be
//! written in any of its forms instead. No library escapes ASCII letters and digits.

use std::ops::Range;
use std::sync::{LazyLock, OnceLock};

use regex::Regex;

/// A backslash. It is doubled each time that escaped text is escaped again, as in JSON that a JSON log quotes.
const BACKSLASH: &str = r"(?:\\{4}|\\{2}|\\)";
/// A percent sign, also in a URL within a URL.
const PERCENT: &str = "%(?:25)?";
/// An ampersand, also in markup that is escaped again, or quoted by Go's JSON.
const AMPERSAND: &str = r"(?:&amp;|&|\\u0026)";

/// Every form of a character, other than itself, has one of these.
const ESCAPE_MARKS: [char; 7] = ['\\', '%', '&', '+', '\'', '?', char::REPLACEMENT_CHARACTER];

static FINAL_ESCAPE: LazyLock<Regex> =
    LazyLock::new(|| super::compile(r"(?:\\[nrt]|\\u[0-9A-Fa-f]{4}|(?:\\x|%|%25)[0-9A-Fa-f]{2})$"));

/// A known password.
pub(super) struct Password {
    pub text: String,
    /// Matches all spellings. It is compiled when first needed, and is `None` for a text too long for a pattern.
    spellings: OnceLock<Option<Regex>>,
}

impl PartialEq for Password {
    fn eq(&self, other: &Password) -> bool {
        self.text == other.text
    }
}

impl Eq for Password {}

impl Password {
    pub fn new(text: String) -> Password {
        Password { text, spellings: OnceLock::new() }
    }

    /// Returns where the password occurs in `text`, in any spelling. The ranges may overlap.
    pub fn find_in(&self, text: &str) -> Vec<Range<usize>> {
        let plain = text.match_indices(&self.text).map(|(at, _)| at..at + self.text.len());
        let mut found: Vec<Range<usize>> = plain.collect();

        if self.may_be_escaped_in(text) {
            let compile = || Regex::new(&self.text.chars().map(forms_of).collect::<String>()).ok();
            if let Some(spellings) = self.spellings.get_or_init(compile) {
                found.extend(spellings.find_iter(text).map(|spelling| spelling.range()));
            }
        }
        found
    }

    /// Rules out nearly all text without the pattern: every spelling has the password's letters and digits.
    fn may_be_escaped_in(&self, text: &str) -> bool {
        let is_escapable = |c: char| !c.is_ascii_alphanumeric();
        self.text.contains(is_escapable)
            && self.text.split(is_escapable).all(|part| text.contains(part))
            && text.contains(ESCAPE_MARKS)
    }
}

/// Returns a pattern for all forms of one character. Escapes come first, since some begin with the character itself.
fn forms_of(c: char) -> String {
    if c.is_ascii_alphanumeric() {
        return c.to_string();
    }
    let literal = regex::escape(&c.to_string());
    let code = u32::from(c);
    let bytes = c.to_string().into_bytes();
    let each_byte = |form: &dyn Fn(u8) -> String| bytes.iter().map(|byte| form(*byte)).collect::<String>();
    let utf16 = c.encode_utf16(&mut [0; 2]).to_vec();

    let mut forms = vec![
        // JSON, Java and its properties, with a surrogate pair above U+FFFF.
        utf16.iter().map(|unit| format!("{BACKSLASH}u(?i-u:{unit:04x})")).collect(),
        // The code point, in Python, Go, Rust, JavaScript and Ruby.
        format!(r"{BACKSLASH}(?i-u:U{code:08x}|x{code:02x}|[ux]\{{0*{code:x}\}})"),
        // The bytes of UTF-8, in Python's bytes, C, Protobuf's text format and URLs.
        each_byte(&|byte| format!("{BACKSLASH}x(?i-u:{byte:02x})")),
        each_byte(&|byte| format!("{BACKSLASH}{byte:03o}")),
        each_byte(&|byte| format!("{PERCENT}(?i-u:{byte:02x})")),
        // XML and HTML. Any name is accepted for the character, which saves a table of 2,000.
        format!("{AMPERSAND}(?:#0*{code}|#(?i-u:x0*{code:x})|[A-Za-z][A-Za-z0-9]{{1,30}});"),
    ];
    match c {
        ' ' => forms.push(r"\+".to_owned()),
        '\t' => forms.push(format!("{BACKSLASH}t")),
        '\r' => forms.push(format!("{BACKSLASH}r")),
        '\u{8}' => forms.push(format!("{BACKSLASH}b")),
        '\u{c}' => forms.push(format!("{BACKSLASH}f")),
        // A shell leaves its quotes for this one, and SQL doubles it.
        '\'' => forms.push(r#"'\\''|'"'"'|''"#.to_owned()),
        // Latin-1 in a URL, and output whose encoding lacks the character or is not UTF-8.
        _ if !c.is_ascii() => forms.push(format!("{PERCENT}(?i-u:{code:02x})|[?\u{fffd}]{{1,4}}")),
        _ => {}
    }
    // Quotes, the `=` of Java's properties, PHP's `/`, and whatever a shell would interpret.
    forms.push(if c == '\\' { BACKSLASH.to_owned() } else { format!(r"\\{{0,7}}{literal}") });
    format!("(?:{})", forms.join("|"))
}

/// Returns true if the last letters of `text` belong to an escape such as `\n` or `%3D`, and so not to a word.
pub(super) fn ends_with_escape(text: &str) -> bool {
    const LONGEST: usize = r"\u0000".len();
    let start = text.char_indices().rev().take(LONGEST).last().map_or(0, |(at, _)| at);
    let tail = &text[start..];
    tail.contains(['\\', '%']) && FINAL_ESCAPE.is_match(tail)
}

/// Decodes a password that is given within a URL. Returns `None` if it is not percent-encoded text.
pub(super) fn percent_decoded(text: &str) -> Option<String> {
    let (plain, escaped) = text.split_once('%')?;
    let mut bytes = plain.as_bytes().to_vec();
    for part in escaped.split('%') {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}
