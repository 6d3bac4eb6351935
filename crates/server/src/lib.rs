//! Highwater's second world: the same nodes and clients as in the simulator, over real sockets, files and clocks.
//!
//! - [`Cluster`] runs a whole cluster in this process, and lets its nodes be killed, stopped, paused and started.
//! - [`control`] lets another process ask for that.
//! - [`single`] runs one node from Kafka's own `server.properties`.
//! - [`client`] runs a client or a `kafka-*` command.
//!
//! Nothing here decides anything of Kafka's behaviour: that is `broker_core` and `client`, which know neither world.

mod board;
pub mod client;
mod clock;
mod cluster;
pub mod control;
mod disk;
mod error;
mod framing;
mod layout;
mod lock;
pub mod metrics;
mod net;
pub mod network;
mod node;
pub mod single;
mod wired;

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

use broker_core::config::ConfigError;
use broker_core::event::Event;

pub use board::Phase;
pub use clock::Clock;
pub use cluster::{Cluster, ClusterSpec, GivenNode, NodeStatus};
pub use error::{DirectoryError, NodeError, NodeFailure, OsError, StorageError, WriteError};

/// Hears what happens in nodes, on their threads: the node's name, and the event.
pub type Observer = Arc<dyn Fn(&str, &Event) + Send + Sync>;

/// Why a cluster does not start. Each is one sentence that says what to do.
#[derive(Debug, thiserror::Error)]
pub enum UpError {
    /// More nodes than a machine should have, or none.
    #[error("there can be 1 to {most} {what}")]
    Count {
        /// `brokers` or `controllers`.
        what: &'static str,
        /// How many there can be.
        most: u32,
    },
    /// A port that is taken.
    #[error("port {port} is in use: end what listens there, or choose another first port with --port")]
    PortInUse {
        /// The port.
        port: u16,
    },
    /// A port that cannot be had for another reason.
    #[error("cannot listen on localhost:{port}: {error}")]
    Port {
        /// The port.
        port: u16,
        /// What the operating system says.
        error: io::Error,
    },
    /// Ports end at 65535.
    #[error("the last node would have port {last}, and the highest is 65535: choose a lower --port")]
    NoSuchPort {
        /// The port.
        last: usize,
    },
    /// The directory cannot be read or written.
    #[error("cannot use the directory {}: {error}", dir.display())]
    Dir {
        /// The directory.
        dir: PathBuf,
        /// What the operating system says.
        error: io::Error,
    },
    /// The directory's name is not text.
    #[error("cannot use the directory {}: its name is not UTF-8", .0.display())]
    NoText(PathBuf),
    /// The directory holds something else.
    #[error("{} holds no cluster but other files, such as {file}: choose an empty or a new directory", dir.display())]
    NoCluster {
        /// The directory.
        dir: PathBuf,
        /// A file in it.
        file: String,
    },
    /// The directories of nodes come from different clusters.
    #[error(
        "{} is of cluster {}, but {} is of cluster {}: a directory holds one cluster",
        nodes[0].display(), ids[0], nodes[1].display(), ids[1]
    )]
    TwoClusters {
        /// Two nodes' directories.
        nodes: [PathBuf; 2],
        /// Their clusters.
        ids: [String; 2],
    },
    /// The cluster in the directory has another size.
    #[error("the cluster in {} has {there} {what}, not {asked}: leave --{what} out to start it as it is", dir.display())]
    OtherSize {
        /// The directory.
        dir: PathBuf,
        /// `brokers` or `controllers`.
        what: &'static str,
        /// As asked for.
        asked: u32,
        /// As it is.
        there: u32,
    },
    /// Another process runs the cluster.
    #[error("the cluster in {} runs already, in another process", .0.display())]
    InUse(PathBuf),
    /// A setting that cannot be chosen.
    #[error("{0} cannot be set: each node of this cluster has its own")]
    Decided(&'static str),
    /// A setting that Kafka would refuse.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The new directories could not be written.
    #[error("cannot format {}: {error}", dir.display())]
    Format {
        /// The directory.
        dir: PathBuf,
        /// The cause.
        error: StorageError,
    },
    /// The operating system gives no thread.
    #[error("cannot start a node: {0}")]
    Thread(io::Error),
}

impl UpError {
    fn port(port: u16, error: io::Error) -> UpError {
        match error.kind() {
            ErrorKind::AddrInUse => UpError::PortInUse { port },
            _ => UpError::Port { port, error },
        }
    }
}

/// A seed from the operating system: one for each life of a node or client.
fn seed() -> [u8; 32] {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).expect("the operating system has random numbers");
    seed
}
