//! All evidence about one program at the end of a run, and the phrases that explanations are made of.

use std::sync::Arc;

use checkers::ProgramDiagnosis;
use checkers::evidence::Exemption;
use checkers::evidence::terms::Acknowledgement;
use checkers::handling::Handling;
use checkers::mistake::Mistake;
use checkers::suite::{Checkers, Finding};
use checkers::{Checker, Detail, Observation, Subject, Violation};
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::journal::{Act, Attempt, End, Journal, RunId, SentRecord, Shared, Stamp};
use super::log::{FinalLog, Placement, SendId, sends};
use super::names::MessageNames;

/// The end of a process explains a missing result only if it comes this soon after the last step of the work on it.
const SOON: Nanos = Nanos::from_millis(10_000);
/// The exit code of a process that SIGTERM has ended.
const TERMINATED: i32 = 128 + 15;

#[derive(Clone, Copy)]
pub struct Case<'a> {
    pub journals: &'a [Journal],
    /// The index of `journal` in `journals`.
    pub index: usize,
    pub journal: &'a Journal,
    pub names: &'a MessageNames,
    pub shared: &'a Shared,
    pub log: &'a FinalLog,
    pub placement: &'a Placement,
    pub cluster: &'a Checkers,
}

/// The cause of a finding about one message.
#[derive(Clone, Debug)]
pub struct Explanation {
    pub mistake: Mistake,
    /// Sentences that state only what the journal shows.
    pub facts: String,
    pub diagnoses: Vec<ProgramDiagnosis>,
    pub exemption: Option<Exemption>,
    pub clue: Clue,
}

/// Locates the events behind a finding. Real nodes cannot repeat a run to record them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Clue {
    /// This record is no longer in the log.
    Gone(Acknowledgement),
    /// A process sent a batch at both times.
    Retried {
        process: Arc<str>,
        broker: i32,
        first: SimTime,
        again: SimTime,
    },
    None,
}

/// Begins an explanation with its mistake.
pub(super) trait Because {
    fn because(self, facts: String) -> Explanation;
}

impl Because for Mistake {
    fn because(self, facts: String) -> Explanation {
        Explanation { mistake: self, facts, diagnoses: Vec::new(), exemption: None, clue: Clue::None }
    }
}

impl Explanation {
    pub(crate) fn allowed_by(self, exemption: Option<Exemption>) -> Explanation {
        Explanation { exemption, ..self }
    }

    pub(crate) fn diagnosed(mut self, diagnoses: impl IntoIterator<Item = ProgramDiagnosis>) -> Explanation {
        self.diagnoses.extend(diagnoses);
        self
    }

    /// Returns the finding whose first sentence is `headline`.
    pub fn finding(self, checker: Checker, subject: Subject, headline: &str) -> ProgramFinding {
        let summary = format!("{headline} {}", self.facts).trim_end().to_owned();
        let text =
            self.mistake.advice().map_or_else(|| summary.clone(), |advice| format!("{summary} {advice}"));
        let violation = Observation::new(checker, text)
            .with(Detail::Program {
                mistake: self.mistake,
                diagnoses: self.diagnoses.into(),
                summary,
                handling: None,
            })
            .on(subject);
        ProgramFinding { violation, exemption: self.exemption, count: 1, clue: self.clue }
    }
}

/// The occurrences of one violation with one cause. The texts are those of the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramFinding {
    pub violation: Violation,
    pub exemption: Option<Exemption>,
    pub count: u64,
    pub clue: Clue,
}

impl ProgramFinding {
    /// Returns the finding for `count` equal crashes of a program that must not crash.
    pub fn crash(program: &str, headline: &str, count: u32) -> ProgramFinding {
        let subject = Subject::Program(program.to_owned());
        let finding = Mistake::Unknown.because(String::new()).finding(Checker::Crash, subject, headline);
        ProgramFinding { count: count.into(), ..finding }
    }

    /// Takes the warning of a shared id out of a program's report, and returns it as a finding.
    pub fn take_shared_id(program: &str, report: &mut account::ProgramReport) -> Option<ProgramFinding> {
        let position = report.warnings.iter().position(|it| it.name == Checker::SharedId.name())?;
        let text = report.warnings.remove(position).text;
        let subject = Subject::Program(program.to_owned());
        Some(Mistake::Unknown.because(String::new()).finding(Checker::SharedId, subject, &text))
    }

    /// Returns it as a finding of a run that ends at this time.
    pub fn found_at(self, at: SimTime) -> Finding {
        Finding::new(self.violation, self.exemption, at, self.count)
    }

    pub fn mistake(&self) -> Mistake {
        match self.violation.detail {
            Detail::Program { mistake, .. } => mistake,
            _ => Mistake::Unknown,
        }
    }

    /// Returns whether both have the same checker, subject and cause.
    pub(super) fn is_like(&self, other: &ProgramFinding) -> bool {
        let kind =
            |f: &ProgramFinding| (f.violation.checker, f.mistake(), f.exemption.as_ref().map(|e| e.kind));
        kind(other) == kind(self) && other.violation.subject == self.violation.subject
    }

    /// Like [`ProgramFinding::add_to`]. Only the first of its kind needs a `handling`, which scans the journal.
    pub(super) fn add_with(mut self, findings: &mut Vec<ProgramFinding>, handling: &dyn Fn() -> Handling) {
        let is_first = !findings.iter().any(|other| other.is_like(&self));
        if let Detail::Program { handling: own, .. } = &mut self.violation.detail {
            *own = is_first.then(|| Box::new(handling()));
        }
        self.add_to(findings);
    }

    /// Adds this finding to a list, or to the count of its like.
    pub(crate) fn add_to(self, findings: &mut Vec<ProgramFinding>) {
        match findings.iter_mut().find(|other| other.is_like(&self)) {
            Some(known) => known.count += self.count,
            None => findings.push(self),
        }
    }
}

impl<'a> Case<'a> {
    pub fn subject(&self) -> Subject {
        Subject::Program(self.journal.name.clone())
    }

    pub fn sends(&self) -> impl Iterator<Item = (SendId, &'a Attempt, &'a SentRecord)> + Clone + use<'a> {
        sends(self.index, self.journal)
    }

    pub fn attempt(&self, id: SendId) -> &'a Attempt {
        &self.journals[id.journal].output.attempts[id.attempt]
    }

    pub fn record(&self, id: SendId) -> &'a SentRecord {
        &self.attempt(id).records[id.record]
    }

    /// Returns a time as reports write it.
    pub fn time(&self, at: Stamp) -> String {
        self.cluster.format_time(at.time)
    }

    /// Returns the name of a run's instance.
    pub fn who(&self, run: RunId) -> &'a str {
        &self.journal.runs[run].process
    }

    /// Returns a phrase such as "its library, sarama v1.46.2", for the end of a sentence.
    pub fn library(&self, run: RunId) -> String {
        library_phrase(self.journal.runs[run].libraries.iter())
    }

    /// Adds to the advice of a finding that the library may be at fault, if the frames cannot tell.
    pub(super) fn allow_for_library(&self, finding: &mut ProgramFinding) {
        if let Some(condition) = finding.mistake().library_is_suspect_if(finding.violation.checker) {
            let library = library_phrase(self.journal.libraries().into_iter());
            finding.violation.text += &format!(" If {condition}, the cause may be {library}.");
        }
    }

    /// Returns the end of a run if it came soon after `act`.
    pub(crate) fn end_soon_after(&self, act: Act) -> Option<End> {
        self.journal.runs[act.run].end.filter(|end| end.at.time <= act.at.time + SOON)
    }

    /// Returns a predicate such as "was killed at 6.116 s".
    pub fn ended(&self, end: End) -> String {
        let at = self.time(end.at);
        match end.exit_code {
            None => format!("was killed at {at}"),
            Some(0) => format!("exited at {at}"),
            Some(TERMINATED) => format!("was ended by SIGTERM at {at}"),
            Some(code) => format!("exited with code {code} at {at}"),
        }
    }

    /// Returns a sentence with the last line on a run's standard error, after a space, or an empty string.
    pub(crate) fn last_error_line(&self, run: RunId) -> String {
        let line = self.journal.runs[run].last_error_line.as_ref();
        line.map_or_else(String::new, |(_, line)| {
            format!(" The last line on its standard error was \"{line}\".")
        })
    }
}

pub fn subject(partition: &TopicPartition) -> Subject {
    Subject::Partition(partition.topic.to_string(), partition.partition)
}

fn library_phrase<'a>(libraries: impl Iterator<Item = &'a String>) -> String {
    match Vec::from_iter(libraries.map(String::as_str))[..] {
        [] => "its Kafka library".to_owned(),
        [only] => format!("its library, {only}"),
        ref all => format!("one of its libraries, {}", all.join(" or ")),
    }
}

/// Returns "once", "twice" or "3 times".
pub fn times(count: u64) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{count} times"),
    }
}
