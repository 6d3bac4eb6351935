//! Follows the requests that brokers send to the controller for themselves, and counts the refusals in a row.
//!
//! It reads only frames, so it sees Highwater's nodes and those of Apache Kafka alike. An error that an intercept has
//! injected is no refusal.

use wire::frame::{RequestHeader, ResponseHeader};
use wire::messages::AnyResponse;
use wire::sans_io::{ConnId, Nanos};
use wire::{ApiKey, ErrorCode, Reader, Rope};

use super::World;
use crate::{ProcId, SimTime};

/// The requests whose failure no client need notice. A registration is not among them, because it has a timeout.
const FOLLOWED: [ApiKey; 4] = [
    ApiKey::AlterPartition,
    ApiKey::AllocateProducerIds,
    ApiKey::AssignReplicasToDirs,
    ApiKey::BrokerHeartbeat,
];
/// A request after a longer pause is a new one. The longest backoff of these requests is 10 s.
const MAX_BACKOFF: Nanos = Nanos::from_secs(12);
/// The time by which a retry may be later than its backoff.
const RETRY_DELAY: Nanos = Nanos::from_secs(1);
const SIZE_PREFIX_BYTES: usize = 4;

/// The refusals of one broker's requests of one API, without a success in between.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusalStreak {
    pub api: ApiKey,
    /// The error of the last refusal.
    pub error: ErrorCode,
    pub count: u64,
    pub first_at: SimTime,
    pub last_at: SimTime,
    sender: u32,
    /// The time between the last two refusals.
    backoff: Nanos,
}

/// A request without a response.
#[derive(Clone, Copy, Debug)]
struct SentRequest {
    sender: u32,
    /// The sender's id of the connection.
    conn: ConnId,
    receiver: u32,
    connection: u64,
    api: ApiKey,
    version: i16,
    correlation_id: i32,
}

/// Both lists have at most one entry for each broker and API.
#[derive(Clone, Debug, Default)]
pub(super) struct Refusals {
    awaited: Vec<SentRequest>,
    streaks: Vec<RefusalStreak>,
}

impl Refusals {
    /// Returns false for nearly all frames. A frame includes its size prefix.
    #[inline(always)]
    pub fn may_concern(&self, frame: &Rope) -> bool {
        // A request begins with its API key.
        let is_followed = |&[.., high, low]: &[u8; SIZE_PREFIX_BYTES + 2]| {
            FOLLOWED.iter().any(|api| *api as i16 == i16::from_be_bytes([high, low]))
        };
        !self.awaited.is_empty() || frame.head().first_chunk().is_some_and(is_followed)
    }

    pub fn on_connection_closed(&mut self, p: u32, conn: ConnId) {
        self.awaited.retain(|request| (request.sender, request.conn) != (p, conn));
    }

    pub fn on_process_ended(&mut self, p: u32) {
        self.awaited.retain(|request| request.sender != p && request.receiver != p);
        self.streaks.retain(|streak| streak.sender != p);
    }

    fn on_response(&mut self, now: SimTime, sender: u32, api: ApiKey, error: Option<ErrorCode>) {
        let index = self.streaks.iter().position(|streak| (streak.sender, streak.api) == (sender, api));
        let before = index.map(|index| self.streaks.remove(index));
        let Some(error) = error else { return };

        self.streaks.push(match before.filter(|before| now.since(before.last_at) <= MAX_BACKOFF) {
            Some(before) => {
                let backoff = now.since(before.last_at);
                RefusalStreak { error, count: before.count + 1, last_at: now, backoff, ..before }
            }
            None => RefusalStreak {
                api,
                error,
                count: 1,
                first_at: now,
                last_at: now,
                sender,
                backoff: Nanos::ZERO,
            },
        });
    }

    /// A backoff at most doubles, so a broker that is silent for longer has given up.
    fn ongoing(&self, now: SimTime, sender: u32) -> impl Iterator<Item = &RefusalStreak> {
        let is_retried = move |it: &RefusalStreak| now <= it.last_at + it.backoff + it.backoff + RETRY_DELAY;
        self.streaks.iter().filter(move |streak| streak.sender == sender && is_retried(streak))
    }
}

impl World {
    /// Returns the requests of a broker that the controller has refused last, and that the broker still retries.
    pub fn refusal_streaks(&self, broker: ProcId) -> impl Iterator<Item = &RefusalStreak> {
        self.refusals.ongoing(self.now, broker.0)
    }

    /// Handles a frame that a process sends. Returns `None` if it is of no interest.
    #[cold]
    #[inline(never)]
    pub(super) fn follow_refusals(&mut self, p: u32, conn: ConnId, frame: &Rope) -> Option<()> {
        self.node_config(ProcId(p))?;
        let (peer_end, peer, _) = self.net.peer_of(p, conn)?;
        let connection = peer_end.connection();
        let mut reader = Reader::new(frame);
        reader.i32().ok()?;

        let awaited = &mut self.refusals.awaited;
        if peer_end.is_acceptor() {
            let header = RequestHeader::decode(&mut reader).ok()?;
            let api = header.key().filter(|api| FOLLOWED.contains(api))?;
            let RequestHeader { api_version: version, correlation_id, .. } = header;
            awaited.retain(|earlier| (earlier.sender, earlier.api) != (p, api));
            awaited.push(SentRequest {
                sender: p,
                conn,
                receiver: peer,
                connection,
                api,
                version,
                correlation_id,
            });
            return Some(());
        }

        let index = awaited.iter().position(|it| (it.receiver, it.connection) == (p, connection))?;
        let SentRequest { sender, api, version, correlation_id, .. } = awaited[index];
        ResponseHeader::decode(&mut reader, api, version)
            .ok()
            .filter(|it| it.correlation_id == correlation_id)?;
        awaited.remove(index);

        let response = AnyResponse::decode(api, version, &mut reader).ok()?;
        self.refusals.on_response(self.now, sender, api, first_error(&response));
        Some(())
    }
}

/// Returns the error of a whole response, or else of the first partition that has one.
fn first_error(response: &AnyResponse<'_>) -> Option<ErrorCode> {
    let is_error = |code: &i16| *code != 0;
    let (of_response, of_partition) = match response {
        AnyResponse::AlterPartition(it) => {
            let partitions = it.topics.iter().flat_map(|topic| &topic.partitions);
            (it.error_code, partitions.map(|partition| partition.error_code).find(is_error))
        }
        AnyResponse::AssignReplicasToDirs(it) => {
            let topics = it.directories.iter().flat_map(|directory| &directory.topics);
            let partitions = topics.flat_map(|topic| &topic.partitions);
            (it.error_code, partitions.map(|partition| partition.error_code).find(is_error))
        }
        AnyResponse::AllocateProducerIds(it) => (it.error_code, None),
        AnyResponse::BrokerHeartbeat(it) => (it.error_code, None),
        _ => unreachable!("only the responses to followed requests are decoded"),
    };
    Some(of_response).filter(is_error).or(of_partition).map(ErrorCode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_streak_lasts_until_a_success_or_a_silence() {
        let second = |seconds| SimTime::ZERO + Nanos::from_secs(seconds);
        let refused = Some(ErrorCode::UNKNOWN_TOPIC_ID);
        for (responses, now, expected) in [
            (&[(1, refused), (2, refused), (4, refused)][..], 9, Some(3)),
            (&[(1, refused), (2, refused), (4, refused)], 10, None),
            (&[(1, refused), (2, refused), (3, None)], 3, None),
            (&[(1, refused), (2, None), (3, refused)], 3, Some(1)),
            (&[(1, refused), (2, refused), (20, refused)], 20, Some(1)),
        ] {
            let mut refusals = Refusals::default();
            for (at, error) in responses {
                refusals.on_response(second(*at), 1, ApiKey::AssignReplicasToDirs, *error);
            }

            let count = refusals.ongoing(second(now), 1).next().map(|streak| streak.count);
            assert_eq!(count, expected, "{responses:?} at {now} s");
            assert_eq!(refusals.ongoing(second(now), 2).next(), None);
        }
    }
}
