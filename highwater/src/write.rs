//! Writes an output file whole or not at all.
//!
//! The content goes to a new file beside the destination, which is renamed when it is complete. So a full disk or a
//! kill leaves the earlier file, or none, and never half a report. A symbolic link stays, and its target is replaced.
//!
//! What cannot be replaced is written in place: a pipe, a device, `/dev/stdout`, a file that is mounted into a
//! container, one in a read-only directory, and one that belongs to another user.

use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use reports::plain::escape_workflow_commands;
use scenario::secrets;
use world::program::saved_files;

/// The number of symbolic links that Linux follows in a path.
const MAX_LINKS: usize = 40;

/// Who may read a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readers {
    /// Those whom the umask admits, or who could read the file that is replaced.
    Usual,
    /// Only the owner, from the moment at which the file is created.
    Owner,
}

impl Readers {
    /// Returns the readers of a file that keeps the secrets of a scenario's text, and of its overrides.
    pub fn of_run(text: &str, overrides: &[String]) -> Readers {
        let has_secrets =
            secrets::may_be_in(text) || overrides.iter().any(|change| secrets::may_be_in(change));
        if has_secrets { Readers::Owner } else { Readers::Usual }
    }

    /// Returns the options that create a file for these readers.
    fn options(self) -> OpenOptions {
        match self {
            Readers::Usual => File::options(),
            Readers::Owner => os::permissions::private_file(),
        }
    }

    /// Returns the permissions of the successor of a file.
    fn permissions_after(self, old: &Metadata) -> Permissions {
        match self {
            Readers::Usual => old.permissions(),
            Readers::Owner => os::permissions::owner_only(old),
        }
    }
}

/// Writes a file that has no secrets.
pub fn report(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    file(path, content.as_ref(), Readers::Usual)
}

/// Writes a scenario, which keeps its passwords so that it can run.
pub fn scenario(path: &Path, text: &str) -> io::Result<()> {
    file(path, text.as_bytes(), Readers::of_run(text, &[]))
}

/// Like [`scenario()`], but fails with [`ErrorKind::AlreadyExists`] if the path is taken.
pub fn new_scenario(path: &Path, text: &str) -> io::Result<()> {
    check_name(path)?;
    // An empty file reserves the name. A hard link to the finished file would too, but some file systems have none.
    File::create_new(path)?;
    scenario(path, text).inspect_err(|_| remove(path))
}

/// Writes lines that processes have printed. On `/dev/stdout`, GitHub's runner would obey the commands in them.
pub fn log(path: &Path, text: &str) -> io::Result<()> {
    match follow_links(path)? {
        Destination::Descriptor => report(path, &*escape_workflow_commands(text)),
        Destination::Named(_) => report(path, text),
    }
}

/// Creates a directory for files that are written in another way. An existing directory keeps its permissions.
pub fn directory(path: &Path, readers: Readers) -> io::Result<()> {
    match (readers, path.parent()) {
        (Readers::Owner, Some(parent)) if !path.exists() => {
            fs::create_dir_all(parent)?;
            os::permissions::private_dir().create(path)
        }
        _ => fs::create_dir_all(path),
    }
}

/// Creates or replaces a file.
pub fn file(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    if os::file::is_device_name(path) {
        return File::options().write(true).open(path)?.write_all(content);
    }
    check_name(path)?;

    let Destination::Named(target) = follow_links(path)? else { return in_place(path, content, readers) };
    let old = match fs::metadata(&target) {
        Ok(old) if old.is_file() => old,
        Ok(_) => return in_place(path, content, readers),
        Err(error) if error.kind() == ErrorKind::NotFound => return replace(&target, content, readers, None),
        Err(error) => return Err(error),
    };

    // A rename would also replace a file that is protected against writing.
    File::options().write(true).open(&target)?;
    match replace(&target, content, readers, Some(&old)) {
        Err(error) if forbids_replacing(&error) => in_place(path, content, readers),
        result => result,
    }
}

fn check_name(path: &Path) -> io::Result<()> {
    os::file::name_problem(path).map_or(Ok(()), |problem| Err(io::Error::other(problem)))
}

/// What a path leads to.
enum Destination {
    /// A name in a directory, which is not a symbolic link and need not exist.
    Named(PathBuf),
    /// An open file of a process. Even if it has a name, the process would go on writing to the replaced file.
    Descriptor,
}

fn follow_links(path: &Path) -> io::Result<Destination> {
    let mut path = std::path::absolute(path)?;
    for _ in 0..MAX_LINKS {
        let Some(dir) = path.parent() else { break };
        // Some virtual drives on Windows have no canonical path. A missing directory fails when the file is created.
        let dir = fs::canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
        if dir.starts_with("/proc") || dir == Path::new("/dev/fd") {
            return Ok(Destination::Descriptor);
        }
        let Ok(target) = fs::read_link(&path) else { break };
        path = dir.join(target);
    }
    // A cycle of links fails when the path is opened.
    Ok(Destination::Named(path))
}

/// Returns true if the file may be writable although it cannot be replaced. A full disk is not such a case.
fn forbids_replacing(error: &io::Error) -> bool {
    use ErrorKind::{CrossesDevices, PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy | CrossesDevices)
        || os::file::is_busy(error)
        || os::file::is_unsupported(error)
}

/// Writes a new file beside `target`, with the owner and permissions of the `old` one, and renames it.
fn replace(target: &Path, content: &[u8], readers: Readers, old: Option<&Metadata>) -> io::Result<()> {
    // The old file may have fewer readers than a new one would.
    let initial = if old.is_some() { Readers::Owner } else { readers };
    let (path, mut file) = create_beside(target, initial)?;

    let mut finish = || {
        if let Some(old) = old {
            os::permissions::copy_owner(old, &file)?;
            file.set_permissions(readers.permissions_after(old))?;
        }
        file.write_all(content)?;
        // Some file systems report a full disk only now. Others cannot sync at all, such as SMB shares on macOS.
        match file.sync_data() {
            Err(error) if !os::file::is_unsupported(&error) => Err(error),
            _ => fs::rename(&path, target),
        }
    };
    finish().inspect_err(|_| remove(&path))
}

/// Creates a file under a free name. That is short, since the target's may already have the greatest length.
fn create_beside(target: &Path, readers: Readers) -> io::Result<(PathBuf, File)> {
    let mut number = 0_u64;
    loop {
        let path = target.with_file_name(saved_files::unfinished().with_number(number));
        match readers.options().write(true).create_new(true).open(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            created => return Ok((path, created?)),
        }
    }
}

fn in_place(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    let old = file.metadata()?;
    if old.is_file() {
        // Secrets are not written to a file that others can read, so this comes before the old content is lost.
        if readers == Readers::Owner {
            file.set_permissions(readers.permissions_after(&old))?;
        }
        file.set_len(0)?;
    }
    file.write_all(content)
}

/// Removes an unfinished file. If that fails too, the first error is the one to report.
fn remove(path: &Path) {
    let _ = fs::remove_file(path);
}
