//! Decoding of text files, and quoting of words for a shell.
//!
//! All text input passes through [`decode`]: scenarios, records, histories and sweep results. Windows puts a
//! byte order mark before UTF-8, and PowerShell's `>` writes UTF-16, so both are accepted. Anything else is
//! rejected with the position of the first invalid byte.

use std::borrow::Cow;
use std::io::{self, BufRead, Cursor, Read};
use std::path::Path;

use wire::text::{MARK, is_utf16};
pub use wire::text::{NoText, decode};

/// Reads a whole text file. The error does not include the file's name.
pub fn read(path: &Path) -> Result<String, NotRead> {
    decode(read_bytes(path)?).map_err(NotRead::NoText)
}

/// Reads a whole file without decoding it.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, NotRead> {
    std::fs::read(path).map_err(|e| NotRead::Io(told(&e)))
}

/// An error in reading a text file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotRead {
    /// The operating system reported an error.
    #[error("{0}")]
    Io(String),
    /// The content is not valid text.
    #[error("{0}")]
    NoText(NoText),
}

impl NotRead {
    /// Returns `:LINE:COLUMN` if the position is known, or else an empty string.
    pub fn place(&self) -> String {
        match self {
            NotRead::NoText(NoText { at: Some((line, column)), .. }) => format!(":{line}:{column}"),
            _ => String::new(),
        }
    }
}

/// Describes an I/O error for the user.
fn told(e: &io::Error) -> String {
    match e.kind() {
        io::ErrorKind::NotFound => "there is no such file".to_owned(),
        io::ErrorKind::IsADirectory => "this is a directory, expected a file".to_owned(),
        _ => e.to_string(),
    }
}

/// Opens a text file for reading line by line. Only UTF-16 files are loaded into memory in full.
pub fn open(path: &Path) -> Result<Box<dyn BufRead>, NotRead> {
    let error = |e: io::Error| NotRead::Io(told(&e));
    let mut file = io::BufReader::new(std::fs::File::open(path).map_err(error)?);
    let mut start = Vec::new();
    file.by_ref().take(4).read_to_end(&mut start).map_err(error)?;
    if is_utf16(&start) {
        file.read_to_end(&mut start).map_err(error)?;
        return Ok(Box::new(Cursor::new(decode(start).map_err(NotRead::NoText)?)));
    }
    let start = start.strip_prefix(MARK.as_bytes()).map(<[u8]>::to_vec).unwrap_or(start);
    Ok(Box::new(Cursor::new(start).chain(file)))
}

/// Quotes a word for a POSIX shell, if it contains special characters.
pub fn word(text: &str) -> Cow<'_, str> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-+:,%@".contains(c);
    if !text.is_empty() && text.chars().all(plain) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(format!("'{}'", text.replace('\'', r"'\''")))
}

/// Quotes a path for use as a command's argument. A leading dash gets the prefix `./`, so that it is not
/// taken for an option.
pub fn file_word(path: &Path) -> String {
    let path = path.display().to_string();
    if path.starts_with('-') { word(&format!("./{path}")).into_owned() } else { word(&path).into_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn what_is_no_text_is_told_with_its_place() {
        let refused = |bytes: &[u8]| decode(bytes.to_vec()).unwrap_err();
        let latin = refused(b"{\n  \"title\": \"\xe6bler\" }");
        assert_eq!(
            (latin.at, latin.why.as_str()),
            (Some((2, 13)), "the byte 0xE6 is not UTF-8 text; save the file as UTF-8")
        );
        assert_eq!(refused(b"\xff\xfe{\0\n\0a").at, Some((2, 1)));
        assert_eq!(decode(b"; a comment\r{}\r".to_vec()), Ok("; a comment\n{}\n".to_owned()));
        assert!(refused(b"\xff\xfe{\0\x00\xd8a\0").why.contains("UTF-16"));
        assert!(refused(b"\x89PNG\r\n\x1a\n\0\0\0").why.ends_with("is not text"));
        assert!(refused(b"\xff\xfe\0\0{\0\0\0").why.ends_with("is not text"));
    }

    #[test]
    fn words_of_a_shell() {
        assert_eq!(word("scenarios/a-b_1.json"), "scenarios/a-b_1.json");
        assert_eq!(word("/a=1"), "'/a=1'");
        assert_eq!(word(""), "''");
        assert_eq!(file_word(Path::new("-a b.json")), "'./-a b.json'");
    }

    proptest! {
        #[test]
        fn a_text_is_the_same_however_it_was_saved(text in "[ -~]{2}\n[ -~äé漢😀\r\n]{0,30}") {
            let marked = format!("{MARK}{text}");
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
        fn no_bytes_make_it_panic(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = decode(bytes);
        }

        #[test]
        fn a_shell_gives_the_word_back(text in "\\PC{0,20}") {
            prop_assert_eq!(shlex::split(&word(&text)), Some(vec![text]));
        }
    }
}
