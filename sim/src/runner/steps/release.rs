//! The key `kafka` of a step: finds the release that it names among those that the caller has supplied.

use std::sync::Arc;

use scenario::diagnostic::Diagnostic;
use scenario::{Step, Verb};
use world::ObservedNodes;
use world::program::node::Distribution;

use crate::runner::environment::capabilities;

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
    pub(crate) fn diagnostic(&self, text: &str) -> Diagnostic {
        let span = capabilities::span_of_key(text, capabilities::start_of_line(text, self.line), "kafka");
        Diagnostic::new(span, self.to_string()).help(self.help())
    }
}

/// Returns the release that a step names, if it names one.
pub(crate) fn of_step<'a>(
    nodes: Option<&'a ObservedNodes>,
    step: &Step,
) -> Result<Option<&'a Arc<dyn Distribution>>, MissingRelease> {
    let Some(version) = &step.kafka_version else { return Ok(None) };
    nodes.and_then(|nodes| nodes.distribution_named(version)).map(Some).ok_or_else(|| MissingRelease {
        version: version.clone(),
        line: step.line,
        is_on_core: nodes.is_none_or(|nodes| nodes.distribution.is_none()),
    })
}

/// Checks that the nodes have every release that these steps name.
pub(crate) fn check(nodes: Option<&ObservedNodes>, steps: &[Step]) -> Result<(), MissingRelease> {
    steps.iter().try_for_each(|step| match &step.verb {
        Verb::Repeat(repeat) => check(nodes, &repeat.steps),
        _ => of_step(nodes, step).map(drop),
    })
}
