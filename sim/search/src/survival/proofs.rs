//! The runs after a search: they confirm each finding on the whole file, find the change behind it, and try its fix.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use checkers::Checker;
use scenario::fault::FaultKind;
use serde_json::Value;

use super::against::{Earlier, covers};
use super::answers::{CaseAnswers, Example, HarmKey, TriedPlan};
use super::changes::Changed;
use super::differences::{self, Difference};
use super::findings::{CountedHarm, CounterExample, Effort, Finding, Inquiry};
use super::weakness::Examiner;
use crate::plans::{
    Harm, Impact, PlanResult, PlanSearch, Question, Replayed, Scale, SearchError, SearchOptions, Subject,
    Weight, load,
};
use crate::shrink::write;
use crate::sweep::explanation;
use crate::sweep::pool::{self, PoolError, StopReason};

/// The most findings that get further runs.
const MAX_FINDINGS: usize = 20;
/// The most plans that are followed for one counter-example, and for one fix.
const MAX_PLANS: usize = 6;
/// The most changes that are undone, each in a run of its own.
const MAX_DIFFERENCES: usize = 16;

pub(super) fn add(
    findings: &mut Vec<Finding>,
    examiner: &Examiner<'_>,
    inquiry: &Inquiry<'_>,
) -> Result<(), SearchError> {
    if inquiry.effort >= Effort::CounterExamples {
        for finding in findings.iter_mut().filter(|it| it.is_open()).take(MAX_FINDINGS) {
            finding.examples = counter_examples(finding, inquiry)?;
        }
        merge_invariants(findings);
    }
    if inquiry.effort < Effort::Fixes || pool::interrupted() {
        return Ok(());
    }
    if let Some(earlier) = inquiry.earlier {
        blame_changes(findings, earlier, inquiry)?;
    }
    try_fixes(findings, examiner, inquiry)
}

/// Runs the plan of an example in another search, or at another scale. Returns it if it does the harm to the subject there.
pub(super) fn replay(
    search: &PlanSearch,
    scale: Scale,
    (subject, harm): (&Subject, &Harm),
    example: &Example,
    inquiry: &Inquiry<'_>,
) -> Result<Option<Replayed>, SearchError> {
    let origin = (inquiry.search_of)(example.tried.summary.seed)?;
    let has_harm = |impact: &Impact| impact.damages.iter().any(|it| covers(&it.harm, harm));
    let shows_it = |result: &PlanResult| result.impacts.get(subject).is_some_and(has_harm);
    search.replay(scale, (&origin, &example.tried.entry.plan, subject), shows_it)
}

/// Returns `None` for a document that is no valid scenario, as after a change that needs another.
pub(super) fn search_of_document(
    document: &Value,
    seed: u64,
    options: &SearchOptions,
    inquiry: &Inquiry<'_>,
) -> Option<PlanSearch> {
    let scenario = load(&inquiry.search.source.scenario, document).ok()?;
    PlanSearch::new(&scenario, &inquiry.search.addons, inquiry.search.case, seed, options).ok()
}

/// Returns an example of the gravest harm, and one for each further question that the finding breaks.
fn counter_examples(finding: &Finding, inquiry: &Inquiry<'_>) -> Result<Vec<CounterExample>, SearchError> {
    let mut questions = Vec::from_iter(finding.all_harms().map(|it| it.harm().question()));
    let mut seen = BTreeSet::new();
    questions.retain(|question| {
        (seen.is_empty() || *question != Question::Outage) && seen.insert(question.clone())
    });

    let of_question = |question: &Question| {
        let own = finding.all_harms().filter(|it| it.harm().question() == *question);
        let mut own = Vec::from_iter(own.filter(|it| it.key.subject == it.example.simulated));
        // If all simulated topics are accepted, an equal one still has their example.
        own.extend(finding.all_harms().find(|it| it.harm().question() == *question));
        let first = own[0];
        own.retain(|it| {
            (it.harm(), it.example.faults(), &it.key.subject)
                == (first.harm(), first.example.faults(), &first.key.subject)
        });
        own.truncate(MAX_PLANS);
        counter_example(&own, inquiry)
    };
    questions.iter().map(of_question).collect()
}

/// Returns the first of these harms that its plan does to the whole file too, or else the first on the reduced one.
fn counter_example(harms: &[&CountedHarm], inquiry: &Inquiry<'_>) -> Result<CounterExample, SearchError> {
    let example =
        |harm: &CountedHarm, description: &str, document: Value, is_confirmed, report| CounterExample {
            harm: harm.clone(),
            description: description.to_owned(),
            text: write::text(&document),
            is_confirmed,
            report,
            file: None,
            page: None,
            reproduce: None,
        };

    let first = harms[0];
    let plan = &first.example.tried.entry.plan;
    let search = (inquiry.search_of)(first.example.tried.summary.seed)?;
    if plan.trail.is_empty() && plan.faults > 0 {
        return Ok(example(first, &plan.description, search.document_of_steps(plan), true, None));
    }

    let on_whole = harms.iter().filter(|_| !pool::interrupted()).map(|harm| (*harm, Scale::Whole));
    for (harm, scale) in on_whole.chain([(first, Scale::of_plans(plan.faults))]) {
        let search = (inquiry.search_of)(harm.example.tried.summary.seed)?;
        let subject = &harm.example.simulated;
        if let Some(replayed) = replay(&search, scale, (subject, harm.harm()), &harm.example, inquiry)? {
            let document = replayed.counter_example(subject, harm.harm());
            let is_confirmed = scale == Scale::Whole || !search.is_reduced(plan.faults)?;
            let report = replayed.outcome.map(|outcome| outcome.report);
            return Ok(example(harm, &replayed.result.plan.description, document, is_confirmed, report));
        }
    }
    // A run with programs need not repeat.
    Ok(example(first, &plan.description, search.document_of(plan)?, !search.is_reduced(plan.faults)?, None))
}

/// A loss and the invariant that it breaks are one event, and so one finding.
fn merge_invariants(findings: &mut Vec<Finding>) {
    for index in (0..findings.len()).rev() {
        let own = &findings[index];
        let (Harm::Invariant(name), Some(example)) = (own.gravest().harm(), own.examples.first()) else {
            continue;
        };
        let Some(report) = &example.report else { continue };
        let Some(event) = explanation::of_invariant(report, name) else { continue };

        let checkers = Vec::from_iter(
            event.violations.iter().filter_map(|it| Checker::named(&report.violations[*it].name)),
        );
        let is_same_event = |harm: &CountedHarm| {
            let impact = example.harm.example.tried.impact_on(&harm.key.subject);
            checkers.iter().any(|checker| harm.harm().checker() == Some(checker.name()))
                && impact.is_some_and(|impact| impact.damages.contains(&harm.key.damage))
        };
        if let Some(other) = findings.iter().position(|it| it.is_open() && it.harms.iter().any(is_same_event))
        {
            let own = findings.remove(index);
            findings[other - usize::from(other > index)].adopt(own);
        }
    }
}

/// Finds the changes without which the gravest harm of each finding is gone. Findings without a weakness of their own then
/// join another that has the same changes.
fn blame_changes(
    findings: &mut Vec<Finding>,
    earlier: &Earlier,
    inquiry: &Inquiry<'_>,
) -> Result<(), SearchError> {
    let mut searches = BTreeMap::new();

    for finding in findings.iter_mut().filter(|it| it.is_open()).take(MAX_FINDINGS) {
        let CountedHarm { key, example, .. } = finding.gravest().clone();
        let seed = example.tried.summary.seed;
        let source = &(inquiry.search_of)(seed)?.source;
        // A new password is never the cause, and must not be printed.
        let [old, new] =
            [&earlier.scenario, &source.document].map(|document| source.without_secrets(document));
        let all = differences::between(&old, &new);

        let is_far = |it: &Difference| match &key.subject {
            Subject::Topic(name) => it.path[0] == "topics" && it.path[1] != *name,
            _ => it.path[0] != "cluster",
        };
        let mut suspects = Vec::from_iter(all.iter().enumerate());
        suspects.sort_by_key(|(_, difference)| is_far(difference));

        for (index, difference) in suspects.into_iter().take(MAX_DIFFERENCES) {
            let build = || search_of_document(&difference.undo(&new), seed, &inquiry.search.options, inquiry);
            let Some(search) = searches.entry((index, seed)).or_insert_with(build) else { continue };
            // A topic that has become equal to another is not simulated, and so would seem to be unharmed.
            let simulated = search.simulated_for(&key.subject);
            let scale = Scale::of_plans(example.faults());
            if replay(search, scale, (&simulated, &key.damage.harm), &example, inquiry)?.is_none() {
                finding.changed.push((difference.to_string(), difference.origin(inquiry.origins)));
            }
        }
    }

    for index in (0..findings.len()).rev() {
        let own = &findings[index];
        let is_host = |(other, it): &(usize, &Finding)| {
            it.changed == own.changed && (it.repair.is_some() || *other < index)
        };
        let host = findings.iter().enumerate().find(is_host).map(|(other, _)| other);
        if let Some(other) = host.filter(|_| own.repair.is_none() && !own.changed.is_empty()) {
            let own = findings.remove(index);
            findings[other - usize::from(other > index)].adopt(own);
        }
    }
    Ok(())
}

/// Makes all remedies at once, and searches again for the harms of their findings.
fn try_fixes(
    findings: &mut [Finding],
    examiner: &Examiner<'_>,
    inquiry: &Inquiry<'_>,
) -> Result<(), SearchError> {
    let is_tried = |finding: &Finding| finding.is_open() && finding.remedy.is_some();
    let harms = || findings.iter().filter(|it| is_tried(it)).flat_map(Finding::all_harms);
    let Some(first) = harms().next() else { return Ok(()) };

    // A weakness that was set aside, such as a single voter, would make every remedy look insufficient.
    let source = &inquiry.search.source;
    let changes = findings.iter().flat_map(|it| &it.repair).flat_map(|it| &it.changes).collect();
    let Some(document) = Changed::new(source, &examiner.bare, changes).document(source) else {
        return Ok(());
    };

    // A fix can take the target of a fault away, and a rack can shrink to one node. Kills remain.
    let kinds = harms().flat_map(|it| it.key.kinds.clone()).chain([FaultKind::Kill]);
    let options = SearchOptions {
        faults: Vec::from_iter(BTreeSet::from_iter(kinds)),
        ..inquiry.search.options.clone()
    };
    let seed = first.example.tried.summary.seed;
    let Some(search) = search_of_document(&document, seed, &options, inquiry) else { return Ok(()) };

    // Replicas may have moved, so all single faults are tried again. For more faults, the plans themselves are.
    let mut single = CaseAnswers::default();
    if harms().any(|it| it.example.faults() <= 1) && !add_single_faults(&mut single, &search, inquiry.jobs)? {
        return Ok(());
    }
    for finding in findings.iter_mut().filter(|it| is_tried(it)) {
        finding.after = Some(what_is_left(finding, &single, &search, inquiry)?);
    }
    Ok(())
}

/// Returns false if ^C has ended the runs.
fn add_single_faults(
    answers: &mut CaseAnswers,
    search: &PlanSearch,
    jobs: usize,
) -> Result<bool, SearchError> {
    let level = Arc::new(search.level(1, (1, 1), &pool::interrupted)?);
    let count = level.batches();
    let run_batch = move |position| level.run(position, &pool::interrupted);
    let ended = pool::run(count, run_batch, jobs, None, |batch| {
        for (index, result) in (0..).zip(batch.results) {
            let tried = TriedPlan::new(result, 0, (1, batch.number, index));
            answers.add(tried, |it| search.represented_by(it));
        }
        ControlFlow::Continue(())
    });
    match ended {
        Err(PoolError::Run(error)) => Err(error),
        ended => Ok(matches!(ended, Ok(StopReason::Done))),
    }
}

/// Returns the impact with a harm that the fix has left, or else one without damages.
fn what_is_left(
    finding: &Finding,
    single: &CaseAnswers,
    search: &PlanSearch,
    inquiry: &Inquiry<'_>,
) -> Result<Impact, SearchError> {
    let weakness = &finding.repair.as_ref().expect("a remedy comes from a repair").weakness;
    let mut own: BTreeMap<&Subject, BTreeSet<&Harm>> = BTreeMap::new();
    finding.all_harms().for_each(|it| _ = own.entry(&it.key.subject).or_default().insert(it.harm()));

    let is_left = |key: &HarmKey| {
        let counts = |harms: &BTreeSet<&Harm>| {
            harms.contains(&key.damage.harm)
                || search.options.is_audit() && key.damage.weight != Weight::Allowed
        };
        own.get(&key.subject).is_some_and(counts)
            && (weakness.explains(key) || matches!(key.damage.harm, Harm::Invariant(_)))
    };
    if let Some((_, example)) = single.harms.iter().find(|(key, _)| is_left(key)) {
        return Ok(example.impact().clone());
    }

    let of_several =
        finding.all_harms().filter(|it| it.example.faults() > 1 && it.key.subject == it.example.simulated);
    for harm in of_several.take(MAX_PLANS) {
        let simulated = search.simulated_for(&harm.key.subject);
        if let Some(mut left) =
            replay(search, Scale::Core, (&simulated, harm.harm()), &harm.example, inquiry)?
        {
            return Ok(left.result.impacts.remove(&simulated).expect("the plan has harmed it"));
        }
    }

    let longest = single.single_faults.get(&finding.gravest().key.subject).and_then(|it| it.longest.as_ref());
    Ok(Impact { down_seconds: longest.map_or(0.0, |it| it.impact().down_seconds), ..Impact::default() })
}
