//! The key `saved_failure`: what `highwater test` records about a failure, so that a later run cannot pass by chance.

use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt, req};

/// The name of the key.
pub const KEY: &str = "saved_failure";
/// The end of the name of a folder of failures that a team keeps. Their programs start in the folder that contains it.
pub const FOLDER_SUFFIX: &str = "-failures";

pub(super) const FIELD: Field = opt(
    KEY,
    Schema::Object(&SAVED_FAILURE),
    "The failure for which `highwater test` has saved this scenario.",
);

const SAVED_FAILURE: Object = Object {
    id: ObjectId::SavedFailure,
    name: "a saved failure",
    doc: "[`highwater test`](../services.md#saved-failures) writes these keys. Do not edit them.",
    fields: &[
        req("finding", Schema::Text, "The checker that has reported the failure, or else its verdict."),
        opt("mistake", Schema::Text, "The mistake of the program that has led to it, if that is known."),
        req("seed", Schema::Json, "The seed of the run that has failed.").taking("a whole number"),
        req("digest", Schema::Text, "The digest of that run."),
        req("episodes", Schema::Json, "The faults, in the form in which the gate aims them again."),
        req("setting", Schema::Json, "The rate, partitions and latency, where they were not the default."),
        opt(
            "shifted_step",
            Schema::Int(0, u32::MAX as i64),
            "The position of the `wait` before the first fault, counted from 0. Other timings lengthen it.",
        ),
        req(
            "surroundings",
            Schema::Map(&Schema::Text),
            "A hash of each thing outside the scenario on which the run may depend.",
        ),
    ],
};
