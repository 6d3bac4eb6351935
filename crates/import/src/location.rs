//! Places in the imported files.

use std::fmt;
use std::rc::Rc;

/// A location in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location {
    /// Name as given by the user.
    pub file: String,
    /// Counted from 1; 0 means the whole file.
    pub line: usize,
    /// Counted from 1; 0 means the whole line.
    pub column: usize,
}

impl Location {
    /// Refers to a whole file.
    pub(crate) fn file(name: &str) -> Location {
        Location { file: name.to_owned(), line: 0, column: 0 }
    }

    /// Refers to a whole line.
    pub(crate) fn line(name: &str, line: usize) -> Location {
        Location { file: name.to_owned(), line, column: 0 }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        for number in [self.line, self.column].into_iter().take_while(|n| *n > 0) {
            write!(f, ":{number}")?;
        }
        Ok(())
    }
}

/// A script or a properties file, which may be embedded in another file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    pub start: Location,
    /// The text of the whole file.
    pub file_text: Rc<str>,
}

impl Passage {
    pub fn whole_file(name: &str, text: &str) -> Passage {
        Passage { start: Location::file(name), file_text: text.into() }
    }

    /// Returns the rest from the first line that has `word` outside a comment. Without one, nothing is skipped.
    pub fn skip_to(&self, word: &str) -> Passage {
        let mut lines = self.file_text.lines().zip(1..).skip(self.start.line.saturating_sub(1));
        self.at(lines.find(|(line, _)| has_word(line, word)))
    }

    /// Returns the rest from the line of a text's occurrence, after `skipped` earlier ones outside comments.
    pub fn skip_to_nth(&self, text: &str, skipped: usize) -> Passage {
        let lines = self.file_text.lines().zip(1..).skip(self.start.line.saturating_sub(1));
        let lines = lines.filter(|(line, _)| !line.trim_start().starts_with('#'));
        self.at(lines.flat_map(|line| line.0.matches(text).map(move |_| line)).nth(skipped))
    }

    /// Returns the rest after the first line.
    pub fn skip_line(&self) -> Passage {
        self.at(Some(("", self.start.line + 1)))
    }

    /// Returns the rest from the last line with `word` that lies between the start of `outer` and this passage's.
    pub fn back_to(&self, word: &str, outer: &Passage) -> Passage {
        let lines = self.file_text.lines().zip(1..=self.start.line).skip(outer.start.line.saturating_sub(1));
        self.at(lines.filter(|(line, _)| line.contains(word)).last())
    }

    fn at(&self, found: Option<(&str, usize)>) -> Passage {
        let start = found.map_or(self.start.clone(), |(_, line)| Location::line(&self.start.file, line));
        Passage { start, file_text: self.file_text.clone() }
    }
}

fn has_word(line: &str, word: &str) -> bool {
    let mut words = line.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
    !line.trim_start().starts_with('#')
        && words.any(|found| found.strip_suffix(".sh").unwrap_or(found) == word)
}
