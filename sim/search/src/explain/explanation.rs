//! Explains a finding through the life of its record: the append, the copies, the acknowledgement and the removal. The
//! faults and the election between them come from the run's history. A finding without a record gets only its table.

use account::{KeyEventRow, condense};
use checkers::evidence::terms::Acknowledgement;
use checkers::{Checker, Detail, Subject, Violation};
use history::run::Fault;
use sim::observer::recording::{Fact, FactKind, MAX_FACTS, Recording};
use wire::TopicPartition;
use wire::sorted::SortedSet;
use world::SimTime;

const MAX_SENTENCES: usize = 5;
const MAX_ROWS: usize = 14;

/// The inputs for explaining one finding.
pub struct Context<'a> {
    pub violation: &'a Violation,
    pub found_at: SimTime,
    /// The time that reports call 0.0 s.
    pub origin: SimTime,
    /// The `acks` setting of the topic's producers, such as `acks=1`; empty if they differ.
    pub acks: String,
    pub recording: &'a Recording,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Explanation {
    /// One or two sentences.
    pub summary: String,
    pub lost_at_seconds: Option<f64>,
    /// At most five sentences.
    pub text: String,
    /// In chronological order.
    pub rows: Vec<KeyEventRow>,
}

pub fn build(context: &Context<'_>) -> Explanation {
    let Context { violation, recording, .. } = context;
    let facts = &recording.facts[..recording.facts.partition_point(|fact| fact.at <= context.found_at)];
    let Some(life) = Life::find(context, facts) else {
        let node = if let Subject::Node(id) | Subject::Controller(id) = violation.subject {
            recording.history.node(recording.cluster, id)
        } else {
            None
        };
        let procs = SortedSet::from_iter(facts.iter().map(|fact| fact.proc).chain(node));
        let faults =
            recording.history.faults_among(&Vec::from_iter(procs), &(SimTime::ZERO..=context.found_at));
        let shown = facts.iter().filter(|it| it.at >= context.origin || violation.subject == Subject::Quorum);
        let sequel = match violation.checker {
            // With `acks=0`, no broker may ever have appended the message.
            Checker::LostWrite => context.describe(&faults),
            Checker::SingleOwnerPerGeneration => last_owners(context, facts),
            _ => None,
        };
        let text = sequel.map_or_else(|| violation.text.clone(), |it| format!("{} {it}", violation.text));
        let rows = context.rows(shown.collect(), faults, 0);
        return Explanation { summary: violation.text.clone(), lost_at_seconds: None, text, rows };
    };
    // The record's life is more informative than the checker's statement that it is missing.
    let own =
        if violation.checker == Checker::LostWrite && life.ack.is_some() { "" } else { &violation.text };
    let mut sentences: Vec<String> = own.split_inclusive(". ").map(|it| it.trim().to_owned()).collect();
    let (faults, election) = life.circumstances(context).unwrap_or_default();
    let summary = life.summarize_loss(context, election.as_ref()).unwrap_or_else(|| violation.text.clone());
    let gone = election.as_ref().map(|it| it.at).or(life.removals.last().map(|it| it.at));
    let lost_at_seconds =
        gone.filter(|_| violation.checker == Checker::LostWrite).map(|at| context.seconds(at));
    let retry =
        life.retried.map(|it| format!("{} {} at {}.", context.name(it), it.text, context.time(it.at)));
    let told = [
        life.describe_append(context),
        retry,
        life.describe_ack(context),
        context.describe(&faults),
        election.map(|election| election.sentence),
        life.describe_removal(context),
    ];
    sentences.extend(told.into_iter().flatten().take(MAX_SENTENCES.saturating_sub(sentences.len())));
    let single = [Some(life.written), life.passed, life.ack, life.read, life.retried, life.overwrite];
    let mut shown =
        [single.into_iter().flatten().collect(), life.copies, life.removals, life.changes].concat();
    shown.retain(|fact| fact.at <= context.found_at);
    shown.sort_by_key(|fact| fact.at);
    Explanation {
        summary,
        lost_at_seconds,
        text: sentences.join(" "),
        rows: context.rows(shown, faults, MAX_ROWS / 2),
    }
}

/// Returns a further sentence for a partition with two owners: who took it last, and when.
fn last_owners(context: &Context<'_>, facts: &[Fact]) -> Option<String> {
    let mut owners = facts.iter().rev().filter(|fact| fact.kind == FactKind::Owned);
    let last = owners.next()?;
    let previous = owners.find(|fact| fact.proc != last.proc)?;
    let [previous, last] =
        [previous, last].map(|it| format!("{} at {}", context.name(it), context.time(it.at)));
    Some(format!("It was assigned to {previous}, and to {last}."))
}

/// The election of a leader that lacked a record.
struct Election {
    at: SimTime,
    broker: i32,
    is_unclean: bool,
    sentence: String,
}

/// The decisive facts about a record.
struct Life<'a> {
    /// The leader's append, in this epoch.
    written: &'a Fact,
    epoch: i32,
    copies: Vec<&'a Fact>,
    ack: Option<&'a Fact>,
    /// A retry of its batch, if that matters to the checker.
    retried: Option<&'a Fact>,
    passed: Option<&'a Fact>,
    read: Option<&'a Fact>,
    removals: Vec<&'a Fact>,
    /// The append of another record at the same offset.
    overwrite: Option<&'a Fact>,
    /// Later changes of the partition.
    changes: Vec<&'a Fact>,
}

impl<'a> Life<'a> {
    fn find(
        Context { violation, recording, found_at, .. }: &Context<'a>,
        facts: &'a [Fact],
    ) -> Option<Life<'a>> {
        use Checker::*;
        // Their offsets are positions of a group or a mirror.
        if matches!(
            violation.checker,
            CommittedOffsetMonotonic
                | ExactlyOnce
                | MirrorSkip
                | MirrorReorder
                | MirrorDuplicate
                | MirrorOffsetTooHigh
        ) {
            return None;
        }
        // Several records can have been acknowledged at one offset.
        let number = match violation.detail {
            Detail::Order { message, .. } | Detail::Message(message) => Some(u64::from(message.number)),
            _ => None,
        };
        let acks = facts
            .iter()
            .filter_map(|it| if let FactKind::Acked(number) = it.kind { Some((it, number)) } else { None });
        let (ack, number) = acks.min_by_key(|(_, acked)| Some(*acked) != number).unzip();
        let is_write = |it: &Fact| matches!(it.kind, FactKind::Appended { as_leader: true, .. });
        let first = facts.iter().rposition(|it| is_write(it) && ack.is_none_or(|ack| it.at <= ack.at))?;
        let written @ Fact { kind: FactKind::Appended { batch: own, .. }, .. } = &facts[first] else {
            return None;
        };
        let is_retry = |it: &&Fact| matches!((&it.kind, ack.zip(number)), (FactKind::Retried(all), Some((ack, number))) if it.proc == ack.proc && all.contains(&number));
        let retried =
            facts.iter().find(is_retry).filter(|_| matches!(violation.checker, Duplicate | NonmonotonicSend));
        let (copies, passed, read, removals, overwrite, changes) = Default::default();
        let mut life =
            Life { written, epoch: own.0, copies, ack, retried, passed, read, removals, overwrite, changes };
        let mut holders = vec![written.proc];
        // A record can be copied and committed after the finding, and must not be said to lack that.
        for fact in &recording.facts[first + 1..] {
            match &fact.kind {
                FactKind::Appended { batch, .. } if batch == own => {
                    holders.push(fact.proc);
                    life.copies.push(fact);
                }
                FactKind::Appended { as_leader: true, .. } => _ = life.overwrite.get_or_insert(fact),
                FactKind::HighWatermarkPassed if holders.contains(&fact.proc) => {
                    _ = life.passed.get_or_insert(fact)
                }
                FactKind::Read if life.overwrite.is_none() => _ = life.read.get_or_insert(fact),
                FactKind::Lacking { .. } if holders.contains(&fact.proc) => {
                    holders.retain(|holder| *holder != fact.proc);
                    life.removals.extend((fact.at <= *found_at).then_some(fact));
                }
                FactKind::Isr(_) | FactKind::Log if retried.is_none() => life.changes.push(fact),
                _ => {}
            }
        }
        Some(life)
    }

    /// Returns the faults that the brokers concerned had until the record was gone, and the election of the leader that
    /// lacked it.
    fn circumstances(&self, context: &Context<'_>) -> Option<(Vec<Fault>, Option<Election>)> {
        let (Recording { history, cluster, .. }, at) = (context.recording, self.written.at);
        let Subject::Partition(topic, number) = &context.violation.subject else { return None };
        let partition = TopicPartition::new(&**topic, *number);
        let leaders = history.leaders(*cluster, &partition, at).filter(|_| self.retried.is_none())?;
        let broker = leaders.terms.iter().find(|term| term.epoch == self.epoch)?.broker;
        let record = Acknowledgement { partition, offset: context.violation.offset?, broker, at };
        let successor = leaders.leader_without(&record).filter(|term| term.at <= context.found_at);
        let is_lost = matches!(
            context.violation.checker,
            Checker::LostWrite | Checker::Unseen | Checker::NoCommittedRecordLost
        );
        let removed = successor.map(|term| term.at).or(self.removals.last().map(|it| it.at));
        let gone = removed.or(is_lost.then_some(context.found_at))?;

        let next = successor.into_iter().flat_map(|term| leaders.nodes_of(term));
        let next = next.filter_map(|id| history.node(*cluster, id));
        let holders = self.copies.iter().chain([&self.written]).map(|it| it.proc);
        let procs = Vec::from_iter(SortedSet::from_iter(holders.chain(next)));
        // A deposed leader can write a record after the election.
        let faults = history.faults_among(&procs, &(at.min(gone)..=at.max(gone)));

        let election = successor.map(|term| Election {
            at: term.at,
            broker: term.broker,
            is_unclean: leaders.is_unclean(term),
            sentence: leaders.describe(term, context.origin),
        });
        Some((faults, election))
    }

    /// Returns the name of the message, if it was acknowledged.
    fn name(&self, context: &Context<'_>) -> Option<String> {
        let ack @ Fact { kind: FactKind::Acked(number), .. } = self.ack? else { return None };
        let own_name = context.recording.names.get(&(ack.proc, *number));
        Some(own_name.map_or_else(|| format!("{}-{number}", context.name(ack)), ToString::to_string))
    }

    /// Returns the followers that had copied the record when it was acknowledged, or else at any time.
    fn followers<'c>(&self, context: &'c Context<'_>) -> SortedSet<&'c str> {
        let copies = self.copies.iter().filter(|it| self.ack.is_none_or(|ack| it.at <= ack.at));
        copies.map(|it| context.name(it)).collect()
    }

    /// Says who had a lost message when it was acknowledged, and how it went.
    fn summarize_loss(&self, context: &Context<'_>, election: Option<&Election>) -> Option<String> {
        let message = self.name(context).filter(|_| context.violation.checker == Checker::LostWrite)?;
        let followers = self.followers(context);
        let copies = match followers.is_empty() {
            true => "while it had the only copy".to_owned(),
            false => format!("after {} had copied it", condense::list(followers.iter(), " and ")),
        };

        let end = match election {
            Some(Election { broker, is_unclean: true, .. }) => {
                format!("broker-{broker} was elected from outside the ISR, without it.")
            }
            Some(Election { broker, .. }) => format!("broker-{broker} was elected without it."),
            None => self.describe_removal(context)?,
        };
        Some(format!("{} acknowledged {message} {copies}. Then {end}", context.name(self.written)))
    }

    fn describe_append(&self, context: &Context<'_>) -> Option<String> {
        let record = self.name(context).unwrap_or_else(|| "A record".to_owned());
        let copies = self.followers(context);
        let copied = match (copies.is_empty(), self.ack) {
            (true, Some(_)) => "nobody had copied it when it was acknowledged".to_owned(),
            (true, None) => "nobody copied it".to_owned(),
            (false, _) => format!("{} copied it", condense::list(copies.iter(), " and ")),
        };
        let (leader, epoch, at) = (context.name(self.written), self.epoch, context.time(self.written.at));
        let (offset, subject) = (context.violation.offset?, &context.violation.subject);
        Some(format!(
            "{record} was appended by {leader} as the leader of epoch {epoch} at {at}, at offset {offset} of {subject}; {copied}."
        ))
    }

    fn describe_ack(&self, context: &Context<'_>) -> Option<String> {
        let at = self.ack?.at;
        let mut text = format!("It was acknowledged at {}", context.time(at));
        text.extend((!context.acks.is_empty()).then(|| format!(" ({})", context.acks)));
        text.extend(context.recording.facts.iter().rev().find_map(|fact| match &fact.kind {
            FactKind::Isr(isr) if fact.at <= at => Some(format!(", while the ISR was {isr}")),
            _ => None,
        }));
        text += &match self.passed {
            Some(passed) if passed.at <= at => "; the high watermark had passed it".to_owned(),
            Some(passed) => format!("; the high watermark passed it at {}", context.time(passed.at)),
            None if context.recording.facts.len() == MAX_FACTS => String::new(),
            // The next leader's high watermark may well pass the offset, with another record at it.
            None => "; it was not committed".to_owned(),
        };
        text.extend(self.read.map(|it| format!("; {} read it at {}", context.name(it), context.time(it.at))));
        Some(text + ".")
    }

    fn describe_removal(&self, context: &Context<'_>) -> Option<String> {
        let describe = |fact: &&Fact| {
            let (name, at) = (context.name(fact), context.time(fact.at));
            match fact.kind {
                FactKind::Lacking { from: Some(from), end } => {
                    format!("{name} truncated its log from {from} to {end} at {at}")
                }
                FactKind::Lacking { end, .. } => {
                    format!("{name} found its log ending at {end} when it started at {at}")
                }
                _ => format!("{name} wrote another record to that offset at {at}"),
            }
        };
        let parts: Vec<String> = self.removals.iter().take(2).chain(&self.overwrite).map(describe).collect();
        (!parts.is_empty()).then(|| parts.join(", and ") + ".")
    }
}

impl Context<'_> {
    fn name(&self, fact: &Fact) -> &str {
        self.recording.history.name(fact.proc)
    }

    fn seconds(&self, at: SimTime) -> f64 {
        (at.0 as f64 - self.origin.0 as f64) / 1e9
    }

    fn time(&self, at: SimTime) -> String {
        format!("{:.3} s", self.seconds(at))
    }

    fn describe(&self, faults: &[Fault]) -> Option<String> {
        let describe = |together: &[Fault]| {
            let texts = together.iter().map(|it| self.recording.history.describe(it));
            format!("at {} {}", self.time(together[0].from), condense::list(texts, " and "))
        };
        let parts: Vec<String> = faults.chunk_by(|one, next| one.from == next.from).map(describe).collect();
        Some(format!("At{}.", condense::list(parts.iter(), ", and ").strip_prefix("at")?))
    }

    /// Builds the table. A long one keeps its first `head` rows, and its last ones.
    fn rows(&self, facts: Vec<&Fact>, faults: Vec<Fault>, head: usize) -> Vec<KeyEventRow> {
        let history = &self.recording.history;
        let row = |at, actor: &str, event, offsets| KeyEventRow {
            at_seconds: self.seconds(at),
            actor: actor.to_owned(),
            event,
            offsets,
        };
        let faults = faults.iter().map(|fault| {
            let step = history.step_of(fault).and_then(|cause| Some((cause.step?.label, cause.text)));
            let (actor, text) =
                step.unwrap_or_else(|| (history.name(fault.proc).to_owned(), history.describe(fault)));
            row(fault.from, &actor, text, String::new())
        });
        let facts = facts.iter().map(|it| row(it.at, self.name(it), it.text.clone(), it.offsets.clone()));
        let mut rows: Vec<KeyEventRow> = faults.chain(facts).collect();
        rows.sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
        rows.dedup();
        if rows.len() > MAX_ROWS {
            rows.drain(head..rows.len() - (MAX_ROWS - head));
        }
        let offset = self.violation.offset.map_or(String::new(), |offset| offset.to_string());
        let event = match self.violation.checker {
            Checker::Invariant => "finds the invariant broken".to_owned(),
            checker => format!("finds {checker}"),
        };
        rows.push(row(self.found_at, account::CHECKER, event, offset));
        rows
    }
}
