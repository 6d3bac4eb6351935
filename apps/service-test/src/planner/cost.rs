//! Ranks the combinations of a point and an outcome. The planner tries the cheapest next.
//!
//! A cost is the product of three factors, each of which is low for what finds bugs:
//!
//! 1. the outcome's weight;
//! 2. how much depends on the request, and whether its retries fail too;
//! 3. how often this combination, and others like it, have been tried.
//!
//! So an outcome with twice the weight is tried about half as often. Only the ratios matter. They are estimates, which
//! were tuned on known bugs of Kafka libraries.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64;

use crate::faults::ServiceFaultKind;
use crate::faults::outcome::Outcome;
use crate::faults::point::Point;

/// A handler makes several writes to files, and the kill must land after the right one.
const KILL_AT_WRITE: u64 = 1;
/// The client does not know whether its request was applied.
const LOST_RESPONSE: u64 = 4;
const RETRIABLE_ERROR: u64 = 4;
const LOST_REQUEST: u64 = 6;
const BROKER_DOWN: u64 = 6;
/// Libraries usually handle all unexpected errors in one branch, so later rejections add little coverage.
const FIRST_REJECTION: u64 = 6;
const LATER_REJECTION: u64 = 12;
const BROKER_KILL: u64 = 8;
/// The named faults have tried these at the requests that matter most.
const KILL_OR_DELAY: u64 = 10;
/// A pause takes long.
const PAUSE: u64 = 16;
/// A process that dies at a request without an effect is in the same state as at any other time.
const KILL_WITHOUT_EFFECT: u64 = 40;

/// The factors for a request on which a result or an offset depends, and for any other.
const WITH_EFFECT: u64 = 2;
const WITHOUT_EFFECT: u64 = 3;
/// The factor for one failed attempt, which is what libraries test for themselves.
const SINGLE_ATTEMPT: u64 = 3;

/// The last factor begins with this, and grows with each try.
const UNTRIED: u64 = 2;
const PER_TRY: u64 = 3;
const PER_SIMILAR_TRY: u64 = 1;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Combination {
    pub point: Point,
    pub outcome: Outcome,
    /// True if the retries have the outcome too.
    pub repeats: bool,
}

/// The combinations that have been planned.
pub struct Tries {
    shard: (u64, u64),
    exact: BTreeMap<Combination, u64>,
    /// By point and kind of fault, because libraries often handle the errors of one API alike.
    similar: BTreeMap<(Point, ServiceFaultKind, bool), u64>,
}

impl Tries {
    pub fn new(shard: (u64, u64)) -> Tries {
        Tries { shard, exact: BTreeMap::new(), similar: BTreeMap::new() }
    }

    pub fn contains(&self, combination: &Combination) -> bool {
        self.exact.contains_key(combination)
    }

    pub fn add(&mut self, combination: Combination) {
        *self.similar.entry(combination.of_kind()).or_default() += 1;
        *self.exact.entry(combination).or_default() += 1;
    }

    pub fn cost(&self, combination: &Combination) -> u64 {
        let Combination { point, outcome, repeats } = combination;
        let similar_tries = self.similar.get(&combination.of_kind()).copied().unwrap_or(0);
        let tries =
            self.exact.get(combination).copied().unwrap_or(0) + u64::from(self.is_elsewhere(combination));

        let effect = if point.has_effect() { WITH_EFFECT } else { WITHOUT_EFFECT };
        let attempts = if outcome.can_repeat() && !repeats { SINGLE_ATTEMPT } else { 1 };
        let wear = UNTRIED + PER_TRY * tries + PER_SIMILAR_TRY * similar_tries;
        weight(point, *outcome, similar_tries) * effect * attempts * wear
    }

    /// Returns true if another shard begins with this combination. The hash is of the values, and not of their
    /// description, so that rewording a message changes no plan.
    fn is_elsewhere(&self, Combination { point, outcome, .. }: &Combination) -> bool {
        let (index, shards) = self.shard;
        xxh3_64(format!("{point:?} {outcome:?}").as_bytes()) % shards != index - 1
    }
}

impl Combination {
    fn of_kind(&self) -> (Point, ServiceFaultKind, bool) {
        (self.point.clone(), self.point.kind_of(self.outcome), self.repeats)
    }
}

fn weight(point: &Point, outcome: Outcome, similar_tries: u64) -> u64 {
    use Outcome::*;
    let is_rejection = point.kind_of(outcome) == ServiceFaultKind::RejectedRequest;
    match outcome {
        KillBefore | KillAfter if point.api.is_write() => KILL_AT_WRITE,
        LostResponse => LOST_RESPONSE,
        LostRequest => LOST_REQUEST,
        BrokerDown => BROKER_DOWN,
        BrokerKillBefore | BrokerKillAfter => BROKER_KILL,
        Error(_) if is_rejection && similar_tries == 0 => FIRST_REJECTION,
        Error(_) if is_rejection => LATER_REJECTION,
        KillBefore | KillAfter | Pause if !point.has_effect() => KILL_WITHOUT_EFFECT,
        KillBefore | KillAfter | Stop | Timeout | Delay => KILL_OR_DELAY,
        Pause => PAUSE,
        _ => RETRIABLE_ERROR,
    }
}
