//! The one way to write a file. `highwater/clippy.toml` bans the others.
//!
//! An [`Output`] replaces only a file of its own [`Kind`], so a forgotten argument cannot cost the user a scenario. It
//! is written as a [`draft`], so a full disk or a kill leaves the earlier file.

mod draft;
mod kind;
mod readers;

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use account::plain::escape_workflow_commands;
#[cfg(feature = "cli")]
pub use world::program::saved_files::RESULTS_FOLDER;

#[cfg(feature = "cli")]
pub use self::draft::append;
use self::draft::{Destination, Draft};
pub use self::kind::Kind;
pub use self::readers::Readers;

/// A file that is to be written.
#[derive(Clone, Debug)]
pub struct Output {
    path: PathBuf,
    kind: Kind,
    readers: Readers,
}

/// The reason why a file was not written, as a message for the user.
#[derive(Debug, thiserror::Error)]
#[error("error: {} cannot be written: {cause}\n  = help: {}", path.display(), help(cause))]
pub struct Unwritable {
    path: PathBuf,
    pub cause: io::Error,
}

impl Output {
    pub fn new(path: impl Into<PathBuf>, kind: Kind) -> Output {
        Output { path: path.into(), kind, readers: Readers::Usual }
    }

    /// Returns the output for a scenario with this text, which keeps its passwords so that it can run.
    pub fn scenario(path: impl Into<PathBuf>, text: &str) -> Output {
        Output::new(path, Kind::Scenario).for_readers(Readers::of_run(text, &[]))
    }

    pub fn for_readers(self, readers: Readers) -> Output {
        Output { readers, ..self }
    }

    /// Fails if the path has a file that this output may not replace. A command calls this before a long run.
    pub fn check(&self) -> Result<(), Unwritable> {
        self.destination().map(drop).map_err(|cause| self.unwritable(cause))
    }

    /// Creates the file, or replaces one of the same kind.
    pub fn write(&self, content: impl AsRef<[u8]>) -> Result<(), Unwritable> {
        self.try_write(content.as_ref()).map_err(|cause| self.unwritable(cause))
    }

    /// Writes under a name that Highwater has chosen, and creates its folder. If another file has that name, this one
    /// gets `NAME-2`, `NAME-3` and so on. Returns its path.
    pub fn write_numbered(&self, content: impl AsRef<[u8]>) -> Result<PathBuf, Unwritable> {
        directory(self.path.parent().unwrap_or(Path::new("")), Readers::Usual)?;

        for number in 1_u64.. {
            let output = Output { path: numbered(&self.path, number), ..self.clone() };
            // The user has not asked to follow a link, or to wait for the reader of a pipe.
            if output.path.symlink_metadata().is_ok_and(|taken| !taken.is_file()) {
                continue;
            }
            match output.write(&content) {
                Ok(()) => return Ok(os::file::with_slashes(&output.path).map_or(output.path, PathBuf::from)),
                Err(error) if error.cause.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
        unreachable!("a folder has fewer files")
    }

    /// Makes sure that an earlier file is not taken for the result of this command: `placeholder` takes its place, and
    /// on a full disk it is emptied. A pipe gets nothing, since it could not be taken back.
    pub fn withdraw(&self, placeholder: &str) {
        // The command reports a file that it may not or cannot write when it gets to it.
        let Ok(Destination::File { target, .. }) = self.destination() else { return };
        if self.write(placeholder).is_err() {
            let _ = draft::truncate(&target);
        }
    }

    /// Opens a file that grows line by line.
    pub fn open_lines(self) -> Result<Lines, Unwritable> {
        let open = || {
            let destination = self.destination()?;
            let mut draft = Draft::open(&destination, self.kind, self.readers)?;
            // With no earlier content to keep, the lines can be followed as they come, and they outlast a kill.
            if !destination.has_content() {
                draft.publish()?;
            }
            Ok(draft)
        };
        let draft = open().map_err(|cause| self.unwritable(cause))?;
        Ok(Lines { output: self, draft })
    }

    fn try_write(&self, content: &[u8]) -> io::Result<()> {
        let destination = match self.destination() {
            // A repeated command has the same result, whose readers may have changed on its way through git.
            Err(error) if error.kind() == ErrorKind::AlreadyExists && self.holds(content) => {
                return draft::restrict(&fs::File::open(&self.path)?, self.readers);
            }
            destination => destination?,
        };

        let mut draft = Draft::open(&destination, self.kind, self.readers)?;
        if matches!(destination, Destination::Descriptor(_)) && self.kind.quotes_programs() {
            // On `/dev/stdout`, GitHub's runner would obey the commands in their lines.
            draft.append(escape_workflow_commands(&String::from_utf8_lossy(content)).as_bytes())?;
        } else {
            draft.append(content)?;
        }
        draft.publish()
    }

    /// Returns what the path leads to. Fails with [`ErrorKind::AlreadyExists`] if that may not be replaced.
    fn destination(&self) -> io::Result<Destination> {
        let destination = Destination::of(&self.path)?;
        if destination.has_content() && !self.kind.may_replace(&self.path)? {
            return Err(io::Error::new(ErrorKind::AlreadyExists, self.kind.refusal()));
        }
        Ok(destination)
    }

    /// Returns true if the file exists with exactly this content.
    pub fn holds(&self, content: &[u8]) -> bool {
        fs::metadata(&self.path).is_ok_and(|old| old.len() == content.len() as u64)
            && fs::read(&self.path).is_ok_and(|old| old == content)
    }

    fn unwritable(&self, cause: io::Error) -> Unwritable {
        Unwritable { path: self.path.clone(), cause }
    }
}

/// An output that grows line by line. An earlier file stays until [`Lines::finish`].
pub struct Lines {
    output: Output,
    draft: Draft,
}

impl Lines {
    /// Adds a whole line or nothing.
    pub fn write(&mut self, line: &str) -> Result<(), Unwritable> {
        self.draft.append(format!("{line}\n").as_bytes()).map_err(|cause| self.output.unwritable(cause))
    }

    /// Replaces the earlier file, unless a line could not be written.
    pub fn finish(mut self) -> Result<(), Unwritable> {
        self.draft.publish().map_err(|cause| self.output.unwritable(cause))
    }
}

/// Creates a directory, and those above it. An existing directory keeps its permissions.
pub fn directory(path: &Path, readers: Readers) -> Result<(), Unwritable> {
    let created = match (readers, path.parent()) {
        (Readers::Owner, Some(parent)) if !path.exists() => {
            fs::create_dir_all(parent).and_then(|()| os::permissions::private_dir().create(path))
        }
        _ => fs::create_dir_all(path),
    };
    created.map_err(|cause| Unwritable { path: path.to_owned(), cause })
}

/// Returns `orders.json` for the number 1, and `orders-2.json` for 2.
pub fn numbered(path: &Path, number: u64) -> PathBuf {
    if number == 1 {
        return path.to_owned();
    }

    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{number}"));
    path.with_file_name(name).with_added_extension(path.extension().unwrap_or_default())
}

impl From<Unwritable> for String {
    fn from(error: Unwritable) -> String {
        error.to_string()
    }
}

fn help(cause: &io::Error) -> &'static str {
    match cause.kind() {
        ErrorKind::AlreadyExists => "choose another file, or move this one away",
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => {
            "make room on the disk"
        }
        _ => "choose a file in an existing directory that you can write to",
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the tests write the user's files")]
mod tests {
    use super::*;

    const REPORT: &str = "<?xml version=\"1.0\"?>\n<testsuites name=\"highwater\">";

    #[test]
    fn only_a_file_of_the_same_kind_or_an_empty_one_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("out");
        let others = ["{ \"cluster\": {} }", "<?xml version=\"1.0\"?>\n<testsuites name=\"pytest\">", "\n"];

        for (earlier, is_replaced) in
            others.map(|text| (text, false)).into_iter().chain([(REPORT, true), ("", true)])
        {
            fs::write(&path, earlier).unwrap();
            let written = Output::new(&path, Kind::Junit).write("later");
            assert_eq!(written.is_ok(), is_replaced, "{earlier}");
            assert_eq!(fs::read_to_string(&path).unwrap(), if is_replaced { "later" } else { earlier });
        }
    }

    #[test]
    fn a_scenario_with_other_content_gets_a_number() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("results/orders.v1.json");
        let write = |text: &str| Output::scenario(&path, text).write_numbered(text).unwrap();

        let names = ["first", "second", "first", "third", "second"]
            .map(|text| write(text).file_name().unwrap().to_owned());

        let [first, second, third] = ["orders.v1.json", "orders.v1-2.json", "orders.v1-3.json"];
        assert_eq!(names, [first, second, first, third, second]);
        assert_eq!(fs::read_to_string(&path).unwrap(), "first");
    }

    #[test]
    fn earlier_lines_stay_until_the_later_ones_are_complete() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("runs.jsonl");
        let read = || fs::read_to_string(&path).unwrap();
        let open_with = |line: &str| {
            let mut lines = Output::new(&path, Kind::Lines).open_lines().unwrap();
            lines.write(line).unwrap();
            lines
        };

        drop(open_with(r#"{"of":"first"}"#));
        assert_eq!(read(), "{\"of\":\"first\"}\n");

        drop(open_with(r#"{"of":"abandoned"}"#));
        let lines = open_with(r#"{"of":"second"}"#);
        assert_eq!(read(), "{\"of\":\"first\"}\n");

        lines.finish().unwrap();
        assert_eq!(read(), "{\"of\":\"second\"}\n");
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }
}
