//! Formats the findings for a terminal, as JSON, and for CI systems.

use std::fmt::Write;

use reports::Verdict;
use reports::ci::{Case, Failure, Outcome, Suite};
use reports::terminal::{Verbosity, WIDTH};
use serde::Serialize;
use serde_json::Value;

use crate::audit::findings::{Finding, Findings, Impact, Subject};
use crate::audit::plan::Audit;

/// The most findings that the terminal shows in full, and the most other faults that it names for each.
const MAX_FINDINGS: usize = 20;
const MAX_OTHER_FAULTS: usize = 3;

/// The findings of an audit, with what is needed to describe them.
pub struct Summary<'a> {
    pub audit: &'a Audit,
    pub findings: &'a Findings,
    /// The user's command line, without `--seeds` and the options for output.
    pub command: String,
    /// The number of runs that were planned.
    pub planned: u64,
    /// The faults that the user has left out.
    pub skipped: &'a [String],
}

impl Summary<'_> {
    /// Returns the command that replays the worst run of a finding.
    pub fn replay(&self, finding: &Finding) -> String {
        let (_, fault, seed) = finding.worst;
        let name = self.audit.faults[fault].name();
        format!("{} --seeds {seed}..{seed} --replay {}", self.command, scenario::text::shell_quote(&name))
    }

    fn max_outage(&self) -> f64 {
        self.audit.max_outage.as_secs_f64()
    }

    /// Describes the worst impact on a subject in one sentence.
    pub fn headline(&self, finding: &Finding) -> String {
        let (impact, fault, _) = &finding.worst;
        let fault = self.audit.faults[*fault].description();
        format!("{} {} when {fault}", finding.subject, self.effect(&finding.subject, impact))
    }

    fn effect(&self, subject: &Subject, impact: &Impact) -> String {
        let down = format!("{:.1} s", impact.down_seconds);
        match subject {
            Subject::Cluster if impact.loses_metadata => "loses all its topics, settings and ACLs".to_owned(),
            _ if impact.failure.is_some() && impact.lost == 0 => "does not recover".to_owned(),
            Subject::Cluster => "recovers".to_owned(),
            Subject::Group(_) => format!("reads nothing for {down}"),
            Subject::Topic(_) if impact.lost > 0 => format!("loses {} acknowledged messages", impact.lost),
            Subject::Topic(_) if impact.rejected > 0 => format!("fails {} sends", impact.rejected),
            Subject::Topic(_) if impact.exceeds(self.max_outage()) => {
                format!("has a partition down for {down}")
            }
            Subject::Topic(_) => format!("loses nothing, and writes wait at most {down}"),
        }
    }

    /// Returns the lines below the headline.
    pub fn details(&self, finding: &Finding) -> Vec<String> {
        let (impact, worst, _) = &finding.worst;
        let mut lines: Vec<String> = impact.failure.iter().cloned().collect();
        let (seconds, longest) = finding.longest;
        if longest != *worst && seconds > self.max_outage() {
            lines.push(format!(
                "It is down for {seconds:.1} s when {}.",
                self.audit.faults[longest].description()
            ));
        }
        if impact.lost == 0 && impact.failure.is_none() {
            lines.extend(cause(impact).map(|cause| format!("Why: {cause}.")));
            lines.extend(impact.error.iter().map(|error| format!("The producer's last error is {error}.")));
        }
        let others = finding.faults.iter().filter(|fault| ![*worst, longest].contains(fault));
        let others: Vec<String> = others.map(|fault| self.audit.faults[*fault].description()).collect();
        if !others.is_empty() {
            let more = others.len().saturating_sub(MAX_OTHER_FAULTS);
            let more = if more > 0 { format!(", and in {more} more") } else { String::new() };
            lines.push(format!(
                "It also fails when {}{more}.",
                others[..others.len().min(MAX_OTHER_FAULTS)].join(", when ")
            ));
        }
        lines.push(match &finding.remedy {
            Some(remedy) => {
                let label = if remedy.impact.exceeds(self.max_outage()) { "Not enough" } else { "Remedy" };
                format!(
                    "{label}: with {}, it {}.",
                    remedy.change,
                    self.effect(&finding.subject, &remedy.impact)
                )
            }
            None => "No remedy was tried.".to_owned(),
        });
        lines
    }

    pub fn terminal(&self, verbosity: Verbosity) -> String {
        let mut text = match verbosity {
            Verbosity::Quiet => String::new(),
            Verbosity::Normal => self.describe_findings(MAX_FINDINGS),
            Verbosity::Verbose => self.describe_findings(usize::MAX),
        };
        text.extend(self.skipped_faults().map(|line| wrapped("", &line)));
        text + &self.verdict()
    }

    pub fn skipped_faults(&self) -> Option<String> {
        (!self.skipped.is_empty()).then(|| format!("Not tested (--skip): {}", self.skipped.join(", ")))
    }

    fn describe_findings(&self, limit: usize) -> String {
        let (failing, mut text) = (self.findings.failing(), self.introduction());
        for finding in failing.iter().take(limit) {
            text.push('\n');
            text += &wrapped("", &self.headline(finding));
            text.extend(self.details(finding).iter().map(|line| wrapped("  ", line)));
            let _ = writeln!(text, "  {}", self.replay(finding));
        }
        if failing.len() > limit {
            let _ =
                writeln!(text, "\n{} more findings are in --json, and -v shows them.", failing.len() - limit);
        }
        let passing = self.findings.all().into_iter().filter(|finding| finding.faults.is_empty());
        let passing: Vec<&Finding> = passing.filter(|finding| finding.subject != Subject::Cluster).collect();
        if let Some(worst) = passing.first() {
            let (seconds, fault) = (worst.longest.0, self.audit.faults[worst.longest.1].description());
            let loses_metadata = failing.iter().any(|finding| finding.worst.0.loses_metadata);
            let otherwise = if loses_metadata { " otherwise" } else { "" };
            let _ = writeln!(
                text,
                "\nTopics and groups that{otherwise} lose nothing and recover in time: {}.",
                passing.len()
            );
            text += &wrapped(
                "",
                &format!("Their longest pause is {seconds:.1} s: {}, when {fault}.", worst.subject),
            );
        }
        text + "\n"
    }

    fn verdict(&self) -> String {
        match (self.findings.failing().len(), self.findings.runs) {
            (0, runs) if runs < self.planned => format!("INCOMPLETE: {runs} of {} runs\n", self.planned),
            (0, runs) => format!("PASS: {runs} runs\n"),
            (1, runs) => format!("FAIL: 1 finding in {runs} of {} runs\n", self.planned),
            (count, runs) => format!("FAIL: {count} findings in {runs} of {} runs\n", self.planned),
        }
    }

    pub fn introduction(&self) -> String {
        let Audit { scenario, groups, faults, max_outage, .. } = self.audit;
        let partitions: i32 = scenario.topics.iter().map(|topic| topic.partitions).sum();
        format!(
            "nodes: {}, topics: {}, partitions: {partitions}, groups: {}, faults: {}\n\
             An outage may last {max_outage}. A node that dies returns after {}.\n",
            scenario.cluster.nodes.len(),
            scenario.topics.len(),
            groups.len(),
            faults.len(),
            self.audit.away()
        )
    }

    pub fn json(&self) -> Value {
        let subject = |finding: &Finding| {
            let (kind, name) = match &finding.subject {
                Subject::Cluster => ("cluster", None),
                Subject::Topic(name) => ("topic", Some(name.clone())),
                Subject::Group(name) => ("group", Some(name.clone())),
            };
            SubjectJson {
                kind,
                name,
                passed: finding.faults.is_empty(),
                text: self.headline(finding),
                fault: self.audit.faults[finding.worst.1].name(),
                seed: finding.worst.2,
                impact: ImpactJson::of(&finding.worst.0),
                longest_outage_seconds: crate::sweep::summary::round(finding.longest.0),
                failing_faults: finding.faults.iter().map(|fault| self.audit.faults[*fault].name()).collect(),
                remedy: finding.remedy.as_ref().map(|remedy| RemedyJson {
                    change: remedy.change.clone(),
                    passed: !remedy.impact.exceeds(self.max_outage()),
                    impact: ImpactJson::of(&remedy.impact),
                }),
                reproduce: self.replay(finding),
            }
        };
        reports::json::to_value(&Document {
            scenario: &self.audit.scenario.name,
            verdict: self.findings.verdict().name(),
            runs: self.findings.runs,
            planned: self.planned,
            max_outage_seconds: self.max_outage(),
            faults: self.audit.faults.iter().map(|fault| fault.name()).collect(),
            subjects: self.findings.all().into_iter().map(subject).collect(),
        })
    }

    /// Returns a test case for each subject. `line` finds a subject in the user's file.
    pub fn suite(&self, file: String, seconds: f64, line: impl Fn(&Subject) -> usize) -> Suite {
        let case = |finding: &Finding| {
            let line = line(&finding.subject);
            let failure = Failure {
                rule: "audit".to_owned(),
                error: finding.subject == Subject::Cluster && self.findings.verdict() == Verdict::Crash,
                line,
                message: self.headline(finding),
                detail: self.details(finding).join("\n"),
                reproduce: self.replay(finding),
            };
            let outcome =
                if finding.faults.is_empty() { Outcome::Passed } else { Outcome::Failed(vec![failure]) };
            Case { name: finding.subject.to_string(), seconds: 0.0, line, outcome }
        };
        let cases = self.findings.all().into_iter().map(case).collect();
        Suite { name: format!("audit of {}", self.audit.scenario.name), file, seconds, summary: None, cases }
    }
}

/// Wraps a paragraph with a hanging indent. Names stay whole, so that they can be searched for and copied.
fn wrapped(indent: &str, text: &str) -> String {
    let hanging = format!("{indent}  ");
    let options = textwrap::Options::new(WIDTH)
        .initial_indent(indent)
        .subsequent_indent(&hanging)
        .break_words(false)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(text, options) + "\n"
}

fn cause(impact: &Impact) -> Option<String> {
    (!impact.causes.is_empty()).then(|| reports::outage::because(&impact.causes))
}

/// The format of `audit --json`. The names of its fields are a public interface.
#[derive(Serialize)]
struct Document<'a> {
    scenario: &'a str,
    verdict: &'static str,
    runs: u64,
    planned: u64,
    max_outage_seconds: f64,
    faults: Vec<String>,
    subjects: Vec<SubjectJson>,
}

#[derive(Serialize)]
struct SubjectJson {
    kind: &'static str,
    name: Option<String>,
    passed: bool,
    text: String,
    fault: String,
    seed: u64,
    impact: ImpactJson,
    longest_outage_seconds: f64,
    failing_faults: Vec<String>,
    remedy: Option<RemedyJson>,
    reproduce: String,
}

#[derive(Serialize)]
struct RemedyJson {
    change: String,
    passed: bool,
    impact: ImpactJson,
}

#[derive(Serialize)]
struct ImpactJson {
    lost: u64,
    rejected: u64,
    down_seconds: f64,
    last_error: Option<String>,
    failure: Option<String>,
    cause: Option<String>,
}

impl ImpactJson {
    fn of(impact: &Impact) -> ImpactJson {
        let Impact { failure, lost, rejected, down_seconds, error, .. } = impact.clone();
        ImpactJson {
            lost,
            rejected,
            down_seconds: crate::sweep::summary::round(down_seconds),
            last_error: error,
            failure,
            cause: cause(impact),
        }
    }
}
