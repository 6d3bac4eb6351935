//! A judge of proofs: holds each sentence about experiments against runs of the scenario with steps deleted.
//!
//! `generator` draws a scenario with up to five faults. `table` runs its subsets as a user would, by deleting steps from
//! the file, and measures each symptom in their JSON reports. `claims` reads the sentences, and `verdict` compares.
//! None of them uses the code that makes experiments or words their results.
//!
//! `PROOF_DRAWS` is the number of draws, or a range such as `17..18`. With `--nocapture`, the totals are printed.

mod claims;
mod generator;
mod table;
mod verdict;

use std::collections::BTreeMap;
use std::ops::Range;

use rayon::prelude::*;
use search::Effort;
use serde_json::Value;
use sim::runner::{self, Setup};

use generator::Draw;
use table::Table;
use verdict::Judgement;

/// The number of draws by default, which has one of each family, and in a full sweep.
const EVERYDAY_DRAWS: u64 = 7;
const FULL_DRAWS: u64 = 300;
/// A page so wide that no sentence is wrapped.
const UNWRAPPED: usize = 10_000;

fn numbers() -> Range<u64> {
    crate::judged_draws::selected("PROOF_DRAWS", EVERYDAY_DRAWS, FULL_DRAWS)
}

/// Returns the JSON and the full text that the product reports for a scenario.
fn reports_of(document: &Value, seed: u64) -> (Value, String) {
    let scenario = table::load(document);
    let reproduce = format!("highwater run drawn.json --seed {seed}");
    let options = Setup { reproduce, ..Setup::of_seed(seed) };
    let mut outcome = runner::run(&scenario, &options).unwrap();
    search::investigate(&scenario, &options, &mut outcome, Effort::Budgeted).unwrap();

    let styled = reports::terminal::render_with_width(&outcome.report, UNWRAPPED);
    let text = regex::Regex::new("\u{1b}\\[[0-9;]*m").unwrap().replace_all(&styled, "").into_owned();
    (table::report_of(&outcome), text)
}

fn judge(number: u64) -> Judgement {
    let mut table = Table::new(Draw::new(number));
    let document = table.document();
    let (json, text) = reports_of(&document, number);
    let judgement = verdict::judge(&mut table, &json, &text);

    for objection in &judgement.objections {
        eprintln!("draw {number}: {}: {}", objection.rule, objection.detail);
    }
    if !judgement.objections.is_empty() {
        eprintln!("draw {number} is seed {number} of {document}");
    }
    judgement
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_proof_agrees_with_the_subsets_of_its_faults() {
    let judged: Vec<(u64, Judgement)> =
        numbers().into_par_iter().map(|number| (number, judge(number))).collect();

    let mut totals: BTreeMap<String, usize> = BTreeMap::new();
    for (_, judgement) in &judged {
        let checked = judgement.checked.iter().map(|claim| format!("checked: {claim}"));
        let undecided = judgement.undecided.iter().map(|kind| format!("undecided: {kind:?}"));
        let objections = judgement.objections.iter().map(|it| format!("rejected: {}", it.rule));
        for line in checked.chain(undecided).chain(objections) {
            *totals.entry(line).or_default() += 1;
        }
    }
    let rejected: Vec<u64> =
        judged.iter().filter(|(_, it)| !it.objections.is_empty()).map(|(number, _)| *number).collect();
    let with_doubt = judged.iter().filter(|(_, it)| !it.undecided.is_empty()).count();
    let without_claim = judged.iter().filter(|(_, it)| it.checked.is_empty()).count();
    println!(
        "{} draws: {} rejected, {with_doubt} with an undecided claim, {without_claim} with nothing to check",
        judged.len(),
        rejected.len()
    );
    totals.iter().for_each(|(line, count)| println!("{count:>7}  {line}"));

    assert!(rejected.is_empty(), "these draws are rejected: {rejected:?}");
}

/// A judge that accepts everything would pass the test above.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn false_sentences_are_rejected() {
    let mut table = Table::new(Draw::three_voters());
    let (json, _) = reports_of(&table.document(), table.seed());
    let mut rules_against = |sentence: &str| {
        let mut json = json.clone();
        json["proof"] = serde_json::json!({ "certainty": "proved", "text": sentence });
        // The findings still have the true cause.
        json["findings"] = Value::Null;
        let objections = verdict::judge(&mut table, &json, "").objections;
        objections.into_iter().map(|it| it.rule).filter(|rule| *rule != verdict::JSON).collect::<Vec<_>>()
    };

    let start = "Proved with this seed: it does not happen without";
    let two = "step 2 at 1.0 s: kill controller-102; step 3 at 1.0 s: kill controller-103";
    let enough = format!("{start} all of these: {two}. Each of them alone causes the failure.");
    assert_eq!(rules_against(&format!("{start} all of these: {two}")), [""; 0]);
    assert_eq!(rules_against(&enough), [verdict::ENOUGH; 2]);
    assert!(rules_against(&format!("{start} step 1 at 1.0 s: kill")).contains(&verdict::PREVENTS));
    let one = "Leaving out all of these works too: step 1 at 1.0 s: kill controller-101";
    assert_eq!(rules_against(&format!("{start} all of these: {two}. {one}")), [verdict::PREVENTS]);
    assert!(rules_against("With this seed, it happens without any fault.").contains(&verdict::NO_FAULT));
}
