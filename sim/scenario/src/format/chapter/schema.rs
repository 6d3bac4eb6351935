//! The schema of `chapter`, `language` and `labels`.

use super::form::FAULT_WORDS;
use super::task::Control;
use crate::format::condition::schema::CONDITION;
use crate::format::step::STEP;
use crate::format::value_sets::CHECKERS;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};

pub(crate) const LANGUAGE: Field = opt(
    "language",
    Schema::Text,
    "In a [chapter](../lessons.md): the language of its texts, as a tag such as `\"nb\"` or `\"pt-BR\"`. \
     Default: English.",
);

pub(crate) const LABELS: Field = opt(
    "labels",
    Schema::Map(&Schema::Text),
    "In a [chapter](../lessons.md): texts that replace the page's own. `highwater learn --print-labels` \
     prints their keys.",
);

pub(crate) const KEY: Field = opt(
    "chapter",
    CHAPTER,
    "The tabs Try, Type and Check of a [chapter](../lessons.md). A run ignores them.",
);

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
    doc: "A [chapter](../lessons.md) has up to four tabs, which all use the scenario's cluster. The tab Watch \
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
        opt("controls", CONTROLS, "The [controls](../lessons.md#controls) to offer first. Default: all."),
    ],
});

const TYPE: Schema = Schema::Object(&Object {
    id: ObjectId::TypeTab,
    name: "a Type tab",
    doc: "In Type, the student types commands into [the shell](../shell.md), below the picture.",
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
    doc: "A task has one of `goals`, `design`, `find_seed` and `write_invariant`. With `goals`, it is solved when \
          the student has reached them all, and has broken none of its invariants.",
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
            "The [controls](../lessons.md#controls) that the student may use, by a click or by a command. \
             Default: all but `\"cluster\"`, which a task cannot have.",
        ),
        opt(
            "max_faults",
            Schema::Int(0, 1000),
            "The largest number of faults that the student may cause. Repairs do not count. Default: no limit.",
        ),
        opt("invariants", Schema::List(&INVARIANT), "What must hold from the end of the set-up."),
        opt("goals", Schema::List(&GOAL), "What the student must reach, in this order."),
        opt(
            "design",
            Schema::List(&REQUIREMENT),
            "The student designs a cluster for each of these requirements.",
        ),
        opt(
            "find_seed",
            FIND_SEED,
            "The student looks for a seed with which `steps` break one of `invariants`.",
        ),
        opt(
            "write_invariant",
            WRITE_INVARIANT,
            "The student writes an invariant that catches what `steps` do.",
        ),
    ],
});

const REQUIREMENT: Schema = Schema::Object(&Object {
    id: ObjectId::Requirement,
    name: "a requirement",
    doc: "A requirement is solved by a design that meets it with the fewest brokers, or by saying rightly that no \
          design does. Each design has one partition, one producer and three controllers.",
    fields: &[
        req("no_loss", LOSS_BUDGET, "The faults through which no acknowledged message may be lost."),
        req("no_outage", OUTAGE_BUDGET, "The faults through which writes must go on without a repair."),
        opt("max_brokers", Schema::Int(1, 6), "The most brokers that the student can choose. Default: 4."),
    ],
});

const FAULTS: Field = req(
    "faults",
    Schema::List(&Schema::Words(FAULT_WORDS)),
    "The [kinds of faults](../audit.md#which-plans-are-tried). Only `no_loss` can have `\"cut\"`.",
);
const MAX_FAULTS: Field =
    req("max_faults", Schema::Int(1, 3), "The most faults of a plan. Three take minutes.");

const LOSS_BUDGET: Schema = Schema::Object(&Object {
    id: ObjectId::LossBudget,
    name: "faults without a loss",
    doc: "These are the plans that must lose nothing.",
    fields: &[FAULTS, MAX_FAULTS],
});

const OUTAGE_BUDGET: Schema = Schema::Object(&Object {
    id: ObjectId::OutageBudget,
    name: "faults without an outage",
    doc: "These are the plans that must not stop writes for long.",
    fields: &[
        FAULTS,
        MAX_FAULTS,
        req(
            "max_outage",
            Schema::Duration,
            "For how long writes may stop, from 2s to 10m. The producer waits over 30 s for a host that is silent.",
        ),
    ],
});

/// The largest whole number that JavaScript holds exactly, less the seeds that follow it.
const MAX_FIRST_SEED: i64 = (1 << 53) - 1 - MAX_SEEDS;
const MAX_SEEDS: i64 = 50;
const FIRST_SEED: Field = opt("first_seed", Schema::Int(0, MAX_FIRST_SEED), "The first seed. Default: 1.");
const SEEDS: Field = req("seeds", Schema::Int(2, MAX_SEEDS), "The number of seeds.");

const FIND_SEED: Schema = Schema::Object(&Object {
    id: ObjectId::FindSeed,
    name: "a search for a seed",
    doc: "The student must run one of these seeds twice, and find one that keeps the invariants and one that \
          breaks them. The task's `steps` may have `show` steps.",
    fields: &[FIRST_SEED, SEEDS],
});

const WRITE_INVARIANT: Schema = Schema::Object(&Object {
    id: ObjectId::WriteInvariant,
    name: "an invariant to write",
    doc: "The student's invariant must be broken by one of these seeds, and by none after the repair. The task's \
          `steps` may have `show` steps.",
    fields: &[
        FIRST_SEED,
        SEEDS,
        req("repair", Schema::Map(&Schema::Json), "The values that make the scenario safe, as in `set`."),
        opt("draft", Schema::Text, "The text with which the student's field begins. Default: none."),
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
