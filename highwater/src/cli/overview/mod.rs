//! `index.html` of `--html DIR`: one page for all runs of `sweep`, `test` or `audit`.
//!
//! [`sweep`], [`plans`] and [`audit`] build an [`Overview`], and `html` renders it. Its size does not depend on the number of seeds.

pub mod audit;
mod html;
pub mod plans;
pub mod sweep;

use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use reports::Verdict;

use super::{film, out};

/// All texts are plain, and may come from the user.
pub struct Overview {
    /// The heading, such as `Sweep of orders.json`.
    pub title: String,
    pub verdict: Verdict,
    /// The text beside the verdict.
    pub result: String,
    /// The scope of the verdict, including anything left unchecked.
    pub scope: Vec<String>,
    pub groups: Vec<Group>,
    pub grids: Vec<Grid>,
}

/// The findings with one cause.
pub struct Group {
    pub title: String,
    /// The affected seeds, or topics and consumer groups.
    pub affected: Vec<String>,
    /// The explanation of the first run.
    pub paragraphs: Vec<String>,
    pub runs: Vec<Run>,
}

pub struct Run {
    pub name: String,
    /// A file in the directory of the overview.
    pub page: Option<PathBuf>,
    /// The command that repeats the run.
    pub command: String,
}

/// A count for each fault or variant and each outcome.
pub struct Grid {
    pub title: &'static str,
    /// Says what is counted.
    pub caption: &'static str,
    pub row_heading: &'static str,
    pub columns: Vec<Column>,
    /// The name of each row, and a cell for each column.
    pub rows: Vec<(String, Vec<Cell>)>,
}

pub struct Column {
    pub heading: String,
    pub is_failure: bool,
}

pub struct Cell {
    pub count: u64,
    /// The index of the first group that is counted here.
    pub group: Option<usize>,
}

impl Overview {
    /// Writes the page and returns its path. Only an earlier overview is replaced.
    pub fn save(&self, dir: &Path) -> Result<PathBuf, String> {
        let [index, fallback] = ["index.html", "highwater-index.html"].map(|name| dir.join(name));
        let path = if may_replace(&index) {
            index
        } else if may_replace(&fallback) {
            out::eprintln(&format!(
                "warning: {} is not an overview of Highwater and is kept; the overview is {}",
                index.display(),
                fallback.display()
            ));
            fallback
        } else {
            return Err(format!(
                "error: {} is not an overview of Highwater and would be overwritten\n  = help: choose another directory for --html",
                index.display()
            ));
        };
        film::save(&path, html::render(self).as_bytes())?;
        Ok(path)
    }
}

fn may_replace(path: &Path) -> bool {
    let mut start = [0; html::SIGNATURE.len()];
    match path.symlink_metadata() {
        Ok(metadata) if metadata.is_file() => {
            let read = std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut start));
            read.is_ok() && start == html::SIGNATURE.as_bytes()
        }
        Ok(_) => false,
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}
