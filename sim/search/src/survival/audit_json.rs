//! The document of `audit --json`. The names of its fields are a public interface.

use std::collections::BTreeMap;

use account::Verdict;
use serde_json::{Value, json};

use super::accepted::EntryUsage;
use super::findings::{CountedHarm, Finding};
use super::json;
use super::qualifications::PRESUMPTION;
use super::report::SurvivalReport;
use super::standing::{JudgedCaveat, Standing};
use crate::plans::{Aim, FaultPlan, Impact, Subject};

impl SurvivalReport<'_> {
    /// An audit has one case.
    pub fn audit_json(&self, verdict: Verdict) -> Value {
        let own = &self.cases[0];
        let search = &own.search;
        let difference = |JudgedCaveat { caveat, id, standing }: &'_ JudgedCaveat| {
            let is_open = *standing == Standing::Open;
            json!({
                "text": caveat.text,
                "file": caveat.file,
                "line": caveat.line,
                "name": id.name,
                "about": id.about,
                "unread": caveat.is_unread,
                "render": caveat.render,
                "accepted": !is_open,
                "entry": is_open.then(|| json::entry(own, id)),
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

        // How many plans a search has is known only at its end, but each fault has at least one.
        let single_runs = self.sweep.seeds.count().saturating_mul(search.single_faults().len() as u64 + 1);
        let mut document = json!({
            "scenario": search.source.scenario.name,
            "verdict": match verdict {
                Verdict::Undecided | Verdict::Interrupted => "incomplete",
                verdict => verdict.name(),
            },
            "presumes": PRESUMPTION,
            "version": search.source.scenario.cluster.release.to_string(),
            "runs": self.totals.runs,
            "planned": if self.survival.is_complete() { self.totals.runs } else { self.info().planned.max(single_runs) },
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

            let text = match worst(subject) {
                Some((harm, _)) => harm.claim(false),
                None => format!("{subject} loses nothing, and waits at most {longest_outage_seconds:.1} s"),
            };
            let reproduce = match example {
                Some(example) => own.replay_command(example).or_else(|| own.plan_of(worst(subject)?.1).1),
                None => Some(format!("{} --replay {}", own.commands.own, FaultPlan::NO_FAULT)),
            };
            let failing_faults = single.iter().flat_map(|it| &it.harmful).map(|(_, name)| name);
            let (kind, name) = json::kind_and_name(subject);
            json!({
                "kind": kind,
                "name": name,
                "passed": worst(subject).is_none(),
                "text": text,
                "fault": names.reduce(|all, next| all + "," + &next).unwrap_or(FaultPlan::NO_FAULT.to_owned()),
                "seed": example.map_or(own.search.seed, |it| it.tried.summary.seed),
                "simulated_as": simulated.and_then(|equal| json::kind_and_name(equal).1),
                "impact": json::impact(example.map_or(&unharmed, |it| it.impact())),
                "longest_outage_seconds": longest_outage_seconds,
                "failing_faults": Vec::from_iter(failing_faults),
                "remedy": worst(subject).and_then(|(_, finding)| json::remedy(finding)),
                "reproduce": reproduce,
            })
        };
        subjects.into_iter().map(of_subject).collect()
    }
}
