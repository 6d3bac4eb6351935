//! Writes a file whole or not at all.
//!
//! The content goes to a new file beside the destination, which is renamed when it is complete. So a full disk or a
//! kill leaves the earlier file, or none, and never half a report. A symbolic link stays, and its target is replaced.
//!
//! What cannot be replaced is written in place: a pipe, a device, `/dev/stdout`, a file that is mounted into a
//! container, one in a read-only directory, and one that belongs to another user.

#![expect(clippy::disallowed_methods, reason = "this is the one place that opens an output")]

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Seek, Write};
use std::path::{Path, PathBuf};

use tempfile::TempPath;
use world::program::saved_files;

use super::{Kind, Readers};

/// The number of symbolic links that Linux follows in a path.
const MAX_LINKS: usize = 40;

/// What a path leads to.
pub enum Destination {
    /// A regular file, or a free name. `target` is not a symbolic link.
    File { target: PathBuf, old: Option<Metadata> },
    /// An open file of a process. Even if it has a name, the process would go on writing to the replaced file.
    Descriptor(PathBuf),
    /// A pipe or a device.
    Stream(PathBuf),
}

impl Destination {
    pub fn of(path: &Path) -> io::Result<Destination> {
        if os::file::is_device_name(path) {
            return Ok(Destination::Stream(path.to_owned()));
        }
        if let Some(problem) = os::file::name_problem(path) {
            return Err(io::Error::other(problem));
        }

        let mut target = std::path::absolute(path)?;
        for _ in 0..MAX_LINKS {
            let Some(dir) = target.parent() else { break };
            // Some virtual drives on Windows have no canonical path. A missing directory fails when the file is created.
            let dir = fs::canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
            if dir.starts_with("/proc") || dir == Path::new("/dev/fd") {
                return Ok(Destination::Descriptor(path.to_owned()));
            }
            let Ok(next) = fs::read_link(&target) else { break };
            target = dir.join(next);
        }

        // A cycle of links fails here.
        match fs::metadata(&target) {
            Ok(old) if old.is_file() => Ok(Destination::File { target, old: Some(old) }),
            Ok(_) => Ok(Destination::Stream(target)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Destination::File { target, old: None }),
            Err(error) => Err(error),
        }
    }

    /// Returns true if writing would replace something. An empty file, such as one of `mktemp`, has nothing to lose.
    pub fn has_content(&self) -> bool {
        matches!(self, Destination::File { old: Some(old), .. } if old.len() > 0)
    }
}

/// Adds to the end of a file that other programs write too, and creates it if needed.
#[cfg(feature = "cli")]
pub fn append(path: &Path, content: &[u8]) -> io::Result<()> {
    File::options().append(true).create(true).open(path)?.write_all(content)
}

/// The content of an output while it is written. Dropping it leaves the earlier file.
pub struct Draft {
    file: File,
    /// `None` if `file` is the destination itself.
    rename: Option<Rename>,
    /// The bytes of all complete appends. `None` for a stream or a descriptor, which cannot be cut back.
    length: Option<u64>,
}

/// The step that puts a draft in its place.
struct Rename {
    from: TempPath,
    target: PathBuf,
    readers: Readers,
    /// The name was free, and a file that another process creates meanwhile must stay.
    is_exclusive: bool,
}

impl Draft {
    pub fn open(destination: &Destination, kind: Kind, readers: Readers) -> io::Result<Draft> {
        let (target, old) = match destination {
            Destination::File { target, old } => (target, old.as_ref()),
            Destination::Descriptor(path) | Destination::Stream(path) => {
                // Appending keeps what a shell's `>>` has kept.
                let is_file = fs::metadata(path).is_ok_and(|metadata| metadata.is_file());
                let file = File::options().write(true).append(is_file).open(path)?;
                restrict(&file, readers)?;
                return Ok(Draft { file, rename: None, length: None });
            }
        };

        if old.is_some() {
            // A rename would also replace a file that is protected against writing.
            File::options().write(true).open(target)?;
        }
        match create_beside(target, readers, old) {
            Ok((file, from)) => {
                let is_exclusive = old.is_none() && kind.is_never_replaced();
                let rename = Rename { from, target: target.clone(), readers, is_exclusive };
                Ok(Draft { file, rename: Some(rename), length: Some(0) })
            }
            Err(error) if old.is_some() && forbids_replacing(&error) => {
                Ok(Draft { file: open_in_place(target, readers)?, rename: None, length: Some(0) })
            }
            Err(error) => Err(error),
        }
    }

    /// Adds all of `content`. After a failure, nothing is left to publish.
    pub fn append(&mut self, content: &[u8]) -> io::Result<()> {
        if let Err(error) = self.file.write_all(content) {
            self.rename = None;
            // The first error is the one to report.
            let _ = self.length.map(|length| self.file.set_len(length));
            return Err(error);
        }

        self.length = self.length.map(|length| length + content.len() as u64);
        Ok(())
    }

    /// Puts the content in its place. Later appends go there directly.
    pub fn publish(&mut self) -> io::Result<()> {
        let Some(rename) = self.rename.take() else { return Ok(()) };
        // Some file systems report a full disk only now. Others cannot sync at all, such as SMB shares on macOS.
        match self.file.sync_data() {
            Err(error) if !os::file::is_unsupported(&error) => return Err(error),
            _ => {}
        }

        let Rename { mut from, target, readers, is_exclusive } = rename;
        if is_exclusive {
            match from.persist_noclobber(&target) {
                Ok(()) => return Ok(()),
                Err(failed) if failed.error.kind() == ErrorKind::AlreadyExists => return Err(failed.error),
                // Some file systems have neither hard links nor an exclusive rename.
                Err(failed) => from = failed.path,
            }
        }

        match from.persist(&target) {
            Ok(()) => Ok(()),
            Err(failed) if forbids_replacing(&failed.error) => {
                let mut draft = std::mem::replace(&mut self.file, open_in_place(&target, readers)?);
                draft.rewind()?;
                io::copy(&mut draft, &mut self.file).map(drop)
            }
            Err(failed) => Err(failed.error),
        }
    }
}

/// Empties a file, which needs no room on the disk.
pub fn truncate(path: &Path) -> io::Result<()> {
    open_in_place(path, Readers::Usual).map(drop)
}

/// Returns true if the file may be writable although it cannot be replaced. A full disk is not such a case.
fn forbids_replacing(error: &io::Error) -> bool {
    use ErrorKind::{CrossesDevices, PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy | CrossesDevices)
        || os::file::is_busy(error)
        || os::file::is_unsupported(error)
}

/// Creates a file beside `target`, with the owner and permissions of the `old` one. Its name is short, since the
/// target's may already have the greatest length.
fn create_beside(target: &Path, readers: Readers, old: Option<&Metadata>) -> io::Result<(File, TempPath)> {
    // The old file may have fewer readers than a new one would.
    let initial = if old.is_some() { Readers::Owner } else { readers };
    let mut number = 0_u64;
    let (file, path) = loop {
        let path = target.with_file_name(saved_files::unfinished().with_number(number));
        match initial.options().read(true).write(true).create_new(true).open(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            created => break (created?, TempPath::try_from_path(path)?),
        }
    };

    if let Some(old) = old {
        os::permissions::copy_owner(old, &file)?;
        file.set_permissions(readers.permissions_after(old))?;
    }
    Ok((file, path))
}

fn open_in_place(path: &Path, readers: Readers) -> io::Result<File> {
    let file = File::options().write(true).open(path)?;
    // Secrets are not written to a file that others can read, so this comes before the old content is lost.
    restrict(&file, readers)?;
    file.set_len(0)?;
    Ok(file)
}

/// Closes a regular file to all but its `readers`.
pub fn restrict(file: &File, readers: Readers) -> io::Result<()> {
    if readers == Readers::Usual {
        return Ok(());
    }

    let old = file.metadata()?;
    let restricted = readers.permissions_after(&old);
    if old.is_file() && restricted != old.permissions() { file.set_permissions(restricted) } else { Ok(()) }
}
