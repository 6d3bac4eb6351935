//! Collects the files that one run has changed and a later run has used. They are state that the runs share.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

pub use guest::protocol::FileAccess;

/// Bounds the memory for a program that has a file for each message.
const MAX_FILES: usize = 10_000;

/// The most telling use of a file so far.
#[derive(Clone, Debug)]
pub struct LeftoverUse {
    pub process: String,
    pub access: FileAccess,
}

/// The files by absolute path. Clones have the same list, so it can be read while runs are in progress. No run reads it.
#[derive(Clone, Debug, Default)]
pub struct LeftoverFiles(Arc<Mutex<BTreeMap<PathBuf, LeftoverUse>>>);

impl LeftoverFiles {
    pub fn add(&self, process: &str, path: PathBuf, access: FileAccess) {
        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if files.get(&path).map_or(files.len() < MAX_FILES, |known| known.access < access) {
            files.insert(path, LeftoverUse { process: process.to_owned(), access });
        }
    }

    pub fn snapshot(&self) -> BTreeMap<PathBuf, LeftoverUse> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
