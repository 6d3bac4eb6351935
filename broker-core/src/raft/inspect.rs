//! Read-only views of a voter's timers.

use wire::sans_io::Instant;
use wire::timer::{Timer, TimerSetting};

use super::Raft;
use super::state::Role;

impl Raft {
    /// Returns the timer at whose end a voter gives up its leader, or a leader without a majority of fetches resigns.
    pub fn fetch_timer(&self) -> Option<Timer> {
        let (deadline, length) = match &self.quorum.role {
            Role::Follower { fetch_deadline, .. } if self.quorum.is_voter() => {
                (*fetch_deadline, self.config.fetch_timeout)
            }
            Role::Leader(leader) => (leader.check_quorum_deadline?, leader.check_quorum_timeout),
            _ => return None,
        };
        Some(Timer::ending(deadline, length, TimerSetting::QuorumFetch))
    }

    /// Returns the time at which a voter without a leader begins an election, or gives one up.
    pub fn election_deadline(&self) -> Option<Instant> {
        match &self.quorum.role {
            Role::Unattached { election_deadline, .. } => *election_deadline,
            Role::Candidate { deadline, backoff_until, .. } => Some(backoff_until.unwrap_or(*deadline)),
            Role::Prospective { deadline, .. } | Role::Resigned { deadline, .. } => Some(*deadline),
            Role::Leader(_) | Role::Follower { .. } => None,
        }
    }
}
