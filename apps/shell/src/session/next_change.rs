//! Lets time pass until the picture of a filmed session changes.

use wire::sans_io::Nanos;

use super::history::SnapshotKind;
use super::{Reply, Shell};
use crate::cluster::lab::Watch;
use crate::host::Host;

/// A little more than the five minutes after which preferred leaders return, and clients refresh their metadata.
const HORIZON: u64 = Nanos::from_secs(310).0;
/// A change has settled after this time without another. Clients retry at least every 1.2 seconds.
const QUIET: u64 = Nanos::from_millis(1_500).0;
/// The picture never settles while a producer keeps sending.
const MAX_SETTLING: u64 = Nanos::from_secs(5).0;

impl Shell {
    /// Waits until the picture has changed and settled, and returns the `wait` command that would have done the same.
    /// If nothing changes in five minutes, no time passes.
    pub fn wait_for_change(&mut self, counts_flushes: bool) -> Option<(String, Reply)> {
        self.host.forget_notes();
        let mut later = self.host.clone();
        later.lab.as_mut()?.log.reset_counts();
        if !later.advance_to_change(HORIZON, counts_flushes) {
            return None;
        }

        // Only a look ahead shows which change is the last, and the quiet time after that one must not pass.
        let mut ahead = later.clone();
        let mut settling = 0;
        while ahead.advance_to_change(QUIET.min(MAX_SETTLING.saturating_sub(settling)), counts_flushes) {
            settling = ahead.now().saturating_sub(later.now());
        }
        later.advance(settling);

        let line = format!("wait {}", scenario::Duration(later.now().saturating_sub(self.host.now())));
        self.add_to_history(&line);
        let before = std::mem::replace(&mut self.host, later);
        self.reap_jobs();
        self.recover_from_crash(Some(&before));
        self.history.push_snapshot(before, SnapshotKind::Wait);
        Some((line, self.reply()))
    }
}

impl Host {
    /// Advances time by at most `span` nanoseconds. Returns true as soon as the picture has changed.
    fn advance_to_change(&mut self, span: u64, counts_flushes: bool) -> bool {
        let version =
            |host: &mut Host| Some(host.lab.as_mut()?.sim.as_mut()?.1.picture_version(counts_flushes));
        let Some(before) = version(self) else { return false };

        let until = self.now() + span;
        self.run_until_blocked();
        while self.now() < until && !self.is_interrupted() && version(self) == Some(before) {
            let watch = Watch { picture: Some(counts_flushes), ..Watch::default() };
            if let Err(error) = self.advance_watching(until - self.now(), watch) {
                self.note(&error);
                break;
            }
            self.run_until_blocked();
        }
        version(self) != Some(before)
    }
}
