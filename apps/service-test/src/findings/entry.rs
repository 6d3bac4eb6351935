//! The test's entries in the file of accepted findings.

use std::path::Path;

use scenario::Checker;
use search::accepted_file::{self, EntryOwner, EntryPlace};
use search::sweep::failure_id::covers_mistake;
use serde::Deserialize;
use serde_json::{Value, json};

use super::diagnosis::{self, DiagnosisPattern};
use super::pattern::{self, FaultPattern};
use super::{CANNOT_RUN, Finding, NOT_RECOVERED};
use crate::faults::fault::ServiceFault;

/// The end of the name of the file, which begins like that of the options file.
pub const FILE_SUFFIX: &str = "-accepted.json";

/// A known finding. Whatever it leaves out matches anything.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// Its position in the file, counted from 1.
    #[serde(skip)]
    pub number: usize,
    pub finding: String,
    mistake: Option<String>,
    /// Each must match a diagnosis of the finding.
    #[serde(default)]
    pub(super) diagnosis: Vec<DiagnosisPattern>,
    /// Each must match a fault of the run.
    #[serde(default)]
    pub(super) faults: Vec<FaultPattern>,
    /// One must be a part of the name of a library of the program, in any case.
    #[serde(default)]
    pub(super) library: Vec<String>,
    /// It must be a part of the program's errors, or of the report as this build words it.
    pub text: Option<String>,
    pub reason: String,
}

impl Entry {
    pub fn matches(&self, finding: &Finding) -> bool {
        let libraries = finding.libraries.join("\n").to_lowercase();
        // An entry may quote what the report hides, and hiding must not decide whether a test passes.
        let is_quoted = |text: &String| {
            finding.text.contains(text) || finding.text.contains(&*finding.secrets.hide_known(text))
        };
        let is_diagnosed = |pattern: &DiagnosisPattern| {
            let hidden = pattern.without(&finding.secrets);
            finding.diagnoses.iter().any(|it| pattern.matches(it) || hidden.matches(it))
        };

        self.finding == finding.name
            && covers_mistake(self.mistake.as_deref(), finding.mistake.as_deref())
            && self.diagnosis.iter().all(is_diagnosed)
            && self.is_tried_by(&finding.faults)
            && (self.library.is_empty()
                || self.library.iter().any(|name| libraries.contains(&name.to_lowercase())))
            && self.text.as_ref().is_none_or(is_quoted)
    }

    /// Returns true if a run with these faults could show the finding.
    pub fn is_tried_by(&self, faults: &[ServiceFault]) -> bool {
        self.faults.iter().all(|pattern| faults.iter().any(|fault| pattern.matches(fault)))
    }

    fn new(mut value: Value, place: EntryPlace) -> Result<Entry, String> {
        // As in a scenario, a single string is accepted in place of a list.
        for key in ["diagnosis", "faults", "library"] {
            if let Some(one) = value.get_mut(key).filter(|it| it.is_string()) {
                *one = json!([one.take()]);
            }
        }
        let entry: Entry = serde_json::from_value(value).map_err(|error| error.to_string())?;

        let checkers = Checker::ALL.iter().map(|checker| checker.name());
        if !checkers.chain([NOT_RECOVERED, CANNOT_RUN]).any(|name| name == entry.finding) {
            return Err(format!(
                "found the finding {:?}, expected one such as \"missing-result\"",
                entry.finding
            ));
        }
        Ok(Entry { number: place.number, ..entry })
    }
}

/// Returns the entry for a finding, on one line and without a reason.
pub(super) fn suggest(finding: &Finding) -> String {
    let faults = crate::options::without_repeats(finding.faults.iter().map(pattern::describe));
    let mistake =
        finding.mistake.as_ref().map_or(String::new(), |it| format!(" \"mistake\": {},", json!(it)));
    let diagnosis =
        finding.diagnoses.iter().find(|it| diagnosis::identifies_bug(it)).map(diagnosis::describe);
    let diagnosis = diagnosis.map_or(String::new(), |it| format!(" \"diagnosis\": {},", json!(it)));
    format!(
        "{{ \"finding\": {},{mistake}{diagnosis} \"faults\": {}, \"reason\": \"\" }}",
        json!(finding.name),
        json!(faults)
    )
}

/// Reads the entries of a file, which need not exist. An error is a complete message.
pub fn read(path: &Path) -> Result<Vec<Entry>, String> {
    accepted_file::read(path, EntryOwner::Test, Entry::new)
}

/// An error has a line, counted from 1, and the problem.
pub fn parse(text: &str) -> Result<Vec<Entry>, (usize, String)> {
    accepted_file::parse(text, EntryOwner::Test, Entry::new)
}

#[cfg(test)]
mod tests {
    use checkers::ProgramDiagnosis::{InconclusiveRequests, NotRetried, WrongField};
    use wire::ApiKey;

    use super::*;
    use crate::faults::ServiceFaultKind;

    fn finding(name: &str, mistake: &str, kind: ServiceFaultKind) -> Finding {
        let faults = vec![crate::setup::tests::setup("--from a --to b").unwrap().named_fault(kind, 0)];
        Finding { name: name.to_owned(), mistake: Some(mistake.to_owned()), faults, ..Finding::default() }
    }

    #[test]
    fn the_suggested_entry_accepts_only_its_own_finding_and_needs_a_reason() {
        let own = finding("missing-result", "weak-acks", ServiceFaultKind::LeaderLoss);
        assert!(parse(&suggest(&own)).unwrap_err().1.contains("reason"));

        let line = suggest(&own).replace("\"\"", "\"These are metrics.\"");
        let entries = parse(&format!("[\r\n  // Known.\r\n  {line},\r\n]")).unwrap();
        assert!(entries[0].matches(&own));
        for other in [
            finding("duplicate-result", "weak-acks", ServiceFaultKind::LeaderLoss),
            finding("missing-result", "failure-ignored", ServiceFaultKind::LeaderLoss),
            finding("missing-result", "weak-acks", ServiceFaultKind::Restart),
        ] {
            assert!(!entries[0].matches(&other), "{other:?}");
        }
    }

    #[test]
    fn the_suggested_entry_names_a_diagnosis_and_so_outlasts_a_rewording() {
        let stall = |diagnosis, text: &str| Finding {
            diagnoses: vec![diagnosis],
            text: text.to_owned(),
            ..finding("no-progress", "unknown", ServiceFaultKind::Restart)
        };
        let line = suggest(&stall(NotRetried(ApiKey::EndTxn), "Some words.")).replace("\"\"", "\"Known.\"");
        let entry = &parse(&line).unwrap()[0];

        assert!(entry.matches(&stall(NotRetried(ApiKey::EndTxn), "Other words.")));
        assert!(!entry.matches(&stall(NotRetried(ApiKey::Produce), "Some words.")));
        assert!(!entry.matches(&stall(InconclusiveRequests, "Some words.")));
    }

    #[test]
    fn an_entry_may_quote_what_the_report_hides() {
        let finding = Finding {
            text: "no [hidden] in the order".to_owned(),
            diagnoses: vec![WrongField("[hidden]".to_owned())],
            secrets: scenario::secrets::Secrets::of(&[r#"{"program": {"env": {"FIELD": "amount"}}}"#]),
            ..finding("wrong-result", "unknown", ServiceFaultKind::Restart)
        };
        for (field, is_accepted) in [("amount", true), ("price", false)] {
            for key in
                [format!(r#""text": "no {field} in""#), format!(r#""diagnosis": "wrong-field:{field}""#)]
            {
                let entries =
                    parse(&format!(r#"[{{ "finding": "wrong-result", {key}, "reason": "x" }}]"#)).unwrap();
                assert_eq!(entries[0].matches(&finding), is_accepted, "{key}");
            }
        }
    }

    #[test]
    fn a_wrong_entry_is_refused_with_its_line() {
        for (entry, problem) in [
            (r#"{ "finding": "missing-results", "reason": "x" }"#, "missing-results"),
            (r#"{ "finding": "program-crash", "fault": "pause", "reason": "x" }"#, "fault"),
            (r#"{ "finding": "program-crash", "faults": "paws", "reason": "x" }"#, "paws"),
            (r#"{ "finding": "program-crash" }"#, "reason"),
            ("7", "7"),
            ("{ {", ""),
        ] {
            let (line, text) = parse(&format!("[\n{entry}\n]")).unwrap_err();
            assert!(line == 2 && text.contains(problem), "{entry}: {line}: {text}");
        }
    }
}
