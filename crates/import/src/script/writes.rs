//! Follows the commands with which start scripts write a server's properties.

use super::lexer::HERE_DOCUMENT;
use super::{CONDITIONAL, Reader};
use crate::location::Passage;
use crate::{MAX_FILE_SIZE, files};

/// Parts of `sed` expressions about the identity and the directories of a node, which a scenario derives.
const IDENTITY_WORDS: [&str; 9] =
    ["node.id", "node_id", "broker.id", "broker_id", "listener", "voters", "hostname", "log.dir", "ordinal"];

/// A file that a script has written.
#[derive(Clone, Debug, Default)]
pub struct WrittenFile {
    /// True if it begins as a file of the image, which is not known.
    pub extends_image_file: bool,
    /// True if it was changed in a way that is not followed.
    pub is_edited: bool,
    /// The texts in order, each with the place where it is written.
    pub parts: Vec<(Passage, String)>,
}

impl Reader<'_> {
    /// Records what a command writes to a properties file.
    pub(super) fn follow_writes(&mut self, words: &[String]) {
        let redirection = words.iter().position(|word| word == ">" || word == ">>");
        let is_operand = |word: &&String| !word.starts_with(['-', HERE_DOCUMENT]) && *word != "<";
        let operands: Vec<&String> =
            words[..redirection.unwrap_or(words.len())].iter().skip(1).filter(is_operand).collect();
        let Some(program) = words.first().map(String::as_str) else { return };
        let is_in_place = program == "sed" && words.iter().any(|word| word.starts_with("-i"));
        let target = match program {
            _ if is_in_place || ["cp", "mv", "tee"].contains(&program) => operands.last().copied(),
            _ => redirection.and_then(|index| words.get(index + 1)),
        };
        let Some(mut target) = target.cloned() else { return };
        if let ("cp", [source, _], true) = (program, &operands[..], target.ends_with('/')) {
            target += source.rsplit('/').next().unwrap_or_default();
        }
        if !target.ends_with(".properties") {
            return;
        }
        let appends = words.iter().any(|word| word == ">>" || program == "tee" && word == "-a");
        let file = match (self.output_of(words, &operands), appends) {
            (Some(written), false) => written,
            (Some(added), true) => self.file_at(&target).with_appended(added),
            (None, _) => WrittenFile { is_edited: true, ..self.file_at(&target) },
        };
        self.result.files.insert(files::join("/", &target), file);
    }

    /// Returns what a command prints or copies, or `None` if that is not known.
    fn output_of(&self, words: &[String], operands: &[&String]) -> Option<WrittenFile> {
        let document = words.iter().find_map(|word| word.strip_prefix(HERE_DOCUMENT));
        match (words[0].as_str(), operands, document) {
            ("cat" | "tee", _, Some(text)) => Some(self.literal(text)),
            ("echo", lines, _) if !words.iter().any(|word| word == "-e") => {
                let line: Vec<&str> = lines.iter().map(|word| word.as_str()).collect();
                Some(self.literal(&line.join(" ")))
            }
            ("cat", [source], _) | ("cp" | "mv", [source, _], _) => {
                let file = self.file_at(source);
                Some(WrittenFile { is_edited: file.is_edited || self.is_undecided(), ..file })
            }
            ("envsubst", [.., source], _) => {
                let mut file = self.file_at(source);
                file.parts.iter_mut().for_each(|(_, text)| *text = self.variables.expand_known(text));
                Some(file)
            }
            ("sed", [expressions @ .., source], _) => {
                Some(self.edited_by_sed(self.file_at(source), expressions))
            }
            _ => None,
        }
    }

    /// `sed` is not run. That is harmless if it only sets a node's identity, and then those values in the file do not count.
    fn edited_by_sed(&self, mut file: WrittenFile, expressions: &[&String]) -> WrittenFile {
        for edit in
            expressions.iter().flat_map(|expression| expression.split([';', '\n'])).map(str::to_lowercase)
        {
            file.is_edited |=
                !edit.trim().is_empty() && !IDENTITY_WORDS.iter().any(|word| edit.contains(word));
            for name in ["node.id", "broker.id", "log.dirs"]
                .into_iter()
                .filter(|name| edit.replace('\\', "").contains(name))
            {
                file.parts.push((self.passage.clone(), format!("{name}=$(set by sed)")));
            }
        }
        file
    }

    fn literal(&self, text: &str) -> WrittenFile {
        let suffix = if self.is_undecided() { CONDITIONAL } else { "" };
        let line = |line: &str| format!("{line}{}\n", if line.contains('=') { suffix } else { "" });
        WrittenFile {
            parts: vec![(self.passage.clone(), text.lines().map(line).collect())],
            ..WrittenFile::default()
        }
    }

    fn file_at(&self, path: &str) -> WrittenFile {
        let path = files::join("/", path);
        match (self.result.files.get(&path), (self.read_mounted)(&path)) {
            (Some(file), _) => file.clone(),
            (None, Some((passage, Ok(text)))) => {
                WrittenFile { parts: vec![(passage, text)], ..WrittenFile::default() }
            }
            (None, Some((_, Err(_)))) => WrittenFile { is_edited: true, ..WrittenFile::default() },
            (None, None) => WrittenFile { extends_image_file: true, ..WrittenFile::default() },
        }
    }
}

impl WrittenFile {
    fn with_appended(mut self, added: WrittenFile) -> WrittenFile {
        // A loop can double a file in each round.
        let size: usize = self.parts.iter().chain(&added.parts).map(|(_, text)| text.len() + 1).sum();
        let fits = size <= MAX_FILE_SIZE / 16;
        self.is_edited |= added.is_edited || added.extends_image_file || !fits;
        self.parts.extend(added.parts.into_iter().filter(|_| fits));
        self
    }
}
