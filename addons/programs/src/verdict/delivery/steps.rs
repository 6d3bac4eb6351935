//! Collects the [`Handling`] of one message from a journal.

use checkers::handling::{Action, Handling};
use checkers::history::Message;
use scenario::program::Sink;
use wire::TopicPartition;

use super::results::Assessment;
use super::{Input, Trace};
use crate::verdict::case::Case;
use crate::verdict::journal::{Act, Answer, Commit, HttpRequest, Stamp};
use crate::verdict::log::{Fate, SendId, acked_offset};

type Step = (Act, Action);

/// A crash loop repeats its steps without end. This many of the first and of the last are kept.
const KEPT_AT_EACH_END: usize = 10;

impl Case<'_> {
    /// `extra` is a step that concerns another message.
    pub(super) fn input_handling(
        &self,
        input: &Input<'_>,
        traces: &[Trace],
        extra: Option<Step>,
    ) -> Handling {
        let mut steps = self.result_steps(traces);
        steps.extend(extra);
        steps.extend(self.fetches(input).iter().map(|act| (*act, Action::Fetched)));
        steps.extend(self.jump_over(input).map(|jump| (jump.act, Action::Skipped { to: jump.to })));
        let times = steps.iter().map(|(act, _)| act.at);
        let work = times.clone().min()..times.max();
        let owners = &self.journal.input.partition(input.index).owners;
        steps.extend(
            owners.iter().filter(|act| work.contains(&Some(act.at))).map(|act| (*act, Action::Assigned)),
        );
        match self.share_record(input) {
            Some(record) => steps.extend(self.acknowledgement_steps(record)),
            None => steps.extend(self.deciding_commits(input).map(|commit| self.commit_step(commit))),
        }
        Handling {
            offset: Some(input.offset),
            ..self.message_handling(input.message, input.partition.clone(), steps)
        }
    }

    pub(super) fn request_handling(
        &self,
        message: Message,
        request: &HttpRequest,
        assessment: &Assessment,
    ) -> Handling {
        let traces = &assessment.traces;
        let mut steps = self.result_steps(traces);
        steps.push((request.sent, Action::Requested));
        // The client may see a response only after the end of the run that gave it.
        let mut answered = request.last_act();
        answered.at = self.journal.runs[answered.run].end.map_or(answered.at, |end| end.at.min(answered.at));
        steps.extend(request.status().map(|status| (answered, Action::Answered { status })));
        let last_send = traces.iter().find_map(|trace| trace.sends.last().or(trace.relayed.last()));
        let topic = self.journal.sinks().iter().find_map(Sink::topic).unwrap_or_default();
        let partition =
            last_send.map_or_else(|| TopicPartition::new(topic, 0), |id| self.attempt(*id).partition.clone());
        let is_partial = assessment.has_any_result() && assessment.surplus == 0;
        Handling { is_partial, ..self.message_handling(message, partition, steps) }
    }

    fn result_steps(&self, traces: &[Trace]) -> Vec<Step> {
        let sends = traces.iter().flat_map(|trace| self.send_steps(&trace.sends));
        let lines = traces.iter().flat_map(|trace| &trace.results).filter(|result| result.place.is_none());
        sends.chain(lines.filter_map(|line| Some((line.act?, Action::Printed)))).collect()
    }

    /// Adds the steps of dependencies and stubs.
    fn message_handling(&self, message: Message, partition: TopicPartition, steps: Vec<Step>) -> Handling {
        let times = steps.iter().map(|(act, _)| act.at);
        let incidents = times.clone().min().map(|first| self.incidents(None, first, times.max()));
        let mut handling = self.handling(partition, steps);
        for incident in incidents.unwrap_or_default() {
            let action = Action::Dependency { fault: incident.fault };
            handling.steps.push((incident.from.time, incident.dependency.clone(), action));
        }
        for (index, sink) in self.journal.sinks().iter().enumerate() {
            let (Sink::Requests(stub), Some(requests)) = (sink, self.journal.lines(index)) else { continue };
            let requests = requests.of(message).1.iter().take(KEPT_AT_EACH_END);
            handling
                .steps
                .extend(requests.map(|request| (request.at.time, stub.as_str().into(), Action::Called)));
        }
        handling.steps.sort_by_key(|(at, ..)| *at);
        Handling { message: Some(self.names.name(message)), ..handling }
    }

    /// Returns the handling of a record of a program without inputs. `stated` is its id, and the line with it.
    pub(super) fn record_handling(
        &self,
        topic: &str,
        sends: &[SendId],
        stated: Option<(&str, Act)>,
    ) -> Handling {
        let mut steps = self.send_steps(sends);
        steps.extend(stated.map(|(_, act)| (act, Action::Stated)));
        let partition = sends.last().map_or(0, |id| self.attempt(*id).partition.partition);
        Handling {
            message: stated.map(|(id, _)| id.to_owned()),
            ..self.handling(TopicPartition::new(topic, partition), steps)
        }
    }

    /// Adds the ends of the runs that took part, and sorts the steps.
    fn handling(&self, partition: TopicPartition, mut steps: Vec<Step>) -> Handling {
        let last = steps.iter().map(|(act, _)| act.at).max();
        for (id, run) in self.journal.runs.iter().enumerate() {
            let own = steps.iter().map(|(act, _)| *act).filter(|act| act.run == id).max_by_key(|act| act.at);
            let Some((own, end)) = own.zip(run.end) else { continue };
            // Every program is stopped at the end of a run. That matters only if it interrupts the work.
            let is_final = self.journal.stopped_at.is_some_and(|at| at < end.at);
            if is_final && last < self.journal.stopped_at && !self.is_unanswered_at_end(own, &steps) {
                continue;
            }
            steps.extend(run.asked_to_stop.map(|at| (Act { run: id, at }, Action::AskedToStop)));
            let action = end.exit_code.map_or(Action::Killed, |code| Action::Exited { code });
            steps.push((Act { run: id, at: end.at }, action));
        }
        steps.sort_by_key(|(act, _)| act.at);
        steps.dedup();
        if steps.len() > 2 * KEPT_AT_EACH_END {
            steps.drain(KEPT_AT_EACH_END..steps.len() - KEPT_AT_EACH_END);
        }
        let named = |(act, action): Step| (act.at.time, self.journal.runs[act.run].process.clone(), action);
        Handling {
            message: None,
            partition,
            offset: None,
            is_partial: false,
            steps: steps.into_iter().map(named).collect(),
        }
    }

    /// Returns whether a run ended soon after its `last` step, and the message never had a result.
    fn is_unanswered_at_end(&self, last: Act, steps: &[Step]) -> bool {
        let is_result = |(_, action): &Step| matches!(action, Action::Acknowledged { .. } | Action::Printed);
        self.end_soon_after(last).is_some() && !steps.iter().any(is_result)
    }

    fn send_steps(&self, sends: &[SendId]) -> Vec<Step> {
        let is_failure = |id: &SendId| {
            !self.attempt(*id).answer.is_acked() && !matches!(self.placement.fate(*id), Fate::Found(_))
        };
        let is_retry = |one: &SendId, next: &SendId| {
            is_failure(one) && self.attempt(*one).act.run == self.attempt(*next).act.run
        };
        let mut kept: Vec<SendId> =
            sends.chunk_by(is_retry).flat_map(|all| [all[0], all[all.len() - 1]]).collect();
        kept.dedup();
        kept.into_iter().flat_map(|id| self.attempt_steps(id)).collect()
    }

    fn attempt_steps(&self, id: SendId) -> Vec<Step> {
        let attempt = self.attempt(id);
        let step = |at: Stamp, action: Action| (Act { at, ..attempt.act }, action);
        let mut steps = vec![(attempt.act, Action::Sent { acks: attempt.acks })];
        match attempt.answer {
            Answer::None => {}
            Answer::Error { at, error } => {
                steps.push(step(at, Action::Refused { error: error.name().to_owned() }))
            }
            Answer::Acked { at, .. } => {
                let action = Action::Acknowledged {
                    topic: attempt.partition.topic.to_string(),
                    partition: attempt.partition.partition,
                    offset: acked_offset(id, attempt).unwrap_or(-1),
                    lost: self.gone(&[id]).is_some() && self.appended_instead(id).is_none(),
                };
                steps.push(step(at, action));
            }
        }
        if let Some(transaction) = attempt.transaction.map(|index| &self.journal.output.transactions[index]) {
            let committed =
                transaction.committed_at.or(transaction.decided.filter(|_| transaction.is_committed()));
            steps.extend(committed.map(|at| step(at, Action::TransactionCommitted)));
            let aborted = transaction.abort_requested.filter(|_| committed.is_none());
            steps.extend(aborted.map(|at| step(at, Action::TransactionAborted)));
        }
        steps
    }

    /// Returns the commit that passed an input for good, and those that explain why it was fetched again.
    fn deciding_commits(&self, input: &Input<'_>) -> impl Iterator<Item = &Commit> {
        let commits = &self.journal.input.partition(input.index).commits;
        let mut deciding = Vec::from_iter(self.commit_beyond(input));
        for pair in self.fetches(input).windows(2) {
            let mut between =
                commits.iter().filter(|commit| (pair[0].at..pair[1].at).contains(&commit.act.at));
            let beyond = between.clone().find(|commit| commit.offset > input.offset);
            let last = between.rfind(|commit| self.journal.is_effective(commit));
            let is_deciding = |last: &&Commit| match beyond {
                Some(beyond) => beyond.act.at < last.act.at,
                None => last.offset == input.offset,
            };
            deciding.extend(beyond.into_iter().chain(last.filter(is_deciding)));
        }
        deciding.into_iter()
    }

    fn commit_step(&self, commit: &Commit) -> Step {
        let offset = commit.offset;
        let action = match commit.answer {
            _ if self.journal.is_effective(commit) => Action::Committed { offset },
            Answer::Error { error, .. } => {
                Action::CommitFailed { offset, error: Some(error.name().to_owned()) }
            }
            _ => Action::CommitFailed { offset, error: None },
        };
        (commit.act, action)
    }
}
