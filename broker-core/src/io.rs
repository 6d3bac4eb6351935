//! Inputs and outputs of a node: the contract between the core and its driver.
//!
//! A driver runs this loop for each node:
//!
//! 1. Call `Node::open`, which loads the state on disk.
//! 2. Take the next input: a connection event, a frame, a completed sync, or a timer when `node.deadline()`
//!    is due.
//! 3. Call `node.handle(now, input, disk, &mut outputs)`. It never fails: malformed bytes result in an error
//!    response or a closed connection.
//! 4. Execute the outputs in order.
//! 5. Go to 2, until [`Output::Halt`] or [`Output::Stopped`].
//!
//! This example drives a single-node cluster until it is running, with an in-memory disk and a queue as the
//! network:
//!
//! ```
//! use std::collections::{BTreeMap, VecDeque};
//! use std::sync::Arc;
//!
//! use broker_core::config::NodeConfig;
//! use broker_core::io::{Input, Listener, Output, Outputs};
//! use broker_core::node::{NewCluster, Node, NodeState};
//! use broker_core::testing::MemDisk;
//! use codecs::StdCodecs;
//! use wire::sans_io::{ConnError, Now};
//!
//! let settings = [
//!     ("process.roles", "broker,controller"),
//!     ("node.id", "1"),
//!     ("log.dirs", "data"),
//!     ("listeners", "PLAINTEXT://node-1:9092,CONTROLLER://node-1:9093"),
//!     ("controller.listener.names", "CONTROLLER"),
//!     ("controller.quorum.voters", "1@node-1:9093"),
//! ];
//! let config = NodeConfig::parse(&settings.map(|(k, v)| (k.to_string(), v.to_string())).into())?;
//! let cluster = NewCluster { id: "4L6g3nShT-eMCtK--X86sw".into(), voters: None };
//! let (mut now, mut disk, mut out) = (Now::default(), MemDisk::new(), Outputs::new(0));
//! Node::format(&config, &cluster, [1; 32], now, &StdCodecs, &mut disk)?;
//! disk.take_synced();
//! let mut node = Node::open(config, [2; 32], now, Arc::new(StdCodecs), &mut disk)?;
//! let (mut inputs, mut other_end) = (VecDeque::new(), BTreeMap::new());
//! while node.state() != NodeState::Running {
//!     inputs.extend(disk.take_synced().into_iter().map(|(ticket, result)| Input::Synced { ticket, result }));
//!     let input = inputs.pop_front().unwrap_or_else(|| {
//!         let due = node.deadline().expect("a running node has a deadline");
//!         now.mono = now.mono.max(due);
//!         Input::Timer
//!     });
//!     node.handle(now, input, &mut disk, &mut out);
//!     for output in std::mem::take(&mut out.items) {
//!         match output {
//!             Output::Connect { conn, to } => {
//!                 let other = out.next_conn();
//!                 other_end.extend([(conn, other), (other, conn)]);
//!                 let listener = if to.port == 9093 { Listener::Controller } else { Listener::Broker };
//!                 let peer = "127.0.0.1".into();
//!                 inputs.push_back(Input::Accepted { conn: other, listener, peer, principal: None });
//!                 inputs.push_back(Input::Connected { conn });
//!             }
//!             Output::Send { conn, frame } => {
//!                 let frame = frame.slice(4, frame.len() - 4); // strip the size prefix
//!                 inputs.push_back(Input::Frame { conn: other_end[&conn], frame });
//!             }
//!             Output::Close { conn, .. } => {
//!                 inputs.push_back(Input::Closed { conn: other_end[&conn], reason: ConnError::Closed });
//!             }
//!             Output::Halt { reason } => return Err(reason.into()),
//!             Output::Event(_) | Output::Pause { .. } | Output::Resume { .. } | Output::Stopped => {}
//!         }
//!     }
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use alloc::string::String;
use wire::Rope;
use wire::sans_io::{ConnError, ConnId, Endpoint};

use crate::Principal;
use crate::disk::{DiskError, Ticket};
use crate::event::Event;

/// The listener that accepted a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Listener {
    /// The inter-broker listener (`inter.broker.listener.name`). Clients may use it too.
    Broker,
    /// An additional broker listener, by its index in `listeners`. Its clients receive the endpoints
    /// advertised under the same listener name.
    Client(u8),
    /// The controller listener, used by voters, observers, and brokers that send requests to the active
    /// controller.
    Controller,
}

/// An input to a node.
#[derive(Clone, Debug)]
pub enum Input {
    /// An inbound connection was accepted, and its TLS handshake, if any, has succeeded.
    Accepted {
        conn: ConnId,
        listener: Listener,
        /// The peer's address as Kafka prints it, without the slash: `10.0.0.7`.
        peer: String,
        /// The principal of the client's certificate. On a SASL listener, the SASL user counts instead.
        principal: Option<Principal>,
    },
    /// An outbound connection was established.
    Connected {
        /// The id from the `Connect` output.
        conn: ConnId,
    },
    /// An outbound connection attempt failed. The id is no longer valid.
    ConnectFailed {
        /// The id from the `Connect` output.
        conn: ConnId,
        reason: ConnError,
    },
    /// A complete frame, without its 4-byte size prefix.
    Frame { conn: ConnId, frame: Rope },
    /// A peer announced a frame larger than `Node::frame_limit`. The frame was not read.
    Oversized {
        conn: ConnId,
        /// The announced size in bytes. Negative sizes are passed through unchanged.
        announced: i32,
    },
    /// Backpressure: data sent on a connection did not fit into the socket buffers. Reported when the backlog
    /// first appears and again as it drains, until `bytes_left` is 0. A connection without this input has no
    /// backlog.
    Sent {
        conn: ConnId,
        /// Bytes still queued in the driver. The node stops taking requests from a connection whose responses
        /// back up.
        bytes_left: usize,
    },
    /// A connection was closed. The id is no longer valid.
    Closed { conn: ConnId, reason: ConnError },
    /// A sync or replace completed.
    Synced {
        /// The ticket returned by the disk.
        ticket: Ticket,
        /// `Ok` if the data is durable. A failure is permanent and takes the log directory offline.
        result: Result<(), DiskError>,
    },
    /// `Node::deadline` is due.
    Timer,
    /// SIGTERM: perform a controlled shutdown, then emit [`Output::Stopped`].
    Shutdown,
}

/// An action that the driver performs for a node.
#[derive(Clone, Debug)]
pub enum Output {
    /// Open a connection, with TLS if `Node::outbound_tls` has settings for it.
    Connect {
        /// Id of the new connection, taken from the driver's counter in [`Outputs`].
        conn: ConnId,
        to: Endpoint,
    },
    /// Send a frame, size prefix included.
    Send {
        conn: ConnId,
        /// Prefix and payload.
        frame: Rope,
    },
    /// Stop delivering frames of this connection.
    Pause {
        conn: ConnId,
    },
    /// Deliver frames of this connection again.
    Resume {
        conn: ConnId,
    },
    /// Close a connection after flushing the frames already sent. The node stops using the id immediately.
    Close {
        conn: ConnId,
        /// Human-readable reason.
        reason: String,
    },
    Event(Event),
    /// The node halts on a fatal error, as Kafka's fault handlers do, for example when its last log directory
    /// fails.
    Halt {
        /// Human-readable reason.
        reason: String,
    },
    /// A requested shutdown has completed, and the process may exit.
    Stopped,
}

/// The outputs of one call, in order, and the driver's counter of connection ids.
pub type Outputs = wire::sans_io::Outputs<Output>;

impl From<Event> for Output {
    fn from(event: Event) -> Output {
        Output::Event(event)
    }
}
