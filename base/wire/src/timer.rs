//! Timers that nodes and clients report, so that a wait carries its reason.

use crate::sans_io::{Instant, Nanos};

/// Linux lets a sleep end this much after its timeout (`timerslack_ns`).
pub const TIMER_SLACK: Nanos = Nanos(50_000);

/// Returns how much after its timeout Linux lets `select`, `poll` or `epoll_wait` return (`select_estimate_accuracy`).
#[inline]
pub fn select_slack(timeout: Nanos) -> Nanos {
    const DIVISOR: u64 = 1_000;
    const MAX_SLACK: Nanos = Nanos::from_millis(100);

    Nanos(timeout.0 / DIVISOR).clamp(TIMER_SLACK, MAX_SLACK)
}

/// A timeout or a backoff, on the monotonic clock of the process that runs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timer {
    pub started: Instant,
    pub deadline: Instant,
    pub setting: TimerSetting,
}

impl Timer {
    pub fn starting(started: Instant, length: Nanos, setting: TimerSetting) -> Timer {
        Timer { started, deadline: started + length, setting }
    }

    pub fn ending(deadline: Instant, length: Nanos, setting: TimerSetting) -> Timer {
        Timer { started: Instant(deadline.0.saturating_sub(length.0)), deadline, setting }
    }

    pub fn length(&self) -> Nanos {
        self.deadline.since(self.started)
    }
}

/// The setting that decides the length of a [`Timer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimerSetting {
    BrokerSession,
    ReplicaLag,
    QuorumFetch,
    /// The session of a member that uses the classic protocol.
    ClassicSession,
    /// The session of a member that uses the consumer protocol (KIP-848).
    ConsumerSession,
    /// A consumer sends this as its rebalance timeout, and waits as long for the response to JoinGroup.
    MaxPollInterval,
    RequestTimeout,
    ConnectionSetup,
    ConnectionSetupMax,
    RetryBackoff,
    RetryBackoffMax,
    ReconnectBackoff,
    ReconnectBackoffMax,
    MetadataMaxAge,
}

impl TimerSetting {
    /// Returns the setting's name in Kafka.
    pub fn name(self) -> &'static str {
        match self {
            TimerSetting::BrokerSession => "broker.session.timeout.ms",
            TimerSetting::ReplicaLag => "replica.lag.time.max.ms",
            TimerSetting::QuorumFetch => "controller.quorum.fetch.timeout.ms",
            TimerSetting::ClassicSession => "session.timeout.ms",
            TimerSetting::ConsumerSession => "group.consumer.session.timeout.ms",
            TimerSetting::MaxPollInterval => "max.poll.interval.ms",
            TimerSetting::RequestTimeout => "request.timeout.ms",
            TimerSetting::ConnectionSetup => "socket.connection.setup.timeout.ms",
            TimerSetting::ConnectionSetupMax => "socket.connection.setup.timeout.max.ms",
            TimerSetting::RetryBackoff => "retry.backoff.ms",
            TimerSetting::RetryBackoffMax => "retry.backoff.max.ms",
            TimerSetting::ReconnectBackoff => "reconnect.backoff.ms",
            TimerSetting::ReconnectBackoffMax => "reconnect.backoff.max.ms",
            TimerSetting::MetadataMaxAge => "metadata.max.age.ms",
        }
    }

    /// Returns the setting at which this one stops doubling.
    pub fn ceiling(self) -> TimerSetting {
        match self {
            TimerSetting::ConnectionSetup => TimerSetting::ConnectionSetupMax,
            TimerSetting::RetryBackoff => TimerSetting::RetryBackoffMax,
            TimerSetting::ReconnectBackoff => TimerSetting::ReconnectBackoffMax,
            fixed => fixed,
        }
    }
}
