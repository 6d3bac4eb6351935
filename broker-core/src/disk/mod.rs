//! A node's interface to its file system.
//!
//! Reads and appends are synchronous and go through the page cache. Durability is asynchronous:
//! [`Disk::sync`] and [`Disk::replace`] return a [`Ticket`], which the driver later passes to the node in
//! `Input::Synced`. The core itself defers any action that depends on a write being durable.
//!
//! | what is synced | what waits for the sync |
//! | --- | --- |
//! | a vote, or an epoch of the quorum | sending it |
//! | a voter's append | the voter's next fetch |
//! | an append of the quorum's leader | the next request that the leader handles |
//! | a snapshot | using the snapshot |
//! | a new leader epoch | the first append in that epoch |
//! | segments | moving the recovery point past them |
//! | everything | writing the marker of a clean shutdown |
//!
//! As in Kafka, two things do not wait. A quorum with one voter commits before its sync, and a write to a partition is
//! acknowledged before its sync unless `flush.messages` is set.
//!
//! Paths are relative to the host's root, `/`-separated, without a leading slash: `data/purchases-0/00….log`.
//! A driver whose root is that of the machine may add the slash to the configured directories, so that messages name
//! them as the user did.

pub mod mem;

use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use wire::Rope;
use wire::sans_io::{ConnId, Nanos};

/// Handle of an open file. The disk assigns it, and it is valid until the process exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId(pub u64);

/// Identifies a pending sync. It is returned in `Input::Synced` exactly once, unless the process dies first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// Error of a file operation. As in Kafka, a failed write or sync takes the log directory offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, thiserror::Error)]
pub enum DiskError {
    #[error("no such file or directory")]
    NotFound,
    /// The path already exists (rename onto a directory, mkdir over a file).
    #[error("file exists")]
    Exists,
    #[error("no space left on device")]
    Full,
    /// The device failed to read or write.
    #[error("input/output error")]
    Io,
    /// A read extends past the end of the file.
    #[error("unexpected end of file")]
    Eof,
}

/// The size of a volume and the free space on it, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    pub total: u64,
    pub usable: u64,
}

/// The file system of one host, as seen by one process.
pub trait Disk {
    /// Opens a file for reading and appending; creates it when `create` is set and it is missing.
    fn open(&mut self, path: &str, create: bool) -> Result<FileId, DiskError>;

    /// Closes a file without syncing it.
    fn close(&mut self, file: FileId);

    /// Creates a directory and any missing parents. Succeeds if it already exists.
    fn mkdir(&mut self, path: &str) -> Result<(), DiskError>;

    /// Returns the names in a directory, sorted bytewise.
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError>;

    /// Renames a file or a directory; an existing file at `to` is replaced. Open files stay open.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError>;

    /// Removes a file, or a directory recursively.
    fn remove(&mut self, path: &str) -> Result<(), DiskError>;

    /// The length of an open file, in bytes.
    fn len(&mut self, file: FileId) -> Result<u64, DiskError>;

    /// Appends `len` bytes from `offset` to `out`, sharing the cached chunks. [`DiskError::Eof`] if the file is shorter.
    fn read(&mut self, file: FileId, offset: u64, len: usize, out: &mut Rope) -> Result<(), DiskError>;

    /// Like [`Disk::read`], for bytes that go into a response of this input unseen. A driver that sends files directly
    /// may append placeholders of the right length. They must be moved into the frame whole, or be dropped.
    fn read_to_send(
        &mut self,
        file: FileId,
        offset: u64,
        len: usize,
        out: &mut Rope,
    ) -> Result<(), DiskError> {
        self.read(file, offset, len, out)
    }

    /// Replaces the placeholders of [`Disk::read_to_send`] with their bytes.
    fn load(&mut self, _bytes: &mut Rope) -> Result<(), DiskError> {
        Ok(())
    }

    /// Copies `out.len()` bytes from `offset`. Intended for small reads such as headers. Fails with
    /// [`DiskError::Eof`] if the file is shorter.
    fn read_at(&mut self, file: FileId, offset: u64, out: &mut [u8]) -> Result<(), DiskError>;

    /// Appends all pieces to the file. After an error, some of the bytes may have been written.
    fn append(&mut self, file: FileId, pieces: &[Bytes]) -> Result<(), DiskError>;

    /// Truncates an open file to `len` bytes.
    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError>;

    /// Replaces a whole small file: temporary file, fsync, rename, fsync of the directory, as one operation.
    ///
    /// Reads see the new content immediately. It is durable once the ticket completes.
    fn replace(&mut self, path: &str, content: Bytes) -> Ticket;

    /// Flushes an open file.
    fn sync(&mut self, file: FileId) -> Ticket;

    /// Flushes the entries of a directory.
    fn sync_dir(&mut self, path: &str) -> Ticket;

    /// Reads a small file completely.
    fn read_file(&mut self, path: &str) -> Result<Bytes, DiskError> {
        let file = self.open(path, false)?;
        let len = self.len(file)?;
        let mut rope = Rope::new();
        let result = self.read(file, 0, len as usize, &mut rope);
        self.close(file);
        result.map(|()| rope.to_bytes())
    }

    /// Returns true if a file or directory exists at `path`.
    fn exists(&mut self, path: &str) -> bool;

    /// Returns the space of the volume that holds `path`, if it is known.
    fn space(&mut self, _path: &str) -> Option<DiskSpace> {
        None
    }

    // A real disk takes its time within each operation. A simulated one returns at once, and needs the following
    // methods to delay what would have waited.

    /// Declares that the next operations of this input are for a request of `conn`, which had to wait until now.
    fn work_for(&mut self, _conn: ConnId) {}

    /// Declares that the current request depends on the earlier writes in a directory.
    fn await_writes(&mut self, _dir: &str) {}

    /// Returns the mean time for which a [`Disk::replace`] in `dir` would block a thread of Kafka. A real disk returns
    /// zero, so a real node does not wait.
    fn replace_time(&mut self, _dir: &str) -> Nanos {
        Nanos::ZERO
    }

    /// Returns how much longer the recovery of `bytes` bytes takes than the operations have taken.
    fn recovery_time(&mut self, _bytes: u64) -> Nanos {
        Nanos::ZERO
    }
}
