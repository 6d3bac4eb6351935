//! A chain of causes.

use reports::outage::is_most;
use reports::{Cause, CauseKind, Setting};
use wire::sans_io::{Instant, Nanos};
use wire::timer::Timer;
use world::SimTime;

use super::faults::{Fault, GRAVE};

const MAX_LINKS: usize = 14;
const STILL_HOLDS: SimTime = SimTime(u64::MAX);

/// The first link is what something waits for, and each further one is the reason for the one before it.
#[derive(Clone, Debug)]
pub(crate) struct Chain {
    links: Vec<Cause>,
    /// See [`Fault::harm`]. A condition that still holds is grave.
    harm: Nanos,
    /// The end of its fault.
    until: SimTime,
    /// The timers that links wait for, in the order of the links.
    timers: Vec<SeenTimer>,
}

#[derive(Clone, Copy, Debug)]
struct SeenTimer {
    timer: Timer,
    /// The longest time for which it was seen to run. A response or a heartbeat starts a timer anew.
    longest_run: Nanos,
}

impl Chain {
    pub fn new(kind: CauseKind, text: String) -> Chain {
        Chain::of(Cause { kind, text, ..Cause::default() })
    }

    pub fn of(cause: Cause) -> Chain {
        Chain { links: vec![cause], harm: GRAVE, until: STILL_HOLDS, timers: Vec::new() }
    }

    pub fn weighed(self, fault: &Fault) -> Chain {
        Chain { harm: fault.harm(), until: fault.until.unwrap_or(STILL_HOLDS), ..self }
    }

    pub fn is_grave(&self) -> bool {
        self.is_explained() && self.harm == GRAVE
    }

    pub fn unknown() -> Chain {
        Chain::new(
            CauseKind::Unknown,
            "Highwater has found no reason in the state of the clients and nodes".to_owned(),
        )
    }

    /// Replaces the text of the last link, if that says only that no reason was found.
    pub fn describe_unknown(mut self, describe: impl FnOnce() -> Option<String>) -> Chain {
        if self.last_mut().is_unknown()
            && let Some(text) = describe()
        {
            self.last_mut().text = text;
        }
        self
    }

    fn last_mut(&mut self) -> &mut Cause {
        self.links.last_mut().expect("a chain has a link")
    }

    pub fn about(mut self, actor: &str) -> Chain {
        self.last_mut().actor = Some(actor.to_owned());
        self
    }

    pub fn setting(mut self, setting: Setting) -> Chain {
        self.last_mut().setting = Some(setting);
        self
    }

    /// Records that the last link holds until a timer expires.
    pub fn timed(mut self, timer: Timer, now: SimTime) -> Chain {
        self.timers.push(SeenTimer { timer, longest_run: now.mono().since(timer.started) });
        self
    }

    /// Takes the timers of a later look at the same causes.
    pub fn update_timers(&mut self, later: &Chain) {
        for (own, later) in self.timers.iter_mut().zip(&later.timers) {
            *own = SeenTimer { longest_run: own.longest_run.max(later.longest_run), ..*later };
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.timers.first().map(|seen| seen.timer.deadline)
    }

    /// Returns true if its fault is in effect, and lets nothing through.
    fn blocks(&self) -> bool {
        !self.is_progress()
            && self
                .links
                .iter()
                .any(|it| matches!(it.kind, CauseKind::Cut | CauseKind::Down | CauseKind::Paused))
    }

    /// Returns false if a response can still arrive at any moment, as on a slow link or after a pause.
    fn needs_its_timer(&self) -> bool {
        use CauseKind::{Backoff, HalfOpen, IdleTimeout, MetadataAge};
        self.blocks()
            || self.links.iter().any(|it| matches!(it.kind, Backoff | HalfOpen | IdleTimeout | MetadataAge))
    }

    /// Returns true if the same causes have held the client up without a break since an `earlier` look at them.
    pub fn has_held_since(&self, earlier: &Chain, now: SimTime) -> bool {
        self.blocks()
            && self.deadline() == earlier.deadline()
            && self.deadline().is_none_or(|it| now.mono() <= it)
    }

    /// Of two obstacles, returns the second only if it outlasts the timer of the first: it has a later one, or waits for
    /// the repair of another fault.
    pub fn later(first: Option<Chain>, second: impl FnOnce() -> Option<Chain>) -> Option<Chain> {
        let Some(first) = first else { return second() };
        let Some(deadline) = first.deadline() else { return Some(first) };
        let outlasts = |second: &Chain| match second.deadline() {
            Some(own) => own > deadline && second.needs_its_timer(),
            None => second.blocks() && second.step_order() != first.step_order(),
        };
        Some(second().filter(outlasts).unwrap_or(first))
    }

    /// Drops the settings of the timers that never came close to expiring, and so have not decided the wait. If the wait
    /// still goes on at `open_at`, a timer that runs then may yet do so.
    pub fn drop_idle_timers(&mut self, open_at: Option<SimTime>) {
        let root = self.links.len() - 1;
        let open_at = open_at.filter(|_| self.needs_its_timer());
        for SeenTimer { timer, longest_run } in &self.timers {
            let may_expire = open_at.is_some_and(|at| at.mono() < timer.deadline);
            if may_expire || is_most(longest_run.0, timer.length().0) {
                continue;
            }
            for link in &mut self.links[..root] {
                link.setting.take_if(|setting| setting.name == timer.setting.name());
            }
        }
    }

    pub fn because(mut self, reason: Chain) -> Chain {
        self.links.extend(reason.links);
        self.harm = reason.harm;
        self.until = reason.until;
        self.timers.extend(reason.timers);
        self.timers.truncate(MAX_LINKS);
        // Processes that make each other fail in turn would have ever longer chains.
        if self.links.len() > MAX_LINKS {
            self.links.drain(MAX_LINKS / 2..self.links.len() - MAX_LINKS / 2);
        }
        self
    }

    /// Appends a reason that the chain needs. Without it, the chain counts as unexplained.
    pub(crate) fn because_of(self, reason: Option<Chain>) -> Chain {
        self.because(reason.unwrap_or_else(Chain::unknown))
    }

    /// Appends a reason to a chain that its setting explains already.
    pub(crate) fn perhaps_because(self, reason: Option<Chain>) -> Chain {
        match reason.filter(Chain::is_explained) {
            Some(reason) => self.because(reason),
            None => self,
        }
    }

    pub fn is_explained(&self) -> bool {
        self.links.last().is_some_and(Cause::is_root)
    }

    /// Returns true if the chain describes the first rebalances of a group that has just started.
    pub(crate) fn is_startup(&self) -> bool {
        let is_usual = |cause: &Cause| {
            let is_rebalance = matches!(
                cause.kind,
                CauseKind::InitialRebalanceDelay
                    | CauseKind::AssignmentInterval
                    | CauseKind::Rebalance
                    | CauseKind::RebalanceHeartbeat
                    | CauseKind::MemberJoined
            );
            is_rebalance
                || matches!(
                    cause.kind,
                    CauseKind::Unknown
                        | CauseKind::Backlog
                        | CauseKind::TransactionCall
                        | CauseKind::TransactionPace
                        | CauseKind::CommitPace
                )
        };
        self.links.iter().all(is_usual)
    }

    /// Returns true if the chain describes a client that gets its work done, only not fast enough.
    pub(crate) fn is_progress(&self) -> bool {
        let is_pace = |cause: &Cause| {
            matches!(cause.kind, CauseKind::TransactionPace | CauseKind::CommitPace | CauseKind::RequestPace)
        };
        matches!(self.links[0].kind, CauseKind::Backlog | CauseKind::Busy | CauseKind::TooSlow)
            || self.links.iter().any(is_pace)
    }

    /// Returns true if two chains differ only in their figures and partitions.
    pub(crate) fn is_like(&self, other: &Chain) -> bool {
        self.links.len() == other.links.len()
            && self.links.iter().zip(&other.links).all(|(a, b)| a.is_like(b))
    }

    /// Returns true if two chains lead from the same condition to the same root.
    pub(crate) fn has_ends_of(&self, other: &Chain) -> bool {
        let roots = self.links.last().zip(other.links.last());
        self.links[0].is_like(&other.links[0]) && roots.is_some_and(|(own, other)| own.is_like(other))
    }

    /// Returns the chain whose fault has done the most harm, and of equal ones that which has lasted longer. Where
    /// several are needed, as when all brokers are down, the last of them began the outage.
    pub fn gravest(chains: impl IntoIterator<Item = Chain>) -> Option<Chain> {
        chains
            .into_iter()
            .max_by_key(|chain| (chain.is_explained(), chain.harm, chain.until, chain.step_order()))
    }

    pub(crate) fn step_time(&self) -> Option<SimTime> {
        Some(SimTime((self.links.last()?.step.as_ref()?.at_seconds * 1e9) as u64))
    }

    /// Returns a key that orders chains by the step at which they end.
    pub(crate) fn step_order(&self) -> Option<(u64, usize)> {
        let step = self.links.last()?.step.as_ref()?;
        Some((step.at_seconds.to_bits(), step.index))
    }

    /// Like [`Chain::gravest`], but its first link also mentions the other chains.
    pub fn together(chains: Vec<Chain>) -> Option<Chain> {
        let briefs: Vec<String> = chains.iter().map(Chain::brief).collect();
        let mut main = Chain::gravest(chains)?;
        let own = main.brief();
        let others: Vec<&String> = briefs.iter().filter(|brief| **brief != own).collect();
        if !others.is_empty() {
            main.links[0].text += &format!(", and {}", reports::condense::list(others.into_iter(), ", and "));
        }
        Some(main)
    }

    /// Returns the first link with the name of the chain's step, for a cause beside the main one.
    pub(crate) fn brief(&self) -> String {
        let step = self.links.last().and_then(|cause| cause.step.as_ref());
        let step = step.map_or(String::new(), |step| format!(" ({})", step.label));
        format!("{}{step}", self.links[0].text)
    }

    pub(crate) fn into_causes(self) -> Vec<Cause> {
        self.links
    }
}
