//! `index.html` of `--html DIR`: one page for all runs of `sweep`, `test` or `audit`.
//!
//! [`sweep`] and [`plans`] build an [`Overview`], and `html` renders it. Its size does not depend on the number of seeds.

mod html;
pub mod plans;
pub mod sweep;

use std::path::{Path, PathBuf};

use account::plain::thousands;
use account::{Finding, Verdict};

use crate::write::{Kind, Output};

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
    /// The first has the answers, and begins the page.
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

/// A table, such as a count for each fault and each outcome.
pub struct Grid {
    pub title: &'static str,
    /// Says what the cells are.
    pub caption: &'static str,
    pub row_heading: &'static str,
    /// The headings of the other columns.
    pub columns: Vec<String>,
    /// The name of each row, and a cell for each column.
    pub rows: Vec<(String, Vec<Cell>)>,
}

pub struct Cell {
    pub text: String,
    pub tone: Tone,
    /// The index of the group to which it links.
    pub group: Option<usize>,
}

#[derive(Clone, Copy)]
pub enum Tone {
    Passed,
    Failed,
    Neutral,
}

impl Cell {
    fn count(count: u64, is_failure: bool, group: Option<usize>) -> Cell {
        let tone = match count {
            0 => Tone::Neutral,
            _ if is_failure => Tone::Failed,
            _ => Tone::Passed,
        };
        Cell { text: thousands(count), tone, group: group.filter(|_| count > 0) }
    }
}

/// Returns the paragraphs below the claim of a finding.
fn paragraphs(finding: &Finding) -> Vec<String> {
    let line = finding.line.map(|line| format!("line {line}"));
    line.into_iter().chain(Some(finding.details()).filter(|details| !details.is_empty())).collect()
}

impl Overview {
    /// Writes the page and returns its path.
    pub fn save(&self, dir: &Path) -> Result<PathBuf, String> {
        Ok(Output::new(dir.join("index.html"), Kind::Overview).write_numbered(html::render(self))?)
    }
}
