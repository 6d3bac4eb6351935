//! Enumerates the runs of a sweep (seeds x scenarios x variants x a matrix of options) and the shard that this process
//! executes.

use std::ops::Range;
use std::sync::Arc;

use account::Verdict;
use scenario::text::{quote_argument, quote_path};
use scenario::{Scenario, ScenarioFile};
use serde_json::{Map, Value};
use sim::runner::{self, Addons, Outcome, Recorders, RunError, Setup};

use super::failure_id::FailureId;
use super::failures::FailureKind;
use super::seeds::SeedSet;
use super::summary::RunSummary;

/// The runs of a sweep, numbered from 0: by seed, then by case.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The scenario as the user names it. Of several, all files and folders that the user has named.
    pub scenario: String,
    pub seeds: SeedSet,
    /// The variants and options that each seed runs. Those of one scenario are adjacent.
    pub cases: Vec<Case>,
    /// The 1-based index of this shard and the number of shards. Seeds are assigned round-robin.
    pub shard: (u64, u64),
    /// A hash that identifies the scenario together with its overrides. Of several, each [`Member`] has its own.
    pub fingerprint: String,
    /// What the named folders contain, and the verdict does not cover.
    pub skipped: Vec<Skipped>,
}

/// A file or link in a folder that a sweep leaves out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skipped {
    pub path: std::path::PathBuf,
    /// Completes a sentence that begins with the path, such as `is not a scenario`.
    pub reason: &'static str,
    /// True if it leads to a scenario that the sweep does not run.
    pub hides_scenario: bool,
}

impl Skipped {
    pub fn warning(&self) -> String {
        format!("{} {}, and is skipped", self.path.display(), self.reason)
    }
}

/// One of the scenarios of a sweep of several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its position among them.
    pub index: usize,
    /// The path or the built-in name, as `highwater run` takes it.
    pub name: String,
    /// The path for annotations.
    pub file: String,
    /// The fingerprint that a sweep of this scenario alone has.
    pub fingerprint: String,
}

/// A variant with options of the matrix.
#[derive(Clone, Debug)]
pub struct Case {
    /// `None` in a sweep of one scenario.
    pub member: Option<Member>,
    pub scenario: Arc<Scenario>,
    pub addons: Addons,
    pub variant: Option<String>,
    /// The values that the matrix sets, by setting or JSON pointer. A secret one is replaced by its position, as in `[hidden] 2`.
    pub matrix: Map<String, Value>,
    /// The same as overrides, with their secrets.
    pub cell: Vec<String>,
    /// The options of `highwater run` that select this case.
    pub arguments: String,
    /// The failure that the sweep of a record or of a saved failure looks for.
    pub recorded_failure: Option<FailureId>,
    /// True if `highwater test` has saved the scenario.
    pub is_saved_failure: bool,
}

impl Case {
    /// Returns what names the case in any version of its files, wherever those are.
    pub fn key(&self) -> String {
        let file = self.member_name().and_then(|name| std::path::Path::new(name).file_name());
        format!("{}{}", file.map_or(String::new(), |name| format!("{}: ", name.display())), self.name())
    }

    /// Returns the name of the scenario, if the sweep has several.
    pub fn member_name(&self) -> Option<&str> {
        self.member.as_ref().map(|member| member.name.as_str())
    }

    /// Returns a text about this case, after the name of the scenario if the sweep has several.
    pub fn label(&self, text: &str) -> String {
        self.member_name().map_or_else(|| text.to_owned(), |name| format!("{name}: {text}"))
    }

    /// Returns a name that is unique in the sweep.
    pub fn full_name(&self) -> String {
        match self.member_name() {
            Some(name) if self.variant.is_none() && self.matrix.is_empty() => name.to_owned(),
            _ => self.label(&self.name()),
        }
    }

    /// Returns the name of one of its checks. That of a scenario without a variant stays when variants are added.
    pub fn check_name(&self, check: &str) -> String {
        if self.variant.is_none() && self.matrix.is_empty() {
            return check.to_owned();
        }
        format!("{}: {check}", self.name())
    }

    /// Returns the name within its scenario: the variant, followed by the matrix values.
    pub fn name(&self) -> String {
        let mut name = self.variant.clone().unwrap_or_else(|| "(no variant)".to_owned());
        for (key, value) in &self.matrix {
            name.push_str(&format!(" {key}={}", format_value(value)));
        }
        name
    }
}

/// Formats a value as it is written after `--set KEY=`.
fn format_value(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// An argument of `--matrix` that is not of the form `KEY=V1,V2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a setting or a JSON pointer and its values, such as acks=1,all or /topics/0/partitions=1,3"
)]
pub struct InvalidAxis;

/// A run of a sweep that cannot be made.
#[derive(Debug, thiserror::Error)]
#[error("error: seed {seed}: {source}\n  = help: {reproduce}")]
pub struct SeedError {
    pub seed: u64,
    pub source: Box<RunError>,
    /// The command that repeats the run.
    pub reproduce: String,
}

/// Parses a matrix axis, `KEY=V1,V2`. Commas inside brackets, braces and quotes belong to a value.
pub fn parse_axis(text: &str) -> Result<(String, Vec<String>), InvalidAxis> {
    let (key, values) =
        text.split_once('=').filter(|(p, v)| !p.is_empty() && !v.is_empty()).ok_or(InvalidAxis)?;
    let (mut parts, mut depth, mut quoted, mut escaped) = (vec![String::new()], 0_i32, false, false);
    for c in values.chars() {
        match c {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            '[' | '{' if !quoted => depth += 1,
            ']' | '}' if !quoted => depth -= 1,
            ',' if !quoted && depth == 0 => {
                parts.push(String::new());
                continue;
            }
            _ => {}
        }
        parts.last_mut().expect("the list of values starts with one element").push(c);
    }
    Ok((key.to_owned(), parts))
}

/// Returns the cells of a matrix, each as a list of keys and values.
fn product(axes: &[(String, Vec<String>)]) -> Vec<Vec<(String, String)>> {
    let mut cells = vec![Vec::new()];
    for (key, values) in axes {
        let with = |cell: &Vec<(String, String)>| {
            let cell = cell.clone();
            values
                .iter()
                .map(move |v| [cell.clone(), vec![(key.clone(), v.clone())]].concat())
                .collect::<Vec<_>>()
        };
        cells = cells.iter().flat_map(with).collect();
    }
    cells
}

/// Returns the named variant (`none` is the base scenario), or all variants.
pub fn variants(file: &ScenarioFile, named: Option<&str>) -> Vec<Option<String>> {
    match named {
        Some("none") => vec![None],
        Some(name) => vec![Some(name.to_owned())],
        None => std::iter::once(None).chain(file.variants.iter().cloned().map(Some)).collect(),
    }
}

/// Returns the cases of a scenario: each variant with each cell of the matrix. `apply` builds the scenario
/// for a variant and overrides; `extra_arguments` is appended to the command line of each case.
pub fn cases<E>(
    addons: &Addons,
    variants: &[Option<String>],
    overrides: &[String],
    axes: &[(String, Vec<String>)],
    extra_arguments: &str,
    apply: impl Fn(Option<&str>, &[String]) -> Result<Scenario, E>,
) -> Result<Vec<Case>, E> {
    let mut cases = Vec::new();
    for variant in variants {
        for cell in product(axes) {
            let set: Vec<String> = cell.iter().map(|(key, value)| format!("{key}={value}")).collect();
            let all = [overrides, &set].concat();
            let scenario = apply(variant.as_deref(), &all)?;
            let mut arguments =
                variant.as_ref().map_or(String::new(), |v| format!(" --variant {}", quote_argument(v)));
            arguments.push_str(&scenario.secrets.set_options(&all));
            arguments.push_str(extra_arguments);
            arguments.push_str(addons.allow_flag(&scenario));
            let shown = |((key, text), (_, axis)): (&(String, String), &(String, Vec<String>))| {
                (key.clone(), shown_value(&scenario, key, text, axis))
            };
            let matrix = cell.iter().zip(axes).map(shown).collect();
            cases.push(Case {
                member: None,
                recorded_failure: None,
                is_saved_failure: false,
                scenario: Arc::new(scenario),
                addons: addons.clone(),
                variant: variant.clone(),
                matrix,
                cell: set,
                arguments,
            });
        }
    }
    Ok(cases)
}

/// Returns one of the values of an axis for reports, in which it must differ from the others.
fn shown_value(scenario: &Scenario, key: &str, text: &str, axis: &[String]) -> Value {
    let hidden = scenario.secrets.hide_value(key, text);
    if hidden == text {
        return serde_json::from_str(text).unwrap_or_else(|_| Value::from(text));
    }
    let position = axis.iter().take_while(|other| *other != text).count() + 1;
    format!("{hidden} {position}").into()
}

impl Plan {
    /// Returns the indexes of the cases of each scenario.
    pub fn cases_by_scenario(&self) -> Vec<Range<usize>> {
        let mut start = 0;
        let range = |cases: &[Case]| {
            start += cases.len();
            start - cases.len()..start
        };
        self.cases.chunk_by(|a, b| a.member == b.member).map(range).collect()
    }

    /// Returns the scenarios of a sweep of several, and nothing for a sweep of one.
    pub fn members(&self) -> Vec<&Member> {
        self.cases_by_scenario()
            .into_iter()
            .filter_map(|cases| self.cases[cases.start].member.as_ref())
            .collect()
    }

    /// Returns the hash that identifies the scenario of a case.
    pub fn fingerprint_of(&self, case: usize) -> &str {
        self.cases[case].member.as_ref().map_or(&self.fingerprint, |member| &member.fingerprint)
    }

    /// Returns the number of runs in all shards together.
    pub fn total_runs(&self) -> u64 {
        self.seeds.count().saturating_mul(self.cases.len() as u64)
    }

    /// Returns the number of seeds in this shard.
    pub(crate) fn shard_seeds(&self) -> u64 {
        self.seeds.count_in_shard(self.shard)
    }

    /// Returns the number of runs in this shard.
    pub fn len(&self) -> u64 {
        self.shard_seeds().saturating_mul(self.cases.len() as u64)
    }

    /// Returns true if this shard has no runs.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the seed and the case index of a run of this shard.
    pub fn seed_and_case(&self, number: u64) -> (u64, usize) {
        let cases = self.cases.len() as u64;
        (self.seeds.at_in_shard(self.shard, number / cases), (number % cases) as usize)
    }

    /// Returns the index of a run among those of all shards.
    pub(crate) fn global_index(&self, seed: u64, case: usize) -> u64 {
        self.seeds.position(seed).expect("the run is one of the plan") * self.cases.len() as u64 + case as u64
    }

    /// Returns the command line that reproduces a run.
    pub fn reproduce(&self, seed: u64, case: usize) -> String {
        let file = quote_path(self.cases[case].member_name().unwrap_or(&self.scenario).as_ref());
        format!("highwater run {file} --seed {seed}{}", self.cases[case].arguments)
    }

    /// Executes a run. Returns an error if its world cannot be built.
    pub fn run(&self, number: u64) -> Result<RunSummary, SeedError> {
        self.run_with(number, Recorders::default()).map(|(summary, _)| summary)
    }

    /// Like [`Plan::run`], for a caller that needs more than the summary. A run that has crashed has no outcome.
    pub(crate) fn run_with(
        &self,
        number: u64,
        recorders: Recorders,
    ) -> Result<(RunSummary, Option<Outcome>), SeedError> {
        let (seed, case) = self.seed_and_case(number);
        let reproduce = self.reproduce(seed, case);
        let setup = Setup { reproduce, recorders, ..Setup::new(seed, &self.cases[case].addons) };
        let recorded = self.cases[case].recorded_failure.as_ref();
        let failures_of = if self.cases[case].is_saved_failure {
            FailureId::all_except_missed_fault
        } else {
            FailureId::all_of
        };
        match runner::run(&self.cases[case].scenario, &setup) {
            Ok(outcome) => {
                let summary = RunSummary {
                    failure: FailureKind::of(&outcome),
                    same_failure: recorded.map(|failure| failure.is_among(&failures_of(&outcome))),
                    ..RunSummary::from_report(case, &outcome.report)
                };
                Ok((summary, Some(outcome)))
            }
            Err(RunError::Crash(crash)) => {
                Ok((RunSummary::failed(case, seed, Verdict::Crash, crash.to_string()), None))
            }
            Err(source) => Err(SeedError { seed, source: Box::new(source), reproduce: setup.reproduce }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn axis_values_are_split_at_top_level_commas() {
        let fingerprint = |text| parse_axis(text).map(|(_, values)| values);
        assert_eq!(fingerprint("/a=1,2"), Ok(vec!["1".to_owned(), "2".to_owned()]));
        assert_eq!(fingerprint("/a=[1,2],{\"b\":3,\"c\":\"x,y\"}").map(|v| v.len()), Ok(2));
        assert_eq!(fingerprint("/a=\"x,y\",z").map(|v| v.len()), Ok(2));
        assert!(fingerprint("=1").is_err() && fingerprint("/a").is_err() && fingerprint("/a=").is_err());
        let axes = [parse_axis("/a=1,2").unwrap(), parse_axis("/b=x,y,z").unwrap()];
        let cells = product(&axes);
        assert_eq!(cells.len(), 6);
        assert_eq!(cells[1], [("/a".to_owned(), "1".to_owned()), ("/b".to_owned(), "y".to_owned())]);
        assert_eq!(product(&[]), [vec![]]);
    }

    #[test]
    fn shards_cover_every_run_once() {
        let text =
            r#"{ "title": "t", "cluster": { "brokers": 1 }, "steps": [], "variants": { "a": {}, "b": {} } }"#;
        let file = scenario::parse("t.json".as_ref(), text.to_owned()).unwrap();
        let apply = |variant: Option<&str>, set: &[String]| file.with_overrides(variant, set);
        let cases = cases(
            &Addons::default(),
            &variants(&file, None),
            &[],
            &[parse_axis("/limit=1h,2h").unwrap()],
            "",
            apply,
        )
        .unwrap();
        assert_eq!(cases.len(), 6);
        assert_eq!(cases[3].arguments, " --variant a --set '/limit=2h'");
        let whole = Plan {
            scenario: "t".into(),
            seeds: "5..9,12,40".parse().unwrap(),
            cases,
            shard: (1, 1),
            fingerprint: String::new(),
            skipped: Vec::new(),
        };
        assert_eq!(whole.len(), 42);
        let mut indexes = Vec::new();
        for index in 1..=9 {
            let part = Plan { shard: (index, 9), ..whole.clone() };
            indexes.extend(
                (0..part.len())
                    .map(|n| part.seed_and_case(n))
                    .map(|(seed, case)| part.global_index(seed, case)),
            );
        }
        indexes.sort_unstable();
        assert_eq!(indexes, (0..42).collect::<Vec<u64>>());
    }
}
