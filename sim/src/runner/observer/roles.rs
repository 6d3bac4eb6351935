//! Who a process is in the scenario, and what follows from that.

use super::{ClientRole, Known, Observer, Role};
use crate::checkers::judge::Who;
use crate::scenario::{Client, ClientKind};
use crate::world::{ProcId, ProcState, World};

impl Observer {
    fn know(&mut self, proc: ProcId, name: &str, role: Role) {
        let at = proc.0 as usize;
        if self.roles.len() <= at {
            self.roles.resize(at + 1, None);
        }
        self.roles[at] = Some(Known { name: name.into(), role });
    }

    /// A node's process.
    pub fn node(&mut self, proc: ProcId, name: &str, id: i32) {
        self.nodes.insert(id, proc);
        self.know(proc, name, Role::Node(id));
    }

    /// A client's process.
    pub fn client(&mut self, proc: ProcId, name: &str, client: &Client) {
        let producer = self.producers.iter().position(|p| p == name).map(|i| i as u32);
        let place = |name| self.client_place(name).expect("a client of this scenario");
        let transactional = matches!(client.kind, ClientKind::Transactional { .. });
        let isolation = client.config.get("isolation.level");
        let who = Who {
            place: place(name),
            producer,
            transactional,
            reads_committed: transactional || isolation.is_some_and(|level| level == "read_committed"),
        };
        let role = ClientRole { who, of: place(&client.name) };
        if let ClientKind::Admin { words, .. } = &client.kind {
            self.may_reset(proc, words);
            self.judge.settings.command(words);
        }
        self.judge.groups.register(who.place, client);
        let group = match &client.kind {
            ClientKind::Consumer { group, .. } => group.as_deref(),
            ClientKind::Transactional { group, .. } => Some(group.as_str()),
            _ => None,
        };
        self.processing.worker(role.who.place, group);
        if let Some(export) = &mut self.export {
            export.client(role.who.place, name, client);
        }
        self.know(proc, name, Role::Client(role));
    }

    /// A process that sets or deletes offsets of groups when it runs, if its command does.
    fn may_reset(&mut self, proc: ProcId, words: &[String]) {
        if words
            .iter()
            .any(|word| matches!(word.as_str(), "--reset-offsets" | "--delete-offsets" | "--delete"))
        {
            let mut named = words.iter().skip_while(|word| *word != "--group").skip(1);
            let only = words.iter().filter(|word| word.starts_with("--group")).count() == 1;
            self.resets.insert(proc, named.next().filter(|_| only).cloned());
        }
    }

    /// The reader at the end.
    pub fn reader(&mut self, proc: ProcId) {
        self.know(proc, "final-reader", Role::Reader);
    }

    /// A process of a command.
    pub fn command(&mut self, proc: ProcId, name: &str, words: &[String]) {
        self.may_reset(proc, words);
        self.judge.settings.command(words);
        if words.iter().any(|word| word == "remove-controller") {
            self.voters_leave.push(proc);
        }
        self.know(proc, name, Role::Other);
    }

    /// How many commands are under way that take a voter out of the quorum.
    pub fn removes_voters(&self, world: &World) -> usize {
        let runs = |proc: &&ProcId| !matches!(world.state(**proc), ProcState::Down | ProcState::Halted);
        self.voters_leave.iter().filter(runs).count()
    }
}
