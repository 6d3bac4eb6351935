//! Explains a program that has not caught up with its inputs.

use checkers::Checker;
use checkers::mistake::{MORE_TIME, Mistake};
use scenario::Duration;
use wire::sans_io::Nanos;
use world::SimTime;

use super::{Input, Judgement, Results};
use crate::verdict::case::{Because, Case, Explanation, times};
use crate::verdict::catch_up::Ending;
use crate::verdict::journal::{End, RunId};

/// The number of repetitions from which crashes without progress are a loop.
const LOOP: usize = 2;
/// A program that made a new result this shortly before the time was over is slow, and not stalled.
const RECENTLY: Nanos = Nanos::from_millis(5_000);
/// The longest time between two failed requests of a program that is retrying.
const RETRY_PAUSE: Nanos = Nanos::from_millis(15_000);

impl Case<'_> {
    /// Judges the inputs that the program has not reached.
    pub(super) fn check_backlog(
        &self,
        pending: &[&Input<'_>],
        results: &Results<'_>,
        ending: Ending,
        judgement: &mut Judgement,
    ) {
        // Inputs that the program could not know of are no part of a stall elsewhere.
        let known = pending.iter().copied().filter(|input| self.journal.undiscovered(input.index).is_none());
        let known: Vec<&Input<'_>> = known.collect();
        let pending = if known.is_empty() { pending } else { &known };
        let Some(first) = pending.iter().min_by_key(|input| input.message) else { return };
        let (name, count) = (&self.journal.name, pending.len());
        let place =
            format!("{} at offset {} of {}", self.names.format(first.message), first.offset, first.partition);
        let is_partial = pending.iter().any(|input| results.assess(input.message, 1).has_any_result());
        let assessment = results.assess(first.message, 1);
        let is_somewhere = is_partial || assessment.traces.iter().any(|trace| trace.count > 0);
        let shortfall = self.shortfall(results, &assessment);
        // The table also counts the inputs that the program has passed over.
        let missing = judgement.missing();
        let left = match count {
            _ if (count as u64) < missing => {
                format!(
                    "it has yet to finish {count} of the {missing} inputs that lack a result; the first, {place}, {shortfall}"
                )
            }
            1 if is_somewhere => format!("{place} {shortfall}"),
            _ if is_somewhere => format!("{count} inputs lack a result; the first, {place}, {shortfall}"),
            1 => format!("{place} has no result"),
            _ => format!("{count} inputs have no result, the first of them {place}"),
        };
        let (headline, explanation) = match ending {
            Ending::TimedOut { since, until } => {
                let waited = until.since(since).0 / 1_000_000_000;
                let start = match self.journal.down_brokers.join(" and ") {
                    down if down.is_empty() => "all faults were healed".to_owned(),
                    down => format!("the cluster had failed over, with {down} still down"),
                };
                let headline = format!("{name} had not caught up {waited} s after {start}: {left}.");
                (headline, self.with_hung_call(self.explain_stall(first, results, until)))
            }
            Ending::Ongoing => (
                format!("{name} has not caught up: {left}."),
                Mistake::Behind.because(self.stall_facts(first, results, None).facts),
            ),
            Ending::NotRunning => {
                let last = self
                    .own_exits()
                    .filter(|(run, _)| self.journal.latest.values().any(|latest| latest == run));
                let Some((run, end)) = last.max_by_key(|(_, end)| end.at) else {
                    judgement.abandoned = count as u64;
                    return;
                };
                let facts = format!(
                    "{} {}, and was not started again.{}",
                    self.who(run),
                    self.ended(end),
                    self.last_error_line(run)
                );
                (format!("{name} did not catch up: {left}."), Mistake::Exited.because(facts))
            }
            Ending::ClusterUnavailable | Ending::CaughtUp => {
                let problem = format!(
                    "the delivery of {name} could not be checked, because the cluster did not recover: {left}"
                );
                judgement.problem = Some(problem);
                return;
            }
        };
        let handling = || self.input_handling(first, &assessment.traces, None);
        explanation
            .finding(Checker::NoProgress, self.subject(), &headline)
            .add_with(&mut judgement.findings, &handling);
    }

    /// Returns the runs that have exited without being asked to.
    pub(super) fn own_exits(&self) -> impl DoubleEndedIterator<Item = (RunId, End)> + Clone {
        let unasked = self.journal.runs.iter().enumerate().filter(|(_, run)| run.asked_to_stop.is_none());
        unasked.filter_map(|(id, run)| Some((id, run.end.filter(|end| end.exit_code.is_some())?)))
    }

    fn explain_stall(&self, first: &Input<'_>, results: &Results<'_>, until: SimTime) -> Explanation {
        let name = self.names.format(first.message);
        if let Some(last) = self.journal.undiscovered(first.index) {
            return Mistake::Unknown.because(format!(
                "{} was added after the last Metadata response for its topic, which {} received at {}. Check \
                 metadata.max.age.ms, or its like in the program's library.",
                first.partition,
                self.who(last.run),
                self.time(last.at)
            ));
        }
        if let Some(explanation) = self.explain_undelivered(first) {
            return explanation;
        }
        let first_results = results
            .counted()
            .flat_map(|place| place.traces.all())
            .filter_map(|trace| trace.results.first()?.at);
        let progress = first_results.filter(|at| at.time <= until).max();
        // Rows have no times, so the last commit stands in for them.
        let progress = progress.or_else(|| {
            let commits = self.journal.all_effective_commits().filter(|_| !self.journal.external.is_empty());
            commits.map(|(_, commit)| commit.act.at).filter(|at| at.time + RECENTLY < until).max()
        });
        let fetches = self.fetches(first);
        let has_fetched = |(run, _): &(RunId, End)| fetches.iter().any(|fetch| fetch.run == *run);
        let crashes: Vec<_> =
            self.own_exits().filter(|crash| has_fetched(crash) || Some(crash.1.at) > progress).collect();
        if let [.., (run, end)] = crashes[..]
            && crashes.len() >= LOOP
            && !self.has_steady_successor(run, first, until)
        {
            let count = self.fetched(first).map_or(0, |fetched| u64::from(fetched.count));
            let fetched =
                if count > 1 { format!("fetched {name} {} and ", times(count)) } else { String::new() };
            return Mistake::CrashLoop.because(format!(
                "It {fetched}exited by itself at least {}; {} last {}.{}",
                times(crashes.len() as u64),
                self.who(run),
                self.ended(end),
                self.last_error_line(run)
            ));
        }
        if let Some((count, last)) =
            self.journal.poll_timeouts.filter(|(count, last)| *count > 1 || Some(last.at) > progress)
        {
            let interval = Duration(self.journal.runs[last.run].max_poll_interval.unwrap_or(Nanos::ZERO).0);
            return Mistake::PollInterval.because(format!(
                "It left its group and joined again {}, last at {}, when its max.poll.interval.ms of {interval} had passed since an assignment.",
                times(count),
                self.time(last.at)
            ));
        }
        if let Some(progress) = progress.filter(|progress| progress.time + RECENTLY >= until) {
            return Mistake::Slow
                .because(format!("It still made new results, the last at {}.", self.time(progress)));
        }
        let mut explanation = self.stall_facts(first, results, Some(until));
        explanation.facts += &self.still_trying(until);
        explanation
    }

    /// Returns sentences, after a space, about a program that was still trying when its time was over, or nothing.
    fn still_trying(&self, until: SimTime) -> String {
        let is_recent = |at: SimTime| at <= until && at + RETRY_PAUSE >= until;
        let restarted =
            self.journal.runs.iter().skip(self.journal.latest.len()).rfind(|run| is_recent(run.started));
        let fact = match (self.journal.last_errors, restarted) {
            ([Some((last, error)), Some((before, _))], _)
                if is_recent(last.at.time) && before.at.time + RETRY_PAUSE >= last.at.time =>
            {
                let (who, at) = (self.who(last.run), self.time(last.at));
                format!("{who} was still retrying, and last received {} at {at}.", error.name())
            }
            (_, Some(run)) => {
                format!("{} was restarted at {}.", run.process, self.cluster.format_time(run.started))
            }
            _ => return String::new(),
        };
        format!(" {fact} {MORE_TIME}")
    }

    /// Returns whether the instance of a run has joined its group again, and then stayed up without fetching an input.
    fn has_steady_successor(&self, run: RunId, input: &Input<'_>, until: SimTime) -> bool {
        let Some(&next) = self.journal.latest.get(self.who(run)) else { return false };
        self.end_before_stop(next).is_none()
            && self.journal.runs[next].last_assignment.is_some_and(|at| at.time + RETRY_PAUSE < until)
            && self.fetches(input).iter().all(|fetch| fetch.run != next)
    }

    /// Returns the end of a run, unless it was still running when the end of the scenario stopped the program.
    pub(super) fn end_before_stop(&self, run: RunId) -> Option<End> {
        self.journal.runs[run].end.filter(|end| self.journal.stopped_at.is_none_or(|stop| end.at < stop))
    }

    /// States what happened to an input and what the instance that should process it did last. `until` is the end of
    /// the wait.
    fn stall_facts(&self, first: &Input<'_>, results: &Results<'_>, until: Option<SimTime>) -> Explanation {
        let name = self.names.format(first.message);
        let partition = self.journal.input.partition(first.index);
        let last_fetch =
            self.fetched(first).and_then(|fetched| Some((u64::from(fetched.count), *fetched.acts.last()?)));
        let mut facts = match last_fetch {
            Some((1, fetch)) => format!("{} fetched {name} at {}.", self.who(fetch.run), self.time(fetch.at)),
            Some((count, fetch)) => {
                format!("It fetched {name} {}, last at {}.", times(count), self.time(fetch.at))
            }
            None => format!("It never fetched {name}."),
        };
        let gap = self.gap(results, &results.assess(first.message, 1));
        if let Some((_, fetch)) = last_fetch {
            facts += &self.incident_facts("Then", &self.incidents(Some(fetch.run), fetch.at, None));
        }
        facts.extend(self.refusal(first.message, &gap));
        // A process that has ended could not repeat its failed send, so that is not what holds up the input.
        if let Some((run, end)) =
            last_fetch.and_then(|(_, fetch)| Some((fetch.run, self.end_before_stop(fetch.run)?)))
        {
            facts += &format!(" {} {}, and the input was not fetched again.", self.who(run), self.ended(end));
        } else if let Some(send) = gap.trace.sends.last() {
            let failed = self.explain_failed_send(self.attempt(*send), None).facts;
            facts = format!("{facts} As for its result, {failed}");
            let transaction = self
                .attempt(*send)
                .transaction
                .map(|index| &self.journals[send.journal].output.transactions[index]);
            let abort = transaction.and_then(|transaction| transaction.abort_requested);
            facts.extend(abort.map(|at| format!(" It aborted that transaction at {}.", self.time(at))));
        }
        // The requests to Kafka would only cast suspicion on the library.
        if self.shared.incidents.hung_call(self.journal).is_some() {
            return Mistake::Unknown.because(facts);
        }

        let owner = partition.owners.last().copied().or(partition.last_request).map(|act| act.run);
        // The instance may have been restarted without getting the partition back.
        let latest = owner.and_then(|run| self.journal.latest.get(self.who(run)));
        let Some(&run) = latest.or(self.journal.latest.values().next()) else {
            return Mistake::Unknown.because(facts);
        };
        let standstill = self.explain_standstill(run, first, until);
        Explanation { facts: facts + &standstill.facts, ..standstill }
    }
}
