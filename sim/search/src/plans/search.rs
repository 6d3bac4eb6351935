//! The search of one scenario with one seed.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock};

use scenario::fault::{Action, FaultKind, GeneratedStep};
use scenario::{Cluster, Scenario};
use serde_json::{Value, json};
use sim::runner::{Addons, Outcome, Setup};

use super::aim::Aim;
use super::base::list;
use super::branch::{Branch, FaultPlan, Move};
use super::error::SearchError;
use super::harm::{Harm, PlanResult};
use super::level::{Frontier, Level, ShouldStop};
use super::options::{MomentKind, SearchOptions};
use super::question::Question;
use super::reduce::Reduction;
pub use super::reduce::Scale;
use super::source::Source;
use super::subjects::Subject;
use super::trail::Renaming;
use super::tree::Tree;

pub struct PlanSearch {
    pub source: Source,
    pub options: SearchOptions,
    pub seed: u64,
    pub case: usize,
    pub addons: Addons,
    pub(super) reduction: Reduction,
    pub(super) sample: Arc<Tree>,
    core: OnceLock<Result<Arc<Tree>, SearchError>>,
    whole: OnceLock<Result<Arc<Tree>, SearchError>>,
    frontier: Mutex<Option<Arc<Frontier>>>,
}

/// A plan that has been run again.
pub struct Replayed {
    pub result: PlanResult,
    /// `None` if Highwater itself has failed.
    pub outcome: Option<Outcome>,
    tree: Arc<Tree>,
    branch: Branch,
}

impl PlanSearch {
    /// Runs the scenario without faults, to find its traffic. `case` is the index that the results get.
    pub fn new(
        scenario: &Scenario,
        addons: &Addons,
        case: usize,
        seed: u64,
        options: &SearchOptions,
    ) -> Result<PlanSearch, SearchError> {
        let setup = Setup::new(seed, addons);
        let source = Source::of(scenario, &setup, options)?;
        let reduction = Reduction::of(&source, seed, options);
        let sample = reduction.at(Scale::Sample, options)?;
        let search = PlanSearch {
            sample: Arc::new(Tree::new(sample, Scale::Sample, setup, options)?),
            source,
            options: options.clone(),
            addons: addons.clone(),
            seed,
            case,
            reduction,
            core: OnceLock::new(),
            whole: OnceLock::new(),
            frontier: Mutex::default(),
        };

        if search.sample.root_state.is_some() && search.single_faults().is_empty() {
            let names = Vec::from_iter(options.faults.iter().map(|kind| kind.name()));
            return Err(SearchError::NoTarget(names.join(", ")));
        }
        Ok(search)
    }

    pub(super) fn tree(&self, scale: Scale) -> Result<Arc<Tree>, SearchError> {
        let build = || {
            let parts = self.reduction.at(scale, &self.options)?;
            if parts.0.document == self.sample.base().document {
                return Ok(self.sample.clone());
            }
            Tree::new(parts, scale, Setup::new(self.seed, &self.addons), &self.options).map(Arc::new)
        };
        match scale {
            Scale::Core if self.reduction.has_core => self.core.get_or_init(build).clone(),
            Scale::Core | Scale::Sample => Ok(self.sample.clone()),
            Scale::Whole => self.whole.get_or_init(build).clone(),
        }
    }

    /// Returns the faults that can strike where the plans begin.
    pub fn single_faults(&self) -> Vec<Aim> {
        let tree = &self.sample;
        tree.root_state
            .as_ref()
            .map_or(Vec::new(), |state| tree.targets(&tree.root, state).faults(&self.options))
    }

    pub fn questions(&self) -> Vec<Question> {
        Question::all(&self.sample.base().scenario)
    }

    /// Returns the topics and groups for which the search answers.
    pub fn subjects(&self) -> BTreeSet<Subject> {
        let simulated =
            self.sample.subjects.needs.keys().filter(|subject| !self.sample.idle.contains(subject));
        simulated
            .flat_map(|subject| [subject].into_iter().chain(self.represented_by(subject)))
            .cloned()
            .collect()
    }

    /// Returns the topics and groups that are not simulated, and get the results of this one.
    pub fn represented_by(&self, subject: &Subject) -> &[Subject] {
        self.reduction.represented_by(subject)
    }

    /// Returns the subject whose results this one gets: itself, or an equal one.
    pub fn simulated_for(&self, subject: &Subject) -> Subject {
        let mut represented = self.reduction.selection.represented.iter();
        represented
            .find(|(_, equal)| equal.contains(subject))
            .map_or(subject, |(simulated, _)| simulated)
            .clone()
    }

    /// Returns the subjects with which one can fail: a group with its topics, and everything with the cluster.
    pub fn dependencies(&self, subject: &Subject) -> Vec<Subject> {
        let subjects = &self.sample.subjects;
        let needs = subjects.needs.get(subject).into_iter().flat_map(|needs| &needs.others);
        let mut all = Vec::from_iter(needs.filter_map(|topic| subjects.of_topic(topic)));
        if *subject == Subject::Transactions {
            all = subjects.needs.keys().filter(|other| *other != subject).cloned().collect();
        }
        all.extend((*subject != Subject::Cluster).then_some(Subject::Cluster));
        all
    }

    /// Returns the scenario on which the plans of one fault run.
    pub fn sample(&self) -> &Scenario {
        &self.sample.base().scenario
    }

    pub fn has_core(&self) -> bool {
        self.reduction.has_core
    }

    /// Returns false if each plan runs from the start.
    pub fn can_clone(&self) -> bool {
        self.sample.executor.clones
    }

    /// Returns the plans with that many faults. `shard` is an index from 1, and the number of shards.
    pub fn level(
        &self,
        faults: u32,
        shard: (u64, u64),
        should_stop: ShouldStop<'_>,
    ) -> Result<Level, SearchError> {
        let tree = self.tree(Scale::of_plans(faults))?;
        let mut known = self.frontier.lock().expect("finding the frontier does not panic");
        if faults > 1 && known.is_none() {
            *known = Some(Arc::new(Frontier::of(&tree, should_stop)?));
        }
        Level::new((tree, known.clone().filter(|_| faults > 1)), self.case, faults as usize, shard)
    }

    /// Runs a random plan, for a judge of the shortcuts: without them, all plans would take hours.
    pub fn run_random(
        &self,
        faults: u32,
        draw: &mut dyn FnMut(usize) -> usize,
    ) -> Result<Option<PlanResult>, SearchError> {
        let tree = self.tree(Scale::of_plans(faults))?;
        let plan = super::level::random_plan(&tree, faults as usize, draw)?;
        plan.map(|plan| Ok(PlanResult::of(&tree, &plan, self.case)?.0)).transpose()
    }

    /// Runs a fault that lasts until the run has settled, or with `None` no fault at all.
    pub fn run_single(&self, fault: Option<Aim>) -> Result<Option<Replayed>, SearchError> {
        let strike = |aim| Move {
            moment: MomentKind::AtOnce,
            detail: String::new(),
            fault: Some(aim),
            repairs: Vec::new(),
        };
        self.follow(&Vec::from_iter(fault.map(strike)), Scale::Sample, &Renaming::default())
    }

    /// Runs a plan that `origin` has found on a scenario of this search, aimed at the same subject. Returns the first way of
    /// doing so that `shows_it` accepts.
    pub fn replay(
        &self,
        scale: Scale,
        (origin, plan, subject): (&PlanSearch, &FaultPlan, &Subject),
        shows_it: impl Fn(&PlanResult) -> bool,
    ) -> Result<Option<Replayed>, SearchError> {
        let found_in = origin.tree(Scale::of_plans(plan.faults))?;
        let is_of_core = !Arc::ptr_eq(&found_in, &origin.sample);
        for renaming in self.renamings((&found_in, is_of_core), &*self.tree(scale)?, subject) {
            let replayed = self.follow(&plan.trail, scale, &renaming)?;
            if replayed.as_ref().is_some_and(|it| shows_it(&it.result)) {
                return Ok(replayed);
            }
        }
        Ok(None)
    }

    fn follow(
        &self,
        trail: &[Move],
        scale: Scale,
        renaming: &Renaming,
    ) -> Result<Option<Replayed>, SearchError> {
        let tree = self.tree(scale)?;
        let Some(branch) = tree.follow(trail, renaming, scale == Scale::Whole)? else { return Ok(None) };
        let (result, outcome) = PlanResult::of(&tree, &branch, self.case)?;
        Ok(Some(Replayed { result, outcome, tree, branch }))
    }

    /// Returns the ways in which the brokers of one tree can stand for those of another, as far as a subject can tell. Only
    /// a core has moved partitions to other brokers.
    fn renamings(&self, (from, is_of_core): (&Tree, bool), to: &Tree, subject: &Subject) -> Vec<Renaming> {
        let [old, new] = [from, to].map(|tree| &tree.base().scenario);
        let needs = from.subjects.needs.get(subject).into_iter();
        let needs = needs.flat_map(|needs| needs.own.iter().chain(&needs.others));
        let mut all = Vec::new();
        for name in needs.filter(|_| is_of_core && old.topics != new.topics) {
            for (index, pairs) in self.reduction.counterparts(&from.replicas_of(name), &to.replicas_of(name))
            {
                all.push(renaming(&old.cluster, &new.cluster, pairs, (name.clone(), index)));
            }
        }

        all.truncate(MAX_RENAMINGS);
        all.push(Renaming::default());
        all
    }

    /// Returns the scenario whose run is the one that this search has made for a plan.
    pub fn document_of(&self, plan: &FaultPlan) -> Result<Value, SearchError> {
        Ok(self.tree(Scale::of_plans(plan.faults))?.base().with_plan(&plan.description, &plan.steps))
    }

    /// Returns the scenario of a plan that an earlier release has found, on the replicas that the seed places.
    pub fn document_of_steps(&self, plan: &FaultPlan) -> Value {
        self.reduction.base.with_plan(&plan.description, &plan.steps)
    }

    /// Returns true if the plans of this many faults run on less than the whole file.
    pub fn is_reduced(&self, faults: u32) -> Result<bool, SearchError> {
        Ok(!Arc::ptr_eq(&self.tree(Scale::of_plans(faults))?, &self.tree(Scale::Whole)?))
    }
}

/// Each costs a run.
const MAX_RENAMINGS: usize = 4;

impl Scale {
    pub fn of_plans(faults: u32) -> Scale {
        if faults > 1 { Scale::Core } else { Scale::Sample }
    }
}

impl Tree {
    /// Returns the replicas of each partition of a topic that gets records.
    fn replicas_of(&self, topic: &str) -> Vec<(i32, Vec<i32>)> {
        let all = self.root_state.iter().flat_map(|state| &state.partitions);
        let own = all.filter(|(key, _)| key.0 == topic && self.traffic.is_busy(key));
        own.map(|(key, partition)| (key.1, partition.state.replicas.to_vec())).collect()
    }
}

/// `pairs` are brokers with their counterparts. The zones follow them, and so do the controllers in those zones.
fn renaming(old: &Cluster, new: &Cluster, pairs: Vec<(i32, i32)>, partition: (String, i32)) -> Renaming {
    let mut renaming = Renaming { partition: Some(partition), ..Renaming::default() };
    for (from, to) in pairs {
        let [from, to] = [(old, from), (new, to)].map(|(it, id)| it.nodes.iter().find(|node| node.id == id));
        let Some((from, to)) = from.zip(to) else { continue };
        if let Some((from, to)) = old.zone_of(from).zip(new.zone_of(to)) {
            renaming.names.insert(from.to_owned(), to.to_owned());
        }
        renaming.names.insert(from.name.clone(), to.name.clone());
    }
    renaming
}

impl Replayed {
    /// Judges a run of [`Replayed::document`] on Apache Kafka. Only its clients can tell what is down there.
    pub fn judge_observed(&self, outcome: Outcome) -> Result<(PlanResult, Outcome), SearchError> {
        let mut branch = self.branch.clone();
        branch.stops.clear();
        let (result, outcome) =
            PlanResult::judge(&self.tree, &branch, self.result.summary.case, Ok(outcome))?;
        Ok((result, outcome.expect("the outcome was given")))
    }

    /// Returns the plan as a scenario.
    pub fn document(&self) -> Value {
        self.tree.base().with_plan(&self.result.plan.description, &self.result.plan.steps)
    }

    /// Returns the plan as a scenario that fails for this harm, and not for that of other topics and groups.
    pub fn counter_example(&self, subject: &Subject, harm: &Harm) -> Value {
        let base = self.tree.base();
        let mut document = self.document();
        let unmet =
            self.branch.stops.get(subject).and_then(|(stop, position)| Some((stop.unmet.clone()?, position)));

        if let Some((state, position)) = unmet.filter(|_| *harm == Harm::Stop) {
            let step = GeneratedStep::from(Action::Expect(state)).to_json();
            list(&mut document["steps"]).insert(base.gap + position, step);
        } else if let Some(client) =
            self.tree.subjects.processes_of(subject).next().filter(|_| harm.question() == Question::Outage)
        {
            let bound = match harm {
                Harm::FailedSends => json!({ "client": client, "failed": 0, "indefinite": 0 }),
                _ => json!({ "client": client, "longest_outage": self.tree.options.max_outage.to_string() }),
            };
            list(&mut document["finally"]["expect"]).push(bound);
        }

        // A plain list of violations forbids all others already.
        let Some(checker) = harm.checker().filter(|_| !base.scenario.finally.violations.is_exhaustive) else {
            return document;
        };
        let is_named =
            |entry: &Value| entry == checker || entry["name"] == checker || entry.get(checker).is_some();
        let mut allowed = document.pointer("/finally/violations/allow").cloned().unwrap_or_default();
        list(&mut allowed).retain(|entry| !is_named(entry));
        for (other, impact) in self.result.impacts.iter().filter(|(other, _)| *other != subject) {
            let (Subject::Topic(name) | Subject::Group(name)) = other else { continue };
            let is_same_harm = impact.damages.iter().any(|it| it.harm == *harm && it.exemption.is_some());
            list(&mut allowed).extend(is_same_harm.then(|| json!({ checker: name })));
        }
        if !list(&mut allowed).is_empty() || document.pointer("/finally/violations/allow").is_some() {
            document["finally"]["violations"]["allow"] = allowed;
        }
        document
    }
}

impl FaultPlan {
    /// Returns the name under which `audit --replay` runs this very plan, if it has one.
    pub fn replay_name(&self) -> Option<String> {
        match &self.trail[..] {
            [] if self.faults == 0 => Some(FaultPlan::NO_FAULT.to_owned()),
            [Move { moment: MomentKind::AtOnce, fault: Some(aim), .. }, repairs @ ..]
                if self.faults == 1 && repairs.iter().all(|it| it.moment == MomentKind::Settled) =>
            {
                Some(aim.name())
            }
            _ => None,
        }
    }

    pub const NO_FAULT: &str = "no-fault";

    /// Returns true if the clients' own timeouts have not decided how long they waited.
    pub fn is_noticed_at_once(&self) -> bool {
        self.aims().all(|aim| aim.is_noticed_at_once() || aim.kind == FaultKind::UncleanElection)
    }
}
