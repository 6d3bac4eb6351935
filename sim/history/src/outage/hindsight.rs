//! Corrects the sampled causes of an outage once its whole course is known.
//!
//! A sample sees what a client waits for at one moment. Only later does it turn out whether a timer has expired, and
//! whether something else would have held the client up anyway.
//!
//! A timer's setting is left out if it has not decided the wait. That is so if it never ran for half of its time, if a
//! retry would have met the same obstacle, or if the outage lasted until the fault was repaired.

use wire::sans_io::Nanos;
use world::SimTime;

use super::MIN_OUTAGE;
use crate::run::Chain;

/// Samples cannot tell whether a fault that they saw for less than this has prolonged an outage of another fault.
const MIN_LESSER_CAUSE: Nanos = Nanos::from_secs(2);

/// The part of an outage that has one chain of causes. Other phases can interrupt it.
#[derive(Clone)]
pub(super) struct Phase {
    pub from: SimTime,
    pub to: SimTime,
    pub total: Nanos,
    pub refused: u64,
    pub chain: Chain,
}

/// Leaves only the faults and settings that can have decided an outage which has lasted until `end`.
pub(super) fn review(phases: &mut Vec<Phase>, end: SimTime, has_ended: bool) {
    // The last sample can follow the end of the outage, and find a fault that has come in between.
    for phase in phases.iter_mut().filter(|phase| phase.chain.step_time() > Some(end)) {
        phase.chain = Chain::unknown();
    }
    // A sample that falls between the end of a cause and the client's next attempt finds nothing.
    if phases.iter().any(|phase| phase.chain.is_explained()) {
        phases.retain(|phase| phase.chain.is_explained() || phase.total >= MIN_OUTAGE);
    }

    let expired: Vec<_> = phases.iter().flat_map(|phase| phase.chain.expired_timers()).collect();
    let repairs: Vec<Phase> = phases.iter().filter(|it| lasts_until_repair(it, phases)).cloned().collect();
    for phase in phases.iter_mut() {
        let was_there = |repair: &Phase| repair.chain.step_time() <= phase.chain.step_time();
        if repairs.iter().any(|repair| phase.to <= repair.to && was_there(repair)) {
            phase.chain.drop_timers();
        }
        phase.chain.drop_idle_timers(&expired, (!has_ended && phase.to >= end).then_some(end));
        phase.chain.drop_futile_setting();
    }

    while let Some((hidden, by)) = find_hidden(phases) {
        phases[by].total.0 += phases[hidden].total.0;
        phases.remove(hidden);
    }
    drop_brief_roots(phases);
}

/// Returns true if nothing but the repair of its fault has ended a phase. Earlier timers have then gained nothing.
fn lasts_until_repair(phase: &Phase, all: &[Phase]) -> bool {
    let goes_on = |later: &Phase| {
        later.to > phase.to
            && later.chain.has_root_of(&phase.chain)
            && later.chain.blocks()
            && !later.chain.awaits_repair()
    };
    phase.chain.awaits_repair() && phase.total >= MIN_OUTAGE && !all.iter().any(goes_on)
}

/// Returns the index of a phase during which another cause has held the client up anyway, and the index of that cause.
fn find_hidden(phases: &[Phase]) -> Option<(usize, usize)> {
    let mut candidates =
        phases.iter().enumerate().filter(|(_, it)| it.refused == 0 && it.chain.step_time().is_some());
    candidates.find_map(|(index, phase)| {
        let hiding = (0..phases.len()).filter(|other| hides(&phases[*other], phase, phases));
        Some((index, hiding.max_by_key(|other| phases[*other].total)?))
    })
}

fn hides(outer: &Phase, inner: &Phase, all: &[Phase]) -> bool {
    if outer.to <= inner.to || outer.chain.has_root_of(&inner.chain) || !outer.chain.is_in_effect() {
        return false;
    }

    let inner_from = inner.chain.step_time().map_or(inner.from, |at| at.max(inner.from));
    let is_larger = time_of_root(outer, all) > time_of_root(inner, all);
    match outer.chain.blocks_since() {
        // A fault that was not seen before the other one may have been harmless until then.
        Some(since) => since <= inner_from && (is_larger || outer.from < inner_from),
        None => is_larger && with_root(outer, all).any(|it| it.from < inner_from),
    }
}

fn drop_brief_roots(phases: &mut Vec<Phase>) {
    let all = phases.clone();
    let longest = all.iter().filter(|it| it.chain.is_explained()).map(|it| time_of_root(it, &all)).max();
    let needed = longest.unwrap_or(Nanos::ZERO).min(MIN_LESSER_CAUSE);
    phases.retain(|it| it.refused > 0 || !it.chain.is_explained() || time_of_root(it, &all) >= needed);
}

fn with_root<'a>(phase: &'a Phase, all: &'a [Phase]) -> impl Iterator<Item = &'a Phase> {
    all.iter().filter(|it| it.chain.has_root_of(&phase.chain))
}

/// Returns the time of all phases that end at the same step or setting as `phase`.
fn time_of_root(phase: &Phase, all: &[Phase]) -> Nanos {
    Nanos(with_root(phase, all).map(|it| it.total.0).sum())
}
