//! The state of the path between two processes.

use account::plain::byte_size;
use account::{CauseKind, Setting};
use broker_core::node::Node;
use wire::sans_io::{Endpoint, Nanos};
use world::{LinkSpec, ProcId, SimTime};

use super::{Chain, Inspector, span};
use crate::run::{GRAVE, HARMFUL_DELAY, How, LinkFaultKind, NodeTraffic};

/// The time from which a queue, or a frame that is on its way, is worth a mention.
pub(super) const LONG_QUEUE: Nanos = Nanos::from_millis(20);
/// A link with less loss and more bandwidth than this is slow only while it delays a frame.
const HIGH_LOSS_PPM: u32 = 5_000;
const LOW_BANDWIDTH: u64 = 1 << 20;
/// With this bandwidth, not even the largest usual frame is long in transit.
const AMPLE_BANDWIDTH: u64 = 1 << 29;

impl Inspector<'_> {
    pub(super) fn hosts(&self, a: ProcId, b: ProcId) -> (u32, u32) {
        (self.world.host_of(a), self.world.host_of(b))
    }

    /// Returns the start of the fault of this kind that is in effect between two processes.
    fn link_onset(&self, a: ProcId, b: ProcId, kind: LinkFaultKind) -> Option<SimTime> {
        let open = self.history.faults_between(a, b).filter(|it| it.until.is_none());
        open.filter(|it| matches!(it.how, How::Link(own, _) if own == kind)).map(|it| it.from).min()
    }

    /// Describes a cut or a jam in either direction.
    pub(super) fn cut(&self, from: ProcId, to: ProcId) -> Option<Chain> {
        let (a, b) = self.hosts(from, to);
        let links = self.world.links();
        (links.blocked(a, b) || links.blocked(b, a)).then(|| {
            let how = if links.cut(a, b) || links.cut(b, a) { "cut" } else { "jammed" };
            let text = format!("the network between {} and {} is {how}", self.name(from), self.name(to));
            let ends = [from, to].map(|proc| self.name(proc).to_owned());
            Chain::new(CauseKind::Cut, text).naming(ends).since(self.link_onset(from, to, LinkFaultKind::Cut))
        })
    }

    /// Describes a name that does not resolve. That matters only to a new connection.
    pub(super) fn unresolved(&self, from: ProcId, to: ProcId) -> Option<Chain> {
        let (a, b) = self.hosts(from, to);
        self.world.is_unresolved(a, b).then(|| {
            let text = format!("{} cannot resolve the name of {}", self.name(from), self.name(to));
            Chain::new(CauseKind::Unresolved, text).since(self.link_onset(
                from,
                to,
                LinkFaultKind::Unresolved,
            ))
        })
    }

    pub(super) fn forgotten_connection(&self, from: ProcId, to: ProcId) -> Option<Chain> {
        let connection = self.world.forgotten_connections(from).into_iter().find(|it| it.peer == to)?;
        let name = self.name(from);
        let peer = self.name(to);

        let text = format!(
            "a load balancer has forgotten the idle connection of {name} to {peer}, and drops its data silently"
        );
        let timeout = Setting::new("idle_timeout", scenario::Duration(connection.idle_timeout.0));
        let onset = self.link_onset(from, to, LinkFaultKind::Changed);
        Some(Chain::new(CauseKind::IdleTimeout, text).about(name).setting(timeout).since(onset))
    }

    /// Describes a path on which one process gets no response from another.
    pub(super) fn unreachable(&self, from: ProcId, to: ProcId) -> Option<Chain> {
        (self.cut(from, to))
            .or_else(|| self.forgotten_connection(from, to))
            .or_else(|| self.unresolved(from, to))
    }

    /// Describes an intercept that holds up one node's requests to another by at least `least`.
    pub(super) fn obstructed(
        &self,
        from: ProcId,
        to: ProcId,
        traffic: NodeTraffic,
        least: Nanos,
    ) -> Option<Chain> {
        let open = self.history.obstructions(from, to, traffic).filter(|it| it.until.is_none());
        let fault = open.filter(|it| it.delay >= least).max_by_key(|it| it.delay)?;
        let chain = Chain::new(CauseKind::Intercepted, self.history.describe(&fault)).about(self.name(from));
        Some(chain.since(fault.step.map(|step| self.history.steps[step].at)))
    }

    /// Like [`Inspector::unreachable`], for one kind of traffic between nodes.
    pub(super) fn unreachable_for(&self, from: ProcId, to: ProcId, traffic: NodeTraffic) -> Option<Chain> {
        // A short delay slows the traffic down, but does not stop it.
        self.unreachable(from, to).or_else(|| self.obstructed(from, to, traffic, GRAVE))
    }

    /// Describes an `endpoint` that does not lead to the node `to`.
    pub(super) fn wrong_address(&self, from: ProcId, to: ProcId, endpoint: &Endpoint) -> Option<Chain> {
        let (a, b) = self.hosts(from, to);
        let node = self.world.node(to);
        let has_port = |port| node.is_none_or(|it| it.all_listeners().any(|(_, l)| l.endpoint.port == port));
        let problem = match self.world.destination(a, endpoint) {
            _ if self.world.is_unresolved(a, b) => return None,
            (Some(host), port) if host == b && has_port(port) => return None,
            (Some(host), _) if host == b => "where nothing listens".to_owned(),
            (Some(host), _) => format!("which leads it to {}", self.world.host_name(host)),
            (None, _) => "which does not resolve".to_owned(),
        };

        let name = self.name(to);
        let text = format!("{} knows {name} by the address {endpoint}, {problem}", self.name(from));
        let advertises = |node: &Node| node.config().advertised.iter().any(|it| it.endpoint == *endpoint);
        let chain = match node.is_some_and(advertises) {
            true => Chain::new(CauseKind::WrongAddress, text)
                .setting(self.node_setting(Some(to), "advertised.listeners")),
            false => Chain::new(CauseKind::OldAddress, text),
        };
        Some(chain.about(name))
    }

    /// Describes a link in either direction, or a host's interface, on which frames take long.
    pub(super) fn slow_network(&self, a: ProcId, b: ProcId) -> Option<Chain> {
        let is_delaying = self.world.frame_delay(a, b) >= LONG_QUEUE;
        let slow_link = |(from, to): (u32, u32)| {
            let what = slowness(&self.world.links().spec(from, to), is_delaying)?;
            let ends = [from, to].map(|host| self.world.host_name(host));
            let chain = Chain::new(
                CauseKind::SlowLink,
                format!("the link from {} to {} has {what}", ends[0], ends[1]),
            );
            Some(match self.link_onset(a, b, LinkFaultKind::Changed) {
                Some(onset) => chain.since(onset),
                None if self.world.has_sites() => chain.setting(Setting::named("links")),
                None => chain.setting(Setting::named("cluster.network")),
            })
        };
        (self.saturated_host(b))
            .or_else(|| self.saturated_host(a))
            .or_else(|| [self.hosts(a, b), self.hosts(b, a)].into_iter().find_map(slow_link))
    }

    /// Like [`Inspector::slow_network`], but only if something between the two processes is on its way now.
    pub(super) fn delayed_frame(&self, a: ProcId, b: ProcId) -> Option<Chain> {
        (self.world.frame_delay(a, b) >= LONG_QUEUE).then(|| self.slow_network(a, b))?
    }

    fn saturated_host(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let wait = self.world.bandwidth_wait(self.world.host_of(proc))?;
        let queue = wait.sending.max(wait.receiving);
        if queue < LONG_QUEUE {
            return None;
        }

        let verb = if wait.sending >= wait.receiving { "send" } else { "receive" };
        let queue = span(queue);
        let text = format!(
            "{name} has more to {verb} than its bandwidth allows, and its traffic queues for {queue}"
        );
        let bandwidth = Setting::new("cluster.host.bandwidth", format!("{}/s", size(wait.bytes_per_second)));
        let mut partitions = self.image()?.topics.iter().flat_map(|topic| topic.partitions.values());
        let load = (partitions.any(|it| it.is_reassigning()))
            .then(|| Chain::new(CauseKind::Reassignment, "a reassignment is copying replicas"));
        Some(Chain::new(CauseKind::Bandwidth, text).about(name).setting(bandwidth).because(load))
    }
}

/// Describes what makes a link slow, if anything does.
fn slowness(spec: &LinkSpec, is_delaying: bool) -> Option<String> {
    let tail = spec.tail.map_or(Nanos::ZERO, |(_, latency)| latency.high);
    let latency = spec.latency.high.max(tail);
    let parts = [
        (latency >= HARMFUL_DELAY).then(|| format!("a latency of up to {}", span(latency))),
        spec.bandwidth
            .filter(|bytes| *bytes < if is_delaying { AMPLE_BANDWIDTH } else { LOW_BANDWIDTH })
            .map(|bytes| format!("a bandwidth of {}/s", byte_size(bytes))),
        (spec.loss_ppm >= if is_delaying { 1 } else { HIGH_LOSS_PPM })
            .then(|| format!("{} % loss", f64::from(spec.loss_ppm) / 1e4)),
        spec.connect
            .filter(|it| it.high >= HARMFUL_DELAY)
            .map(|it| format!("up to {} to connect", span(it.high))),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    (!parts.is_empty()).then(|| parts.join(" and "))
}

/// Formats a number of bytes as a scenario does.
pub(super) fn size(bytes: u64) -> String {
    byte_size(bytes).replace(' ', "")
}
