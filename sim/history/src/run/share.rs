//! Measures how much of a wait, or of its messages, an error accounts for.
//!
//! One refused batch does not explain 400 messages that have timed out. So an error is named only if it accounts for
//! [most](is_most) of them.

use account::outage::is_most;
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::SimTime;

use super::{Period, is_vague};

/// A failure or a refusal explains a wait for this long, which is more than the pause between two attempts.
pub(crate) const RECENT: Nanos = Nanos::from_secs(2);

/// The longest time between two attempts of one streak. A coordinator refuses a commit only after five seconds.
const LONGEST_PAUSE: Nanos = Nanos::from_secs(10);

/// Returns true if `reason` lasts through most of `wait`. For an instant, it must include that instant.
fn covers_most(reason: &Period, wait: &Period) -> bool {
    let from = *reason.start().max(wait.start());
    let to = *reason.end().min(wait.end());
    let length = wait.end().since(*wait.start());

    from <= to && (length == Nanos::ZERO || is_most(to.since(from).0, length.0))
}

/// Time or messages, by the error behind them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ErrorShares {
    /// In the order of their first occurrences.
    parts: Vec<(ErrorCode, u64)>,
    /// Includes the amounts without an error.
    whole: u64,
}

impl ErrorShares {
    pub fn add(&mut self, error: Option<ErrorCode>, amount: u64) {
        self.whole += amount;

        let Some(error) = error else { return };
        match self.parts.iter_mut().find(|(known, _)| *known == error) {
            Some((_, part)) => *part += amount,
            None => self.parts.push((error, amount)),
        }
    }

    pub fn absorb(&mut self, other: &ErrorShares) {
        let whole = self.whole + other.whole;
        other.parts.iter().for_each(|(error, amount)| self.add(Some(*error), *amount));
        self.whole = whole;
    }

    pub fn parts(&self) -> &[(ErrorCode, u64)] {
        &self.parts
    }

    /// Returns the error that accounts for most of the whole, if one does.
    pub fn majority(&self) -> Option<ErrorCode> {
        self.parts.iter().find(|(_, part)| is_most(*part, self.whole)).map(|(error, _)| *error)
    }
}

/// The errors that a client keeps getting for one partition, or for its other requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct ErrorStreaks(Vec<Streak>);

/// The last time in which one attempt after another has failed with an error. Other errors may come in between.
#[derive(Clone, Copy, Debug)]
struct Streak {
    error: ErrorCode,
    first: SimTime,
    last: SimTime,
    /// The time between the last two attempts.
    pause: Nanos,
}

impl ErrorStreaks {
    pub fn add(&mut self, at: SimTime, error: ErrorCode) {
        let new = Streak { error, first: at, last: at, pause: Nanos::ZERO };
        match self.0.iter_mut().find(|streak| streak.error == error) {
            Some(streak) if at.since(streak.last) <= LONGEST_PAUSE => {
                *streak = Streak { first: streak.first, pause: at.since(streak.last), ..new };
            }
            Some(streak) => *streak = new,
            None => self.0.push(new),
        }
    }

    /// Returns the error whose streak lasts through most of a wait. Of several, a refusal says more than a timeout, and
    /// the later ones follow from the first.
    pub fn behind(&self, wait: &Period) -> Option<ErrorCode> {
        // An error stands until the next attempt is overdue.
        let covers = |it: &&Streak| covers_most(&(it.first..=it.last + it.pause + RECENT), wait);
        let streak = self.0.iter().filter(covers).min_by_key(|it| (is_vague(it.error), it.first))?;
        Some(streak.error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> SimTime {
        SimTime(Nanos::from_secs(seconds).0)
    }

    #[test]
    fn a_reason_must_last_through_more_than_half_of_a_wait() {
        for (reason, wait, expected) in [
            ((0, 6), (0, 10), true),
            ((0, 5), (0, 10), false),
            ((4, 60), (0, 10), true),
            ((9, 60), (0, 10), false),
            ((0, 3), (5, 10), false),
            ((0, 6), (5, 5), true),
            ((0, 4), (5, 5), false),
        ] {
            let covers = covers_most(&(at(reason.0)..=at(reason.1)), &(at(wait.0)..=at(wait.1)));
            assert_eq!(covers, expected, "{reason:?} in {wait:?}");
        }
    }

    #[test]
    fn an_error_needs_more_than_half_of_the_whole() {
        let mut shares = ErrorShares::default();
        shares.add(Some(ErrorCode::NOT_ENOUGH_REPLICAS), 5);
        shares.add(None, 5);
        assert_eq!(shares.majority(), None);

        shares.add(Some(ErrorCode::NOT_ENOUGH_REPLICAS), 1);
        assert_eq!(shares.majority(), Some(ErrorCode::NOT_ENOUGH_REPLICAS));
    }

    #[test]
    fn a_streak_outlasts_a_timeout_but_not_a_silence() {
        let refusal = ErrorCode::NOT_ENOUGH_REPLICAS;
        let mut streaks = ErrorStreaks::default();
        for second in 0..10 {
            streaks.add(at(second), if second % 5 == 1 { refusal } else { ErrorCode::REQUEST_TIMED_OUT });
        }
        assert_eq!(streaks.behind(&(at(0)..=at(10))), Some(refusal));

        streaks.add(at(60), refusal);
        assert_eq!(streaks.behind(&(at(0)..=at(61))), None);
    }
}
