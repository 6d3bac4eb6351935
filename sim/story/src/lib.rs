//! Writes the story of a run for its film: headlines, turning points and stops.
//!
//! They are derived here once, and stored in the film. The page looks them up; the SVG and the terminal call this crate.
//! Start reading at [`Story`].
//!
//! 1. [`run`] reconstructs the state over time from the film's [`Document`], so a film of an earlier build gets a story too.
//! 2. `headline` selects a [`Claim`] only where that state shows it. There is no fallback: what the film does not tell is
//!    not said. `text` words the claims.
//! 3. `failure` gives each finding its subject and its moment. A failed run opens at the first.
//! 4. `stored` writes the result.
//!
//! Apart from these, `news` says what has happened between two moments, for the course's narration.
//!
//! `sim/tests/claims` checks every claim against the nodes and clients of the run itself.

mod claim;
pub mod curve;
mod failure;
mod finding_text;
mod headline;
mod news;
mod outcome;
pub mod run;
pub mod spans;
mod stored;
mod subject;
mod text;
pub mod words;

use account::{Answer, RunReport};
use history::film::Film;
use history::film::document::FilmMetadata;
use history::film::format::Document;
pub use history::film::format::{FilmError, Link};
use scenario::Scenario;
use serde_json::Value;

pub use claim::Claim;
use failure::Failure;
pub use finding_text::{Mark, Row};
pub use headline::Headline;
use headline::{Narrator, Point};
pub use news::{Change, News, Progress, Rank, RankedChange, Statement, WaitReason};
pub use run::Reason;
use run::Run;
use spans::Micros;
pub use subject::Subject;

/// The statements about a run.
#[derive(Debug)]
pub struct Story {
    pub run: Run,
    failure: Option<Failure>,
}

/// A key that is derived from the rest of a film, and the function that writes its value.
type DerivedKey = (&'static str, fn(&Story) -> String);

const DERIVED_KEYS: [DerivedKey; 3] = [
    ("story", Story::to_json),
    ("replica_states", Story::replica_states_to_json),
    ("loss_times", Story::loss_times_to_json),
];

/// Writes a film with its story: one JSON object on one line.
pub fn film_to_json(film: &Film, metadata: &FilmMetadata<'_>) -> String {
    film_and_story(film, metadata).0
}

/// Like [`film_to_json`], but returns the story too.
pub fn film_and_story(film: &Film, metadata: &FilmMetadata<'_>) -> (String, Story) {
    let document = film.document(metadata);
    let mut text = document.to_json();
    let story = Story::of_own(document);

    for (key, value_of) in DERIVED_KEYS {
        insert(&mut text, key, &value_of(&story));
    }
    (text, story)
}

/// Adds to the text of an earlier build's film what that build has not derived.
pub fn add_to(mut film: String) -> Result<String, FilmError> {
    let document = Document::parse(&film)?;
    let present = [document.story, document.replica_states, document.loss_times];
    if present.iter().all(Option::is_some) {
        return Ok(film);
    }

    let story = Story::new(Run::read(document)?);
    for ((key, value_of), present) in DERIVED_KEYS.into_iter().zip(present) {
        if present.is_none() {
            insert(&mut film, key, &value_of(&story));
        }
    }
    Ok(film)
}

fn insert(film: &mut String, key: &str, value: &str) {
    // A film's last key is `complete`. One that a tool has rewritten gets the key at its end.
    let end = film.trim_end().len() - 1;
    let at = film[..end].strip_suffix(",\"complete\":true").map_or(end, str::len);
    film.insert_str(at, &format!(",\"{key}\":{value}"));
}

impl Story {
    /// `report_json` is the document of `run --json` for `report`.
    pub fn of(film: &Film, scenario: &Scenario, report: &RunReport, report_json: &Value) -> Story {
        Story::of_own(film.document(&FilmMetadata {
            program: "",
            scenario,
            text: "",
            set: &[],
            report,
            report_json,
        }))
    }

    fn of_own(document: Document) -> Story {
        Story::new(Run::read(document).expect("the tables of a recording are in range"))
    }

    fn new(run: Run) -> Story {
        let story = Story { run, failure: None };
        let failure = Failure::of(&story.run, &|| story.opening().map(|(subject, _)| subject));
        Story { failure, ..story }
    }

    pub fn read(document: &str) -> Result<Story, FilmError> {
        Ok(Story::new(Run::read(Document::parse(document)?)?))
    }

    /// Returns what has happened after `since` and up to `until` in a finished run. With a `since` of -1, that includes
    /// time 0. The reasons of waits are known at the time of a `show` step.
    pub fn news(&self, since: Micros, until: Micros) -> News {
        news::until(&self.run, &self.progress(since), until, None).0
    }

    /// Returns what the film of a run that goes on has beyond `reported`, and the progress that includes it.
    ///
    /// `target` is the process, or `rack:NAME`, on which the user has just acted. Its new status is no news.
    pub fn latest_news(&self, reported: &Progress, target: Option<&str>) -> (News, Progress) {
        news::until(&self.run, reported, self.run.end, target)
    }

    /// Returns the progress of having reported everything up to a time.
    pub fn progress(&self, until: Micros) -> Progress {
        news::progress(&self.run, until)
    }

    pub fn subjects(&self) -> Vec<Subject> {
        let partitions = || self.run.created_partitions();
        let transactions = partitions().filter(|partition| partition.transactions.is_some());
        let subjects = partitions().map(|partition| Subject::Isr(partition.index));
        subjects
            .chain(partitions().map(|partition| Subject::Logs(partition.index)))
            .chain(transactions.map(|partition| Subject::Transactions(partition.index)))
            .chain((0..self.run.quorums.len()).map(Subject::Quorum))
            .chain((0..self.run.groups.len()).map(Subject::Group))
            .chain((0..self.run.lanes.len()).map(Subject::Program))
            .collect()
    }

    /// Returns the subject's key in links, such as `isr:purchases-0`.
    pub fn key(&self, subject: Subject) -> String {
        match subject {
            Subject::Isr(_) => format!("isr:{}", self.name(subject)),
            Subject::Logs(_) => format!("logs:{}", self.name(subject)),
            Subject::Transactions(_) => format!("transactions:{}", self.name(subject)),
            Subject::Program(_) => format!("program:{}", self.name(subject)),
            Subject::Quorum(_) => format!("quorum:{}", self.name(subject)),
            Subject::Group(index) => format!("group:{}", self.run.groups[index].name),
        }
    }

    /// Returns `purchases-0`, `group billing` or `controllers`.
    pub fn name(&self, subject: Subject) -> String {
        match subject {
            Subject::Isr(index) | Subject::Logs(index) | Subject::Transactions(index) => {
                self.run.partitions[index].name.clone()
            }
            Subject::Program(index) => self.run.lanes[index].name.clone(),
            Subject::Quorum(index) => match &*self.run.quorums[index].cluster {
                "" => "controllers".to_owned(),
                cluster => format!("{cluster}/controllers"),
            },
            Subject::Group(index) => format!("group {}", self.run.groups[index].name),
        }
    }

    pub fn told(&self, subject: Subject) -> Told<'_> {
        let failure = self.failure.as_ref().filter(|failure| failure.subject == subject);
        Told { run: &self.run, subject, failure, narrator: headline::narrator(&self.run, subject) }
    }

    /// Returns the subject and the time that show the point of the run best.
    pub fn opening(&self) -> Option<(Subject, Micros)> {
        if let Some(failure) = &self.failure {
            return Some((failure.subject, failure.at));
        }
        // Of equal points, that of the busiest partition is shown, and then the first.
        let rank = |subject: &Subject| {
            let point = self.told(*subject).point().0;
            let messages = match subject {
                Subject::Isr(index) | Subject::Logs(index) if point != Point::Mirror => {
                    self.run.curve(self.run.partitions[*index].acknowledged).last().1
                }
                _ => 0,
            };
            std::cmp::Reverse((point, messages))
        };
        let best = self.subjects().into_iter().min_by_key(rank)?;
        Some((best, self.told(best).opening()))
    }

    /// Returns what was lost, refused, duplicated, repeated or missed in the whole run.
    pub fn outcome(&self) -> Vec<(Subject, Claim)> {
        outcome::outcome(&self.run)
    }

    /// Returns the outcome as sentences. A subject is named if there are several of its kind.
    fn outcome_sentences(&self) -> Vec<String> {
        let outcome = self.outcome();
        let sentence = |(subject, claim): &(Subject, Claim)| {
            let is_alike = |(_, other): &&(Subject, Claim)| {
                std::mem::discriminant(other) == std::mem::discriminant(claim)
            };
            let text = claim.text(&self.run, self.run.end);
            match subject {
                _ if outcome.iter().filter(is_alike).count() == 1 => text,
                Subject::Isr(index) => format!("{}: {text}", self.run.partitions[*index].topic_name),
                _ => format!("{}: {text}", self.name(*subject)),
            }
        };
        outcome.iter().map(sentence).collect()
    }

    /// Returns the point of the run for the terminal. A run without partitions has none.
    pub fn answer(&self) -> Option<Answer> {
        self.run.created_partitions().next()?;
        let (subject, at) = self.opening()?;
        let [summary, warning, detail] = self.told(subject).headline(at).texts(&self.run, at);
        Some(Answer {
            at_seconds: at as f64 / 1e6,
            subject: self.name(subject),
            headline: format!("{summary} {warning}").trim().to_owned(),
            detail,
            outcome: self.outcome_sentences(),
        })
    }
}

/// The statements about one subject.
pub struct Told<'a> {
    run: &'a Run,
    subject: Subject,
    /// The failure of the run, if it is about this subject.
    failure: Option<&'a Failure>,
    narrator: Box<dyn Narrator + 'a>,
}

impl Told<'_> {
    pub fn headline(&self, at: Micros) -> Headline {
        if let Some(Failure { at: from, headline: Some((headline, until)), .. }) = self.failure
            && (*from..*until).contains(&at)
        {
            return headline.clone();
        }
        let headline = self.narrator.headline(at);
        match self.run.failure.clone().filter(|_| at >= self.run.end) {
            Some(why) => Headline { detail: vec![Claim::RunFailed { why }], ..headline },
            None => headline,
        }
    }

    /// Returns each headline with the time from which it holds.
    pub fn headlines(&self) -> Vec<(Micros, Headline)> {
        let violations = self.run.violations.iter().map(|found| found.at);
        let times =
            [self.narrator.turns(), self.narrator.onsets(), self.narrator.changes(), vec![self.run.end]];
        let mut headlines: Vec<(Micros, Headline)> = Vec::new();
        let failure = self.failure.and_then(|it| Some([it.at, it.headline.as_ref()?.1]));
        for at in
            self.in_order(times.into_iter().flatten().chain(violations).chain(failure.into_iter().flatten()))
        {
            let headline = self.headline(at);
            if headlines.last().is_none_or(|(_, last)| *last != headline) {
                headlines.push((at, headline));
            }
        }
        headlines
    }

    /// Returns the times at which the picture changes its shape, and 0.
    pub fn turns(&self) -> Vec<Micros> {
        self.in_order(self.narrator.turns())
    }

    /// Returns the stops of the arrow keys. Of the steps of one change, only the last is a stop.
    pub fn stops(&self) -> Vec<Micros> {
        const ONE_CHANGE: Micros = 5_000;
        let times = self.in_order(self.narrator.turns().into_iter().chain(self.narrator.onsets()));
        // A program's steps matter however close they are.
        let is_lane = matches!(self.subject, Subject::Program(_));
        let lasts = times
            .chunk_by(|one, next| !is_lane && next - one < ONE_CHANGE)
            .map(|change| change[change.len() - 1]);
        let violations = self.run.violations.iter().map(|found| found.at);
        self.in_order(lasts.chain(violations).chain([self.opening(), self.run.end]))
    }

    /// Returns true if the time should get more room on the axis.
    pub fn is_abnormal(&self, at: Micros) -> bool {
        self.narrator.is_abnormal(at)
    }

    /// Returns the time at which the subject's picture opens: the failure of the run, or else its most important point.
    pub fn opening(&self) -> Micros {
        if let Some(failure) = self.failure {
            return failure.at;
        }
        let (point, at) = self.point();
        if self.run.failure.is_none() || point >= Point::ProgramFinding {
            return at.clamp(0, self.run.end);
        }
        self.run.violations.iter().find(|found| found.guaranteed).map_or(self.run.end, |found| found.at)
    }

    fn point(&self) -> (Point, Micros) {
        self.narrator.points().into_iter().max().unwrap_or((Point::Nothing, self.run.end))
    }

    /// Sorts the times that are within the run, and adds 0.
    fn in_order(&self, times: impl IntoIterator<Item = Micros>) -> Vec<Micros> {
        let mut times: Vec<Micros> =
            times.into_iter().chain([0]).filter(|at| (0..=self.run.end).contains(at)).collect();
        times.sort_unstable();
        times.dedup();
        times
    }
}
