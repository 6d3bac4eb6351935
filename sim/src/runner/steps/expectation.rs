//! The verb `expect`: evaluates an expectation once, until it holds, or for as long as it must hold.

use history::film::format::{Focus, FocusKind, Harm};
use reports::StepReport;
use scenario::{Duration, Expect, ExpectField, Matcher, Step, Subject, Target};
use wire::sans_io::Nanos;

use super::awaited::awaited_by;
use super::evaluate::{self, View};
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment, TimeDependence};
use crate::runner::experiment::Ending;
use crate::runner::failure::StepFailure;
use crate::runner::{RunFailure, ScenarioRunner, TargetError};

/// The time for which a result from whole logs is reused while no partition changes, in nanoseconds.
const LOG_SCAN_INTERVAL: u64 = 100_000_000;
/// The interval grows by its own length for each this many records, which bounds the cost of long runs.
const RECORDS_PER_INTERVAL: u64 = 10_000;
/// The timeline does not mention a wait that is shorter than this, in nanoseconds.
const MIN_REPORTED_WAIT: u64 = 50_000_000;

impl ScenarioRunner {
    pub(crate) fn expect<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        written: &Expect,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let started = env.now();
        let expect = self.bind_targets(env.probe(), written)?;
        let (cluster, local) = self.localize(&expect);
        self.select(cluster);
        let mut poller = ExpectationPoller::new(&local);
        let mut held = match expect.within.or(E::EXPECTATION_GRACE) {
            Some(within) => poller.poll_until(self, env, within, true)?,
            None => {
                // Everything that is due at this instant happens first.
                self.run_for(env, 0)?;
                poller.holds(self, env.probe())
            }
        };
        let waited = env.now().since(started);
        let is_too_early = !held && expect.within.is_none();
        if let Some(span) = expect.holds_for.filter(|_| held) {
            held = !poller.poll_until(self, env, span, false)?;
        }
        let (Ok(found) | Err(found)) = poller.result;
        if !held {
            let within = expect.within.map_or(String::new(), |within| format!(" within {within}"));
            if expect.optional {
                self.log_step(env.now(), step, format!("waited for {written}{within}; found {found}"));
                report.detail = found;
                report.gave_up = true;
                return Ok(());
            }
            self.focus_film(env.probe(), &expect, &found);
            let failure = self.unmet(env.probe(), &local, format!("expected {expect}{within}"), found);
            if is_too_early {
                self.on_missing_within(env, &local);
            }
            return Err(failure);
        }
        report.detail = found;
        let after = match waited.0 {
            ..MIN_REPORTED_WAIT => String::new(),
            nanos => format!(" after {:.1} s", nanos as f64 / 1e9),
        };
        self.log_step(env.now(), step, format!("as expected{after}: {written}"));
        Ok(())
    }

    pub(crate) fn check_final_expectations<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        for (index, expect) in self.scenario.clone().finally.expect.iter().enumerate() {
            if !self.replay.checks_final_expectation(index) {
                continue;
            }
            let (cluster, local) = self.localize(expect);
            env.refresh(self, &inputs_of(&local));
            let result =
                self.in_cluster(cluster, |runner| evaluate::holds(&local, &env.probe().view(runner)));
            if let Err(found) = result {
                self.replay.log.ending = Ending::FinalExpectation(index);
                self.focus_film(env.probe(), expect, &found);
                let reason = format!("finally: expected {expect}");
                return Err(
                    self.in_cluster(cluster, |runner| runner.unmet(env.probe(), &local, reason, found))
                );
            }
        }
        Ok(())
    }

    /// Returns the failure of an expectation on the selected cluster, and looks up its causes.
    fn unmet(
        &mut self,
        probe: &impl ClusterProbe,
        expect: &Expect,
        reason: String,
        found: String,
    ) -> RunFailure {
        let awaited = awaited_by(expect, &probe.view(self));
        let failure = RunFailure::Expectation(StepFailure { reason, found: Some(found) });
        self.explain_failure(probe, failure, &awaited)
    }

    /// Records an unmet expectation in the film, whose page opens on its subject.
    fn focus_film(&mut self, probe: &impl ClusterProbe, expect: &Expect, found: &str) {
        if !self.observer.recorder.is_recording() {
            return;
        }
        let (cluster, local) = self.localize(expect);
        let unmet = local.fields.iter().filter(|field| {
            let alone = Expect { fields: vec![(*field).clone()], ..Expect::clone(&local) };
            self.in_cluster(cluster, |runner| evaluate::holds(&alone, &probe.view(runner))).is_err()
        });
        let mut harms: Vec<Harm> = unmet.filter_map(|(field, _)| harm_behind(*field)).collect();
        harms.sort_unstable();
        let (kind, name) = match &expect.subject {
            Subject::Partition(topic, index) => (FocusKind::Partition, format!("{topic}-{index}")),
            Subject::Topic(name) => (FocusKind::Topic, name.clone()),
            Subject::Client(name) => (FocusKind::Client, name.clone()),
            Subject::Group(name) => (FocusKind::Group, name.clone()),
            Subject::Quorum => (FocusKind::Quorum, expect.cluster.clone().unwrap_or_default()),
            _ => (FocusKind::Other, String::new()),
        };
        let hidden = |text: &str| self.scenario.secrets.hide(text).into_owned();
        let unmet = Some((hidden(&expect.to_string()), hidden(found)));
        let film = self.observer.recorder.builder().expect("the run is being filmed");
        film.set_focus(Focus { kind, name, harms, unmet });
    }

    /// Replaces roles and aliases by the names that they select now, so that they do not move during the step.
    fn bind_targets(&self, probe: &impl ClusterProbe, expect: &Expect) -> Result<Expect, TargetError> {
        let bind = |target: &Target| match target {
            Target::Name(name) if !self.aliases.contains_key(name) => Ok(vec![target.clone()]),
            target => Ok(self.resolve(probe, target)?.into_iter().map(Target::Name).collect()),
        };
        let mut bound = expect.clone();
        if let Subject::Node(target) = &expect.subject
            && let [node] = bind(target)?.as_slice()
        {
            bound.subject = Subject::Node(node.clone());
        }
        for (_, matcher) in &mut bound.fields {
            *matcher = bind_matcher(matcher, &bind)?;
        }
        Ok(bound)
    }
}

/// Returns the harm that a field measures. It may have happened long before the field is checked.
fn harm_behind(field: ExpectField) -> Option<Harm> {
    match field {
        ExpectField::Lost => Some(Harm::Loss),
        ExpectField::Missed => Some(Harm::Missed),
        ExpectField::Reprocessed => Some(Harm::Reprocessed),
        ExpectField::Duplicated => Some(Harm::Duplicate),
        ExpectField::Failed | ExpectField::Indefinite | ExpectField::Latency | ExpectField::LongestOutage => {
            Some(Harm::Outage)
        }
        _ => None,
    }
}

fn bind_matcher(
    matcher: &Matcher,
    bind: &dyn Fn(&Target) -> Result<Vec<Target>, TargetError>,
) -> Result<Matcher, TargetError> {
    let bind_all =
        |targets: &[Target]| targets.iter().map(bind).collect::<Result<Vec<_>, _>>().map(|all| all.concat());
    Ok(match matcher {
        Matcher::Id(target) => match bind(target)?.as_slice() {
            [one] => Matcher::Id(one.clone()),
            many => Matcher::AnyOf(many.to_vec()),
        },
        Matcher::AnyOf(targets) => Matcher::AnyOf(bind_all(targets)?),
        Matcher::Set(targets) => Matcher::Set(bind_all(targets)?),
        Matcher::Ordered(targets) => Matcher::Ordered(bind_all(targets)?),
        Matcher::HasLacks(has, lacks) => Matcher::HasLacks(bind_all(has)?, bind_all(lacks)?),
        Matcher::Not(inner) => Matcher::Not(Box::new(bind_matcher(inner, bind)?)),
        other => other.clone(),
    })
}

fn needs_logs(expect: &Expect) -> bool {
    expect.any(ExpectField::needs_logs)
        || matches!(expect.subject, Subject::Violation(_) | Subject::Mirror(_))
}

fn inputs_of(expect: &Expect) -> ConditionInputs {
    let time = if expect.any(ExpectField::is_windowed) {
        TimeDependence::Window
    } else if expect.any(ExpectField::counts_processing) {
        TimeDependence::Processing
    } else {
        TimeDependence::None
    };
    ConditionInputs {
        time,
        metadata: needs_logs(expect) || !matches!(expect.subject, Subject::Client(_) | Subject::Intercept(_)),
        offsets: needs_logs(expect)
            || expect.any(|field| {
                matches!(field, ExpectField::HighWatermark | ExpectField::LogEnd | ExpectField::Lag)
            }),
        groups: if let Subject::Group(group) = &expect.subject { vec![group.clone()] } else { Vec::new() },
        quorum: matches!(expect.subject, Subject::Quorum),
    }
}

/// Evaluates an expectation repeatedly, and skips the evaluations whose result cannot have changed.
pub(super) struct ExpectationPoller<'a> {
    expect: &'a Expect,
    /// The fields that need no scan of logs, if there are any.
    cheap_part: Option<Expect>,
    needs_logs: bool,
    /// Whether the result depends on the committed states of partitions alone.
    metadata_only: bool,
    /// The version of those states for which `result` was computed.
    metadata_version: Option<u64>,
    /// A description of what was found; `Ok` if the expectation held.
    result: Result<String, String>,
    last_scan: Option<LogScan>,
    /// The end of the current wait, in nanoseconds.
    deadline: u64,
}

/// The circumstances under which logs were last scanned. Times are in nanoseconds.
#[derive(Clone, Copy)]
struct LogScan {
    /// The number of partition changes and of findings.
    changes: (u64, usize),
    at: u64,
    expires_at: u64,
}

impl<'a> ExpectationPoller<'a> {
    pub fn new(expect: &'a Expect) -> ExpectationPoller<'a> {
        let is_cheap =
            |field: ExpectField| !field.needs_logs() && !matches!(expect.subject, Subject::Mirror(_));
        let cheap: Vec<_> = expect.fields.iter().filter(|(field, _)| is_cheap(*field)).cloned().collect();
        ExpectationPoller {
            expect,
            cheap_part: (!cheap.is_empty()).then(|| Expect { fields: cheap, ..expect.clone() }),
            needs_logs: needs_logs(expect),
            metadata_only: matches!(expect.subject, Subject::Topic(_) | Subject::Partition(..))
                && expect.fields.iter().all(|(field, _)| field.is_metadata()),
            metadata_version: None,
            result: Err(String::new()),
            last_scan: None,
            deadline: 0,
        }
    }

    /// Lets time pass until [`holds`](Self::holds) returns `wanted`. Returns `false` if it does not within `timeout`.
    pub fn poll_until<E: Environment>(
        &mut self,
        runner: &mut ScenarioRunner,
        env: &mut E,
        timeout: Duration,
        wanted: bool,
    ) -> Result<bool, RunFailure> {
        let deadline = env.now() + Nanos(timeout.0);
        self.deadline = deadline.0;
        runner.advance(env, deadline, &inputs_of(self.expect), |runner, probe| {
            self.holds(runner, probe) == wanted
        })
    }

    fn holds(&mut self, runner: &ScenarioRunner, probe: &impl ClusterProbe) -> bool {
        let version = runner.observer.cluster.partitions_version;
        if self.metadata_only && self.metadata_version.replace(version) == Some(version) {
            return self.result.is_ok();
        }
        let view = probe.view(runner);
        if !self.needs_logs {
            self.result = evaluate::holds(self.expect, &view);
        } else if let Some(result) = self.result_without_logs(&view) {
            (self.result, self.last_scan) = (result, None);
        } else if self.begin_scan_if_due(runner, &view) {
            self.result = match self.expect.subject {
                Subject::Mirror(_) => evaluate::holds(self.expect, &view),
                _ => evaluate::holds(self.expect, &probe.view(&runner.validated_against_logs(probe))),
            };
        }
        self.result.is_ok()
    }

    /// Returns the result if logs cannot change it: a cheap field does not hold, or the violation was already found.
    fn result_without_logs(&self, view: &dyn View) -> Option<Result<String, String>> {
        if let Subject::Violation(matcher) = &self.expect.subject {
            let result = evaluate::holds(self.expect, view);
            return (result.is_ok() != matches!(matcher, Matcher::Not(_))).then_some(result);
        }
        evaluate::holds(self.cheap_part.as_ref()?, view).err().map(Err)
    }

    /// Returns whether logs must be scanned again, and records the scan if so. A partition change always requires one,
    /// since a new leader may lack acknowledged records. So does the deadline.
    fn begin_scan_if_due(&mut self, runner: &ScenarioRunner, view: &dyn View) -> bool {
        let (now, observer) = (view.now(), &runner.observer);
        let changes = observer.change_counts();
        let is_due = self.last_scan.is_none_or(|scan| {
            scan.changes != changes || now >= scan.expires_at || now >= self.deadline && now > scan.at
        });
        if is_due {
            let logs = observer
                .cluster
                .partitions
                .keys()
                .filter_map(|(topic, index)| view.leader_log(topic, *index));
            let records: i64 = logs.map(|(end, _)| end).sum();
            let interval = LOG_SCAN_INTERVAL * (1 + records.unsigned_abs() / RECORDS_PER_INTERVAL);
            self.last_scan = Some(LogScan { changes, at: now, expires_at: now + interval });
        }
        is_due
    }
}
