//! Measures how a program reacts to a fault.

use std::sync::Arc;

use scenario::ClientKind;
use scenario::condition::Reaction;
use sim::runner::ScenarioRunner;
use sim::runner::addons::ReactionMemo;
use sim::runner::steps::evaluate::View;
use wire::TopicPartition;
use world::SimTime;

use super::programs_of;
use crate::verdict::ReactionWatch;

/// See [`ClientAddon::reaction`](sim::runner::addons::ClientAddon::reaction).
pub(crate) fn has_reacted(
    runner: &ScenarioRunner,
    view: &dyn View,
    name: &str,
    reaction: Reaction,
    now: SimTime,
    memo: &mut ReactionMemo,
) -> Option<(bool, String)> {
    let programs = programs_of(runner);
    let mut shared = match memo.take() {
        Some(known) => known.downcast().expect("the add-on has made the memo"),
        None => Arc::new(ReactionWatch::new(programs, name)?),
    };
    let watch = Arc::make_mut(&mut shared);

    let found = match reaction {
        Reaction::Exits => has_ended(watch.ends(programs), 1),
        Reaction::ExitsTwice => has_ended(watch.ends(programs), 2 * watch.instances(programs)),
        Reaction::Finishes => {
            let has_finished = watch.has_finished(programs) && has_all_input(runner, view, name, watch);
            let text = match has_finished {
                true => "all inputs finished",
                false if watch.sees_all_results(programs) => "unfinished inputs",
                false => "results that only the end of the run shows",
            };
            (has_finished, text.to_owned())
        }
        Reaction::CommitsEarly => {
            let input = watch.early_commit(programs, now);
            (
                input.is_some(),
                format!("{} committed before its result", input.as_deref().unwrap_or("no input")),
            )
        }
    };
    *memo = Some(shared);
    Some(found)
}

fn has_ended(ends: usize, needed: usize) -> (bool, String) {
    (ends >= needed, format!("exits {ends}"))
}

/// Returns whether no input is still on its way to the program, in a producer or in a topic.
fn has_all_input(runner: &ScenarioRunner, view: &dyn View, name: &str, watch: &ReactionWatch) -> bool {
    let programs = programs_of(runner);
    let scenario = &runner.scenario;
    let is_being_written = |input: &str| {
        scenario.clients.iter().any(|client| {
            matches!(&client.kind, ClientKind::Producer { topic, .. } if topic == input)
                && runner.observer.messages_of(&client.name).any(|it| it.waiting().next().is_some())
        })
    };
    let is_fetched = |input: &str| {
        view.partitions(input).into_iter().all(|index| {
            let log = view.leader_log(input, index);
            log.is_some_and(|(end, _)| watch.has_reached(programs, &TopicPartition::new(input, index), end))
        })
    };

    let own = scenario.programs().find(|(client, _)| client.name == name);
    let delivery = own.and_then(|(_, program)| program.delivery.as_ref());
    let mut inputs = delivery.expect("only a program with a delivery is watched").input_topics();
    inputs.all(|input| !is_being_written(input) && is_fetched(input))
}
