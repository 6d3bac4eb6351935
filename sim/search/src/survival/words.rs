//! The sentences of a finding, in the block that every output shows.

use std::collections::BTreeSet;

use account::plain::counted;
use account::{Fix, Severity, Verdict, invariant_title};
use checkers::Checker;

use super::findings::{CountedHarm, CounterExample, Finding};
use crate::plans::{FaultPlan, Harm, Impact, PlanResult, Source, Subject, Weight};
use crate::sweep::explanation;

/// The most subjects, faults and edits that a sentence names.
const MAX_NAMED: usize = 3;

/// Joins the first few items, and counts the rest.
pub(super) fn some(items: &[String], separator: &str) -> String {
    let (named, rest) = items.split_at(items.len().min(MAX_NAMED));
    let more = if rest.is_empty() { String::new() } else { format!(", and {} more", rest.len()) };
    named.join(separator) + &more
}

/// Says what happens to a subject, to follow its name.
fn effect(subject: &Subject, harm: &Harm, impact: &Impact) -> String {
    let text = match (harm, subject) {
        (Harm::Loss, Subject::Cluster) => "loses data",
        (Harm::Loss, _) => "loses acknowledged messages",
        (Harm::Missed, _) => "misses messages",
        (Harm::Duplicate, _) => "gets messages twice",
        (Harm::Message(name), _) if name == Checker::NonmonotonicSend.name() => "gets messages out of order",
        (Harm::Message(name), _) if name == Checker::AbortedRead.name() => "has aborted messages processed",
        (Harm::Message(name) | Harm::Check(name), _) => return format!("fails a check ({name})"),
        (Harm::Invariant(name), _) => return format!("breaks {}", invariant_title(name, 0)),
        (Harm::NeverWorks, _) => "does not work",
        (Harm::NoRecovery, _) => "does not recover",
        (Harm::Stop, Subject::Cluster) => "has no active controller until the repair",
        (Harm::Stop, Subject::Topic(_)) => "is down until the repair",
        (Harm::Stop, _) => "can be without its coordinator until the repair",
        (Harm::FailedSends, _) => return format!("fails {}", counted(impact.rejected, "send")),
        (Harm::Outage, _) => return format!("is down for {:.1} s", impact.down_seconds),
    };
    text.to_owned()
}

fn when(plan: &FaultPlan) -> String {
    match (plan.aims().next(), plan.faults) {
        (_, 0) => "without any fault".to_owned(),
        (Some(aim), 1) => format!("when {}", aim.phrases(false)[1]),
        (_, faults) => format!("after {}", counted(faults.into(), "fault")),
    }
}

/// Returns a sentence for each subject that a plan has harmed.
pub fn claims_of(result: &PlanResult) -> Vec<String> {
    let of_subject = |(subject, impact): (&Subject, &Impact)| {
        let damage = impact.damages.iter().find(|damage| damage.weight != Weight::Allowed)?;
        Some(format!("{subject} {} {}", effect(subject, &damage.harm, impact), when(&result.plan)))
    };
    result.impacts.iter().filter_map(of_subject).collect()
}

impl CountedHarm {
    /// With `is_new`, the sentence says that it was not so before.
    pub(super) fn claim(&self, is_new: bool) -> String {
        let subject = &self.key.subject;
        let effect = effect(subject, self.harm(), self.example.impact());
        let effect = match effect.split_once(' ') {
            Some((verb @ ("is" | "can"), rest)) if is_new => format!("{verb} now {rest}"),
            _ if is_new => format!("now {effect}"),
            _ => effect,
        };
        format!("{subject} {effect} {}", when(&self.example.tried.entry.plan))
    }
}

impl CounterExample {
    /// Returns the finding of its run that is about its harm.
    fn event(&self) -> Option<account::Finding> {
        let report = self.report.as_ref()?;
        let is_own = |subject: &str| match &self.harm.example.simulated {
            Subject::Topic(name) => subject.rsplit_once('-').is_some_and(|(topic, _)| topic == name),
            Subject::Group(name) => subject.ends_with(name.as_str()),
            _ => true,
        };
        match self.harm.harm() {
            Harm::Invariant(name) => explanation::of_invariant(report, name),
            Harm::Check(name) => explanation::of_violation(report, |it| it.name == *name)
                .or_else(|| report.findings().into_iter().find(|it| it.problem.is_some())),
            harm => explanation::of_violation(report, |it| {
                Some(it.name.as_str()) == harm.checker() && is_own(&it.subject)
            }),
        }
    }
}

impl Finding {
    /// Returns the weakness, or else the gravest effect.
    pub fn name(&self) -> String {
        self.title.clone().unwrap_or_else(|| self.gravest().claim(false))
    }

    /// Returns true if only reruns of its counter-example can find a cause and a fix.
    pub fn needs_reruns(&self) -> bool {
        !self.is_fixed()
            && self.changed.is_empty()
            && self.gravest().harm().question() != crate::plans::Question::Outage
    }

    /// Returns true if the remedy was tried, and has left no harm.
    pub(super) fn is_fixed(&self) -> bool {
        self.after.as_ref().is_some_and(|impact| impact.damages.is_empty())
    }

    /// Returns the finding as a block, and the file of its line unless that is the scenario.
    pub fn block(&self, source: &Source, is_new: bool) -> (account::Finding, Option<String>) {
        let gravest = self.examples.first().map_or(self.gravest(), |example| &example.harm);
        let event = self.examples.first().and_then(CounterExample::event);
        let mut block = account::Finding {
            severity: match self.verdict() {
                Verdict::Pass => Severity::Allowed,
                Verdict::Undecided => Severity::Undecided,
                _ => Severity::Error,
            },
            rule: event.as_ref().map_or_else(
                || gravest.harm().checker().unwrap_or(account::OUTAGE).to_owned(),
                |it| it.rule.clone(),
            ),
            claim: gravest.claim(is_new),
            what: self.what(gravest, event.as_ref(), source),
            ..account::Finding::default()
        };
        // The lines of a counter-example are not those of the user's file.
        let run = &gravest.example.tried.summary;
        let invariant = run.invariants.iter().find(|it| *gravest.harm() == Harm::Invariant(it.name.clone()));
        block.line = invariant
            .map(|it| it.line)
            .or(source.has_own_steps.then_some(run.source_line))
            .map(|line| line.max(1));

        if let Some(event) = event.filter(|_| self.needs_reruns()) {
            (block.cause, block.fix) = (event.cause, event.fix);
            block.help = event.help.filter(|_| block.severity != Severity::Allowed);
        }
        self.add_fix(&mut block);

        let of_change = self.changed.iter().find_map(|(_, origin)| origin.as_ref());
        let place = of_change.map(|it| (&it.file, Some(it.line), &it.key, &it.value));
        let place = place
            .or_else(|| self.edits.first().map(|it| (&it.file, it.lines.first().copied(), &it.key, &it.old)));
        let Some((file, line, key, value)) = place else { return (block, None) };
        block.line = line.filter(|line| *line > 0).or(Some(1));
        block.check =
            value.as_ref().map(|value| source.scenario.secrets.hide(&format!("{key}: {value}")).into_owned());
        (block, Some(file.clone()))
    }

    fn what(&self, gravest: &CountedHarm, event: Option<&account::Finding>, source: &Source) -> String {
        let (subject, impact) = (&gravest.key.subject, gravest.example.impact());
        let reason = impact.failure.iter().chain(&impact.unavailable).chain(&impact.cause).next();
        let mut sentences = match event {
            Some(event) if impact.failure.is_none() || gravest.harm().checker().is_none() => {
                vec![event.claim.clone(), event.what.clone()]
            }
            _ => Vec::from_iter(reason.cloned()),
        };

        if let Some(default) =
            source.default_topic.as_ref().filter(|it| *subject == Subject::Topic(it.topic.name.clone()))
        {
            let creation = match default.is_auto_created {
                true => "a client creates by using it (auto.create.topics.enable)",
                false => "is created with the controllers' defaults",
            };
            sentences.push(format!("It stands for any topic that {creation}"));
        }
        if *subject != gravest.example.simulated {
            sentences.push(format!("This was measured on {}, which is equal", gravest.example.simulated));
        }
        if gravest.key.damage.weight == Weight::Unmet && gravest.verdict == Verdict::Undecided {
            sentences.push(
                "The earlier version fails there too, but that hides what follows. Mend or remove it"
                    .to_owned(),
            );
        }
        if self.examples.first().is_some_and(|example| !example.is_confirmed) {
            sentences
                .push("The plan does this on the reduced cluster, and did not on the whole file".to_owned());
        }

        let mut seen = BTreeSet::from([(subject, gravest.harm())]);
        let others = self.all_harms().filter(|it| seen.insert((&it.key.subject, it.harm())));
        let others = Vec::from_iter(others.map(|it| it.claim(false)));
        sentences.extend((!others.is_empty()).then(|| format!("Also, {}", some(&others, "; "))));

        let sentences = sentences.iter().filter(|sentence| !sentence.is_empty());
        Vec::from_iter(sentences.map(|sentence| format!("{}.", sentence.trim_end_matches('.')))).join(" ")
    }

    /// A weakness is a cause only if the search has found no such harm without it.
    fn add_fix(&self, block: &mut account::Finding) {
        let changed = Vec::from_iter(self.changed.iter().map(|(text, _)| text.clone()));
        if !changed.is_empty() {
            block.cause = Some(some(&changed, "; "));
            block.fix = Some(Fix { text: "undo that change".to_owned(), command: None });
        }

        let (Some(title), Some(remedy)) = (&self.title, &self.remedy) else { return };
        let edits = Vec::from_iter(self.edits.iter().map(ToString::to_string));
        let edits = (!edits.is_empty()).then(|| some(&edits, "; "));
        let risk = self.risk.as_ref().map_or(String::new(), |risk| format!("; {risk}"));
        if self.is_fixed() {
            block.cause.get_or_insert_with(|| title.clone());
            block.fix = Some(Fix { text: format!("{remedy}{risk}"), command: None });
            // The line above the block shows a single edit.
            block.help = edits.filter(|_| {
                self.edits.len() > 1
                    || self.edits[0].lines.len() > 1
                    || self.edits[0].old.is_none()
                    || !changed.is_empty() && self.changed.len() > 1
            });
        } else if block.fix.is_none() {
            let result = match self.after.as_ref().and_then(|left| Some((left, left.damages.first()?))) {
                Some((left, damage)) => format!(
                    "is not enough: something still {}",
                    effect(&Subject::Topic(String::new()), &damage.harm, left)
                ),
                None => "was not tried".to_owned(),
            };
            let edits = edits.map_or(String::new(), |it| format!(" ({it})"));
            block.help = Some(format!("{title}; {remedy} {result}{edits}"));
        }
    }
}
