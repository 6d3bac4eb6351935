//! Checks the guarantee of a service whose inputs are HTTP requests.
//!
//! A request that the service has accepted, with a status of 2xx, needs its results. Any other may have been handled or
//! not, so it may have its results or none. It must not have them in only some places, because nobody sends it again.

use std::collections::BTreeMap;

use account::plain::counted;
use account::{ProgramWarning, condense};
use checkers::Checker;
use checkers::history::Message;
use checkers::mistake::Mistake;
use wire::sans_io::Nanos;
use world::SimTime;

use super::loss::Gap;
use super::results::Assessment;
use super::usual::Received;
use super::{Judgement, Medium, Results, Status};
use crate::verdict::case::{Because, Case, Explanation, ProgramFinding};
use crate::verdict::catch_up::Ending;
use crate::verdict::journal::{End, HttpRequest, Reply, RunId};

/// The end of a run does not explain a loss if the run has completed a request that came this much later.
const OVERTAKEN_AFTER: Nanos = Nanos::from_millis(1_000);

/// A request with its results.
struct Handled<'a> {
    message: Message,
    request: &'a HttpRequest,
    assessment: Assessment,
}

impl Handled<'_> {
    /// Returns whether one place has a result, and another that needs one has none.
    fn is_partial(&self) -> bool {
        let assessment = &self.assessment;
        assessment.has_any_result() && assessment.lacking().any(|sink| assessment.found[sink] == 0)
    }

    fn is_lost(&self) -> bool {
        self.assessment.status == Status::Missing && (self.request.is_accepted() || self.is_partial())
    }
}

impl<'a> Case<'a> {
    pub(super) fn judge_requests(&self, results: &Results<'_>, ending: Ending) -> Judgement {
        let selected = self.journal.requests.all.iter().filter(|(_, request)| request.is_selected);
        let all: Vec<Handled<'a>> = selected
            .map(|(&message, request)| Handled { message, request, assessment: results.assess(message, 1) })
            .collect();
        let mut judgement = Judgement::default();
        // Such a run shows what to expect of an accepted request, which the others must not dilute.
        let accepts_any = self.journal.delivery.as_ref().is_some_and(|delivery| delivery.accepts_any());
        let mut last_complete: BTreeMap<RunId, SimTime> = BTreeMap::new();
        for handled in &all {
            let Handled { message, request, ref assessment } = *handled;
            let is_complete = assessment.status == Status::Complete;
            if request.is_accepted() || !accepts_any && (is_complete || handled.is_lost()) {
                self.count(&mut judgement, results, assessment);
                judgement.outcomes.inputs.push(self.outcome(results, message, self.names.producer(message)));
            }
            if is_complete {
                let last = last_complete.entry(request.sent.run).or_default();
                *last = request.sent.at.time.max(*last);
            }
            let handling = &|| self.request_handling(message, request, assessment);
            let received = Received { message, assessment, arrival: Some(request.sent), handling };
            self.check_usual(&received, results, &mut judgement.findings);
            if assessment.surplus > 0 && self.journal.forbids_duplicates() {
                self.report_repeated_request(handled, results, &mut judgement.findings);
            }
        }
        let lost = all.iter().filter(|handled| handled.is_lost() && self.journal.forbids_loss());
        if ending == Ending::NotRunning && self.was_ended_by_scenario() {
            // Their results may be waiting in an outbox.
            judgement.abandoned = lost.count() as u64;
        } else {
            for handled in lost {
                let sent = handled.request.sent;
                let is_overtaken = last_complete.get(&sent.run) > Some(&(sent.at.time + OVERTAKEN_AFTER));
                self.report_lost_request(handled, results, is_overtaken, &mut judgement.findings);
            }
            judgement.findings.extend(self.no_recovery());
        }
        if let Some(problem) = self.wrong_requests(&all, results, ending, &judgement) {
            (judgement.problem, judgement.findings) = (Some(problem), Vec::new());
        }
        judgement
    }

    fn was_ended_by_scenario(&self) -> bool {
        let mut runs = self.journal.latest.values().map(|run| &self.journal.runs[*run]);
        runs.all(|run| run.asked_to_stop.is_some() || run.end.is_some_and(|end| end.exit_code.is_none()))
    }

    /// Returns a sentence without its full stop, such as "POST /orders went to orders at 6.1 s, and got 201 at 6.2 s".
    fn exchange(&self, request: &HttpRequest) -> String {
        let reply = match &request.reply {
            Some((at, Reply::Status { status, body })) if body.is_empty() || request.is_accepted() => {
                format!("got the status {status} at {}", self.time(*at))
            }
            Some((at, Reply::Status { status, body })) => {
                format!("got the status {status} at {}, with \"{body}\"", self.time(*at))
            }
            Some((_, Reply::Failed(reason))) => reason.clone(),
            None => "its client ended before a response".to_owned(),
        };
        format!(
            "{} went to {} at {}, and {reply}",
            request.line,
            self.who(request.sent.run),
            self.time(request.sent.at)
        )
    }

    fn report_lost_request(
        &self,
        handled: &Handled<'_>,
        results: &Results<'_>,
        is_overtaken: bool,
        findings: &mut Vec<ProgramFinding>,
    ) {
        let Handled { message, request, ref assessment } = *handled;
        let gap = self.gap(results, assessment);
        let is_cause = |end: &End| Some(end.at) < self.journal.stopped_at && !is_overtaken;
        let end = self.end_soon_after(request.last_act()).filter(is_cause);
        let mut explanation = self
            .explain_lost_record(request, &gap, end)
            .unwrap_or_else(|| self.explain_unsent_result(request, &gap, end));
        // Neither waiting nor checking would make two writes atomic.
        let is_symptom = !matches!(explanation.mistake, Mistake::Cluster | Mistake::WeakAcks);
        if handled.is_partial() && is_symptom && gap.place.traces.relay.is_none() {
            explanation.mistake = Mistake::DualWrite;
        }

        let faults = self.dependency_facts(request.sent.run, request.sent.at, request.last_act().at);
        // After a kill, or with a relay, the fault need not be the cause.
        let has_other_suspect = end.is_some() || gap.place.traces.relay.is_some();
        if explanation.mistake == Mistake::Unknown
            && request.is_accepted()
            && !faults.is_empty()
            && !has_other_suspect
        {
            explanation.mistake = Mistake::AcceptedDespiteFault;
        }
        explanation.facts += &self.refusal(message, &gap).unwrap_or_default();
        explanation.facts += &faults;
        let explanation = self.with_parking(explanation, results, assessment);

        let (name, shortfall) = (self.names.format(message), self.shortfall(results, assessment));
        let headline = format!("{name} {shortfall}. {}.", self.exchange(request));
        let finding =
            self.with_hung_call(explanation).finding(Checker::MissingResult, self.subject(), &headline);
        finding.add_with(findings, &|| self.request_handling(message, request, assessment));
    }

    /// Explains a record that was sent and is not in its topic. `end` is that of the request's run.
    fn explain_lost_record(
        &self,
        request: &HttpRequest,
        gap: &Gap<'_>,
        end: Option<End>,
    ) -> Option<Explanation> {
        let mut explanation = self.explain_last_send(&gap.trace)?;
        explanation.facts = format!("Its record is lost: {}", explanation.facts);
        let Some(attempt) = gap.trace.sends.last().map(|id| self.attempt(*id)) else {
            return Some(explanation);
        };
        let interrupted =
            self.end_soon_after(attempt.act).filter(|end| Some(end.at) < self.journal.stopped_at);
        let was_pending = explanation.mistake == Mistake::FailureIgnored && attempt.answer.may_be_retried();
        if let Some(last) =
            interrupted.or(end.filter(|_| attempt.act.run == request.sent.run)).filter(|_| was_pending)
        {
            explanation.facts += &format!(" It {}.", self.ended(last));
            explanation.mistake = Mistake::AnsweredBeforeResult;
        }
        Some(explanation)
    }

    fn explain_unsent_result(&self, request: &HttpRequest, gap: &Gap<'_>, end: Option<End>) -> Explanation {
        let who = self.who(request.sent.run);
        let ended = end.map(|end| format!("{who} {}", self.ended(end)));
        if let Some(relay) = gap.place.traces.relay {
            let ended = ended.map_or_else(String::new, |ended| format!("{ended}. "));
            let (relay, topic) = (&self.journals[relay].name, &gap.place.name);
            let later = self.incident_facts("Later", &self.incidents(None, request.last_act().at, None));
            return Mistake::Unknown
                .because(format!("{ended}{relay}, which writes to {topic}, never sent the record.{later}"));
        }
        let made = match gap.trace.medium {
            Medium::Record => Some("sent the record"),
            Medium::Line => Some("printed the line"),
            Medium::Row { .. } | Medium::Request => None,
        };
        match (ended, made) {
            (Some(ended), Some(made)) => {
                Mistake::AnsweredBeforeResult.because(format!("{ended}, before it had {made}."))
            }
            (Some(ended), None) => Mistake::Unknown.because(format!("{ended}.")),
            (None, Some(made)) => Mistake::Unknown.because(format!("{} never {made}.", self.journal.name)),
            (None, None) => {
                let checked = self.time(self.journal.stopped_at.unwrap_or_default());
                Mistake::Unknown.because(format!("The result was still missing at {checked}."))
            }
        }
    }

    fn report_repeated_request(
        &self,
        handled: &Handled<'_>,
        results: &Results<'_>,
        findings: &mut Vec<ProgramFinding>,
    ) {
        let Handled { message, request, ref assessment } = *handled;
        let worst = assessment.worst_surplus(|sink| self.explain_repeated_request(handled, results, sink));
        let (headline, explanation) = worst.expect("a surplus is in a sink");

        let finding = explanation.finding(Checker::DuplicateResult, self.subject(), &headline);
        ProgramFinding { count: assessment.surplus, ..finding }
            .add_with(findings, &|| self.request_handling(message, request, assessment));
    }

    /// Returns the headline and the explanation of a request's surplus in one sink.
    fn explain_repeated_request(
        &self,
        handled: &Handled<'_>,
        results: &Results<'_>,
        sink: usize,
    ) -> (String, Explanation) {
        let Handled { message, request, ref assessment } = *handled;
        let (trace, allowed) = (&assessment.traces[sink], assessment.allowed[sink]);
        let mut headline = format!(
            "{} has {} instead of {allowed}, although it was requested once. {}.",
            self.names.format(message),
            results.places[sink].amount(trace.count),
            self.exchange(request)
        );
        let mut explanation = Mistake::Unknown.because(format!("They were {}.", self.first_two(trace)));
        if allowed == 1 && trace.medium == Medium::Record {
            headline += " Its record was repeated.";
            explanation = self.explain_copies(trace);
        }
        if trace.relayed.is_empty() {
            let until =
                trace.results.iter().filter_map(|result| result.at).fold(request.last_act().at, Ord::max);
            explanation.facts += &self.dependency_facts(request.sent.run, request.sent.at, until);
        }
        (headline, explanation)
    }

    /// Returns the last request that has ended.
    fn last_request(&self) -> Option<&'a HttpRequest> {
        self.journal.requests.all.values().max_by_key(|request| (request.reply.is_some(), request.sent.at))
    }

    fn has_recovered(&self) -> bool {
        let healed = self.shared.http.recovery.as_ref().map(|recovery| recovery.since);
        self.journal.requests.last_accepted.map(|sent| sent.time) >= healed
    }

    /// Reports a service that accepted requests at first, and none after the faults.
    fn no_recovery(&self) -> Option<ProgramFinding> {
        let recovery = self.shared.http.recovery.as_ref()?;
        let last = self
            .last_request()
            .filter(|_| recovery.stalled.contains(&self.index) && !self.has_recovered())?;
        let headline = format!(
            "{} accepted none of the requests from {} to {}, when there was no fault.",
            self.journal.name,
            self.cluster.format_time(recovery.since),
            self.cluster.format_time(recovery.until)
        );
        let run = self.journal.runs.len() - 1;
        let mut facts = match last.sent.at.time >= recovery.since {
            true => format!("The last {}.", self.exchange(last)),
            false => "No connection to it could be established.".to_owned(),
        };
        if let Some(end) = self.journal.runs[run].end.filter(|end| end.at.time <= recovery.until) {
            facts += &format!(" {} {}.{}", self.who(run), self.ended(end), self.last_error_line(run));
        } else if last.status().is_none() && last.last_act().at.time > last.sent.at.time + OVERTAKEN_AFTER {
            facts += " If it is only too slow, lower the rate.";
        }
        let explanation = self.with_hung_call(Mistake::Unknown.because(facts));
        Some(explanation.finding(Checker::NoProgress, self.subject(), &headline))
    }

    /// Returns the reason why the requests have checked nothing.
    fn wrong_requests(
        &self,
        all: &[Handled<'_>],
        results: &Results<'_>,
        ending: Ending,
        judgement: &Judgement,
    ) -> Option<String> {
        let (name, requests) = (&self.journal.name, &self.journal.requests);
        let refused = match requests.refused.is_empty() {
            true => String::new(),
            false => {
                format!(". {name} could not connect to {}", condense::list(requests.refused.iter(), ", "))
            }
        };
        let Some(last) = self.last_request() else {
            return Some(format!("{}{refused}{}", self.no_request(), self.last_words()));
        };
        if requests.last_accepted.is_none() {
            let advice = if last.is_rejected() {
                ". Correct the method, the path, the headers or the body"
            } else {
                ""
            };
            return Some(format!(
                "{name} accepted none of {}, so its delivery was not checked. The last {}{advice}{refused}{}",
                counted(requests.all.len() as u64, "request"),
                self.exchange(last),
                self.last_words()
            ));
        }
        let Some(first) = all.iter().find(|handled| handled.request.is_accepted()) else {
            return Some(format!(
                "\"only\" matches the body of no accepted request, so the delivery of {name} was not checked. Correct the pattern"
            ));
        };
        if let Some(problem) = self.unusable_response_ids(all) {
            return Some(problem);
        }
        if ending == Ending::ClusterUnavailable {
            return Some(format!(
                "the delivery of {name} could not be checked, because the cluster did not recover"
            ));
        }
        if all.iter().any(|handled| results.counted().any(|place| place.traces.contains(&handled.message))) {
            return None;
        }
        let problem = self.unnamed_results(first.message, results, judgement)?;
        Some(
            match first
                .request
                .response_body()
                .filter(|body| !body.is_empty() && self.names.responses.places.is_empty())
            {
                Some(body) => format!(
                    "{problem}{refused}. If {name} makes the id itself, say with \"response_id\" (--response-id) where it is in a response such as \"{body}\""
                ),
                None => problem + &refused,
            },
        )
    }

    fn unusable_response_ids(&self, all: &[Handled<'_>]) -> Option<String> {
        let delivery = self.journal.delivery.as_ref().filter(|it| it.response_id.is_some())?;
        let (name, ids) = (&self.journal.name, &self.names.responses);
        let mut accepted = all.iter().filter(|handled| handled.request.is_accepted());
        let lacks_id = |it: &&Handled<'_>| ids.text(it.message).is_none();
        if let Some(Handled { message, request, .. }) = accepted.clone().find(lacks_id) {
            return Some(format!(
                "the response for {} has no id at the place of \"response_id\" (--response-id). {}, with \"{}\"",
                self.names.format(*message),
                self.exchange(request),
                request.response_body().unwrap_or_default()
            ));
        }
        if let Some([one, other]) = ids.repeated.map(|both| both.map(|message| self.names.format(message))) {
            return Some(format!(
                "{name} gave {one} and {other} the same id, so their results cannot be told apart"
            ));
        }
        let needs_place = delivery.result_id.is_none() && delivery.commands().count() < delivery.to.len();
        let short = accepted.find(|handled| needs_place && ids.is_short(handled.message))?;
        Some(format!(
            "other numbers in a result may equal an id as short as that of {}. Say with \"result_id\" (--result-id) where a result has its id",
            self.names.format(short.message)
        ))
    }

    fn no_request(&self) -> String {
        let (name, ports) = (&self.journal.name, &self.journal.requests.ports);
        let mut wanted =
            self.journal.callers().filter_map(|caller| Some(self.shared.http.callers.get(caller)?.port));
        match wanted.find(|port| !ports.contains(port)) {
            None => format!("no request was sent to {name}, so its delivery was not checked"),
            Some(port) if ports.is_empty() => {
                format!("{name} got no request, because it never listened on port {port}")
            }
            Some(port) => format!(
                "{name} got no request, because it listens on port {} and not on {port}. Correct the port of the requests",
                condense::list(ports.iter(), ", ")
            ),
        }
    }

    /// Says which requests, and which property, were not checked.
    pub(in crate::verdict) fn request_warnings(&self) -> Vec<ProgramWarning> {
        let (name, requests) = (&self.journal.name, &self.journal.requests);
        let mut warnings = Vec::new();
        let Some(last) = self.last_request().filter(|_| requests.last_accepted.is_some()) else {
            return warnings;
        };
        if let Some(first) =
            requests.all.values().find(|request| request.is_rejected() && request.is_selected)
        {
            let (rejected, all) = (requests.rejected, requests.all.len());
            let text = format!(
                "{name} rejected {rejected} of {all} requests, which need no result. {}.",
                self.exchange(first)
            );
            warnings.push(ProgramWarning { name: "rejected-requests", text });
        }
        let unknown = requests.all.values().filter(|request| !request.is_accepted()).count() as u64;
        if unknown > 0
            && self.journal.delivery.as_ref().is_some_and(|it| it.response_id.is_some() && it.to.len() > 1)
        {
            let text = format!(
                "{name} gave no id for {} that it did not accept, so results in only some places would not show.",
                counted(unknown, "request")
            );
            warnings.push(ProgramWarning { name: "requests-without-id", text });
        }
        let is_stalled =
            self.shared.http.recovery.as_ref().is_some_and(|it| it.stalled.contains(&self.index));
        if !(self.has_recovered() || is_stalled || last.is_accepted() || last.is_rejected()) {
            let text = format!(
                "The requests ended with a failure, so it is not known whether {name} recovers. The last {}.",
                self.exchange(last)
            );
            warnings.push(ProgramWarning { name: "recovery-not-checked", text });
        }
        warnings
    }
}
