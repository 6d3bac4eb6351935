//! Ties a film's notes, outputs, intercepts and losses to the facts of their steps.

use std::collections::{BTreeMap, BTreeSet};

use account::{RunReport, VerbKind};
use checkers::evidence::terms::Acknowledgement;
use world::SimTime;

use super::format::{Intercept, Kind, Loss};
use super::{Fate, Film};
use crate::run::{Fault, How, RunHistory};

impl Film {
    /// Gives each note and each output its step, and likewise what a step has done to a process at once.
    pub(super) fn link_to_steps(&mut self) {
        let mut last_step = None;
        for (index, fact) in self.facts.iter_mut().enumerate() {
            match fact.kind {
                Kind::Step { .. } => last_step = Some((index, fact.at)),
                Kind::Note | Kind::Output => fact.cause = last_step.map(|(step, _)| step),
                Kind::Process { .. } => {
                    fact.cause = last_step.filter(|(_, at)| *at == fact.at).map(|(step, _)| step)
                }
                _ => {}
            }
        }
    }

    pub(super) fn find_intercepts(&mut self, history: &RunHistory) {
        let is_kept = |word: &str| VerbKind::ALL.iter().any(|it| it.word() == word && RunHistory::keeps(*it));
        let is_step =
            |index: &usize| matches!(&self.facts[*index].kind, Kind::Step { verb } if is_kept(verb));
        let steps = Vec::from_iter((0..self.facts.len()).filter(is_step));

        let intercept = |fault: Fault| {
            let (How::Intercepted(api) | How::Obstructed(api, _)) = fault.how else { return None };
            Some(Intercept {
                fact: *steps.get(fault.step?)?,
                process: history.name(fault.proc).to_owned(),
                api: api.name().to_owned(),
                since: self.micros(fault.from),
                until: self.micros(fault.until.or(self.facts.last().map(|fact| fact.at.max(fault.from)))?),
            })
        };
        let processes = self.processes.iter().filter_map(|name| history.named(name));
        self.intercepts = processes.flat_map(|proc| history.faults_of(proc)).filter_map(intercept).collect();
    }

    /// Adds an entry for each partition that has lost messages.
    pub(super) fn find_losses(&mut self, history: &RunHistory) {
        let mut first_lost = BTreeMap::new();
        for message in self.messages.values().flatten().filter(|it| it.fate == Fate::Lost) {
            let (Some(partition), Some(at)) = (message.partition, message.completed) else { continue };
            let own = (SimTime(at), message.offset);
            let first = first_lost.entry(partition as usize).or_insert(own);
            *first = own.min(*first);
        }

        let is_unclean = |index: usize, at: SimTime, offset: Option<i64>| {
            let partition = self.partitions[index].clone();
            let leaders = history.leaders(self.partition_clusters[index], &partition, at)?;
            let broker = leaders.terms.iter().rfind(|term| term.at <= at)?.broker;
            let next = leaders.leader_without(&Acknowledgement { partition, offset: offset?, broker, at })?;
            Some(leaders.is_unclean(next))
        };
        let loss = |(partition, (at, offset))| Loss {
            partition,
            acknowledged: self.micros(at),
            causes: Vec::new(),
            unclean: is_unclean(partition, at, offset) == Some(true),
        };
        self.losses = first_lost.into_iter().map(loss).collect();
    }

    /// Returns the losses with the steps that reruns have shown to cause them.
    pub(super) fn proved_losses(&self, report: &RunReport) -> Vec<Loss> {
        let proved = |loss: &Loss| {
            let name = self.partitions[loss.partition].to_string();
            let violations = report.violations.iter().filter(|it| it.is_loss() && it.subject == name);
            let steps = violations.flat_map(|it| &it.proof).flat_map(|proof| &proof.faults);
            let causes = BTreeSet::from_iter(steps.filter_map(|step| self.fact_of(step, report)));
            Loss { causes: Vec::from_iter(causes), ..*loss }
        };
        self.losses.iter().map(proved).collect()
    }

    fn fact_of(&self, step: &account::Cause, report: &RunReport) -> Option<usize> {
        let place = step.step.as_ref()?;
        self.facts.iter().position(|fact| {
            let entry = fact.line.and_then(|line| report.timeline.get(line));
            entry.is_some_and(|it| it.text == step.text && place.is_at_time(it.at_seconds))
        })
    }
}
