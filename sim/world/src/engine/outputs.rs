//! Applies the outputs of a process to the world.

use broker_core::io::Output;
use client::Output as ClientOutput;
use wire::Rope;
use wire::sans_io::ConnId;

use super::World;
use super::process::{InboxItem, ProcState};
use crate::ProcId;
use crate::digest::ItemKind;
use crate::event::{ProcEvent, SimEventKind};
use crate::net::{Arrival, ExitKind};

impl World {
    /// Applies a client's outputs, in order.
    #[inline(never)]
    fn apply_client_outputs(&mut self, p: u32) {
        let mut items = std::mem::take(&mut self.procs[p as usize].client_out.items);
        for output in items.drain(..) {
            match output {
                ClientOutput::Send { conn, frame } => {
                    self.procs[p as usize].sent_requests.add(&frame);
                    self.send(p, conn, frame);
                }
                ClientOutput::Event(event) => self.emit(Some(ProcId(p)), SimEventKind::Client(event)),
                ClientOutput::Connect { conn, to, tls: None } => self.connect(p, conn, &to),
                ClientOutput::Connect { tls: Some(_), .. } => {
                    let text =
                        "the simulator has no TLS: use security.protocol=SASL_PLAINTEXT or PLAINTEXT\n";
                    self.push_event(Some(ProcId(p)), SimEventKind::Stderr(text.into()));
                    self.exit(p, 1);
                    break;
                }
                ClientOutput::Close { conn } => self.close(p, conn, ""),
                ClientOutput::Stdout(text) => {
                    self.digest.text(ItemKind::Stdout, self.now, p, 1, &text);
                    self.push_event(Some(ProcId(p)), SimEventKind::Stdout(text));
                }
                ClientOutput::StdoutBytes(bytes) => {
                    let text = String::from_utf8_lossy(&bytes).into_owned();
                    self.digest.text(ItemKind::Stdout, self.now, p, 1, &text);
                    self.push_event(Some(ProcId(p)), SimEventKind::Stdout(text));
                }
                ClientOutput::Stderr(text) => {
                    self.digest.text(ItemKind::Stdout, self.now, p, 2, &text);
                    self.push_event(Some(ProcId(p)), SimEventKind::Stderr(text));
                }
                ClientOutput::Exit { code } => {
                    self.exit(p, code);
                    break;
                }
            }
        }
        self.procs[p as usize].client_out.items = items;
    }

    /// Applies a process's outputs, in order.
    #[inline(always)]
    pub(super) fn apply_outputs(&mut self, p: u32) {
        if self.procs[p as usize].ports_changed() {
            self.register_ports(p);
        }
        let proc = &self.procs[p as usize];
        if !proc.out.items.is_empty() {
            if !self.try_apply_traffic::<Output>(p) {
                self.apply_node_outputs(p);
            }
        } else if !proc.client_out.items.is_empty() && !self.try_apply_traffic::<ClientOutput>(p) {
            self.apply_client_outputs(p);
        }
    }

    #[inline(never)]
    fn apply_node_outputs(&mut self, p: u32) {
        let mut items = std::mem::take(&mut self.procs[p as usize].out.items);
        for output in items.drain(..) {
            match output {
                Output::Send { conn, frame } => self.send(p, conn, frame),
                Output::Event(event) => self.emit(Some(ProcId(p)), SimEventKind::Node(event)),
                Output::Connect { conn, to } => self.connect(p, conn, &to),
                Output::Close { conn, reason } => self.close(p, conn, &reason),
                Output::Pause { conn } => self.net.pause(p, conn),
                Output::Resume { conn } => self.resume_conn(p, conn),
                Output::Halt { reason } => {
                    self.digest.text(ItemKind::Exit, self.now, p, 1, &reason);
                    self.end_process(p, ProcState::Halted, ExitKind::Killed);
                    self.emit(Some(ProcId(p)), SimEventKind::Proc(ProcEvent::Halted { reason }));
                    break;
                }
                Output::Stopped => {
                    self.exit(p, 0);
                    break;
                }
            }
        }
        // Reuse the allocation.
        self.procs[p as usize].out.items = items;
    }

    #[inline(never)]
    pub(super) fn send(&mut self, p: u32, conn: ConnId, frame: Rope) {
        self.digest.bytes_with_len(
            ItemKind::FrameSent,
            self.now,
            p,
            conn.0,
            frame.len() as u64,
            frame.pieces(),
        );
        if self.refusals.may_concern(&frame) {
            self.follow_refusals(p, conn, &frame);
        }
        // One branch for both, since this is the path of every frame.
        if self.capture.is_some() | self.interception.is_some() {
            return self.send_observed(p, conn, frame);
        }
        self.put_on_link(p, conn, frame);
    }

    #[cold]
    #[inline(never)]
    fn send_observed(&mut self, p: u32, conn: ConnId, frame: Rope) {
        if let Some(frame) = self.intercept_response(p, conn, frame) {
            self.transmit(p, conn, frame);
        }
    }

    /// Sends a frame that no intercept can act on any more.
    #[inline(never)]
    pub(super) fn transmit(&mut self, p: u32, conn: ConnId, frame: Rope) {
        if let Some(tape) = &mut self.capture
            && let Some(to) = self.net.peer_of(p, conn)
        {
            tape.sent(self.now, p, to, &frame);
        }
        self.put_on_link(p, conn, frame);
    }

    #[inline(always)]
    pub(super) fn put_on_link(&mut self, p: u32, conn: ConnId, frame: Rope) {
        if let Some(bytes_left) = self.net.send(&mut self.queue, self.now, p, conn, frame) {
            self.procs[p as usize].inbox.push_back(InboxItem::Sent { conn, bytes_left });
        }
    }

    #[cold]
    #[inline(never)]
    fn connect(&mut self, p: u32, conn: ConnId, to: &wire::sans_io::Endpoint) {
        self.digest.text(ItemKind::Connect, self.now, p, conn.0, &to.host);
        let proc = &self.procs[p as usize];
        let from = (p, proc.incarnation, proc.host);
        self.net.connect(&mut self.queue, self.now, from, conn, to);
    }

    #[cold]
    #[inline(never)]
    pub(super) fn close(&mut self, p: u32, conn: ConnId, reason: &str) {
        self.digest.text(ItemKind::Close, self.now, p, conn.0, reason);
        self.procs[p as usize].inbox.retain(|item| item.conn() != Some(conn));
        self.net.close(&mut self.queue, self.now, p, conn);
        self.forget_intercepted(p, Some(conn));
        self.refusals.on_connection_closed(p, conn);
    }

    #[cold]
    #[inline(never)]
    pub(super) fn resume_conn(&mut self, p: u32, conn: ConnId) {
        let inbox = &mut self.procs[p as usize].inbox;
        // The held frames are older than this connection's items in the inbox. Their order relative to other
        // connections does not matter.
        let mut held = Vec::new();
        self.net.resume(p, conn, |arrival| {
            held.push(match arrival {
                Arrival::Frame { conn, end, frame } => InboxItem::Frame { conn, end, frame },
                Arrival::Oversized { conn, announced } => InboxItem::Oversized { conn, announced },
                Arrival::Closed { conn, error: reason } => InboxItem::Closed { conn, error: reason },
                other => unreachable!("{other:?} is never held back"),
            });
        });
        for item in held.into_iter().rev() {
            inbox.push_front(item);
        }
    }

    #[cold]
    #[inline(never)]
    pub(super) fn exit(&mut self, p: u32, code: i32) {
        self.digest.item(ItemKind::Exit, self.now, p, 0, code as u64);
        self.procs[p as usize].exit_code = Some(code);
        self.end_process(p, ProcState::Down, ExitKind::Exit);
        self.emit(Some(ProcId(p)), SimEventKind::Proc(ProcEvent::Exited { code }));
    }
}
