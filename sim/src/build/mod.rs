//! Builds the world for a scenario: hosts, nodes with their configuration, and clients.

pub mod hostile;

use std::sync::Arc;

use broker_core::config::{ConfigError, NodeConfig};
use broker_core::io::Listener;
use broker_core::node::NewCluster;
use broker_core::raft::{ReplicaKey, VoterNode, VoterSet};
use checkers::authorization::AuthorizedAccess;
use client::command::CommandSpec;
use client::mirror::Mirror;
use client::workload::{
    AdminClient, AdminSpec, Assignment, Commit, ConsumerClient, ConsumerSpec, From as ClientFrom, Names,
    Poison, ProducerClient, ProducerSpec, Rate, ReaderClient, ReaderSpec, TransactionalClient,
    TransactionalSpec,
};
use client::{Process, TopicPartition};
use rand_core::SeedableRng;
use scenario::MirrorSpec;
use scenario::mutants;
use scenario::{
    Attack, BOOTSTRAP_SERVERS, BROKER_PORT, CONTROLLER_PORT, Client, ClientKind, Cluster, DurationRange, LAB,
    LinkSettings, NodeDef, Scenario, StartPosition, node_config,
};
use wire::Uuid;
use wire::sans_io::{Endpoint, Nanos};
use wire::sorted::SortedMap;
use world::net::{Port, is_localhost};
use world::rng::derive;
use world::{
    Between, ClientBoot, ClientFactory, ClientStartError, DiskSpec, LinkSpec, MachineFactory, NodeSetup,
    ObservedNodes, ProcSpec, ProcessFactory, Sites, VerbError, World, WorldSpec,
};

use crate::build::hostile::{Hostile, HostileSpec};

/// The reason why a scenario's node cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    #[error("{node}: {error}")]
    Config { node: String, error: ConfigError },
    #[error("{node}: {error}")]
    Format { node: String, error: VerbError },
}

/// Returns a node's configuration, with the scenario's mutants and release.
fn parsed_config(scenario: &Scenario, node: &NodeDef) -> Result<NodeConfig, BuildError> {
    let parsed = scenario::parse_node_config(&node_config(scenario, node), scenario.cluster.implementation);
    let mut config = parsed.map_err(|error| BuildError::Config { node: node.name.clone(), error })?;
    config.mutants = mutants::node_mutants(&scenario.cluster.mutants);
    config.release = scenario.cluster.release;
    config.security.initial_users =
        scenario.cluster.security.iter().flat_map(|it| it.credentials()).collect();
    Ok(config)
}

/// Builds a world with the lab host and the scenario's nodes, which are formatted but not started.
pub fn world(scenario: &Scenario, seed: u64) -> Result<World, BuildError> {
    world_on(scenario, seed, None)
}

/// Like [`world`], with `nodes` in place of Highwater's own.
pub(crate) fn world_on(
    scenario: &Scenario,
    seed: u64,
    nodes: Option<&ObservedNodes>,
) -> Result<World, BuildError> {
    let link = match scenario.has_named_clusters() {
        true => LinkSpec::default(),
        false => link_spec(&scenario.cluster.network, LinkSpec::default()),
    };
    #[cfg_attr(not(feature = "nondeterministic"), expect(unused_mut))]
    let mut spec = WorldSpec { seed, link, disk: DiskSpec::default() };
    #[cfg(feature = "nondeterministic")]
    {
        // Deliberate nondeterminism, so that the meta-test can prove that it detects it.
        let drawn = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0u8);
        spec.link.latency.high = Nanos(spec.link.latency.high.0 + drawn % 1_000_000);
    }
    let mut world = World::new(spec);
    if !scenario.functions.is_empty() {
        world.enable_functions();
    }
    let mut published = Vec::new();
    if scenario.has_named_clusters() {
        world.set_sites(sites(scenario));
        for cluster in scenario.clusters() {
            published.extend(add_nodes(&mut world, &scenario.seen_from(cluster.id), seed, nodes)?);
        }
    } else {
        published = add_nodes(&mut world, scenario, seed, nodes)?;
    }
    let lab = world.add_host(LAB);
    for (port, to) in published {
        world.publish((lab, port), to);
    }
    Ok(world)
}

/// Returns the data centres: each cluster's nodes, the clients that are located there, and the links between them.
fn sites(scenario: &Scenario) -> Sites {
    let mut hosts = SortedMap::new();
    for cluster in scenario.clusters() {
        hosts.extend(hosts_at(scenario, cluster).map(|host| (host, cluster.id.index())));
    }
    let link = |a: &Cluster, b: &Cluster| {
        let between = scenario.links.iter().find(|link| link.between == [a.id.min(b.id), a.id.max(b.id)]);
        let settings = if a.id == b.id { Some(&a.network) } else { between.map(|link| &link.settings) };
        settings.map_or_else(LinkSpec::default, |settings| link_spec(settings, LinkSpec::default()))
    };
    let links = scenario.clusters().map(|a| scenario.clusters().map(|b| link(a, b)).collect()).collect();
    Sites { hosts, links }
}

/// Returns the hosts in a cluster's data centre.
pub(crate) fn hosts_at<'a>(
    scenario: &'a Scenario,
    cluster: &'a Cluster,
) -> impl Iterator<Item = String> + 'a {
    let clients = scenario.clients.iter().filter(|client| client.location == Some(cluster.id));
    cluster.nodes.iter().map(|node| node.name.clone()).chain(clients.flat_map(Client::processes))
}

/// Adds the nodes of `scenario.cluster`. Returns the ports that they publish, each with its host and port.
fn add_nodes(
    world: &mut World,
    scenario: &Scenario,
    seed: u64,
    observed: Option<&ObservedNodes>,
) -> Result<Vec<(u16, Port)>, BuildError> {
    let cost = &scenario.cluster.host;
    let recovery_rate = cost.recovery.unwrap_or(world::disk::DEFAULT_RECOVERY_RATE);
    world.set_disk_spec(DiskSpec { fsync: nanos_range(cost.fsync), recovery_rate, ..DiskSpec::default() });
    let cluster = NewCluster { id: id_of_cluster(seed, &scenario.cluster).to_text(), voters: None };
    let voters = initial_voters(scenario, seed);
    let (mut published, mut procs) = (Vec::new(), Vec::new());
    for node in &scenario.cluster.nodes {
        let config = parsed_config(scenario, node)?;
        let host = world.add_host(&node.name);
        if let Some(address) = &node.address {
            world.set_address(host, address);
        }
        if let Some(bandwidth) = cost.bandwidth {
            world.set_bandwidth(host, bandwidth);
        }
        if let Some(size) = cost.disk {
            scenario.cluster.log_dirs(node).iter().for_each(|dir| world.set_disk_size(host, dir, size));
        }
        published.extend(published_ports(&config).map(|(outside, inside)| (outside, (host, inside))));
        // Only voters are formatted with the voter set; the other nodes discover it
        // (`--no-initial-controllers`).
        let cluster = NewCluster { voters: voters.clone().filter(|_| node.voter), ..cluster.clone() };
        let has_authorizer = config.authorizer.is_some();
        let distribution = observed.and_then(|nodes| nodes.distribution.clone());
        let setup = NodeSetup { config: Arc::new(config), cluster, distribution };
        let mut proc = ProcSpec::node(&node.name, setup);
        proc.start = nanos_range(cost.start);
        proc.cost.request = Nanos(cost.request.0);
        proc.cost.kib = Nanos(cost.per_kib.0);
        let id = world.add_proc(proc);
        procs.push(id);
        if has_authorizer {
            world.inspect(id, || Box::new(AuthorizedAccess::default()));
        }
        world.format(id).map_err(|error| BuildError::Format { node: node.name.clone(), error })?;
    }
    if let Some(observed) = observed {
        world.add_observer((observed.new_observer)(), &procs);
    }
    Ok(published)
}

/// Returns each port that a node advertises at `localhost`, paired with the port of its listener. Compose
/// files define such a listener for the machine that runs the containers, and publish its port there. In the
/// simulation that machine is the lab host.
pub(crate) fn published_ports(config: &NodeConfig) -> impl Iterator<Item = (u16, u16)> {
    config.advertised.iter().filter(|advertised| is_localhost(&advertised.endpoint.host)).filter_map(
        |advertised| {
            let listener = config.listeners.iter().find(|listener| listener.name == advertised.name)?;
            Some((advertised.endpoint.port, listener.endpoint.port))
        },
    )
}

/// Derives the cluster id from the seed.
pub fn cluster_id(seed: u64) -> Uuid {
    id_from_stream(seed, "cluster id")
}

/// Derives the id of a cluster from the seed and its name. Without a name, it is [`cluster_id`].
pub(crate) fn id_of_cluster(seed: u64, cluster: &Cluster) -> Uuid {
    id_from_stream(seed, &cluster.qualify("cluster id"))
}

fn id_from_stream(seed: u64, stream: &str) -> Uuid {
    let mut rng = derive(seed, stream);
    let mut bytes = [0; 16];
    for half in bytes.as_chunks_mut().0 {
        *half = rng.below(u64::MAX).to_be_bytes();
    }
    Uuid::from_random(bytes)
}

/// Returns the voters with which a dynamic quorum is formatted (`--initial-controllers`), or `None` for a
/// static quorum.
fn initial_voters(scenario: &Scenario, seed: u64) -> Option<VoterSet> {
    if !scenario.cluster.config.contains_key(BOOTSTRAP_SERVERS) {
        return None;
    }
    let voter = |node: &NodeDef| {
        let mut rng = derive(seed, &format!("voter/{}", node.name));
        let mut draw = || {
            let mut bytes = [0; 16];
            for half in bytes.as_chunks_mut().0 {
                *half = rng.below(u64::MAX).to_be_bytes();
            }
            Uuid::from_random(bytes)
        };
        // As in Kafka, avoid ids that start with a dash: a command line would parse them as options.
        let mut directory_id = draw();
        while directory_id.to_text().starts_with('-') {
            directory_id = draw();
        }
        VoterNode {
            key: ReplicaKey::new(node.id, directory_id),
            listeners: vec![("CONTROLLER".into(), Endpoint::new(node.name.as_str(), CONTROLLER_PORT))],
            supported_kraft_versions: (0, 1),
        }
    };
    let nodes = scenario.cluster.nodes.iter().filter(|node| node.voter);
    Some(VoterSet::new(nodes.map(voter).collect()))
}

/// Converts a scenario's duration range to the world's type.
pub(crate) fn nanos_range(range: DurationRange) -> Between {
    Between { low: Nanos(range.low.0), high: Nanos(range.high.0) }
}

/// Applies a scenario's link settings on top of `spec`.
pub(crate) fn link_spec(settings: &LinkSettings, mut spec: LinkSpec) -> LinkSpec {
    if let Some(latency) = settings.latency {
        spec.latency = nanos_range(latency);
    }
    if let Some(bandwidth) = settings.bandwidth {
        spec.bandwidth = Some(bandwidth);
    }
    if let Some(loss) = settings.loss {
        spec.loss_ppm = (loss * 1e6).round() as u32;
    }
    if let Some((share, latency)) = settings.tail {
        spec.tail = Some(((share * 1e6).round() as u32, nanos_range(latency)));
    }
    if let Some(connect) = settings.connect {
        spec.connect = Some(nanos_range(connect));
    }
    if let Some(timeout) = settings.idle_timeout {
        spec.idle_timeout = Some(Nanos(timeout.0));
    }
    spec
}

/// Returns the endpoint of every broker that runs from the start, ordered by id.
pub fn bootstrap(scenario: &Scenario) -> Vec<Endpoint> {
    broker_endpoints(scenario, |node| !node.starts_later)
}

/// Returns the endpoints of the selected brokers, ordered by id.
pub(crate) fn broker_endpoints(scenario: &Scenario, selects: impl Fn(&NodeDef) -> bool) -> Vec<Endpoint> {
    let port = |node: &NodeDef| {
        let given = |config: &SortedMap<String, String>| config.contains_key("listeners");
        if !given(&scenario.cluster.config) && !given(&node.config) {
            return BROKER_PORT;
        }
        let config =
            scenario::parse_node_config(&node_config(scenario, node), scenario.cluster.implementation)
                .expect("the node configuration was validated when the scenario was loaded");
        let listener_name = config.listener_name(Listener::Broker).to_owned();
        config.listeners.iter().find(|l| l.name == listener_name).map_or(BROKER_PORT, |l| l.endpoint.port)
    };
    let brokers = scenario.cluster.nodes.iter().filter(|n| n.broker && selects(n));
    brokers.map(|n| Endpoint::new(n.name.as_str(), port(n))).collect()
}

/// Returns [`Scenario::producer_names`] in the form that clients take.
pub fn names(scenario: &Scenario) -> Names {
    Names::new(scenario.producer_names().iter().map(|n| Arc::from(n.as_str())).collect())
}

/// Returns the factory for the next incarnation of a client process. `first` holds the numbers of its first
/// message and its first transaction.
pub(crate) fn process_factory(
    scenario: &Scenario,
    client: &Client,
    process: &str,
    first: (u64, u64),
) -> ProcessFactory {
    match &client.kind {
        ClientKind::Hostile { rate, count, targets, sends } => {
            ProcessFactory::Machine(hostile_factory(scenario, *rate, *count, targets, sends))
        }
        ClientKind::Mirror(spec) => ProcessFactory::Client(mirror_factory(scenario, client, spec)),
        ClientKind::Program(_) => unreachable!("an add-on builds this kind"),
        _ => ProcessFactory::Client(client_factory(scenario, client, process, first)),
    }
}

fn hostile_factory(
    scenario: &Scenario,
    rate: f64,
    count: Option<u64>,
    targets: &[String],
    sends: &[Attack],
) -> MachineFactory {
    let nodes = scenario.cluster.nodes.iter().filter(|n| targets.contains(&n.name));
    let endpoint =
        |n: &NodeDef| Endpoint::new(n.name.as_str(), if n.broker { BROKER_PORT } else { CONTROLLER_PORT });
    let spec = HostileSpec {
        targets: nodes.map(endpoint).collect(),
        every: Nanos((1e9 / rate.max(1e-3)) as u64),
        count,
        attacks: sends.to_vec(),
        topics: scenario.topics.iter().map(|t| t.name.clone()).collect(),
    };
    Arc::new(move |boot| Box::new(Hostile::new(spec.clone(), &boot)))
}

fn client_factory(scenario: &Scenario, client: &Client, process: &str, first: (u64, u64)) -> ClientFactory {
    // A client that was moved leaves the bootstrap servers of its first cluster behind.
    let is_at_home = scenario.cluster.id == client.clusters[0];
    let bootstrap = match client.config.get("bootstrap.servers").filter(|_| is_at_home) {
        Some(list) => scenario.expand_bootstrap(list).split(',').filter_map(endpoint).collect(),
        None => bootstrap(scenario),
    };
    let mut config = client.config.clone();
    config.remove("bootstrap.servers");
    if let Some(rack) = &client.rack {
        config.insert("client.rack".to_owned(), rack.clone());
    }
    if !config.contains_key("security.protocol") {
        config.extend(scenario.cluster.login_settings(client.login.as_ref()));
    }
    let common = CommonParams { scenario, name: process.into(), bootstrap, config };
    match &client.kind {
        ClientKind::Producer { .. } => producer_factory(common, &client.kind, first.0),
        ClientKind::Consumer { .. } => consumer_factory(common, &client.kind, poison(scenario, client)),
        ClientKind::Transactional { .. } => {
            transactional_factory(common, &client.kind, first, poison(scenario, client))
        }
        ClientKind::Admin { every, words, .. } => {
            let command =
                CommandSpec { words: words.clone(), config: common.config, ..CommandSpec::default() };
            let every = (Nanos(every.low.0), Nanos(every.high.0));
            let spec = AdminSpec { name: common.name, command, every };
            Arc::new(move |boot| {
                let created = AdminClient::new(spec.clone(), client::Rng::from_seed(boot.seed));
                Ok(Process::Admin(Box::new(created)))
            })
        }
        ClientKind::Hostile { .. } | ClientKind::Mirror(_) | ClientKind::Program(_) => {
            unreachable!("process_factory builds these kinds")
        }
    }
}

/// Parameters shared by all kinds of clients.
struct CommonParams<'a> {
    scenario: &'a Scenario,
    name: Arc<str>,
    bootstrap: Vec<Endpoint>,
    config: SortedMap<String, String>,
}

fn producer_factory(common: CommonParams<'_>, kind: &ClientKind, first_message: u64) -> ClientFactory {
    let ClientKind::Producer { topic, rate, count, keys, size, template, partition } = kind else {
        unreachable!("the caller matched a producer")
    };
    let spec = ProducerSpec {
        name: common.name,
        bootstrap: common.bootstrap,
        topic: topic.as_str().into(),
        rate: exact_rate(*rate),
        count: *count,
        keys: (*keys).min(u64::from(u32::MAX)) as u32,
        size: *size as usize,
        template: template.clone().map(Arc::new),
        partition: *partition,
        first_message,
        config: common.config,
        mutants: mutants::client_mutants(&common.scenario.cluster.mutants),
    };
    Arc::new(move |boot| {
        let mut spec = spec.clone();
        spec.bootstrap = resolvable(&boot, &spec.bootstrap)?;
        let created = ProducerClient::new(spec, client::Rng::from_seed(boot.seed));
        Ok(Process::Producer(Box::new(created?)))
    })
}

fn poison(scenario: &Scenario, client: &Client) -> Poison {
    let identify = |name: &str| client::workload::parse_message(&names(scenario), name.as_bytes(), 0);
    let entries = client.poison.iter();
    Poison(
        entries.filter_map(|(name, effect)| Some((identify(name)?, name.as_str().into(), *effect))).collect(),
    )
}

fn consumer_factory(mut common: CommonParams<'_>, kind: &ClientKind, poison: Poison) -> ClientFactory {
    let ClientKind::Consumer { topics, group, partitions, from, processing, commit } = kind else {
        unreachable!("the caller matched a consumer")
    };
    let tp = |(t, p): &(String, i32)| TopicPartition::new(t.as_str(), *p);
    // A consumer with manually assigned partitions does not join the group, but still starts from the group's
    // offsets and commits to it.
    if let Some(group) = group {
        common.config.insert("group.id".to_owned(), group.clone());
    }
    let from = match from {
        StartPosition::Reset => ClientFrom::Reset,
        StartPosition::Beginning => ClientFrom::Beginning,
        StartPosition::End => ClientFrom::End,
        StartPosition::Offsets(offsets) => {
            ClientFrom::Offsets(offsets.iter().map(|(at, o)| (tp(at), *o)).collect())
        }
    };
    let assignment = match group {
        Some(group) if !topics.is_empty() => Assignment::Group {
            topics: topics.iter().map(|t| t.as_str().into()).collect(),
            group: group.as_str().into(),
        },
        _ => Assignment::Partitions(partitions.iter().map(tp).collect()),
    };
    let spec = ConsumerSpec {
        name: common.name,
        bootstrap: common.bootstrap,
        assignment,
        from,
        processing: Nanos(processing.0),
        commit: commit_mode(*commit, group.is_some()),
        names: names(common.scenario),
        config: common.config,
        mutants: mutants::client_mutants(&common.scenario.cluster.mutants),
    };
    Arc::new(move |boot| {
        let mut spec = spec.clone();
        spec.bootstrap = resolvable(&boot, &spec.bootstrap)?;
        let created = ConsumerClient::new(spec, client::Rng::from_seed(boot.seed));
        Ok(Process::Consumer(Box::new(created?.with_poison(poison.clone()))))
    })
}

fn transactional_factory(
    common: CommonParams<'_>,
    kind: &ClientKind,
    first: (u64, u64),
    poison: Poison,
) -> ClientFactory {
    let ClientKind::Transactional { from, to, group, transaction_size, abort_every, processing } = kind
    else {
        unreachable!("the caller matched a transactional client")
    };
    let spec = TransactionalSpec {
        name: common.name,
        bootstrap: common.bootstrap,
        from: from.as_str().into(),
        to: to.as_str().into(),
        group: group.as_str().into(),
        transaction_size: *transaction_size,
        abort_every: *abort_every,
        processing: Nanos(processing.0),
        first,
        names: names(common.scenario),
        config: common.config,
        mutants: mutants::client_mutants(&common.scenario.cluster.mutants),
    };
    Arc::new(move |boot| {
        let mut spec = spec.clone();
        spec.bootstrap = resolvable(&boot, &spec.bootstrap)?;
        let created = TransactionalClient::new(spec, client::Rng::from_seed(boot.seed));
        Ok(Process::Transactional(Box::new(created?.with_poison(poison.clone()))))
    })
}

/// Returns the `transactional.id` of a client process, if it has one. A transactional client defaults to its
/// process name.
pub fn transactional_id(client: &Client, process: &str) -> Option<String> {
    let given = client.config.get("transactional.id").cloned();
    match client.kind {
        ClientKind::Transactional { .. } => Some(given.unwrap_or_else(|| process.to_owned())),
        ClientKind::Producer { .. } => given,
        _ => None,
    }
}

/// Returns a consumer's commit mode. A consumer without a group never commits.
fn commit_mode(commit: Commit, in_group: bool) -> Commit {
    if in_group { commit } else { Commit::None }
}

/// Returns the bootstrap servers whose names resolve. Kafka's clients resolve them once, at construction.
fn resolvable(boot: &ClientBoot<'_>, bootstrap: &[Endpoint]) -> Result<Vec<Endpoint>, ClientStartError> {
    let found: Vec<Endpoint> = bootstrap.iter().filter(|to| (boot.resolves)(&to.host)).cloned().collect();
    if found.is_empty() { Err(ClientStartError::NoBootstrapServer) } else { Ok(found) }
}

/// Parses `host:port`, or a bare host with Kafka's default port.
fn endpoint(text: &str) -> Option<Endpoint> {
    match text.trim().rsplit_once(':') {
        Some((host, port)) => Some(Endpoint::new(host, port.parse().ok()?)),
        None => Some(Endpoint::new(text.trim(), BROKER_PORT)),
    }
}

/// Converts a rate to integers, with an error of at most one in a thousand.
fn exact_rate(per_second: f64) -> Rate {
    const TOLERANCE: f64 = 1e-3;
    /// Ten years outlast any run, and are far from overflowing.
    const LONGEST_INTERVAL: Nanos = Nanos::from_secs(10 * 365 * 24 * 3600);

    let thousandths = per_second * 1e3;
    if (thousandths.round() - thousandths).abs() < TOLERANCE * thousandths {
        return Rate { messages: thousandths.round() as u64, per: Nanos::from_secs(1_000) };
    }
    Rate { messages: 1, per: Nanos((1e9 / per_second).round() as u64).min(LONGEST_INTERVAL) }
}

/// Returns the process that reads all topics at the end of a run. It reports the whole records of `in_full`.
pub fn reader(scenario: &Scenario, topics: &[String], in_full: &[String]) -> ProcSpec {
    let in_full: Vec<Arc<str>> = in_full.iter().map(|topic| topic.as_str().into()).collect();
    let mut config = scenario.cluster.login_settings(None);
    config.insert("isolation.level".to_owned(), "read_committed".to_owned());
    // Retention may overtake the reader, which must then go on with the oldest record that is left.
    config.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
    let spec = ReaderSpec {
        name: "final-reader".into(),
        bootstrap: broker_endpoints(scenario, |_| true),
        topics: topics.iter().map(|t| Arc::from(t.as_str())).collect(),
        names: names(scenario),
        config,
    };
    let factory: ClientFactory = Arc::new(move |boot| {
        let mut reader = ReaderClient::new(spec.clone(), client::Rng::from_seed(boot.seed))?;
        reader.report_in_full(in_full.clone());
        Ok(Process::Reader(Box::new(reader)))
    });
    // A host of its own is behind no cut, so a data centre that is still isolated can be read.
    let name = scenario.cluster.host_name("final-reader");
    ProcSpec::client(&name, if scenario.has_named_clusters() { &name } else { LAB }, factory)
}

/// Returns the factory of a mirror's process, which has the client mutants of all its clusters.
fn mirror_factory(scenario: &Scenario, client: &Client, spec: &MirrorSpec) -> ClientFactory {
    let config = spec.config(scenario, client.login.as_ref());
    let named: Vec<_> =
        client.clusters.iter().flat_map(|id| scenario.cluster_by_id(*id).mutants.clone()).collect();
    let mutants = mutants::client_mutants(&named);
    Arc::new(move |boot| {
        Ok(Process::Mirror(Box::new(Mirror::new(config.clone(), mutants, client::Rng::from_seed(boot.seed)))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_rate_keeps_its_interval() {
        for seconds in [1, 2, 60, 90, 3_600, 86_400] {
            let rate = exact_rate(1.0 / seconds as f64);
            assert_eq!(Nanos(rate.per.0 / rate.messages), Nanos::from_secs(seconds));
        }
    }
}
