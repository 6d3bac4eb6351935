//! [`World`], which owns the parts of the modules below it, and runs processes on them.
//!
//! Each file adds one group of methods: `step` is the event loop, `verbs` has the faults, and `process` and `program`
//! have the kinds of process. [`runtime`] drives the loop.

pub(crate) mod capture;
mod frame_secrets;
pub mod inspection;
mod interception;
mod lifecycle;
pub mod node_view;
pub mod observed;
mod outputs;
mod probes;
pub mod process;
pub mod program;
pub(crate) mod refusals;
pub mod runtime;
pub(crate) mod sent_requests;
mod slow_disk;
pub mod step;
#[cfg(test)]
mod tests;
pub mod traffic;
pub mod verbs;
pub mod waits;
mod witnesses;

use std::path::Path;
use std::sync::Arc;

use broker_core::node::Node;
use wire::sans_io::Now;
use wire::sorted::SortedMap;

use crate::chunks::ChunkStore;
use crate::clock::Clock;
use crate::digest::{Digest, DigestTrail};
use crate::disk::{DiskImage, DiskSpec, SimDisk};
use crate::event::{SimEvent, SimEventKind};
use crate::id::ProcId;
use crate::link::{LinkSpec, Links, Sites};
use crate::net::Net;
use crate::queue::{EventQueue, Kind};
use crate::time::SimTime;
use capture::FrameCapture;
use inspection::Inspector;
use process::{Proc, ProcSpec, ProcState, ProcessFactory};
use step::WorldError;
use traffic::Traffic;

/// Maximum number of steps at one instant, beyond which the world reports a livelock.
pub const MAX_STEPS_PER_INSTANT: u32 = 100_000;

/// Parameters of a new world.
#[derive(Clone, Debug, Default)]
pub struct WorldSpec {
    /// Seed from which all random streams are derived.
    pub seed: u64,
    /// Initial behaviour of links.
    pub link: LinkSpec,
    /// Initial behaviour of disks.
    pub disk: DiskSpec,
}

/// Statistics for reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Inputs handled by processes.
    pub events: u64,
    /// Frames handled by processes.
    pub frames: u64,
    /// Bytes of these frames, without size prefixes.
    pub frame_bytes: u64,
}

#[derive(Clone)]
struct Host {
    name: Arc<str>,
    /// IP address, as Kafka prints it.
    address: String,
    clock: Clock,
    disk: SimDisk,
}

#[derive(Clone)]
pub struct World {
    spec: WorldSpec,
    now: SimTime,
    queue: EventQueue,
    hosts: Vec<Host>,
    procs: Vec<Proc>,
    by_name: SortedMap<Arc<str>, ProcId>,
    net: Net,
    chunks: ChunkStore,
    digest: Digest,
    traffic: Traffic,
    events: Vec<SimEvent>,
    /// Capture of all frames, if a film is being recorded.
    capture: Option<Box<FrameCapture>>,
    /// The system calls of programs, if a trace is being recorded.
    traced_calls: Option<Vec<program::TracedCall>>,
    /// The proxy in front of the nodes, if the scenario has intercepts.
    interception: Option<Box<interception::Interception>>,
    /// Set if a node has an authorizer.
    inspector: Option<Box<dyn Inspector>>,
    /// One for each cluster whose nodes are seen only from outside.
    observers: Vec<Box<dyn observed::ClusterObserver>>,
    refusals: refusals::Refusals,
    /// Set if the scenario has functions.
    functions: Option<Arc<program::function::FunctionHost>>,
    events_wanted: bool,
    counts: Counts,
    steps_at_instant: u32,
    next_alarm: u32,
    /// Disk snapshots, by name.
    snapshots: SortedMap<String, Arc<DiskImage>>,
    /// Processes that have exited by themselves and that the runtime has not reaped yet, and those for which an
    /// intercept has a signal.
    exited: Vec<ProcId>,
    /// Incremented whenever a node starts or exits.
    process_generation: u64,
    failure: Option<WorldError>,
}

impl World {
    /// Creates an empty world at time zero.
    pub fn new(spec: WorldSpec) -> World {
        let net = Net::new(Links::new(spec.seed, spec.link));
        World {
            spec,
            now: SimTime::ZERO,
            queue: EventQueue::default(),
            hosts: Vec::new(),
            procs: Vec::new(),
            by_name: SortedMap::new(),
            net,
            chunks: ChunkStore::default(),
            digest: Digest::default(),
            traffic: Traffic::default(),
            events: Vec::new(),
            capture: None,
            traced_calls: None,
            interception: None,
            inspector: None,
            observers: Vec::new(),
            refusals: refusals::Refusals::default(),
            functions: None,
            events_wanted: true,
            counts: Counts::default(),
            steps_at_instant: 0,
            next_alarm: 0,
            snapshots: SortedMap::new(),
            exited: Vec::new(),
            process_generation: 0,
            failure: None,
        }
    }

    /// Returns the host called `name`, creating it if necessary.
    pub fn add_host(&mut self, name: &str) -> u32 {
        if let Some(host) = self.host(name) {
            return host;
        }
        let host = self.hosts.len() as u32;
        self.net.add_host(name);
        self.hosts.push(Host {
            name: name.into(),
            address: program::address_of(host).to_string(),
            clock: Clock::default(),
            disk: SimDisk::new(self.spec.seed, name, self.spec.disk),
        });
        host
    }

    /// Sets the disk of the hosts that are added from now on.
    pub fn set_disk_spec(&mut self, disk: DiskSpec) {
        self.spec.disk = disk;
    }

    /// Sets the size of the volume that holds one of a host's log directories, in bytes.
    pub fn set_disk_size(&mut self, host: u32, dir: &str, size: u64) {
        self.attribute_disk(host);
        self.hosts[host as usize].disk.set_size(dir, size);
    }

    /// Limits what a host sends, and what it receives, over all its links together.
    pub fn set_bandwidth(&mut self, host: u32, bytes_per_second: u64) {
        self.net.set_bandwidth(host, bytes_per_second);
    }

    /// Divides the hosts into data centres. This precedes the first use of a link.
    pub fn set_sites(&mut self, sites: Sites) {
        self.net.links.has_limits |= sites.links.iter().flatten().any(|link| link.idle_timeout.is_some());
        self.net.links.sites = sites;
    }

    pub fn has_sites(&self) -> bool {
        !self.net.links.sites.hosts.is_empty()
    }

    /// Forwards a port on a host's `localhost` to a port of another host, like `ports` in a Compose file.
    pub fn publish(&mut self, at: crate::net::Port, to: crate::net::Port) {
        self.net.publish(at, to);
    }

    /// Adds a process without starting it, and its host if that is new. Panics if the name is already in use.
    pub fn add_proc(&mut self, spec: ProcSpec) -> ProcId {
        let host = self.add_host(&spec.host);
        let id = ProcId(self.procs.len() as u32);
        self.net.add_proc();
        let proc = Proc::new(spec, host);
        let other = self.by_name.insert(proc.name.clone(), id);
        assert!(other.is_none(), "two processes are named {}", proc.name);
        self.procs.push(proc);
        id
    }

    // --- inspection

    pub fn seed(&self) -> u64 {
        self.spec.seed
    }

    pub fn now(&self) -> SimTime {
        self.now
    }

    /// Reads a host's monotonic clock and wall clock.
    pub fn clocks(&self, host: u32) -> Now {
        self.hosts[host as usize].clock.now(self.now)
    }

    /// Returns how far a host's wall clock is ahead of the true time, in nanoseconds.
    pub fn clock_skew(&self, host: u32) -> i64 {
        self.hosts[host as usize].clock.skew(self.now)
    }

    /// Returns the number of steps that have been taken at the current instant.
    pub fn steps_at_instant(&self) -> u32 {
        self.steps_at_instant
    }

    /// Returns the time of the next queued event, which may have no visible effect.
    pub fn next_at(&self) -> Option<SimTime> {
        self.queue.peek().map(|key| key.at())
    }

    pub fn proc(&self, name: &str) -> Option<ProcId> {
        self.by_name.get(name).copied()
    }

    /// Returns all processes, in the order in which they were added.
    pub fn procs(&self) -> impl Iterator<Item = ProcId> + use<> {
        (0..self.procs.len() as u32).map(ProcId)
    }

    pub fn name(&self, proc: ProcId) -> &Arc<str> {
        &self.procs[proc.0 as usize].name
    }

    /// Returns true if a host's disk has ever had a `LyingSync` fault.
    pub fn has_faked_sync(&self, host: u32) -> bool {
        self.hosts[host as usize].disk.has_faked_sync()
    }

    pub fn host_of(&self, proc: ProcId) -> u32 {
        self.procs[proc.0 as usize].host
    }

    pub fn host(&self, name: &str) -> Option<u32> {
        self.hosts.iter().position(|host| *host.name == *name).map(|at| at as u32)
    }

    /// Returns all hosts, in the order in which they were added.
    pub fn hosts(&self) -> impl Iterator<Item = u32> + use<> {
        0..self.hosts.len() as u32
    }

    pub fn host_name(&self, host: u32) -> &Arc<str> {
        &self.hosts[host as usize].name
    }

    /// Returns a host's IP address, as Kafka prints it.
    pub fn address(&self, host: u32) -> &str {
        &self.hosts[host as usize].address
    }

    pub fn state(&self, proc: ProcId) -> ProcState {
        let proc = &self.procs[proc.0 as usize];
        if proc.paused { ProcState::Paused } else { proc.state }
    }

    /// Returns the number of a process's current or last incarnation, or 0 if it was never started.
    pub fn incarnation(&self, proc: ProcId) -> u32 {
        self.procs[proc.0 as usize].incarnation
    }

    /// Returns the exit status of a process that exited by itself.
    pub fn exit_code(&self, proc: ProcId) -> Option<i32> {
        self.procs[proc.0 as usize].exit_code
    }

    /// Returns true if a process is one of Highwater's nodes, whether it runs or not.
    pub fn is_kafka_node(&self, proc: ProcId) -> bool {
        matches!(self.procs[proc.0 as usize].spec.factory, ProcessFactory::Node(_))
    }

    /// Returns the state of one of Highwater's nodes, if it is running. [`World::node_view`] serves all kinds.
    pub fn node(&self, proc: ProcId) -> Option<&Node> {
        match &self.procs[proc.0 as usize].slot {
            process::Slot::Node(node) => Some(node),
            _ => None,
        }
    }

    /// Returns a counter of process starts and exits. While it is unchanged, so is the set of running nodes.
    pub fn process_generation(&self) -> u64 {
        self.process_generation
    }

    /// Returns the state of a client, if it is running.
    pub fn client(&self, proc: ProcId) -> Option<&client::Process> {
        match &self.procs[proc.0 as usize].slot {
            process::Slot::Client(process) => Some(process),
            _ => None,
        }
    }

    /// Returns the state machine of a test harness process, if it is running.
    pub fn machine<M: 'static>(&self, proc: ProcId) -> Option<&M> {
        match &self.procs[proc.0 as usize].slot {
            process::Slot::Machine(machine) => machine.as_any().downcast_ref(),
            _ => None,
        }
    }

    pub fn disk(&self, host: u32) -> &SimDisk {
        &self.hosts[host as usize].disk
    }

    /// Returns the entire content of a file, as in the page cache.
    pub fn file(&self, host: u32, path: &str) -> Option<Vec<u8>> {
        self.hosts[host as usize].disk.content(&self.chunks, path)
    }

    /// Returns the last `len` bytes of a file, or all of a shorter one.
    pub fn file_tail(&self, host: u32, path: &str, len: usize) -> Option<Vec<u8>> {
        self.hosts[host as usize].disk.tail(&self.chunks, path, len)
    }

    /// Returns `N` bytes of a file from a position on, if it has them.
    pub fn peek_file<const N: usize>(&self, host: u32, path: &str, from: u64) -> Option<[u8; N]> {
        self.hosts[host as usize].disk.peek(&self.chunks, path, from)
    }

    pub fn has_clock_fault(&self, host: u32) -> bool {
        self.hosts[host as usize].clock.is_wrong()
    }

    /// Returns the files of a host, as its processes see them.
    pub fn page_cache(&self, host: u32) -> crate::disk::Files<'_> {
        crate::disk::Files { disk: &self.hosts[host as usize].disk, chunks: &self.chunks }
    }

    /// Returns the paths of all files of a host, sorted.
    pub fn files(&self, host: u32) -> Vec<String> {
        self.hosts[host as usize].disk.files()
    }

    /// Returns true if a host's disk has a segment of any log.
    pub fn has_log(&self, host: u32) -> bool {
        self.files(host).iter().any(|path| path.ends_with(".log"))
    }

    /// Returns the log directories on a host's disk, whether its node runs or not.
    pub fn formatted_dirs(&self, host: u32) -> Vec<String> {
        self.hosts[host as usize].disk.dirs_containing("meta.properties")
    }

    /// Returns the concatenated segments of the log in a host's directory `dir`.
    pub fn log_segments(&self, host: u32, dir: &str) -> Vec<u8> {
        self.hosts[host as usize].disk.concatenated(&self.chunks, dir, ".log")
    }

    /// Writes a host's files to the real directory `below`.
    pub fn export_disk(&self, host: u32, below: &Path) -> std::io::Result<()> {
        self.hosts[host as usize].disk.export(&self.chunks, below)
    }

    /// Returns the total bytes on all disks, counting bytes that replicas share only once.
    pub fn disk_bytes_held(&self) -> usize {
        self.chunks.bytes_held()
    }

    pub fn is_listening(&self, host: u32, port: u16) -> bool {
        self.net.listeners_on(port).any(|listener| listener == host)
    }

    pub fn links(&self) -> &Links {
        &self.net.links
    }

    /// Returns the number of connections, in any state.
    pub fn connections(&self) -> usize {
        self.net.connections()
    }

    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Returns the checkpoints, and the digest that the run would have if it ended now.
    pub fn digest(&self) -> DigestTrail {
        self.digest.trail()
    }

    /// Starts recording every digested item, to find the first event in which two runs differ.
    pub fn start_trace(&mut self) {
        self.digest.start_trace();
        self.traced_calls.get_or_insert_default();
    }

    /// Takes the items recorded since the last call.
    pub fn take_trace(&mut self) -> Vec<crate::digest::Item> {
        self.digest.take_trace()
    }

    /// Starts capturing every frame and its cause for a film, including the frame's content if `bytes` is
    /// set.
    pub fn start_capture(&mut self, bytes: bool) {
        self.capture.get_or_insert_with(|| Box::new(FrameCapture::new(bytes)));
    }

    /// Starts a capture that keeps only the latest frames: at least `count`, and at most twice as many.
    pub fn capture_latest(&mut self, count: usize) {
        self.capture = Some(Box::new(FrameCapture::of_latest(count)));
    }

    /// Takes the captured frames.
    pub fn take_capture(&mut self) -> FrameCapture {
        self.capture.take().map_or_else(FrameCapture::default, |capture| *capture)
    }

    /// Enables or disables events. While they are disabled, emitting one costs only a branch.
    #[cfg(test)]
    pub(crate) fn set_events_wanted(&mut self, wanted: bool) {
        self.events_wanted = wanted;
        for proc in &mut self.procs {
            proc.out.events_wanted = wanted;
            proc.client_out.events_wanted = wanted;
        }
    }

    /// Returns the failure that has stopped the world.
    pub fn failure(&self) -> Option<&WorldError> {
        self.failure.as_ref()
    }

    /// Returns true if there are events that have not been taken.
    pub fn has_events(&self) -> bool {
        self.traffic.source.is_some() || !self.events.is_empty()
    }

    /// Takes the events since the last call, in order.
    pub fn take_events(&mut self) -> Vec<SimEvent> {
        self.expand_traffic();
        std::mem::take(&mut self.events)
    }

    /// Like `take_events`, but swaps the events into `buffer` to reuse its allocation.
    pub fn swap_events(&mut self, buffer: &mut Vec<SimEvent>) {
        self.expand_traffic();
        buffer.clear();
        std::mem::swap(&mut self.events, buffer);
    }

    /// Schedules a [`Step::Alarm`](step::Step::Alarm) at `at`, after all events already scheduled for that time.
    /// Returns its
    /// token.
    pub fn alarm(&mut self, at: SimTime) -> u32 {
        assert!(at >= self.now, "an alarm cannot be set in the past");
        self.next_alarm += 1;
        self.queue.push(at, Kind::Alarm, self.next_alarm, 0);
        self.next_alarm
    }

    #[inline]
    fn emit(&mut self, proc: Option<ProcId>, kind: SimEventKind) {
        if self.events_wanted {
            self.push_event(proc, kind);
        }
    }

    #[inline]
    fn push_event(&mut self, proc: Option<ProcId>, kind: SimEventKind) {
        let frame = self.capture.as_ref().zip(proc).and_then(|(capture, proc)| capture.handled(proc.0));
        // Lifecycle events are caused from outside, not by a frame.
        let frame = frame.filter(|_| !matches!(kind, SimEventKind::Proc(_)));
        self.events.push(SimEvent { at: self.now, proc, frame, kind });
    }
}
