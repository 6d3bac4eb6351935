//! Measures how a program reacts to a fault.

use checkers::program::{Programs, ReactionWatch};
use scenario::ClientKind;
use scenario::condition::Reaction;
use wire::TopicPartition;
use world::SimTime;

use super::Evaluator;

impl Evaluator<'_> {
    pub(super) fn has_reacted(&mut self, reaction: Reaction) -> Option<bool> {
        let name = self.name();
        let runner = self.runner;
        let programs = runner.observer.verdicts.as_ref().map(|verdicts| &verdicts.programs);
        let watch = self.memo.reactions.take().or_else(|| ReactionWatch::new(programs?, name).map(Box::new));
        let Some((programs, mut watch)) = programs.zip(watch) else {
            return self.missing(|| format!("{name} has not started"));
        };

        let holds = match reaction {
            Reaction::Exits => self.has_ended(watch.ends(programs), 1),
            Reaction::ExitsTwice => self.has_ended(watch.ends(programs), 2 * watch.instances(programs)),
            Reaction::Finishes => {
                let has_finished = watch.has_finished(programs) && self.has_all_input(programs, &watch);
                let text = match has_finished {
                    true => "all inputs finished",
                    false if watch.sees_all_results(programs) => "unfinished inputs",
                    false => "results that only the end of the run shows",
                };
                self.note(|| text.to_owned());
                has_finished
            }
            Reaction::CommitsEarly => {
                let input = watch.early_commit(programs, SimTime(self.now));
                self.note(|| {
                    format!("{} committed before its result", input.as_deref().unwrap_or("no input"))
                });
                input.is_some()
            }
        };
        self.memo.reactions = Some(watch);
        Some(holds)
    }

    fn has_ended(&mut self, ends: usize, needed: usize) -> bool {
        self.note(|| format!("exits {ends}"));
        ends >= needed
    }

    /// Returns whether no input is still on its way to the program, in a producer or in a topic.
    fn has_all_input(&self, programs: &Programs, watch: &ReactionWatch) -> bool {
        let scenario = &self.runner.scenario;
        let is_being_written = |input: &str| {
            scenario.clients.iter().any(|client| {
                matches!(&client.kind, ClientKind::Producer { topic, .. } if topic == input)
                    && self.runner.observer.messages_of(&client.name).any(|it| it.waiting().next().is_some())
            })
        };
        let is_fetched = |input: &str| {
            self.view.partitions(input).into_iter().all(|index| {
                let log = self.view.leader_log(input, index);
                log.is_some_and(|(end, _)| {
                    watch.has_reached(programs, &TopicPartition::new(input, index), end)
                })
            })
        };

        let own = scenario.programs().find(|(client, _)| client.name == self.name());
        let delivery = own.and_then(|(_, program)| program.delivery.as_ref());
        let mut inputs = delivery.expect("only a program with a delivery is watched").input_topics();
        inputs.all(|input| !is_being_written(input) && is_fetched(input))
    }
}
