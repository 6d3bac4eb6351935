//! Checks that inputs take their usual routes again after the faults, and that results have their usual values.

use account::{PlaceRole, ResultContent};
use checkers::Checker;
use checkers::ProgramDiagnosis;
use checkers::handling::Handling;
use checkers::history::Message;
use checkers::mistake::{MORE_TIME, Mistake};
use scenario::program::ExpectedField;

use super::results::Assessment;
use super::{Results, Status};
use crate::verdict::case::{Because, Case, ProgramFinding};
use crate::verdict::contents::{is_same_value, lacking_value};
use crate::verdict::journal::{Act, Stamp, quotation};
use crate::verdict::routes;

/// An input or a request, with its results.
pub(super) struct Received<'r> {
    pub message: Message,
    pub assessment: &'r Assessment,
    /// The first time that an instance has got it.
    pub arrival: Option<Act>,
    pub handling: &'r dyn Fn() -> Handling,
}

impl Case<'_> {
    pub(super) fn check_usual(
        &self,
        input: &Received<'_>,
        results: &Results<'_>,
        findings: &mut Vec<ProgramFinding>,
    ) {
        // An input that lacks a result also lacks its values, and is reported for that.
        let fields = results.delivery.fields.iter().filter(|_| input.assessment.status == Status::Complete);
        let wrong_field = fields.filter_map(|field| self.wrong_field(input, results, field)).next();
        for finding in wrong_field.into_iter().chain(self.wrong_route(input, results)) {
            finding.add_with(findings, input.handling);
        }
    }

    fn wrong_field(
        &self,
        input: &Received<'_>,
        results: &Results<'_>,
        field: &ExpectedField,
    ) -> Option<ProgramFinding> {
        let trace = &input.assessment.traces[field.sink];
        let contents = self.shared.contents.of(trace.results.iter().map(|result| result.fingerprint));
        let expected = field.values_of(self.names.producer(input.message), input.message.number);
        let lacking = lacking_value(&results.delivery.to[field.sink], &field.name, &contents, expected)?;

        let quoted = |text: &str| format!("\"{}\"", quotation(self.shared.secrets.hide(text).as_bytes()));
        let found = ResultContent::values(&contents, &field.name);
        let other =
            found.iter().find(|value| !expected.iter().any(|it| is_same_value(it, value))).or(found.first());
        let headline = format!(
            "The result for {} in {} has {} in the field {}, where {} is expected.",
            self.names.format(input.message),
            results.places[field.sink].name,
            other.map_or_else(|| "nothing".to_owned(), |value| quoted(value)),
            quoted(&field.name),
            quoted(lacking)
        );
        let made = trace.results.iter().filter_map(|result| result.at).max();
        let facts = self.arrival_facts(input, made);
        let name = self.shared.secrets.hide(&field.name).to_string();
        let explanation = Mistake::Unknown.because(facts).diagnosed([ProgramDiagnosis::WrongField(name)]);
        Some(explanation.finding(Checker::WrongResult, self.subject(), &headline))
    }

    fn wrong_route(&self, input: &Received<'_>, results: &Results<'_>) -> Option<ProgramFinding> {
        let overdue = self.journal.overdue.as_ref().filter(|it| !it.sent.contains(input.message))?;
        let used = results.places.iter().zip(&input.assessment.traces).filter(|(place, trace)| {
            trace.count > 0 && matches!(place.role, PlaceRole::Results | PlaceRole::DeadLetters)
        });
        let places: Vec<String> = used.map(|(place, _)| place.name.clone()).collect();
        let (route, detour) = routes::compare(results.delivery, self.names, input.message, &places)?;
        let detour = detour?;

        let went = match results.delivery.is_dead_letter_topic(detour) {
            true => format!("became a dead letter in {detour}"),
            false => format!("went to {detour}"),
        };
        let usual = match &results.delivery.routes[route].places[..] {
            [] => "has no result".to_owned(),
            places => format!("goes to {}", places.join(" or ")),
        };
        let headline = format!(
            "{} did not recover: {} was sent more than {} s after the last fault, and still {went}. Without faults, it \
             {usual}.",
            self.journal.name,
            self.names.format(input.message),
            overdue.waited.0 / 1_000_000_000
        );
        // An earlier line may be from the program's start.
        let has_printed_since = |arrival: &Act| {
            self.journal.runs[arrival.run].last_error_line.as_ref().is_some_and(|(at, _)| *at > arrival.at)
        };
        let last_error = input.arrival.filter(has_printed_since).map(|it| self.last_error_line(it.run));
        let last_error = last_error.unwrap_or_default();
        let facts = format!(
            "Look for a connection that is never renewed, or a circuit breaker that never closes.{last_error} \
             {MORE_TIME}"
        );
        Some(Mistake::Unknown.because(facts).finding(Checker::WrongRoute, self.subject(), &headline))
    }

    /// Returns the sentences that say when an input arrived, and which faults came until its result was `made`.
    fn arrival_facts(&self, input: &Received<'_>, made: Option<Stamp>) -> String {
        let Some(arrival) = input.arrival else { return String::new() };
        let incidents = self.incidents(None, arrival.at, made);
        let incidents = self.incident_facts("Then", &incidents[..incidents.len().min(1)]);
        format!("{} received the input at {}.{incidents}", self.who(arrival.run), self.time(arrival.at))
    }
}
