//! `poll`, `select` and epoll.

use std::ops::Bound::{Excluded, Unbounded};

use libc::{EBADF, EINVAL};

use super::files::{ALWAYS, ERROR, Epoll, FileId, Interest, Kind, READABLE, WRITABLE};
use super::signal::read_mask;
use super::time::{MICROSECOND, MILLISECOND, read_duration, read_timeout, split};
use super::wait::{Condition, Timeout, Wait};
use super::{Call, Id, Kernel, Outcome, SUCCESS};
use crate::linux::sys::spawn::{DEFAULT_FILES, MAX_FILES};
use crate::linux::tracer::{Result, errno};

const INVALID: u32 = libc::POLLNVAL as u32;
const POLLFD_BYTES: usize = 8;
/// The events that count for the three sets of `select`.
const SELECT_EVENTS: [u32; 3] = [READABLE | ALWAYS, WRITABLE | ERROR, libc::POLLPRI as u32];

fn timeout_in_ms(ms: i32) -> Timeout {
    u64::try_from(ms).map_or(Timeout::Never, |ms| Timeout::After(ms * MILLISECOND))
}

impl Kernel {
    /// Regular files are always ready.
    fn descriptor_events(&self, process: Id, fd: i32) -> u32 {
        match self.processes[&process].descriptors.get(&fd) {
            Some(&file) => self.files.events(file),
            None if self.is_open(process, fd) => READABLE | WRITABLE,
            None => INVALID,
        }
    }

    /// Returns the condition for some descriptors. A regular file that is not ready now never will be.
    fn any_of(&self, process: Id, mut fds: Vec<(i32, u32)>) -> Condition {
        fds.retain(|(fd, _)| self.processes[&process].descriptors.contains_key(fd));
        Condition::Files(fds)
    }

    pub(super) fn poll(&mut self, call: &Call) -> Result<Outcome> {
        let count = call.args[1] as u32;
        if u64::from(count) > MAX_FILES {
            return errno(EINVAL);
        }
        let old = match self.attempt(call).poll_entries.take() {
            Some(entries) => entries,
            None => call.memory.read(call.args[0], count as usize * POLLFD_BYTES)?,
        };
        let (mut new, mut fds, mut ready) = (old.clone(), Vec::new(), 0);
        for entry in new.as_chunks_mut::<POLLFD_BYTES>().0 {
            let word = u64::from_le_bytes(*entry);
            let (fd, wanted) = (word as i32, u32::from((word >> 32) as u16) | ALWAYS | INVALID);
            let events = if fd < 0 { 0 } else { self.descriptor_events(call.process, fd) & wanted };
            entry[6..].copy_from_slice(&(events as u16).to_le_bytes());
            ready += u64::from(events != 0);
            fds.push((fd, wanted));
        }
        if new == old {
            new.clear();
        }
        if ready > 0 {
            call.memory.write(call.args[0], &new)?;
            return Ok(Outcome::Return(ready));
        }
        self.attempt(call).poll_entries = Some(old);
        let (timeout, mask) = match call.number {
            libc::SYS_poll => (timeout_in_ms(call.int(2)), None),
            _ => (read_timeout(call.memory, call.args[2])?, read_mask(call.memory, call.args[3])?),
        };
        let written_at_timeout = vec![(call.args[0], new)];
        Ok(Outcome::Wait(Wait {
            mask,
            written_at_timeout,
            ..Wait::new(self.any_of(call.process, fds), timeout)
        }))
    }

    pub(super) fn select(&mut self, call: &Call) -> Result<Outcome> {
        // Programs pass their limit on open files with a smaller set. Linux reads only as far as descriptors exist.
        let in_use = self.processes[&call.process].descriptors.last_key_value().map_or(0, |(fd, _)| fd + 1);
        let Ok(count) = usize::try_from(call.int(0).min(in_use.max(DEFAULT_FILES as i32))) else {
            return errno(EINVAL);
        };
        let set_bytes = count.div_ceil(64) * 8;
        let (mut results, mut fds, mut ready) = (Vec::new(), Vec::new(), 0);
        for (&address, wanted) in
            call.args[1..].iter().zip(SELECT_EVENTS).filter(|(address, _)| **address != 0)
        {
            let (set, mut result) = (call.memory.read(address, set_bytes)?, vec![0u8; set_bytes]);
            for fd in (0..count).filter(|fd| set[fd / 8] >> (fd % 8) & 1 == 1) {
                match self.descriptor_events(call.process, fd as i32) {
                    INVALID => return errno(EBADF),
                    events if events & wanted != 0 => {
                        result[fd / 8] |= 1 << (fd % 8);
                        ready += 1;
                    }
                    _ => fds.push((fd as i32, wanted)),
                }
            }
            results.push((address, result));
        }

        let (time, unit) = (call.args[4], if call.number == libc::SYS_select { MICROSECOND } else { 1 });
        if ready > 0 {
            for (address, result) in results {
                call.memory.write(address, &result)?;
            }
            let now = self.clock.now();
            if let Some(remaining) = self.attempt(call).remaining_nanos(now) {
                call.memory.write_words(time, &split(remaining, unit))?;
            }
            return Ok(Outcome::Return(ready));
        }
        let mut wait = Wait::new(self.any_of(call.process, fds), Timeout::Never);
        wait.written_at_timeout = results;
        if time != 0 {
            wait.timeout = Timeout::After(read_duration(call.memory, time, unit)?);
            wait.remaining = Some((time, unit));
            wait.written_at_timeout.push((time, vec![0; 16]));
        }
        if call.number == libc::SYS_pselect6 && call.args[5] != 0 {
            let [mask] = call.memory.read_words(call.args[5])?;
            wait.mask = read_mask(call.memory, mask)?;
        }
        Ok(Outcome::Wait(wait))
    }

    fn epoll(&mut self, id: FileId) -> Result<&mut Epoll> {
        match &mut self.files[id].kind {
            Kind::Epoll(epoll) => Ok(epoll),
            _ => errno(EINVAL),
        }
    }

    pub(super) fn epoll_ctl(&mut self, call: &Call) -> Result<Outcome> {
        let (id, operation, fd) = (self.file_of(call, EINVAL)?, call.int(1), call.int(2));
        let Some(&target) = self.processes[&call.process].descriptors.get(&fd) else {
            return errno(if self.is_open(call.process, fd) { libc::EPERM } else { EBADF });
        };
        if self.files.watches(target, id) {
            return errno(if target == id { EINVAL } else { libc::ELOOP });
        }
        self.files.changed = true;
        let interests = &mut self.epoll(id)?.interests;
        match (operation, interests.contains_key(&(fd, target))) {
            (libc::EPOLL_CTL_ADD, true) => return errno(libc::EEXIST),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return errno(libc::ENOENT),
            (libc::EPOLL_CTL_DEL, true) => interests.remove(&(fd, target)),
            (libc::EPOLL_CTL_ADD | libc::EPOLL_CTL_MOD, _) => {
                // An epoll_event is packed: four bytes of events, then eight of data.
                let events = call.memory.read_i32(call.args[3])? as u32 | ALWAYS;
                let [data] = call.memory.read_words(call.args[3] + 4)?;
                interests.insert((fd, target), Interest { events, data, reported_generation: None })
            }
            _ => return errno(EINVAL),
        };
        SUCCESS
    }

    pub(super) fn epoll_wait(&mut self, call: &Call) -> Result<Outcome> {
        let id = self.file_of(call, EINVAL)?;
        let (Kind::Epoll(epoll), Ok(limit @ 1..)) = (&self.files[id].kind, usize::try_from(call.int(2)))
        else {
            return errno(EINVAL);
        };
        let after_cursor = epoll.interests.range((epoll.cursor.map_or(Unbounded, Excluded), Unbounded));
        let up_to_cursor = epoll.interests.iter().take_while(|(key, _)| Some(**key) <= epoll.cursor);
        let due: Vec<_> = (after_cursor.chain(up_to_cursor))
            .map(|(&key, interest)| (key, self.files.due_events(key.1, interest)))
            .filter(|&(_, events)| events != 0)
            .take(limit)
            .collect();
        if due.is_empty() {
            let mask = if call.number == libc::SYS_epoll_pwait {
                read_mask(call.memory, call.args[4])?
            } else {
                None
            };
            let condition = Condition::Files(vec![(call.int(0), READABLE)]);
            return Ok(Outcome::Wait(Wait { mask, ..Wait::new(condition, timeout_in_ms(call.int(3))) }));
        }
        let mut report = Vec::new();
        for &(key, events) in &due {
            let generation = self.files.generation(key.1);
            let epoll = self.epoll(id)?;
            epoll.cursor = Some(key);
            let interest = epoll.interests.get_mut(&key).expect("the entry was just found");
            interest.reported_generation = Some(generation);
            if interest.events & libc::EPOLLONESHOT as u32 != 0 {
                interest.events = 0;
            }
            report.extend(events.to_le_bytes().into_iter().chain(interest.data.to_le_bytes()));
        }
        call.memory.write(call.args[1], &report)?;
        Ok(Outcome::Return(due.len() as u64))
    }
}
