//! Words the conclusion of a proof. The last necessary fault comes first, and the other steps follow as conditions.

use super::{ExperimentReport, Proof, ProofStep, ProofStepKind, ProvedSymptom, Seen, StepSet};
use crate::outage;
use crate::plain::counted;

impl Proof {
    /// Returns the result of the experiments as one paragraph.
    pub fn sentence(&self) -> String {
        let mut text = String::new();
        for sentence in self.sentences(true) {
            if !text.is_empty() {
                text.push_str(if text.ends_with('.') { " " } else { ". " });
            }
            text.push_str(&sentence);
        }
        text
    }

    /// Returns what the experiments have shown besides the necessary steps.
    pub fn caveats(&self) -> Vec<String> {
        self.sentences(false)
    }

    /// A sentence that ends with a step has no full stop, which could be taken for a part of a command. Only with
    /// `names_steps` are there sentences that name the necessary steps.
    fn sentences(&self, names_steps: bool) -> Vec<String> {
        let conclusion = self.conclusion();
        let mut sentences = Vec::new();
        match conclusion.needs.split_first() {
            None => sentences.extend(names_steps.then(|| self.without_any_fault())),
            Some((last, earlier)) => {
                let is_aside = self.needs_later_faults_aside(&conclusion.needs);
                sentences.extend(names_steps.then(|| self.lead(last, is_aside)));
                sentences.extend(self.sufficiency(last));
                sentences.extend(self.other_messages());
                sentences.extend(self.conditions(if names_steps { earlier } else { &[] }));
                sentences.extend(self.recurrence(last));

                // Alternatives have been tried only without the later faults.
                if is_aside || self.later_faults.is_empty() {
                    sentences.extend(conclusion.alternatives.iter().map(|it| self.alternative(it)));
                }
            }
        }

        if !conclusion.by_chance.is_empty() {
            let steps = self.list(&conclusion.by_chance);
            sentences.push(format!("Not a cause, and needed only for the exact timing of this run: {steps}"));
        }
        if !conclusion.untested.is_empty() {
            let others = counted(conclusion.untested.len() as u64, "other fault");
            sentences.push(format!("Reruns did not rule out {others}, which may be necessary too."));
        }
        sentences
    }

    fn without_any_fault(&self) -> String {
        let seen = self.occurs_with_only(&StepSet::new()).map(|experiment| &experiment.seen);
        match (&self.symptom, seen) {
            (_, Some(Seen::Failure(Some(found)))) => {
                format!(
                    "With this seed and no fault, the expectation is still unmet, but with another value: {found}"
                )
            }
            (ProvedSymptom::UnmetExpectation, Some(_)) => {
                "With this seed, the expectation is also unmet without any fault.".to_owned()
            }
            (ProvedSymptom::UnmetExpectation, None) => {
                "With this seed, the expectation is unmet without any fault.".to_owned()
            }
            (ProvedSymptom::NoRecovery, _) => {
                "With this seed, the cluster does not recover even without any fault.".to_owned()
            }
            _ => "With this seed, it happens without any fault.".to_owned(),
        }
    }

    fn lead(&self, need: &ExperimentReport, is_aside: bool) -> String {
        let effect = match (&self.symptom, &need.seen) {
            (ProvedSymptom::UnmetExpectation, _) => "the expectation holds".to_owned(),
            (ProvedSymptom::NoRecovery, _) => "the cluster recovers".to_owned(),
            (_, Seen::Shortened(seconds)) => format!("only {seconds:.1} s of it remain"),
            (_, Seen::OnlyWait(seconds)) => {
                format!("no message fails and only a wait of {seconds:.1} s remains")
            }
            _ => "it does not happen".to_owned(),
        };

        let steps = &need.without;
        let omission = match steps.len() {
            1 => format!("without {}", self.list(steps)),
            _ => format!("if all of these are left out: {}", self.list(steps)),
        };

        let aside = if is_aside { ", with all later faults left out" } else { "" };
        format!("Proved with this seed{aside}: {effect} {omission}")
    }

    /// Says so if each of several steps has caused the symptom as the only fault.
    fn sufficiency(&self, need: &ExperimentReport) -> Option<String> {
        let is_enough = |step: &usize| self.occurs_with_only(&StepSet::from([*step])).is_some();
        let symptom = match self.symptom {
            ProvedSymptom::Finding(_) | ProvedSymptom::BrokenInvariant => "the violation",
            ProvedSymptom::Outage => "the outage",
            ProvedSymptom::UnmetExpectation | ProvedSymptom::NoRecovery => "the failure",
        };
        (need.without.len() > 1 && need.without.iter().all(is_enough))
            .then(|| format!("Each of them alone causes {symptom}."))
    }

    /// Warns a user who repeats the experiment that its report has a finding of the same kind.
    fn other_messages(&self) -> Option<String> {
        let Seen::OtherMessages(count) = self.main_experiment()?.seen else { return None };
        Some(format!("In that rerun, it happens to {} instead.", counted(count, "other message")))
    }

    fn alternative(&self, experiment: &ExperimentReport) -> String {
        let effect = if experiment.seen == Seen::Gone { "works" } else { "helps" };
        format!("Leaving out all of these {effect} too: {}", self.list(&experiment.without))
    }

    /// Neighbouring steps that are each necessary share a sentence.
    fn conditions(&self, needs: &[&ExperimentReport]) -> Vec<String> {
        let opening = |need: &ExperimentReport| match (&self.symptom, &need.seen) {
            (ProvedSymptom::UnmetExpectation | ProvedSymptom::NoRecovery, _) => "The failure also needs",
            (_, Seen::Shortened(_)) if self.is_trigger(need) => "Most of it begins only with",
            (_, Seen::OnlyWait(_)) if self.is_trigger(need) => "Its errors begin only with",
            _ if self.is_trigger(need) => "It begins only with",
            (_, Seen::Shortened(_)) => "Most of it also needs",
            (_, Seen::OnlyWait(_)) => "Its errors also need",
            _ => "It also needs",
        };
        let are_alike = |one: &&ExperimentReport, next: &&ExperimentReport| {
            one.without.len() == 1 && next.without.len() == 1 && opening(one) == opening(next)
        };
        let sentence = |alike: &[&ExperimentReport]| {
            let steps: StepSet = alike.iter().flat_map(|need| &need.without).copied().collect();
            let quantifier = match (alike.len(), steps.len()) {
                (1, 1) => "",
                (1, _) => "at least one of these: ",
                _ => "each of these: ",
            };
            format!("{} {quantifier}{}", opening(alike[0]), self.list(&steps))
        };
        needs.chunk_by(are_alike).map(sentence).collect()
    }

    /// Says what a user finds who deletes only the steps of `need`.
    fn recurrence(&self, need: &ExperimentReport) -> Option<String> {
        let seen = &self.with_later_faults(&need.without)?.seen;
        if let (ProvedSymptom::BrokenInvariant, Seen::Finding(_)) = (&self.symptom, seen) {
            return Some("With the later faults, the invariant is still broken.".to_owned());
        }
        let (ProvedSymptom::Finding(subject), Seen::Finding(count)) = (&self.symptom, seen) else {
            return None;
        };
        Some(format!("With the later faults, it still happens {} on {subject}.", times(*count)))
    }

    fn list(&self, steps: &StepSet) -> String {
        let describe = |step: &usize| match &self.steps[step] {
            ProofStep { kind: ProofStepKind::Changes(changes), cause, .. } => {
                format!("the changes of {} ({changes})", outage::describe(cause))
            }
            step => outage::describe(&step.cause),
        };
        steps.iter().map(describe).collect::<Vec<_>>().join("; ")
    }

    /// Describes what an experiment has seen, in a few words.
    pub fn result(&self, experiment: &ExperimentReport) -> String {
        match &experiment.seen {
            Seen::Gone if self.symptom == ProvedSymptom::UnmetExpectation => "holds".to_owned(),
            Seen::Gone => "does not happen".to_owned(),
            Seen::Shortened(seconds) => format!("only {seconds:.1} s remain"),
            Seen::OnlyWait(seconds) => format!("only a wait of {seconds:.1} s remains"),
            Seen::Outage(seconds) => format!("happens, for {seconds:.1} s of its time"),
            Seen::Finding(count) => format!("happens {}", times(*count)),
            Seen::OtherMessages(count) => format!("happens only to {}", counted(*count, "other message")),
            Seen::Failure(Some(found)) => format!("is unmet, with {found}"),
            Seen::Failure(None) if self.symptom == ProvedSymptom::UnmetExpectation => "is unmet".to_owned(),
            Seen::Failure(None) => "happens".to_owned(),
            Seen::EndedEarly => "is unknown, because the run ends early".to_owned(),
        }
    }
}

fn times(count: u64) -> String {
    counted(count, "time")
}
