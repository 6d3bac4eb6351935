//! Syntax of the process verbs (`kill`, `stop`, `power_off`, `pause`, `resume` and `start`), and of `wait`.

use super::{Form, Written};
use crate::problem::Problem;
use crate::scenario::names::{WHOM, only_nodes, whom};
use crate::scenario::shape::{Field, Shape, opt};
use crate::scenario::tree::Tree;
use crate::scenario::{DurationRange, Unsynced, Verb, units};

/// Keys that can accompany `power_off`.
pub(super) const BESIDE: [Field; 1] = [opt(
    "unsynced",
    Shape::Words(&["by chance", "lost", "kept"]),
    "power_off: what happens to data that was not synced. Default: \"by chance\".",
)];

pub(super) static WAIT: Form = Form {
    key: opt(
        "wait",
        Shape::Either(
            &[Shape::Bool, Shape::DurationRange],
            "a duration such as \"10s\" or \"1s..5s\" (with stop: true or false)",
        ),
        "Let virtual time pass. In a stop step, false means: do not wait for the process to exit.",
    ),
    beside: &[],
    read: |verb, _| Ok(Verb::Wait(span(verb)?)),
};

pub(super) static KILL: Form = Form {
    key: opt("kill", WHOM, "Kill a process immediately (kill -9). The page cache survives."),
    beside: &[],
    read: |verb, names| Ok(Verb::Kill(whom(verb.value, names)?)),
};

pub(super) static STOP: Form = Form {
    key: opt(
        "stop",
        WHOM,
        "Stop a process gracefully (SIGTERM): a node performs a controlled shutdown, and a client closes.",
    ),
    beside: &["wait"],
    read: |verb, names| {
        let waits = verb.step.field("wait").and_then(Tree::boolean).unwrap_or(true);
        Ok(Verb::Stop(whom(verb.value, names)?, waits))
    },
};

pub(super) static POWER_OFF: Form = Form {
    key: opt("power_off", WHOM, "Cut the power of a host. The page cache is lost."),
    beside: &["unsynced", "covered"],
    read: |verb, names| {
        let unsynced = match verb.step.field("unsynced").and_then(Tree::text) {
            Some("lost") => Unsynced::Lost,
            Some("kept") => Unsynced::Kept,
            _ => Unsynced::ByChance,
        };
        Ok(Verb::PowerOff(only_nodes(whom(verb.value, names)?, verb.value, names)?, unsynced))
    },
};

pub(super) static PAUSE: Form = Form {
    key: opt("pause", WHOM, "Freeze a process (SIGSTOP)."),
    beside: &[],
    read: |verb, names| Ok(Verb::Pause(whom(verb.value, names)?)),
};

pub(super) static RESUME: Form = Form {
    key: opt("resume", WHOM, "Resume a paused process (SIGCONT)."),
    beside: &[],
    read: |verb, names| Ok(Verb::Resume(whom(verb.value, names)?)),
};

pub(super) static START: Form = Form {
    key: opt("start", WHOM, "Start a new process with the same configuration."),
    beside: &[],
    read: |verb, names| Ok(Verb::Start(whom(verb.value, names)?)),
};

fn span(verb: &Written<'_>) -> Result<DurationRange, Problem> {
    let tree = verb.value;
    tree.text().and_then(units::duration_range).ok_or_else(|| {
        let text = format!(
            "found {}, expected a duration such as \"10s\" or a range such as \"1s..5s\"",
            tree.what()
        );
        Problem::new(tree.span.clone(), text)
    })
}
