//! Judges designs by the search of plans.
//!
//! A requirement has two **clauses**, one on losses and one on outages, and each is a search of its own (`clause`). A
//! design holds if no plan breaks either. Whether a cheaper design exists, or any at all, is found by attacking the
//! candidates in turn (`choices`). Most of them fail within a few plans.
//!
//! Only the searches of clauses have state. Each call derives the rest from them anew.

mod choices;
mod clause;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use scenario::chapter::Requirement;
use scenario::fault::FaultKind;
use search::plans::ShouldStop;
use serde::Serialize;
use serde_json::json;
use sim::runner::{self, Setup};

use crate::AttackError;
use crate::playback::{Playback, load};
pub use choices::{Acks, Design, DesignAnswer};
use choices::{PRODUCER, SEED};
pub use clause::{Breach, BreachKind, LevelResult};
use clause::{Clause, ClauseSearch};

/// A call returns once it has run this many plans, which take a few tenths of a second.
const PLANS_PER_CALL: u64 = 12;

type SharedSearch = Arc<Mutex<ClauseSearch>>;

/// Remembers every search that it has made. Threads can share it, but they must not be those of rayon's global pool: a
/// search holds its lock while it waits for that pool.
#[derive(Default)]
pub struct Attacker {
    searches: Mutex<BTreeMap<(Design, Clause), SharedSearch>>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Poll<T> {
    /// The search is not finished. Repeat the call to continue it.
    Pending(Progress),
    Ready(T),
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(tag = "stage", rename_all = "snake_case")]
pub enum Progress {
    /// The student's design is under attack by plans with this many faults. `share` of them are done.
    Design { faults: u32, share: f64 },
    /// Other designs are under attack, and this many of them have failed.
    Others { failed: usize, of: usize },
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "result", rename_all = "snake_case")]
pub enum DesignResult {
    Fails {
        breach: Breach,
    },
    Holds {
        levels: Vec<LevelResult>,
        /// The median time to an acknowledgement, without faults.
        latency_ms: f64,
        has_cheaper: bool,
    },
    /// The student has said that no design exists, and is wrong.
    SomeExists,
    /// The student has said so, and is right.
    NoneExists,
}

/// One call's view of the searches.
pub(crate) struct Search<'a> {
    attacker: &'a Attacker,
    should_stop: ShouldStop<'a>,
    plans_run: u64,
}

/// Returns from the function unless the result is ready.
macro_rules! ready {
    ($poll:expr) => {
        match $poll? {
            Poll::Ready(value) => value,
            Poll::Pending(progress) => return Ok(Poll::Pending(progress)),
        }
    };
}

impl Attacker {
    /// Returns all that the page shows about an answer.
    pub fn attack(
        &self,
        requirement: &Requirement,
        answer: &DesignAnswer,
        should_stop: ShouldStop<'_>,
    ) -> Result<Poll<DesignResult>, AttackError> {
        self.poll(should_stop, |search| search.result(requirement, answer))
    }

    pub(crate) fn poll<T>(&self, should_stop: ShouldStop<'_>, work: impl FnOnce(&mut Search<'_>) -> T) -> T {
        work(&mut Search { attacker: self, should_stop, plans_run: 0 })
    }

    fn search_of(&self, design: Design, clause: &Clause) -> SharedSearch {
        let mut searches = self.searches.lock().expect("changing a map does not panic");
        searches.entry((design, clause.clone())).or_default().clone()
    }
}

impl DesignResult {
    pub fn is_solved(&self) -> bool {
        matches!(self, DesignResult::Holds { has_cheaper: false, .. } | DesignResult::NoneExists)
    }
}

impl Search<'_> {
    fn result(
        &mut self,
        requirement: &Requirement,
        answer: &DesignAnswer,
    ) -> Result<Poll<DesignResult>, AttackError> {
        let DesignAnswer::Design(design) = answer else {
            let exists = ready!(self.exists(requirement, requirement.max_brokers));
            return Ok(Poll::Ready(if exists { DesignResult::SomeExists } else { DesignResult::NoneExists }));
        };
        design.check(requirement)?;

        Ok(Poll::Ready(match ready!(self.judge(requirement, *design)) {
            Err(breach) => DesignResult::Fails { breach },
            Ok(levels) => {
                let has_cheaper = ready!(self.exists(requirement, design.brokers - 1));
                DesignResult::Holds { levels, latency_ms: design.latency_ms()?, has_cheaper }
            }
        }))
    }

    /// Returns why an answer does not solve its requirement.
    pub(crate) fn problem(
        &mut self,
        requirement: &Requirement,
        answer: &DesignAnswer,
    ) -> Result<Poll<Option<String>>, AttackError> {
        const TOO_LARGE: &str = "a design with fewer brokers meets it";

        // A class shares this search, and it spares those of the large designs, which are the longest.
        if let DesignAnswer::Design(design) = answer {
            design.check(requirement)?;
            if ready!(self.exists(requirement, design.brokers - 1)) {
                return Ok(Poll::Ready(Some(TOO_LARGE.to_owned())));
            }
        }

        let result = ready!(self.result(requirement, answer));
        let problem = match &result {
            _ if result.is_solved() => None,
            DesignResult::Fails { breach: Breach { kind, plan, .. } } => Some(match kind {
                BreachKind::Loss => format!("this loses a message: {plan}"),
                BreachKind::Stop => format!("this stops writes until the repair: {plan}"),
                BreachKind::Outage { seconds } => format!("this stops writes for {seconds:.1} s: {plan}"),
            }),
            _ => Some("a design exists".to_owned()),
        };
        Ok(Poll::Ready(problem))
    }

    /// Returns true if some design with up to that many brokers meets the requirement.
    fn exists(&mut self, requirement: &Requirement, max_brokers: u32) -> Result<Poll<bool>, AttackError> {
        let candidates = Design::candidates(requirement, max_brokers);
        for (failed, design) in candidates.iter().enumerate() {
            match self.judge(requirement, *design)? {
                Poll::Ready(Ok(_)) => return Ok(Poll::Ready(true)),
                Poll::Ready(Err(_)) => {}
                Poll::Pending(_) => {
                    return Ok(Poll::Pending(Progress::Others { failed, of: candidates.len() }));
                }
            }
        }
        Ok(Poll::Ready(false))
    }

    /// Returns what a design survives, or else its counter-example with the fewest faults.
    fn judge(
        &mut self,
        requirement: &Requirement,
        design: Design,
    ) -> Result<Poll<Result<Vec<LevelResult>, Breach>>, AttackError> {
        let mut levels = Vec::new();
        for (faults, clause) in levels_of(requirement) {
            match ready!(self.level(design, &clause, faults)) {
                Ok(level) => levels.push(level),
                Err(breach) => return Ok(Poll::Ready(Err(breach))),
            }
        }
        Ok(Poll::Ready(Ok(levels)))
    }

    fn level(
        &mut self,
        design: Design,
        clause: &Clause,
        faults: u32,
    ) -> Result<Poll<Result<LevelResult, Breach>>, AttackError> {
        // Replicas are assigned by hand, so racks matter only if one can fail.
        let searched =
            if clause.kinds.contains(&FaultKind::Rack) { design } else { Design { racks: 1, ..design } };
        let shared = self.attacker.search_of(searched, clause);
        // A panic leaves a search as an error does: without its open level.
        let mut search = shared.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            if let Some(level) = search.levels.get(faults as usize - 1) {
                return Ok(Poll::Ready(Ok(level.clone())));
            }
            if let Some(breach) = &search.breach {
                return Ok(Poll::Ready(Err(breach.with_racks_of(&design))));
            }
            if (self.should_stop)() {
                return Err(AttackError::Stopped);
            }
            if self.plans_run >= PLANS_PER_CALL {
                return Ok(Poll::Pending(Progress::Design { faults, share: search.share_done() }));
            }
            self.plans_run += search.advance(&searched, clause, self.should_stop)?;
        }
    }
}

/// Returns each number of faults of each clause, those with the fewest plans first.
fn levels_of(requirement: &Requirement) -> Vec<(u32, Clause)> {
    let mut levels = Vec::new();
    for (budget, max_outage) in
        [(&requirement.no_loss, None), (&requirement.no_outage, Some(requirement.max_outage))]
    {
        let clause = Clause { kinds: budget.kinds.clone(), max_outage };
        levels.extend((1..=budget.max_faults).map(|faults| (faults, clause.clone())));
    }
    levels.sort_by_key(|(faults, clause)| (*faults, clause.kinds.len()));
    levels
}

impl Design {
    /// Films the cluster at work. `program` names the build.
    pub fn play(&self, program: &str) -> Result<Playback, AttackError> {
        let mut document = self.document();
        document["steps"].as_array_mut().expect("a design has steps").push(json!({ "show": "At work." }));
        Playback::of(&document, SEED, program)
    }

    fn latency_ms(&self) -> Result<f64, AttackError> {
        // The first message waits for metadata, so the median needs more messages than the plans have.
        let mut document = self.document();
        document["clients"][PRODUCER]["producer"]["rate"] = "10/s".into();

        let report = runner::run(&load(&document)?, &Setup::of_seed(SEED))?.report;
        let [median, ..] = report.clients[PRODUCER].latency_ms.expect("a design that holds takes writes");
        Ok(median)
    }
}
