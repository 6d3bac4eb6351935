//! Says what a search has enumerated, and what it has not.

use scenario::ClientKind;

use super::options::{FaultKind, MomentKind};
use super::tree::Tree;

pub fn sentences(tree: &Tree) -> Vec<String> {
    let options = &tree.options;
    let base = &tree.executor.base;
    let faults = |is_listed: &dyn Fn(&FaultKind) -> bool| {
        join(FaultKind::ALL.iter().copied().filter(is_listed).map(FaultKind::name))
    };
    let moments = |is_listed: &dyn Fn(&MomentKind) -> bool| {
        join(MomentKind::ALL.iter().copied().filter(is_listed).map(MomentKind::name))
    };

    let mut sentences = base.changes.clone();
    sentences.push(format!(
        "Faults: {}. Moments: {}. Repairs: {}. A run has settled after {}.",
        faults(&|kind| tree.possible_kinds.contains(kind)),
        moments(&|kind| options.moments.contains(kind)),
        moments(&|kind| options.repairs.contains(kind)),
        base.timing.settling,
    ));
    if tree.uses_symmetry {
        sentences.push("Nodes in equal roles are one target.".to_owned());
    }

    let mut add_list = |lead: &str, list: String| {
        if !list.is_empty() {
            sentences.push(format!("{lead}: {list}."));
        }
    };
    let finite = base
        .scenario
        .clients
        .iter()
        .filter(|it| matches!(it.kind, ClientKind::Producer { count: Some(_), .. }));
    add_list(
        "Producers that may reach their \"count\" before a fault",
        join(finite.map(|it| it.name.as_str())),
    );
    add_list(
        "Faults without a target here",
        faults(&|kind| options.faults.contains(kind) && !tree.possible_kinds.contains(kind)),
    );
    add_list("Not tried without --faults", faults(&|kind| !options.faults.contains(kind)));
    add_list("Not tried without --moments", moments(&|kind| !options.moments.contains(kind)));

    sentences.push(
        "No plan has a slow link, a failing disk, a wrong clock, a dying client or a wiped dedicated controller."
            .to_owned(),
    );
    sentences.iter().map(|sentence| base.scenario.secrets.hide(sentence).into_owned()).collect()
}

fn join<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.collect::<Vec<_>>().join(", ")
}
