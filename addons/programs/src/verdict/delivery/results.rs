//! The results of a message in all places, compared with those that it needs.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use account::{InputOutcome, InputTimes, PlaceRole};
use checkers::history::Message;
use scenario::program::{Counts, Delivery, Sink};

use super::traces::Medium;
use super::{Judgement, Trace, Traces};
use crate::verdict::case::{Case, Explanation};
use crate::verdict::journal::{Answer, Stamp};
use crate::verdict::log::SendId;
use crate::verdict::needs::{meets, writes_results_of};

pub(in crate::verdict) struct Results<'a> {
    case: Case<'a>,
    pub(super) delivery: &'a Delivery,
    /// The sinks in their order, followed by the other topics that the program wrote to.
    pub(super) places: Vec<Place<'a>>,
}

pub(super) struct Place<'a> {
    pub name: String,
    pub role: PlaceRole,
    pub traces: Traces<'a, Message>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Complete,
    /// It lacks a result, and has a dead letter in the place with this index.
    DeadLetter(usize),
    /// It has no result and needs none.
    NotNeeded,
    Missing,
    /// It may have a result that the final read cannot show.
    Unknown,
}

/// The results of one message.
pub(super) struct Assessment {
    pub status: Status,
    /// The number of results beyond those in `allowed`.
    pub surplus: u64,
    /// For each place.
    pub traces: Vec<Trace>,
    /// The results in each sink, without evident repetitions.
    pub found: Counts,
    /// The alternative that `found` is closest to.
    pub needed: Counts,
    pub allowed: Counts,
}

impl Assessment {
    /// Returns the sinks that have too few results.
    pub fn lacking(&self) -> impl Iterator<Item = usize> + Clone {
        (0..self.needed.len()).filter(|sink| self.found[*sink] < self.needed[*sink])
    }

    /// Explains the sinks that have too many results, and returns the headline and explanation of one. It is exempt only
    /// if all are.
    pub fn worst_surplus(
        &self,
        explain: impl Fn(usize) -> (String, Explanation),
    ) -> Option<(String, Explanation)> {
        let exceeded = (0..self.allowed.len()).filter(|sink| self.traces[*sink].count > self.allowed[*sink]);
        exceeded.map(explain).min_by_key(|(_, explanation)| explanation.exemption.is_some())
    }

    pub fn has_any_result(&self) -> bool {
        self.found.iter().any(|count| *count > 0)
    }
}

impl Place<'_> {
    /// Returns a phrase such as "no row" or "2 records in invoices".
    pub fn amount(&self, count: u64) -> String {
        let (number, plural) = match count {
            0 => ("no".to_owned(), ""),
            1 => ("a".to_owned(), ""),
            _ => (count.to_string(), "s"),
        };
        let name = &self.name;
        match self.traces.medium {
            Medium::Record => format!("{number} record{plural} in {name}"),
            Medium::Line => format!("{number} printed line{plural}"),
            Medium::Row { is_only_command: true } => format!("{number} row{plural}"),
            Medium::Row { .. } => format!("{number} row{plural} from {name}"),
            Medium::Request => format!("{number} successful request{plural} to {name}"),
        }
    }
}

impl<'a> Results<'a> {
    /// Returns the sinks whose results are counted for each input.
    pub(super) fn counted(&self) -> impl Iterator<Item = &Place<'a>> + Clone {
        self.case.journal.needs.counted.iter().map(|sink| &self.places[*sink])
    }

    /// Compares the results of a message with its needs. Each of its `copies` may have results of its own.
    pub(super) fn assess(&self, message: Message, copies: u64) -> Assessment {
        let needs = &self.case.journal.needs;
        let alternatives = needs.of(self.case.names, message);
        let traces: Vec<Trace> = self.places.iter().map(|place| place.traces.of(&message)).collect();
        let sinks = self.delivery.to.len();
        let (mut found, mut allowed) = (vec![0; sinks], vec![u64::MAX; sinks]);
        for &sink in &needs.counted {
            found[sink] = match self.delivery.distinct.contains(&sink) {
                true => traces[sink].count - traces[sink].copies(),
                false => self.count_different(message, &traces[sink]),
            };
            if !self.delivery.expects_any {
                allowed[sink] = copies * alternatives.iter().map(|counts| counts[sink]).fold(1, u64::max);
            }
        }
        let distance = |needed: &&Counts| {
            let present: u64 = needed.iter().zip(&found).map(|(needed, found)| *needed.min(found)).sum();
            let is_tried =
                needed.iter().zip(&traces).any(|(needed, trace)| *needed > 0 && !trace.sends.is_empty());
            (!meets(&found, needed), Reverse(present), !is_tried, needed.iter().sum::<u64>())
        };
        let needed = alternatives.iter().min_by_key(distance).expect("there is an alternative").clone();
        let surplus =
            traces.iter().zip(&allowed).map(|(trace, allowed)| trace.count.saturating_sub(*allowed)).sum();
        let status = self.status(message, &traces, &found, &needed);
        Assessment { status, surplus, traces, found, needed, allowed }
    }

    fn status(&self, message: Message, traces: &[Trace], found: &[u64], needed: &[u64]) -> Status {
        let journal = self.case.journal;
        let dead_letters = || (0..traces.len()).filter(|at| self.places[*at].role == PlaceRole::DeadLetters);
        let is_met = meets(found, needed);
        let may_be_met =
            || (0..found.len()).all(|sink| found[sink] >= needed[sink] || traces[sink].is_uncertain);
        if is_met && found.iter().any(|count| *count > 0) {
            Status::Complete
        } else if let Some(place) = dead_letters().find(|at| traces[*at].count > 0) {
            Status::DeadLetter(place)
        } else if journal.needs.counted.is_empty() {
            // Only the final state is checked, and all that an input needs is to arrive.
            let has_arrived =
                journal.input.topics.is_empty() || journal.input.copies(message).next().is_some();
            if has_arrived { Status::Complete } else { Status::Missing }
        } else if is_met || self.delivery.expects_any {
            Status::NotNeeded
        } else if may_be_met() || dead_letters().any(|at| traces[at].is_uncertain) {
            Status::Unknown
        } else {
            Status::Missing
        }
    }

    /// Counts the results in one place, without those that a retry or a redelivery has evidently repeated.
    fn count_different(&self, message: Message, trace: &Trace) -> u64 {
        let case = &self.case;
        if trace.count < 2 || case.journal.needs.most < 2 {
            return trace.count;
        }
        let content =
            |id: SendId| (case.attempt(id).act.run, case.record(id).fingerprint, case.record(id).create_time);
        let is_retried = |id: SendId| {
            let (attempt, mut others) =
                (case.attempt(id), trace.results.iter().filter_map(|result| result.send));
            attempt.sequence.is_none()
                && others.any(|other| {
                    content(other) == content(id) && attempt.had_failed_before(case.attempt(other))
                })
        };
        let rest: Vec<_> =
            trace.results.iter().filter(|result| !result.send.is_some_and(is_retried)).collect();
        let by_run = rest.iter().filter_map(|result| Some((result.act?.run, result.fingerprint)));
        trace.count - (trace.results.len() - rest.len()) as u64 - case.journal.redelivered(message, by_run)
    }

    /// Returns the time from which a crash could not lose a message, and the kind of the result that came last. It is
    /// `None` if the program's own acts do not show it.
    pub fn secured_at(&self, message: Message) -> Option<(Stamp, Medium)> {
        let nth = |place: &Place<'_>, count: u64| {
            let trace = place.traces.of(&message);
            let acks =
                trace.sends.iter().map(|id| self.case.attempt(*id)).filter_map(|attempt| {
                    match attempt.answer {
                        Answer::Acked { at, .. } => Some(at),
                        _ => (attempt.acks == 0).then_some(attempt.act.at),
                    }
                });
            let lines =
                trace.results.iter().filter(|result| result.place.is_none()).filter_map(|line| line.at);
            let mut times: Vec<Stamp> = acks.chain(lines).collect();
            times.sort_unstable();
            Some((*times.get(count as usize - 1)?, trace.medium))
        };
        let completed = |needed: &Counts| {
            let sinks = self.places.iter().zip(needed).filter(|(_, count)| **count > 0);
            let times: Option<Vec<_>> = sinks.map(|(place, count)| nth(place, *count)).collect();
            times?.into_iter().max_by_key(|(at, _)| *at)
        };
        let handed_on = self
            .places
            .iter()
            .filter(|place| matches!(place.role, PlaceRole::DeadLetters | PlaceRole::Retries));
        let alternatives = self.case.journal.needs.of(self.case.names, message).iter().filter_map(completed);
        alternatives.chain(handed_on.filter_map(|place| nth(place, 1))).min_by_key(|(at, _)| *at)
    }
}

impl<'a> Case<'a> {
    /// Indexes the results of a program that has a delivery.
    pub(in crate::verdict) fn results(&self) -> Results<'a> {
        let delivery = self.journal.delivery.as_ref().expect("only a delivery has results");
        let records = |topic: &str| self.traces(topic, &|_, names| names.to_vec());
        let is_only_command = delivery.commands().count() == 1;
        let sinks = delivery.to.iter().enumerate().map(|(index, sink)| {
            let traces = match sink {
                Sink::Topic(topic) => records(topic),
                Sink::Stdout => self.line_traces(index, Medium::Line),
                Sink::Command(_) => self.line_traces(index, Medium::Row { is_only_command }),
                Sink::Requests(_) => self.line_traces(index, Medium::Request),
            };
            Place { name: delivery.place(index), role: PlaceRole::Results, traces }
        });
        let others = self.other_topics().into_iter().map(|topic| {
            // For outside clients these topics are not read, so their records cannot excuse a missing result.
            let role =
                if self.names.ids().is_some() { PlaceRole::Other } else { self.journal.role_of(topic) };
            Place { name: topic.to_owned(), role, traces: records(topic) }
        });
        Results { case: *self, delivery, places: sinks.chain(others).collect() }
    }

    /// Returns the topics outside `to` that the program wrote to, or that another one wrote to on its behalf.
    fn other_topics(&self) -> BTreeSet<&'a str> {
        let mut topics = BTreeSet::new();
        for (writer, journal) in self.journals.iter().enumerate() {
            // Whoever else writes an input topic is a source of inputs, and so may be an outside client itself.
            let may_feed = writer != self.index || self.names.ids().is_some();
            let written = journal.output.attempts.iter().map(|attempt| &attempt.partition.topic);
            let written = written.filter(|topic| !(may_feed && self.journal.input.topics.contains(topic)));
            topics.extend(
                written
                    .map(|topic| &**topic)
                    .filter(|topic| writes_results_of(self.journals, writer, self.index, topic)),
            );
        }
        topics.retain(|topic| !self.journal.is_result_topic(topic));
        topics
    }

    /// Adds one input to the counters of a judgement.
    pub(super) fn count(&self, judgement: &mut Judgement, results: &Results<'_>, assessment: &Assessment) {
        judgement.inputs += 1;
        judgement.duplicates += assessment.surplus;
        match assessment.status {
            Status::Complete => judgement.processed += 1,
            Status::DeadLetter(place) => {
                *judgement.dead_letters.entry(results.places[place].name.clone()).or_default() += 1
            }
            Status::NotNeeded => judgement.without_result += 1,
            Status::Missing | Status::Unknown => {}
        }
    }

    /// Returns the outcome of an input that was fetched and committed.
    pub(super) fn outcome(&self, results: &Results<'_>, message: Message, source: &str) -> InputOutcome {
        let traces = results.places.iter().map(|place| (&place.name, place.traces.of(&message)));
        let used: Vec<(&String, Trace)> = traces.filter(|(_, trace)| trace.count > 0).collect();
        let with_copies = used.iter().filter(|(_, trace)| trace.count > 1 && trace.copies() > 0);
        let contents = used.iter().filter(|(place, _)| results.counted().any(|it| it.name == **place));
        let contents = contents.map(|(place, trace)| {
            ((*place).clone(), self.shared.contents.of(trace.results.iter().map(|result| result.fingerprint)))
        });
        let made = used.iter().flat_map(|(_, trace)| &trace.results).filter_map(|result| result.at);
        let listed = self.journal.external.values().filter_map(|it| it.first_listed.get(&message));
        let request = self.journal.requests.all.get(&message);
        let times = InputTimes {
            sent_ms: request.map(|request| request.sent.at.millis()),
            fetched_ms: request.map(|request| request.sent.at.millis()),
            last_result_ms: made.chain(listed.copied()).max().map(Stamp::millis),
            committed_ms: request.map(|request| request.last_act().at.millis()),
        };

        InputOutcome {
            times,
            partition: None,
            contents: contents.filter(|(_, contents)| !contents.is_empty()).collect(),
            producer: self.names.producer(message).to_owned(),
            number: message.number,
            source: source.to_owned(),
            is_fetched: true,
            is_committed: true,
            readers: 1,
            equal_results: with_copies.map(|(place, _)| (*place).clone()).collect(),
            results: used.iter().map(|(place, trace)| ((*place).clone(), trace.count)).collect(),
        }
    }

    /// Returns a predicate such as "has a row but no record in invoices".
    pub(super) fn shortfall(&self, results: &Results<'_>, assessment: &Assessment) -> String {
        let (mut present, mut absent) = (Vec::new(), Vec::new());
        for (index, (place, trace)) in results.places.iter().zip(&assessment.traces).enumerate() {
            let is_counted = self.journal.needs.counted.contains(&index);
            if is_counted && !assessment.has_any_result() {
                absent.push(place.amount(0));
            } else if assessment.lacking().any(|sink| sink == index) {
                let (found, needed) = (assessment.found[index], place.amount(assessment.needed[index]));
                absent.push(match found {
                    0 => place.amount(0),
                    _ if trace.count > found => format!("only {found} of {needed}, apart from repetitions"),
                    _ => format!("only {found} of {needed}"),
                });
            } else if trace.count > 0 && (is_counted || place.role != PlaceRole::Results) {
                present.push(place.amount(trace.count));
            }
        }
        match (present.is_empty(), absent.is_empty()) {
            (_, true) => "has no result".to_owned(),
            (true, false) => format!("has {}", absent.join(" and ")),
            (false, false) => format!("has {} but {}", present.join(" and "), absent.join(" and ")),
        }
    }
}
