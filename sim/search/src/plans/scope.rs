//! Says what a search has enumerated, and what it has not.

use scenario::{Client, ClientKind};

use super::options::{FaultKind, MomentKind};
use super::tree::Tree;

const NEVER_TRIED: &str = "No plan has other shapes of cuts, slow links, failing disks, wrong clocks, dying clients, or \
                           a dedicated controller that loses its disk.";

pub fn sentences(tree: &Tree) -> Vec<String> {
    let base = &tree.executor.base;
    let all = [base.changes.clone(), tried(tree), left_out(tree)].concat();
    all.iter().map(|sentence| base.scenario.secrets.hide(sentence).into_owned()).collect()
}

fn tried(tree: &Tree) -> Vec<String> {
    let options = &tree.options;
    let mut when = moments(|kind| options.moments.contains(kind));
    let of_one_fault = moments(|kind| {
        let is_in_write = matches!(kind, MomentKind::Appended | MomentKind::Copied);
        is_in_write && options.first_moments(1).contains(kind) && !options.moments.contains(kind)
    });
    if !of_one_fault.is_empty() {
        when += &format!("; for a single fault also {of_one_fault}");
    }

    let mut sentences = vec![
        format!("Faults: {}.", faults(|kind| tree.possible_kinds.contains(kind))),
        format!("Moments: {when}."),
        format!("Repairs: {}.", moments(|kind| options.repairs.contains(kind))),
        format!("A run has settled after {}, and no plan waits longer for a moment.", tree.timing().settling),
    ];
    sentences.extend(tree.uses_symmetry.then(|| "Nodes in equal roles are one target.".to_owned()));
    sentences
}

fn left_out(tree: &Tree) -> Vec<String> {
    let options = &tree.options;
    let has_count = |client: &&Client| matches!(client.kind, ClientKind::Producer { count: Some(_), .. });
    let finite = tree.executor.base.scenario.clients.iter().filter(has_count);

    let lists = [
        ("Producers that may reach their \"count\" before a fault", join(finite.map(|it| it.name.as_str()))),
        (
            "Without a target here",
            faults(|kind| options.faults.contains(kind) && !tree.possible_kinds.contains(kind)),
        ),
        ("Only with --faults", faults(|kind| !options.faults.contains(kind))),
        ("Only with --moments", moments(|kind| !options.moments.contains(kind))),
        ("Only with --repairs", moments(|kind| !options.repairs.contains(kind))),
    ];
    let sentences =
        lists.iter().filter(|(_, list)| !list.is_empty()).map(|(lead, list)| format!("{lead}: {list}."));
    sentences.chain([NEVER_TRIED.to_owned()]).collect()
}

fn faults(is_listed: impl Fn(&FaultKind) -> bool) -> String {
    join(FaultKind::ALL.iter().copied().filter(is_listed).map(FaultKind::name))
}

fn moments(is_listed: impl Fn(&MomentKind) -> bool) -> String {
    join(MomentKind::ALL.iter().copied().filter(is_listed).map(MomentKind::name))
}

fn join<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.collect::<Vec<_>>().join(", ")
}
