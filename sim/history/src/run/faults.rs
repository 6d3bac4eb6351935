//! The faults of a run, each with its endpoints and its interval.

use std::ops::RangeInclusive;

use account::Cause;
use wire::sans_io::Nanos;
use world::intercept::Api;
use world::{Direction, FaultKind, LinkSpec, ProcId, SimTime};

use super::{RunHistory, StepId};

/// The delay below which a fault is harmless. Most operations take several round trips.
pub const HARMFUL_DELAY: Nanos = Nanos::from_millis(50);
/// The shortest of Kafka's timeouts that change the cluster, that of the quorum's fetches. A fault that outlasts it can
/// have consequences of any length.
pub(crate) const GRAVE: Nanos = Nanos::from_secs(2);
/// The delay of a fault that lets nothing through while it lasts.
pub const BLOCKS: Nanos = Nanos(u64::MAX);

pub type Period = RangeInclusive<SimTime>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault {
    pub how: How,
    pub proc: ProcId,
    pub from: SimTime,
    pub until: Option<SimTime>,
    /// The longest time for which it can hold up a request.
    pub(crate) delay: Nanos,
    pub(crate) step: Option<StepId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    Killed,
    Stopped,
    PowerLost,
    Paused,
    /// It ended with an error of its own.
    Failed,
    /// It finished its work.
    Exited,
    /// A `wipe` or a `restore`.
    NewDisk,
    Disk(FaultKind),
    /// Lasts from the first hit of an intercept to its last.
    Intercepted(Api),
    /// An intercept of a node's requests to this node. Lasts from its first hit to the response that follows its last.
    Obstructed(Api, ProcId),
    /// A fault of the link to this process.
    Link(LinkFaultKind, ProcId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkFaultKind {
    Cut,
    Reset,
    Changed,
    Unresolved,
}

/// Replaces the faults of one kind on some links.
#[derive(Clone, Debug)]
pub struct LinkChange {
    pub kind: LinkFaultKind,
    /// The hosts of both sides, or `None` for all links.
    pub sides: Option<([Vec<u32>; 2], Direction)>,
    /// The delay of the new fault, or `None` for a repair.
    pub delay: Option<Nanos>,
}

impl LinkChange {
    /// Estimates how long a link holds up a fetch of the largest usual size.
    pub fn delay_of(spec: &LinkSpec) -> Nanos {
        const FETCH_BYTES: u64 = 10 << 20;
        const NANOS_PER_LOST_PPM: u64 = 20_000;
        let latencies = [Some(spec.latency), spec.tail.map(|(_, latency)| latency), spec.connect];
        let transfer = spec.bandwidth.map_or(0, |bytes| FETCH_BYTES * 1_000_000_000 / bytes.max(1));
        let transfer = Nanos(transfer + u64::from(spec.loss_ppm) * NANOS_PER_LOST_PPM);
        latencies.into_iter().flatten().map(|it| it.high).fold(transfer, Nanos::max)
    }

    fn covers(&self, from: u32, to: u32) -> bool {
        self.sides.as_ref().is_none_or(|([a, b], direction)| {
            (*direction != Direction::Back && a.contains(&from) && b.contains(&to))
                || (*direction != Direction::Forth && b.contains(&from) && a.contains(&to))
        })
    }
}

impl Fault {
    pub(super) fn new(how: How, proc: ProcId, from: SimTime, step: Option<StepId>) -> Fault {
        /// A request also waits for the writes and syncs of the requests before it.
        const DISK_QUEUE: u64 = 10;
        let delay = match how {
            How::Disk(FaultKind::Slow(time)) => Nanos(time.high.0.saturating_mul(DISK_QUEUE)),
            How::Disk(_) | How::NewDisk => Nanos::ZERO,
            _ => BLOCKS,
        };
        Fault { how, proc, from, until: None, delay, step }
    }

    pub fn ends_process(&self) -> bool {
        matches!(self.how, How::Killed | How::Stopped | How::PowerLost | How::Failed | How::Exited)
    }

    pub(crate) fn breaks_disk(&self) -> bool {
        matches!(self.how, How::Disk(kind) if !matches!(kind, FaultKind::Slow(_)))
    }

    pub fn destroys_data(&self) -> bool {
        matches!(self.how, How::PowerLost | How::NewDisk) || self.breaks_disk()
    }

    pub(crate) fn overlaps(&self, period: &Period) -> bool {
        self.from <= *period.end() && self.until.is_none_or(|until| until >= *period.start())
    }

    /// Returns true if it can have held up a request noticeably.
    pub fn is_harmful(&self) -> bool {
        let lasts = self.until.map_or(BLOCKS, |until| until.since(self.from));
        match self.how {
            How::Link(LinkFaultKind::Reset, _) => true,
            How::Link(..) | How::Obstructed(..) | How::Disk(_) | How::Paused => {
                lasts.min(self.delay) >= HARMFUL_DELAY
            }
            // What was lost does not come back when the fault ends.
            _ => self.delay >= HARMFUL_DELAY,
        }
    }
}

impl RunHistory {
    /// Records what the last step has done to the network.
    pub fn change_links(&mut self, at: SimTime, change: LinkChange) {
        self.links.push((at, self.last_step(), change));
    }

    pub fn heal_links(&mut self, at: SimTime) {
        for kind in [LinkFaultKind::Cut, LinkFaultKind::Changed, LinkFaultKind::Unresolved] {
            self.change_links(at, LinkChange { kind, sides: None, delay: None });
        }
    }

    /// Returns the faults of the link from one process to another, in the order of their starts.
    pub(crate) fn link_faults(&self, from: ProcId, to: ProcId) -> Vec<Fault> {
        let Some((a, b)) = self.process(from).host.zip(self.process(to).host).filter(|(a, b)| a != b) else {
            return Vec::new();
        };
        let mut faults: Vec<Fault> = Vec::new();
        for (at, step, change) in self.links.iter().filter(|(.., change)| change.covers(a, b)) {
            let how = How::Link(change.kind, to);
            match faults.iter_mut().rfind(|it| it.how == how).filter(|it| it.until.is_none()) {
                // Cutting a link that is cut changes nothing.
                Some(_) if change.delay == Some(BLOCKS) => continue,
                Some(open) => open.until = Some(*at),
                None => {}
            }
            // Nobody looks up the name of a client.
            if change.kind != LinkFaultKind::Unresolved || self.process(to).node.is_some() {
                let until = (change.kind == LinkFaultKind::Reset).then_some(*at);
                faults.extend(change.delay.map(|delay| Fault {
                    delay,
                    until,
                    ..Fault::new(how, from, *at, *step)
                }));
            }
        }
        faults
    }

    /// Returns the faults of the links between two processes.
    pub fn faults_between(&self, a: ProcId, b: ProcId) -> impl Iterator<Item = Fault> {
        self.link_faults(b, a).into_iter().chain(self.link_faults(a, b))
    }

    /// Returns the faults of a process and of its disk, in the order of their starts.
    pub fn faults_of(&self, proc: ProcId) -> impl DoubleEndedIterator<Item = Fault> {
        self.process(proc).faults.iter().copied()
    }

    /// Returns the faults that were in effect in a period, on some processes or between them, in the order of their starts.
    pub fn faults_among(&self, procs: &[ProcId], period: &Period) -> Vec<Fault> {
        let of_links = procs.iter().flat_map(|from| procs.iter().flat_map(|to| self.link_faults(*from, *to)));
        let all = procs.iter().flat_map(|proc| self.faults_of(*proc)).chain(of_links);

        let counts = |it: &Fault| it.overlaps(period) && (it.is_harmful() || it.destroys_data());
        let mut faults = Vec::from_iter(all.filter(counts));
        faults.sort_by_key(|fault| (fault.from, fault.step, fault.proc));
        // A step that cuts links gives a fault for each of them.
        faults.dedup_by(|a, b| matches!((a.how, b.how), (How::Link(..), How::Link(..))) && a.step == b.step);
        faults
    }

    /// Describes a fault in the past tense.
    pub fn describe(&self, fault: &Fault) -> String {
        let name = self.name(fault.proc);
        match fault.how {
            How::Killed => format!("{name} was killed"),
            How::Stopped => format!("{name} was stopped"),
            How::PowerLost => format!("{name} lost power"),
            How::Failed => format!("{name} failed"),
            How::Exited => format!("{name} exited"),
            How::Paused => format!("{name} was paused"),
            How::NewDisk => format!("{name} got another disk"),
            How::Disk(FaultKind::Slow(_)) => format!("the disk of {name} was slow"),
            How::Disk(kind) => format!("on the disk of {name}, {kind}"),
            How::Intercepted(api) => {
                let request = match api {
                    Api::Kafka(_) | Api::MetadataFetch => &a_request(api.name()),
                    Api::SqlCommit => "a database commit",
                    Api::SqlWrite => "a database write",
                    Api::HttpRequest => "an HTTP request",
                    Api::TcpWrite => "a TCP write",
                    Api::OutputWrite => "a write to the output",
                    Api::FileWrite => "a file write",
                };
                format!("{request} of {name} was intercepted")
            }
            How::Obstructed(api, peer) => {
                format!("the {api} of {name} to {} was intercepted", self.name(peer))
            }
            How::Link(kind, peer) => {
                let peer = self.name(peer);
                match kind {
                    LinkFaultKind::Cut => format!("the network between {name} and {peer} was cut"),
                    LinkFaultKind::Reset => format!("the connections between {name} and {peer} were reset"),
                    LinkFaultKind::Changed => format!("the link between {name} and {peer} was slow"),
                    LinkFaultKind::Unresolved => format!("{name} could not resolve the name of {peer}"),
                }
            }
        }
    }

    /// Returns the step that has injected a fault.
    pub fn step_of(&self, fault: &Fault) -> Option<Cause> {
        Some(self.steps[fault.step?].cause())
    }
}

/// Names a request of one of Kafka's APIs, with its article.
pub(crate) fn a_request(api: &str) -> String {
    let article = if api.starts_with(['A', 'E', 'I', 'O', 'U']) { "an" } else { "a" };
    format!("{article} {api} request")
}

#[cfg(test)]
mod tests {
    use wire::ApiKey;

    use super::*;

    #[test]
    fn request_has_the_article_of_its_api() {
        assert_eq!(a_request(ApiKey::Produce.name()), "a Produce request");
        assert_eq!(a_request(ApiKey::OffsetCommit.name()), "an OffsetCommit request");
    }
}
