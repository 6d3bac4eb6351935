//! Syntax of the process verbs (`kill`, `stop`, `power_off`, `pause`, `resume` and `start`), and of `wait`.

use super::{VerbInput, VerbSpec};
use crate::diagnostic::Diagnostic;
use crate::format::names::{TARGETS, only_nodes, targets};
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{DurationRange, Unsynced, Verb, units};

/// Keys that can accompany `power_off`.
pub(super) const EXTRA_KEYS: [Field; 1] = [opt(
    "unsynced",
    Schema::Words(&["by chance", "lost", "kept"]),
    "power_off: What happens to data that was not synced. `\"by chance\"` keeps a random part of it. \
     Default: `\"by chance\"`.",
)];

pub(super) static WAIT: VerbSpec = VerbSpec {
    key: opt(
        "wait",
        Schema::Either(
            &[Schema::Bool, Schema::DurationRange],
            "a duration such as \"10s\" or \"1s..5s\" (with stop: true or false)",
        ),
        "Lets virtual time pass.\n\
         stop: If false, the next step begins without waiting for the shutdown to end. Default: `true`.",
    )
    .taking(
        "a duration or a range\n\
         stop: `true` or `false`",
    ),
    extra_keys: &[],
    parse: |verb, _| Ok(Verb::Wait(span(verb)?)),
};

pub(super) static KILL: VerbSpec = VerbSpec {
    key: opt(
        "kill",
        TARGETS,
        "Kills nodes or clients at once, like `kill -9`. Data in the page cache survives.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Kill(targets(verb.value, names)?)),
};

pub(super) static STOP: VerbSpec = VerbSpec {
    key: opt(
        "stop",
        TARGETS,
        "Stops nodes or clients cleanly, like SIGTERM. A broker first hands its partitions to other \
         brokers, and a client closes.",
    ),
    extra_keys: &["wait"],
    parse: |verb, names| {
        let waits = verb.step.field("wait").and_then(Tree::boolean).unwrap_or(true);
        Ok(Verb::Stop(targets(verb.value, names)?, waits))
    },
};

pub(super) static POWER_OFF: VerbSpec = VerbSpec {
    key: opt(
        "power_off",
        TARGETS,
        "Cuts the power of nodes. Data that is only in the page cache can be lost.",
    ),
    extra_keys: &["unsynced", "covered"],
    parse: |verb, names| {
        let unsynced = match verb.step.field("unsynced").and_then(Tree::text) {
            Some("lost") => Unsynced::Lost,
            Some("kept") => Unsynced::Kept,
            _ => Unsynced::ByChance,
        };
        Ok(Verb::PowerOff(only_nodes(targets(verb.value, names)?, verb.value, names)?, unsynced))
    },
};

pub(super) static PAUSE: VerbSpec = VerbSpec {
    key: opt("pause", TARGETS, "Freezes nodes or clients, like SIGSTOP. Their connections stay open."),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Pause(targets(verb.value, names)?)),
};

pub(super) static RESUME: VerbSpec = VerbSpec {
    key: opt("resume", TARGETS, "Lets paused nodes or clients continue, like SIGCONT."),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Resume(targets(verb.value, names)?)),
};

pub(super) static START: VerbSpec = VerbSpec {
    key: opt(
        "start",
        TARGETS,
        "Starts nodes or clients that are down. If one is still shutting down, the step first waits for its exit, \
         for up to 10 minutes. `\"brokers\"` starts only the brokers that are down, and `\"controllers\"` only such \
         controllers.",
    ),
    extra_keys: &["cluster", "topics", "config", "unset", "address", "kafka"],
    parse: |verb, names| Ok(Verb::Start(targets(verb.value, names)?)),
};

fn span(verb: &VerbInput<'_>) -> Result<DurationRange, Diagnostic> {
    let tree = verb.value;
    tree.text().and_then(units::duration_range).ok_or_else(|| {
        let text = format!(
            "found {}, expected a duration such as \"10s\" or a range such as \"1s..5s\"",
            tree.describe()
        );
        tree.error(text)
    })
}
