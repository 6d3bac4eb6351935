//! Formatting the directories of a new node, and opening an existing one.

use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use rand_core::{Rng as _, SeedableRng};
use wire::sans_io::Now;
use wire::{Codecs, Uuid};

use super::directories::{Directories, directories, read_directories};
use super::{Broker, ControllerRole, Core, Node};
use crate::Rng;
use crate::api::forward::Forwarder;
use crate::config::NodeConfig;
use crate::controller::Controller;
use crate::coordinator::{GroupCoordinator, TransactionCoordinator};
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::Event;
use crate::io::{Output, Outputs};
use crate::lifecycle::{BrokerLifecycle, ControllerRegistrar, Identity};
use crate::log::{LogDir, LogError};
use crate::metadata::{CoordinatorTopics, ImageDelta, MetadataImage};
use crate::net::Net;
use crate::producer_ids::ProducerIds;
use crate::raft::format::{FormatOptions, bootstrap_records};
use crate::raft::{self, Raft, RaftConfig, VoterSet};
use crate::replica::{Loader, ReplicaManager, StoredSettings};

/// Error from formatting a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// A directory is already formatted. Nothing was changed.
    #[error(
        "Log directory {0} is already formatted. Use --ignore-formatted to ignore this directory and format the others."
    )]
    AlreadyFormatted(String),
    #[error("{0}")]
    Disk(#[from] DiskError),
}

/// Parameters for formatting the nodes of a new cluster.
#[derive(Clone, Debug)]
pub struct NewCluster {
    /// The cluster's id: 22 characters of base64.
    pub id: String,
    /// Initial voters of a dynamic quorum (KIP-853); `None` if `controller.quorum.voters` lists them.
    pub voters: Option<VoterSet>,
}

/// Error from opening a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The directory was never formatted.
    #[error("No `meta.properties` found in {0} (have you run `kafka-storage.sh` to format the directory?)")]
    NotFormatted(String),
    /// The directory belongs to another node.
    #[error(
        "Stored node id {stored} doesn't match previous node id {configured} in {dir}/meta.properties. If you moved \
             your data, make sure your configured node id matches. If you intend to create a new node, you should \
             remove all data in your data directories."
    )]
    OtherNode { dir: String, configured: i32, stored: i32 },
    /// The directories have different cluster ids.
    #[error("Invalid cluster.id in: {dir}/meta.properties. Expected {expected}, but read {stored}")]
    OtherCluster {
        dir: String,
        /// Cluster id of the other directories.
        expected: String,
        stored: String,
    },
    /// The directory of the metadata log could not be read.
    #[error("Encountered I/O error in metadata log directory {dir}. Cannot continue. ({error})")]
    MetadataDir { dir: String, error: LogError },
    /// None of the log directories could be read.
    #[error("Shutdown broker because none of the specified log dirs from {0} can be created or validated")]
    NoLogDir(String),
    /// A file in a log directory is malformed.
    #[error("{0}")]
    Log(#[from] LogError),
    /// The bootstrap records could not be read.
    #[error("{0}")]
    Bootstrap(String),
    /// The metadata log could not be opened.
    #[error("{0}")]
    Raft(#[from] raft::OpenError),
    /// Two directories have the same `directory.id`.
    #[error(
        "Duplicate directory ID {id} found. It was the ID of {first}, but also of {second}. If meta.properties was \
         copied, remove the line directory.id from the copy: a new ID is generated at the next start."
    )]
    DuplicateDirectoryId { id: Uuid, first: String, second: String },
    /// A directory has one of the ids that Kafka reserves.
    #[error(
        "Invalid reserved directory ID {id} found in {dir}. Remove the line directory.id from its meta.properties: a \
         new ID is generated at the next start."
    )]
    ReservedDirectoryId { id: Uuid, dir: String },
    /// A `meta.properties` of version 0 does not name the node.
    #[error("Error: node ID not found in {0}. Its meta.properties needs version=1 and node.id.")]
    NoNodeId(String),
    /// There is a metadata log in a directory that is not configured for it.
    #[error(
        "Found unexpected metadata location in data directory `{dir}/__cluster_metadata-0` (the configured metadata \
         directory is {configured}). Set metadata.log.dir to the directory that has the node's metadata log."
    )]
    MisplacedMetadataLog {
        /// The directory in which it was found.
        dir: String,
        /// `metadata.log.dir`, or the first of `log.dirs`.
        configured: String,
    },
}

impl OpenError {
    /// Rewrites the directory paths for display, since the paths of a [`Disk`] are relative to its root.
    pub fn map_dirs(mut self, display_path: impl Fn(&str) -> String) -> OpenError {
        match &mut self {
            OpenError::NotFormatted(dir)
            | OpenError::OtherNode { dir, .. }
            | OpenError::OtherCluster { dir, .. }
            | OpenError::ReservedDirectoryId { dir, .. }
            | OpenError::NoNodeId(dir)
            | OpenError::MetadataDir { dir, .. } => *dir = display_path(dir),
            OpenError::DuplicateDirectoryId { first, second, .. }
            | OpenError::MisplacedMetadataLog { dir: first, configured: second } => {
                (*first, *second) = (display_path(first), display_path(second));
            }
            OpenError::NoLogDir(dirs) => {
                *dirs = dirs.split(", ").map(display_path).collect::<Vec<_>>().join(", ")
            }
            OpenError::Log(_) | OpenError::Bootstrap(_) | OpenError::Raft(_) => {}
        }
        self
    }
}

impl Node {
    /// Formats the log directories of a new node, as `kafka-storage format` does: writes `meta.properties` to
    /// each, with directory ids generated from `seed`, and the initial contents of the metadata log.
    /// Everything is durable once the returned tickets have completed.
    pub fn format(
        config: &NodeConfig,
        cluster: &NewCluster,
        seed: [u8; 32],
        now: Now,
        codecs: &dyn Codecs,
        disk: &mut dyn Disk,
    ) -> Result<Vec<Ticket>, FormatError> {
        if let Some(dir) = directories(config).find(|dir| is_formatted(dir, disk)) {
            return Err(FormatError::AlreadyFormatted(dir.to_string()));
        }
        Ok(Node::format_remaining(config, cluster, seed, now, codecs, disk)?)
    }

    /// Like [`Node::format`], but leaves directories that are already formatted as they are (`--ignore-formatted`).
    pub fn format_remaining(
        config: &NodeConfig,
        cluster: &NewCluster,
        seed: [u8; 32],
        now: Now,
        codecs: &dyn Codecs,
        disk: &mut dyn Disk,
    ) -> Result<Vec<Ticket>, DiskError> {
        let mut rng = Rng::from_seed(seed);
        let mut log_dirs = Vec::new();
        for dir in directories(config).filter(|dir| !is_formatted(dir, disk)) {
            let mut id = random_uuid(&mut rng);
            // The initial voters of a dynamic quorum are identified by their metadata log directory ids.
            let voters = cluster.voters.as_ref().filter(|_| dir == config.metadata.dir);
            if let Some(voter) = voters.and_then(|v| v.node(config.node_id)) {
                id = voter.key.directory_id;
            }
            log_dirs.push((dir.to_string(), id));
        }
        let has_new_metadata_log = log_dirs.iter().any(|(dir, _)| *dir == config.metadata.dir);
        let users = config.security.initial_users.iter().map(|user| user.to_record().into());
        let options = FormatOptions {
            cluster_id: cluster.id.clone(),
            node_id: config.node_id,
            log_dirs,
            metadata_dir: config.metadata.dir.clone(),
            voters: cluster.voters.clone().filter(|_| has_new_metadata_log),
            records: bootstrap_records(config.release).into_iter().chain(users).collect(),
            now_ms: now.wall_ms,
        };
        raft::format::format(disk, codecs, &options)
    }

    /// Checks that the log directories belong to this node and to one cluster. [`Node::open`] checks this
    /// too, but only after it has started using some of them.
    pub fn check_directories(config: &NodeConfig, disk: &mut dyn Disk) -> Result<(), OpenError> {
        read_directories(config, disk, LogDir::inspect).map(drop)
    }

    /// Assigns an id to each directory whose `meta.properties` has none, as Kafka does at startup. Call
    /// [`Node::open`] after the returned tickets have completed.
    pub fn assign_directory_ids(
        config: &NodeConfig,
        seed: [u8; 32],
        disk: &mut dyn Disk,
    ) -> Result<Vec<Ticket>, OpenError> {
        let mut rng = Rng::from_seed(seed);
        let mut tickets = Vec::new();
        for mut dir in read_directories(config, disk, LogDir::inspect)?.online {
            if dir.directory_id().is_none() {
                let cluster_id =
                    dir.cluster_id().expect("read_directories verified the cluster id").to_string();
                tickets.push(dir.write_meta(disk, &cluster_id, config.node_id, random_uuid(&mut rng)));
            }
        }
        Ok(tickets)
    }

    /// Opens a node from its disk. `seed` seeds the RNG of this incarnation.
    pub fn open(
        config: NodeConfig,
        seed: [u8; 32],
        now: Now,
        codecs: Arc<dyn Codecs>,
        disk: &mut dyn Disk,
    ) -> Result<Node, OpenError> {
        let mut rng = Rng::from_seed(seed);
        let Directories { online: dirs, errors } =
            read_directories(&config, disk, |path, disk| LogDir::open_with(path, disk, config.mutants))?;
        let cluster_id: Arc<str> = dirs[0].cluster_id().unwrap_or_default().into();
        let metadata_dir = dirs.iter().find(|d| d.path == config.metadata.dir).unwrap_or(&dirs[0]);
        let directory_id = metadata_dir.directory_id().unwrap_or(Uuid::ZERO);
        let raft_config = RaftConfig::new(&config, &cluster_id, directory_id);
        let raft = Raft::open(raft_config, now, disk, &*codecs, &mut rng)?;
        let bootstrap = raft::format::read_bootstrap(disk, &*codecs, &config.metadata.dir);
        let bootstrap = bootstrap.map_err(OpenError::Bootstrap)?;
        let incarnation_id = random_uuid(&mut rng);
        // As in Kafka, only `log.dirs` get the clean shutdown marker.
        let clean = dirs
            .iter()
            .filter(|d| !config.roles.broker || config.log_dirs.contains(&d.path))
            .all(|d| d.clean);
        let controller = config.roles.controller.then(|| ControllerRole {
            controller: Controller::new(&config, cluster_id.clone(), bootstrap),
            registrar: ControllerRegistrar::new(incarnation_id),
        });
        // Events from log recovery are emitted with the first input.
        let mut out = Outputs::new(0);
        for error in errors {
            out.event(|| Event::Warning { text: error.to_string() });
        }
        let broker = config.roles.broker.then(|| {
            let data: Vec<LogDir> = dirs.into_iter().filter(|d| config.log_dirs.contains(&d.path)).collect();
            let identity = Identity {
                cluster_id: cluster_id.to_string(),
                incarnation_id,
                directories: data.iter().filter_map(LogDir::directory_id).collect(),
                previous_broker_epoch: previous_epoch(&data),
            };
            let settings = StoredSettings::read(&raft, disk, &*codecs).unwrap_or_else(|reason| {
                let text =
                    alloc::format!("logs are recovered without the settings of their topics: {reason}");
                out.event(|| Event::Warning { text });
                StoredSettings::default()
            });
            let mut loader = Loader { config: &config, now, disk, codecs: &*codecs, out: &mut out };
            Broker {
                lifecycle: BrokerLifecycle::new(&config, identity, now.mono),
                replicas: ReplicaManager::open_with(&data, settings, &mut loader),
                forwarder: Forwarder::default(),
                producer_ids: ProducerIds::default(),
                transactions: TransactionCoordinator::default(),
                groups: GroupCoordinator::new(&config),
                coordinators: CoordinatorTopics::default(),
                follows_metadata: false,
                unfenced: false,
                open: false,
            }
        });
        let recovery_events = out.items.into_iter().map(|item| match item {
            Output::Event(event) => event,
            other => unreachable!("opening replicas must output only events, not {other:?}"),
        });
        let startup_events: Vec<Event> = recovery_events.chain([Event::Started { clean }]).collect();
        let core = Core {
            cluster_id,
            raft,
            image: MetadataImage::default(),
            delta: ImageDelta::default(),
            image_epoch: 0,
            acls_loaded: config.authorizer.is_none(),
            broker,
            controller,
            stopping: None,
            startup_events,
            start_at: Some(now.mono),
            others_due: now.mono,
            halted: false,
        };
        let mut net = Net::new(&config, &rng);
        net.enable_sasl(&config.security, &mut rng);
        let deadline = core.deadline(&net);
        Ok(Node { net, config: Arc::new(config), codecs, rng, core, deadline })
    }
}

fn is_formatted(dir: &str, disk: &mut dyn Disk) -> bool {
    disk.exists(&alloc::format!("{dir}/meta.properties"))
}

/// Returns the broker epoch of the last shutdown, if all directories were closed cleanly with the same epoch.
fn previous_epoch(dirs: &[LogDir]) -> Option<i64> {
    let first = dirs.first()?.clean_broker_epoch?;
    dirs.iter().all(|d| d.clean_broker_epoch == Some(first)).then_some(first)
}

/// Returns a random UUID whose string form does not start with a dash, which command lines would parse as an
/// option.
fn random_uuid(rng: &mut Rng) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        rng.fill_bytes(&mut bytes);
        let id = Uuid::from_random(bytes);
        if !id.to_text().starts_with('-') {
            return id;
        }
    }
}
