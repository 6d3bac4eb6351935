//! Decoding of text files, and quoting of words for a shell.
//!
//! All text input passes through [`decode`]: scenarios, records, histories and sweep results. Windows puts a
//! byte order mark before UTF-8, and PowerShell's `>` writes UTF-16, so both are accepted. Anything else is
//! rejected with the position of the first invalid byte.

use std::borrow::Cow;
use std::io::{self, BufRead, Cursor, Read};
use std::path::Path;

use wire::text::{BOM, is_utf16};
pub use wire::text::{DecodeError, decode};

/// Reads a whole text file. The error does not include the file's name.
pub fn read(path: &Path) -> Result<String, ReadError> {
    decode(read_bytes(path)?).map_err(ReadError::Decode)
}

/// Reads a whole file without decoding it.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, ReadError> {
    std::fs::read(path).map_err(|e| ReadError::Io(describe_io_error(&e)))
}

/// An error in reading a text file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The operating system reported an error.
    #[error("{0}")]
    Io(String),
    /// The content is not valid text.
    #[error("{0}")]
    Decode(DecodeError),
}

impl ReadError {
    /// Returns `:LINE:COLUMN` if the position is known, or else an empty string.
    pub fn position_suffix(&self) -> String {
        match self {
            ReadError::Decode(DecodeError { position: Some((line, column)), .. }) => {
                format!(":{line}:{column}")
            }
            _ => String::new(),
        }
    }
}

/// Describes an I/O error for the user.
fn describe_io_error(e: &io::Error) -> String {
    match e.kind() {
        io::ErrorKind::NotFound => "there is no such file".to_owned(),
        io::ErrorKind::IsADirectory => "this is a directory, expected a file".to_owned(),
        _ => e.to_string(),
    }
}

/// Opens a text file for reading line by line. Only UTF-16 files are loaded into memory in full.
pub fn open(path: &Path) -> Result<Box<dyn BufRead>, ReadError> {
    let error = |e: io::Error| ReadError::Io(describe_io_error(&e));
    let mut file = io::BufReader::new(std::fs::File::open(path).map_err(error)?);
    let mut start = Vec::new();
    file.by_ref().take(4).read_to_end(&mut start).map_err(error)?;
    if is_utf16(&start) {
        file.read_to_end(&mut start).map_err(error)?;
        return Ok(Box::new(Cursor::new(decode(start).map_err(ReadError::Decode)?)));
    }
    let start = start.strip_prefix(BOM.as_bytes()).map(<[u8]>::to_vec).unwrap_or(start);
    Ok(Box::new(Cursor::new(start).chain(file)))
}

/// Quotes a word for a POSIX shell, if it contains special characters.
pub fn shell_quote(text: &str) -> Cow<'_, str> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-+:,%@".contains(c);
    if !text.is_empty() && text.chars().all(plain) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(format!("'{}'", text.replace('\'', r"'\''")))
}

/// PowerShell takes typographic quotes for plain ones.
const POWERSHELL_QUOTES: [char; 5] = ['\'', '‘', '’', '‚', '‛'];

/// Quotes a word for PowerShell, if it contains special characters.
fn powershell_quote(text: &str) -> Cow<'_, str> {
    let plain = |c: char| c.is_ascii_alphanumeric() || r"\/._-+:".contains(c);
    let is_name =
        |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let is_long_option = text.strip_prefix("--").is_some_and(is_name);
    // PowerShell would split `-a.b` at the dot.
    let is_plain_word = !text.is_empty() && !text.starts_with('-') && text.chars().all(plain);
    if is_long_option || is_plain_word {
        return Cow::Borrowed(text);
    }

    let copies = |c: char| 1 + usize::from(POWERSHELL_QUOTES.contains(&c));
    let doubled = text.chars().flat_map(|c| std::iter::repeat_n(c, copies(c)));
    Cow::Owned(format!("'{}'", String::from_iter(doubled)))
}

/// Splits a command for PowerShell whose words are bare or in single quotes.
fn powershell_split(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let (word, after) = match rest.strip_prefix('\'') {
            Some(quoted) => powershell_unquote(quoted)?,
            None => {
                let end = rest.find(|c: char| c.is_whitespace() || "'\"".contains(c)).unwrap_or(rest.len());
                (rest[..end].to_owned(), &rest[end..])
            }
        };

        // Only a POSIX shell joins pieces into a word, as in `'it'\''s'`.
        if after.starts_with(|c: char| !c.is_whitespace()) {
            return None;
        }
        words.push(word);
        rest = after.trim_start();
    }
    Some(words)
}

/// Takes the text after an opening quote. Returns the quoted word, and what follows its closing quote.
fn powershell_unquote(quoted: &str) -> Option<(String, &str)> {
    let mut word = String::new();
    let mut chars = quoted.chars();
    loop {
        let c = chars.next()?;
        if POWERSHELL_QUOTES.contains(&c) {
            let Some(after_copy) = chars.as_str().strip_prefix(c) else {
                return (c == '\'').then_some((word, chars.as_str()));
            };
            chars = after_copy.chars();
        }
        word.push(c);
    }
}

/// Quotes a word of a command that is printed for the user's own shell, which is PowerShell on Windows. The result
/// differs between systems, so it must not enter a run.
pub fn quote_argument(text: &str) -> Cow<'_, str> {
    if cfg!(windows) { powershell_quote(text) } else { shell_quote(text) }
}

/// Splits a command whose words [`quote_argument`] has quoted, on this system or on another one.
///
/// PowerShell's rules come first, because a POSIX shell would drop the backslashes outside quotes. They either
/// refuse a command for a POSIX shell or find the same words in it, unless a word has the same typographic
/// quote twice in a row.
pub fn split_printed_command(line: &str) -> Option<Vec<String>> {
    powershell_split(line).or_else(|| shlex::split(line))
}

/// Quotes a path for use as a command's argument. A leading dash gets the prefix `./`, so that it is not
/// taken for an option.
pub fn quote_path(path: &Path) -> String {
    let path = path.display().to_string();
    if path.starts_with('-') {
        quote_argument(&format!("./{path}")).into_owned()
    } else {
        quote_argument(&path).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    fn words_like(pattern: &'static str) -> impl Strategy<Value = Vec<String>> {
        proptest::collection::vec(pattern, 0..4)
    }

    #[test]
    fn words_are_quoted_for_powershell() {
        for (word, quoted) in [
            (r"C:\labs\a-1.json", r"C:\labs\a-1.json"),
            (r"C:\my labs\$a.json", r"'C:\my labs\$a.json'"),
            ("it's Ann’s", "'it''s Ann’’s'"),
            ("1,2", "'1,2'"),
            ("@a", "'@a'"),
            ("-a.b", "'-a.b'"),
            ("--max-faults", "--max-faults"),
            ("--a.b", "'--a.b'"),
            ("--", "'--'"),
        ] {
            assert_eq!(powershell_quote(word), quoted);
        }
    }

    #[test]
    fn printed_commands_of_both_shells_are_split() {
        for (line, words) in [
            (r"run labs\orders.json", ["run", r"labs\orders.json"]),
            (r"run 'my labs\it''s.json'", ["run", r"my labs\it's.json"]),
            (r"run 'it'\''s.json'", ["run", "it's.json"]),
            ("run 'the ‘old’ lab.json'", ["run", "the ‘old’ lab.json"]),
            (r#"run "a b""#, ["run", "a b"]),
        ] {
            assert_eq!(split_printed_command(line).unwrap(), words, "{line}");
        }
        assert_eq!(split_printed_command("run 'a"), None);
    }

    #[test]
    fn invalid_text_is_reported_with_its_position() {
        let error = |bytes: &[u8]| decode(bytes.to_vec()).unwrap_err();
        let latin = error(b"{\n  \"title\": \"\xe6bler\" }");
        assert_eq!(
            (latin.position, latin.message.as_str()),
            (Some((2, 13)), "the byte 0xE6 is not UTF-8 text; save the file as UTF-8")
        );
        assert_eq!(error(b"\xff\xfe{\0\n\0a").position, Some((2, 1)));
        assert_eq!(decode(b"; a comment\r{}\r".to_vec()), Ok("; a comment\n{}\n".to_owned()));
        assert!(error(b"\xff\xfe{\0\x00\xd8a\0").message.contains("UTF-16"));
        assert!(error(b"\x89PNG\r\n\x1a\n\0\0\0").message.ends_with("is not text"));
        assert!(error(b"\xff\xfe\0\0{\0\0\0").message.ends_with("is not text"));
    }

    #[test]
    fn words_are_quoted_only_if_needed() {
        assert_eq!(shell_quote("scenarios/a-b_1.json"), "scenarios/a-b_1.json");
        assert_eq!(shell_quote("/a=1"), "'/a=1'");
        assert_eq!(shell_quote(""), "''");
        assert_eq!(quote_path(Path::new("-a b.json")), "'./-a b.json'");
    }

    proptest! {
        #[test]
        fn all_encodings_decode_to_the_same_text(text in "[ -~]{2}\n[ -~äé漢😀\r\n]{0,30}") {
            let marked = format!("{BOM}{text}");
            for bytes in [
                text.clone().into_bytes(),
                marked.clone().into_bytes(),
                utf16(&marked, u16::to_le_bytes),
                utf16(&marked, u16::to_be_bytes),
                utf16(&text, u16::to_le_bytes),
                utf16(&text, u16::to_be_bytes),
            ] {
                prop_assert_eq!(decode(bytes), Ok(text.clone()));
            }
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = decode(bytes);
        }

        #[test]
        fn quoted_word_round_trips_through_a_shell(text in "\\PC{0,20}") {
            prop_assert_eq!(shlex::split(&shell_quote(&text)), Some(vec![text]));
        }

        #[test]
        fn command_for_powershell_round_trips(words in words_like(r#"[-a\\/ \n'"’‘$#é]{0,6}"#)) {
            let quoted: Vec<_> = words.iter().map(|word| powershell_quote(word)).collect();
            prop_assert_eq!(split_printed_command(&quoted.join(" ")), Some(words));
        }

        // Two typographic quotes in a row would be ambiguous, so a word has at most one.
        #[test]
        fn command_for_a_posix_shell_round_trips(words in words_like(r#"[-a\\/ \n'"$#é]{0,6}’?a?"#)) {
            let quoted: Vec<_> = words.iter().map(|word| shell_quote(word)).collect();
            prop_assert_eq!(split_printed_command(&quoted.join(" ")), Some(words));
        }

        #[test]
        fn any_line_is_split_or_refused(line in r#"[a\\ \u{a0}'"’‚]{0,12}"#) {
            let _ = split_printed_command(&line);
        }
    }
}
