//! The keys `story`, `replica_states` and `loss_times` of a film. `page/src/film/story.ts` describes them.

use std::collections::BTreeMap;

use history::film::format::{Fact, Kind};
use serde::Serialize;

use crate::claim::Claim;
use crate::curve::Count;
use crate::finding_text::Mark;
use crate::run::{Lane, Owner, Partition};
use crate::spans::Micros;
use crate::text::Part;
use crate::{Story, Subject, failure};

#[derive(Serialize)]
struct Stored {
    /// An index into `subjects`.
    opening: Option<usize>,
    subjects: Vec<StoredSubject>,
    /// One for each of the film's findings.
    places: Vec<Place>,
    claims: Vec<StoredClaim>,
    curves: BTreeMap<usize, StoredCurve>,
    outcome: Vec<String>,
    notes: Vec<Note>,
}

#[derive(Serialize)]
struct Place {
    at: Micros,
    /// The key of the subject that shows the finding.
    subject: Option<String>,
}

#[derive(Serialize)]
struct StoredSubject {
    key: String,
    opening: Micros,
    turns: Vec<Micros>,
    stops: Vec<Micros>,
    /// The times at which the state becomes abnormal and normal, alternately.
    abnormal: Vec<Micros>,
    headlines: Vec<StoredHeadline>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lag: Option<Count>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    owners: Vec<Row>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lane: Option<StoredLane>,
}

#[derive(Serialize)]
struct StoredLane {
    name: String,
    partition: usize,
    message: Option<String>,
    input: Option<(usize, i64)>,
    harm: String,
    explanation: String,
    proof: Option<String>,
    marks: Vec<Mark>,
}

impl StoredLane {
    fn of(lane: &Lane) -> StoredLane {
        let Lane { name, partition, message, input, violation, .. } = lane.clone();
        // The headline has the advice.
        let facts = lane.mistake.advice().and_then(|advice| violation.explanation.strip_suffix(advice));
        let explanation = facts.unwrap_or(&violation.explanation).trim_end().to_owned();
        let proof = violation.proof["text"].as_str().map(str::to_owned);
        StoredLane {
            name,
            partition,
            message,
            input,
            harm: lane.harm(),
            explanation,
            proof,
            marks: lane.marks(),
        }
    }
}

#[derive(Serialize)]
struct StoredHeadline {
    from: Micros,
    summary: Vec<usize>,
    warning: Vec<usize>,
    detail: Vec<usize>,
}

#[derive(Serialize)]
struct StoredClaim {
    #[serde(flatten)]
    claim: Claim,
    text: Vec<Part>,
}

/// Delta-encoded, as a table is.
#[derive(Serialize)]
struct StoredCurve {
    at: Vec<i64>,
    value: Vec<i64>,
}

#[derive(Serialize)]
struct Row {
    partition: usize,
    spans: Vec<OwnerSpan>,
}

#[derive(Serialize)]
struct OwnerSpan {
    from: Micros,
    #[serde(flatten)]
    owner: Owner,
}

#[derive(Serialize)]
struct Note {
    fact: usize,
    from: Micros,
    /// The time of the next action or change, after which the note describes the past.
    until: Option<Micros>,
}

/// Stores each claim once, and of each curve the parts that are used.
#[derive(Default)]
struct Tables {
    claims: Vec<StoredClaim>,
    claim_indexes: BTreeMap<String, usize>,
    used: BTreeMap<usize, Vec<(Micros, Micros)>>,
}

impl Tables {
    fn claim(&mut self, claim: &Claim, during: (Micros, Micros)) -> usize {
        let key = serde_json::to_string(claim).expect("a claim has only string keys");
        let index = *self.claim_indexes.entry(key).or_insert_with(|| {
            self.claims.push(StoredClaim { claim: claim.clone(), text: claim.parts() });
            self.claims.len() - 1
        });
        for part in &self.claims[index].text {
            if let Part::Number { curve, .. } = part {
                self.used.entry(*curve).or_default().push(during);
            }
        }
        index
    }
}

impl Story {
    /// Returns the value of the key `replica_states`: for each partition and each of its brokers, every state with its start.
    pub(crate) fn replica_states_to_json(&self) -> String {
        let of_partition = |partition: &Partition| {
            let of_broker = |broker: &i32| {
                let spans = self.run.replica_states(partition, *broker).into_iter();
                (*broker, Vec::from_iter(spans.map(|span| (span.from, span.value.status, span.value.role()))))
            };
            BTreeMap::from_iter(partition.brokers.iter().map(of_broker))
        };
        let states = Vec::from_iter(self.run.partitions.iter().map(of_partition));
        serde_json::to_string(&states).expect("the keys are integers")
    }

    /// Returns the value of the key `loss_times`, which is delta-encoded as a column is.
    pub(crate) fn loss_times_to_json(&self) -> String {
        let times = self.run.loss_times.values();
        let differences =
            times.clone().zip([&0].into_iter().chain(times)).map(|(at, previous)| at - previous);
        serde_json::to_string(&Vec::from_iter(differences)).expect("a list has no keys")
    }

    /// Returns the value of the key `story`.
    pub(crate) fn to_json(&self) -> String {
        let mut tables = Tables::default();
        let subjects = self.subjects();
        let stored = Stored {
            opening: self
                .opening()
                .and_then(|(best, _)| subjects.iter().position(|subject| *subject == best)),
            subjects: subjects.iter().map(|subject| self.store(*subject, &mut tables)).collect(),
            places: (0..self.run.findings.len()).map(|finding| self.place(finding)).collect(),
            curves: tables
                .used
                .into_iter()
                .map(|(curve, used)| (curve, self.store_curve(curve, used)))
                .collect(),
            claims: tables.claims,
            outcome: self.outcome_sentences(),
            notes: self.notes(),
        };
        serde_json::to_string(&stored).expect("all keys of a story are strings or integers")
    }

    fn place(&self, finding: usize) -> Place {
        let (at, subject) = failure::place(&self.run, finding);
        Place { at, subject: subject.map(|subject| self.key(subject)) }
    }

    fn store(&self, subject: Subject, tables: &mut Tables) -> StoredSubject {
        let told = self.told(subject);
        let changes = told.headlines();
        let ends = changes.iter().skip(1).map(|(at, _)| *at).chain([Micros::MAX]);
        let headlines = changes.iter().zip(ends).map(|((from, headline), to)| {
            let mut store =
                |claims: &[Claim]| claims.iter().map(|claim| tables.claim(claim, (*from, to))).collect();
            StoredHeadline {
                from: *from,
                summary: store(&headline.summary),
                warning: store(&headline.warning),
                detail: store(&headline.detail),
            }
        });
        let headlines = headlines.collect();
        let (turns, mut abnormal) = (told.turns(), Vec::new());
        for at in &turns {
            if told.is_abnormal(*at) != (abnormal.len() % 2 == 1) {
                abnormal.push(*at);
            }
        }
        let group = if let Subject::Group(index) = subject { Some(&self.run.groups[index]) } else { None };
        let owners = group.iter().flat_map(|group| &group.rows).map(|(partition, spans)| Row {
            partition: *partition,
            spans: spans
                .iter()
                .map(|span| OwnerSpan { from: span.from, owner: span.value.clone() })
                .collect(),
        });
        let lag = group.filter(|group| !group.lags.is_empty()).map(|group| group.lag);
        if let Some(lag) = lag {
            tables.used.entry(lag.curve).or_default().push((0, Micros::MAX));
        }
        let (key, opening, stops) = (self.key(subject), told.opening(), told.stops());
        StoredSubject {
            key,
            opening,
            turns,
            stops,
            abnormal,
            headlines,
            lag,
            owners: owners.collect(),
            lane: match subject {
                Subject::Program(index) => Some(StoredLane::of(&self.run.lanes[index])),
                _ => None,
            },
        }
    }

    fn store_curve(&self, curve: usize, mut used: Vec<(Micros, Micros)>) -> StoredCurve {
        used.sort_unstable();
        let (mut stored, mut last, mut covered) =
            (StoredCurve { at: Vec::new(), value: Vec::new() }, (0, 0), 0);
        for (from, to) in used {
            for point in self.run.curve(Count { curve }).during(from.max(covered), to) {
                if stored.at.is_empty() || point.0 > last.0 {
                    stored.at.push(point.0 - last.0);
                    stored.value.push(point.1 - last.1);
                    last = *point;
                }
            }
            covered = covered.max(to);
        }
        stored
    }

    /// The note of a command or an expectation describes its result, so it applies only from the step's end.
    fn notes(&self) -> Vec<Note> {
        /// The direct effects of a step follow within this time.
        const AT_ONCE: Micros = 50_000;
        let facts = &self.run.facts;
        let notes = facts.iter().enumerate().filter(|(_, fact)| matches!(fact.kind, Kind::Note));
        let note = |(index, note): (usize, &Fact)| {
            let next = facts[index..].iter().find(|fact| match &fact.kind {
                Kind::Step { verb } => !matches!(&**verb, "wait" | "expect" | "command" | "type"),
                Kind::Partition { .. } | Kind::Left { .. } | Kind::Assigned { .. } | Kind::Elected { .. } => {
                    fact.at > note.at + AT_ONCE
                }
                _ => false,
            });
            Note { fact: index, from: note.at, until: next.map(|fact| fact.at) }
        };
        notes.map(note).collect()
    }
}
