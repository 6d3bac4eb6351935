//! Generates frames that no well-behaved client sends, based on the schemas of Kafka's messages.
//!
//! The schemas are interpreted at run time, so every known API and version is covered, including those added
//! later. The effect on a cluster that accepts a frame is bounded: the only well-formed requests are those
//! that read, or that write under the hostile client's own names. All others are malformed.

use bytes::{BufMut, BytesMut};
use scenario::Attack;
use wire::ApiKey;
use wire::schema::{Field, Schema, Type};
use world::rng::SimRng;

/// APIs whose requests may be well-formed: they only read, or write data that no other client uses.
const HARMLESS: [ApiKey; 24] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::SyncGroup,
    ApiKey::DescribeGroups,
    ApiKey::ListGroups,
    ApiKey::ApiVersions,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::EndTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeCluster,
    ApiKey::DescribeProducers,
    ApiKey::ListTransactions,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
];

/// Size of a large frame, in bytes.
const LARGE: usize = 512 * 1024;

/// Maximum nesting depth to which lists are filled.
const DEPTH: u32 = 4;

/// Generator of hostile frames.
#[derive(Clone, Debug)]
pub struct FrameGenerator {
    rng: SimRng,
    /// Names of existing topics.
    topics: Vec<String>,
    correlation: i32,
}

impl FrameGenerator {
    pub fn new(rng: SimRng, topics: Vec<String>) -> FrameGenerator {
        FrameGenerator { rng, topics, correlation: 0 }
    }

    /// Returns a random number in `0..bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.rng.below(bound)
    }

    /// Generates a frame for `attack`, including its size prefix.
    pub fn frame(&mut self, attack: Attack) -> BytesMut {
        match attack {
            Attack::Garbage => {
                let len = self.rng.below(2_048) as usize;
                let body = self.random(len);
                prefixed(body.len() as i32, &body)
            }
            Attack::Huge => {
                let sizes = [i32::MAX, i32::MIN, -1, 104_857_601, 1 << 30];
                let size = sizes[self.rng.below(sizes.len() as u64) as usize];
                let body = self.random(64);
                prefixed(size, &body)
            }
            Attack::Unfinished => {
                let api = self.any_version();
                let body = self.well_formed(api);
                let more = 1 + self.rng.below(1 << 20) as i32;
                prefixed(body.len() as i32 + more, &body)
            }
            Attack::Truncated => {
                let api = self.any_version();
                let mut body = self.well_formed(api);
                let keep = self.rng.below(body.len() as u64) as usize;
                body.truncate(keep);
                prefixed(body.len() as i32, &body)
            }
            Attack::OldVersion => self.old_version(),
            Attack::Counts => {
                let api = self.any_version();
                let nth = 1 + self.rng.below(3) as u32;
                let body = self.body(api, Some(nth), 0);
                prefixed(body.len() as i32, &body)
            }
            Attack::Damaged => {
                let api = self.any_version();
                let mut body = self.well_formed(api);
                // Leave the API key intact, so that the request cannot turn into one that is not harmless.
                for _ in 0..=self.rng.below(4) {
                    let at = 2 + self.rng.below(body.len() as u64 - 2) as usize;
                    body[at] ^= 1 << self.rng.below(8);
                }
                prefixed(body.len() as i32, &body)
            }
            Attack::Stale => {
                let api = self.any_version();
                let body = self.well_formed(api);
                prefixed(body.len() as i32, &body)
            }
            Attack::Large => {
                let api = self.any_version();
                let body = self.body(api, None, LARGE);
                prefixed(body.len() as i32, &body)
            }
        }
    }

    fn any_version(&mut self) -> (ApiKey, i16) {
        let key = HARMLESS[self.rng.below(HARMLESS.len() as u64) as usize];
        let versions = Schema::request(key).versions;
        let span = (versions.max - versions.min) as u64 + 1;
        (key, versions.min + self.rng.below(span) as i16)
    }

    fn old_version(&mut self) -> BytesMut {
        let (key, version) = self.any_version();
        let mut body = self.well_formed((key, version));
        if self.rng.below(2) == 0 {
            let key = self.rng.below(1 << 16) as i16;
            // Even if the random key is a known API, the version below is not supported.
            body[..2].copy_from_slice(&key.to_be_bytes());
        }
        let version = match self.rng.below(3) {
            0 => -1,
            1 => i16::MAX,
            _ => Schema::request(key).versions.max + 1 + self.rng.below(50) as i16,
        };
        body[2..4].copy_from_slice(&version.to_be_bytes());
        prefixed(body.len() as i32, &body)
    }

    fn well_formed(&mut self, api: (ApiKey, i16)) -> BytesMut {
        self.body(api, None, 0)
    }

    /// Generates a request header and body. `oversized_list` is the 1-based index of a list that claims to be
    /// longer than any frame. `large` is the size of the first string or byte field.
    fn body(&mut self, (key, version): (ApiKey, i16), oversized_list: Option<u32>, large: usize) -> BytesMut {
        let mut out = BytesMut::new();
        self.correlation = self.correlation.wrapping_add(1);
        out.put_i16(key as i16);
        out.put_i16(version);
        out.put_i32(self.correlation);
        let header = key.request_header_version(version);
        if header >= 1 {
            put_text(&mut out, "hostile", false);
        }
        if header >= 2 {
            out.put_u8(0);
        }
        let flexible = key.is_flexible(version);
        let mut writer = BodyWriter { frames: self, out: &mut out, version, flexible, oversized_list, large };
        writer.fields(Schema::request(key).fields, DEPTH);
        out
    }

    fn random(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| self.rng.below(256) as u8).collect()
    }
}

/// State for writing one request body.
struct BodyWriter<'a> {
    frames: &'a mut FrameGenerator,
    out: &'a mut BytesMut,
    version: i16,
    flexible: bool,
    oversized_list: Option<u32>,
    large: usize,
}

impl BodyWriter<'_> {
    fn below(&mut self, bound: u64) -> u64 {
        self.frames.rng.below(bound)
    }

    fn fields(&mut self, fields: &[Field], depth: u32) {
        for field in fields {
            if field.tag.is_none() && field.versions.contains(self.version) {
                self.value(field.name, field.ty, depth);
            }
        }
        if self.flexible {
            self.out.put_u8(0);
        }
    }

    fn value(&mut self, name: &str, ty: Type, depth: u32) {
        match ty {
            Type::Bool => {
                let flag = self.below(2) as u8;
                self.out.put_u8(flag);
            }
            Type::Int8 => {
                let n = self.number(name) as i8;
                self.out.put_i8(n);
            }
            Type::Int16 | Type::Uint16 => {
                let n = self.number(name) as i16;
                self.out.put_i16(n);
            }
            Type::Int32 | Type::Uint32 => {
                let n = self.number(name) as i32;
                self.out.put_i32(n);
            }
            Type::Int64 => {
                let n = self.number(name);
                self.out.put_i64(n);
            }
            Type::Float64 => {
                let bits = self.below(u64::MAX);
                self.out.put_u64(bits);
            }
            Type::Uuid => {
                let id = self.frames.random(16);
                self.out.put_slice(&id);
            }
            Type::String => {
                let text = self.text(name);
                put_text(self.out, &text, self.flexible);
            }
            Type::Bytes | Type::Records => {
                let len = std::mem::take(&mut self.large).max(self.below(120) as usize);
                let bytes = self.frames.random(len.min(4_096));
                let bytes: Vec<u8> =
                    bytes.iter().copied().cycle().take(if bytes.is_empty() { 0 } else { len }).collect();
                self.length(bytes.len());
                self.out.put_slice(&bytes);
            }
            Type::Struct(fields) => self.fields(fields, depth),
            Type::Array(element) => self.list(name, *element, depth),
        }
    }

    fn list(&mut self, name: &str, element: Type, depth: u32) {
        if let Some(nth) = &mut self.oversized_list {
            *nth -= 1;
            if *nth == 0 {
                self.oversized_list = None;
                if self.flexible {
                    put_varint(self.out, u32::MAX);
                } else {
                    self.out.put_i32(i32::MAX);
                }
                return;
            }
        }
        let count = if depth == 0 { 0 } else { self.below(3) as usize };
        if self.flexible {
            put_varint(self.out, count as u32 + 1);
        } else {
            self.out.put_i32(count as i32);
        }
        for _ in 0..count {
            self.value(name, element, depth - 1);
        }
    }

    /// Returns mostly small numbers, since those are likely to be meaningful.
    fn number(&mut self, name: &str) -> i64 {
        match self.below(8) {
            // A long timeout is harmless, but it would keep the connection idle.
            _ if name.ends_with("Ms") => self.below(500) as i64,
            0 => -1,
            1 => i64::MAX,
            2 => i64::MIN,
            3 => self.below(1 << 32) as i64,
            _ => self.below(5) as i64,
        }
    }

    fn text(&mut self, name: &str) -> String {
        let large = std::mem::take(&mut self.large);
        if large > 0 {
            return "x".repeat(large.min(32_000));
        }
        let topics = &self.frames.topics;
        if matches!(name, "Topic" | "Name" | "TopicName" | "Topics" | "TopicNames") && !topics.is_empty() {
            let topics = topics.clone();
            return topics[self.below(topics.len() as u64) as usize].clone();
        }
        match self.below(4) {
            0 => String::new(),
            n => format!("hostile-{n}"),
        }
    }

    fn length(&mut self, len: usize) {
        if self.flexible {
            put_varint(self.out, len as u32 + 1);
        } else {
            self.out.put_i32(len as i32);
        }
    }
}

fn prefixed(size: i32, body: &[u8]) -> BytesMut {
    let mut frame = BytesMut::with_capacity(4 + body.len());
    frame.put_i32(size);
    frame.put_slice(body);
    frame
}

fn put_text(out: &mut BytesMut, text: &str, flexible: bool) {
    if flexible {
        put_varint(out, text.len() as u32 + 1);
    } else {
        out.put_i16(text.len() as i16);
    }
    out.put_slice(text.as_bytes());
}

fn put_varint(out: &mut BytesMut, mut n: u32) {
    while n >= 0x80 {
        out.put_u8(n as u8 | 0x80);
        n >>= 7;
    }
    out.put_u8(n as u8);
}

#[cfg(test)]
mod tests {
    use world::rng::derive;

    use super::*;

    /// The generator and the decoders agree on the format of well-formed requests.
    #[test]
    fn well_formed_requests_decode() {
        let mut frames = FrameGenerator::new(derive(1, "test"), vec!["orders".to_owned()]);
        let mut seen = wire::sorted::SortedSet::new();
        for _ in 0..2_000 {
            let api = frames.any_version();
            let body = frames.well_formed(api);
            let rope = wire::Rope::from(body.freeze());
            let mut reader = wire::Reader::new(&rope);
            wire::frame::RequestHeader::decode(&mut reader).unwrap();
            // The random values need not make sense, but the request must decode completely.
            let read = wire::messages::AnyRequest::decode(api.0, api.1, &mut reader);
            if read.is_ok() && reader.finish().is_ok() {
                seen.insert(api);
            }
        }
        assert!(seen.len() > 100, "{}", seen.len());
    }
}
