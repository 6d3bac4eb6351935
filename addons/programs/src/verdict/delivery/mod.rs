//! Checks a program's guarantee: ties each result to the inputs that it names, and counts.

mod copies;
mod given_up;
mod loss;
mod missing;
mod order;
mod producer;
mod refetch;
mod repeated;
mod requests;
mod results;
mod setup;
mod share;
mod stall;
mod standstill;
mod state;
mod steps;
mod traces;
mod usual;

use std::collections::{BTreeMap, BTreeSet};

use account::{DeliveryReport, InputOutcome, InputTimes, Outcomes};
use checkers::history::Message;
use checkers::mistake::Mistake;
use checkers::{Checker, Detail, ExemptionKind};
use scenario::program::Delivery;
use wire::TopicPartition;
use world::time::WALL_EPOCH_MS;

use super::case::{Because, Case, ProgramFinding};
use super::catch_up::Ending;
use super::journal::{Act, Fetched, PartitionId};
use results::{Results, Status};
pub use traces::Medium;
use traces::{Outcome, Trace, Traces};
use usual::Received;

/// The outcome of the check of one guarantee.
#[derive(Clone, Debug, Default)]
pub struct Judgement {
    pub findings: Vec<ProgramFinding>,
    /// The reason why the guarantee could not be checked. Such a run does not pass.
    pub problem: Option<String>,
    /// The reason why the final state could not be compared. Such a run is undecided.
    pub uncompared_state: Option<String>,
    pub inputs: u64,
    /// The number of inputs that have all their results.
    pub processed: u64,
    /// The number of results beyond those that each input needs.
    pub duplicates: u64,
    /// The number of inputs that were left because the scenario had stopped or killed all instances.
    pub abandoned: u64,
    /// This and the following fields are those of [`DeliveryReport`].
    pub dead_letters: BTreeMap<String, u64>,
    pub without_result: u64,
    pub same_state: Option<bool>,
    pub outcomes: Outcomes,
}

impl Judgement {
    /// Returns the number of inputs that lack a result, as [`DeliveryReport::missing`] does.
    fn missing(&self) -> u64 {
        let dead_letters: u64 = self.dead_letters.values().sum();
        self.inputs.saturating_sub(self.processed + self.without_result + dead_letters)
    }

    pub fn report(&self, delivery: &Delivery) -> DeliveryReport {
        let Judgement { inputs, processed, duplicates, without_result, same_state, .. } = *self;
        DeliveryReport {
            guarantee: delivery.guarantee.name(),
            inputs,
            processed,
            duplicates,
            dead_letters: self.dead_letters.clone(),
            without_result,
            same_state,
            accepts_any: delivery.accepts_any(),
            outcomes: self.outcomes.clone(),
        }
    }
}

/// A message at its first place in the input topics.
#[derive(Clone, Debug)]
struct Input<'a> {
    message: Message,
    partition: TopicPartition,
    index: PartitionId,
    offset: i64,
    key: Option<&'a (u64, String)>,
    /// The number of times that the message is in the topic. Each copy may have a result.
    copies: usize,
    /// False if the delivery's `only` leaves the message out, or if it has left the topic before the program had to
    /// process it.
    needs_result: bool,
    /// The number of copies that each need a result of their own. It is 0 where equal ids are one message.
    distinct: u64,
    /// False if the report does not count the message: it is left out by `only`, or is from before the observation.
    is_counted: bool,
}

impl<'a> Case<'a> {
    /// Checks the guarantee. `ends` are the end offsets of the input partitions when the program was stopped.
    pub fn judge(
        &self,
        delivery: &Delivery,
        ending: Ending,
        ends: &BTreeMap<TopicPartition, i64>,
    ) -> Judgement {
        if let Some(problem) = self.unreadable(delivery) {
            return Judgement { problem: Some(problem), ..Judgement::default() };
        }
        let mut judgement = match delivery.from.is_empty() {
            true => self
                .judge_producer(delivery, delivery.result_topics().next().expect("a producer has a topic")),
            false => {
                let (inputs, results) = (self.inputs(ends), self.results());
                let mut judgement = match self.journal.callers().next() {
                    Some(_) => self.judge_requests(&results, ending),
                    None => self.judge_consumer(delivery, &inputs, &results, ending),
                };
                self.check_state(delivery, &inputs, &mut judgement);
                judgement.outcomes.places =
                    results.places.into_iter().map(|place| (place.name, place.role)).collect();
                judgement
            }
        };
        let stops = self.journal.runs.iter().filter_map(|run| run.asked_to_stop);
        judgement.outcomes.stopped_ms = stops.max().map(|at| at.millis());
        judgement.outcomes.share_groups = self.journal.share_groups.iter().map(ToString::to_string).collect();
        judgement.findings.iter_mut().for_each(|finding| self.allow_for_library(finding));
        judgement.findings.sort_by_key(|finding| (finding.violation.checker, finding.mistake()));
        judgement
    }

    fn judge_consumer(
        &self,
        delivery: &Delivery,
        inputs: &[Input<'a>],
        results: &Results<'_>,
        ending: Ending,
    ) -> Judgement {
        let mut judgement = self.count_inputs(inputs, results);
        if self.names.ids().is_none() {
            let counted = inputs.iter().filter(|input| input.is_counted);
            judgement.outcomes.inputs = counted.map(|input| self.input_outcome(input, results)).collect();
        }
        let pending = self.check_missing(inputs, results, ending, &mut judgement.findings);
        let mut aborted = BTreeSet::new();
        for place in results.counted() {
            self.check_copies(inputs, &place.traces, &mut judgement.findings);
            self.check_aborted(inputs, &place.traces, &mut aborted, &mut judgement.findings);
            if delivery.ordered {
                self.check_order(inputs, &place.traces, &mut judgement.findings);
            }
        }
        if self.journal.forbids_duplicates() {
            let rest = inputs.iter().filter(|input| !aborted.contains(&input.message));
            self.check_repeated(rest, results, &mut judgement);
        }
        if !delivery.fields.is_empty() || self.journal.overdue.is_some() {
            for input in inputs.iter().filter(|input| input.needs_result) {
                let assessment = &results.assess(input.message, 1);
                let handling = &|| self.input_handling(input, &assessment.traces, None);
                let arrival = self.fetches(input).first().copied();
                let received = Received { message: input.message, assessment, arrival, handling };
                self.check_usual(&received, results, &mut judgement.findings);
            }
        }
        self.check_backlog(&pending, results, ending, &mut judgement);
        judgement.findings.iter_mut().for_each(|finding| self.quote_own_input(finding));
        if let Some(problem) = self.wrong_setup(delivery, inputs, results, ending, &judgement) {
            (judgement.problem, judgement.findings) = (Some(problem), Vec::new());
        }
        judgement
    }

    /// Adds the message to a finding about an input that a program wrote, since no template shows what it contains.
    fn quote_own_input(&self, finding: &mut ProgramFinding) {
        let violation = &mut finding.violation;
        let Detail::Program { handling: Some(handling), summary, .. } = &mut violation.detail else { return };
        let origin = handling.offset.and_then(|at| self.placement.origin(self.log, &handling.partition, at));
        let Some(origin) = origin else { return };
        let Some(content) = self.shared.contents.own_input(self.record(origin).fingerprint) else { return };

        let writer = &self.journals[origin.journal].name;
        let extended = format!("{summary} This input was written by {writer}, with {content}.");
        violation.text = violation.text.replacen(summary.as_str(), &extended, 1);
        *summary = extended;
    }

    fn count_inputs(&self, inputs: &[Input<'_>], results: &Results<'_>) -> Judgement {
        let mut judgement = Judgement::default();
        for input in inputs {
            let assessment = results.assess(input.message, input.copies as u64);
            match input.distinct.max(input.is_counted.into()) {
                1 => self.count(&mut judgement, results, &assessment),
                // Only outside clients have several equal inputs, and they have one sink.
                count => {
                    judgement.inputs += count;
                    judgement.processed += assessment.found[0].min(count);
                    judgement.duplicates += assessment.surplus;
                }
            }
        }
        judgement
    }

    fn input_outcome(&self, input: &Input<'_>, results: &Results<'_>) -> InputOutcome {
        let readers: BTreeSet<_> = self.fetches(input).iter().map(|fetch| self.who(fetch.run)).collect();
        let outcome = self.outcome(results, input.message, &input.partition.topic);

        let created = self.log.get(&input.partition, input.offset).and_then(|record| record.create_time());
        let commits = &self.journal.input.partition(input.index).commits;
        let commit = commits.get(commits.partition_point(|commit| commit.offset <= input.offset));
        let times = InputTimes {
            sent_ms: created.and_then(|wall| u64::try_from(wall.saturating_sub(WALL_EPOCH_MS)).ok()),
            fetched_ms: self.fetches(input).first().map(|fetch| fetch.at.millis()),
            committed_ms: commit.map(|commit| commit.act.at.millis()),
            ..outcome.times
        };

        InputOutcome {
            times,
            readers: readers.len(),
            partition: Some(input.partition.partition),
            is_fetched: self.fetched(input).is_some(),
            is_committed: self.journal.committed(input.index) > Some(input.offset)
                || self.journal.is_settled(input.index, input.offset),
            ..outcome
        }
    }

    /// Returns every copy of every input, with `copies` still 1.
    fn input_records(&self) -> Vec<Input<'a>> {
        let has_deleted_result =
            |message| self.names.ids().is_some_and(|ids| ids.has_deleted_result(message));
        let records = || self.journal.input.topics.iter().flat_map(|topic| self.log.records(topic));
        let mut all = Vec::with_capacity(records().count());
        for (partition, offset, record) in records() {
            if self.journal.is_result_topic(&partition.topic) && self.is_own_record(partition, offset) {
                continue;
            }
            let index = self.journal.input.index_of(partition).expect("the topic is an input");
            let is_old = offset < self.cluster.observed_offsets(partition).start;
            for &message in record.identity() {
                let is_selected = !record.is_filtered_by(self.index) && !has_deleted_result(message);
                let is_fetched = || self.journal.input.fetched.contains_key(&(message, index, offset));
                let needs_result = is_selected && (!is_old || is_fetched());
                all.push(Input {
                    message,
                    partition: partition.clone(),
                    index,
                    offset,
                    key: record.ordering_key(),
                    copies: 1,
                    needs_result,
                    distinct: u64::from(is_selected && !is_old && self.names.is_distinct(partition, offset)),
                    is_counted: needs_result,
                });
            }
        }
        // Retention or compaction may have removed an input after the program had fetched it.
        for (&(message, index, offset), fetched) in &self.journal.input.fetched {
            let partition = self.journal.input.name_of(index);
            let is_removed = self.cluster.final_read(&partition).is_some_and(|read| offset < read.start)
                || self.log.get(&partition, offset).is_none() && self.cluster.may_compact(&partition.topic);
            // A copy that the cluster has lost may have a result as well.
            let is_lost = || self.cluster.loss(&partition, offset, fetched.acts[0].at.time).is_some();
            let is_present =
                self.log.get(&partition, offset).is_some_and(|record| record.identity().contains(&message));
            if !is_present && !fetched.dirty && (is_removed || is_lost()) {
                let (is_lost, is_counted) = (is_lost(), !fetched.is_filtered && !has_deleted_result(message));
                let mut input = Input {
                    message,
                    partition,
                    index,
                    offset,
                    key: None,
                    copies: 1,
                    needs_result: false,
                    distinct: 0,
                    is_counted,
                };
                let commit = self.commit_beyond(&input).filter(|_| !is_lost && is_counted);
                input.needs_result =
                    commit.is_some_and(|commit| fetched.acts.iter().any(|act| act.run == commit.act.run));
                all.push(input);
            }
        }
        all
    }

    /// Returns the inputs in the order of their partitions and offsets.
    fn inputs(&self, ends: &BTreeMap<TopicPartition, i64>) -> Vec<Input<'a>> {
        let mut inputs = self.input_records();
        let is_late = |input: &Input<'_>| ends.get(&input.partition).is_some_and(|end| input.offset >= *end);
        inputs.sort_unstable_by_key(|it| (it.message, is_late(it), it.index, it.offset));
        inputs.dedup_by(|copy, first| {
            if copy.message != first.message {
                return false;
            }
            first.copies += 1;
            if !is_late(copy) {
                first.distinct += copy.distinct;
                if copy.needs_result && !first.needs_result {
                    *first = Input { copies: first.copies, distinct: first.distinct, ..copy.clone() };
                }
            }
            true
        });
        inputs.retain(|input| !is_late(input));
        inputs.sort_unstable_by_key(|input| (input.index, input.offset, input.message));
        inputs
    }

    /// Returns the fetches of an input.
    fn fetches(&self, input: &Input<'_>) -> &'a [Act] {
        self.fetched(input).map_or(&[], |fetched| &fetched.acts)
    }

    fn fetched(&self, input: &Input<'_>) -> Option<&'a Fetched> {
        self.journal.input.fetched.get(&(input.message, input.index, input.offset))
    }

    /// Returns whether the latest reader of a partition is beyond an input that it never fetched. Such a program keeps
    /// its offsets elsewhere.
    fn has_begun_beyond(&self, input: &Input<'_>) -> bool {
        let index = input.index;
        let partition = self.journal.input.partition(index);
        partition.last_request.filter(|_| partition.commits.is_empty()).is_some_and(|Act { run, .. }| {
            self.journal.input.reach(run, index) > Some(input.offset)
                && self.fetches(input).iter().all(|fetch| fetch.run != run)
        })
    }

    /// Reports the inputs without a result that the program has left behind, and returns those that it has not reached.
    fn check_missing<'i>(
        &self,
        inputs: &'i [Input<'a>],
        results: &Results<'_>,
        ending: Ending,
        findings: &mut Vec<ProgramFinding>,
    ) -> Vec<&'i Input<'a>> {
        let mut pending = Vec::new();
        // A member of a group is given an uncommitted input again after a restart.
        let is_member = self.journal.runs.iter().any(|run| run.session_timeout.is_some());
        for inputs in inputs.chunk_by(|one, next| one.partition == next.partition) {
            let index = inputs[0].index;
            let (committed, partition) = (self.journal.committed(index), self.journal.input.partition(index));
            let last_processed = inputs
                .iter()
                .rfind(|input| results.assess(input.message, 1).status == Status::Complete)
                .map(|input| input.offset);
            for input in inputs.iter().filter(|input| input.needs_result) {
                let assessment = results.assess(input.message, 1);
                if assessment.status != Status::Missing {
                    continue;
                }
                let is_overtaken = last_processed > Some(input.offset);
                let is_left_behind = committed > Some(input.offset)
                    || self.is_acknowledged_for_good(input, ending)
                    || ending == Ending::CaughtUp
                    || self.jump_over(input).is_some()
                    || self.has_begun_beyond(input)
                    || is_overtaken
                        && matches!(ending, Ending::TimedOut { .. } | Ending::Ongoing)
                        && partition.commits.is_empty()
                        && !is_member;
                if !self.journal.forbids_loss() {
                    pending.extend((!is_left_behind && !is_overtaken).then_some(input));
                } else if is_left_behind {
                    self.report_loss(input, results, &assessment, findings);
                } else {
                    pending.push(input);
                }
            }
        }
        self.check_deleted(findings);
        pending
    }

    /// Reports the offsets that retention or a command deleted before the program fetched them.
    fn check_deleted(&self, findings: &mut Vec<ProgramFinding>) {
        let (name, input) = (&self.journal.name, &self.journal.input);
        if !self.journal.forbids_loss() {
            return;
        }
        for (index, (start, end)) in
            input.partitions.iter().filter_map(|(index, at)| Some((index, at.deleted?)))
        {
            let partition = input.name_of(*index);
            if end <= self.cluster.observed_offsets(&partition).start {
                continue;
            }
            let headline = format!(
                "Offsets {start} to {} of {partition} were deleted, and {name} had not fetched them.",
                end - 1
            );
            let evidence = format!("A Fetch response showed that {partition} starts at offset {end}.");
            let explanation = Mistake::Cluster
                .because(String::new())
                .allowed_by(Some(ExemptionKind::InputDeleted.because(evidence)));
            explanation.finding(Checker::MissingResult, self.subject(), &headline).add_to(findings);
        }
    }
}
