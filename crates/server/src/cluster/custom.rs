//! A cluster of individually configured nodes with virtual host names: `broker-1` listens at `broker-1:9092`,
//! which is mapped to a real port of this machine.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use broker_core::config::NodeConfig;
use broker_core::disk::Disk as _;
use broker_core::node::{NewCluster, Node};
use codecs::StdCodecs;
use wire::sans_io::Endpoint;

use super::{Cluster, Member, ReservedPort, Security, directory};
use crate::clock::Clock;
use crate::disk::{FileDisk, SyncMode};
use crate::network::Network;
use crate::status::StatusTable;
use crate::tap::Tap;
use crate::{Observer, StorageError, UpError, descriptors, seed};

/// A node and its configuration.
#[derive(Clone, Debug)]
pub struct NodeSpec {
    /// Also the node's host name.
    pub name: String,
    pub broker: bool,
    /// Contents of its `server.properties`. Paths refer to the node's own disk.
    pub config: NodeConfig,
    /// Cluster identity with which the node is formatted.
    pub cluster: NewCluster,
}

impl Cluster {
    /// Starts the nodes on free ports with new disks: one directory per node in a temporary directory that is
    /// removed with the cluster. The nodes can reach only each other.
    pub fn from_nodes(
        nodes: Vec<NodeSpec>,
        clock: Clock,
        observer: Option<Observer>,
    ) -> Result<Cluster, UpError> {
        descriptors::prepare_for(nodes.len())?;
        let (dir, temporary) = directory(None)?;
        let (mut members, mut all_bound, mut addresses) = (Vec::new(), Vec::new(), Vec::new());
        for node in nodes {
            let name: Arc<str> = node.name.as_str().into();
            let root = dir.join(&node.name);
            format(&node, &root, clock).map_err(|error| UpError::Format { dir: root.clone(), error })?;
            let free = node.config.listeners.iter().map(|_| ReservedPort::new(0));
            let (ports, bound): (Vec<_>, Vec<_>) = free.collect::<Result<_, _>>()?;
            for (listener, bound) in node.config.listeners.iter().zip(&bound) {
                let known = Endpoint::new(name.clone(), listener.endpoint.port);
                addresses.push((known, name.clone(), SocketAddr::from((Ipv4Addr::LOCALHOST, bound.port))));
            }
            members.push(Member {
                name,
                broker: node.broker,
                ports,
                config: node.config,
                root,
                synced_lengths: Arc::default(),
                running: Mutex::new(None),
                commands: Mutex::new(None),
            });
            all_bound.push(bound);
        }
        let cluster = Cluster {
            status_table: Arc::new(StatusTable::new(members.len())),
            members,
            clock,
            network: Arc::new(Network::closed(addresses)),
            tap: Arc::new(Tap::new(clock)),
            observer,
            collects_metrics: false,
            dir,
            security: Security::default(),
            is_new: true,
            _lock: None,
            sync_mode: SyncMode::None,
            is_closed: AtomicBool::new(false),
            temporary: Mutex::new(temporary),
        };
        for (index, bound) in all_bound.into_iter().enumerate() {
            let running = cluster.launch(index, bound).map_err(UpError::Thread)?;
            *cluster.running(index) = Some(running);
        }
        Ok(cluster)
    }
}

fn format(node: &NodeSpec, root: &Path, clock: Clock) -> Result<(), StorageError> {
    std::fs::create_dir_all(root)?;
    let mut disk = FileDisk::new(root, SyncMode::None, Arc::default(), Arc::new(|| {}))?;
    disk.mkdir(&node.config.metadata.dir)?;
    let tickets = Node::format(&node.config, &node.cluster, seed(), clock.now(), &StdCodecs, &mut disk)?;
    disk.wait_for(&tickets).map_err(|error| disk.explain(error).into())
}
