//! Syntax of the verb `show`: a stop of a lesson.
//!
//! A run only notes the moment. The page reads the other keys from the text of the scenario in the film.

use super::VerbSpec;
use crate::Verb;
use crate::diagnostic::Diagnostic;
use crate::format::condition::check_checker_name;
use crate::format::value_sets::CHECKERS;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;

pub(super) static SHOW: VerbSpec = VerbSpec {
    key: opt(
        "show",
        Schema::Text,
        "Marks a moment at which the animation of a [lesson](../lessons.md) stops. This text is the headline \
         there, and the step's `note` appears below it. The step takes 1 µs.",
    ),
    extra_keys: &["hide", "draw", "metric", "challenge"],
    parse: |verb, _| {
        check_keys(verb.step)?;
        Ok(Verb::Show(read::string(verb.value)?))
    },
};

/// `page/src/learn/metrics.ts` derives each of them from a film.
const METRICS: &[&str] = &[
    "LogEndOffset",
    "UnderReplicatedPartitions",
    "UnderMinIsrPartitionCount",
    "OfflinePartitionsCount",
    "UncleanLeaderElectionsPerSec",
    "record-retry-total",
    "LAG",
    "AtMinIsrPartitionCount",
    "IsrShrinksPerSec",
    "LeaderCount",
    "PreferredReplicaImbalanceCount",
    "ActiveControllerCount",
    "ActiveBrokerCount",
    "FencedBrokerCount",
    "current-epoch",
    "record-error-total",
];

/// Keys that can accompany `show`.
pub(super) const EXTRA_KEYS: [Field; 4] = [
    opt(
        "hide",
        Schema::List(&Schema::Words(&[
            "roles",
            "offsets",
            "isr",
            "high_watermark",
            "controller",
            "acks",
            "disk",
            "epochs",
            "timers",
            "controllers",
            "min-isr",
            "racks",
            "offsets-topic",
        ])),
        "show: The parts of the picture to leave out. They stay hidden until a later `show` step has its \
         own `hide`.",
    ),
    opt(
        "draw",
        Schema::List(&Schema::Words(&[
            "disk",
            "epochs",
            "timers",
            "controllers",
            "min-isr",
            "racks",
            "offsets-topic",
        ])),
        "show: The details to add to the picture, from this step on. Default: those that matter in the run.",
    ),
    opt(
        "metric",
        Schema::Words(METRICS),
        "show: Draws a chart of this metric in place of the cluster. The lesson also shows the output of \
         the commands that have run since the previous `show`, and any checked output that no chart has shown.",
    ),
    opt(
        "challenge",
        CHALLENGE,
        "show: A short form of a task. The steps so far are its set-up, and a violation is its goal.",
    ),
];

const CHALLENGE: Schema = Schema::Object(&Object {
    id: ObjectId::Challenge,
    name: "a challenge",
    doc: "In a challenge, the student tries to cause a violation. The student can always send a message, \
          wait, and undo.",
    fields: &[
        req("violation", Schema::Text, "The challenge is solved when this checker reports a violation.")
            .with_values(&[CHECKERS]),
        req(
            "controls",
            Schema::List(&Schema::Words(&["kill", "cut", "acks", "elect"])),
            "What else the student may do. `\"kill\"` kills and starts processes, `\"cut\"` cuts and heals \
             links, `\"acks\"` changes that setting, and `\"elect\"` asks for an unclean election.",
        ),
    ],
});

fn check_keys(step: &Tree) -> Result<(), Diagnostic> {
    let Some(challenge) = step.field("challenge") else { return Ok(()) };
    if let Some(metric) = step.field("metric") {
        return Err(metric
            .error("a step with a challenge shows the cluster, and no metric")
            .help("write two steps"));
    }
    let violation = challenge.required("violation")?;
    check_checker_name(read::text(violation)?, &violation.span)
}

/// Checks that a variant with an `answer` has a question, and a stop of its own. `root` is the scenario without it.
pub(crate) fn check_answer(root: &Tree, variant: &Tree) -> Result<(), Diagnostic> {
    let Some(answer) = variant.field("answer") else { return Ok(()) };
    if !root.field("steps").is_some_and(has_stop) {
        return Err(answer
            .error("this answer has no question: the scenario has no \"show\" step")
            .help("end \"steps\" with { \"show\": \"A question?\" }"));
    }
    if !variant.field("then").is_some_and(has_stop) {
        return Err(answer
            .error("nothing would follow this answer: its variant has no \"show\" step in \"then\"")
            .help("add \"then\": [{ \"show\": \"What happens\" }]"));
    }
    Ok(())
}

fn has_stop(steps: &Tree) -> bool {
    find_key(steps.one_or_many(), "show").is_some()
}

/// Returns the value of a key in the first step that has it, also inside a `repeat`.
pub(crate) fn find_key<'t>(steps: &'t [Tree], key: &str) -> Option<&'t Tree> {
    steps.iter().find_map(|step| {
        step.field(key).or_else(|| find_key(step.field("repeat")?.field("steps")?.one_or_many(), key))
    })
}
