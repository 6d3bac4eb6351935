//! Signals, which reach only the program's own processes.
//!
//! The supervisor chooses the thread, and sends it a real signal while it is stopped. So the signal arrives at a known
//! point, when that thread next runs. Handlers, masks and default actions are left to the host's kernel.

use std::fs;

use libc::{
    EAGAIN, EINVAL, ESRCH, SIGCHLD, SIGCONT, SIGKILL, SIGSEGV, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU, SIGURG,
    SIGWINCH,
};

use super::files::{File, Kind};
use super::process::selects;
use super::thread::State;
use super::time::read_timeout;
use super::wait::{Condition, TemporaryMask, Timeout, Wait};
use super::{Call, Id, Kernel, Outcome, SUCCESS};
use crate::linux::sys::memory::Memory;
use crate::linux::sys::ptrace::{self, SignalInfo};
use crate::linux::sys::{self, Pid};
use crate::linux::tracer::{Result, errno};
use crate::protocol::ExitStatus;

pub const MAX_SIGNAL: i32 = 64;

#[derive(Clone, Copy)]
pub struct Signal {
    pub number: i32,
    code: i32,
    sender: Id,
    status: i32,
}

impl Signal {
    pub fn from_process(number: i32, sender: Id) -> Signal {
        Signal { number, code: libc::SI_USER, sender, status: 0 }
    }

    pub fn from_kernel(number: i32) -> Signal {
        Signal { number, code: libc::SI_KERNEL, sender: 0, status: 0 }
    }

    pub fn from_child(sender: Id, status: ExitStatus) -> Signal {
        let (code, status) = match status {
            ExitStatus::Code(code) => (libc::CLD_EXITED, code),
            ExitStatus::Signal(signal) => (libc::CLD_KILLED, signal),
        };
        Signal { number: SIGCHLD, code, sender, status }
    }

    fn info(self) -> SignalInfo {
        let mut info = SignalInfo::default();
        info[..7].copy_from_slice(&[
            self.number,
            0,
            self.code,
            0,
            self.sender,
            sys::user_id() as i32,
            self.status,
        ]);
        info
    }

    /// Writes a `siginfo_t`, unless the address is null.
    pub fn write(self, memory: Memory, address: u64) -> Result<()> {
        if address != 0 {
            memory.write(address, self.info().map(i32::to_le_bytes).as_flattened())?;
        }
        Ok(())
    }

    /// Returns a `signalfd_siginfo`.
    pub fn record(self) -> Vec<u8> {
        let mut record = SignalInfo::default();
        record[..5].copy_from_slice(&[self.number, 0, self.code, self.sender, sys::user_id() as i32]);
        record[10] = self.status;
        record.map(i32::to_le_bytes).concat()
    }
}

fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Reads sets of signals, such as `SigIgn`, from the status of a real thread.
fn signal_sets<const N: usize>(thread: Pid, names: [&str; N]) -> Result<[u64; N]> {
    let status = fs::read(format!("/proc/{}/status", thread.0))?;
    let status = String::from_utf8_lossy(&status);
    Ok(names.map(|name| {
        let set = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(":\t"));
        set.and_then(|set| u64::from_str_radix(set, 16).ok()).unwrap_or(0)
    }))
}

/// Whether delivering a signal would have no effect. Such a signal must not end a wait.
fn is_ignored(thread: Pid, signal: i32) -> Result<bool> {
    let [ignored, caught] = signal_sets(thread, ["SigIgn", "SigCgt"])?;
    let by_default = matches!(signal, SIGCHLD | SIGURG | SIGWINCH | SIGCONT | SIGTSTP | SIGTTIN | SIGTTOU);
    Ok(ignored & bit(signal) != 0 || by_default && caught & bit(signal) == 0)
}

pub fn read_mask(memory: Memory, address: u64) -> Result<Option<TemporaryMask>> {
    if address == 0 {
        return Ok(None);
    }
    let [signals] = memory.read_words(address)?;
    Ok(Some(TemporaryMask { address, signals }))
}

pub fn suspend(call: &Call) -> Result<Outcome> {
    let mask = if call.number == libc::SYS_pause { None } else { read_mask(call.memory, call.args[0])? };
    Ok(Outcome::Wait(Wait { mask, ..Wait::new(Condition::Sleep, Timeout::Never) }))
}

impl Kernel {
    pub(super) fn kill(&mut self, call: &Call) -> Result<Outcome> {
        let (selector, own_group) = (call.int(0), self.process(call.process).group);
        let is_target =
            |id, group| selects(selector, own_group, id, group) && (selector != -1 || id != call.process);
        let targets: Vec<Id> =
            self.processes.iter().filter(|(id, it)| is_target(**id, it.group)).map(|(id, _)| *id).collect();
        if targets.is_empty() && !self.zombies.iter().any(|zombie| zombie.id == selector) {
            return errno(ESRCH);
        }
        if let Some(number) = self.signal_argument(call.int(1))? {
            for target in targets {
                self.signal_process(target, Signal::from_process(number, call.process))?;
            }
        }
        SUCCESS
    }

    pub(super) fn kill_thread(&mut self, call: &Call) -> Result<Outcome> {
        let first = usize::from(call.number == libc::SYS_tgkill);
        let id = call.int(first);
        let Some(process) =
            self.threads.get(&id).map(|it| it.process).filter(|&it| first == 0 || it == call.int(0))
        else {
            return errno(ESRCH);
        };
        match self.signal_argument(call.int(first + 1))? {
            Some(SIGKILL) => self.end_process(process, ExitStatus::Signal(SIGKILL))?,
            Some(number) => self.signal_thread(
                id,
                Signal { code: libc::SI_TKILL, ..Signal::from_process(number, call.process) },
            )?,
            None => {}
        }
        SUCCESS
    }

    /// Returns `None` for signal 0, which only tests whether the target exists.
    fn signal_argument(&mut self, number: i32) -> Result<Option<i32>> {
        match number {
            0 => Ok(None),
            SIGSTOP => self.unsupported("SIGSTOP", libc::EPERM),
            1..=MAX_SIGNAL => Ok(Some(number)),
            _ => errno(EINVAL),
        }
    }

    /// Sends a signal to the first thread that accepts it, or keeps it until one does.
    pub(super) fn signal_process(&mut self, process: Id, signal: Signal) -> Result<()> {
        if !self.processes.contains_key(&process) {
            return Ok(());
        }
        if signal.number == SIGKILL {
            return self.end_process(process, ExitStatus::Signal(SIGKILL));
        }
        for (&id, thread) in self.threads.iter_mut().filter(|(_, thread)| thread.process == process) {
            let mask = match &thread.state {
                State::Exited | State::Vfork => continue,
                State::Waiting(it) if matches!(it.condition, Condition::Signals(set) if set & bit(signal.number) != 0) =>
                {
                    thread.state = State::Ready;
                    break;
                }
                State::Waiting(waiting) => waiting.mask,
                State::Ready => None,
            };
            if thread.blocked_signals(&mut self.tracer, mask)? & bit(signal.number) == 0 {
                return self.signal_thread(id, signal);
            }
        }
        for &file in self.processes[&process].descriptors.values() {
            if let Kind::Signals { set, queue } = &mut self.files[file].kind
                && *set & bit(signal.number) != 0
            {
                queue.insert(signal.number, signal);
                self.files.touch(file);
                return Ok(());
            }
        }
        self.process(process).pending.insert(signal.number, signal);
        Ok(())
    }

    pub(super) fn signal_thread(&mut self, id: Id, signal: Signal) -> Result<()> {
        let process = self.processes[&self.threads[&id].process].real;
        // This also stops the thread, which the signal would otherwise wake.
        let is_blocked = self.blocked_signals(id, None)? & bit(signal.number) != 0;
        let thread = self.thread(id);
        if !is_blocked && is_ignored(thread.real, signal.number)? {
            return Ok(());
        }
        ptrace::send_signal(process, thread.real, signal.number)?;
        thread.sent.insert(signal.number, signal);
        // If the signal is blocked, the next attempt waits again.
        if matches!(thread.state, State::Waiting(_)) {
            thread.state = State::Ready;
        }
        Ok(())
    }

    /// Moves the pending signals of the process that a thread no longer blocks to that thread.
    pub(super) fn take_process_signals(&mut self, id: Id, mask: Option<TemporaryMask>) -> Result<()> {
        let process = self.threads[&id].process;
        if self.processes[&process].pending.is_empty() {
            return Ok(());
        }
        let blocked = self.blocked_signals(id, mask)?;
        for (number, signal) in std::mem::take(&mut self.process(process).pending) {
            if blocked & bit(number) == 0 {
                self.signal_thread(id, signal)?;
            } else {
                self.process(process).pending.insert(number, signal);
            }
        }
        Ok(())
    }

    /// Returns the signals that are pending for a thread in the host's kernel.
    fn thread_signals(&mut self, id: Id) -> Result<u64> {
        let thread = self.thread(id);
        if thread.sent.is_empty() {
            return Ok(0);
        }
        let [pending] = signal_sets(thread.real, ["SigPnd"])?;
        thread.sent.retain(|&number, _| pending & bit(number) != 0);
        Ok(pending)
    }

    /// Whether a signal would be delivered to a thread if it ran.
    pub(super) fn has_signal(&mut self, id: Id, mask: Option<TemporaryMask>) -> Result<bool> {
        self.take_process_signals(id, mask)?;
        let pending = self.thread_signals(id)?;
        Ok(pending != 0 && pending & !self.blocked_signals(id, mask)? != 0)
    }

    fn blocked_signals(&mut self, id: Id, mask: Option<TemporaryMask>) -> Result<u64> {
        self.threads.get_mut(&id).expect("the thread is alive").blocked_signals(&mut self.tracer, mask)
    }

    pub(super) fn ignores_explicitly(&self, process: Id, signal: i32) -> Result<bool> {
        let [ignored] = signal_sets(self.processes[&process].real, ["SigIgn"])?;
        Ok(ignored & bit(signal) != 0)
    }

    /// Handles the stop before the delivery of a signal. Returns the signal to deliver, or 0.
    pub(super) fn on_signal(&mut self, id: Id, number: i32) -> Result<i32> {
        let real = self.threads[&id].real;
        let code = ptrace::signal_info(real)?[2];
        if number == SIGSEGV && code == libc::SI_KERNEL && self.emulate_instruction(real)? {
            return Ok(0);
        }
        if let Some(signal) = self.thread(id).sent.get(&number).filter(|_| code == libc::SI_TKILL) {
            ptrace::set_signal_info(real, &signal.info())?;
        }
        Ok(number)
    }

    pub(super) fn sigpending(&mut self, call: &Call) -> Result<Outcome> {
        let of_process = self.process(call.process).pending.keys().fold(0, |set, &number| set | bit(number));
        call.memory.write_words(call.args[0], &[of_process | self.thread_signals(call.thread)?])?;
        SUCCESS
    }

    pub(super) fn sigtimedwait(&mut self, call: &Call) -> Result<Outcome> {
        let [set] = call.memory.read_words(call.args[0])?;
        let signal = if self.thread_signals(call.thread)? & set != 0 {
            let number = self.real_call(call, call.number, &[call.args[0], 0, 0])? as i32;
            Some(self.thread(call.thread).sent.get(&number).copied().unwrap_or(Signal::from_kernel(number)))
        } else {
            let pending = &mut self.process(call.process).pending;
            pending
                .keys()
                .copied()
                .find(|&number| set & bit(number) != 0)
                .and_then(|number| pending.remove(&number))
        };
        let Some(signal) = signal else {
            let timeout = read_timeout(call.memory, call.args[2])?;
            return Ok(Outcome::Wait(Wait {
                timeout_errno: EAGAIN,
                ..Wait::new(Condition::Signals(set), timeout)
            }));
        };
        signal.write(call.memory, call.args[1])?;
        Ok(Outcome::Return(signal.number as u64))
    }

    pub(super) fn signalfd(&mut self, call: &Call) -> Result<Outcome> {
        let [new_set] = call.memory.read_words(call.args[1])?;
        let fd = self.real_call(call, call.number, &[])? as i32;
        if call.int(0) == -1 {
            let flags = if call.number == libc::SYS_signalfd4 { call.int(3) } else { 0 };
            let file =
                self.files.add(File::with_flags(Kind::Signals { set: 0, queue: Default::default() }, flags));
            self.install(call.process, fd, file);
        }
        if let Some(&file) = self.processes[&call.process].descriptors.get(&fd)
            && let Kind::Signals { set, .. } = &mut self.files[file].kind
        {
            *set = new_set;
        }
        for signal in std::mem::take(&mut self.process(call.process).pending).into_values() {
            self.signal_process(call.process, signal)?;
        }
        Ok(Outcome::Return(fd as u64))
    }
}
