//! Words the cause and the fix of a finding, from what reruns have shown.

use super::{Finding, Fix};
use crate::proof::{ExperimentReport, ProofStep, ProofStepKind, Seen};
use crate::{Cause, Proof, RemedyReport, RunReport, plain};

/// The most steps that a cause names. It counts the others.
const MAX_NAMED_STEPS: usize = 4;
/// The longest text of a step that a cause quotes in full.
const MAX_STEP_CHARS: usize = 60;

impl Finding {
    /// Takes the cause from a proof. A finding without a line gets that of its last necessary step.
    pub(super) fn blamed(self, report: &RunReport, proof: Option<&Proof>) -> Finding {
        let Some(proof) = proof else { return self };
        let step = |fault: &Cause| Some((fault.step.as_ref()?.at_seconds, fault.text.clone()));
        let of_last_step = proof.last_steps().last().and_then(|cause| line_of(report, cause));

        Finding {
            cause: cause(proof),
            causing_steps: proof.faults.iter().filter_map(step).collect(),
            line: self.line.or(of_last_step),
            ..self
        }
    }
}

fn line_of(report: &RunReport, cause: &Cause) -> Option<usize> {
    let index = cause.step.as_ref()?.index;
    report.steps.iter().find(|step| step.index == index).map(|step| step.line).filter(|line| *line > 0)
}

/// Returns `None` for a run without any step that could be blamed.
fn cause(proof: &Proof) -> Option<String> {
    let mut needs = proof.conclusion().needs;
    if needs.is_empty() {
        let has_faults = !proof.experiments.is_empty();
        return has_faults.then(|| "none of the faults; it also happens without them".to_owned());
    }

    let need = match needs.len() {
        1 => "",
        2 => "; it needs both",
        _ => "; it needs each of them",
    };
    let rest = match needs[0].seen {
        Seen::Shortened(seconds) => format!("; otherwise {seconds:.1} s remain"),
        Seen::OnlyWait(seconds) => format!("; otherwise only a wait of {seconds:.1} s remains"),
        Seen::OtherMessages(count) => {
            format!("; otherwise it hits {}", plain::counted(count, "other message"))
        }
        _ => String::new(),
    };
    let aside = if proof.needs_later_faults_aside(&needs) { ", with the later faults left out" } else { "" };
    needs.sort_by_key(|need| need.without.first().copied());

    let named = needs.iter().map(|need| any_of(proof, need)).collect();
    Some(plain::list(&shortened(named)) + aside + need + &rest)
}

/// Names the steps of which a symptom needs at least one.
fn any_of(proof: &Proof, need: &ExperimentReport) -> String {
    let steps = shortened(need.without.iter().map(|step| describe(&proof.steps[step])).collect());
    match &steps[..] {
        [only] => only.clone(),
        _ => format!("at least one of {}", plain::list(&steps)),
    }
}

fn shortened(mut names: Vec<String>) -> Vec<String> {
    if names.len() > MAX_NAMED_STEPS {
        let omitted = names.split_off(MAX_NAMED_STEPS - 1).len();
        names.push(format!("{omitted} more steps"));
    }
    names
}

fn describe(step: &ProofStep) -> String {
    let place = step.cause.step.as_ref().expect("the cause of an executed step is that step");
    let when = format!("{} at {:.1} s", place.label, place.at_seconds);
    match &step.kind {
        ProofStepKind::Changes(changes) => format!("the changes of {when} ({changes})"),
        _ => format!("{when} ({})", shortened_step(&step.cause.text)),
    }
}

/// Keeps the first words of a long step, without the address that every command has.
fn shortened_step(text: &str) -> String {
    if text.chars().count() <= MAX_STEP_CHARS {
        return text.to_owned();
    }

    let mut words = Vec::from_iter(text.split(' '));
    if let Some(option) = words.iter().position(|word| *word == "--bootstrap-server") {
        words.drain(option..words.len().min(option + 2));
    }
    let fits = |count: &usize| words[..*count].join(" ").chars().count() <= MAX_STEP_CHARS;
    let count = (1..=words.len()).take_while(fits).last().unwrap_or(1);
    words[..count].join(" ") + if count < words.len() { " …" } else { "" }
}

/// Returns the fix of a violation, which is simply gone with it.
pub(super) fn fix_of_violation(remedy: &RemedyReport) -> Option<Fix> {
    let phrase = |setting: &String| match setting.split_once(": ") {
        Some(("cluster", change)) => change.to_owned(),
        Some((subject, change)) => format!("{change} for {subject}"),
        None => setting.clone(),
    };
    fix(plain::list(&Vec::from_iter(remedy.settings.iter().map(phrase))), remedy)
}

/// Returns the fix of an outage, whose text says how much of the outage remains.
pub(super) fn fix_of_outage(remedy: &RemedyReport) -> Option<Fix> {
    fix(remedy.text.clone(), remedy)
}

fn fix(change: String, remedy: &RemedyReport) -> Option<Fix> {
    let text = match &remedy.risk {
        Some(risk) => format!("{change}; then {risk}"),
        None => change,
    };
    (remedy.helps == Some(true)).then(|| Fix { text, command: remedy.command.clone() })
}
