//! Holds the proofs of a report against the table of its scenario.

use serde_json::Value;

use super::claims::{self, Claim, Claims, OPENING, Rest};
use super::generator::Purpose;
use super::table::{Left, Steps, Symptom, Table, Undecided, list, number};

// The rules, by what is wrong if one is broken.
pub const PREVENTS: &str = "deleting the named steps does not have the stated effect";
pub const ENOUGH: &str = "a fault that is called enough is harmless alone";
pub const NO_FAULT: &str = "the symptom does need a fault";
pub const JSON: &str = "the JSON differs from the sentence";
const NEEDLESS: &str = "a set names a step that it does not need";
const UNNAMED: &str = "a necessary step is not named";
const UNNAMED_SET: &str = "the named steps alone do not cause the symptom";
const ORDER: &str = "the proof does not lead with its last fault";
const TRIGGER: &str = "a fault is said only to set an outage off";
const RECURS: &str = "the count with later faults is wrong";
const OTHERS: &str = "the count of other messages is wrong";
const WORDING: &str = "an unmet expectation reads as if its symptom happened";
const EXPERIMENT: &str = "a listed experiment has another result";
const SILENT: &str = "there is no proof, and no word of why";
const PRINTED: &str = "a printed sentence is not that of the JSON";
const UNREADABLE: &str = "a sentence has an unknown form";

/// The seconds by which a printed figure may differ: it is rounded, and consumers are sampled four times a second.
const TOLERANCE: f64 = 0.3;

pub struct Objection {
    pub rule: &'static str,
    pub detail: String,
}

#[derive(Default)]
pub struct Judgement {
    /// The kind of each claim that was examined.
    pub checked: Vec<&'static str>,
    pub undecided: Vec<Undecided>,
    pub objections: Vec<Objection>,
}

/// `json` and `text` are the two reports of the table's whole scenario.
pub fn judge(table: &mut Table, json: &Value, text: &str) -> Judgement {
    let findings = list(&json["violations"]).iter().map(|it| (Symptom::Finding(it), &it["proof"]));
    let outages = list(&json["outages"]).iter().map(|it| (Symptom::Outage(it), &it["proof"]));
    let verdict = json.get("proof").map(|proof| (Symptom::Verdict, proof));
    let symptoms: Vec<(Symptom<'_>, &Value)> = findings.chain(outages).chain(verdict).collect();

    let mut judgement = Judgement::default();
    for (symptom, proof) in &symptoms {
        let mut case = Case { table, judgement: &mut judgement, symptom: *symptom, proof };
        match proof["text"].as_str().map(claims::read) {
            Some(Ok(claims)) => case.judge(&claims),
            Some(Err(sentence)) => case.object(UNREADABLE, sentence),
            None => case.judge_silence(text),
        }
    }
    judge_printed_sentences(&mut judgement, json, text);
    judgement
}

/// Each printed cause must name the steps of the proof that has been judged, and each further sentence must be of a proof.
fn judge_printed_sentences(judgement: &mut Judgement, json: &Value, text: &str) {
    let mut proofs = Vec::new();
    for finding in list(&json["findings"]) {
        let first = |key: &str| Some(&json[key][finding[key][0].as_u64()? as usize]);
        let proof = &first("outages").or(first("violations")).unwrap_or(json)["proof"];
        proofs.extend(proof["text"].as_str());

        let Some(cause) = finding["cause"].as_str() else { continue };
        let needed: Steps =
            list(&proof["faults"]).iter().map(|it| number(&it["step"]["index"]) as usize).collect();
        let named = claims::steps_in(cause);
        if !(named == needed || named.is_subset(&needed) && cause.contains(" more steps")) {
            judgement.objections.push(Objection { rule: PRINTED, detail: cause.to_owned() });
        }
    }

    let is_cause = |printed: &str| list(&json["findings"]).iter().any(|it| it["cause"] == printed);
    for line in text.lines().map(str::trim) {
        let is_known = match line.strip_prefix("cause: ") {
            Some(cause) => is_cause(cause),
            None => {
                OPENING.find(line).is_none_or(|it| it.start() > 0)
                    || proofs.iter().any(|it| it.contains(line))
            }
        };
        if !is_known {
            judgement.objections.push(Objection { rule: PRINTED, detail: line.to_owned() });
        }
    }
}

/// One symptom with its proof.
struct Case<'a> {
    table: &'a mut Table,
    judgement: &'a mut Judgement,
    symptom: Symptom<'a>,
    proof: &'a Value,
}

impl Case<'_> {
    fn object(&mut self, rule: &'static str, detail: String) {
        let about = match self.symptom {
            Symptom::Finding(finding) => &finding["name"],
            Symptom::Outage(outage) => &outage["summary"],
            Symptom::Verdict => &self.proof["certainty"],
        };
        let detail = format!("{detail}\n  about {about}\n  in {}", self.proof["text"]);
        self.judgement.objections.push(Objection { rule, detail });
    }

    /// Objects unless `holds` accepts what is left of the symptom without these steps.
    fn require(&mut self, rule: &'static str, deleted: &Steps, holds: impl Fn(&Left) -> bool) {
        match self.table.left(self.symptom, deleted) {
            Ok(left) if holds(&left) => {}
            Ok(left) => self.object(rule, format!("without {deleted:?}: {left:?}")),
            Err(kind) => self.judgement.undecided.push(kind),
        }
    }

    fn judge_silence(&mut self, text: &str) {
        let is_printed = match self.symptom {
            Symptom::Outage(outage) => {
                text.contains(&format!("outage: {}", outage["summary"].as_str().unwrap()))
            }
            Symptom::Finding(_) | Symptom::Verdict => true,
        };
        // A replica is none of the symptoms here, so a word about it excuses nothing.
        let text = text.replace("No proof was attempted for this replica", "");
        let admissions = ["No proof was", "no rerun", "Not every cause"];
        if admissions.iter().any(|words| text.contains(words)) {
            self.judgement.undecided.push(Undecided::AdmittedGap);
        } else if is_printed {
            self.object(SILENT, String::new());
        }
    }

    fn judge(&mut self, claims: &Claims) {
        let faults = self.table.steps_for(Purpose::Fault);
        let sets: Vec<&Steps> = claims.all.iter().filter_map(prevented_by).collect();
        let named: Steps = sets.iter().copied().flatten().copied().collect();
        let aside =
            if claims.sets_later_faults_aside { self.later_faults(claims, &sets) } else { Steps::new() };

        for claim in &claims.all {
            self.judge_claim(claim, &aside, sets.first().copied());
        }
        if sets.first().is_some_and(|lead| lead.last() != (&named - &claims.triggers).last()) {
            self.object(ORDER, String::new());
        }
        if !claims.triggers.is_disjoint(&faults) {
            self.object(TRIGGER, String::new());
        }
        self.judge_json(&named);

        let mut mentioned = named;
        for claim in &claims.all {
            if let Claim::PreventsByChance(steps) = claim {
                mentioned.extend(steps);
            }
        }
        if claims.all.contains(&Claim::Incomplete) {
            self.judgement.undecided.push(Undecided::AdmittedGap);
        } else {
            self.judge_completeness(&(&faults - &mentioned), &mentioned);
        }
    }

    /// The sentence does not say where the later faults begin. Any place after the named steps will do, if the symptom
    /// occurs before it and the named steps prevent that.
    fn later_faults(&mut self, claims: &Claims, sets: &[&Steps]) -> Steps {
        let faults = self.table.steps_for(Purpose::Fault);
        let last = sets.iter().filter_map(|steps| steps.last()).max().copied().unwrap_or_default();
        let mut candidates: Vec<Steps> =
            faults.range(last + 1..).map(|first| faults.range(first..).copied().collect()).collect();
        for claim in &claims.all {
            let Claim::HitsOthers(count) = claim else { continue };
            // The places that agree with the count come first.
            candidates.sort_by_cached_key(|later| {
                self.table.left(self.symptom, &(sets[0] | later)).is_ok_and(|left| left.others != *count)
            });
        }

        let mut persists = |steps: &Steps| self.table.left(self.symptom, steps).ok().map(|it| it.persists);
        let fits = candidates.iter().position(|later| {
            persists(later) != Some(false)
                && sets.iter().all(|steps| persists(&(*steps | later)) != Some(true))
        });
        fits.map(|position| candidates.swap_remove(position)).unwrap_or_default()
    }

    fn judge_claim(&mut self, claim: &Claim, aside: &Steps, lead: Option<&Steps>) {
        let faults = self.table.steps_for(Purpose::Fault);
        let kind = match claim {
            Claim::Prevents { steps, rest } | Claim::AlsoPrevents { steps, rest } => {
                self.require(PREVENTS, &(steps | aside), |left| agrees(left, *rest));
                for step in steps.iter().filter(|_| steps.len() > 1) {
                    self.require(NEEDLESS, &(&without(steps, *step) | aside), |left| left.persists);
                }
                if steps.len() == 1 { "a necessary step" } else { "a necessary set" }
            }
            Claim::PreventsByChance(steps) => {
                self.require(PREVENTS, steps, |left| !left.persists);
                "a step that matters by chance"
            }
            Claim::Enough(step) => {
                self.require(ENOUGH, &without(&faults, *step), |left| left.persists);
                "a fault that is enough"
            }
            Claim::NeedsNoFault { says_it_happens, found } => {
                let found = found.as_deref().unwrap_or_default();
                self.require(NO_FAULT, &faults, |left| left.persists && left.why.ends_with(found));
                if *says_it_happens && matches!(self.symptom, Symptom::Verdict) {
                    self.object(WORDING, String::new());
                }
                "no fault is needed"
            }
            Claim::Recurs(count) => {
                self.require(RECURS, &lead.cloned().unwrap_or_default(), |left| left.amount == *count);
                "a count with later faults"
            }
            Claim::HitsOthers(count) => {
                let deleted = &lead.cloned().unwrap_or_default() | aside;
                self.require(OTHERS, &deleted, |left| left.others == *count);
                "a count of other messages"
            }
            Claim::Incomplete => return,
        };
        self.judgement.checked.push(kind);
    }

    /// No step that the proof passes over may be necessary, and the faults that it mentions must do without the others.
    fn judge_completeness(&mut self, passed_over: &Steps, mentioned: &Steps) {
        let objections = self.judgement.objections.len();
        for step in passed_over {
            self.require(UNNAMED, &Steps::from([*step]), |left| left.persists);
        }
        if self.judgement.objections.len() == objections {
            self.require(UNNAMED_SET, passed_over, |left| left.persists);
        }

        // Any step can set off an outage. For other symptoms, proofs consider only faults.
        let Symptom::Outage(outage) = self.symptom else { return };
        for repair in &(&self.table.steps_for(Purpose::Repair) - mentioned) {
            // A run is the same up to the deleted step.
            if self.table.time_of(*repair) > number(&outage["to_seconds"]) {
                continue;
            }
            let deleted = Steps::from([*repair]);
            if mentioned.last().is_none_or(|last| last < repair) {
                self.require(UNNAMED, &deleted, |left| left.persists);
            } else if self.table.left(self.symptom, &deleted).is_ok_and(|left| !left.persists) {
                self.judgement.undecided.push(Undecided::RepairBeforeFault);
            }
        }
    }

    fn judge_json(&mut self, named: &Steps) {
        let proof = self.proof;
        let faults: Steps =
            list(&proof["faults"]).iter().map(|it| number(&it["step"]["index"]) as usize).collect();
        if faults != *named || proof["certainty"] != "proved" {
            self.object(JSON, format!("it has {faults:?}"));
        }

        // No file can ask for other latencies from a step on. An experiment that has ended early claims nothing.
        let is_comparable = |it: &&Value| it["other_latencies"].is_null() && !it["occurs"].is_null();
        for experiment in list(&proof["experiments"]).iter().filter(is_comparable) {
            let names = list(&experiment["without"]).iter();
            let deleted: Steps = names.map(|name| name.as_str().unwrap().parse().unwrap()).collect();
            self.require(EXPERIMENT, &deleted, |left| experiment["occurs"] == left.persists);
            self.judgement.checked.push("a listed experiment");
        }
    }
}

fn prevented_by(claim: &Claim) -> Option<&Steps> {
    match claim {
        Claim::Prevents { steps, .. } => Some(steps),
        _ => None,
    }
}

fn without(steps: &Steps, step: usize) -> Steps {
    steps - &Steps::from([step])
}

fn agrees(left: &Left, rest: Rest) -> bool {
    let is_near = |seconds: f64| (left.amount - seconds).abs() <= TOLERANCE;
    !left.persists
        && match rest {
            Rest::Nothing => is_near(0.0),
            Rest::Wait(seconds) => is_near(seconds) && !left.has_errors,
            Rest::Seconds(seconds) => is_near(seconds),
            Rest::Little => true,
        }
}
