//! The schema of `chapter`, `language` and `labels`.

use super::task::Control;
use crate::format::condition::schema::CONDITION;
use crate::format::step::STEP;
use crate::format::value_sets::CHECKERS;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};

pub(crate) const LANGUAGE: Field = opt(
    "language",
    Schema::Text,
    "In a [chapter](lessons.md): the language of its texts, as a tag such as `\"nb\"` or `\"pt-BR\"`. \
     Default: English.",
);

pub(crate) const LABELS: Field = opt(
    "labels",
    Schema::Map(&Schema::Text),
    "In a [chapter](lessons.md): texts that replace the page's own. `highwater learn --print-labels` \
     prints their keys.",
);

pub(crate) const KEY: Field =
    opt("chapter", CHAPTER, "The tabs Try, Type and Check of a [chapter](lessons.md). A run ignores them.");

const TEXTS: Schema = Schema::List(&Schema::Text);
const CONTROLS: Schema = Schema::List(&Schema::Words(Control::WORDS));
const NOTE: Field = opt("note", Schema::Text, "The text below the headline.");
const LABEL: Field = req("label", Schema::Text, "The condition in words, for the student.");
const SET: Field = opt(
    "set",
    Schema::Map(&Schema::Json),
    "The values to change for this tab. Each key is a JSON pointer into this file.",
);
const SET_UP: Field = opt(
    "steps",
    Schema::List(&STEP),
    "The set-up, after which the student begins. It runs in place of the scenario's steps.",
);

const CHAPTER: Schema = Schema::Object(&Object {
    id: ObjectId::Chapter,
    name: "a chapter",
    doc: "A [chapter](lessons.md) has up to four tabs, which all use the scenario's cluster. The tab Watch \
          plays the scenario's own steps.",
    fields: &[
        opt(
            "try",
            Schema::Either(
                &[Schema::Bool, TRY],
                "false, or an object with \"show\", \"note\" and \"controls\"",
            ),
            "The tab Try. A chapter has this tab unless the value is `false`.",
        ),
        opt("type", TYPE, "The tab Type. Default: no such tab."),
        opt("check", TASK, "The tab Check. Default: no such tab."),
        opt(
            "personal",
            Schema::Bool,
            "If true, Check asks for the student's name, from which its seed and its `choices` follow, and \
             `highwater grade` marks it for that name. `--personal` does the same for all chapters.",
        ),
        opt("labs", TEXTS, "The built-in labs that show the chapter's subject at full size."),
        opt(
            "replaces",
            TEXTS,
            "Only for the built-in course: the exercises and challenges whose names open this chapter.",
        ),
    ],
});

const TRY: Schema = Schema::Object(&Object {
    id: ObjectId::TryTab,
    name: "a Try tab",
    doc: "In Try, the student continues the run by clicking.",
    fields: &[
        opt(
            "from",
            Schema::Text,
            "The headline of the stop whose cluster `show` and `note` describe. Try starts there. A student \
             who continues from another stop does not see them. Default: the first stop.",
        ),
        opt("show", Schema::Text, "The headline before the first click."),
        NOTE,
        opt("controls", CONTROLS, "The [controls](lessons.md#controls) to offer first. Default: all."),
    ],
});

const TYPE: Schema = Schema::Object(&Object {
    id: ObjectId::TypeTab,
    name: "a Type tab",
    doc: "In Type, the student types commands into [the shell](shell.md), below the picture.",
    fields: &[
        SET,
        SET_UP,
        opt("prompts", Schema::List(&PROMPT), "What the student is asked to do, in order."),
    ],
});

const PROMPT: Schema = Schema::Object(&Object {
    id: ObjectId::Prompt,
    name: "a prompt",
    doc: "A prompt is one instruction of a lab sheet.",
    fields: &[
        req("show", Schema::Text, "The headline."),
        NOTE,
        opt("type", Schema::Text, "The command that the student is asked to type."),
        opt(
            "prints",
            TEXTS,
            "Texts that the terminal must then show, in this order. A text between slashes is a regular \
             expression. `highwater learn --html` checks them.",
        ),
    ],
});

const TASK: Schema = Schema::Object(&Object {
    id: ObjectId::Task,
    name: "a task",
    doc: "A task is solved when the student has reached all its goals, and has broken none of its invariants.",
    fields: &[
        req("show", Schema::Text, "The task in one sentence."),
        NOTE,
        opt("hint", Schema::Text, "A text that the student can ask for."),
        opt(
            "choices",
            Schema::Map(&Schema::Either(
                &[Schema::Text, Schema::List(&Schema::Json)],
                "a list of values, or a range such as \"1..20\"",
            )),
            "The values that a student's name chooses from if the chapter is `personal`. Otherwise the first \
             ones are used. `{NAME}` stands for the value in the task's strings and keys, and `{NAME.KEY}` for \
             a part of an object. A string that is only a placeholder becomes the value itself. Several names \
             in one key, as in `\"leader, follower\": \"1..20\"`, get different values.",
        ),
        SET,
        SET_UP,
        opt(
            "controls",
            CONTROLS,
            "The [controls](lessons.md#controls) that the student may use, by a click or by a command. \
             Default: all but `\"cluster\"`, which a task cannot have.",
        ),
        opt(
            "max_faults",
            Schema::Int(0, 1000),
            "The largest number of faults that the student may cause. Repairs do not count. Default: no limit.",
        ),
        opt("invariants", Schema::List(&INVARIANT), "What must hold from the end of the set-up."),
        req("goals", Schema::List(&GOAL), "What the student must reach, in this order."),
    ],
});

const INVARIANT: Schema = Schema::Object(&Object {
    id: ObjectId::TaskInvariant,
    name: "a task invariant",
    doc: "An invariant of a task has either `always` or `never`.",
    fields: &[
        LABEL,
        opt("always", CONDITION, "A condition that must hold at every moment."),
        opt("never", CONDITION, "A condition that must hold at no moment."),
        opt(
            "grace",
            Schema::Duration,
            "For how long at a time the invariant may be broken. Default: not at all.",
        ),
    ],
});

const GOAL: Schema = Schema::Object(&Object {
    id: ObjectId::Goal,
    name: "a goal",
    doc: "A goal has at least one of `expect`, `violation` and `command`. It is reached when all of them hold.",
    fields: &[
        LABEL,
        opt(
            "expect",
            Schema::Either(&[CONDITION, Schema::List(&CONDITION)], "a condition, or a list of conditions"),
            "The conditions that must hold at the same moment.",
        ),
        opt("for", Schema::Duration, "For how long `expect` must keep holding. Default: one moment."),
        opt(
            "relative",
            Schema::Bool,
            "If true, the running counts in `expect`, such as `received`, count only what happens after the \
             previous goal, or after the set-up for the first goal.",
        ),
        opt("violation", Schema::Text, "A checker that must report a violation.").with_values(&[CHECKERS]),
        opt("command", Schema::Text, "One of Kafka's tools, which the student must run."),
        opt("prints", TEXTS, "Texts that the tool's standard output must contain, in this order."),
        opt("prints_error", TEXTS, "Like `prints`, for standard error."),
        opt("lacks", TEXTS, "Texts that neither output may contain."),
    ],
});
