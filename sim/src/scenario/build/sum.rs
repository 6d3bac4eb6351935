//! Sums the number and the duration of all steps, including repetitions. A scenario that cannot finish within
//! its time limit, or that would need too much memory, is rejected before it runs.

use crate::problem::Problem;
use crate::scenario::tree::Tree;
use crate::scenario::{Duration, Step, Verb};

/// Maximum number of steps in a run. The report has an entry for each.
const MOST: u64 = 1_000_000;

/// Checks that the steps stay within [`MAX_STEPS`] and the time limit.
pub(super) fn check(trees: &[Tree], steps: &[Step], limit: Duration) -> Result<(), Problem> {
    Sum { steps: 0, time: 0, limit }.add(trees, steps, 1)
}

struct Sum {
    steps: u64,
    /// Minimum virtual time, in nanoseconds.
    time: u64,
    limit: Duration,
}

impl Sum {
    /// Adds `steps`, which run `times` times. `Step::index` is an index into `trees`.
    fn add(&mut self, trees: &[Tree], steps: &[Step], times: u64) -> Result<(), Problem> {
        for step in steps {
            let tree = &trees[step.index];
            let rounds = match &step.verb {
                Verb::Repeat(repeat) => u64::from(repeat.times).max(repeat.each.len() as u64),
                _ => 1,
            };
            // Iterations of an empty loop are not free, so count them too.
            let idle = matches!(&step.verb, Verb::Repeat(repeat) if repeat.steps.is_empty());
            self.steps = self.steps.saturating_add(times.saturating_mul(if idle { rounds } else { 1 }));
            if self.steps > MOST {
                let text =
                    format!("the scenario has more than {MOST} steps in all; this step runs {times} times");
                return Err(Problem::new(tree.span.start..tree.span.start + 1, text)
                    .help("nested repetitions multiply: lower one of their \"times\""));
            }
            let (word, takes) = match &step.verb {
                Verb::Wait(range) => ("wait", range.low),
                Verb::Chaos(chaos) => ("chaos", chaos.span),
                Verb::Expect(expect) => ("for", expect.holds_for.unwrap_or_default()),
                Verb::Repeat(repeat) => {
                    let inner = tree.need("repeat")?.need("steps")?;
                    self.add(inner.one_or_many(), &repeat.steps, times.saturating_mul(rounds))?;
                    continue;
                }
                _ => continue,
            };
            self.time = self.time.saturating_add(takes.0.saturating_mul(times));
            if self.time > self.limit.0 {
                return Err(self.too_long(tree.need(word)?, takes));
            }
        }
        Ok(())
    }

    fn too_long(&self, tree: &Tree, takes: Duration) -> Problem {
        let (all, limit) = (Duration(self.time), self.limit);
        let text = match self.time == takes.0 {
            true => format!("this takes {takes}, but a run ends after {limit}"),
            false => format!("the steps up to here take {all}, but a run ends after {limit}"),
        };
        Problem::new(tree.span.clone(), text)
            .help("\"limit\" at the top of the file sets the maximum virtual time of a run")
    }
}
