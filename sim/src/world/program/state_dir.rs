//! The real directory behind `HIGHWATER_DIR`.

use std::fs::DirBuilder;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// A new, empty directory that only this user can access. Dropping it removes the directory with its content.
#[derive(Debug)]
pub struct StateDir(PathBuf);

impl StateDir {
    #[expect(clippy::disallowed_methods, reason = "the process id only keeps the names of directories apart")]
    pub fn create() -> io::Result<StateDir> {
        #[cfg_attr(not(unix), expect(unused_mut))]
        let mut builder = DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        let parent = std::path::absolute(std::env::temp_dir())?;
        let mut number = 0_u64;
        loop {
            let path = parent.join(format!("highwater-program-{}-{number}", std::process::id()));
            match builder.create(&path) {
                Ok(()) => return Ok(StateDir(path)),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                Err(error) => return Err(error),
            }
        }
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for StateDir {
    fn drop(&mut self) {
        // A directory that cannot be removed is left to the system's cleanup of temporary files.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
