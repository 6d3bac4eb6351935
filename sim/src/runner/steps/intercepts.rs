//! The verbs `intercept` and `release`: turns a step into a rule for the environment.

use scenario::{Client, Intercept, Scenario, Step, Target, Verb};
use world::intercept::{Control, Filter, Rule, RuleId};
use world::{ProcId, SimTime};

use crate::observer::intercepts::Entry;
use crate::runner::environment::capabilities::any_verb;
use crate::runner::environment::{ClusterProbe, Environment};
use crate::runner::target::{join, process_named};
use crate::runner::{RunFailure, ScenarioRunner, TargetError};

/// Returns whether the connections of a scenario's clients must pass an [`Interceptor`](world::intercept::Interceptor).
pub fn uses_intercepts(scenario: &Scenario) -> bool {
    any_verb(&scenario.steps, &|verb| match verb {
        Verb::Intercept(intercept) => !intercept.is_between_nodes,
        Verb::Chaos(chaos) => chaos.faults.iter().any(|(kind, _)| kind.is_on_client_requests()),
        _ => false,
    })
}

/// Returns whether a scenario selects requests between nodes by their topic.
pub(crate) fn selects_node_requests_by_topic(scenario: &Scenario) -> bool {
    any_verb(
        &scenario.steps,
        &|verb| matches!(verb, Verb::Intercept(it) if it.is_between_nodes && it.topic.is_some()),
    )
}

impl ScenarioRunner {
    pub(crate) fn intercept<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        intercept: &Intercept,
    ) -> Result<(), RunFailure> {
        let probe = env.probe();
        self.check_writers(probe, intercept)?;
        let receivers = match intercept.is_between_nodes {
            true => self.selected_nodes(probe, &intercept.to)?,
            false => self.receiving_programs(probe, intercept)?,
        };
        let rule = Rule {
            id: RuleId(self.observer.intercepts.0.len() as u32),
            filter: self.request_filter(probe, intercept, &receivers)?,
            skip: intercept.skip,
            times: intercept.times,
            action: intercept
                .action
                .try_map(|victims| self.intercepted_processes(probe, intercept, victims))?,
        };

        let entry = Entry { receivers, ..new_entry(step, intercept) };
        let name = step.alias.as_ref().map_or(String::new(), |name| format!(" as {name}"));
        self.log_step(env.now(), step, format!("intercept {}{name}: {}", entry.requests, entry.action));
        self.observer.intercepts.0.push(entry);
        control(env, Control::Add(Box::new(rule)))
    }

    /// Passes over a step that aims at an intercept without a hit. Later steps can still use the name in its `as`.
    pub(super) fn skip_step(&mut self, now: SimTime, step: &Step, reason: &TargetError) {
        self.log_step(now, step, format!("skip \"{}\": {reason}", step.verb.word()));
        if let Verb::Intercept(intercept) = &step.verb {
            self.observer.intercepts.0.push(Entry { optional: true, ..new_entry(step, intercept) });
        } else if let Some(alias) = &step.alias {
            self.aliases.insert(alias.clone(), Vec::new());
        }
    }

    /// Resolves the conditions of an intercept. `receivers` is empty for requests from clients to brokers.
    fn request_filter(
        &self,
        probe: &impl ClusterProbe,
        intercept: &Intercept,
        receivers: &[(ProcId, String)],
    ) -> Result<Filter, RunFailure> {
        let processes = |named: &[(ProcId, String)]| named.iter().map(|(proc, _)| *proc).collect::<Vec<_>>();
        let mut filter = Filter {
            apis: intercept.apis.clone(),
            is_between_nodes: intercept.is_between_nodes,
            topic: intercept.topic.clone(),
            group: intercept.group.clone(),
            follows_retries: intercept.follows_retries,
            ..Filter::default()
        };

        if !receivers.is_empty() {
            filter.receivers = Some(processes(receivers));
        } else if self.scenario.has_named_clusters() && !intercept.to.is_empty() {
            filter.receivers = Some(processes(&self.selected_nodes(probe, &intercept.to)?));
        } else {
            for target in &intercept.to {
                filter.brokers.get_or_insert_default().extend(self.resolve_node_ids(probe, target)?);
            }
        }

        let everybody: Vec<Target> =
            self.scenario.clients.iter().map(|client| Target::Name(client.name.clone())).collect();
        let from = if intercept.from.is_empty() && !intercept.is_between_nodes {
            &everybody
        } else {
            &intercept.from
        };
        // Otherwise all nodes are selected, or all outside clients.
        if !from.is_empty() {
            filter.clients = Some(self.intercepted_processes(probe, intercept, from)?);
        }
        Ok(filter)
    }

    /// Returns the process and the name of each node that targets select, or of all nodes if there is no target.
    fn selected_nodes(
        &self,
        probe: &impl ClusterProbe,
        targets: &[Target],
    ) -> Result<Vec<(ProcId, String)>, RunFailure> {
        let mut names = Vec::new();
        if targets.is_empty() {
            names.extend(self.scenario.all_nodes().map(|node| node.name.clone()));
        }
        for target in targets {
            names.extend(self.resolve(probe, target)?);
        }
        if let Some(name) = names.iter().find(|name| self.scenario.cluster_of_node(name).is_none()) {
            return Err(TargetError::NotANode(name.clone()).into());
        }
        names.into_iter().map(|name| Ok((process_named(probe, &name)?, name))).collect()
    }

    /// Refuses to intercept the writes of a process that has none, or whose system calls are not supervised.
    fn check_writers(&self, probe: &impl ClusterProbe, intercept: &Intercept) -> Result<(), RunFailure> {
        let api = intercept.apis[0];
        if !api.is_write() {
            return Ok(());
        }
        let commands = self.scenario.programs().filter(|(_, it)| !it.is_function() && it.builtin.is_none());
        let known: Vec<String> = commands.flat_map(|(client, _)| client.processes()).collect();
        for target in &intercept.from {
            if let Some(name) = self.resolve(probe, target)?.iter().find(|name| !known.contains(name)) {
                let problem = format!("{api} needs a program with a command of its own, and {name} is none");
                return Err(RunFailure::in_verb("intercept", problem));
            }
        }
        Ok(())
    }

    /// Returns the process and the name of each program to which the intercept's requests can go.
    fn receiving_programs(
        &self,
        probe: &impl ClusterProbe,
        intercept: &Intercept,
    ) -> Result<Vec<(ProcId, String)>, RunFailure> {
        if !intercept.is_between_programs() {
            return Ok(Vec::new());
        }
        let known: Vec<String> =
            self.scenario.programs().flat_map(|(client, _)| client.processes()).collect();
        let mut names = if intercept.to.is_empty() { known.clone() } else { Vec::new() };
        for target in &intercept.to {
            names.extend(self.resolve(probe, target)?);
        }
        if let Some(name) = names.iter().find(|name| !known.contains(name)) {
            return Err(RunFailure::in_verb("intercept", format!("{name} is not a program")));
        }
        names.into_iter().map(|name| Ok((process_named(probe, &name)?, name))).collect()
    }

    /// Ends every intercept with this name. A `repeat` can have started several.
    pub(crate) fn release<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        name: &str,
    ) -> Result<(), RunFailure> {
        if self.observer.intercepts.hits(name).is_none() {
            return Err(RunFailure::in_verb("release", format!("no step has started the intercept {name}")));
        }
        self.log_step(env.now(), step, format!("release {name}"));
        let mut named =
            (0..).zip(&self.observer.intercepts.0).filter(|(_, entry)| entry.name.as_deref() == Some(name));
        named.try_for_each(|(id, _)| control(env, Control::End(RuleId(id))))
    }

    /// Ends all intercepts, which delivers what they hold and resumes what they have paused.
    pub(crate) fn end_intercepts<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        if !self.observer.intercepts.0.is_empty() {
            control(env, Control::EndAll)?;
            env.deliver_events(self);
        }
        Ok(())
    }

    /// Fails if an intercept has never fired: the run has then not tested what the scenario says.
    pub fn check_intercepts_fired(&self) -> Result<(), RunFailure> {
        if self.replay.has_diverged {
            // Its requests may have been the consequence of an omitted fault.
            return Ok(());
        }
        let mut entries = self.observer.intercepts.0.iter();
        let Some(entry) = entries.find(|entry| entry.hits == 0 && !entry.optional) else { return Ok(()) };
        let name = entry.name.as_ref().map_or(String::new(), |name| format!(" {name}"));
        let advice = match &entry.not_injected {
            Some((client, reason)) => format!("{reason}, so choose another error for {client}"),
            None if self.scenario.saved_failure.is_some() => {
                "the saved failure needs it, so this run does not show that the failure is fixed. If the program \
                 no longer sends this request, test it again with `highwater test`, and delete this file"
                    .to_owned()
            }
            None => {
                "correct its conditions, wait for it with \"expect\", or add \"optional\": true".to_owned()
            }
        };
        Err(RunFailure::expectation(format!(
            "the intercept{name} of {} never fired; {advice}",
            entry.requests
        )))
    }

    /// Resolves the senders or the victims of an intercept.
    fn intercepted_processes(
        &self,
        probe: &impl ClusterProbe,
        intercept: &Intercept,
        targets: &[Target],
    ) -> Result<Vec<ProcId>, RunFailure> {
        let known: Vec<String> = self.scenario.clients.iter().flat_map(Client::processes).collect();
        let mut procs = Vec::new();
        for target in targets {
            if let Target::OutsideClient(id) = target {
                procs.extend(probe.outside_client(id).map(ProcId));
                continue;
            }
            for name in self.resolve(probe, target)? {
                let is_allowed_node =
                    intercept.is_between_nodes && self.scenario.cluster_of_node(&name).is_some();
                if !known.contains(&name) && !is_allowed_node {
                    return Err(RunFailure::in_verb("intercept", format!("{name} is not a client")));
                }
                procs.push(process_named(probe, &name)?);
            }
        }
        Ok(procs)
    }
}

fn new_entry(step: &Step, intercept: &Intercept) -> Entry {
    let action = match intercept.is_between_nodes {
        true => intercept.action.describe_between_nodes(),
        false => intercept.action.describe(intercept.apis[0]),
    };
    Entry {
        name: step.alias.clone(),
        requests: describe_requests(intercept),
        action,
        optional: intercept.optional,
        receivers: Vec::new(),
        hits: 0,
        first_hit: None,
        not_injected: None,
    }
}

fn control<E: Environment>(env: &mut E, control: Control) -> Result<(), RunFailure> {
    env.intercept(control).map_err(|error| RunFailure::in_verb("intercept", error))
}

/// Describes the conditions: `Produce from shop for orders (skip 2, 3 times)`.
fn describe_requests(intercept: &Intercept) -> String {
    let mut text = intercept.apis.iter().map(|api| api.name()).collect::<Vec<_>>().join(" or ");
    let conditions = [
        (!intercept.from.is_empty()).then(|| format!(" from {}", join(&intercept.from))),
        (!intercept.to.is_empty()).then(|| format!(" to {}", join(&intercept.to))),
        intercept.topic.as_ref().map(|topic| format!(" for {topic}")),
        intercept.group.as_ref().map(|group| format!(" of group {group}")),
    ];
    text.extend(conditions.into_iter().flatten());
    let times = match intercept.times {
        Some(1) => None,
        Some(times) => Some(format!("{times} times")),
        None if intercept.follows_retries => Some("with its retries".to_owned()),
        None => Some("always".to_owned()),
    };
    let skip = (intercept.skip > 0).then(|| format!("skip {}", intercept.skip));
    let counts: Vec<String> = skip.into_iter().chain(times).collect();
    if counts.is_empty() { text } else { format!("{text} ({})", counts.join(", ")) }
}
