//! The verdict on the clients of a [`TestCluster`](super::TestCluster).

use std::fmt;

use serde_json::Value;

use crate::{Report, Verdict, Violation};

/// The result of [`TestCluster::check`](crate::TestCluster::check). `Display` prints it like `highwater ctl check`.
#[derive(Clone)]
#[must_use = "a report does not fail a test by itself: call `assert_passed`"]
pub struct ClusterReport(pub(super) Report);

impl ClusterReport {
    /// Returns the outcome of the check.
    pub fn verdict(&self) -> Verdict {
        self.0.verdict()
    }

    /// Returns true if the verdict is [`Verdict::Pass`].
    pub fn passed(&self) -> bool {
        self.0.passed()
    }

    /// Panics unless the check passed. The message shows the timeline and explains each violation.
    #[track_caller]
    pub fn assert_passed(&self) {
        assert!(self.passed(), "the check of the cluster's clients did not pass\n\n{self}");
    }

    /// Returns everything that the checkers found, including anomalies that the options allow.
    pub fn violations(&self) -> Vec<Violation> {
        self.0.violations()
    }

    /// Returns the document of `highwater ctl check --json`.
    pub fn to_json(&self) -> Value {
        self.0.to_json()
    }
}

impl fmt::Display for ClusterReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for ClusterReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterReport").field("verdict", &self.verdict()).finish_non_exhaustive()
    }
}
