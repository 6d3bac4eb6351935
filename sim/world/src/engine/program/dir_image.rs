//! The content of a directory, held in memory so that many runs can start from it and none leaves it behind.

use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::state_dir::private_dir_builder;

const MAX_BYTES: u64 = 1 << 30;

#[derive(Default)]
pub struct DirImage {
    /// Relative paths. A parent precedes its children.
    dirs: Vec<PathBuf>,
    files: Vec<(PathBuf, Vec<u8>)>,
}

impl fmt::Debug for DirImage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} files", self.files.len())
    }
}

impl DirImage {
    pub fn of_file(name: &str, content: &str) -> DirImage {
        DirImage { dirs: Vec::new(), files: vec![(name.into(), content.into())] }
    }

    pub fn add_file(&mut self, name: &str, content: &str) {
        self.files.push((name.into(), content.into()));
    }

    /// Reads the directory `name` in `root`. It may hold only directories and regular files.
    pub fn read(root: &Path, name: &str) -> io::Result<DirImage> {
        let (mut image, mut bytes) = (DirImage::default(), 0);
        let mut pending = vec![PathBuf::from(name)];
        while let Some(dir) = pending.pop() {
            for entry in fs::read_dir(root.join(&dir))? {
                let entry = entry?;
                let (path, metadata) = (dir.join(entry.file_name()), entry.metadata()?);
                bytes += metadata.len();
                if bytes > MAX_BYTES {
                    return Err(io::Error::other(format!("it has more than {} GiB", MAX_BYTES >> 30)));
                } else if metadata.is_dir() {
                    pending.push(path);
                } else if metadata.is_file() {
                    image.files.push((path, fs::read(entry.path())?));
                } else {
                    return Err(io::Error::other(format!("{} is not a regular file", path.display())));
                }
            }
            image.dirs.push(dir);
        }
        Ok(image)
    }

    pub(super) fn write(&self, root: &Path) -> io::Result<()> {
        let builder = private_dir_builder();
        self.dirs.iter().try_for_each(|dir| builder.create(root.join(dir)))?;
        self.files.iter().try_for_each(|(path, content)| fs::write(root.join(path), content))
    }
}
