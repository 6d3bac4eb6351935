//! Remarks on the changes that an import makes, and on the defects that it finds.

use std::fmt;

use crate::Location;

/// The effect of a remark on the scenario's verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemarkKind {
    /// A change that alters no verdict on durability or availability.
    Harmless,
    /// A change or an assumption that can alter a verdict.
    Difference,
    /// The real cluster is damaged or misconfigured in a way that a scenario cannot express.
    Defect,
}

/// An item that the scenario drops, or treats differently than a user might expect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    pub kind: RemarkKind,
    pub file: String,
    /// Lines on which the item occurs; empty if it is not written anywhere.
    pub lines: Vec<usize>,
    /// The item, for example `KAFKA_JMX_PORT`.
    pub subject: String,
    /// Explanation of how the item was handled.
    pub reason: String,
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.lines.iter().map(usize::to_string).collect();
        let colon = if lines.is_empty() { "" } else { ":" };
        write!(f, "{}{colon}{}: {}: {}", self.file, lines.join(","), self.subject, self.reason)
    }
}

/// A list of remarks without duplicates.
#[derive(Clone, Debug, Default)]
pub struct Remarks {
    pub list: Vec<Remark>,
    /// The number of remarks that were added, including duplicates.
    pub additions: usize,
    /// The number of those that were not harmless.
    pub caveats: usize,
}

impl Remarks {
    pub fn harmless(&mut self, location: &Location, subject: impl Into<String>, reason: impl Into<String>) {
        self.add(RemarkKind::Harmless, location, subject.into(), reason.into());
    }

    pub fn difference(&mut self, location: &Location, subject: impl Into<String>, reason: impl Into<String>) {
        self.add(RemarkKind::Difference, location, subject.into(), reason.into());
    }

    pub fn defect(&mut self, location: &Location, subject: impl Into<String>, reason: impl Into<String>) {
        self.add(RemarkKind::Defect, location, subject.into(), reason.into());
    }

    /// Adds a remark, merging it with an equal one on other lines.
    pub fn add(&mut self, kind: RemarkKind, location: &Location, subject: String, reason: String) {
        self.additions += 1;
        self.caveats += usize::from(kind != RemarkKind::Harmless);
        let line = (location.line > 0).then_some(location.line);
        let is_same = |known: &&mut Remark| {
            (known.kind, &known.file, &known.subject, &known.reason)
                == (kind, &location.file, &subject, &reason)
        };
        match self.list.iter_mut().find(is_same) {
            Some(remark) => {
                remark.lines.extend(line.filter(|line| !remark.lines.contains(line)));
                remark.lines.sort_unstable();
            }
            None => {
                let (file, lines) = (location.file.clone(), line.into_iter().collect());
                self.list.push(Remark { kind, file, lines, subject, reason });
            }
        }
    }

    /// Returns the remarks of one kind, grouped by their reason.
    pub fn by_reason(&self, kind: RemarkKind) -> Vec<Vec<&Remark>> {
        let mut groups: Vec<Vec<&Remark>> = Vec::new();
        for remark in self.list.iter().filter(|remark| remark.kind == kind) {
            match groups.iter_mut().find(|group| group[0].reason == remark.reason) {
                Some(group) => group.push(remark),
                None => groups.push(vec![remark]),
            }
        }
        groups
    }
}
