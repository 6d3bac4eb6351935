//! The tree of plans: the moments, faults and repairs that can follow a branch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use scenario::Duration;
use scenario::fault::{Action, FaultKind};
use sim::observer::milestones::Milestone;
use sim::runner::Setup;
use sim::runner::environment::view::SimView;

use super::aim::Aim;
use super::base::Base;
use super::baseline::Baseline;
use super::branch::{Branch, LastAction, Repair};
use super::error::SearchError;
use super::executor::Executor;
use super::moments;
use super::options::{MomentKind, SearchOptions};
use super::probes::{Probes, group_of, output_of};
use super::reduce::{self, Scale};
use super::settled::{Reach, has_waiting_client};
use super::snapshot::{Partition, Snapshot};
use super::state_key::{self, Future, Visited};
use super::subjects::{Subject, Subjects};
use super::targets::{Targets, Traffic};
use super::timing::Timing;

/// The plan without faults lasts as long as those of two, so that they are not blamed for what only takes time.
const CONTROL_SETTLINGS: u64 = 4;

pub struct Tree {
    pub executor: Executor,
    pub options: SearchOptions,
    pub root: Branch,
    /// `None` if the run ends without any fault.
    pub root_state: Option<Arc<Snapshot>>,
    pub subjects: Arc<Subjects>,
    pub traffic: Arc<Traffic>,
    pub broken: BTreeMap<Subject, String>,
    pub idle: BTreeSet<Subject>,
    /// Whether nodes in equal roles are one target.
    pub uses_symmetry: bool,
    /// Nodes that differ only in their names and zones have the same number.
    pub profiles: BTreeMap<String, usize>,
    /// The steps after the last repair.
    recovery: Vec<Action>,
}

impl Tree {
    pub fn new(
        (base, probes): (Base, Probes),
        scale: Scale,
        setup: Setup,
        options: &SearchOptions,
    ) -> Result<Tree, SearchError> {
        let subjects = Subjects::of(&base.scenario, probes);
        let executor = Executor::new(base, setup, options);
        let Baseline { root, state, mut traffic, recovery, broken, idle } =
            Baseline::of(&executor, &subjects, !options.is_audit())?;

        // Partitions on the same brokers change together.
        if let Some(state) = state.as_ref().filter(|_| scale == Scale::Core) {
            let mut lists = BTreeSet::new();
            let is_first =
                |key: &&_| state.partitions.get(*key).is_some_and(|it| lists.insert(&it.state.replicas));
            traffic.focus = Some(traffic.partitions.iter().filter(is_first).cloned().collect());
        }

        let nodes = &executor.base.scenario.cluster.nodes;
        let profiles = reduce::numbers(nodes.iter().map(|node| {
            let config = Vec::from_iter(node.config.iter().filter(|(key, _)| *key != "broker.rack"));
            ([node.broker, node.controller, node.voter], config, node.restart)
        }));
        Ok(Tree {
            options: options.clone(),
            root,
            root_state: state,
            subjects: Arc::new(subjects),
            traffic: Arc::new(traffic),
            broken,
            idle,
            uses_symmetry: options.shortcuts && !reduce::singles_out_nodes(&executor.base),
            profiles: nodes.iter().map(|node| node.name.clone()).zip(profiles).collect(),
            recovery,
            executor,
        })
    }

    pub fn base(&self) -> &Base {
        &self.executor.base
    }

    pub fn timing(&self) -> &Timing {
        &self.base().timing
    }

    /// Returns the branch with which the plans of that many faults begin.
    pub fn root(&self, faults: usize) -> Branch {
        let mut root = self.root.clone();
        root.is_patient = faults < 2 || self.timing().is_patient;
        root
    }

    pub fn targets<'a>(&'a self, branch: &'a Branch, state: &'a Snapshot) -> Targets<'a> {
        let (base, probes) = (self.base(), &self.subjects.probes);
        Targets { base, scenario: &base.scenario, probes, traffic: &self.traffic, branch, state }
    }

    pub fn looks_into_runs(&self) -> bool {
        self.options.shortcuts && self.executor.clones
    }

    /// Returns the branch once its run has settled, and notes what is down then.
    pub fn settle(&self, branch: &mut Branch) -> Result<Branch, SearchError> {
        let timing = *self.timing();
        let (subjects, traffic, is_patient) =
            (self.subjects.clone(), self.traffic.clone(), branch.is_patient);
        // Brokers back off from a silent controller for ever longer, so it may fence them a session after its return.
        let is_silent = |aim: &Aim| !aim.nodes.is_empty() && !aim.is_noticed_at_once();
        let (is_silent, was_silent) =
            (branch.faults_in_effect().any(is_silent), branch.aims().any(is_silent));
        let is_over = move |view: &SimView<'_>, time: Duration| {
            let milestones =
                &view.runner.observer.milestones.as_ref().expect("a search records milestones").0;
            let is_recent = |(at, _): &(world::SimTime, _)| view.world.now().since(*at).0 < timing.quiet.0;
            let is_new_controller = |(at, it): &(world::SimTime, Milestone)| {
                matches!(it, Milestone::ControllerElected)
                    && view.world.now().since(*at).0 < timing.session.0 + timing.spreading.0
            };
            time >= timing.settling
                || time >= timing.quiet
                    && !milestones.last().is_some_and(is_recent)
                    && !(was_silent && milestones.iter().any(is_new_controller))
                    && !has_waiting_client(view, &subjects, is_patient)
                    && !Reach::of(view).has_pending_timer(&traffic)
                    && (!is_silent || Reach::of(view).has_controller())
        };

        // The timers of a held request, and those of a dead member of a group, are not visible from outside.
        let is_member = |name: &String| {
            self.base().scenario.clients.iter().any(|it| it.name == *name && group_of(&it.kind).is_some())
        };
        let is_visible = |aim: &Aim| match aim.kind {
            FaultKind::NodeRequestDelay => false,
            FaultKind::ClientKill => !self.base().is_rigid() && !is_member(&aim.target),
            _ => true,
        };
        let mut early = None;
        if self.looks_into_runs() && branch.faults_in_effect().all(is_visible) {
            early = self.executor.wait_until(branch, is_over)?;
        }
        let mut settled = early.unwrap_or_else(|| branch.at(moments::settled(timing.settling)));

        // Without a clone, looking would cost a whole run.
        let can_look = self.executor.clones || !self.options.clones;
        if can_look && !branch.repairs.is_empty() && !branch.faults_in_effect().any(Aim::stalls_any_cluster) {
            let run = self.executor.advance(&mut settled)?;
            for (subject, stop) in
                run.iter().flat_map(|run| run.inspect(|view| Reach::of(view).stops(&self.subjects)))
            {
                settled.stops.entry(subject).or_insert((Arc::new(stop), settled.steps.len()));
            }
        }
        Ok(settled)
    }

    /// Returns false if the state of a branch is equal to one that has been searched further.
    pub fn is_new(
        &self,
        branch: &mut Branch,
        future: Future,
        visited: &mut Visited,
    ) -> Result<bool, SearchError> {
        // The other moments are in the middle of something that the key does not have.
        let is_comparable =
            matches!(branch.moment(), MomentKind::Settled | MomentKind::Isr | MomentKind::Election);
        if !self.looks_into_runs() || !is_comparable && branch.last_action != LastAction::None {
            return Ok(true);
        }
        let Some(run) = self.executor.advance(branch)? else { return Ok(true) };
        Ok(visited
            .is_new(run.inspect(|view| state_key::key(self, branch, view, future)), branch.faults.len()))
    }

    /// Returns the branch at each moment at which the first of that many faults can strike.
    pub fn first_moments(&self, faults: usize) -> Result<Vec<Branch>, SearchError> {
        let root = self.root(faults);
        let writes = self.at_writes(&root, self.options.first_moments(faults), &self.traffic)?;
        Ok([vec![root], writes].concat())
    }

    /// Returns the branch at each moment after its last action at which a fault or a repair can follow.
    pub fn moments(&self, branch: &mut Branch) -> Result<Vec<Branch>, SearchError> {
        let mut kinds = self.options.moments.clone();
        if !branch.repairs.is_empty() {
            kinds.extend(&self.options.repairs);
        }
        let mut all = self.at_moments(branch, &kinds, &self.traffic)?;

        // After its last milestone, a repaired cluster only stays as it is.
        let has_milestone = all.iter().any(|it| it.moment().is_milestone());
        let sees_recovery = kinds.contains(&MomentKind::Isr) && has_milestone;
        if self.options.shortcuts && branch.repairs.is_empty() && sees_recovery {
            all.retain(|it| it.moment() != MomentKind::Settled);
        }
        Ok(all)
    }

    pub fn at_moments(
        &self,
        branch: &mut Branch,
        kinds: &[MomentKind],
        traffic: &Traffic,
    ) -> Result<Vec<Branch>, SearchError> {
        if kinds.iter().all(|kind| *kind == MomentKind::AtOnce) {
            return Ok(vec![branch.at(moments::at_once())]);
        }
        let mut settled = self.settle(branch)?;
        let mut all = vec![branch.at(moments::at_once())];

        if kinds.contains(&MomentKind::Lagging) {
            all.extend(self.at_lag(branch, traffic)?);
        }

        if kinds.iter().any(|kind| kind.is_milestone()) {
            // The failure must be reported, whether or not this moment was asked for.
            let Some(run) = self.executor.advance(&mut settled)? else { return Ok(vec![settled]) };
            let Some(Action::Wait(waited)) = settled.moment.as_ref().map(|it| &it.steps[0].action) else {
                unreachable!("a run settles in a wait")
            };
            let found = run.inspect(|view| {
                let all = &view.runner.observer.milestones.as_ref().expect("a search records milestones").0;
                let first = all.partition_point(|(at, _)| at.0 + waited.0 <= view.world.now().0);
                moments::of_milestones(&all[first..], kinds, traffic, self.timing())
            });
            all.extend(found.into_iter().map(|moment| branch.at(moment)));
        }

        let writes = self.at_writes(&settled, kinds, traffic)?;
        all.push(settled);
        all.extend(writes);
        all.retain(|it| kinds.contains(&it.moment()));
        Ok(all)
    }

    /// Returns the moment at which a follower lags, if the last action has cut one off.
    fn at_lag(&self, branch: &Branch, traffic: &Traffic) -> Result<Option<Branch>, SearchError> {
        let is_cut =
            |(aim, _): &&(Arc<Aim>, _)| aim.kind == FaultKind::Cut && branch.last_action == LastAction::Fault;
        let Some((cut, before)) = branch.faults.last().filter(is_cut) else { return Ok(None) };
        let Some(node) = self.base().scenario.cluster.nodes.iter().find(|node| node.name == cut.target)
        else {
            return Ok(None);
        };

        let follows = |it: &Partition| it.state.leader != node.id && it.state.isr.contains(&node.id);
        let Some(key) =
            traffic.partitions.iter().find(|key| before.partitions.get(*key).is_some_and(follows))
        else {
            return Ok(None);
        };
        let mut lagging = branch.at(moments::lagging(key, self.timing()));
        let state = self.executor.visit(&mut lagging)?;
        Ok(state
            .filter(|it| it.partitions.get(key).is_some_and(Partition::has_lagging_follower))
            .map(|_| lagging))
    }

    /// Returns the moments within the next writes, if one is replicated. The probes' writes cannot be harmed there.
    pub fn at_writes(
        &self,
        branch: &Branch,
        kinds: &[MomentKind],
        traffic: &Traffic,
    ) -> Result<Vec<Branch>, SearchError> {
        let scenario = &self.base().scenario;
        let mut own =
            scenario.clients.iter().filter(|client| !self.subjects.probes.clients.contains(&client.name));
        let has_writer = self.base().is_rigid() || own.any(|client| output_of(&client.kind).is_some());

        let mut wanted = Vec::new();
        if has_writer && kinds.contains(&MomentKind::Appended) {
            wanted.extend(moments::appended(scenario, self.timing(), branch.steps.len()));
        }
        if has_writer && kinds.contains(&MomentKind::Copied) {
            let replicated = |key: &&_| {
                self.root_state.iter().any(|it| it.partitions.get(*key).is_some_and(|it| it.ends.len() > 1))
            };
            wanted.extend(
                traffic.partitions.iter().find(replicated).map(|key| moments::copied(key, self.timing())),
            );
        }

        let mut all = Vec::new();
        for mut moment in wanted {
            if let Some(after) = &branch.moment {
                moment.phrase = format!("{}, {}", after.phrase, moment.phrase);
            }
            let is_copied = moment.kind == MomentKind::Copied;
            let mut next = branch.at(moment);
            let is_reached = |state: Snapshot| {
                if is_copied {
                    !state.gave_up
                } else {
                    state.partitions.values().any(|it| it.has_uncopied_write())
                }
            };
            if self.executor.visit(&mut next)?.is_none_or(is_reached) {
                all.push(next);
            }
        }
        Ok(all)
    }

    /// Returns the faults that can strike at the moment at which `branch` is, in a plan of that many faults.
    pub fn faults(&self, branch: &Branch, state: &Snapshot, faults: usize) -> Vec<Aim> {
        if branch.last_action != LastAction::None && !self.options.moments.contains(&branch.moment()) {
            return Vec::new();
        }

        let targets = self.targets(branch, state);
        let mut all = targets.faults(&self.options);
        all.retain(|aim| !aim.stands_alone() || faults == 1 && branch.moment.is_none());
        // A fault that waits for a request would prolong the hold.
        if branch.moment() == MomentKind::Appended {
            all.retain(|aim| !aim.awaits_request());
        }
        if !self.options.shortcuts {
            return all;
        }

        match branch.moment() {
            MomentKind::AtOnce => all.retain(|aim| !self.has_other_order(branch, aim)),
            // A write is at risk only while its leader fails.
            moment @ (MomentKind::Appended | MomentKind::Copied | MomentKind::Lagging) => {
                let is_written = |(key, it): &(&_, &Partition)| match moment {
                    MomentKind::Appended => it.has_uncopied_write(),
                    MomentKind::Lagging => it.has_lagging_follower(),
                    _ => it.log_end() > it.high_watermark && self.traffic.is_busy(key),
                };
                let leaders = BTreeSet::from_iter(
                    state.partitions.iter().filter(is_written).map(|(_, it)| it.state.leader),
                );
                let leaders =
                    self.base().scenario.cluster.nodes.iter().filter(|node| leaders.contains(&node.id));
                let leaders = Vec::from_iter(leaders.map(|node| &node.name));
                all.retain(|aim| aim.nodes.iter().any(|node| leaders.contains(&node)));
            }
            _ => {}
        }
        if faults > 1 {
            targets.retain_distinct_clients(&mut all);
        }
        // An audit names each single fault that does harm.
        if self.uses_symmetry && (faults > 1 || !self.options.is_audit()) {
            targets.retain_distinct_nodes(&mut all);
        }
        all
    }

    /// Returns true if another plan has this fault just before the last action, and no time passes between the two.
    fn has_other_order(&self, branch: &Branch, aim: &Aim) -> bool {
        let Some(last) = branch.aims().next_back() else { return false };
        let shares_node = last.nodes.iter().any(|node| aim.nodes.contains(node));

        let can_swap = match branch.last_action {
            // A repair of the network would end the cut too, and a node that does not run is no target.
            LastAction::Repair(moment) => {
                let is_tried = self.options.moments.contains(&moment)
                    && self.options.repairs.contains(&MomentKind::AtOnce);
                let pauses_it = |it: &Aim| it.kind == FaultKind::Pause && aim.nodes.contains(&it.target);
                is_tried && !aim.must_last() && !branch.aims().any(pauses_it)
            }
            _ => aim.kind < last.kind && !shares_node && !last.takes_time(),
        };
        can_swap && !aim.takes_time()
    }

    /// Returns a branch for each repair at the moment at which `branch` is, if repairs are tried at that moment.
    pub fn repairs(&self, branch: &Branch) -> Vec<Branch> {
        if self.options.repairs.contains(&branch.moment()) { possible_repairs(branch) } else { Vec::new() }
    }

    /// Returns true if the last fault has waited in vain for a request to hit.
    pub fn has_missed(&self, branch: &mut Branch) -> Result<bool, SearchError> {
        if branch.last_action != LastAction::Fault
            || !branch.aims().next_back().is_some_and(Aim::awaits_request)
        {
            return Ok(false);
        }
        // The fault's last wait is the one for the request.
        let is_in_vain = |view: &SimView<'_>| {
            let wait = view.runner.reports.iter().rfind(|step| step.verb == account::VerbKind::Expect);
            wait.is_some_and(|step| step.gave_up)
        };
        Ok(self.executor.advance(branch)?.is_some_and(|run| run.inspect(is_in_vain)))
    }

    /// Returns the whole plan of a branch that has no fault in effect.
    pub fn ended(&self, mut branch: Branch) -> Result<Branch, SearchError> {
        let timing = self.timing();
        if branch.last_action == LastAction::None {
            let has_clients = self.base().scenario.clients.len() > self.subjects.probes.clients.len();
            let time = if has_clients { CONTROL_SETTLINGS * timing.calm.0 } else { timing.spreading.0 };
            return Ok(branch.then([Action::Wait(Duration(time))]));
        }
        if branch.last_action == LastAction::Fault {
            return self.settle(&mut branch);
        }

        // A broker that starts without its controllers halts after a while. The last repair starts it again.
        let cluster = &self.base().scenario.cluster;
        let is_controller =
            |name: &String| cluster.nodes.iter().any(|node| node.controller && node.name == *name);
        let hides_controllers = |aim: &Aim| aim.must_last() || aim.nodes.iter().any(is_controller);
        if branch.faults.len() > 1 && branch.aims().any(hides_controllers) && !self.base().has_own_faults() {
            let nodes = Vec::from_iter(branch.aims().flat_map(|aim| aim.nodes.clone()));
            let has_halted = |view: &SimView<'_>| {
                let mut procs = nodes.iter().filter_map(|node| view.world.proc(node));
                procs.any(|it| view.world.state(it) == world::ProcState::Halted)
            };
            if self.executor.advance(&mut branch)?.is_some_and(|run| run.inspect(has_halted)) {
                branch = branch.then([Action::Start("brokers".into())]);
            }
        }
        Ok(branch.then(self.recovery.iter().cloned()))
    }

    /// Passes each whole plan to `finish` that adds only repairs to `branch`.
    pub fn for_each_ending(
        &self,
        mut branch: Branch,
        visited: &mut Visited,
        finish: &mut dyn FnMut(&Branch) -> Result<(), SearchError>,
    ) -> Result<(), SearchError> {
        if branch.repairs.is_empty() {
            return finish(&self.ended(branch)?);
        }

        // A single fault within a write is about that write. What its length does, the same fault shows at the root.
        let is_brief = self.options.shortcuts
            && branch.is_one_fault_in_write()
            && self.options.repairs.contains(&MomentKind::AtOnce);
        let kinds = if is_brief { &[MomentKind::AtOnce][..] } else { &self.options.repairs };
        let mut moments = self.at_moments(&mut branch, kinds, &self.traffic)?;
        if moments.iter().all(|moment| possible_repairs(moment).is_empty()) {
            moments = vec![self.settle(&mut branch)?];
        }
        for mut moment in moments {
            if possible_repairs(&moment).is_empty()
                || branch.faults.len() > 1 && !self.is_new(&mut moment, Future::OnlyRepairs, visited)?
            {
                continue;
            }
            for repaired in possible_repairs(&moment) {
                self.for_each_ending(repaired, visited, finish)?;
            }
        }
        Ok(())
    }
}

/// Repairs all faults together, and then each one alone.
fn possible_repairs(branch: &Branch) -> Vec<Branch> {
    if matches!(branch.last_action, LastAction::Repair(_)) && branch.moment() == MomentKind::AtOnce {
        return Vec::new();
    }

    let distinct = distinct_repairs(branch);
    let is_due =
        |repair: &&Repair| branch.repairs.iter().all(|it| it.action != repair.action || !it.is_premature);

    let together = (distinct.len() > 1).then_some(distinct.as_slice());
    let choices = together.into_iter().chain(distinct.chunks(1));
    choices.filter(|choice| choice.iter().all(is_due)).map(|choice| branch.with_repairs(choice)).collect()
}

/// One step can repair several faults.
pub fn distinct_repairs(branch: &Branch) -> Vec<&Repair> {
    let mut distinct: Vec<&Repair> = Vec::new();
    for repair in &branch.repairs {
        if distinct.iter().all(|other| other.action != repair.action) {
            distinct.push(repair);
        }
    }
    distinct
}
