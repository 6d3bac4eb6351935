//! Reports an input that lacks a result: says where it is, and follows it to the place in which it was lost.

use account::PlaceRole;
use checkers::Checker;
use checkers::ProgramDiagnosis;
use checkers::handling::Handling;
use checkers::history::Message;
use checkers::mistake::Mistake;

use super::results::{Assessment, Place, Results, Status};
use super::traces::Medium;
use super::{Input, Trace};
use crate::verdict::case::{Because, Case, Explanation, ProgramFinding};
use crate::verdict::journal::Act;
use crate::verdict::log::Fate;

/// The number of a topic's first inputs that show what the program uses the topic for.
const SAMPLED_INPUTS: usize = 16;

/// The place that lacks a result for an input.
pub(super) struct Gap<'r> {
    /// An index into the places.
    pub index: usize,
    pub place: &'r Place<'r>,
    /// It has only the sends that left no result.
    pub trace: Trace,
    /// Whether another sink has a result.
    pub is_partial: bool,
}

impl<'a> Case<'a> {
    pub(super) fn report_loss(
        &self,
        input: &Input<'_>,
        results: &Results<'_>,
        assessment: &Assessment,
        findings: &mut Vec<ProgramFinding>,
    ) {
        let (name, gap) = (self.names.format(input.message), self.gap(results, assessment));
        let is_nowhere = assessment.traces.iter().all(|trace| trace.count == 0);
        let is_sent = !gap.trace.sends.is_empty() || !gap.trace.relayed.is_empty();
        // A program with a database may have done a part of its work there.
        let is_all_visible = self.journal.external.is_empty() && !self.journal.uses_programs;
        let mut diagnosis = None;
        let mut headline = match (is_nowhere && gap.place.role == PlaceRole::Results, is_sent) {
            (true, true) => format!("The result for {name} is lost."),
            (true, false) if is_all_visible && gap.trace.medium.is_own_act() => {
                diagnosis = Some(ProgramDiagnosis::NeverProcessed);
                format!("{name} was never processed.")
            }
            _ => format!("{name} {}.", self.shortfall(results, assessment)),
        };
        if is_sent && !(is_nowhere && gap.place.role == PlaceRole::Results) {
            headline += &format!(" A record for {} is lost.", gap.place.name);
        }
        let explanation = (self.explain_relayed(input, &gap))
            .or_else(|| self.explain_retried(results, assessment, &gap))
            .unwrap_or_else(|| self.adapt_to_share_group(input, self.explain_missing(input, &gap)))
            .diagnosed(diagnosis);
        let explanation = self.with_parking(explanation, results, assessment);
        let explanation = self.with_hung_call(explanation);
        explanation.finding(Checker::MissingResult, self.subject(), &headline).add_with(findings, &|| {
            Handling { is_partial: !is_nowhere, ..self.input_handling(input, &assessment.traces, None) }
        });
    }

    /// Returns the place to which a send has failed, or else the first sink that lacks a result.
    pub(super) fn gap<'r>(&self, results: &'r Results<'_>, assessment: &Assessment) -> Gap<'r> {
        let gap_in = |index: usize| {
            let mut trace = assessment.traces[index].clone();
            for sends in [&mut trace.sends, &mut trace.relayed] {
                sends.retain(|id| {
                    let is_written =
                        trace.results.iter().any(|result| result.fingerprint == self.record(*id).fingerprint);
                    !is_written && self.placement.fate(*id) == Fate::Absent
                });
            }
            let is_partial =
                assessment.found.iter().enumerate().any(|(sink, count)| sink != index && *count > 0);
            Gap { index, place: &results.places[index], trace, is_partial }
        };
        let is_detour = |at: &usize| {
            matches!(results.places[*at].role, PlaceRole::DeadLetters | PlaceRole::Retries)
                && assessment.traces[*at].count == 0
        };
        let mut gaps = assessment.lacking().chain((0..results.places.len()).filter(is_detour)).map(gap_in);
        let failed = gaps.find(|gap| !gap.trace.sends.is_empty() || !gap.trace.relayed.is_empty());
        failed.unwrap_or_else(|| gap_in(assessment.lacking().next().unwrap_or(0)))
    }

    /// Explains the last of the sends in a trace, none of which left a record. Any program may have made them.
    pub(super) fn explain_last_send(&self, trace: &Trace) -> Option<Explanation> {
        let mut sends = if trace.sends.is_empty() { trace.relayed.clone() } else { trace.sends.clone() };
        let last = *sends.last()?;
        sends.retain(|id| id.journal == last.journal);
        let writer = Case { index: last.journal, journal: &self.journals[last.journal], ..*self };
        let explanation = match writer.gone(&sends) {
            Some(gone) => writer.explain_gone(gone, "it"),
            None => writer.explain_failed_send(self.attempt(last), None),
        };
        // A finding charges its mistake to the program with the delivery.
        let is_of_other = last.journal != self.index && explanation.mistake != Mistake::Cluster;
        Some(if is_of_other { Explanation { mistake: Mistake::Unknown, ..explanation } } else { explanation })
    }

    /// Adds to an explanation that the program has written the input to an undeclared topic in place of its result. The
    /// frames cannot show whether anything will ever read that topic, so the input still lacks its result.
    pub(super) fn with_parking(
        &self,
        mut loss: Explanation,
        results: &Results<'_>,
        assessment: &Assessment,
    ) -> Explanation {
        let Some((topic, sent)) = self.parking(results, assessment) else { return loss };

        loss.facts += &format!(
            " {} wrote the input to {topic} at {}. If that topic is for inputs that the program gives up, declare it \
             with `highwater test --dead-letters {topic}`, or in dead_letters of the delivery.",
            self.who(sent.run),
            self.time(sent.at)
        );
        if loss.mistake == Mistake::FailureIgnored {
            loss.mistake = Mistake::Parked;
        }
        loss
    }

    /// Returns the undeclared topic in which an input is parked, and the request that wrote it there.
    fn parking<'r>(&self, results: &'r Results<'_>, assessment: &Assessment) -> Option<(&'r str, Act)> {
        // An audit log or a changelog also has the inputs that went well, and explains no loss. A few parked inputs
        // may have got their results after a redelivery.
        let is_for_failures = |topic: &str| {
            let Some(written) = self.journal.output.durable.get(topic) else { return false };
            let sample = || written.messages().take(SAMPLED_INPUTS);
            let complete = sample().filter(|it| results.assess(*it, 1).status == Status::Complete);
            2 * complete.count() < sample().count()
        };
        let (place, trace) = results.places.iter().zip(&assessment.traces).find(|(place, trace)| {
            place.role == PlaceRole::Other && trace.count > 0 && is_for_failures(&place.name)
        })?;

        let sent = trace.results.iter().rev().find_map(|record| record.act)?;
        Some((place.name.as_str(), sent))
    }

    /// Explains a gap in a topic that only another program writes, such as the relay of an outbox. A commit before
    /// such a result is no mistake.
    fn explain_relayed(&self, input: &Input<'_>, gap: &Gap<'_>) -> Option<Explanation> {
        if gap.trace.sends.is_empty() && !gap.trace.relayed.is_empty() {
            return self.explain_last_send(&gap.trace);
        }
        let relay = &self.journals[gap.place.traces.relay?].name;
        let fetch = *self.fetches(input).last()?;
        let commit = self.commit_beyond(input).filter(|commit| commit.act.run == fetch.run);
        let committed =
            commit.map_or_else(String::new, |commit| format!(", and {}", self.committed(input, commit)));
        let end = self.end_soon_after(fetch).filter(|end| Some(end.at) < self.journal.stopped_at);
        let ended = end.map_or_else(String::new, |end| format!(" It {}.", self.ended(end)));
        let incidents = self.incident_facts("Then", &self.incidents(Some(fetch.run), fetch.at, None));
        Some(Mistake::Unknown.because(format!(
            "{} fetched it at {}{committed}.{ended} {relay}, which writes to {}, never sent the missing record.{incidents}",
            self.who(fetch.run),
            self.time(fetch.at),
            gap.place.name
        )))
    }

    /// Explains an input that the program has passed on to a topic that it consumes. Its commit was then no mistake.
    fn explain_retried(
        &self,
        results: &Results<'_>,
        assessment: &Assessment,
        gap: &Gap<'_>,
    ) -> Option<Explanation> {
        let places = results.places.iter().zip(&assessment.traces);
        let retries = places
            .filter(|(place, _)| place.role == PlaceRole::Retries)
            .flat_map(|(_, trace)| &trace.results);
        let last = retries.max_by_key(|record| record.at)?;
        if let Some(explanation) = self.explain_last_send(&gap.trace) {
            return Some(explanation);
        }
        let (sent, (partition, offset)) = last.act.zip(last.place.as_ref())?;
        let mut reads = self.journal.reads.all.iter().filter(|read| read.partition == *partition);
        let read =
            reads.find(|read| read.records.binary_search_by_key(offset, |record| record.offset).is_ok());
        let fetched = match read.map(|read| read.exchange.answered) {
            Some(fetch) => {
                let end =
                    self.journal.runs[fetch.run].end.filter(|end| Some(end.at) < self.journal.stopped_at);
                let ended = end.map_or_else(String::new, |end| format!(", and {}", self.ended(end)));
                format!(
                    "{} first fetched that record at {}{ended}.",
                    self.who(fetch.run),
                    self.time(fetch.at)
                )
            }
            None => format!("{} consumes that topic, but never fetched that record.", self.journal.name),
        };
        Some(Mistake::Unknown.because(format!(
            "{} wrote it to offset {offset} of {partition} at {}. {fetched}",
            self.who(sent.run),
            self.time(sent.at)
        )))
    }

    /// Returns a sentence about the last request for an input that a stub has refused, after a space.
    pub(super) fn refusal(&self, message: Message, gap: &Gap<'_>) -> Option<String> {
        let stub = self.journal.external.get(&gap.index).filter(|_| gap.trace.medium == Medium::Request)?;
        let (at, status) = stub.refused.get(&message)?;
        Some(format!(
            " {} answered a request for it with the status {status} at {}.",
            gap.place.name,
            self.time(*at)
        ))
    }
}
