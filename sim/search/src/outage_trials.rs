//! Runs the same seed with changes against an outage, and says what has become of it.
//!
//! The settings that its causes name come first, and their results are reported whether or not they help. Of the other
//! changes, the first that helps is reported.

use account::{OutageReport, RemedyReport, Setting, ViolationReport};

use crate::comparison::extent::{Extent, remains};
use crate::explain::effect;
use crate::proof::symptom::may_be_same;
use crate::remedy::outage::{Candidate, candidates};
use crate::trial::Trials;

/// Fills [`OutageReport::tried`] anew. `invariants` has the violations of the invariants that the outage breaks.
pub(crate) fn try_remedies(
    trials: &mut Trials<'_>,
    outage: &mut OutageReport,
    invariants: &[ViolationReport],
) {
    outage.tried.clear();
    if invariants.is_empty() {
        try_to_shorten(trials, outage);
    } else {
        try_to_keep(trials, outage, invariants);
    }
}

/// A change helps if the invariants hold with it, however much of the outage remains.
fn try_to_keep(trials: &mut Trials<'_>, outage: &mut OutageReport, invariants: &[ViolationReport]) {
    let scenario = trials.scenario;
    let original = trials.original;
    let before = Extent::of(&[&*outage], original);

    // What breaks the invariant may be a consequence of the wait, such as the reset after retention has overtaken it.
    let neighbours = original.outages.iter().filter(|other| may_be_same(outage, other, original));
    let mut all = candidates(scenario, outage);
    all.extend(neighbours.flat_map(|other| candidates(scenario, other)));

    for Candidate { remedy, .. } in all {
        if outage.tried.iter().any(|known| known.settings == remedy.settings) {
            continue;
        }
        let Some(trial) = trials.report_with(scenario, &remedy) else { continue };
        let after = Extent::of(&remains(outage, original, trial), trial);
        let helps = effect::prevents(scenario, invariants, original, trial);

        let result = match (helps, after.improves_on(before)) {
            (true, false) => "the invariant holds".to_owned(),
            (false, true) => format!("{}, but that is not enough", after.compared_with(before)),
            _ => after.compared_with(before),
        };
        let text = format!("{}, {result}", remedy.text);
        outage.tried.push(RemedyReport { text, ..trials.describe(remedy, helps) });
        if helps {
            return;
        }
    }
}

fn try_to_shorten(trials: &mut Trials<'_>, outage: &mut OutageReport) {
    let scenario = trials.scenario;
    let original = trials.original;
    let before = Extent::of(&[&*outage], original);
    let mut best = before;

    for Candidate { remedy, tests, raises_limit } in candidates(scenario, outage) {
        if outage.tried.iter().any(|known| known.settings == remedy.settings) {
            continue;
        }
        let Some(trial) = trials.report_with(scenario, &remedy) else { continue };
        let after = Extent::of(&remains(outage, original, trial), trial);

        // A further remedy is worth reading only if it does better than those before it.
        let is_best = after.improves_on(best);
        if tests.is_none() && !is_best {
            continue;
        }
        let text = format!("{}, {}", remedy.text, after.compared_with(before));
        outage.tried.push(RemedyReport { text, ..trials.describe(remedy, after.improves_on(before)) });
        if is_best {
            best = after;
        }

        let Some(setting) = tests.filter(|_| !best.is_gone()) else { return };
        if !raises_limit && !before.has_event && before.has_ended && after.is_about(before) {
            refute(outage, &setting);
        }
    }
}

fn refute(outage: &mut OutageReport, setting: &Setting) {
    for cause in outage.phases.iter_mut().flat_map(|phase| &mut phase.causes) {
        cause.is_setting_refuted |= cause.setting.as_ref() == Some(setting);
    }
}
