//! The headline of a picture: one sentence on the state at a given time and one on its cause, worded as on
//! the page.

use broker_core::event::{ChangeReason, PartitionState};
use reports::Verdict;
use sim::world::SimTime;

use super::choice::{Finding, Kind, Subject};
use super::group::{Group, HIGH_LAG};
use super::logs::compare;
use super::run::{Commit, Liveness, Partition, Run};
use super::spans::{self, Micros};
use super::waits::LONG_QUEUE;
use super::words::{count, duration, is_or_are, list};

/// The text above a picture.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Headline {
    /// The part of the headline that describes normal state.
    pub normal: String,
    /// The part that describes a problem.
    pub alarm: String,
    pub detail: String,
}

pub fn headline(run: &Run<'_>, subject: Subject<'_>, at: Micros) -> Headline {
    let headline = match subject {
        Subject::Partition(partition, kind) => state(run, partition, kind, at),
        Subject::Group(group) => group_finding(run, group, at).unwrap_or_else(|| readers(group, at)),
    };
    if run.report.verdict == Verdict::Pass || at < run.end {
        return headline;
    }
    let failure = sim::sweep::summary::failure_reason(run.report);
    Headline { detail: format!("The run failed: {}", failure.lines().next().unwrap_or_default()), ..headline }
}

fn state(run: &Run<'_>, partition: &Partition, kind: Kind, at: Micros) -> Headline {
    let lost = run.lost_at(partition, at) as i64;
    let (normal, alarm) = isr(run, partition, at);
    let detail = reason(run, partition, at) + &message_share(run, partition, at);
    if lost > 0 {
        let (messages, are) = if lost == 1 { ("message", "is") } else { ("messages", "are") };
        let alarm = format!("{} acknowledged {messages} {are} gone.", count(lost));
        return Headline { normal: if kind == Kind::Logs { String::new() } else { normal }, alarm, detail };
    }
    let found = run.findings(partition).into_iter().rfind(|found| found.at <= at);
    if let Some(alarm) = divergent_records(run, partition, at)
        .or_else(|| last_truncation(run, partition, at))
        .filter(|_| kind == Kind::Logs)
    {
        return Headline { normal: String::new(), alarm, detail };
    }
    match found.filter(|_| alarm.is_empty()) {
        Some(found) => finding(&found),
        None if alarm.is_empty() => Headline { normal, alarm: queue(run, partition, at), detail },
        None => Headline { normal, alarm, detail },
    }
}

/// Headline for a violation: the start of its explanation. The rest is in the report.
fn finding(found: &Finding<'_>) -> Headline {
    let mut sentences = found.explanation.split_inclusive(". ");
    let mut detail = sentences.next().unwrap_or_default().to_owned();
    detail.extend(sentences.next().filter(|second| detail.len() + second.len() <= 200));
    Headline {
        normal: String::new(),
        alarm: format!("A checker finds {}.", found.name),
        detail: detail.trim_end().to_owned(),
    }
}

/// Returns a headline for a violation in a group, until the next change of assignment.
fn group_finding(run: &Run<'_>, group: &Group, at: Micros) -> Option<Headline> {
    let found = run.group_findings(group).into_iter().rfind(|found| found.at <= at)?;
    let mut turns = group.rows.iter().flat_map(|row| &row.owners).map(|span| span.from);
    (!turns.any(|turn| found.at < turn && turn <= at)).then(|| finding(&found))
}

/// Describes the partition's share of the topic's messages, if its state never changes.
fn message_share(run: &Run<'_>, partition: &Partition, at: Micros) -> String {
    let siblings = || run.partitions.iter().filter(|other| other.topic == partition.topic);
    if partition.history.len() > 1 {
        return String::new();
    }
    if siblings().count() < 2 {
        return follower_readers(run, partition, at);
    }
    let sent = |of: &Partition| {
        run.messages(of).filter(|message| run.micros(SimTime(message.created)) <= at).count() as i64
    };
    let (own, all) = (sent(partition), siblings().map(sent).sum::<i64>());
    if own == 0 {
        return String::new();
    }
    let own = if own == all { "all".to_owned() } else { format!("{} of", count(own)) };
    format!(" {} got {own} {} messages.", partition.name, count(all))
}

/// Describes the consumers that fetch from a follower, as those in another rack than the leader do.
fn follower_readers(run: &Run<'_>, partition: &Partition, at: Micros) -> String {
    let leader = spans::at(&partition.history, at).value.leader;
    let mut found = String::new();
    for client in run.scenario.clients.iter().flat_map(|client| client.processes()) {
        let Some(proc) = run.film.processes.iter().position(|name| **name == client) else { continue };
        let mut reads = run.film.reads.0.iter().filter(|[_, reader, ..]| *reader == proc as i64).peekable();
        let started = reads.peek().is_some_and(|[when, ..]| run.micros(SimTime(*when as u64)) <= at);
        // Fetch traffic to a consumer of several partitions cannot be attributed to one of them.
        if !started || reads.any(|[_, _, of, ..]| *of != i64::from(partition.index)) {
            continue;
        }
        if let Some(source) = run.fetch_source(proc as u32).filter(|source| *source != leader) {
            found.push_str(&format!(" {client} reads from {}, a follower.", run.name(source)));
        }
    }
    found
}

/// Describes a long queue of messages that are awaiting a response.
fn queue(run: &Run<'_>, partition: &Partition, at: Micros) -> String {
    let waiting: i64 = run.writers(partition).iter().map(|writer| writer.curve.at(at)).sum();
    if waiting > LONG_QUEUE { format!("{} messages wait.", count(waiting)) } else { String::new() }
}

/// Describes records that a replica has but the leader lacks, which will be truncated.
fn divergent_records(run: &Run<'_>, partition: &Partition, at: Micros) -> Option<String> {
    let leader = spans::at(&partition.history, at).value.leader;
    let (leaders, _) = (leader >= 0).then(|| run.log(partition, leader).at(at))?;
    partition.brokers.iter().find_map(|id| {
        let (pieces, _) = run.log(partition, *id).at(at);
        let different = pieces.iter().flat_map(|piece| compare(*piece, &leaders).1);
        let number: i64 = different.map(|piece| piece.next - piece.first).sum();
        (number > 0)
            .then(|| format!("{} has {} that the leader does not have.", run.name(*id), records(number)))
    })
}

fn records(number: i64) -> String {
    if number == 1 { "1 record".to_owned() } else { format!("{} records", count(number)) }
}

/// Describes the most recent truncation.
fn last_truncation(run: &Run<'_>, partition: &Partition, at: Micros) -> Option<String> {
    let cuts =
        partition.brokers.iter().filter_map(|id| Some((run.log(partition, *id).truncation_before(at)?, *id)));
    let ((_, number), broker) = cuts.max_by_key(|((at, _), _)| *at)?;
    Some(format!("{} cuts {} off its log.", run.name(broker), records(number)))
}

fn isr(run: &Run<'_>, partition: &Partition, at: Micros) -> (String, String) {
    let PartitionState { isr, replicas, leader, .. } = &spans::at(&partition.history, at).value;
    let down: Vec<i32> =
        isr.iter().copied().filter(|id| run.liveness_at(*id, at).value != Liveness::Running).collect();
    let mut missing: Vec<i32> = replicas.iter().copied().filter(|id| !isr.contains(id)).collect();
    missing.sort_unstable();
    let was_in =
        |id: &i32| partition.history.iter().any(|span| span.from <= at && span.value.isr.contains(id));
    let (out, new): (Vec<i32>, Vec<i32>) = missing.into_iter().partition(was_in);
    let mut alarms = Vec::new();
    if let Some(first) = down.first() {
        alarms.push(format!(
            "But {} {} {}.",
            list(&down),
            is_or_are(&down),
            run.liveness_at(*first, at).value.label()
        ));
    }
    if *leader < 0 {
        alarms.push("Nobody leads.".to_owned());
    } else if !out.is_empty() {
        alarms.push(format!("{} {} out.", list(&out), is_or_are(&out)));
    }
    if !new.is_empty() {
        alarms.push(format!("{} {} catching up.", list(&new), is_or_are(&new)));
    }
    let normal =
        if isr.is_empty() { "Nobody is in sync.".to_owned() } else { format!("In sync: {}.", list(isr)) };
    (normal, alarms.join(" "))
}

/// Explains the state: the controller's last change, or a failure that it has not detected yet.
fn reason(run: &Run<'_>, partition: &Partition, at: Micros) -> String {
    for id in &spans::at(&partition.history, at).value.isr {
        let life = run.liveness_at(*id, at);
        if life.value != Liveness::Running {
            let known = "The controller has not noticed yet";
            return match at - life.from {
                ..1_000_000 => format!("{known}."),
                silent => format!(
                    "{known}: it has missed the heartbeats of {} for {}.",
                    run.name(*id),
                    duration(silent)
                ),
            };
        }
    }
    let Some(last) = partition.commits.iter().rfind(|commit| commit.at <= at) else {
        return ALL_IN_SYNC.to_owned();
    };
    // The controller may commit several changes at the same time; they are described as one.
    let first = partition.commits.iter().find(|commit| commit.at == last.at);
    sentence(run, &Commit { before: first.and_then(|first| first.before.clone()), ..last.clone() })
}

const ALL_IN_SYNC: &str = "All replicas have what the leader has.";

/// Explains why the controller changed a partition.
fn sentence(run: &Run<'_>, Commit { before, after, reason, .. }: &Commit) -> String {
    let Some(before) = before else { return ALL_IN_SYNC.to_owned() };
    let names = |ids: &[i32], without: &[i32]| {
        let ids = ids.iter().filter(|id| !without.contains(id));
        list(&ids.map(|id| run.name(*id)).collect::<Vec<_>>())
    };
    let (removed, added) = (names(&before.isr, &after.isr), names(&after.isr, &before.isr));
    let leader = (after.leader != before.leader && after.leader >= 0).then(|| run.name(after.leader));
    let then = match &leader {
        Some(leader) => format!(", and {leader} leads"),
        None if after.leader < 0 => ", and nobody may take over".to_owned(),
        None => String::new(),
    };
    let or = |name: &str, other: &str| if name.is_empty() { other.to_owned() } else { name.to_owned() };
    match reason {
        ChangeReason::BrokerFenced => {
            format!("No heartbeat came: the controller fences {}{then}.", or(&removed, "a broker"))
        }
        ChangeReason::BrokerUnfenced => format!("The controller hears from a broker again{then}."),
        ChangeReason::ControlledShutdown => {
            format!("{} shuts down in an orderly way{then}.", or(&removed, "A broker"))
        }
        ChangeReason::UncleanElection => format!(
            "An unclean election: {} leads without all that was acknowledged.",
            leader.unwrap_or_else(|| "another replica".to_owned())
        ),
        ChangeReason::PreferredElection => {
            let leader = leader.map_or_else(String::new, |leader| format!(", {leader}"));
            format!("The leadership moves to the preferred replica{leader}.")
        }
        ChangeReason::Reassignment => {
            format!("A reassignment: the replicas are now {}.", list(&after.replicas))
        }
        ChangeReason::LogDirFailure => format!("A log directory failed{then}."),
        ChangeReason::AlterPartition if !added.is_empty() => {
            format!("{added} has copied what it missed{then}.")
        }
        ChangeReason::AlterPartition if !removed.is_empty() => {
            format!("{removed} fell behind, and the leader goes on without it{then}.")
        }
        ChangeReason::AlterPartition => "The leader changed the ISR.".to_owned(),
        _ => ALL_IN_SYNC.to_owned(),
    }
}

/// Describes the readers of a group's partitions, or their absence.
fn readers(group: &Group, at: Micros) -> Headline {
    let now: Vec<_> = group.rows.iter().map(|row| (row.number, spans::at(&row.owners, at))).collect();
    let idle: Vec<_> = now.iter().filter(|(_, span)| span.value.idle).collect();
    if !idle.is_empty() {
        let numbers: Vec<i32> = idle.iter().map(|(number, _)| *number).collect();
        let partitions = if numbers.len() == 1 { "partition" } else { "partitions" };
        let mut idle_owners: Vec<_> =
            idle.iter().filter_map(|(_, span)| span.value.name.as_deref()).collect();
        idle_owners.sort_unstable();
        idle_owners.dedup();
        let longest = idle.iter().min_by_key(|(_, span)| span.from);
        let (life, silent) =
            longest.map_or(("dead", 0), |(_, span)| (span.value.liveness.label(), at - span.from));
        let detail = if idle_owners.is_empty() {
            format!("The members of {} have not shared the partitions yet.", group.name)
        } else {
            let have = if idle_owners.len() == 1 { "has" } else { "have" };
            let them = if numbers.len() == 1 { "it" } else { "them" };
            format!(
                "{} {have} been {life} for {}, and still {have} {them}.",
                list(&idle_owners),
                duration(silent)
            )
        };
        let alarm = format!("Nobody reads {partitions} {}.", list(&numbers));
        return Headline { normal: String::new(), alarm, detail };
    }
    let reading = || now.iter().filter(|(_, span)| span.value.reads());
    let mut owners: Vec<&str> = reading().filter_map(|(_, span)| span.value.name.as_deref()).collect();
    owners.sort_unstable();
    owners.dedup();
    let partitions_of = |owner: &str| {
        let partitions_of = reading().filter(|(_, span)| span.value.name.as_deref() == Some(owner));
        list(&partitions_of.map(|(number, _)| *number).collect::<Vec<_>>())
    };
    let read = group
        .rows
        .iter()
        .flat_map(|row| &row.owners)
        .any(|span| span.from <= at && span.value.name.is_some());
    let normal = match &*owners {
        [] if read => "Nobody reads any more.".to_owned(),
        [] => "Nobody reads yet.".to_owned(),
        [one] if now.len() > 1 && reading().count() == now.len() => format!("{one} reads everything."),
        [one] => format!("{one} reads partition {}.", partitions_of(one)),
        [one, other] => {
            format!("{one} reads {} and {other} reads {}.", partitions_of(one), partitions_of(other))
        }
        more => format!("{} members read.", more.len()),
    };
    let unread = group.unread.at(at);
    let alarm = if unread > HIGH_LAG && !owners.is_empty() {
        format!("{} messages wait.", count(unread))
    } else {
        String::new()
    };
    Headline { normal, alarm, detail: format!("The group is {}.", spans::at(&group.states, at).value) }
}
