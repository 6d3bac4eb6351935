//! Chooses what to say about everything that waits.
//!
//! The film has a chain of causes for each wait. Its first link that a beginner can understand is the reason, and the
//! first fault further down is the root. No cause is found here.

use account::CauseKind;
use history::film::format::{FilmCause, FilmTimer, FilmWait};
use history::wait::{TimerKind, WaitKind};

use super::News;
use super::statement::{Statement, WaitReason, merged};
use crate::run::Run;
use crate::spans::Micros;

const OFFSETS_TOPIC: &str = "__consumer_offsets";
const UNCLEAN_ELECTIONS: &str = "unclean.leader.election.enable";
const SECOND: Micros = 1_000_000;

/// A reason, and the name that it is about.
type Named = (WaitReason, String);

struct Moment<'a> {
    run: &'a Run,
    at: Micros,
    waits: Vec<FilmWait>,
}

/// Returns the news of a moment, which has no changes.
pub(super) fn at(run: &Run, at: Micros) -> News {
    let waits = run.waits.iter().filter(|wait| wait.at == at).map(without_past_causes).collect();
    let moment = Moment { run, at, waits };

    let mut messages =
        Vec::from_iter(moment.of_kind(WaitKind::Message).flat_map(|wait| moment.explain(wait)));
    messages.extend(moment.unexplained_messages().map(|name| (WaitReason::Unknown, name)));
    messages.sort_by(|(_, one), (_, other)| one.cmp(other));
    let reason_count = merged(messages.clone()).len();

    // A partition's wait goes without saying if a message has the same reason. Consumers join the messages' sentences.
    let is_said = |wait: &&FilmWait| messages.iter().any(|(said, _)| *said == moment.reason(&wait.causes));
    let partitions = moment.of_kind(WaitKind::Partition).filter(|wait| !is_said(wait));
    let others = partitions.chain(moment.of_kind(WaitKind::Consumer)).flat_map(|wait| moment.explain(wait));
    let quorum = moment.of_kind(WaitKind::Quorum).filter_map(|wait| root(&wait.causes));
    let mut all = Vec::from_iter(messages.iter().cloned().chain(quorum).chain(others));

    let timers = moment.timers(&all);
    all.extend(moment.roots());
    all.extend(timers);

    let mut reasons = merged(all);
    let details = reasons.split_off(reason_count);
    News { changes: Vec::new(), summary: moment.summary(), reasons, details }
}

impl Moment<'_> {
    fn of_kind(&self, kind: WaitKind) -> impl Iterator<Item = &FilmWait> {
        self.waits.iter().filter(move |wait| wait.kind == kind)
    }

    fn names_of_kind(&self, kind: WaitKind) -> Vec<String> {
        self.of_kind(kind).flat_map(|wait| self.names(wait)).collect()
    }

    fn summary(&self) -> Option<Statement<WaitReason>> {
        /// Fewer partitions are named.
        const MANY: usize = 3;
        let partitions = self.names_of_kind(WaitKind::Partition);
        let existing = self.run.partitions.iter().filter(|it| !it.at(self.at).replicas.is_empty());
        let all = Vec::from_iter(existing.map(|partition| partition.name.clone()));
        if all.len() >= MANY && all.iter().all(|name| partitions.contains(name)) {
            return Some(Statement { what: WaitReason::AllPartitions, names: all });
        }

        let lists =
            [self.names_of_kind(WaitKind::Message), partitions, self.names_of_kind(WaitKind::Consumer)];
        let mut names = lists.into_iter().find(|names| !names.is_empty())?;
        names.sort();
        names.dedup();
        Some(Statement { what: WaitReason::Summary, names })
    }

    /// Returns the names of what waits. Without letters, a producer stands for its messages.
    fn names(&self, wait: &FilmWait) -> Vec<String> {
        let process = wait.process.clone().unwrap_or_default();
        let partition = wait.partition.and_then(|index| self.run.partitions.get(index as usize));
        let partition = partition.map(|partition| partition.name.clone());

        let is_away = |cause: &FilmCause| {
            use CauseKind::*;
            cause.actor == wait.process
                && matches!(kind_of(cause), MemberSession | Down | Paused | NotStarted)
        };
        match (wait.kind, &self.run.letters) {
            // If a consumer itself is away, then it is its partition that waits for it.
            (WaitKind::Consumer, _) if wait.causes.iter().any(is_away) => Vec::from_iter(partition),
            (WaitKind::Partition, _) => vec![partition.unwrap_or_else(|| OFFSETS_TOPIC.to_owned())],
            (WaitKind::Message, Some(letters)) => {
                let producer = self.run.processes.iter().position(|it| it.name == process);
                let name = |number: &u64| {
                    let letter = producer.and_then(|producer| letters.message((producer, *number as i64)));
                    letter.map_or(&process, |letter| &letter.name).clone()
                };
                if wait.numbers.is_empty() { vec![process] } else { wait.numbers.iter().map(name).collect() }
            }
            _ => vec![process],
        }
    }

    /// Returns the names of the messages that have no result, although the film has no wait for them.
    fn unexplained_messages(&self) -> impl Iterator<Item = String> {
        let explained = self.names_of_kind(WaitKind::Message);
        let messages = self.run.topics.iter().flat_map(|topic| &topic.messages);
        let waiting = messages.filter(|it| it.made <= self.at && it.settled.is_none_or(|at| at > self.at));
        let names = waiting.map(|message| {
            let letter =
                self.run.letters.as_ref().and_then(|it| it.message((message.producer, message.number)));
            letter.map_or(&self.run.processes[message.producer].name, |letter| &letter.name)
        });
        names.filter(move |name| !explained.contains(name)).cloned()
    }

    fn explain(&self, wait: &FilmWait) -> Vec<Named> {
        let reason = match self.reason(&wait.causes) {
            // Too small an ISR stops the high watermark whatever `acks` is, which a student would not expect.
            WaitReason::BelowMinIsr { has, needs } if wait.kind == WaitKind::Partition => {
                WaitReason::WatermarkBelowMinIsr { has, needs }
            }
            other => other,
        };
        let mut named = Vec::from_iter(self.names(wait).into_iter().map(|name| (reason.clone(), name)));

        // A group's coordinator is the leader of a partition, which has a wait of its own.
        let coordinator = wait.causes.iter().position(|cause| kind_of(cause) == CauseKind::NoCoordinator);
        let inner = coordinator.map(|index| self.reason(&wait.causes[index + 1..]));
        named.extend(inner.filter(|it| *it != WaitReason::Unknown).map(|it| (it, OFFSETS_TOPIC.to_owned())));
        named
    }

    fn reason(&self, causes: &[FilmCause]) -> WaitReason {
        causes.iter().find_map(|cause| self.reason_of(cause)).unwrap_or(WaitReason::Unknown)
    }

    /// Returns `None` if there are no words for the cause, or if it lacks a value that they need.
    fn reason_of(&self, cause: &FilmCause) -> Option<WaitReason> {
        use CauseKind as Kind;
        use WaitReason::*;
        let actor = || cause.actor.clone();
        let seconds = cause.deadline.and_then(|deadline| self.seconds_until(deadline));
        let is_unclean =
            cause.setting.as_deref() == Some(UNCLEAN_ELECTIONS) && cause.value.as_deref() == Some("true");

        Some(match (kind_of(cause), seconds) {
            (Kind::LeaderSession, Some(seconds)) => LeaderSession { process: actor()?, seconds },
            (Kind::LeaderSession, None) => NewLeader { process: actor()? },
            (Kind::LeaderNotReplaced, _) => LeaderNotReplaced { process: actor()? },
            (Kind::NoLeader, _) if is_unclean => AnyLeader,
            (Kind::NoLeader, _) if cause.nodes.is_empty() => NoCompleteReplica,
            (Kind::NoLeader, _) => NoLeader { nodes: cause.nodes.clone() },
            (Kind::OnlyReplica, _) => OnlyReplica { nodes: nodes_of(cause)? },
            (Kind::StaleLeader | Kind::StaleMetadata, _) => StaleMetadata { process: actor()? },

            (Kind::BelowMinIsr, _) => BelowMinIsr { has: cause.count?, needs: cause.needs? },
            (Kind::FollowerSession | Kind::FollowerLag, Some(seconds)) => {
                FollowerTimer { process: actor()?, seconds }
            }
            (Kind::FollowerSession | Kind::FollowerLag, None) => Follower { process: actor()? },
            (Kind::SlowReplication | Kind::SlowLink, _) => SlowLink,
            (Kind::IsrChange, _) => IsrChange { process: actor()? },

            (Kind::NoResponse, Some(seconds)) => ResponseTimer { seconds },
            (Kind::NoResponse, None) => Response,
            (Kind::NoConnection, _) => NoConnection,
            (Kind::NoBroker | Kind::NoBootstrap, _) => NoBroker,
            (Kind::NoMetadata | Kind::StaleClient, _) => StaleClient { process: actor()? },
            (Kind::NoProducerId, _) => NoProducerId { process: actor()? },
            (Kind::Backoff | Kind::Retrying, _) => Retry,
            (Kind::Intercepted, _) => Intercepted,

            (Kind::NoCoordinator | Kind::CoordinatorUnknown | Kind::NoOffsets, _) => NoCoordinator,
            (Kind::MemberSession, Some(seconds)) => MemberTimer { process: actor()?, seconds },
            (Kind::MemberSession, None) => Member { process: actor()? },
            (Kind::Rebalance | Kind::RebalanceHeartbeat | Kind::InitialRebalanceDelay, _) => Rebalance,
            (Kind::MemberBusy, _) => Rebalance,
            (Kind::Processing, _) => Processing,
            (Kind::OpenTransaction, _) => OpenTransaction,
            (Kind::Paused | Kind::Down | Kind::NotStarted, _) => Process { process: actor()? },
            _ => return None,
        })
    }

    /// The picture shows that a process is down, so the words add it only if they have not named the process yet.
    fn roots(&self) -> impl Iterator<Item = Named> {
        let firsts = self.waits.iter().filter_map(|wait| wait.causes.first());
        let named = Vec::from_iter(firsts.flat_map(|cause| cause.actor.iter().chain(&cause.nodes)));
        let roots = self.waits.iter().filter_map(|wait| root(wait.causes.get(1..)?));
        roots.filter(move |(root, name)| *root != WaitReason::RootDown || !named.contains(&name))
    }

    /// Says what the next timer of each process will do, which matters also while nothing waits.
    fn timers(&self, said: &[Named]) -> Vec<Named> {
        let mut covered = Vec::from_iter(said.iter().filter_map(|(reason, _)| match reason {
            WaitReason::LeaderSession { process, .. }
            | WaitReason::FollowerTimer { process, .. }
            | WaitReason::MemberTimer { process, .. } => Some(process),
            _ => None,
        }));
        let runs = |timer: &&FilmTimer| timer.since <= self.at && timer.until.is_none_or(|end| self.at < end);
        let mut running = Vec::from_iter(self.run.timers.iter().filter(runs));
        running.sort_by_key(|timer| timer.deadline);

        let mut timers = Vec::new();
        for timer in running {
            if covered.contains(&&timer.process) {
                continue;
            }
            covered.push(&timer.process);
            let reason = match (timer.kind, self.seconds_until(timer.deadline)) {
                (TimerKind::BrokerSession, Some(seconds)) => WaitReason::TimerBrokerSession { seconds },
                (TimerKind::ReplicaLag, Some(seconds)) => WaitReason::TimerReplicaLag { seconds },
                (TimerKind::GroupSession, Some(seconds)) => WaitReason::TimerGroupSession { seconds },
                _ => continue,
            };
            timers.push((reason, timer.process.clone()));
        }
        timers
    }

    /// Rounds up. Returns `None` if the deadline has passed.
    fn seconds_until(&self, deadline: Micros) -> Option<i64> {
        (deadline > self.at).then(|| (deadline.saturating_sub(self.at) - 1) / SECOND + 1)
    }
}

/// Ends a chain at a process that has failed, which is simply down now. The further links are why it failed back then:
///
/// 1. broker-1 halts, because a cut keeps it from registering.
/// 2. The cut is healed, and the partition still waits for broker-1.
fn without_past_causes(wait: &FilmWait) -> FilmWait {
    let mut wait = wait.clone();
    let has_failed = |cause: &FilmCause| matches!(kind_of(cause), CauseKind::Halted | CauseKind::Crashed);
    if let Some(index) = wait.causes.iter().position(has_failed) {
        wait.causes.truncate(index + 1);
        wait.causes[index].kind = CauseKind::Down.name().to_owned();
    }
    wait
}

/// Returns the first fault in a chain, with the process that has it.
fn root(causes: &[FilmCause]) -> Option<Named> {
    use WaitReason::*;
    causes.iter().find_map(|cause| {
        let root = match kind_of(cause) {
            CauseKind::NoQuorum if cause.needs? == 1 => RootNoController,
            CauseKind::NoQuorum => RootNoQuorum { has: cause.count?, needs: cause.needs? },
            CauseKind::QuorumElection => RootElection,
            CauseKind::StaleLeader => {
                cause.actor.clone().map_or(RootStaleBroker, |process| RootStaleLeader { process })
            }
            CauseKind::OldSession => RootOldSession,
            CauseKind::HalfOpen => RootHalfOpen,
            CauseKind::Cut => RootCut { nodes: nodes_of(cause)? },
            CauseKind::Intercepted => RootHeld,
            CauseKind::SlowLink => RootSlow,
            CauseKind::Starting => RootStarting,
            CauseKind::Paused => RootPaused,
            CauseKind::Down => RootDown,
            _ => return None,
        };
        Some((root, cause.actor.clone().unwrap_or_default()))
    })
}

/// A kind that a later build has added is unknown.
fn kind_of(cause: &FilmCause) -> CauseKind {
    cause.kind.parse().unwrap_or_default()
}

fn nodes_of(cause: &FilmCause) -> Option<Vec<String>> {
    (!cause.nodes.is_empty()).then(|| cause.nodes.clone())
}
