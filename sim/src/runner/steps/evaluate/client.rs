//! Measures a client.

use account::plain::decimal;
use scenario::condition::{Bounds, ClientFigure, Figure, Quantile, RateOf, Reaction, Test};
use scenario::{Client, ClientKind, Duration, Subject, Target};
use world::SimTime;

use super::Evaluator;
use crate::observer::follower::ClientFacts;
use crate::observer::stats::{ClientStats, LastError};

/// Finding a message behind more than this many others at each tick would make an outage cost its square. Its wait is
/// beyond the limit anyway, so it is only found again when it may have grown by this share.
const SHORT_BACKLOG: usize = 256;
const LONG_WAIT_PRECISION: f64 = 0.01;

impl<'a> Evaluator<'a> {
    /// Returns the statistics of a client that has been started. One that has never run has had no trouble, which says
    /// nothing unless the condition also asks that it has done nothing.
    fn stats(&mut self) -> Option<&'a ClientStats> {
        let name = self.name();
        let stats = self.runner.observer.stats(name).filter(|stats| {
            stats.started
                || stats.last_error.is_some()
                || !self.is_invariant && (self.is_starting() || self.asks_for_no_progress())
        });
        stats.or_else(|| self.missing(|| format!("{name} has not started")))
    }

    fn is_starting(&self) -> bool {
        let processes = self.view.resolve_names(&Target::Name(self.name().to_owned())).unwrap_or_default();
        processes.iter().any(|process| self.view.node_state(process) != "down")
    }

    fn asks_for_no_progress(&self) -> bool {
        self.condition.checks.iter().any(|check| match &check.test {
            Test::Number(Figure::Client(figure), bounds) => figure.is_progress() && bounds.high == Some(0.0),
            Test::Number(Figure::Rate(..), bounds) => bounds.high == Some(0.0),
            _ => false,
        })
    }

    pub(super) fn client_figure(&mut self, figure: ClientFigure) -> Option<f64> {
        let stats = self.stats()?;
        let scan = self.memo.scan.as_ref();
        let count = match figure {
            ClientFigure::Sent => stats.sent,
            ClientFigure::Acked => stats.acked,
            ClientFigure::Failed => stats.failed,
            ClientFigure::Indefinite => stats.indefinite,
            ClientFigure::Received => stats.received,
            ClientFigure::Processed => stats.processed,
            ClientFigure::Committed => stats.committed,
            ClientFigure::Aborted => stats.aborted,
            ClientFigure::Lost => scan.map_or(stats.lost, |scan| scan.lost),
            ClientFigure::Duplicated => scan.map_or(stats.duplicated, |scan| scan.duplicated),
            ClientFigure::Starts => self.runner.observer.facts(self.name()).starts,
        };
        self.counted(count as f64)
    }

    pub(super) fn last_error(&mut self) -> Option<&'static str> {
        let name = self.stats()?.last_error.map_or("none", LastError::name);
        self.note(|| format!("last error {name}"));
        Some(name)
    }

    /// The description quotes the last line of the output.
    pub(super) fn has_printed(&mut self, text: &str) -> Option<bool> {
        let name = self.name();
        // A background command has no statistics.
        if self.view.client(name).is_some() {
            self.stats()?;
        }
        let output =
            self.view.printed(name).or_else(|| self.missing(|| format!("{name} has not started")))?;

        let last_line = output.lines().next_back();
        self.note(|| {
            last_line.map_or("nothing was printed".to_owned(), |line| format!("printed \"{line}\""))
        });
        Some(output.contains(text))
    }

    pub(super) fn has_reacted(&mut self, reaction: Reaction) -> Option<bool> {
        let name = self.name();
        let runner = self.runner;
        let now = SimTime(self.now);
        let memo = &mut self.memo.reactions;
        let found = runner
            .client_addon()
            .and_then(|addon| addon.reaction(runner, self.view, name, reaction, now, memo));

        let (holds, text) = found.or_else(|| self.missing(|| format!("{name} has not started")))?;
        self.note(|| text);
        Some(holds)
    }

    pub(super) fn rate(&mut self, of: RateOf, over: Duration) -> Option<f64> {
        let field = self.field;
        let stats = self.stats()?;

        let (earliest, what) = match self.is_invariant {
            true => (stats.first_started_at.unwrap_or(self.now), "the client's start"),
            false => (self.runner.changed_at().0, "the last step that changed something"),
        };
        let passed = Duration(self.now.saturating_sub(earliest));
        if passed.0 < over.0 {
            return self.missing(|| format!("no {field} over {over} yet: {what} was {passed} ago"));
        }

        let rate = stats.rate(of, self.now, over.0).or_else(|| self.forgotten(over))?;
        self.note(|| format!("{field} {}/s over {over}", decimal(rate)));
        Some(rate)
    }

    /// Returns a quantile in milliseconds.
    ///
    /// A message that has already waited longer than the upper bound will exceed it, so it ranks above the
    /// acknowledged ones. A younger one may yet fall on either side, and does not count.
    pub(super) fn latency(
        &mut self,
        quantile: Quantile,
        over: Option<Duration>,
        bounds: Bounds,
    ) -> Option<f64> {
        let stats = self.stats()?;
        let now = self.now;
        let waiting = self.runner.observer.messages_of(self.name());
        // Below `not` or `never`, a lower bound is the limit.
        let limit = bounds.high.or(bounds.low.filter(|_| self.is_negated || self.is_invariant));
        let overdue: u64 = limit.map_or(0, |ms| {
            let due_before = SimTime(now.saturating_sub((ms * 1e6) as u64));
            waiting.clone().map(|messages| messages.count_waiting_before(due_before)).sum()
        });

        let acked = &mut self.memo.latencies[quantile as usize];
        if !acked.update(&stats.latencies, over.map(|over| now.saturating_sub(over.0))) {
            return self.forgotten(over.expect("the histogram has the whole run"));
        }
        let total = acked.total() + overdue;
        if total == 0 {
            return self.missing(|| "latency unknown, because there is no acknowledgement".to_owned());
        }

        let rank = ((total as f64 * quantile.fraction()).ceil() as u64).clamp(1, total);
        let ms = if rank <= acked.total() {
            f64::from(acked.at_rank(rank)) / 1e3
        } else {
            self.long_wait(
                quantile,
                (total - rank) as usize,
                limit.expect("only a limit makes messages overdue"),
            )
        };

        self.note(|| match overdue {
            0 => format!("latency {} {ms:.1} ms", quantile.key()),
            _ => format!(
                "latency {} {ms:.1} ms, with {overdue} still waiting beyond the bound",
                quantile.key()
            ),
        });
        Some(ms)
    }

    /// Returns the milliseconds for which the message after the `older` oldest has waited, which is more than `limit`.
    fn long_wait(&mut self, quantile: Quantile, older: usize, limit: f64) -> f64 {
        let is_costly = older > SHORT_BACKLOG && !self.is_describing();
        let (known_ms, known_at) = self.memo.long_waits[quantile as usize];
        let age_ms = self.now.saturating_sub(known_at) as f64 / 1e6;
        if is_costly && known_ms > limit && age_ms < LONG_WAIT_PRECISION * known_ms {
            return known_ms;
        }

        let waiting = self.runner.observer.messages_of(self.name());
        let mut times: Vec<u64> = waiting
            .flat_map(|messages| messages.waiting().map(|message| message.due.0).take(older + 1))
            .collect();
        let ms = (self.now - *times.select_nth_unstable(older).1) as f64 / 1e6;
        self.memo.long_waits[quantile as usize] = (ms, self.now);
        ms
    }

    /// A run keeps the windows that its file names. A step that is added later can ask for more.
    fn forgotten<T>(&mut self, over: Duration) -> Option<T> {
        self.missing(|| format!("the messages of the last {over} are no longer kept: use a shorter window"))
    }

    /// Returns the longest outage of a client or a group, in milliseconds.
    pub(super) fn longest_outage(&mut self, bounds: Bounds) -> Option<f64> {
        if self.memo.outage_owners.is_none() {
            self.memo.outage_owners = Some(self.outage_owners()?);
        }
        let (processes, group) = self.memo.outage_owners.as_ref()?;
        let observer = &self.runner.observer;
        let is_own = |process: &str| processes.iter().any(|name| name == process);

        // A program can join another group at any time.
        let ClientFacts { groups: joined, unseen_wait, .. } =
            if processes.is_empty() { ClientFacts::default() } else { observer.facts(self.name()) };
        let seconds = observer.outages.longest(SimTime(self.now), |process, its_group| {
            is_own(process) || group.iter().chain(&joined).any(|group| Some(group.as_str()) == its_group)
        });
        let ms = (seconds * 1e3).round();

        // A program's true outage lies between what was seen and what was possible, so no bound in between is decided.
        if let Some((possible_seconds, wait)) = unseen_wait {
            let possible_ms = (possible_seconds * 1e3).round();
            let may_exceed = bounds.high.is_some_and(|high| ms <= high && high < possible_ms);
            let may_reach = bounds.low.is_some_and(|low| ms < low && low <= possible_ms);
            if may_exceed || may_reach {
                return self
                    .missing(|| format!("longest outage unknown: requests show {seconds:.1} s, but {wait}"));
            }
        }

        self.note(|| format!("longest outage {seconds:.3}s"));
        Some(ms)
    }

    fn outage_owners(&mut self) -> Option<(Vec<String>, Option<String>)> {
        let scenario = &self.runner.scenario;
        let name = self.name();
        if matches!(self.condition.subject, Subject::Group(_)) {
            let group = scenario.cluster.qualify(name);
            let has_joined =
                |client: &Client| self.runner.observer.facts(&client.name).groups.contains(&group);
            if !scenario.programs().any(|(client, _)| has_joined(client)) {
                self.check_own_members()?;
            }
            return Some((Vec::new(), Some(group)));
        }

        self.stats()?;
        let is_named =
            |client: &&Client| client.name == name || client.processes().iter().any(|it| it == name);
        let client = scenario.clients.iter().find(is_named).expect("only a client has statistics");
        let group = match client.kind.declared() {
            ClientKind::Consumer { group, topics, .. } => group.as_ref().filter(|_| !topics.is_empty()),
            ClientKind::Transactional { group, .. } => Some(group),
            _ => None,
        };
        let processes = if client.name == name { client.processes() } else { vec![name.to_owned()] };
        let is_program = matches!(client.kind.declared(), ClientKind::Program(_));
        if is_program && !self.runner.observer.facts(name).has_traffic {
            return self
                .missing(|| format!("longest outage unknown: {name} has sent no Produce or Fetch request"));
        }
        Some((processes, group.map(|group| scenario.cluster.qualify(group))))
    }
}
