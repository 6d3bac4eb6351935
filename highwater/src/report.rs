//! The result of one run. These types copy from the internal report, so that the internal one can change.

use std::fmt::{self, Write};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use account::RunReport;
use account::scope::Counts;
use serde_json::Value;

use crate::prepared::Prepared;
use crate::seeds::SeedNote;

/// The result of [`Scenario::run`](crate::Scenario::run). `Display` prints it like `highwater run`, without colours.
///
/// ```
/// // This lab expects to lose messages, as acks=1 allows.
/// let report = highwater::Scenario::builtin("acks-1-loses")?.seed(7).run()?;
/// report.assert_passed();
/// let lost = report.violations().into_iter().find(|violation| violation.name == "lost-write").unwrap();
/// assert!(lost.count > 0 && !lost.guaranteed);
/// # Ok::<(), highwater::Error>(())
/// ```
#[derive(Clone)]
#[must_use = "a report does not fail a test by itself: call `assert_passed`"]
pub struct Report {
    run: Box<RunReport>,
    /// Set for a failure whose page no command can write. Its closures keep no state that a panic could damage.
    page_source: Option<Arc<AssertUnwindSafe<Arc<Prepared>>>>,
    /// Set if the test names no seed.
    seed_note: Option<Arc<SeedNote>>,
}

/// The outcome of a run. Each variant corresponds to an exit code of `highwater run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verdict {
    /// All expectations held, and the checkers found nothing that the scenario forbids. Exit code 0.
    Pass,
    /// An expectation did not hold. Exit code 1.
    Expectation,
    /// An invariant is broken, built-in or your own, and the scenario does not allow that. Exit code 3.
    Violation,
    /// The cluster did not recover, or the run exceeded its time limit. Exit code 4.
    Liveness,
    /// A simulated node or client failed an assertion. Exit code 6.
    Crash,
    /// Nothing failed, but something could not be checked, such as messages that nobody could read. Exit code 7.
    Undecided,
}

/// An anomaly that a checker found. It need not fail the run: `acks=1`, for example, allows lost writes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Violation {
    /// The name of the checker, such as `lost-write`. `docs/reference/checkers.md` lists them.
    pub name: String,
    /// The affected partition or client, or the quorum. If `name` is `invariant`, the name of your broken invariant.
    pub subject: String,
    /// True if Kafka guarantees that this cannot happen with the settings and faults of the run. It is also true for
    /// an invariant of your own.
    pub guaranteed: bool,
    /// The number of occurrences on this subject.
    pub count: u64,
    /// The cause, in at most five sentences.
    pub explanation: String,
}

/// The message counts of one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientStats {
    /// Messages passed to the producer.
    pub sent: u64,
    /// Messages that the cluster acknowledged.
    pub acked: u64,
    /// Messages that failed and are certainly not in a log.
    pub failed: u64,
    /// Messages that were not acknowledged but may be in a log.
    pub indefinite: u64,
    /// Acknowledged messages that are no longer in the log.
    pub lost: u64,
    /// Additional copies of messages in the log.
    pub duplicated: u64,
    /// Records that the consumer received.
    pub received: u64,
}

/// The acknowledged messages of all producers. Each is either present, removed, lost or unchecked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ledger {
    /// Messages that a cluster acknowledged to a client, a command, a program or a mirror.
    pub acknowledged: u64,
    /// Messages that are in their partition at the end.
    pub present: u64,
    /// Messages that retention, compaction or a deletion removed.
    pub removed: u64,
    /// Messages that are gone for any other reason. [`Report::violations`] has the cause.
    pub lost: u64,
    /// Messages whose state is not known, for example because their partition has no leader.
    pub unchecked: u64,
    /// Records that a group or a mirror has skipped or started after, or that expired before it got there, once for each such reader. For a
    /// mirror, deleted records count too.
    pub missed: u64,
}

impl Report {
    pub(crate) fn new(run: RunReport) -> Report {
        Report { run: Box::new(run), page_source: None, seed_note: None }
    }

    pub(crate) fn with_page_source(mut self, source: &Arc<Prepared>) -> Report {
        let needs_page = !self.passed() && !source.has_command();
        self.page_source = needs_page.then(|| Arc::new(AssertUnwindSafe(source.clone())));
        self
    }

    pub(crate) fn with_seed_note(mut self) -> Report {
        self.seed_note = Some(Arc::new(SeedNote::new(self.seed())));
        self
    }

    /// Returns the outcome of the run.
    pub fn verdict(&self) -> Verdict {
        match self.run.verdict {
            account::Verdict::Pass => Verdict::Pass,
            account::Verdict::Expectation => Verdict::Expectation,
            account::Verdict::Violation => Verdict::Violation,
            account::Verdict::Liveness => Verdict::Liveness,
            account::Verdict::Crash => Verdict::Crash,
            account::Verdict::Undecided => Verdict::Undecided,
            account::Verdict::Nondeterministic | account::Verdict::Interrupted => {
                unreachable!("a library run is neither compared with a record nor interruptible")
            }
        }
    }

    /// Returns true if the verdict is [`Verdict::Pass`].
    pub fn passed(&self) -> bool {
        self.verdict() == Verdict::Pass
    }

    /// Panics unless the run passed. The message shows the timeline, the failure and the command that repeats the run.
    ///
    /// If the test names no seed, the message ends with the `MADSIM_TEST_SEED` that repeats the run. If the scenario has a
    /// function or a closure, the run's HTML page is written to `target/PROFILE/highwater-pages`, and the message names it.
    #[track_caller]
    pub fn assert_passed(&self) {
        assert!(self.passed(), "the run with seed {} did not pass\n\n{}", self.seed(), self.failure_text());
    }

    /// Writes the page of a failed run if it needs one, and returns the text for the test's panic.
    pub(crate) fn failure_text(&self) -> String {
        let mut text = self.to_string();
        if let Some(source) = &self.page_source {
            let _ = match source.write_page_of_test(self) {
                Ok(path) => writeln!(text, "note: the page of this run is {}", path.display()),
                Err(error) => writeln!(text, "note: this run has no page\n{error}"),
            };
            let _ = writeln!(
                text,
                "note: `scenario.seed({}).shrink(\"small.json\")` shrinks this run",
                self.seed()
            );
        }
        if let Some(note) = &self.seed_note {
            text += &note.show();
        }
        text
    }

    /// Returns what the verdict covers, such as `2,817 acknowledged, all present; 1 of 1 faults applied`.
    pub fn summary(&self) -> String {
        self.run.summary()
    }

    /// Returns what has become of the acknowledged messages. [`Report::to_json`] has it by producer and topic.
    pub fn ledger(&self) -> Ledger {
        let Counts { acknowledged, present, lost, unchecked, missed, expired, compacted, deleted, .. } =
            self.run.counts();
        Ledger { acknowledged, present, removed: expired + compacted + deleted, lost, unchecked, missed }
    }

    /// Returns the seed of the run.
    pub fn seed(&self) -> u64 {
        self.run.seed
    }

    /// Returns a hash of every frame, timer and disk operation. Equal digests mean identical runs.
    pub fn digest(&self) -> &str {
        &self.run.digest
    }

    /// Returns the simulated duration of the run.
    pub fn virtual_time(&self) -> Duration {
        Duration::from_secs_f64(self.run.virtual_seconds.max(0.0))
    }

    /// Returns the shell command that repeats the run. A scenario with a [function](crate::function) or with the
    /// closure of an invariant has none, and gets the Rust expression instead.
    pub fn command(&self) -> &str {
        &self.run.reproduce
    }

    /// Returns everything that the checkers found, including anomalies that the scenario allows.
    pub fn violations(&self) -> Vec<Violation> {
        let violations = self.run.violations.iter().map(|violation| Violation {
            name: violation.name.clone(),
            subject: violation.subject.clone(),
            guaranteed: violation.guaranteed,
            count: violation.count,
            explanation: violation.explanation.clone(),
        });
        violations.collect()
    }

    /// Returns the counts of a client, or `None` if the scenario has no client with this name.
    pub fn client(&self, name: &str) -> Option<ClientStats> {
        self.run.clients.get(name).map(|client| ClientStats {
            sent: client.sent,
            acked: client.acked,
            failed: client.failed,
            indefinite: client.indefinite,
            lost: client.lost,
            duplicated: client.duplicated,
            received: client.received,
        })
    }

    /// Returns the document of `highwater run --json`, which `docs/output.md` describes.
    pub fn to_json(&self) -> Value {
        serde_json::to_value(reports::json::document(&self.run)).expect("a report has only string keys")
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let styled = reports::terminal::render(&self.run);
        // Test output ends up in CI logs, where text from a scenario must not be read as a workflow command.
        write!(f, "{}", anstream::adapter::strip_str(&account::plain::escape_workflow_commands(&styled)))
    }
}

impl fmt::Debug for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Report")
            .field("verdict", &self.verdict())
            .field("command", &self.command())
            .finish_non_exhaustive()
    }
}
