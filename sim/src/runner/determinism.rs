//! Compares two traced runs of one seed, for `--check-determinism`.

use super::Outcome;

/// Describes the first line in which the traces of two runs differ, or returns `None` if the runs are equal.
pub fn first_difference(first: &Outcome, second: &Outcome) -> Option<String> {
    if first.trace == second.trace && first.trail == second.trail {
        return None;
    }
    let same = first.trace.iter().zip(&second.trace).take_while(|(a, b)| a == b).count();
    let is_call = |run: &Outcome| run.traced_calls.binary_search(&same).is_ok();
    let what = if is_call(first) || is_call(second) { "system call" } else { "event" };
    let line =
        |run: &Outcome| run.trace.get(same).cloned().unwrap_or_else(|| "(the run has ended)".to_owned());
    let mut text = format!(
        "two runs of this seed differ. The first {what} that differs is line {} of their --trace:\n  first:  {}\n  second: {}",
        same + 1,
        line(first),
        line(second)
    );
    let calls_before = first.traced_calls.partition_point(|index| *index < same);
    if let Some(index) = first.traced_calls[..calls_before].last() {
        text += &format!("\n  the last equal system call: {}", first.trace[*index]);
    }
    Some(text)
}
