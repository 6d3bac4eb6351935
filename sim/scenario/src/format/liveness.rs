//! The key `liveness` of a program: a probe that restarts the program, as Kubernetes does.

use serde::{Deserialize, Serialize};

use super::NAMES;
use super::build::program::command;
use crate::Duration;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt};
use crate::syntax::tree::Tree;

const SECOND: u64 = 1_000_000_000;

/// The defaults of Kubernetes.
const DEFAULT_PERIOD: Duration = Duration(10 * SECOND);
const DEFAULT_TIMEOUT: Duration = Duration(SECOND);
const DEFAULT_FAILURES: u32 = 3;
const DEFAULT_GRACE: Duration = Duration(30 * SECOND);

/// Computing takes no virtual time, so even a large service starts within seconds, unless it waits for a dependency.
const DEFAULT_STARTUP: Duration = Duration(60 * SECOND);

/// The `restart` of a program that has a probe.
pub(super) const DEFAULT_RESTART: Duration = Duration(SECOND);

/// The bounds of `period` and `timeout`. Each check costs real time, and all durations must add up without overflow.
const MIN_INTERVAL: Duration = Duration(SECOND / 10);
const MAX_DURATION: Duration = Duration(3_600 * SECOND);

/// The variable from which Highwater's executable reads a [`ProbeConfig`], as JSON.
pub const PROBE_VARIABLE: &str = "HIGHWATER_PROBE";

pub(super) const FIELD: Field = opt(
    "liveness",
    LIVENESS,
    "A probe that restarts the program when it hangs. With it, `restart` is `\"1s\"` by default. Default: no \
     probe.",
);

const LIVENESS: Schema = Schema::Object(&Object {
    id: ObjectId::Liveness,
    name: "a liveness probe",
    doc: "A [liveness probe](../programs.md#liveness-probes) checks each instance of a program, and restarts the \
          instance after several failures. It needs either `port` or `command`.",
    fields: &[
        opt(
            "port",
            Schema::Int(1, 65_535),
            "The port to which the probe sends an HTTP GET. A status from 200 to 399 passes.",
        ),
        opt("path", Schema::Text, "The path of that request. Default: `\"/\"`."),
        opt(
            "command",
            NAMES,
            "An executable and its arguments. It runs with the program's directory and variables, and passes \
             if it exits with 0.",
        ),
        opt(
            "initial_delay",
            Schema::Duration,
            "The time from a start to the first check. Default: `\"0s\"`.",
        ),
        opt(
            "startup",
            Schema::Duration,
            "The time after `initial_delay` in which failures do not count, until the first check passes. \
             Default: `\"60s\"`.",
        ),
        opt("period", Schema::Duration, "The time between two checks. Default: `\"10s\"`."),
        opt("timeout", Schema::Duration, "The time after which a check fails. Default: `\"1s\"`."),
        opt(
            "failures",
            Schema::Int(1, 1_000),
            "The number of consecutive failures after which the program gets SIGTERM. Default: `3`.",
        ),
        opt("grace", Schema::Duration, "The time from SIGTERM to SIGKILL. Default: `\"30s\"`."),
    ],
});

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Liveness {
    pub check: LivenessCheck,
    pub initial_delay: Duration,
    pub startup: Duration,
    pub period: Duration,
    pub timeout: Duration,
    pub failures: u32,
    pub grace: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LivenessCheck {
    Http { port: u16, path: String },
    Command(Vec<String>),
}

/// What the process that makes the checks needs to know. It prints a line for each: [`ProbeConfig::PASSED`], or the
/// reason for the failure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeConfig {
    pub check: LivenessCheck,
    /// A name of the program's host.
    pub host: String,
    pub period: std::time::Duration,
    pub timeout: std::time::Duration,
}

impl ProbeConfig {
    pub const PASSED: &str = "passed";
}

impl Liveness {
    pub fn command(&self) -> Option<&[String]> {
        match &self.check {
            LivenessCheck::Command(words) => Some(words),
            LivenessCheck::Http { .. } => None,
        }
    }

    /// Returns the longest time from the first moment at which checks would fail to the end of the process.
    pub fn reaction_time(&self) -> Duration {
        Duration(self.period.0.max(self.timeout.0) * u64::from(self.failures) + self.timeout.0 + self.grace.0)
    }

    /// Returns the value of [`PROBE_VARIABLE`].
    pub fn to_variable(&self, host: &str) -> String {
        let config = ProbeConfig {
            check: self.check.clone(),
            host: host.to_owned(),
            period: std::time::Duration::from_nanos(self.period.0),
            timeout: std::time::Duration::from_nanos(self.timeout.0),
        };
        serde_json::to_string(&config).expect("it has no maps")
    }
}

pub(super) fn read(tree: &Tree) -> Result<Liveness, Diagnostic> {
    let duration = |key: &str, min: Duration| tree.optional(key, |value| duration_from(value, min));
    Ok(Liveness {
        check: check(tree)?,
        initial_delay: duration("initial_delay", Duration(0))?.unwrap_or(Duration(0)),
        startup: duration("startup", Duration(0))?.unwrap_or(DEFAULT_STARTUP),
        period: duration("period", MIN_INTERVAL)?.unwrap_or(DEFAULT_PERIOD),
        timeout: duration("timeout", MIN_INTERVAL)?.unwrap_or(DEFAULT_TIMEOUT),
        failures: tree.optional("failures", read::integer)?.unwrap_or(DEFAULT_FAILURES),
        grace: duration("grace", Duration(0))?.unwrap_or(DEFAULT_GRACE),
    })
}

fn check(tree: &Tree) -> Result<LivenessCheck, Diagnostic> {
    match (tree.field("port"), tree.field("path"), tree.field("command")) {
        (Some(port), _, None) => Ok(LivenessCheck::Http {
            port: read::integer(port)?,
            path: tree.optional("path", path)?.unwrap_or_else(|| "/".to_owned()),
        }),
        (None, None, Some(words)) => Ok(LivenessCheck::Command(command(words)?)),
        _ => Err(tree
            .error("a liveness probe needs either \"port\", with an optional \"path\", or \"command\"")
            .help("for example { \"port\": 8080, \"path\": \"/health\" }")),
    }
}

fn path(tree: &Tree) -> Result<String, Diagnostic> {
    let path = read::string(tree)?;
    if !path.starts_with('/') {
        return Err(tree.error(format!("found {path:?}, expected a path that begins with \"/\"")));
    }
    Ok(path)
}

fn duration_from(tree: &Tree, min: Duration) -> Result<Duration, Diagnostic> {
    let duration = read::duration(tree)?;
    if duration < min || duration > MAX_DURATION {
        return Err(tree.error(format!("found {duration}, expected a duration from {min} to {MAX_DURATION}")));
    }
    Ok(duration)
}
