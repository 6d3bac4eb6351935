//! The clusters of a scenario, and the names and addresses that refer to them.
//!
//! A [`Scenario`] is always seen from one cluster: `cluster` and `topics` are that cluster's, so most code need not know
//! that there are others. The short form `cluster` gives one cluster with an empty name, whose names have no prefix.

use crate::{CONTROLLER_PORT, Client, Cluster, LinkSettings, NodeDef, Scenario, Topic};

/// The index of a cluster in the order of the file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterId(pub u8);

impl ClusterId {
    pub const FIRST: ClusterId = ClusterId(0);

    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// The initial settings of the links between the hosts of two clusters, in both directions.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterLink {
    pub between: [ClusterId; 2],
    pub settings: LinkSettings,
}

/// The cluster that a `start`, `command` or `chaos` step names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    pub cluster: ClusterId,
    /// The topics to which started consumers subscribe in that cluster.
    pub topics: Option<Vec<String>>,
}

impl Cluster {
    /// Prefixes a topic, partition or group: `dc1/orders`.
    pub fn qualify(&self, name: &str) -> String {
        if self.name.is_empty() { name.to_owned() } else { format!("{}/{name}", self.name) }
    }

    /// Prefixes the name of a host or process: `dc1-broker-1`.
    pub fn host_name(&self, name: &str) -> String {
        if self.name.is_empty() { name.to_owned() } else { format!("{}-{name}", self.name) }
    }

    /// Returns `cluster dc1`, or `cluster` for the short form.
    pub fn title(&self) -> String {
        format!("cluster {}", self.name).trim_end().to_owned()
    }

    /// Returns the JSON pointer of its object in the file.
    pub fn pointer(&self) -> String {
        if self.name.is_empty() { "/cluster".to_owned() } else { format!("/clusters/{}", self.name) }
    }

    /// Prefixes a message: `dc1: orders-0 has no leader`.
    pub fn label(&self, text: &str) -> String {
        if self.name.is_empty() { text.to_owned() } else { format!("{}: {text}", self.name) }
    }

    /// Returns whether `host:port` is this cluster's name, one of its nodes, or a port that it publishes on `localhost`.
    pub(crate) fn has_address(&self, address: &str) -> bool {
        let address = address.trim();
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let publishes = |node: &NodeDef| {
            let key = "advertised.listeners";
            let listeners = node.config.get(key).or_else(|| self.config.get(key));
            let mut listeners = listeners.into_iter().flat_map(|list| list.split(','));
            listeners.any(|listener| listener.trim().split_once("://").is_some_and(|(_, at)| at == address))
        };
        !self.name.is_empty()
            && (host == self.name
                || self.nodes.iter().any(|node| {
                    node.name == host || node.address.as_deref() == Some(host) || publishes(node)
                }))
    }
}

impl Scenario {
    /// Returns whether the file has `clusters`, and not the short form `cluster`.
    pub fn has_named_clusters(&self) -> bool {
        !self.cluster.name.is_empty()
    }

    /// Returns all clusters in the order of the file.
    pub fn clusters(&self) -> impl Iterator<Item = &Cluster> + Clone {
        (0..=self.other_clusters.len() as u8).map(|index| self.cluster_by_id(ClusterId(index)))
    }

    pub fn cluster_by_id(&self, id: ClusterId) -> &Cluster {
        self.other_cluster(id).map_or(&self.cluster, |(cluster, _)| cluster)
    }

    /// Returns the declared topics of a cluster.
    pub fn topics_of(&self, id: ClusterId) -> &[Topic] {
        self.other_cluster(id).map_or(&self.topics, |(_, topics)| topics)
    }

    fn other_cluster(&self, id: ClusterId) -> Option<&(Cluster, Vec<Topic>)> {
        self.other_clusters.iter().find(|(cluster, _)| cluster.id == id)
    }

    pub fn cluster_named(&self, name: &str) -> Option<&Cluster> {
        self.clusters().find(|cluster| !name.is_empty() && cluster.name == name)
    }

    /// Returns the nodes of all clusters.
    pub fn all_nodes(&self) -> impl Iterator<Item = &NodeDef> + Clone {
        self.clusters().flat_map(|cluster| &cluster.nodes)
    }

    pub fn cluster_of_node(&self, name: &str) -> Option<&Cluster> {
        self.clusters().find(|cluster| cluster.nodes.iter().any(|node| node.name == name))
    }

    /// Returns the same scenario with the cluster `id` in `cluster` and `topics`.
    pub fn seen_from(&self, id: ClusterId) -> Scenario {
        let mut scenario = self.clone();
        if let Some((cluster, topics)) =
            scenario.other_clusters.iter_mut().find(|(cluster, _)| cluster.id == id)
        {
            std::mem::swap(&mut scenario.cluster, cluster);
            std::mem::swap(&mut scenario.topics, topics);
        }
        scenario
    }

    /// Returns the clients that use `self.cluster` at some time.
    pub fn local_clients(&self) -> impl Iterator<Item = &Client> + Clone {
        self.clients.iter().filter(|client| client.clusters.contains(&self.cluster.id))
    }

    /// Splits `dc1/orders` into its cluster and `orders`. A name without such a prefix belongs to `self.cluster`.
    pub fn split_name<'a>(&self, name: &'a str) -> (ClusterId, &'a str) {
        let split =
            name.split_once('/').and_then(|(prefix, rest)| Some((self.cluster_named(prefix)?.id, rest)));
        split.unwrap_or((self.cluster.id, name))
    }

    /// Returns the named cluster that a list of bootstrap servers leads to.
    pub fn cluster_at(&self, servers: &str) -> Option<ClusterId> {
        let cluster_of = |address| self.clusters().find(|cluster| cluster.has_address(address));
        servers.split(',').find_map(cluster_of).map(|cluster| cluster.id)
    }

    /// Returns the named cluster that the bootstrap servers of a command line lead to.
    pub fn cluster_of_command(&self, words: &[String]) -> Option<ClusterId> {
        bootstrap_lists(words).find_map(|(_, servers)| self.cluster_at(servers))
    }

    /// Replaces each cluster in a list of bootstrap servers, such as `dc1:9092`, by its brokers.
    pub fn expand_bootstrap(&self, servers: &str) -> String {
        expand_bootstrap(self.clusters(), servers)
    }

    /// Applies [`expand_bootstrap`](Self::expand_bootstrap) to the options of a command line.
    pub fn expand_bootstrap_options(&self, words: &[String]) -> Vec<String> {
        map_bootstrap_lists(words, |servers| self.expand_bootstrap(servers))
    }

    /// Applies [`expand_bootstrap`](Self::expand_bootstrap) to the `bootstrap.servers` lines of a properties file.
    pub fn expand_bootstrap_properties(&self, text: &str) -> String {
        const KEY: &str = "bootstrap.servers";
        let expand = |line: &str| {
            let (before, after) = line.split_once(KEY)?;
            let servers = after.trim_start_matches([' ', '\t', '=', ':']).trim_end();
            let expanded = self.expand_bootstrap(servers);
            (expanded != servers).then(|| format!("{before}{KEY}{}", after.replacen(servers, &expanded, 1)))
        };
        text.split_inclusive('\n').map(|line| expand(line).unwrap_or_else(|| line.to_owned())).collect()
    }
}

/// Replaces `dc1:PORT` by the brokers of `dc1`, or by its controllers if that is their port.
pub(crate) fn expand_bootstrap<'a>(
    clusters: impl Iterator<Item = &'a Cluster> + Clone,
    servers: &str,
) -> String {
    let expand = |address: &str| {
        let (host, port) = address.trim().rsplit_once(':')?;
        let cluster = clusters.clone().find(|cluster| !host.is_empty() && cluster.name == host)?;
        let to_controllers = port.parse() == Ok(CONTROLLER_PORT);
        let nodes =
            cluster.nodes.iter().filter(|node| if to_controllers { node.controller } else { node.broker });
        Some(nodes.map(|node| format!("{}:{port}", node.name)).collect::<Vec<_>>().join(","))
    };
    let addresses = servers.split(',').map(|address| expand(address).unwrap_or_else(|| address.to_owned()));
    addresses.collect::<Vec<_>>().join(",")
}

/// Returns the lists of bootstrap servers in a command line, each with the index of the word that ends with it.
pub(crate) fn bootstrap_lists(words: &[String]) -> impl Iterator<Item = (usize, &str)> {
    // These letters mean other things to other tools.
    let has_short_options = words.first().is_some_and(|tool| tool.contains("kafka-cluster"));
    let takes_servers = move |option: &str| {
        (has_short_options && matches!(option, "-b" | "-C"))
            || matches!(
                option,
                "--bootstrap-server"
                    | "--bootstrap-servers"
                    | "--bootstrap-controller"
                    | "--broker-list"
                    | "bootstrap.servers"
            )
    };
    words.iter().enumerate().filter_map(move |(index, word)| match word.rsplit_once('=') {
        Some((option, servers)) => {
            option.rsplit('=').next().is_some_and(takes_servers).then_some((index, servers))
        }
        None => (index > 0 && takes_servers(&words[index - 1])).then_some((index, word.as_str())),
    })
}

pub(crate) fn map_bootstrap_lists(words: &[String], change: impl Fn(&str) -> String) -> Vec<String> {
    let mut changed = words.to_vec();
    for (index, servers) in bootstrap_lists(words) {
        let option = &words[index][..words[index].len() - servers.len()];
        changed[index] = format!("{option}{}", change(servers));
    }
    changed
}
