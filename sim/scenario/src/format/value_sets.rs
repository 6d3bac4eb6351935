//! The long sets of names that keys take. A short set is defined beside its key.

use wire::ErrorCode;
use world::intercept::{self, Api};

use crate::checker_names::violation_names;
use crate::events::{event_names, node_event_names};
use crate::mutants::Mutant;
use crate::syntax::value_set::{Listing, ValueSet};

pub(super) const CHECKERS: ValueSet =
    ValueSet::long(violation_names, Listing::Page { noun: "a checker", path: "checkers.md" });

pub(super) const MUTANTS: ValueSet = ValueSet::long(
    || Mutant::all().map(Mutant::name).collect(),
    Listing::Page { noun: "a mutant", path: "mutants.md" },
);

pub(super) const EVENTS: ValueSet =
    ValueSet::long(event_names, Listing::Section { noun: "an event", title: "Events" });

pub(super) const NODE_EVENTS: ValueSet =
    ValueSet::long(node_event_names, Listing::Section { noun: "a node event", title: "Node events" });

pub(super) const APIS: ValueSet = ValueSet::long(
    || known_apis().map(Api::name).collect(),
    Listing::Section { noun: "an API", title: "APIs" },
);

pub(super) const ERRORS: ValueSet = ValueSet::long(
    || intercept::all_errors().map(ErrorCode::name).collect(),
    Listing::Section { noun: "an error", title: "Errors" },
);

/// Returns the APIs that an intercept can name: Kafka's, then those of programs.
pub(super) fn known_apis() -> impl Iterator<Item = Api> {
    let of_clients = intercept::client_apis();
    let of_nodes =
        intercept::NODE_APIS.iter().map(|(api, ..)| api).filter(move |api| !of_clients.contains(api));
    let kafka = of_clients.iter().chain(of_nodes).copied().map(Api::Kafka);
    kafka.chain(Api::BETWEEN_PROGRAMS).chain(Api::WRITES)
}
