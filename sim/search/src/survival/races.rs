//! Tells a regression from a harm that the earlier search has only missed: by chance, or by merging the state before it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::against::Earlier;
use super::answers::{Example, HarmKey};
use super::findings::Inquiry;
use super::proofs::{replay, search_of_document};
use crate::plans::{Harm, PlanSearch, Scale, SearchError, Subject};
use crate::sweep::pool;

/// The seeds with which a plan of one fault runs on the earlier version.
const FEW_SEEDS: u64 = 4;
/// Thousands of plans meet even a rare race, so a plan of more faults runs on both versions, with up to this many seeds.
const MANY_SEEDS: u64 = 25;
/// If both versions have a race equally often, one in 32 repeats it this often on the new one first.
const CONCLUSIVE_REPEATS: u32 = 5;
/// With fewer repeats, the earlier version has most likely been lucky.
const LEAST_REPEATS: u32 = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    drawn_by: u64,
    seed: u64,
    is_earlier: bool,
}

#[derive(Default)]
pub(super) struct RaceTest {
    searches: BTreeMap<Version, Option<PlanSearch>>,
    /// Equal subjects share their example, and so their runs.
    runs: BTreeMap<(Version, Subject, HarmKey), bool>,
    /// Further ways to these harms add nothing to the verdict.
    proven: BTreeSet<(Subject, Harm)>,
}

impl RaceTest {
    /// Returns false unless the plan of an example tells the two versions apart.
    pub(super) fn is_new(
        &mut self,
        earlier: &Earlier,
        key: &HarmKey,
        example: &Example,
        inquiry: &Inquiry<'_>,
    ) -> Result<bool, SearchError> {
        // The earlier version of a program is not at hand: a run would start the new one.
        let has_programs = inquiry.search.source.scenario.programs().next().is_some();
        let harm = (key.subject.clone(), key.damage.harm.clone());
        if has_programs || self.proven.contains(&harm) || pool::interrupted() {
            return Ok(true);
        }

        // A new subject has the races of an equal old one, unless that is known to be weak.
        let of_twin = HarmKey { subject: example.simulated.clone(), ..key.clone() };
        let is_old = earlier.has(&key.subject);
        let has_twin = earlier.has(&of_twin.subject)
            && earlier.is_worse(&of_twin, false, &inquiry.search.source.document);
        let key = if !is_old && has_twin { &of_twin } else { key };

        // Only the core has the same roles on the same brokers with each seed, so only its plans can be expected to repeat.
        let is_chance = !matches!(harm.1, Harm::Stop | Harm::NeverWorks) && inquiry.search.can_clone();
        let must_repeat = is_chance && example.faults() > 1 && inquiry.search.has_core();
        let seeds = if must_repeat {
            MANY_SEEDS
        } else if is_chance {
            FEW_SEEDS
        } else {
            1
        };

        let mut repeats = 0;
        for offset in 0..seeds {
            let seed = example.tried.summary.seed.wrapping_add(offset);
            if earlier.has(&key.subject) && self.does_harm(Some(earlier), seed, key, example, inquiry)? {
                return Ok(false);
            }
            repeats +=
                u32::from(must_repeat && offset > 0 && self.does_harm(None, seed, key, example, inquiry)?);
            if repeats == CONCLUSIVE_REPEATS {
                break;
            }
        }

        let is_new = !must_repeat || repeats >= LEAST_REPEATS;
        self.proven.extend(is_new.then_some(harm));
        Ok(is_new)
    }

    /// Runs the plan of an example on the earlier version, or with `None` on the new one.
    fn does_harm(
        &mut self,
        earlier: Option<&Earlier>,
        seed: u64,
        key: &HarmKey,
        example: &Example,
        inquiry: &Inquiry<'_>,
    ) -> Result<bool, SearchError> {
        // With a swarm, each seed has a document of its own.
        let origin = (inquiry.search_of)(example.tried.summary.seed)?;
        let new = &origin.source.document;
        let search_of =
            |document: &Value| search_of_document(document, seed, &inquiry.search.options, inquiry);
        let build = || {
            let Some(earlier) = earlier else { return search_of(new) };
            // An invariant that has only been renamed is no regression.
            let mut checked = earlier.scenario.clone();
            checked["invariants"] = new.get("invariants").cloned().unwrap_or(json!([]));
            search_of(&checked).or_else(|| search_of(&earlier.scenario))
        };
        let version = Version { drawn_by: origin.seed, seed, is_earlier: earlier.is_some() };
        let Some(search) = self.searches.entry(version).or_insert_with(build) else {
            return Ok(false);
        };

        // The topic that is equal to this one now need not have been so before.
        let subject = search.simulated_for(&key.subject);
        let run = (version, subject.clone(), HarmKey { subject: example.simulated.clone(), ..key.clone() });
        if !self.runs.contains_key(&run) {
            let scale = Scale::of_plans(example.faults());
            let replayed = replay(search, scale, (&subject, &key.damage.harm), example, inquiry)?;
            self.runs.insert(run.clone(), replayed.is_some());
        }
        Ok(self.runs[&run])
    }
}
