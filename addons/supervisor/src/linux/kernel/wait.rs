//! Threads that wait in virtual time.
//!
//! A waiting thread stays stopped at the start of its call. When its condition may hold, its timeout is due or a signal
//! arrives, the supervisor makes another attempt at the call.

use std::ops::RangeInclusive;

use wire::sans_io::Nanos;
use wire::timer::{TIMER_SLACK, select_slack};

use super::thread::State;
use super::time::SECOND;
use super::{Call, Id, Kernel, Outcome};
use crate::linux::tracer::{Failure, Result, errno};

/// The kernel's internal errors that restart a call after a signal: if the handler has `SA_RESTART`, always, and only if
/// there is no handler.
pub const RESTART_IF_ASKED: i32 = 512;
pub const RESTART_ALWAYS: i32 = 513;
pub const RESTART_IF_UNHANDLED: i32 = 514;
pub const RESTART_CODES: RangeInclusive<i64> = RESTART_IF_ASKED as i64..=RESTART_IF_UNHANDLED as i64;

/// The shortest timeout, as on a kernel whose timers have one tick of a millisecond. Shorter ones come from threads that
/// poll, such as Go's monitor, and would make up a fifth of all calls.
const MIN_TIMEOUT_NANOS: u64 = 1_000_000;

/// After this many empty polls or yields in a row, each further one waits twice as long as the last, up to
/// [`MAX_BRAKE_NANOS`]. librdkafka, for one, polls without a timeout for seconds while a broker is down.
const FREE_POLLS: u32 = 16;
const MAX_BRAKE_NANOS: u64 = 1_000_000;

pub enum Condition {
    /// Only the timeout or a signal ends the wait.
    Sleep,
    /// One of the descriptors has one of its poll events.
    Files(Vec<(i32, u32)>),
    Futex(FutexWait),
    Child,
    /// A System V semaphore has changed.
    Semaphore,
    /// One of a set of signals is pending.
    Signals(u64),
}

pub struct FutexWait {
    pub address: u64,
    pub expected: i32,
    pub bits: u32,
    pub is_private: bool,
}

#[derive(Clone, Copy)]
pub enum Timeout {
    Never,
    After(u64),
    /// A value of the world's monotonic clock. If `follows_wall`, it moves when the wall clock is set.
    At {
        time: u64,
        follows_wall: bool,
    },
}

/// The signal mask of calls such as `ppoll`, which applies while they wait.
#[derive(Clone, Copy)]
pub struct TemporaryMask {
    pub address: u64,
    pub signals: u64,
}

pub struct Wait {
    pub condition: Condition,
    pub timeout: Timeout,
    /// The error at the timeout, or 0.
    pub timeout_errno: i32,
    /// The address and the bytes of each result that is written at the timeout.
    pub written_at_timeout: Vec<(u64, Vec<u8>)>,
    /// The address that gets the remaining time after a signal, and the nanoseconds in a unit of its fraction.
    pub remaining: Option<(u64, u64)>,
    pub restart: i32,
    pub mask: Option<TemporaryMask>,
}

impl Wait {
    pub fn new(condition: Condition, timeout: Timeout) -> Wait {
        Wait {
            condition,
            timeout,
            timeout_errno: 0,
            written_at_timeout: Vec::new(),
            remaining: None,
            restart: RESTART_IF_UNHANDLED,
            mask: None,
        }
    }

    /// Returns a wait like that of `read`, which `SA_RESTART` restarts unless it has a timeout.
    pub fn restartable(condition: Condition, timeout: Timeout, timeout_errno: i32) -> Wait {
        let restart = if matches!(timeout, Timeout::Never) { RESTART_IF_ASKED } else { RESTART_IF_UNHANDLED };
        Wait { timeout_errno, restart, ..Wait::new(condition, timeout) }
    }
}

/// The state of a shared call that lasts across its attempts.
#[derive(Default)]
pub struct Attempt {
    pub repeated: bool,
    /// The time at which the call began to wait.
    pub since: u64,
    pub deadline: Option<u64>,
    /// By how much `deadline` is later than the program has asked for.
    pub slack: u64,
    pub follows_wall: bool,
    /// The bytes that a blocking transfer has moved.
    pub progress: usize,
    /// Whether a futex wake has chosen this thread, or its sync has ended.
    pub woken: bool,
    /// The entries that `poll` has read from the program.
    pub poll_entries: Option<Vec<u8>>,
}

impl Attempt {
    /// Returns what is left of the timeout that the program has asked for.
    pub fn remaining_nanos(&self, now: u64) -> Option<u64> {
        self.deadline.map(|deadline| deadline.saturating_sub(now + self.slack))
    }
}

pub struct Waiting {
    pub condition: Condition,
    pub deadline: Option<u64>,
    pub mask: Option<TemporaryMask>,
    pub sequence: u64,
}

impl Kernel {
    pub(super) fn attempt(&mut self, call: &Call) -> &mut Attempt {
        self.thread(call.thread).attempt.as_mut().expect("the thread is in a shared call")
    }

    /// Returns the timeout of a call. Only its first attempt calls `read`, because access to memory is expensive.
    pub(super) fn timeout_of(
        &mut self,
        call: &Call,
        read: impl FnOnce(&Kernel) -> Result<Timeout>,
    ) -> Result<Timeout> {
        match *self.attempt(call) {
            Attempt { repeated: false, .. } => read(self),
            Attempt { deadline: Some(time), follows_wall, .. } => Ok(Timeout::At { time, follows_wall }),
            Attempt { deadline: None, .. } => Ok(Timeout::Never),
        }
    }

    /// Handles an attempt whose condition does not hold: the call times out, is interrupted, or waits.
    pub(super) fn wait(&mut self, call: &Call, wait: Wait) -> Result<()> {
        let now = self.clock.now();
        if !self.attempt(call).repeated {
            self.start_timeout(call, wait.timeout);
        }
        let &mut Attempt { deadline, progress, .. } = self.attempt(call);
        let is_due = deadline.is_some_and(|deadline| deadline <= now);
        let is_interrupted = self.has_signal(call.thread, wait.mask)?;
        let outcome = if !is_due && !is_interrupted {
            self.waits += 1;
            let waiting =
                Waiting { condition: wait.condition, deadline, mask: wait.mask, sequence: self.waits };
            self.thread(call.thread).state = State::Waiting(waiting);
            return Ok(());
        } else if progress > 0 {
            Ok(Outcome::Return(progress as u64))
        } else if is_interrupted && (!is_due || wait.mask.is_some()) {
            let remaining_nanos = self.attempt(call).remaining_nanos(now);
            self.interrupt(call, &wait, remaining_nanos.unwrap_or(0))
        } else {
            write_empty_results(call, &wait).and(errno(wait.timeout_errno))
        };
        self.finish(call, outcome)
    }

    fn start_timeout(&mut self, call: &Call, timeout: Timeout) {
        let now = self.clock.now();
        let (nanos, follows_wall) = match timeout {
            Timeout::Never => (None, false),
            Timeout::After(nanos) => (Some(nanos), false),
            Timeout::At { time, follows_wall } => (Some(time.saturating_sub(now)), follows_wall),
        };
        let thread = self.thread(call.thread);
        thread.empty_polls = if nanos == Some(0) { thread.empty_polls.saturating_add(1) } else { 0 };
        let slack = nanos.map_or(0, |nanos| slack_of(call, nanos));
        let nanos = nanos.map(|nanos| match (nanos, thread.empty_polls.checked_sub(FREE_POLLS)) {
            (0, None) => 0,
            (0, Some(excess)) => (2_000 << excess.min(16)).min(MAX_BRAKE_NANOS),
            _ => nanos.max(MIN_TIMEOUT_NANOS),
        });
        let attempt = self.attempt(call);
        attempt.repeated = true;
        attempt.since = now;
        attempt.slack = slack;
        attempt.follows_wall = follows_wall;
        // A timeout of centuries means none, and would overflow the world's clock.
        attempt.deadline = nanos.filter(|&nanos| nanos < 1 << 62).map(|nanos| now + nanos + slack);
    }

    /// Ends a call with a restart code, from which the host's kernel makes `EINTR` or a restart as it runs the handler.
    fn interrupt(&mut self, call: &Call, wait: &Wait, remaining_nanos: u64) -> Result<Outcome> {
        if let Some((address, unit)) = wait.remaining {
            call.memory.write_words(address, &[remaining_nanos / SECOND, remaining_nanos % SECOND / unit])?;
        }
        // `poll` reports that there are no events, while `select` leaves its sets as they are.
        if matches!(call.number, libc::SYS_poll | libc::SYS_ppoll) {
            write_empty_results(call, wait)?;
        }
        let result = match wait.mask {
            // This returns at once, and restores the thread's mask after the handler.
            Some(mask) => self.real_call(call, libc::SYS_rt_sigsuspend, &[mask.address, 8]),
            None => self.real_call(call, libc::SYS_getppid, &[]),
        };
        match result {
            // A yield cannot fail.
            Ok(_) if call.number == libc::SYS_sched_yield => Ok(Outcome::Return(0)),
            Ok(_) | Err(Failure::Errno(_)) => errno(wait.restart),
            Err(failure) => Err(failure),
        }
    }

    /// Takes a thread that is outside a shared call off the processor for a while.
    pub(super) fn park(&mut self, id: Id, nanos: u64) {
        let deadline = Some(self.clock.now() + nanos);
        self.thread(id).state =
            State::Waiting(Waiting { condition: Condition::Sleep, deadline, mask: None, sequence: 0 });
    }

    pub(super) fn wake_waiters(&mut self) -> Result<()> {
        let now = self.clock.now();
        self.fire_alarms(now)?;
        self.fire_posix_timers(now)?;
        self.collect_file_events();
        self.files.fire_timers(now);
        let files_changed = std::mem::take(&mut self.files.changed);
        for thread in self.threads.values_mut() {
            let State::Waiting(waiting) = &thread.state else { continue };
            let is_ready = |&(fd, events): &(i32, u32)| {
                let file = self.processes[&thread.process].descriptors.get(&fd);
                file.is_none_or(|&file| self.files.events(file) & events != 0)
            };
            if waiting.deadline.is_some_and(|deadline| deadline <= now)
                || files_changed
                    && matches!(&waiting.condition, Condition::Files(fds) if fds.iter().any(is_ready))
            {
                thread.state = State::Ready;
            }
        }
        Ok(())
    }

    /// Returns the time at which the program can next run without an input.
    pub(super) fn deadline(&self) -> Option<u64> {
        let threads = self.threads.values().filter_map(|thread| match &thread.state {
            State::Ready => Some(thread.held_until),
            State::Waiting(waiting) => waiting.deadline,
            State::Vfork | State::Exited => None,
        });
        let alarms = self.processes.values().filter_map(|process| process.next_alarm());
        threads.chain(alarms).chain(self.files.next_timer()).min().filter(|_| !self.threads.is_empty())
    }

    /// Whether a program without a deadline waits only for itself.
    pub(super) fn is_deadlocked(&self) -> bool {
        !self.threads.is_empty()
            && self.threads.values().all(|thread| thread.state.depends_on_other_threads())
    }

    /// Sets both clocks, and moves the deadlines that refer to the wall clock.
    pub(super) fn set_clocks(&mut self, now: u64, wall_offset: i64) {
        let step = wall_offset.saturating_sub(self.clock.wall_offset());
        self.clock.set(now, wall_offset);
        if step == 0 {
            return;
        }
        for thread in self.threads.values_mut() {
            let Some(attempt) = thread.attempt.as_mut().filter(|attempt| attempt.follows_wall) else {
                continue;
            };
            attempt.deadline =
                attempt.deadline.map(|deadline| deadline.saturating_add_signed(step.saturating_neg()));
            if let State::Waiting(waiting) = &mut thread.state {
                waiting.deadline = attempt.deadline;
            }
        }
    }
}

/// Returns how much later than its timeout a wait ends on Linux.
///
/// Programs rely on that. Kafka's `NetworkClient` sleeps for `request.timeout.ms`, and then asks whether that time is
/// exceeded. If it woke on time, it would sleep once more, and every timeout would take twice as long.
fn slack_of(call: &Call, nanos: u64) -> u64 {
    match call.number {
        _ if nanos == 0 => 0,
        libc::SYS_poll
        | libc::SYS_ppoll
        | libc::SYS_select
        | libc::SYS_pselect6
        | libc::SYS_epoll_wait
        | libc::SYS_epoll_pwait
        | libc::SYS_epoll_pwait2 => select_slack(Nanos(nanos)).0,
        _ => TIMER_SLACK.0,
    }
}

fn write_empty_results(call: &Call, wait: &Wait) -> Result<()> {
    for (address, bytes) in &wait.written_at_timeout {
        call.memory.write(*address, bytes)?;
    }
    Ok(())
}
