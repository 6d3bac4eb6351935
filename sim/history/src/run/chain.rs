//! The conditions for which something waits at one moment.

use account::{Cause, CauseKind, Setting, condense};
use wire::sans_io::Instant;
use wire::timer::Timer;
use world::SimTime;

use super::seconds;

/// Processes that fail because of each other in turn would have ever longer chains.
const MAX_LINKS: usize = 10;

/// The first link is what something waits for, and each further one is what holds up the one before it.
#[derive(Clone, Debug)]
pub(crate) struct Chain {
    links: Vec<Cause>,
    /// The timers that links wait for, in the order of the links.
    timers: Vec<Timer>,
}

impl Chain {
    pub fn new(kind: CauseKind, text: impl Into<String>) -> Chain {
        Chain { links: vec![Cause { kind, text: text.into(), ..Cause::default() }], timers: Vec::new() }
    }

    pub fn unknown() -> Chain {
        Chain::new(CauseKind::Unknown, "nothing in the state of the clients and nodes holds it up")
    }

    fn last_mut(&mut self) -> &mut Cause {
        self.links.last_mut().expect("a chain has a link")
    }

    pub fn about(mut self, actor: &str) -> Chain {
        self.last_mut().actor = Some(actor.to_owned());
        self
    }

    pub fn naming(mut self, nodes: impl IntoIterator<Item = String>) -> Chain {
        self.last_mut().nodes = nodes.into_iter().collect();
        self
    }

    pub fn shortfall(mut self, count: usize, needs: usize) -> Chain {
        self.last_mut().shortfall = Some((count, needs));
        self
    }

    pub fn setting(mut self, setting: Setting) -> Chain {
        self.last_mut().setting = Some(setting);
        self
    }

    /// Records when the condition of the last link began.
    pub fn since(mut self, onset: impl Into<Option<SimTime>>) -> Chain {
        self.last_mut().onsets.extend(onset.into().map(seconds));
        self
    }

    /// Records that the last link holds until a timer expires.
    pub fn timed(mut self, timer: Timer) -> Chain {
        self.timers.push(timer);
        self
    }

    /// Like [`Chain::timed`], for a node's timer, whose length is the value of its setting.
    pub fn until(self, timer: Option<Timer>) -> Chain {
        let Some(timer) = timer else { return self };
        self.setting(Setting::new(timer.setting.name(), timer.length().as_millis())).timed(timer)
    }

    pub fn because(mut self, reason: impl Into<Option<Chain>>) -> Chain {
        let Some(reason) = reason.into().filter(|reason| !reason.is_unknown()) else { return self };
        self.links.extend(reason.links);
        self.links.truncate(MAX_LINKS);
        self.timers.extend(reason.timers);
        self.timers.truncate(MAX_LINKS);
        self
    }

    pub fn is_unknown(&self) -> bool {
        self.links[0].is_unknown()
    }

    /// Returns true if it also says what holds up its first link.
    pub fn has_reason(&self) -> bool {
        self.links.len() > 1
    }

    /// Returns the text of the first link.
    pub fn summary(&self) -> &str {
        &self.links[0].text
    }

    pub fn timers(&self) -> &[Timer] {
        &self.timers
    }

    fn deadline(&self) -> Option<Instant> {
        self.timers.first().map(|timer| timer.deadline)
    }

    /// Returns the latest second at which one of its conditions began.
    pub fn onset(&self) -> Option<f64> {
        self.links.iter().flat_map(|link| &link.onsets).copied().reduce(f64::max)
    }

    /// Returns true if two chains differ only in their figures and partitions.
    pub fn is_like(&self, other: &Chain) -> bool {
        self.links.len() == other.links.len()
            && self.links.iter().zip(&other.links).all(|(own, other)| own.is_like(other))
    }

    pub fn begins_like(&self, other: &Chain) -> bool {
        self.links[0].is_like(&other.links[0])
    }

    /// Of two things that a client needs, returns the second only if a fault holds it up until a later timer.
    pub fn later(first: Option<Chain>, second: impl FnOnce() -> Option<Chain>) -> Option<Chain> {
        let Some(first) = first else { return second() };
        let Some(deadline) = first.deadline() else { return Some(first) };

        let outlasts = |second: &Chain| second.deadline() > Some(deadline) && second.onset().is_some();
        Some(second().filter(outlasts).unwrap_or(first))
    }

    /// Returns the chain that began last. Where any one broker would do, it is the one that has left none.
    pub fn latest(chains: impl IntoIterator<Item = Chain>) -> Option<Chain> {
        chains.into_iter().max_by(|a, b| a.onset().unwrap_or(0.0).total_cmp(&b.onset().unwrap_or(0.0)))
    }

    /// Like [`Chain::latest`], but its first link also mentions the other chains.
    pub fn together(chains: impl IntoIterator<Item = Chain>) -> Option<Chain> {
        let mut others = Vec::from_iter(chains);
        let mut main = Chain::latest(others.clone())?;
        others.retain(|other| other.summary() != main.summary());
        others.dedup_by(|a, b| a.summary() == b.summary());

        if !others.is_empty() {
            let first = &mut main.links[0];
            first.text += &format!(", and {}", condense::list(others.iter().map(Chain::summary), ", and "));
            first.onsets.extend(others.iter().filter_map(Chain::onset));
        }
        Some(main)
    }

    pub fn into_causes(self) -> Vec<Cause> {
        self.links
    }
}
