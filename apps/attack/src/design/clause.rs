//! Searches the plans of one half of a requirement on one design, a few at a time, until a plan breaks it.

use rayon::prelude::*;
use scenario::Duration;
use scenario::fault::FaultKind;
use search::plans::{
    Entrance, Harm, Impact, Level, PlanResult, PlanSearch, Question, Scale, SearchOptions, ShouldStop,
    Subject, Weight,
};
use serde::Serialize;
use serde_json::Value;
use sim::runner::Addons;

use super::choices::{Design, SEED, TOPIC};
use crate::AttackError;
use crate::playback::{Playback, load, with_stops};

/// More batches keep the threads busier, and fewer show the first counter-example sooner.
const BATCHES_PER_THREAD: u64 = 2;

/// A harm that no plan of these faults may cause. It has no number of faults, so that requirements share results.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Clause {
    pub kinds: Vec<FaultKind>,
    /// `None` if the clause forbids a loss, and not an outage.
    pub max_outage: Option<Duration>,
}

/// The worst results of all plans with one number of faults.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LevelResult {
    pub kinds: Vec<FaultKind>,
    pub faults: u32,
    pub plans: u64,
    /// True if some plan has lost an acknowledged message.
    pub loses: bool,
    /// The longest outage of any plan, or `None` if writes have stopped until a repair.
    pub outage_seconds: Option<f64>,
}

/// A plan with the fewest faults that breaks a clause.
#[derive(Clone, Debug, Serialize)]
pub struct Breach {
    #[serde(flatten)]
    pub kind: BreachKind,
    pub faults: u32,
    /// The plan in words.
    pub plan: String,
    #[serde(skip)]
    document: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum BreachKind {
    Loss,
    /// Writes stop until a fault is repaired.
    Stop,
    Outage {
        seconds: f64,
    },
}

#[derive(Default)]
pub(super) struct ClauseSearch {
    /// The complete levels, from one fault on. No plan of them breaks the clause.
    pub levels: Vec<LevelResult>,
    /// The counter-example, which has one fault more than the last complete level.
    pub breach: Option<Breach>,
    /// The level in progress. It keeps many checkpoints, so it is dropped as soon as it has a result.
    open: Option<OpenLevel>,
}

struct OpenLevel {
    search: PlanSearch,
    level: Level,
    next_batch: u64,
    result: LevelResult,
}

impl ClauseSearch {
    /// Runs the next plans, and returns their number. After an error, the level begins again.
    pub fn advance(
        &mut self,
        design: &Design,
        clause: &Clause,
        should_stop: ShouldStop<'_>,
    ) -> Result<u64, AttackError> {
        assert!(self.breach.is_none(), "a search ends at its first counter-example");
        let faults = self.levels.len() as u32 + 1;
        let mut open = match self.open.take() {
            Some(open) => open,
            None => OpenLevel::new(design, clause, faults, should_stop)?,
        };

        let first = open.next_batch;
        open.next_batch =
            open.level.batches().min(first + BATCHES_PER_THREAD * rayon::current_num_threads() as u64);
        let positions = Vec::from_iter(first..open.next_batch).into_par_iter().with_max_len(1);
        let batches =
            positions.map(|position| open.level.run(position, should_stop)).collect::<Result<Vec<_>, _>>()?;
        let results = Vec::from_iter(batches.into_iter().flat_map(|batch| batch.results));

        // The results are in the order of the plans, so the number of threads does not change the counter-example.
        for result in &results {
            if let Some(kind) = clause.broken_by(result) {
                self.breach = Some(open.breach(clause, result, kind)?);
                return Ok(results.len() as u64);
            }
            check_decided(result)?;
            open.result.add(result);
        }

        if open.next_batch == open.level.batches() {
            assert!(open.result.plans > 0, "a level without plans would pass any design");
            self.levels.push(open.result);
        } else {
            self.open = Some(open);
        }
        Ok(results.len() as u64)
    }

    /// Returns the share of the open level that is done.
    pub fn share_done(&self) -> f64 {
        self.open.as_ref().map_or(0.0, |open| open.next_batch as f64 / open.level.batches() as f64)
    }
}

impl OpenLevel {
    fn new(
        design: &Design,
        clause: &Clause,
        faults: u32,
        should_stop: ShouldStop<'_>,
    ) -> Result<OpenLevel, AttackError> {
        let options = SearchOptions {
            faults: clause.kinds.clone(),
            max_outage: clause.max_outage.unwrap_or(SearchOptions::DEFAULT_MAX_OUTAGE),
            ..SearchOptions::of(Entrance::Sweep)
        };
        let search = PlanSearch::new(&load(&design.document())?, &Addons::default(), 0, SEED, &options)?;
        let level = search.level(faults, (1, 1), should_stop)?;

        let kinds = clause.kinds.clone();
        let result = LevelResult { kinds, faults, outage_seconds: Some(0.0), ..LevelResult::default() };
        Ok(OpenLevel { search, level, next_batch: 0, result })
    }

    fn breach(&self, clause: &Clause, found: &PlanResult, kind: BreachKind) -> Result<Breach, AttackError> {
        // A search may have left out brokers, which the student would miss in the picture.
        let search = &self.search;
        let shows_it = |result: &PlanResult| clause.broken_by(result).is_some();
        let whole = match search.is_reduced(found.plan.faults)? {
            true => search.replay(Scale::Whole, (search, &found.plan, &topic()), shows_it)?,
            false => None,
        };

        let (result, document) = match &whole {
            Some(whole) => (&whole.result, whole.document()),
            None => (found, search.document_of(&found.plan)?),
        };
        let kind = clause.broken_by(result).unwrap_or(kind);
        Ok(Breach { kind, faults: result.plan.faults, plan: result.plan.description.clone(), document })
    }
}

impl Clause {
    fn broken_by(&self, result: &PlanResult) -> Option<BreachKind> {
        let Some(max_outage) = self.max_outage else {
            return result.broken.contains(&Question::Loss).then_some(BreachKind::Loss);
        };

        // The search excuses the time for which a client waits for a silent host. A requirement promises all of it.
        match outage_seconds(result) {
            None => Some(BreachKind::Stop),
            Some(seconds) => (seconds > max_outage.as_secs_f64()).then_some(BreachKind::Outage { seconds }),
        }
    }
}

impl LevelResult {
    fn add(&mut self, result: &PlanResult) {
        self.plans += 1;
        self.loses |= result.broken.contains(&Question::Loss);
        self.outage_seconds = self.outage_seconds.zip(outage_seconds(result)).map(|(old, new)| old.max(new));
    }
}

impl Breach {
    /// Returns the same plan on brokers that are in the racks of this design.
    pub(super) fn with_racks_of(&self, design: &Design) -> Breach {
        let own = design.document();
        let mut breach = self.clone();
        for (id, broker) in
            breach.document["cluster"]["brokers"].as_object_mut().expect("each broker has a rack")
        {
            broker["rack"] = own["cluster"]["brokers"][id]["rack"].clone();
        }
        breach
    }

    /// Films the plan. `program` names the build.
    pub fn play(&self, program: &str) -> Result<Playback, AttackError> {
        // Each stop takes a microsecond, which could change the winner of a race.
        let playback = Playback::of(&with_stops(&self.document), SEED, program)?;
        let loses = playback.report.clients.values().any(|client| client.lost > 0);
        if self.kind == BreachKind::Loss && !loses {
            return Playback::of(&self.document, SEED, program);
        }
        Ok(playback)
    }
}

/// Returns the producer's longest outage, or `None` if it has lasted until a repair.
fn outage_seconds(result: &PlanResult) -> Option<f64> {
    let is_stopped = |impact: &Impact| {
        impact
            .damages
            .iter()
            .any(|damage| matches!(damage.harm, Harm::Stop | Harm::NeverWorks | Harm::NoRecovery))
    };
    match result.impacts.get(&topic()) {
        Some(impact) => (!is_stopped(impact)).then_some(impact.down_seconds),
        None => Some(0.0),
    }
}

/// A design holds only in the plans that were checked.
fn check_decided(result: &PlanResult) -> Result<(), AttackError> {
    let mut damages = result.impacts.values().flat_map(|impact| &impact.damages);
    if damages.any(|damage| damage.weight == Weight::Bug) || result.undecided.contains(&Question::Loss) {
        let PlanResult { plan, summary, .. } = result;
        return Err(AttackError::Undecided(format!("{}: {}", plan.description, summary.reason)));
    }
    Ok(())
}

fn topic() -> Subject {
    Subject::Topic(TOPIC.to_owned())
}
