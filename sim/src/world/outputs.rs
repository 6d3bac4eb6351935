//! Applies the outputs of a process to the world.

use broker_core::io::Output;
use client::Output as ClientOutput;
use wire::Rope;
use wire::drive::ConnId;

use super::World;
use super::digest::ItemKind;
use super::happened::{ProcEvent, What};
use super::net::{Arrival, Leaving};
use super::process::{Item, ProcId, ProcState};

impl World {
    /// Applies a client's outputs, in order.
    #[inline(never)]
    fn carry_out_client(&mut self, p: u32) {
        let mut items = std::mem::take(&mut self.procs[p as usize].client_out.items);
        for output in items.drain(..) {
            match output {
                ClientOutput::Send { conn, frame } => self.send(p, conn, frame),
                ClientOutput::Event(event) => self.happens(Some(ProcId(p)), What::Client(event)),
                ClientOutput::Connect { conn, to } => self.connect(p, conn, &to),
                ClientOutput::Close { conn } => self.close(p, conn, ""),
                ClientOutput::Stdout(text) => {
                    self.digest.text(ItemKind::Stdout, self.now, p, 1, &text);
                    self.note(Some(ProcId(p)), What::Stdout(text));
                }
                ClientOutput::Stderr(text) => {
                    self.digest.text(ItemKind::Stdout, self.now, p, 2, &text);
                    self.note(Some(ProcId(p)), What::Stderr(text));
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
    pub(super) fn carry_out(&mut self, p: u32) {
        if self.procs[p as usize].has_other_ports() {
            self.tell_ports(p);
        }
        let proc = &self.procs[p as usize];
        if !proc.out.items.is_empty() {
            if !self.carry_traffic::<Output>(p) {
                self.carry_out_node(p);
            }
        } else if !proc.client_out.items.is_empty() && !self.carry_traffic::<ClientOutput>(p) {
            self.carry_out_client(p);
        }
    }

    #[inline(never)]
    fn carry_out_node(&mut self, p: u32) {
        let mut items = std::mem::take(&mut self.procs[p as usize].out.items);
        for output in items.drain(..) {
            match output {
                Output::Send { conn, frame } => self.send(p, conn, frame),
                Output::Event(event) => self.happens(Some(ProcId(p)), What::Node(event)),
                Output::Connect { conn, to } => self.connect(p, conn, &to),
                Output::Close { conn, why } => self.close(p, conn, &why),
                Output::Pause { conn } => self.net.pause(p, conn),
                Output::Resume { conn } => self.resume_conn(p, conn),
                Output::Halt { why } => {
                    self.digest.text(ItemKind::Exit, self.now, p, 1, &why);
                    self.end_process(p, ProcState::Halted, Leaving::Killed);
                    self.happens(Some(ProcId(p)), What::Proc(ProcEvent::Halted { why }));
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
        self.digest.counted_bytes(
            ItemKind::FrameSent,
            self.now,
            p,
            conn.0,
            frame.len() as u64,
            frame.pieces(),
        );
        if let Some(tape) = &mut self.tape
            && let Some(to) = self.net.across(p, conn)
        {
            tape.sent(self.now, p, to, &frame);
        }
        if let Some(bytes_left) = self.net.send(&mut self.agenda, self.now, p, conn, frame) {
            self.procs[p as usize].inbox.push_back(Item::Sent { conn, bytes_left });
        }
    }

    #[cold]
    #[inline(never)]
    fn connect(&mut self, p: u32, conn: ConnId, to: &wire::drive::Endpoint) {
        self.digest.text(ItemKind::Connect, self.now, p, conn.0, &to.host);
        let proc = &self.procs[p as usize];
        let from = (p, proc.incarnation, proc.host);
        self.net.connect(&mut self.agenda, self.now, from, conn, to);
    }

    #[cold]
    #[inline(never)]
    fn close(&mut self, p: u32, conn: ConnId, why: &str) {
        self.digest.text(ItemKind::Close, self.now, p, conn.0, why);
        self.procs[p as usize].inbox.retain(|item| item.conn() != Some(conn));
        self.net.close(&mut self.agenda, self.now, p, conn);
    }

    #[cold]
    #[inline(never)]
    fn resume_conn(&mut self, p: u32, conn: ConnId) {
        let inbox = &mut self.procs[p as usize].inbox;
        // The held frames are older than this connection's items in the inbox. Their order relative to other
        // connections does not matter.
        let mut held = Vec::new();
        self.net.resume(p, conn, |arrival| {
            held.push(match arrival {
                Arrival::Frame { conn, end, frame } => Item::Frame { conn, end, frame },
                Arrival::Oversized { conn, announced } => Item::Oversized { conn, announced },
                Arrival::Closed { conn, why } => Item::Closed { conn, why },
                other => unreachable!("{other:?} is never held back"),
            });
        });
        for item in held.into_iter().rev() {
            inbox.push_front(item);
        }
    }

    #[cold]
    #[inline(never)]
    fn exit(&mut self, p: u32, code: i32) {
        self.digest.item(ItemKind::Exit, self.now, p, 0, code as u64);
        self.procs[p as usize].exit_code = Some(code);
        self.end_process(p, ProcState::Down, Leaving::Exit);
        self.happens(Some(ProcId(p)), What::Proc(ProcEvent::Exited { code }));
    }
}
