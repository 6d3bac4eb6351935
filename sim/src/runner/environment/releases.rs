//! Checks of a run in which steps change the release of Apache Kafka that nodes run.

use std::collections::BTreeSet;
use std::sync::Arc;

use scenario::diagnostic::Diagnostic;
use scenario::{Scenario, Step, Verb};
use world::World;
use world::program::node::Distribution;

use super::capabilities;

/// A step names a release that the caller has not supplied.
#[derive(Debug, thiserror::Error)]
#[error("a step starts nodes on Apache Kafka {version}, but {}", self.reason())]
pub struct MissingRelease {
    version: String,
    /// The line on which the step begins, counted from 1.
    line: usize,
    is_on_core: bool,
}

impl MissingRelease {
    fn reason(&self) -> &'static str {
        if self.is_on_core {
            "Highwater's own nodes cannot change their release"
        } else {
            "that release is not loaded"
        }
    }

    pub fn help(&self) -> &'static str {
        if self.is_on_core {
            "use `highwater run` or `highwater sweep`, and name the release on which the nodes begin with --kafka \
             VERSION or --kafka-home DIR"
        } else {
            "write the version in a step or a variant of the file, and use `highwater run` or `highwater sweep`"
        }
    }

    /// Returns a diagnostic that points into `text`, the content of the scenario's file.
    pub(super) fn diagnostic(&self, text: &str) -> Diagnostic {
        let span = capabilities::span_of_key(text, capabilities::start_of_line(text, self.line), "kafka");
        Diagnostic::new(span, self.to_string()).help(self.help())
    }
}

/// Returns the release that a step names, if it names one.
pub(crate) fn of_step<'a>(
    scenario: &'a Scenario,
    step: &Step,
) -> Result<Option<&'a Arc<dyn Distribution>>, MissingRelease> {
    let Some(version) = &step.kafka_version else { return Ok(None) };
    scenario.distribution_named(version).map(Some).ok_or_else(|| MissingRelease {
        version: version.clone(),
        line: step.line,
        is_on_core: scenario.distribution().is_none(),
    })
}

/// Checks that a scenario has every release that these steps name.
pub(crate) fn check(scenario: &Scenario, steps: &[Step]) -> Result<(), MissingRelease> {
    steps.iter().try_for_each(|step| match &step.verb {
        Verb::Repeat(repeat) => check(scenario, &repeat.steps),
        _ => of_step(scenario, step).map(drop),
    })
}

/// Returns a warning for each setting that a node had while it ran a release without that setting. Real upgrades pass
/// through this state, so it is not refused.
pub(crate) fn ignored_settings(world: &World, scenario: &Scenario) -> BTreeSet<String> {
    let launches = world.procs().filter_map(|proc| world.node_log(proc)).flat_map(|log| &log.launches);

    let mut warnings = BTreeSet::new();
    for (version, config) in launches {
        let release = scenario.distribution_named(version).expect("a node runs a release of its scenario");
        for name in config.given.keys().filter(|name| !release.has_setting(name)) {
            // A setting that no release has belongs to a plugin.
            if let Some(other) = scenario.distributions().find(|other| other.has_setting(name)) {
                let other = other.version();
                warnings
                    .insert(format!("Apache Kafka {version} ignores the setting \"{name}\", unlike {other}"));
            }
        }
    }
    warnings
}
