//! The wording of claims.

use history::film::format::Fault;
use serde::Serialize;

use crate::claim::Claim;
use crate::curve::Count;
use crate::run::{Reason, Run, Skipped, Status, checker_named};
use crate::spans::Micros;
use crate::words::{self, count, is_or_are, list, plural, short_list};

/// A part of a sentence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Part {
    Words(String),
    /// A number that keeps changing, and the words after it if it is 1 and otherwise.
    Number {
        curve: usize,
        one: &'static str,
        many: &'static str,
    },
    /// The time that has passed since then.
    Elapsed {
        since: Micros,
    },
}

impl From<String> for Part {
    fn from(words: String) -> Part {
        Part::Words(words)
    }
}

impl From<&str> for Part {
    fn from(words: &str) -> Part {
        Part::Words(words.to_owned())
    }
}

impl From<&Count> for Part {
    fn from(count: &Count) -> Part {
        number(count, "", "")
    }
}

fn number(count: &Count, one: &'static str, many: &'static str) -> Part {
    Part::Number { curve: count.curve, one, many }
}

macro_rules! parts {
    ($($part:expr),*) => { vec![$(Part::from($part)),*] };
}

impl Claim {
    /// Returns the sentence with the numbers of this time.
    pub fn text(&self, run: &Run, at: Micros) -> String {
        let text = |part: Part| match part {
            Part::Words(words) => words,
            Part::Number { curve, one, many } => {
                let value = run.value(Count { curve }, at);
                format!("{}{}", count(value), if value == 1 { one } else { many })
            }
            Part::Elapsed { since } => words::duration(at - since),
        };
        self.parts().into_iter().map(text).collect()
    }

    pub(crate) fn parts(&self) -> Vec<Part> {
        use Claim::*;
        match self {
            Unreplicated { records } => {
                parts!["But ", number(records, " record is", " records are"), " not on all of them."]
            }
            Looped { messages, records } => parts![
                number(messages, " message was", " messages were"),
                format!(" sent, and the log has {}.", plural(*records, "record", "records"))
            ],
            Behind { records } => {
                parts!["The slowest replica is ", number(records, " record behind.", " records behind.")]
            }
            Watermark { offset } => parts!["The high watermark is ", offset, "."],
            NotFenced { broker, status, since } => down(broker, *status, *since, ", and is not fenced yet."),
            UnderReplicated { partitions, of } => {
                parts!["Under-replicated: ", partitions, " of ", of, " partitions."]
            }
            Divergent { broker, records } => {
                parts![
                    format!("{broker} has "),
                    number(records, " record", " records"),
                    " that the leader does not have."
                ]
            }
            Lost { messages } => {
                parts![number(messages, " acknowledged message is gone.", " acknowledged messages are gone.")]
            }
            Compacted { records } => {
                parts!["Compaction has removed ", number(records, " record.", " records.")]
            }
            LogStart { offset } => parts!["The records below offset ", offset, " are deleted."],
            Waiting { messages, .. } => parts![number(messages, " message waits.", " messages wait.")],
            Failed { messages, .. } => {
                parts![number(messages, " message has failed.", " messages have failed.")]
            }
            Indefinite { messages, .. } => {
                parts![number(messages, " message has", " messages have"), " an unknown outcome."]
            }
            Resent { messages, .. } => {
                parts![number(messages, " message was", " messages were"), " sent again."]
            }
            Share { partition, own, all } => {
                parts![format!("{partition} got "), own, " of ", number(all, " message.", " messages.")]
            }
            HotKey { key, own, all } => {
                parts![format!("The key k{key} is on "), own, " of ", all, " messages."]
            }
            Undecided { records } => {
                parts![number(records, " record lies", " records lie"), " in the log, undecided."]
            }
            Decided { committed, aborted } if *aborted == Count::default() => {
                parts![number(committed, " record is", " records are"), " committed."]
            }
            Decided { committed, aborted } => {
                parts![number(committed, " record is", " records are"), " committed, ", aborted, " aborted."]
            }
            OpenSince { offset } => {
                parts!["A transaction is open: read_committed stops at offset ", offset, "."]
            }
            Down { process, status, since } => down(process, *status, *since, "."),
            StillAssigned { member, status: Status::Running | Status::Starting, .. } => {
                parts![format!("{member} has restarted, and the coordinator still waits for its old member.")]
            }
            StillAssigned { member, status, since, partitions } => down(
                member,
                *status,
                *since,
                if *partitions == 1 { ", and still has it." } else { ", and still has them." },
            ),
            Lag { messages } => parts![number(messages, " message waits.", " messages wait.")],
            LagIn { partition, messages } => parts![messages, format!(" of them in {partition}.")],
            Repeated { messages } => {
                parts![number(messages, " message was", " messages were"), " processed again."]
            }
            Missed { messages } => {
                parts![number(messages, " message was", " messages were"), " never processed."]
            }
            fixed => parts![
                fixed
                    .partition_sentence()
                    .or_else(|| fixed.group_sentence())
                    .or_else(|| fixed.failure_sentence())
                    .unwrap_or_else(|| fixed.run_sentence())
            ],
        }
    }

    fn partition_sentence(&self) -> Option<String> {
        use Claim::*;
        let keys = |keys: &[i64]| short_list(&keys.iter().map(|key| format!("k{key}")).collect::<Vec<_>>());
        Some(match self {
            Absent => "The partition does not exist.".to_owned(),
            InSync { isr } if isr.is_empty() => "Nobody is in sync.".to_owned(),
            InSync { isr } => format!("Broker{} in sync.", ids_are(isr)),
            DownInSync { brokers, status } => {
                format!("But broker{} {}.", ids_are(brokers), status.label())
            }
            Leaderless => "Nobody leads.".to_owned(),
            Out { brokers } => format!("Broker{} out.", ids_are(brokers)),
            CatchingUp { brokers } => format!("Broker{} not in sync yet.", ids_are(brokers)),
            BelowMinIsr { in_sync, min } => {
                format!(
                    "{} in sync is fewer than min.insync.replicas={min}: writes with acks=all are refused.",
                    plural(*in_sync as i64, "replica", "replicas")
                )
            }
            Changed { .. } => self.change_sentence()?,
            ElectedWithout { broker, unclean: true, .. } => {
                format!("An unclean election made {broker} the leader, although it lacked them.")
            }
            ElectedWithout { broker, .. } => format!("{broker} lacked them when it was elected."),
            StaleLeader { broker } => format!("{broker} still acts as the leader."),
            Offline { broker } => format!("The log directory of {broker} is offline."),
            FetchFailed { broker, error } => format!("A fetch of {broker} has failed with {error}."),
            LeadsNothing { broker, topic } => format!("But {broker} leads no partition of {topic}."),
            LeadsAgain { broker } => format!("{broker} leads again."),
            Faulty { process, fault } => fault_sentence(process, *fault),
            LoginFailed { client } => format!("{client} has failed to log in."),
            LongestWait { longest, .. } => {
                format!("No message ever waits longer than {}.", words::duration(*longest))
            }
            NoneLost { topic, .. } => format!("{topic} lost nothing."),
            Shortened { broker, records, truncated, power_lost, .. } => {
                let records = plural(*records, "record", "records");
                match (truncated, power_lost) {
                    (true, _) => format!("{broker} has cut {records} off its log."),
                    (false, true) => format!("{broker} has lost {records} in a power failure."),
                    (false, false) => format!("{broker} has lost {records} from its disk."),
                }
            }
            ReadFromFollower { client, broker } => format!("{client} reads from {broker}, a follower."),
            Cut { from, to, one_way: true } => {
                format!("The link from {} to {} is cut.", short_list(from), short_list(to))
            }
            Cut { from, to, .. } => {
                format!("{} {} cut off from {}.", short_list(from), is_or_are(from), short_list(to))
            }
            LastError { client, error } => format!("The last error of {client} is {error}."),
            Duplicated { messages: 0, .. } => "None is in the log twice.".to_owned(),
            Duplicated { messages, .. } => {
                format!("The log has {}.", plural(*messages, "duplicate", "duplicates"))
            }
            Keyless => "The messages have no key.".to_owned(),
            Keys { partition, keys: own } => {
                format!("{partition} has the {} {}.", if own.len() == 1 { "key" } else { "keys" }, keys(own))
            }
            KeysStay => "All messages of a key are in one partition.".to_owned(),
            KeysMoved { keys: moved, from, to } => format!("{} moved from {from} to {to}.", keys(moved)),
            NoneOpen => "No transaction is open.".to_owned(),
            _ => return None,
        })
    }

    fn change_sentence(&self) -> Option<String> {
        let Claim::Changed { reason, expired, removed, added, leader, leaderless, replicas, .. } = self
        else {
            return None;
        };
        let then = match leader {
            Some(leader) => format!(", and {leader} leads"),
            None if *leaderless => ", and nobody may take over".to_owned(),
            None => String::new(),
        };
        let (gone, back) = (list(removed), list(added));
        Some(match (reason, leader) {
            (Reason::BrokerFenced, _) if !gone.is_empty() && *expired => {
                format!("No heartbeat came: the controller fenced {gone}{then}.")
            }
            (Reason::BrokerFenced, _) if !gone.is_empty() => format!("The controller fenced {gone}{then}."),
            (Reason::BrokerUnfenced, _) => format!("The controller unfenced a broker{then}."),
            (Reason::BrokerRegistered, _) if !gone.is_empty() => {
                format!("{gone} has restarted and may lack records, so it leaves the ISR{then}.")
            }
            (Reason::ControlledShutdown, _) if !gone.is_empty() => {
                format!("{gone} began a controlled shutdown{then}.")
            }
            (Reason::UncleanElection, Some(leader)) => {
                format!("An unclean election: {leader} leads, although it was not in the ISR.")
            }
            (Reason::PreferredElection, Some(leader)) => {
                format!("The leadership has moved to the preferred replica, {leader}.")
            }
            (Reason::Reassignment, _) => format!("A reassignment: broker{} now assigned.", ids_are(replicas)),
            (Reason::LogDirFailure, _) => format!("A log directory has failed{then}."),
            (Reason::AlterPartition, _) if !back.is_empty() => {
                format!("{back} caught up and joined the ISR{then}.")
            }
            (Reason::AlterPartition, _) if !gone.is_empty() => {
                format!("{gone} fell behind, and left the ISR{then}.")
            }
            _ => format!("The controller has changed the partition{then}."),
        })
    }

    fn group_sentence(&self) -> Option<String> {
        use Claim::*;
        Some(match self {
            Reads { member, everything: true, .. } => format!("{member} reads everything."),
            Reads { member, partitions, .. } => format!("{member} reads {}.", partition_list(partitions)),
            Readers { members } => format!("{members} members read."),
            NoReader { any_more } => format!("Nobody reads {}.", if *any_more { "any more" } else { "yet" }),
            Unread { partitions } => format!("Nobody reads {}.", partition_list(partitions)),
            Removed { member, why, .. } => format!("{member} is out: {}.", why.trim_end_matches('.')),
            GroupState { state } => match &**state {
                "Empty" => "The group has no member.".to_owned(),
                "Dead" => "The coordinator does not know the group.".to_owned(),
                "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
                    format!("The group rebalances ({state}).")
                }
                _ => format!("The group is {state}."),
            },
            Spare { members } => {
                format!(
                    "{} {} no partition.",
                    short_list(members),
                    if members.len() == 1 { "has" } else { "have" }
                )
            }
            CoordinatorDown { broker, status } => format!("The coordinator {broker} is {}.", status.label()),
            CoordinatorMoved { from, to } => format!("The coordinator has moved from {from} to {to}."),
            RepeatedAfter { members } => {
                format!("{} had processed them, and ended before a commit.", short_list(members))
            }
            MissedBecause { reason: Skipped::Dropped(member) } => {
                format!("{member} had received them and ended, and the group continued after them.")
            }
            MissedBecause { reason: Skipped::Deleted } => {
                "They were deleted before the group read them.".to_owned()
            }
            MissedBecause { reason: Skipped::BeforeStart } => {
                "The group began to read after them.".to_owned()
            }
            _ => return None,
        })
    }

    fn failure_sentence(&self) -> Option<String> {
        use Claim::*;
        Some(match self {
            Untouched { program, message } => {
                format!("{program} has not reached {} yet.", message.as_deref().unwrap_or("the record"))
            }
            Step { at, who, predicate } => format!("At {}, {who} {predicate}.", words::timestamp(*at)),
            Mistake { harm, cause: Some(cause), .. } => format!("{harm}: {cause}."),
            Mistake { harm, .. } => format!("{harm}."),
            Occurrences { count: all } => format!("This is one of {} such cases.", count(*all)),
            Advice { advice } => (*advice).to_owned(),
            Finding { name, subject } => match checker_named(name) {
                Some(checker) => checker.sentence(subject),
                None => format!("{subject} fails the check {name}."),
            },
            Explanation { quote, .. } | Quote { quote } => quote.clone(),
            Unmet { expected, found } => format!(
                "Expected {}, but found {}.",
                words::shortened(expected, 80),
                words::shortened(found, 80)
            ),
            TopicLost { topic, messages } => format!(
                "Topic {topic} loses {}.",
                plural(*messages, "acknowledged message", "acknowledged messages")
            ),
            OnlyReplica { broker } => format!("The only replica is on {broker}."),
            OnlyController => "It has only one controller.".to_owned(),
            LostIn { partition, messages } => format!("{partition} loses {} of them.", count(*messages)),
            WritesDown { topic, lasted, fail } => format!(
                "Writes to topic {topic} {} for {}.",
                if *fail { "fail" } else { "are blocked" },
                words::duration(*lasted)
            ),
            RunFailed { why } => format!("The run failed: {}", words::shortened(why, 160)),
            _ => return None,
        })
    }

    fn run_sentence(&self) -> String {
        use Claim::*;
        let messages = |number: &i64| plural(*number, "message", "messages");
        match self {
            QuorumLeader { leader: Some(leader) } => format!("{leader} leads the quorum."),
            QuorumLeader { leader: None } => "Nobody leads the quorum.".to_owned(),
            Running { running, of, are_voters } => {
                let of_all = if *are_voters {
                    plural(*of as i64, "voter", "voters")
                } else {
                    plural(*of as i64, "controller", "controllers")
                };
                let majority = match (are_voters, 2 * running > *of) {
                    (true, false) => ": that is no majority, so no broker is fenced and no leader is elected",
                    (true, true) if running < of => ": that is a majority",
                    _ => "",
                };
                format!("{running} of {of_all} {}{majority}.", if *running == 1 { "runs" } else { "run" })
            }
            VotersChanged { from, to } => {
                format!("It has {} from {from} to {to} voters.", if to > from { "grown" } else { "shrunk" })
            }
            Observers { controllers } => {
                format!(
                    "{} {} not vote.",
                    short_list(controllers),
                    if controllers.len() == 1 { "does" } else { "do" }
                )
            }
            Copied { source, target, topic, copied } => {
                format!("{} of {topic} went from {source} to {target}.", plural(*copied, "record", "records"))
            }
            CopyDiffers { duplicated, aborted, shifted } => {
                let differences = [
                    (duplicated, "duplicate", "duplicates"),
                    (aborted, "aborted record", "aborted records"),
                    (shifted, "record at another offset", "records at other offsets"),
                ];
                let differences = differences.into_iter().filter(|(number, ..)| **number > 0);
                let differences: Vec<_> =
                    differences.map(|(number, one, many)| plural(*number, one, many)).collect();
                format!("The copy has {}.", list(&differences))
            }
            FailedOver { target, missing: 0, .. } => format!("{target} lacked nothing at the failover."),
            FailedOver { target, missing, .. } => {
                format!("{target} lacked {} at the failover.", messages(missing))
            }
            GroupMoved { group, source, reread, skipped, .. } => {
                let skipped = if *skipped == 0 { "none".to_owned() } else { count(*skipped) };
                format!("Group {group} read {} of {source} again, and skipped {skipped}.", messages(reread))
            }
            other => unreachable!("{other:?} has no wording"),
        }
    }
}

/// Continues the word "broker", without which ids read as counts: ` 1 is`, or `s 2 and 3 are`.
fn ids_are(ids: &[i32]) -> String {
    format!("{} {} {}", if ids.len() == 1 { "" } else { "s" }, list(ids), is_or_are(ids))
}

fn fault_sentence(process: &str, fault: Fault) -> String {
    match fault {
        Fault::WrongClock => format!("The clock of {process} is wrong."),
        Fault::DiskFull => format!("The disk of {process} is full."),
        Fault::SlowDisk => format!("The disk of {process} is slow."),
        Fault::DiskSkipsSyncs => format!("The disk of {process} skips syncs."),
        Fault::DiskErrors | Fault::DiskOffline => format!("The disk of {process} has a fault."),
    }
}

fn down(process: &str, status: Status, since: Option<Micros>, end: &str) -> Vec<Part> {
    match since {
        Some(since) => {
            parts![format!("{process} has been {} for ", status.label()), Part::Elapsed { since }, end]
        }
        None => parts![format!("{process} is {}{end}", status.label())],
    }
}

/// Returns `partitions 0 and 1` if they are of one topic, and otherwise their names.
fn partition_list(names: &[String]) -> String {
    let split: Vec<(&str, &str)> = names.iter().filter_map(|name| name.rsplit_once('-')).collect();
    if split.iter().any(|(topic, _)| *topic != split[0].0) {
        return short_list(names);
    }
    let numbers: Vec<&str> = split.iter().map(|(_, number)| *number).collect();
    format!("{} {}", if names.len() == 1 { "partition" } else { "partitions" }, short_list(&numbers))
}
