//! The document of `audit --json`. The names of its fields are a public interface.

use std::collections::{BTreeMap, BTreeSet};

use account::Verdict;
use serde::Serialize;
use serde_json::{Value, json};

use super::accepted::EntryUsage;
use super::findings::{CountedHarm, Finding};
use super::json::{self, ImpactJson, RemedyJson};
use super::qualifications::PRESUMPTION;
use super::report::SurvivalReport;
use super::standing::{JudgedCaveat, Standing};
use crate::plans::{Aim, FaultPlan, Impact, Subject};

#[derive(Serialize)]
struct DifferenceJson<'a> {
    text: &'a str,
    file: Option<&'a str>,
    line: Option<usize>,
    name: &'a str,
    about: &'a BTreeSet<String>,
    unread: bool,
    render: Option<&'a str>,
    accepted: bool,
    entry: Option<Value>,
}

#[derive(Serialize)]
struct SubjectJson<'a> {
    kind: &'static str,
    name: Option<&'a str>,
    passed: bool,
    text: String,
    fault: String,
    seed: u64,
    simulated_as: Option<&'a str>,
    impact: ImpactJson<'a>,
    longest_outage_seconds: f64,
    failing_faults: Vec<&'a str>,
    remedy: Option<RemedyJson<'a>>,
    reproduce: Option<String>,
}

impl SurvivalReport<'_> {
    /// An audit has one case.
    pub fn audit_json(&self, verdict: Verdict) -> Value {
        let own = &self.cases[0];
        let search = &own.search;
        let difference = |JudgedCaveat { caveat, id, standing }: &'_ JudgedCaveat| {
            let is_open = *standing == Standing::Open;
            json!(DifferenceJson {
                text: &caveat.text,
                file: caveat.file.as_deref(),
                line: caveat.line,
                name: &id.name,
                about: &id.about,
                unread: caveat.is_unread,
                render: caveat.render.as_deref(),
                accepted: !is_open,
                entry: is_open.then(|| json::entry(own, id)),
            })
        };
        let entries = own.entries(self.survival.is_complete()).into_iter().map(|(entry, usage)| {
            let state = match usage {
                EntryUsage::Occurred { .. } => "occurred",
                EntryUsage::Gone => "gone",
                EntryUsage::Untried => "untried",
            };
            json!({ "name": entry.name, "about": entry.about, "reason": entry.reason, "state": state })
        });
        let undecided = own
            .undecided()
            .into_iter()
            .map(|it| json!({ "subjects": it.subjects, "differences": it.differences }));

        let mut document = json!({
            "scenario": search.source.scenario.name,
            "verdict": match verdict {
                Verdict::Undecided | Verdict::Interrupted => "incomplete",
                verdict => verdict.name(),
            },
            "presumes": PRESUMPTION,
            "version": search.source.scenario.cluster.release.to_string(),
            "runs": self.totals.runs,
            "planned": self.info().planned,
            "topics": search.source.topics().count(),
            "simulated_topics": search.sample().topics.iter().filter(|it| search.source.topic(&it.name).is_some()).count(),
            "max_outage_seconds": search.options.max_outage.as_secs_f64(),
            "faults": Vec::from_iter(search.single_faults().iter().map(Aim::name)),
            "differences": Vec::from_iter(own.diagnosis.differences.iter().map(difference)),
            "not_tested": ([search.not_tried(self.survival.max_faults), search.options.skipped.clone()].concat()),
            "undecided": Vec::from_iter(undecided),
            "accepted": Vec::from_iter(entries),
            "subjects": self.subjects_json(),
        });
        json::shared_keys(self).into_iter().for_each(|(key, value)| document[key] = value);
        document
    }

    /// Returns the worst plan of each subject, worst first.
    fn subjects_json(&self) -> Vec<Value> {
        let (own, answers) = (&self.cases[0], &self.survival.cases[0]);
        let mut harms: BTreeMap<&Subject, Vec<(&CountedHarm, &Finding)>> = BTreeMap::new();
        for finding in &own.diagnosis.findings {
            for harm in finding.all_harms().filter(|harm| harm.verdict != Verdict::Pass) {
                harms.entry(&harm.key.subject).or_default().push((harm, finding));
            }
        }
        let worst =
            |subject: &Subject| harms.get(subject)?.iter().min_by_key(|(harm, _)| harm.rank()).copied();

        let mut subjects = Vec::from_iter(&answers.subjects);
        subjects.sort_by_cached_key(|subject| worst(subject).map(|(harm, _)| harm.rank()).ok_or(()));
        let unharmed = Impact::default();
        let of_subject = |subject: &Subject| {
            let single = answers.single_faults.get(subject);
            let longest = single.and_then(|it| it.longest.as_ref());
            let longest_outage_seconds = longest.map_or(0.0, |it| it.impact().down_seconds);
            let example = worst(subject).map(|(harm, _)| &harm.example).or(longest);
            let names = example.iter().flat_map(|it| it.tried.entry.plan.aims()).map(Aim::name);
            let simulated = example.map(|it| &it.simulated).filter(|simulated| *simulated != subject);

            let (kind, name) = json::kind_and_name(subject);
            json!(SubjectJson {
                kind,
                name,
                passed: worst(subject).is_none(),
                text: worst(subject).map_or_else(
                    || format!("{subject} loses nothing, and waits at most {longest_outage_seconds:.1} s"),
                    |(harm, _)| harm.claim(false),
                ),
                fault: names.reduce(|all, next| all + "," + &next).unwrap_or(FaultPlan::NO_FAULT.to_owned()),
                seed: example.map_or(own.search.seed, |it| it.tried.summary.seed),
                simulated_as: simulated.and_then(|equal| json::kind_and_name(equal).1),
                impact: json::impact(example.map_or(&unharmed, |it| it.impact())),
                longest_outage_seconds,
                failing_faults: single
                    .iter()
                    .flat_map(|it| &it.harmful)
                    .map(|(_, name)| name.as_str())
                    .collect(),
                remedy: worst(subject).and_then(|(_, finding)| json::remedy(finding)),
                reproduce: match example {
                    Some(example) => own.replay_command(example).or_else(|| own.plan_of(worst(subject)?.1).1),
                    None => Some(format!("{} --replay {}", own.commands.own, FaultPlan::NO_FAULT)),
                },
            })
        };
        subjects.into_iter().map(of_subject).collect()
    }
}
