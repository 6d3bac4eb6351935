//! The verb `expect`: a condition, and the time in which it must hold.

use std::fmt;

use super::VerbSpec;
use crate::diagnostic::Diagnostic;
use crate::format::condition::schema::CONDITION;
use crate::format::condition::{Condition, FieldType, Subject, Usage, condition};
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Duration, Step, Verb};

pub(super) static EXPECT: VerbSpec = VerbSpec {
    key: opt("expect", CONDITION, "Checks a condition. The run fails if the condition does not hold."),
    extra_keys: &["within", "for", "optional"],
    parse: |verb, names| {
        let mut expect = Expect {
            condition: condition(verb.value, Usage::DuringRun, names)?,
            within: verb.step.optional("within", read::duration)?,
            holds_for: verb.step.optional("for", read::duration)?,
            optional: verb.step.field("optional").and_then(Tree::boolean).unwrap_or(false),
        };
        if matches!(expect.condition.subject, Subject::Intercept(_)) {
            expect.within.get_or_insert(INTERCEPT_WAIT);
        }
        Ok(Verb::Expect(Box::new(expect)))
    },
};

/// The default of `within` for an intercept, which fires only when a client sends its request.
const INTERCEPT_WAIT: Duration = Duration(60_000_000_000);

/// Keys that can accompany `expect`.
pub(super) const EXTRA_KEYS: [Field; 3] = [
    opt(
        "within",
        Schema::Duration,
        "expect: How long to wait for the condition to hold. Default: no wait, so the condition must hold \
         at once. Without this key, an expectation on an intercept still waits up to 60 s. On [real \
         nodes](../glossary.md#node), the other expectations wait up to 1 s.\n\
         roll: How long to wait for each node to reach the state in `until`. The step fails after that \
         time. Default: `\"10m\"`.",
    ),
    opt(
        "for",
        Schema::Duration,
        "expect: Once the condition holds, it must keep holding for this long. Default: it needs to hold \
         only once.",
    ),
    opt(
        "optional",
        Schema::Bool,
        "expect: If true, the step only waits, and the run continues even if the condition does not hold. \
         Default: `false`.",
    ),
];

/// A condition that must hold.
#[derive(Clone, Debug, PartialEq)]
pub struct Expect {
    pub condition: Condition,
    /// Maximum time to wait for the condition to become true.
    pub within: Option<Duration>,
    /// Time for which the condition must then keep holding.
    pub holds_for: Option<Duration>,
    /// If true, the run goes on if the condition does not hold.
    pub optional: bool,
}

/// Writes the condition and `for`, but not `within`: `orders-0: leader 2, ISR [2, 3], for 5s`.
impl fmt::Display for Expect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.condition)?;
        self.holds_for.map_or(Ok(()), |duration| write!(f, ", for {duration}"))
    }
}

/// Rejects rate windows that can never fit, since a window must not start before the last step that changed
/// something. `since` is an upper bound for the time since that step, in nanoseconds.
pub(crate) fn check_rate_windows(steps: &[Step], trees: &[Tree], since: &mut u64) -> Result<(), Diagnostic> {
    for step in steps {
        let tree = &trees[step.index];
        match &step.verb {
            Verb::Wait(range) => *since = since.saturating_add(range.high.0),
            Verb::Command(command) => *since = since.saturating_add(command.timeout.0),
            Verb::Expect(expect) => {
                let within = expect.within.map_or(0, |within| within.0);
                *since = since.saturating_add(within);
                check_window_fits(&expect.condition, tree.required("expect")?, *since)?;
                *since = since.saturating_add(expect.holds_for.map_or(0, |span| span.0));
            }
            Verb::Repeat(repeat) => {
                let inner = tree.required("repeat")?.required("steps")?;
                let before = *since;
                check_rate_windows(&repeat.steps, inner.one_or_many(), since)?;
                let rounds = u64::from(repeat.times).max(repeat.each.len() as u64);
                let each = since.saturating_sub(before);
                *since = since.saturating_add(each.saturating_mul(rounds.saturating_sub(1)));
            }
            Verb::Show(_) => {}
            // A shutdown can take arbitrarily long.
            Verb::Stop(_, true) => *since = u64::MAX,
            _ => *since = 0,
        }
    }
    Ok(())
}

fn check_window_fits(condition: &Condition, tree: &Tree, since: u64) -> Result<(), Diagnostic> {
    for check in condition.checks.iter().filter(|check| matches!(check.field.value, FieldType::Rate(_))) {
        let over = tree.required(check.field.key)?.required("over")?;
        let window = read::duration(over)?;
        if window.0 > since {
            let passed = Duration(since);
            let text = format!(
                "a window of {window} is too long: the last step that changed something was at most {passed} ago"
            );
            return Err(over.error(text).help(format!(
                "put {{ \"wait\": \"{window}\" }} before this step, or add \"within\" to it, which waits for the window"
            )));
        }
    }
    Ok(())
}
