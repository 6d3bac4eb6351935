//! Aims the rows of the table of faults at the parts of a cluster, and words the result.
//!
//! A fault is what an operator would count as one. Its targets depend on the nodes and clients alone, and not on the
//! settings under test.

use std::collections::BTreeMap;

use broker_core::raft::METADATA_TOPIC;
use scenario::fault::{
    Action, Fault, FaultKind, GeneratedStep, Hosts, InterceptRule, Party, RequestAction, Targets, Until, When,
};
use scenario::{Client, ClientKind, Commit, Duration, NodeDef, Scenario, Unsynced};
use serde::{Deserialize, Serialize};

use super::settings::{TopicDefaults, is_internal};
use super::timing::{SECOND, Timing};

/// The shapes of a broker's cut, besides that from everybody.
const FROM_BROKERS: &str = "from-brokers";
const FROM_CONTROLLERS: &str = "from-controllers";
/// The requests of a broker that can be late.
const BROKER_REQUESTS: [&str; 3] = ["Fetch", "AlterPartition", "BrokerHeartbeat"];
/// The time for which a node is away in a planned restart.
const RESTART_TIME: Duration = Duration(5 * SECOND);

/// A point in a client's work at which it dies.
struct DeathPoint {
    variant: &'static str,
    phrase: &'static str,
    api: &'static str,
    when: When,
}

const BEFORE_WRITE: DeathPoint =
    DeathPoint { variant: "before-write", phrase: "just before a write", api: "Produce", when: When::Before };
const BEFORE_COMMIT: DeathPoint = DeathPoint {
    variant: "before-commit",
    phrase: "just before a commit",
    api: "OffsetCommit",
    when: When::Before,
};
const AFTER_COMMIT: DeathPoint = DeathPoint {
    variant: "after-commit",
    phrase: "just after a commit",
    api: "OffsetCommit",
    when: When::After,
};
const IN_TRANSACTION: DeathPoint = DeathPoint {
    variant: "in-transaction",
    phrase: "just before it commits a transaction",
    api: "EndTxn",
    when: When::Before,
};
const DEATH_POINTS: [DeathPoint; 4] = [BEFORE_WRITE, BEFORE_COMMIT, AFTER_COMMIT, IN_TRANSACTION];

/// A row of the table with its target. The names of the fields are those of `sweep --jsonl`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Aim {
    pub kind: FaultKind,
    /// The name of a node, a zone, a client or a topic, or nothing for the whole cluster.
    pub target: String,
    /// Tells the faults of one kind on one target apart: the shape of a cut, a request, or a point in a client's work.
    pub variant: String,
    /// The seed decides which controller is active, so a plan names controllers by their roles.
    pub role: Option<ControllerRole>,
    /// The nodes that it hits.
    pub nodes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ControllerRole {
    Active,
    Standby,
}

/// The steps of a fault in a plan.
pub struct Injection {
    pub steps: Vec<GeneratedStep>,
    /// The step that ends the fault, and its description.
    pub repair: Option<(Action, String)>,
}

impl Aim {
    /// Returns the faults of one kind that can strike these nodes, or the scenario's clients and topics, in their order.
    pub(super) fn all(
        kind: FaultKind,
        scenario: &Scenario,
        nodes: &[&NodeDef],
        clients: &[&Client],
    ) -> Vec<Aim> {
        let aim = |target: &str, variant: &str, nodes: Vec<String>| Aim {
            kind,
            target: target.to_owned(),
            variant: variant.to_owned(),
            role: None,
            nodes,
        };
        let names = |selects: &dyn Fn(&NodeDef) -> bool| {
            Vec::from_iter(nodes.iter().filter(|node| selects(node)).map(|node| node.name.clone()))
        };

        let mut all = Vec::new();
        match kind.row().targets {
            Targets::Racks => {
                let cluster = &scenario.cluster;
                let mut zones: BTreeMap<&str, bool> = BTreeMap::new();
                for (zone, node) in nodes.iter().filter_map(|node| Some((cluster.zone_of(node)?, node))) {
                    *zones.entry(zone).or_default() |= cluster.rack_of(node) == Some(zone);
                }
                // The loss of the only zone is the loss of the cluster.
                zones.retain(|zone, _| cluster.nodes.iter().any(|node| cluster.zone_of(node) != Some(zone)));
                for (zone, is_rack) in zones {
                    let members = names(&|node| cluster.zone_of(node) == Some(zone));
                    all.push(aim(zone, if is_rack { "rack" } else { "zone" }, members));
                }
            }
            Targets::Clients => {
                for client in clients {
                    let variants = client_variants(kind, client);
                    all.extend(variants.into_iter().map(|variant| aim(&client.name, variant, Vec::new())));
                }
            }
            Targets::Topics => {
                let defaults = TopicDefaults::new(scenario);
                let pairs =
                    scenario.topics.iter().filter(|it| it.replication_factor == 2 && !is_internal(&it.name));
                let unclean = pairs
                    .filter(|it| scenario.cluster.release.elects_uncleanly && defaults.allows_unclean(it));
                all.extend(unclean.map(|topic| aim(&topic.name, "", Vec::new())));
            }
            Targets::Cluster => {
                let hit = names(&|node| kind != FaultKind::ReplacePods || node.is_ephemeral);
                all.extend((!hit.is_empty()).then(|| aim("", "", hit)));
            }
            targets => {
                let is_target = |node: &&&NodeDef| match targets {
                    Targets::Brokers => node.broker,
                    Targets::Controllers => !node.broker,
                    _ => true,
                };
                for node in nodes.iter().filter(is_target) {
                    let variants = node_variants(kind, node, scenario);
                    all.extend(
                        variants.into_iter().map(|variant| aim(&node.name, variant, vec![node.name.clone()])),
                    );
                }
            }
        }
        all
    }

    /// Returns the name for the command line, such as `kill-rack-a`.
    pub fn name(&self) -> String {
        let (target, variant) = (self.target.as_str(), self.variant.as_str());
        let kind = self.kind.name().replace('_', "-");
        let words = match self.kind {
            FaultKind::Rack => ["kill", variant, target],
            FaultKind::ClientKill => ["kill", target, variant],
            FaultKind::ControllerWipe => ["wipe", target, ""],
            _ => [&kind, target, variant],
        };
        Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join("-")
    }

    /// Returns true if the other fault is this one, perhaps in another run.
    pub(super) fn is_like(&self, other: &Aim) -> bool {
        (self.kind, &self.variant, self.role) == (other.kind, &other.variant, other.role)
            && (self.role.is_some() || self.target == other.target)
    }

    fn noun(&self) -> String {
        match (self.role, self.kind) {
            (Some(ControllerRole::Active), _) => "the active controller".to_owned(),
            (Some(ControllerRole::Standby), _) => "a standby controller".to_owned(),
            (None, FaultKind::Rack) => format!("{} {}", self.variant, self.target),
            (None, _) => self.target.clone(),
        }
    }

    /// Describes the fault in the imperative, and as a clause that follows "when".
    pub fn phrases(&self, calls_target_it: bool) -> [String; 2] {
        let it = if calls_target_it { "it".to_owned() } else { self.noun() };
        let variant = self.variant.as_str();
        match self.kind {
            FaultKind::Stop => [format!("stop {it}"), format!("{it} is stopped")],
            FaultKind::Pause => [format!("pause {it}"), format!("{it} freezes")],
            FaultKind::Cut => {
                let others = match variant {
                    FROM_BROKERS => "the other brokers",
                    FROM_CONTROLLERS => "the controllers",
                    _ => "everybody",
                };
                [format!("cut {it} off from {others}"), format!("{it} is cut off from {others}")]
            }
            FaultKind::PowerOff | FaultKind::Rack => [format!("power {it} off"), format!("{it} loses power")],
            FaultKind::Wipe | FaultKind::ControllerWipe => {
                [format!("kill {it} and wipe its disk"), format!("{it} loses its disk")]
            }
            FaultKind::RequestDrop => {
                [format!("lose the response to a write of {it}"), format!("{it} gets no response to a write")]
            }
            FaultKind::NodeRequestDelay => {
                [format!("hold the next {variant} of {it}"), format!("a {variant} of {it} is late")]
            }
            FaultKind::ReplacePods => [
                "replace the pods with ephemeral storage together".to_owned(),
                "the pods with ephemeral storage are replaced together".to_owned(),
            ],
            FaultKind::RollingRestart => {
                ["restart the nodes in turn".to_owned(), "the nodes are restarted in turn".to_owned()]
            }
            FaultKind::UncleanElection => [
                format!("kill the leader of {it}-0 while its follower restarts"),
                format!("the leader of {it}-0 dies while its follower restarts"),
            ],
            _ => {
                let point = self.death_point().map_or(String::new(), |point| format!(" {}", point.phrase));
                [format!("kill {it}{point}"), format!("{it} dies{point}")]
            }
        }
    }

    fn death_point(&self) -> Option<&'static DeathPoint> {
        DEATH_POINTS.iter().find(|point| self.kind == FaultKind::ClientKill && point.variant == self.variant)
    }

    /// Returns true if the fault waits for a request, which may never come.
    pub(super) fn awaits_request(&self) -> bool {
        self.kind == FaultKind::RequestDrop || self.death_point().is_some()
    }

    /// Returns true if time passes during the steps that inject the fault.
    pub(super) fn takes_time(&self) -> bool {
        self.kind == FaultKind::Stop || self.awaits_request() || self.stands_alone()
    }

    /// Returns true if the fault hits nothing unless time passes before its repair.
    pub(super) fn must_last(&self) -> bool {
        matches!(self.kind, FaultKind::Pause | FaultKind::Cut | FaultKind::NodeRequestDelay)
    }

    /// Returns true if no other fault is combined with it, because it is several already.
    pub(super) fn stands_alone(&self) -> bool {
        matches!(self.kind.row().targets, Targets::Cluster | Targets::Topics | Targets::Controllers)
    }

    /// Returns true if the clients' connections close, so that their own timeouts do not decide how long they wait.
    pub(super) fn is_noticed_at_once(&self) -> bool {
        use FaultKind::*;
        matches!(self.kind, Kill | Stop | Wipe | ControllerWipe | RollingRestart)
    }

    /// Returns true if the fault stalls any cluster: a leader that still has its session keeps a partition that it cannot
    /// replicate.
    pub(super) fn stalls_any_cluster(&self) -> bool {
        !self.variant.is_empty() && matches!(self.kind, FaultKind::Cut | FaultKind::NodeRequestDelay)
    }

    /// Returns the steps of the fault. `alias` is free to name its node or its intercept, and `process` is that of its client.
    pub(super) fn inject(
        &self,
        alias: &str,
        process: Option<&String>,
        scenario: &Scenario,
        timing: &Timing,
    ) -> Injection {
        let selected = match self.role {
            Some(ControllerRole::Active) => Hosts::ActiveController,
            Some(ControllerRole::Standby) => Hosts::FollowerOf(format!("{METADATA_TOPIC}-0")),
            None => process.map_or_else(|| Hosts::one_or_list(&self.nodes), Hosts::from),
        };
        let Some(fault) = self.fault(selected.clone(), alias, scenario) else {
            return Injection { steps: self.procedure(scenario, timing), repair: None };
        };

        // By the time of the repair, a role has passed to another node.
        let has_alias = self.role.is_some() && self.kind != FaultKind::Cut;
        let later = self.fault(alias.into(), alias, scenario).filter(|_| has_alias).unwrap_or(fault.clone());
        let mut steps = later.steps();
        steps[0] = fault.steps().swap_remove(0);
        if has_alias {
            steps[0].alias = Some(alias.to_owned());
        }

        if self.awaits_request() {
            steps.push(timing.wait_for(Until::Hits { intercept: alias.to_owned(), at_least: 1 }).into());
        }
        // A held request is delivered although its sender has died.
        if self.death_point().is_some_and(|point| point.when == When::After) {
            steps.extend([Action::Kill(selected.clone()), fault.repair()].map(Into::into));
        }

        let noun = if has_alias { "that controller".to_owned() } else { self.noun() };
        let restarts = || scenario.clients.iter().any(|it| it.name == self.target && it.restart.is_some());
        let repair = match self.kind {
            FaultKind::RequestDrop => None,
            FaultKind::ClientKill => {
                (!restarts()).then(|| (Action::Start(selected), format!("start {noun}")))
            }
            FaultKind::Cut => Some((later.repair(), "heal the network".to_owned())),
            FaultKind::Pause => Some((later.repair(), format!("resume {noun}"))),
            FaultKind::NodeRequestDelay => {
                Some((later.repair(), format!("deliver the {} of {noun}", self.variant)))
            }
            _ => Some((later.repair(), format!("start {noun}"))),
        };
        Injection { steps, repair }
    }

    /// Returns `None` for a procedure of several faults.
    fn fault(&self, hosts: Hosts, name: &str, scenario: &Scenario) -> Option<Fault> {
        let intercept = |api, from: Hosts, action| Fault::Intercept {
            name: name.to_owned(),
            rule: InterceptRule::next(api, from, action),
        };
        Some(match (self.kind, self.death_point()) {
            (_, Some(DeathPoint { api, when: When::After, .. })) => {
                intercept(api, hosts, RequestAction::Hold)
            }
            (_, Some(DeathPoint { api, when, .. })) => {
                intercept(api, hosts, RequestAction::Kill(Party::Sender, *when))
            }
            (FaultKind::Kill | FaultKind::ClientKill, _) => Fault::Kill(hosts),
            (FaultKind::Stop, _) => Fault::Stop { processes: hosts, waits: true },
            (FaultKind::Pause, _) => Fault::Pause(hosts),
            (FaultKind::Cut, _) if self.variant.is_empty() => Fault::Cut([hosts, "rest".into()]),
            (FaultKind::Cut, _) => {
                Fault::Cut([hosts, Hosts::list(cut_side(&self.variant, &self.target, scenario))])
            }
            (FaultKind::PowerOff | FaultKind::Rack, _) => Fault::PowerOff(hosts, Unsynced::Lost),
            (FaultKind::Wipe | FaultKind::ControllerWipe, _) => Fault::Wipe(vec![hosts]),
            (FaultKind::RequestDrop, _) => {
                intercept("Produce", (&self.target).into(), RequestAction::DropResponse)
            }
            (FaultKind::NodeRequestDelay, _) => intercept(
                BROKER_REQUESTS.into_iter().find(|api| *api == self.variant)?,
                hosts,
                RequestAction::Hold,
            ),
            _ => return None,
        })
    }

    /// Returns the steps of a procedure, which has its own repairs.
    fn procedure(&self, scenario: &Scenario, timing: &Timing) -> Vec<GeneratedStep> {
        let pause = || GeneratedStep::from(Action::Wait(RESTART_TIME));
        let for_a_while = |fault: Fault| [fault.steps(), vec![pause(), fault.repair().into()]].concat();
        match self.kind {
            FaultKind::ReplacePods => for_a_while(Fault::Wipe(self.nodes.iter().map(Hosts::from).collect())),
            FaultKind::UncleanElection => {
                let partition = format!("{}-0", self.target);
                let follower = Action::Stop { processes: Hosts::FollowerOf(partition.clone()), waits: true };
                let leader = Action::Kill(Hosts::LeaderOf(partition.clone()));
                let elected = timing.wait_for(Until::Leader { partition, leader: Some("follower".into()) });
                let start = |name: &str| Action::Start(name.into()).into();
                let (follower, leader) = (follower.named("follower"), leader.named("leader"));
                vec![follower, pause(), leader, start("follower"), elected.into(), pause(), start("leader")]
            }
            _ => {
                // A single replica has nothing to catch up with.
                let replicated = scenario.topics.iter().filter(|topic| topic.replication_factor > 1);
                let in_sync = replicated.map(|it| Until::TopicIsrAtLeast {
                    topic: it.name.clone(),
                    size: it.replication_factor as usize,
                });
                let restart = |node: &String| {
                    let states = [Until::Running(node.into())].into_iter().chain(in_sync.clone());
                    let stop = for_a_while(Fault::Stop { processes: node.into(), waits: true });
                    stop.into_iter().chain(states.map(|state| timing.wait_for(state).into()))
                };
                self.nodes.iter().flat_map(restart).collect()
            }
        }
    }
}

fn node_variants(kind: FaultKind, node: &NodeDef, scenario: &Scenario) -> Vec<&'static str> {
    match kind {
        FaultKind::NodeRequestDelay => BROKER_REQUESTS.to_vec(),
        FaultKind::Cut if node.broker => {
            let [brokers, controllers] =
                [FROM_BROKERS, FROM_CONTROLLERS].map(|it| cut_side(it, &node.name, scenario));
            let from_controllers =
                (!controllers.is_empty() && controllers != brokers).then_some(FROM_CONTROLLERS);
            let from_brokers = (!brokers.is_empty()).then_some(FROM_BROKERS);
            [from_brokers, from_controllers, Some("")].into_iter().flatten().collect()
        }
        _ => vec![""],
    }
}

fn cut_side<'a>(shape: &str, node: &str, scenario: &'a Scenario) -> Vec<&'a String> {
    let has_role = |other: &&NodeDef| if shape == FROM_BROKERS { other.broker } else { other.controller };
    let others = scenario.cluster.nodes.iter().filter(has_role);
    others.map(|other| &other.name).filter(|name| *name != node).collect()
}

/// A client dies between its read, its write and its commit, where a kill would otherwise land only by luck.
fn client_variants(kind: FaultKind, client: &Client) -> Vec<&'static str> {
    let points: &[DeathPoint] = match (&client.kind, kind) {
        (
            ClientKind::Producer { .. } | ClientKind::Transactional { .. } | ClientKind::Program(_),
            FaultKind::RequestDrop,
        ) => {
            return vec![""];
        }
        (ClientKind::Admin { words, .. }, FaultKind::RequestDrop) => {
            return Vec::from_iter(words.first().filter(|tool| tool.contains("producer")).map(|_| ""));
        }
        (_, FaultKind::RequestDrop) => &[],
        (ClientKind::Consumer { group: Some(_), commit, .. }, _) if *commit != Commit::None => {
            &[BEFORE_COMMIT, AFTER_COMMIT]
        }
        (ClientKind::Producer { .. } | ClientKind::Consumer { .. }, _) => return vec![""],
        (ClientKind::Transactional { .. }, _) => &[BEFORE_WRITE, IN_TRANSACTION],
        // A database or a stub is no client of Kafka.
        (ClientKind::Program(program), _) if program.delivery.is_some() || client.kind.is_stand_in() => {
            &DEATH_POINTS
        }
        _ => &[],
    };
    points.iter().map(|point| point.variant).collect()
}
