//! The beginning and the end of a process: formatting its disk, creating its state machine, and tearing it down.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::io::Output;
use broker_core::node::{NewCluster, Node};
use codecs::StdCodecs;
use wire::sans_io::Now;

use super::World;
use super::process::{Boot, ClientBoot, InboxItem, ProcState, ProcessFactory, Slot};
use super::runtime::panic_text;
use super::step::Step;
use crate::ProcId;
use crate::digest::ItemKind;
use crate::disk::{DiskPort, Unsynced};
use crate::event::{ProcEvent, SimEventKind};
use crate::net::{ExitKind, Listening};
use crate::rng::derive_seed;

impl World {
    /// Completes the start of a process: creates its state machine and opens its ports.
    #[cold]
    #[inline(never)]
    pub(super) fn boot(&mut self, p: u32, incarnation: u32) -> Step {
        let proc = &mut self.procs[p as usize];
        if proc.incarnation != incarnation || proc.state != ProcState::Starting {
            return Step::Internal;
        }
        if proc.paused {
            proc.missed_boot = true;
            return Step::Internal;
        }
        assert_eq!(proc.executed, incarnation, "the runtime must execute a process before it boots");
        proc.state = ProcState::Running;
        if let Some(tape) = &mut self.capture {
            tape.other_input(p);
        }
        match self.open(p) {
            Some(Ok(slot)) => {
                self.procs[p as usize].slot = slot;
                self.process_generation += 1;
            }
            Some(Err(reason)) => {
                self.digest.text(ItemKind::Exit, self.now, p, 2, &reason);
                self.end_process(p, ProcState::Halted, ExitKind::Exit);
                self.emit(Some(ProcId(p)), SimEventKind::Proc(ProcEvent::OpenFailed { reason }));
                return Step::Ran(ProcId(p));
            }
            None => return Step::Ran(ProcId(p)),
        }
        self.register_ports(p);
        self.emit(Some(ProcId(p)), SimEventKind::Proc(ProcEvent::Running));
        self.observe_start(p);
        if matches!(self.procs[p as usize].slot, Slot::Client(_)) {
            // `Start` must precede any standard input that arrived in the meantime.
            self.procs[p as usize].inbox.push_front(InboxItem::Start);
        }
        self.free(p);
        Step::Ran(ProcId(p))
    }

    /// Registers a process's open ports with the network, since a node opens and closes listeners while it
    /// runs. Established connections are not affected.
    #[cold]
    #[inline(never)]
    pub(super) fn register_ports(&mut self, p: u32) {
        let proc = &mut self.procs[p as usize];
        (proc.ports_fingerprint, proc.ports_open) =
            (proc.slot.ports_fingerprint(), proc.slot.has_all_ports_open());
        let (host, incarnation) = (proc.host, proc.incarnation);
        self.net.stop_listening(p);
        for (port, listener, frame_limit) in self.procs[p as usize].slot.listeners() {
            self.net.listen(Listening { host, port, listener, frame_limit, proc: p, incarnation });
        }
    }

    /// Creates the state machine of a new incarnation. Returns `None` if that stopped the world.
    fn open(&mut self, p: u32) -> Option<Result<Slot, String>> {
        if let ProcessFactory::Program(spec) = &self.procs[p as usize].spec.factory {
            return self.open_program(p, spec.clone()).map(Ok);
        }
        if let Some((distribution, config)) = self.distribution_of(ProcId(p)).zip(self.node_config(ProcId(p)))
        {
            let spec = Arc::new(distribution.program(config));
            let launch = (distribution.version().to_owned(), config.clone());
            self.procs[p as usize].log.get_or_insert_default().launches.push(launch);
            return self.open_program(p, spec).map(Ok);
        }
        let World { procs, hosts, chunks, queue, digest, now, spec, net, .. } = self;
        let proc = &mut procs[p as usize];
        let net = RefCell::new(net);
        let resolves = |name: &str| net.borrow_mut().look_up(proc.host, name).is_some();
        let host = &mut hosts[proc.host as usize];
        let clocks: Now = host.clock.now(*now);
        let seed = derive_seed(spec.seed, &format!("process/{}/{}", proc.name, proc.incarnation));
        let mut disk = DiskPort {
            disk: &mut host.disk,
            chunks,
            queue,
            digest,
            now: *now,
            host: proc.host,
            proc: p,
            incarnation: proc.incarnation,
            stalls: None,
        };
        let (incarnation, is_observed) = (proc.incarnation, proc.observed_as.is_some());
        let factory = proc.spec.factory.clone();
        let result = catch_unwind(AssertUnwindSafe(|| match &factory {
            ProcessFactory::Node(setup) => {
                let config = NodeConfig::clone(&setup.config);
                match Node::open(config, seed, clocks, Arc::new(StdCodecs), &mut disk) {
                    Ok(node) => {
                        node.check_invariants();
                        Ok(if is_observed {
                            Slot::Observed(Box::new(node))
                        } else {
                            Slot::Node(Box::new(node))
                        })
                    }
                    Err(error) => Err(error.to_string()),
                }
            }
            ProcessFactory::Client(factory) => {
                let boot = ClientBoot { seed, incarnation, now: clocks, resolves: &resolves };
                Ok(Slot::Client(Box::new(factory(boot).map_err(|error| error.to_string())?)))
            }
            ProcessFactory::Machine(factory) => {
                Ok(Slot::Machine(factory(Boot { seed, incarnation, now: clocks, disk: &mut disk })))
            }
            ProcessFactory::Program(_) => unreachable!("a program was started above"),
        }));
        match result {
            Ok(result) => Some(result),
            Err(panic) => {
                self.record_panic(p, &panic_text(&*panic));
                None
            }
        }
    }

    /// Durably formats the disk of a Kafka node, with new directory ids.
    pub(super) fn format_disk(
        &mut self,
        p: u32,
        cluster: &NewCluster,
        wipe_count: u32,
    ) -> Result<(), String> {
        let World { procs, hosts, chunks, queue, digest, now, spec, .. } = self;
        let proc = &mut procs[p as usize];
        let ProcessFactory::Node(setup) = &proc.spec.factory else { return Ok(()) };
        let host = &mut hosts[proc.host as usize];
        let seed = derive_seed(spec.seed, &format!("format/{}/{wipe_count}", proc.name));
        if let Some(distribution) = &setup.distribution {
            let mut files = distribution.format(&setup.config, cluster, seed).into_iter();
            return files.try_for_each(|(path, content)| {
                host.disk.put(chunks, &path, content).map_err(|e| e.to_string())
            });
        }
        let clocks = host.clock.now(*now);
        let mut disk = DiskPort {
            disk: &mut host.disk,
            chunks,
            queue,
            digest,
            now: *now,
            host: proc.host,
            proc: p,
            incarnation: proc.incarnation,
            stalls: None,
        };
        Node::format(&setup.config, cluster, seed, clocks, &StdCodecs, &mut disk)
            .map_err(|e| e.to_string())?;
        // The format tool waits until everything is durable.
        host.disk.power_loss(chunks, *now, Unsynced::Kept);
        Ok(())
    }

    /// Handles a process that exited by itself, and queues it for the runtime to reap.
    #[cold]
    #[inline(never)]
    pub(super) fn end_process(&mut self, p: u32, state: ProcState, exit_kind: ExitKind) {
        self.exited.push(ProcId(p));
        self.tear_down(p, state, exit_kind);
    }

    /// Releases the state, connections and open files of a process that has ended.
    pub(super) fn tear_down(&mut self, p: u32, state: ProcState, exit_kind: ExitKind) {
        self.witness_pause(p);
        self.emit_final_events(p);
        self.flush_program_output(p);
        self.copy_all_indexes(p);
        self.forget_intercepted(p, None);
        self.refusals.on_process_ended(p);
        self.process_generation += 1;
        let proc = &mut self.procs[p as usize];
        proc.clear(state);
        self.net.process_exited(&mut self.queue, self.now, p, exit_kind);
        if proc.owns_disk() {
            self.hosts[proc.host as usize].disk.close_all_files(&mut self.chunks);
        }
    }

    /// Emits the events of a process that dies within a step. Its frames are never sent, but its other
    /// effects have happened and are on its disk.
    fn emit_final_events(&mut self, p: u32) {
        for output in std::mem::take(&mut self.procs[p as usize].out.items) {
            if let Output::Event(event) = output {
                self.emit(Some(ProcId(p)), SimEventKind::Node(event));
            }
        }
    }
}
