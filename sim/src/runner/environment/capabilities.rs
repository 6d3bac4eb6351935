//! Optional features of an environment, and the check that a scenario needs only those that it has.

use std::ops::Range;

use scenario::condition::{Insight, Test};
use scenario::diagnostic::Diagnostic;
use scenario::events::ReportingNodes;
use scenario::fault::FaultKind;
use scenario::{
    BOOTSTRAP_SERVERS, Client, ClientKind, Cluster, Condition, DeclaredViolation, DeclaredViolations, LAB,
    LinkSettings, RollUntil, Scenario, Step, Target, Verb,
};
use world::intercept::{Action, Victim};

use crate::runner::steps::network_faults::REST;

/// A feature that not every environment has. All of them can run clients and commands, start, kill, stop and pause
/// processes, and evaluate expectations on what a client can observe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capability {
    /// The key `clusters`.
    NamedClusters,
    /// The key `security`.
    Security,
    Mutants,
    /// A quorum that is formatted with its initial voters (KIP-853).
    DynamicQuorum,
    HostileClients,
    /// Clients of the kind `program`.
    Programs,
    BuiltinPrograms,
    /// The kinds `postgres` and `redis`, and the keys `needs` and `aliases`.
    Dependencies,
    /// A command in the `to` of a delivery.
    ResultCommands,
    BrokerAddresses,
    ThreadDelays,
    LivenessProbes,
    Cut,
    Jam,
    ConnectionReset,
    /// Links with a constant additional latency.
    FixedLatency,
    /// Links with a range of latencies, a tail, a bandwidth, packet loss or slow connects.
    LinkModel,
    /// A `cut` or a `link` with a node on each side.
    LinksBetweenNodes,
    /// A `cut`, a `link` or an `intercept` with a program on each side.
    LinksBetweenPrograms,
    NameResolution,
    /// `intercept` and `release`.
    Intercepts,
    /// An `intercept` of requests between nodes.
    NodeIntercepts,
    /// An `intercept` of a program's writes to its output or its files.
    WriteIntercepts,
    /// An `intercept` that signals the broker that receives a request.
    SignalsToReceiver,
    PowerLoss,
    /// `covered`, which needs the log end offsets of all replicas.
    CoveredLoss,
    /// `wipe`, `snapshot` and `restore`.
    DiskReplacement,
    /// `disk`, and the size and the speed of disks.
    DiskFaults,
    ClockFaults,
    /// `start` or `roll` with `config` or `unset`.
    SettingChanges,
    /// `start` or `roll` with `kafka`.
    ReleaseChanges,
    /// The key `address`.
    Addresses,
    /// Nodes with `"start": "later"`.
    LateNodes,
    /// `finally.leave_down`, which needs the connection attempts of programs.
    BrokersLeftDown,
    CpuLimit,
    /// A `roll` that kills nodes and waits for them, which must tell a new process from the session of the old one.
    RollWithKill,
    Chaos,
    LogEndOffsets,
    RebalanceCounts,
    NodeEvents,
    /// The events of a node that its frames and files do not show.
    InnerNodeEvents,
    /// Expectations on [`Scenario::skipped_checkers`].
    InnerCheckers,
    /// Conditions on the checkers of replicas, coordinators and the quorum.
    NodeCheckers,
    Outages,
    /// The condition `reacts`.
    Reactions,
    /// Distinguishing records that retention deleted from those that `kafka-delete-records` deleted.
    DeletionCauses,
}

/// The reason why an environment lacks a [`Capability`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unsupported(pub &'static str);

/// [`Capabilities`] that do not depend on any state.
pub type Support = fn(Capability) -> Result<(), Unsupported>;

impl Capabilities for Support {
    fn supports(&self, capability: Capability) -> Result<(), Unsupported> {
        self(capability)
    }
}

/// The features of an environment. They are known before it is started.
pub trait Capabilities {
    fn supports(&self, capability: Capability) -> Result<(), Unsupported>;

    /// Returns whether chaos can draw a kind of fault.
    fn supports_fault(&self, kind: FaultKind) -> Result<(), Unsupported> {
        self.supports(match kind {
            FaultKind::Disk | FaultKind::BitFlip | FaultKind::LostSync => Capability::DiskFaults,
            FaultKind::Hostile => Capability::HostileClients,
            FaultKind::Voters => Capability::DynamicQuorum,
            _ => Capability::Chaos,
        })
    }
}

/// A part of a scenario that an environment does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("\"{key}\" is not supported: {reason}")]
pub struct UnsupportedFeature {
    /// The key of the scenario file that needs the capability.
    key: String,
    origin: Origin,
    reason: Unsupported,
}

/// The part of a scenario file from which a key is searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    File,
    /// A step or an invariant that begins on this line, counted from 1.
    Step(usize),
    Finally,
}

impl UnsupportedFeature {
    /// Returns the key of the scenario file that needs the capability.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns a diagnostic that points at the feature in `text`, the content of the scenario file.
    pub fn diagnostic(&self, text: &str) -> Diagnostic {
        let start = match self.origin {
            Origin::File => 0,
            Origin::Step(line) => start_of_line(text, line),
            Origin::Finally => text.find("\"finally\"").unwrap_or(0),
        };
        Diagnostic::new(span_of_key(text, start, &self.key), self.reason.0)
    }
}

/// Returns the offset of a line, which is counted from 1.
pub(crate) fn start_of_line(text: &str, line: usize) -> usize {
    text.split_inclusive('\n').take(line.saturating_sub(1)).map(str::len).sum()
}

/// Returns the span of the first `key` after `start`. An override may have added the key: then it is the rest of the line.
pub fn span_of_key(text: &str, start: usize, key: &str) -> Range<usize> {
    let (rest, quoted) = (&text[start..], format!("\"{key}\""));
    match rest.find(&quoted) {
        Some(offset) => start + offset..start + offset + quoted.len(),
        None => start..start + rest.lines().next().map_or(0, str::len),
    }
}

/// Returns the first feature of a scenario that the environment does not support, as an error.
pub fn check(scenario: &Scenario, environment: &dyn Capabilities) -> Result<(), UnsupportedFeature> {
    let check = Check { scenario, environment, deletes_records: deletes_records(scenario) };
    if scenario.has_named_clusters() {
        check.require(Capability::NamedClusters, Origin::File, "clusters")?;
    }
    scenario.clusters().try_for_each(|cluster| check.cluster(cluster))?;
    if scenario.all_nodes().any(|node| node.starts_later) {
        check.require(Capability::LateNodes, Origin::File, "start")?;
    }
    if scenario.all_nodes().any(|node| node.address.is_some()) {
        check.require(Capability::Addresses, Origin::File, "address")?;
    }
    for client in scenario.clients.iter().filter(|client| matches!(client.kind, ClientKind::Hostile { .. })) {
        check.require(Capability::HostileClients, Origin::File, &client.name)?;
    }
    for (client, program) in scenario.programs() {
        if program.builtin.is_some() {
            check.require(Capability::BuiltinPrograms, Origin::File, &client.name)?;
        }
        for (is_set, capability, key) in [
            (program.server.is_some(), Capability::Dependencies, client.name.as_str()),
            (!program.needs.is_empty(), Capability::Dependencies, "needs"),
            (!program.aliases.is_empty(), Capability::Dependencies, "aliases"),
            (!program.broker_addresses.is_empty(), Capability::BrokerAddresses, "broker_addresses"),
            (program.thread_delays.is_some(), Capability::ThreadDelays, "thread_delays"),
            (program.liveness.is_some(), Capability::LivenessProbes, "liveness"),
            (program.has_result_commands(), Capability::ResultCommands, "delivery"),
        ] {
            if is_set {
                check.require(capability, Origin::File, key)?;
            }
        }
        check.require(Capability::Programs, Origin::File, &client.name)?;
    }
    if scenario.cpu_limit.is_some() {
        check.require(Capability::CpuLimit, Origin::File, "cpu_limit")?;
    }
    scenario.steps.iter().try_for_each(|step| check.step(step))?;
    scenario.invariants.iter().try_for_each(|it| check.condition(&it.condition, Origin::Step(it.line)))?;
    if scenario.finally.leave_down {
        check.require(Capability::BrokersLeftDown, Origin::Finally, "leave_down")?;
    }
    check.declared_violations(&scenario.finally.violations)?;
    scenario.finally.expect.iter().try_for_each(|condition| check.condition(condition, Origin::Finally))
}

/// Checks a step that is added while the scenario runs.
pub fn check_step(
    scenario: &Scenario,
    environment: &dyn Capabilities,
    step: &Step,
) -> Result<(), UnsupportedFeature> {
    Check { scenario, environment, deletes_records: deletes_records(scenario) }.step(step)
}

struct Check<'a> {
    scenario: &'a Scenario,
    environment: &'a dyn Capabilities,
    deletes_records: bool,
}

impl Check<'_> {
    fn require(&self, capability: Capability, origin: Origin, key: &str) -> Result<(), UnsupportedFeature> {
        let supported = self.environment.supports(capability);
        supported.map_err(|reason| UnsupportedFeature { key: key.to_owned(), origin, reason })
    }

    fn cluster(&self, cluster: &Cluster) -> Result<(), UnsupportedFeature> {
        let Cluster { host, network, .. } = cluster;
        let features = [
            (cluster.security.is_some(), Capability::Security, "security"),
            (!cluster.mutants.is_empty(), Capability::Mutants, "mutants"),
            (host.disk.is_some(), Capability::DiskFaults, "disk"),
            (host.recovery.is_some(), Capability::DiskFaults, "recovery"),
            (host.bandwidth.is_some(), Capability::LinkModel, "bandwidth"),
            (network.idle_timeout.is_some(), Capability::LinkModel, "idle_timeout"),
            (cluster.config.contains_key(BOOTSTRAP_SERVERS), Capability::DynamicQuorum, BOOTSTRAP_SERVERS),
        ];
        let mut used = features.into_iter().filter(|(is_set, ..)| *is_set);
        used.try_for_each(|(_, capability, key)| self.require(capability, Origin::File, key))
    }

    /// Refuses a statement about a checker that does not run, since it would always hold or never.
    fn checker(&self, name: &str, origin: Origin) -> Result<(), UnsupportedFeature> {
        let needs_inner_state =
            scenario::Checker::NEED_INNER_STATE.iter().any(|checker| checker.name() == name);
        if needs_inner_state { self.require(Capability::InnerCheckers, origin, name) } else { Ok(()) }
    }

    fn declared_violations(&self, declared: &DeclaredViolations) -> Result<(), UnsupportedFeature> {
        let DeclaredViolations { has: required, lacks: forbidden, .. } = declared;
        let check = |violation: &DeclaredViolation| self.checker(&violation.name, Origin::Finally);
        forbidden.iter().try_for_each(check)?;
        // Those that run can show what the scenario is about.
        if required.iter().any(|violation| check(violation).is_ok()) {
            Ok(())
        } else {
            required.iter().try_for_each(check)
        }
    }

    fn step(&self, step: &Step) -> Result<(), UnsupportedFeature> {
        let origin = Origin::Step(step.line);
        let require = |capability| self.require(capability, origin, step.verb.word());
        match &step.verb {
            Verb::Wait(_) | Verb::Command(_) | Verb::Type(_) | Verb::Heal(_) | Verb::RemoveMember(_) => {}
            Verb::Start(_) | Verb::Kill(_) | Verb::Stop(..) | Verb::Pause(_) | Verb::Resume(_) => {}
            Verb::Send(_) | Verb::Show(_) => {}
            Verb::Roll(roll) => {
                let is_client =
                    |target| self.scenario.clients.iter().any(|client| is_name_of(target, client));
                if roll.kills && roll.until != RollUntil::Started && !roll.targets.iter().all(is_client) {
                    self.require(Capability::RollWithKill, origin, "signal")?;
                }
            }
            Verb::Repeat(repeat) => repeat.steps.iter().try_for_each(|step| self.step(step))?,
            Verb::Expect(expect) => self.condition(&expect.condition, origin)?,
            Verb::Cut(cut) => {
                require(Capability::Cut)?;
                self.link_kinds(&cut.a, &cut.b).try_for_each(require)?;
                if cut.jam {
                    self.require(Capability::Jam, origin, "jam")?;
                }
                if cut.reset {
                    self.require(Capability::ConnectionReset, origin, "reset")?;
                }
            }
            Verb::Link(link) => {
                require(Capability::FixedLatency)?;
                self.link_kinds(&link.from, &link.to).try_for_each(require)?;
                if link.settings.as_ref().is_some_and(|settings| fixed_latency(settings).is_none()) {
                    require(Capability::LinkModel)?;
                }
            }
            Verb::Reset(_) => require(Capability::ConnectionReset)?,
            Verb::Names(_) => require(Capability::NameResolution)?,
            Verb::Intercept(intercept) if intercept.is_between_nodes => require(Capability::NodeIntercepts)?,
            Verb::Intercept(intercept) if intercept.is_between_programs() => {
                self.require(Capability::LinksBetweenPrograms, origin, intercept.apis[0].name())?;
            }
            Verb::Intercept(intercept) if intercept.apis[0].is_write() => {
                self.require(Capability::WriteIntercepts, origin, intercept.apis[0].name())?;
            }
            Verb::Intercept(intercept)
                if matches!(intercept.action, Action::Process { victim: Victim::Receiver, .. }) =>
            {
                self.require(Capability::SignalsToReceiver, origin, "receiver")?;
            }
            Verb::Intercept(_) | Verb::Release(_) => require(Capability::Intercepts)?,
            Verb::PowerOff(..) => require(Capability::PowerLoss)?,
            Verb::Wipe(_) | Verb::Snapshot(_) | Verb::Restore(_) => require(Capability::DiskReplacement)?,
            Verb::Disk(_) => require(Capability::DiskFaults)?,
            Verb::Clock(_) => require(Capability::ClockFaults)?,
            Verb::Chaos(chaos) => {
                require(Capability::Chaos)?;
                // Chaos leaves out the unsupported kinds, so one is enough.
                let kinds = chaos.faults.iter().map(|(kind, _)| self.environment.supports_fault(*kind));
                if let Some(Err(reason)) = kinds.reduce(Result::or) {
                    return Err(UnsupportedFeature { key: "faults".to_owned(), origin, reason });
                }
            }
        }
        if let Some(changes) = &step.setting_changes {
            let key = if changes.set.is_empty() { "unset" } else { "config" };
            self.require(Capability::SettingChanges, origin, key)?;
        }
        if step.kafka_version.is_some() {
            self.require(Capability::ReleaseChanges, origin, "kafka")?;
        }
        if step.address.is_some() {
            self.require(Capability::Addresses, origin, "address")?;
        }
        if step.covered {
            self.require(Capability::CoveredLoss, origin, "covered")?;
        }
        Ok(())
    }

    /// Returns the capabilities that a fault between two sides needs because of the hosts on them.
    fn link_kinds(&self, a: &[Target], b: &[Target]) -> impl Iterator<Item = Capability> {
        let names = |side: &[Target], client: &Client| side.iter().any(|target| is_name_of(target, client));
        // An alias can be anything, so it counts as a node.
        let has_node = |side: &[Target]| {
            let is_client = |target| self.scenario.clients.iter().any(|client| is_name_of(target, client));
            side.iter().any(|target| !is_client(target) && *target != Target::Name(LAB.to_owned()))
        };
        let has_program = |side: &[Target], other: &[Target]| {
            let has_rest = side.contains(&Target::Name(REST.to_owned()));
            self.scenario
                .programs()
                .any(|(client, _)| names(side, client) || has_rest && !names(other, client))
        };
        let nodes = (has_node(a) && has_node(b)).then_some(Capability::LinksBetweenNodes);
        nodes
            .into_iter()
            .chain((has_program(a, b) && has_program(b, a)).then_some(Capability::LinksBetweenPrograms))
    }

    fn condition(&self, condition: &Condition, origin: Origin) -> Result<(), UnsupportedFeature> {
        for check in &condition.checks {
            let capability = match check.field.needs {
                Some(Insight::LogEnds) => Capability::LogEndOffsets,
                Some(Insight::Rebalances) => Capability::RebalanceCounts,
                Some(Insight::Outages) => Capability::Outages,
                Some(Insight::Reactions) => Capability::Reactions,
                Some(Insight::Events) => Capability::NodeEvents,
                Some(Insight::DeletionCauses) if self.deletes_records => Capability::DeletionCauses,
                Some(Insight::DeletionCauses) | None => continue,
            };
            self.require(capability, origin, check.field.key)?;
        }

        condition.atoms().into_iter().try_for_each(|(atom, _)| match atom {
            Test::Violation(name) => {
                if scenario::Checker::named(name).is_some_and(crate::runner::active_checkers::needs_nodes) {
                    self.require(Capability::NodeCheckers, origin, name)?;
                }
                self.checker(name, origin)
            }
            Test::Event(kind, _) if kind.nodes == ReportingNodes::Highwater => {
                self.require(Capability::InnerNodeEvents, origin, "event")
            }
            _ => Ok(()),
        })
    }
}

/// Returns whether a target is a client or one of its instances.
fn is_name_of(target: &Target, client: &Client) -> bool {
    matches!(target, Target::Name(name) if *name == client.name || client.processes().contains(name))
}

/// Returns the latency in nanoseconds if the settings consist of nothing but a constant one, and 0 if they are empty.
pub fn fixed_latency(settings: &LinkSettings) -> Option<u64> {
    let only_latency = *settings == LinkSettings { latency: settings.latency, ..LinkSettings::default() };
    let (low, high) = settings.latency.map_or((0, 0), |latency| (latency.low.0, latency.high.0));
    (only_latency && low == high).then_some(low)
}

/// Returns whether a step or an admin client of the scenario runs `kafka-delete-records`.
pub fn deletes_records(scenario: &Scenario) -> bool {
    let is_tool = |words: &[String]| words.first().is_some_and(|tool| tool == "kafka-delete-records");
    let mut clients = scenario.clients.iter();
    clients.any(|client| matches!(&client.kind, ClientKind::Admin { words, .. } if is_tool(words)))
        || any_verb(
            &scenario.steps,
            &|verb| matches!(verb, Verb::Command(command) if is_tool(&command.words)),
        )
}

/// Returns whether any step satisfies `test`, including those inside a `repeat`.
pub fn any_verb(steps: &[Step], test: &dyn Fn(&Verb) -> bool) -> bool {
    steps.iter().any(|step| match &step.verb {
        Verb::Repeat(repeat) => any_verb(&repeat.steps, test),
        verb => test(verb),
    })
}
