//! Follows the processes of each reader. Messages wait only while a process runs, or is about to be restarted.

use scenario::ClusterId;
use world::{ProcEvent, ProcId, SimTime};

use super::reader::Presence;
use super::{MemberId, Readers};

impl Readers {
    /// Handles an event of a process, which uses `cluster` in this incarnation.
    pub fn on_lifecycle(&mut self, at: SimTime, proc: ProcId, cluster: ClusterId, event: &ProcEvent) {
        if matches!(event, ProcEvent::Started { .. }) {
            self.started.push((proc, at));
        } else if event.ends_client() {
            self.started.retain(|(started, _)| *started != proc);
        }

        for reader in 0..self.readers.len() {
            let Some(index) = self.readers[reader].members.iter().position(|member| member.proc == proc)
            else {
                continue;
            };
            let member = MemberId { reader, index };
            if self.readers[reader].cluster != cluster {
                continue;
            }
            match event {
                ProcEvent::Started { .. } => self.start(member, at),
                ProcEvent::Paused | ProcEvent::AskedToStop => self.end_startup(reader, at),
                _ if event.ends_client() => self.end(member, at),
                _ => {}
            }
        }
    }

    pub(super) fn start(&mut self, member: MemberId, at: SimTime) {
        self.remove_ended_members(member.reader, at);
        if self.readers[member.reader].was_assigned {
            self.end_startup(member.reader, at);
        }

        let reader = &mut self.readers[member.reader];
        reader.until = SimTime::END;
        reader.members[member.index].presence = Presence::Running;
        if !reader.members[member.index].topics.is_empty() || reader.group.is_none() {
            self.update_wanted(member.reader, at);
        }
    }

    fn end(&mut self, member: MemberId, at: SimTime) {
        if self.readers[member.reader].members[member.index].presence != Presence::Running {
            return;
        }
        self.end_startup(member.reader, at);

        let reader = &mut self.readers[member.reader];
        reader.members[member.index].end(at);
        if reader.members.iter().all(|it| matches!(it.presence, Presence::Ended(_) | Presence::Gone)) {
            reader.until = at;
        }

        // Without a group, the next incarnation has the same partitions.
        if reader.group.is_some() {
            for cursor in self.logs.cursors_of(member.reader).filter(|it| it.owner == Some(member.index)) {
                cursor.set_owner(reader, at, None);
            }
        }
    }

    /// Takes from a member the partitions that it wants no longer, although its process may go on.
    pub(super) fn release_unwanted(&mut self, member: MemberId, at: SimTime) {
        let reader = &mut self.readers[member.reader];
        for cursor in self.logs.cursors_of(member.reader).filter(|it| it.owner == Some(member.index)) {
            if !reader.members[member.index].wants(&cursor.partition) {
                cursor.set_owner(reader, at, None);
            }
        }
        self.update_wanted(member.reader, at);
    }

    /// Ends the start of a group early: from now on, a change of its members is to blame for a rebalance.
    fn end_startup(&mut self, index: usize, at: SimTime) {
        let reader = &mut self.readers[index];
        if reader.is_starting(at) {
            reader.starting_until = at;
            for cursor in self.logs.cursors_of(index).filter(|cursor| cursor.owner.is_none()) {
                cursor.restart(reader, at);
            }
        }
    }

    /// Finds out which of a reader's ended processes will be started again.
    pub(super) fn update_presence(
        &mut self,
        index: usize,
        now: SimTime,
        restart_is_pending: impl Fn(&str) -> bool,
    ) {
        let reader = &mut self.readers[index];
        let mut has_changed = false;
        for member in &mut reader.members {
            member.presence = match member.presence {
                Presence::Ended(_) if restart_is_pending(&member.name) => Presence::AwaitsRestart,
                Presence::AwaitsRestart if !restart_is_pending(&member.name) => Presence::Ended(now),
                _ => continue,
            };
            has_changed = true;
        }

        if has_changed {
            let goes_on = reader
                .members
                .iter()
                .any(|it| matches!(it.presence, Presence::Running | Presence::AwaitsRestart));
            reader.until = if goes_on { SimTime::END } else { now };
        }
        self.remove_ended_members(index, now);
    }

    /// Ends the waits for the members that have ended before `now`.
    fn remove_ended_members(&mut self, index: usize, now: SimTime) {
        let reader = &mut self.readers[index];
        let mut last_end = None;
        for member in &mut reader.members {
            if let Presence::Ended(at) = member.presence
                && at < now
            {
                member.presence = Presence::Gone;
                last_end = last_end.max(Some(at));
            }
        }
        let Some(at) = last_end else { return };

        if reader.until < now {
            reader.cut_processing_short(reader.until);
        }
        let is_over = reader.members.iter().all(|it| it.is_command && it.presence == Presence::Gone);
        self.update_wanted(index, at);
        // Commands come and go by the hundred.
        if is_over {
            self.logs.remove_cursors_of(index);
        }
    }

    fn update_wanted(&mut self, index: usize, at: SimTime) {
        let reader = &mut self.readers[index];
        for cursor in self.logs.cursors_of(index) {
            let is_owned = cursor.owner.is_some_and(|owner| reader.members[owner].presence != Presence::Gone);
            let is_wanted = is_owned || reader.subscribes_to(&cursor.partition.topic);
            cursor.set_wanted(reader, at, is_wanted);
        }
    }
}
