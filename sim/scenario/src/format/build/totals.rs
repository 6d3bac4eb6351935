//! Sums the number and the duration of all steps, including repetitions. A scenario that cannot finish within
//! its time limit, or that would need too much memory, is rejected before it runs.

use crate::diagnostic::Diagnostic;
use crate::syntax::tree::Tree;
use crate::{Duration, Step, Verb};

/// Maximum number of steps in a run. The report has an entry for each.
const MAX_STEPS: u64 = 1_000_000;

/// Checks that the steps stay within [`MAX_STEPS`] and the time limit.
pub(super) fn check(trees: &[Tree], steps: &[Step], limit: Duration) -> Result<(), Diagnostic> {
    Totals { steps: 0, time: 0, limit }.add(trees, steps, 1)
}

struct Totals {
    steps: u64,
    /// Minimum virtual time, in nanoseconds.
    time: u64,
    limit: Duration,
}

impl Totals {
    /// Adds `steps`, which run `times` times. `Step::index` is an index into `trees`.
    fn add(&mut self, trees: &[Tree], steps: &[Step], times: u64) -> Result<(), Diagnostic> {
        for step in steps {
            let tree = &trees[step.index];
            let rounds = match &step.verb {
                Verb::Repeat(repeat) => u64::from(repeat.times).max(repeat.each.len() as u64),
                _ => 1,
            };
            // Iterations of an empty loop are not free, so count them too.
            let idle = matches!(&step.verb, Verb::Repeat(repeat) if repeat.steps.is_empty());
            self.steps = self.steps.saturating_add(times.saturating_mul(if idle { rounds } else { 1 }));
            if self.steps > MAX_STEPS {
                let text = format!(
                    "the scenario has more than {MAX_STEPS} steps in all; this step runs {times} times"
                );
                return Err(tree
                    .error_at_start(text)
                    .help("nested repetitions multiply: lower one of their \"times\""));
            }
            let (key, duration) = match &step.verb {
                Verb::Wait(range) => ("wait", range.low),
                Verb::Chaos(chaos) => ("chaos", chaos.span),
                Verb::Expect(expect) => ("for", expect.holds_for.unwrap_or_default()),
                Verb::Repeat(repeat) => {
                    let inner = tree.required("repeat")?.required("steps")?;
                    self.add(inner.one_or_many(), &repeat.steps, times.saturating_mul(rounds))?;
                    continue;
                }
                _ => continue,
            };
            self.time = self.time.saturating_add(duration.0.saturating_mul(times));
            if self.time > self.limit.0 {
                return Err(self.too_long(tree.required(key)?, duration));
            }
        }
        Ok(())
    }

    fn too_long(&self, tree: &Tree, duration: Duration) -> Diagnostic {
        let (total, limit) = (Duration(self.time), self.limit);
        let text = match self.time == duration.0 {
            true => format!("this takes {duration}, but a run ends after {limit}"),
            false => format!("the steps up to here take {total}, but a run ends after {limit}"),
        };
        tree.error(text).help("\"limit\" at the top of the file sets the maximum virtual time of a run")
    }
}
