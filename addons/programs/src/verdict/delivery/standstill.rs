//! States the last requests of an instance that has stalled, and whether they point to its library.

use checkers::ProgramDiagnosis;
use checkers::mistake::Mistake;
use wire::sans_io::Nanos;
use wire::{ApiKey, TopicPartition};
use world::SimTime;

use super::Input;
use crate::verdict::case::{Because, Case, Explanation};
use crate::verdict::concerns::Concern;
use crate::verdict::journal::{Act, LastRequest, RequestEnd, RunId, quotation};

/// No library waits this long between two attempts while the cluster is healthy.
const MAX_BACKOFF: Nanos = Nanos::from_secs(15);
/// A line this soon after a failure may be the library's log of it. A later one may report that it has given up.
const LOG_DELAY: Nanos = Nanos::from_secs(1);

type Last<'a> = (&'a Concern, &'a LastRequest);

impl<'a> Case<'a> {
    /// Explains why a run has not processed an input. `until` is the end of the wait with a healthy cluster, if any.
    pub(super) fn explain_standstill(
        &self,
        run: RunId,
        input: &Input<'_>,
        until: Option<SimTime>,
    ) -> Explanation {
        let requests = self.telling_requests(run, input);
        let mut facts: String = requests.iter().map(|last| self.last_request_facts(run, *last)).collect();
        let mut diagnoses =
            Vec::from_iter(requests.iter().map(|(_, last)| ProgramDiagnosis::LastRequest(last.api)));
        if let Some(sentence) = self.lacking_assignment(run, input) {
            facts += &sentence;
            diagnoses.push(ProgramDiagnosis::UnassignedPartition);
        }

        let Some(until) =
            until.filter(|until| self.journal.runs[run].end.is_none_or(|end| end.at.time >= *until))
        else {
            return Mistake::Unknown.because(facts).diagnosed(diagnoses);
        };
        let library = self.library(run);
        // Programs have no call for this request, with which a library checks its position after a change of leader.
        let is_validating = |(_, last): &&Last<'_>| {
            let (since, count) = last.series;
            last.api == ApiKey::OffsetForLeaderEpoch
                && count > 1
                && since.time + MAX_BACKOFF <= last.sent.time
                && until <= last.sent.time + MAX_BACKOFF
        };
        if let Some((_, LastRequest { series: (since, count), .. })) = requests.iter().find(is_validating) {
            facts += &format!(
                " It has checked its position with {count} OffsetForLeaderEpoch requests since {}, without fetching from that partition, so the likely cause is {library}.",
                self.time(*since)
            );
            diagnoses.push(ProgramDiagnosis::PositionCheckLoop);
            return Mistake::Unknown.because(facts).diagnosed(diagnoses);
        }
        let Some((_, dropped)) = requests.iter().find(|last| self.is_dropped(run, input, **last, until))
        else {
            // A library leaves an error that is not retriable to the program.
            let is_final = |(_, last): &Last<'_>| matches!(last.end, RequestEnd::Response(_, error) if error.is_error() && !error.retriable());
            if !requests.iter().any(is_final) {
                facts += &format!(
                    " The requests do not show whether the cause is in the program or in {library}."
                );
                diagnoses.push(ProgramDiagnosis::InconclusiveRequests);
            }
            return Mistake::Unknown.because(facts).diagnosed(diagnoses);
        };
        let api = dropped.api;
        facts +=
            &format!(" That {api} request could be retried and never was, so the likely cause is {library}.");
        diagnoses.push(ProgramDiagnosis::NotRetried(api));
        Mistake::NotRetried.because(facts).diagnosed(diagnoses)
    }

    /// Explains why a program has fetched nothing at all, if one of its requests has failed.
    pub(super) fn explain_failed_start(&self, input: &Input<'_>, until: Option<SimTime>) -> Option<String> {
        let has_failed =
            |run: &RunId| self.telling_requests(*run, input).iter().any(|(_, last)| last.has_failed());
        let run = self.journal.latest.values().copied().find(has_failed)?;
        Some(self.explain_standstill(run, input, until).facts)
    }

    /// Returns a sentence, after a space, if the partition of an input is in the last assignment of no instance.
    fn lacking_assignment(&self, run: RunId, input: &Input<'_>) -> Option<String> {
        let at = self.journal.runs[run].last_assignment?;
        let is_current = |owner: &Act| {
            self.journal.latest.get(self.who(owner.run)) == Some(&owner.run)
                && self.journal.runs[owner.run].last_assignment == Some(owner.at)
        };
        let partition = self.journal.input.partition(input.index);
        // The process may have a further consumer, to which the last assignment went.
        let has_owner =
            partition.owners.iter().any(is_current) || partition.last_request.is_some_and(|it| it.at > at);
        let (who, at) = (self.who(run), self.time(at));
        (!has_owner)
            .then(|| format!(" The last assignment of {who}, at {at}, did not have {}.", input.partition))
    }

    /// Returns the last requests for an input's partition and for open transactions, and others that have not succeeded.
    fn telling_requests(&self, run: RunId, input: &Input<'_>) -> Vec<Last<'a>> {
        let all = &self.journal.runs[run].last_requests.by_concern;
        let is_fetched = self.fetches(input).iter().any(|fetch| fetch.run == run);
        let is_open = |id: &str| self.journal.output.undecided().any(|it| it.began.run == run && it.id == id);
        // A producer that has gone on with other partitions has dealt with a failure, unless it was the input's.
        let has_input = |partition: &TopicPartition| {
            let mut sends = self.sends().filter(|(_, it, _)| it.act.run == run && it.partition == *partition);
            sends.any(|(_, attempt, record)| {
                !attempt.answer.is_acked() && record.names.contains(&input.message)
            })
        };
        let writes = all.iter().filter(|(concern, _)| matches!(concern, Concern::Write(_)));
        let last_sent = writes.clone().map(|(_, last)| last.sent).max();
        let failed_writes = writes.filter(|(_, last)| !last.has_succeeded());
        let failed_write = failed_writes.filter(|(concern, _)| !self.is_aborted_write(run, concern)).find(
            |(concern, last)| {
                let ended = last.retriable_failure().unwrap_or(last.sent);
                last_sent.is_some_and(|sent| sent.time <= ended.time + LOG_DELAY)
                    || matches!(concern, Concern::Write(partition) if has_input(partition))
            },
        );
        let is_telling = |(concern, last): &Last<'a>| match concern {
            // An input that has arrived may be waiting behind a failed write.
            Concern::Read(partition) => {
                *partition == input.partition && !(is_fetched && failed_write.is_some())
            }
            Concern::Write(_) => failed_write.is_some_and(|(failed, _)| failed == *concern),
            Concern::Transaction(id) => is_open(id) || !last.has_succeeded(),
            Concern::Group => {
                !is_fetched
                    && (!last.has_succeeded() || !all.contains_key(&Concern::Read(input.partition.clone())))
            }
            Concern::Offsets | Concern::Coordinator => !last.has_succeeded(),
            Concern::Metadata(topic) => {
                let read = all.get(&Concern::Read(input.partition.clone()));
                let blocks_reads =
                    *topic == input.partition.topic && read.is_none_or(|read| read.sent < last.sent);
                last.has_failed() && (blocks_reads || is_fetched && self.journal.is_result_topic(topic))
            }
        };
        all.iter().filter(is_telling).collect()
    }

    /// Returns whether the last write of a run to a partition is in a transaction that the run has aborted, after which
    /// it must not be retried.
    fn is_aborted_write(&self, run: RunId, concern: &Concern) -> bool {
        let (Concern::Write(partition), output) = (concern, &self.journal.output) else { return false };
        let attempt = output.attempts.iter().rfind(|it| it.act.run == run && it.partition == *partition);
        let transaction = attempt.and_then(|attempt| attempt.transaction);
        transaction.is_some_and(|index| output.transactions[index].abort_requested.is_some())
    }

    /// Returns whether a request that the input depends on has failed, and its library has not repeated it.
    fn is_dropped(&self, run: RunId, input: &Input<'_>, (concern, last): Last<'_>, until: SimTime) -> bool {
        let Some(failed) = last.retriable_failure().filter(|at| at.time + MAX_BACKOFF <= until) else {
            return false;
        };
        let state = &self.journal.runs[run];
        // A library that has tried several times, or until a timeout, may have left the failure to the program.
        let is_only_attempt = last.earlier_failures == 0 && failed.time < last.sent.time + MAX_BACKOFF;
        let is_unreported = is_only_attempt
            && state.last_error_line.as_ref().is_none_or(|(at, _)| at.time <= failed.time + LOG_DELAY);
        match concern {
            // Some libraries fetch only while the program polls.
            Concern::Read(_) => {
                self.fetches(input).iter().all(|fetch| fetch.run != run)
                    && state.last_fetch.is_some_and(|at| failed.time + MAX_BACKOFF <= at.time)
                    && state.last_assignment.is_none_or(|assigned| {
                        self.journal
                            .input
                            .partition(input.index)
                            .owners
                            .last()
                            .is_some_and(|it| it.at == assigned)
                    })
            }
            // Without idempotence, retries may be turned off.
            Concern::Write(partition) => {
                let mut attempts = self.journal.output.attempts.iter();
                let attempt = attempts.rfind(|it| it.act.run == run && it.partition == *partition);
                is_unreported && attempt.is_some_and(|attempt| attempt.sequence.is_some())
            }
            Concern::Transaction(_) => {
                let lookup = state.last_requests.by_concern.get(&Concern::Coordinator);
                is_unreported && lookup.is_none_or(|lookup| lookup.has_succeeded() || lookup.sent < failed)
            }
            // Without its offsets, a consumer cannot begin to fetch. Its library logs much else while it waits.
            Concern::Offsets => {
                let read = state.last_requests.by_concern.get(&Concern::Read(input.partition.clone()));
                is_only_attempt && read.is_none_or(|read| read.sent < failed)
            }
            Concern::Group | Concern::Coordinator | Concern::Metadata(_) => false,
        }
    }

    /// Returns a sentence about a request, after a space.
    fn last_request_facts(&self, run: RunId, (concern, last): Last<'_>) -> String {
        let about = match concern {
            Concern::Read(partition) | Concern::Write(partition) => partition.to_string(),
            Concern::Transaction(id) => {
                format!("the transactional id {}", quotation(id.as_bytes()))
            }
            Concern::Metadata(topic) => format!("the metadata of {topic}"),
            Concern::Group => "its group".to_owned(),
            Concern::Offsets => "its committed offsets".to_owned(),
            Concern::Coordinator => "a coordinator".to_owned(),
        };
        let end = match last.end {
            RequestEnd::Open => "was still open".to_owned(),
            // The broker may have responded, for example to a process that was paused.
            RequestEnd::Disconnected(at) => {
                format!("ended with its connection at {}, before a response was read", self.time(at))
            }
            RequestEnd::Response(at, error) if error.is_none() => format!("succeeded at {}", self.time(at)),
            RequestEnd::Response(at, error) => format!("failed with {} at {}", error.name(), self.time(at)),
        };
        let earlier = match last.earlier_failures {
            0 => String::new(),
            count => format!("; at least {count} before it had failed"),
        };
        let (who, sent, LastRequest { api, broker, .. }) = (self.who(run), self.time(last.sent), last);
        format!(" The last request of {who} for {about}, {api} to broker-{broker} at {sent}, {end}{earlier}.")
    }
}
