//! The `quorum-state` file: epoch, leader and vote, made durable before any peer learns of them (KIP-595,
//! `FileQuorumStateStore`).
//!
//! The file is one line of JSON. Version 0 (kraft.version 0) lists the voters; version 1 (KIP-853) adds the
//! voted directory id instead.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write;
use serde_json::Value;
use wire::Uuid;

use super::voters::ReplicaKey;

/// The file's name within `__cluster_metadata-0`.
pub const FILE_NAME: &str = "quorum-state";

/// The election state that survives a restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionState {
    pub epoch: i32,
    /// Leader of the epoch, if known.
    pub leader: Option<i32>,
    /// The replica that this one voted for in the epoch.
    pub voted: Option<ReplicaKey>,
    /// The voters' ids; empty in version 1.
    pub voters: Vec<i32>,
}

/// Error from parsing a `quorum-state` file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuorumStateError {
    /// The file is not UTF-8.
    #[error("{INVALID}: not UTF-8")]
    Encoding,
    /// The file is not JSON.
    #[error("{INVALID}: invalid JSON at line {line}, column {column}")]
    Syntax {
        /// The line, counted from 1.
        line: usize,
        /// The column, counted from 1; 0 in an empty line.
        column: usize,
    },
    /// A required field is missing, or is not a 32-bit integer.
    #[error("{INVALID}: `{0}` is missing or not a number")]
    Field(&'static str),
    /// `data_version` is neither 0 nor 1.
    #[error("{INVALID}: unknown data_version {0}")]
    Version(i32),
    /// `votedDirectoryId` is not a UUID.
    #[error("{INVALID}: votedDirectoryId `{0}` is not a UUID")]
    DirectoryId(String),
}

const INVALID: &str = "malformed quorum-state file";

impl ElectionState {
    /// Serializes the state in the format for `kraft_version`.
    pub fn to_text(&self, kraft_version: i16) -> String {
        let leader = self.leader.unwrap_or(-1);
        let voted = self.voted.map_or(-1, |key| key.id);
        let epoch = self.epoch;
        if kraft_version >= 1 {
            let directory = self.voted.map_or(Uuid::ZERO, |key| key.directory_id);
            return format!(
                "{{\"leaderId\":{leader},\"leaderEpoch\":{epoch},\"votedId\":{voted},\
                 \"votedDirectoryId\":\"{directory}\",\"data_version\":1}}"
            );
        }
        let mut voters = String::new();
        for (i, id) in self.voters.iter().enumerate() {
            let comma = if i == 0 { "" } else { "," };
            write!(voters, "{comma}{{\"voterId\":{id}}}").expect("writing to a String cannot fail");
        }
        format!(
            "{{\"clusterId\":\"\",\"leaderId\":{leader},\"leaderEpoch\":{epoch},\"votedId\":{voted},\
             \"appliedOffset\":0,\"currentVoters\":[{voters}],\"data_version\":0}}"
        )
    }

    /// Parses either version. Unknown fields are ignored, as in Kafka.
    pub fn parse(text: &str) -> Result<ElectionState, QuorumStateError> {
        let syntax = |e: serde_json::Error| QuorumStateError::Syntax { line: e.line(), column: e.column() };
        let json: Value = text.parse().map_err(syntax)?;
        let version = integer(&json, "data_version")?;
        if !(0..=1).contains(&version) {
            return Err(QuorumStateError::Version(version));
        }
        let id = |name| integer(&json, name).map(|id| (id >= 0).then_some(id));
        let directory = match json["votedDirectoryId"].as_str() {
            Some(text) => Uuid::parse(text).ok_or_else(|| QuorumStateError::DirectoryId(text.to_string()))?,
            None => Uuid::ZERO,
        };
        let voters = json["currentVoters"].as_array().into_iter().flatten();
        Ok(ElectionState {
            epoch: integer(&json, "leaderEpoch")?,
            leader: id("leaderId")?,
            voted: id("votedId")?.map(|id| ReplicaKey::new(id, directory)),
            voters: voters.map(|voter| integer(voter, "voterId")).collect::<Result<_, _>>()?,
        })
    }
}

fn integer(object: &Value, name: &'static str) -> Result<i32, QuorumStateError> {
    object[name].as_i64().and_then(|number| number.try_into().ok()).ok_or(QuorumStateError::Field(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn serialization_matches_kafka() {
        let cases = [
            (
                0,
                ElectionState { epoch: 3, leader: Some(101), voted: None, voters: vec![101, 102, 103] },
                r#"{"clusterId":"","leaderId":101,"leaderEpoch":3,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":101},{"voterId":102},{"voterId":103}],"data_version":0}"#,
            ),
            (
                0,
                ElectionState {
                    epoch: 3,
                    leader: Some(101),
                    voted: Some(ReplicaKey::new(101, Uuid::ZERO)),
                    voters: vec![101, 102, 103],
                },
                r#"{"clusterId":"","leaderId":101,"leaderEpoch":3,"votedId":101,"appliedOffset":0,"currentVoters":[{"voterId":101},{"voterId":102},{"voterId":103}],"data_version":0}"#,
            ),
            (
                1,
                ElectionState {
                    epoch: 4,
                    leader: None,
                    voted: Some(ReplicaKey::new(2, Uuid::METADATA_TOPIC)),
                    voters: vec![],
                },
                r#"{"leaderId":-1,"leaderEpoch":4,"votedId":2,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAQ","data_version":1}"#,
            ),
            (
                0,
                ElectionState { epoch: 0, leader: None, voted: None, voters: vec![] },
                r#"{"clusterId":"","leaderId":-1,"leaderEpoch":0,"votedId":-1,"appliedOffset":0,"currentVoters":[],"data_version":0}"#,
            ),
        ];
        for (kraft_version, state, text) in cases {
            assert_eq!(state.to_text(kraft_version), text);
            assert_eq!(ElectionState::parse(text).unwrap(), state);
        }
    }

    #[test]
    fn corrupt_file_is_an_error_with_a_reason() {
        use QuorumStateError::{DirectoryId, Field, Syntax, Version};
        let cases = [
            ("", Syntax { line: 1, column: 0 }),
            ("{", Syntax { line: 1, column: 1 }),
            ("{}", Field("data_version")),
            ("[]", Field("data_version")),
            (r#"{"data_version":2}"#, Version(2)),
            (r#"{"data_version":0,"leaderEpoch":99999999999}"#, Field("leaderEpoch")),
            (r#"{"data_version":0"#, Syntax { line: 1, column: 17 }),
            (r#"{"data_version":x}"#, Syntax { line: 1, column: 17 }),
            (r#"{"data_version":0} trailing"#, Syntax { line: 1, column: 20 }),
            (r#"{"data_version":1,"votedDirectoryId":"?"}"#, DirectoryId("?".to_string())),
        ];
        for (text, error) in cases {
            assert_eq!(ElectionState::parse(text), Err(error), "{text}");
        }
        let complete = r#"{"leaderId":1,"leaderEpoch":4,"votedId":2,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAQ","data_version":1}"#;
        for cut in 0..complete.len() {
            assert!(ElectionState::parse(&complete[..cut]).is_err(), "truncated at {cut}");
        }
    }
}
