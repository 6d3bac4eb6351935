//! Finds the messages that write, and those that commit a write, in version 3 of PostgreSQL's frontend/backend protocol.
//!
//! A commit is a Query with a COMMIT or with a write outside a transaction block, the Execute of a COMMIT, or the Sync
//! that ends an implicit transaction. Clients pipeline, so the transaction's state is predicted from their statements,
//! and corrected by ReadyForQuery whenever the server has caught up.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::protocol::{Meaning, NoPart, Part};
use super::sql::{self, Statement};
use crate::intercept::Api;

const SSL_REQUEST: u32 = 80_877_103;
const GSS_REQUEST: u32 = 80_877_104;
/// The length and the version, which every first message has.
const STARTUP_HEAD_BYTES: usize = 8;
/// The server's own limits.
const MAX_STARTUP_BYTES: u32 = 10_000;
const MAX_MESSAGE_BYTES: u32 = 1 << 30;

#[derive(Clone, Debug, Default)]
pub struct Postgres {
    /// The number of messages that ReadyForQuery answers, of which the startup message is the first.
    sent: u64,
    answered: u64,
    /// Whether the server's next byte accepts or declines encryption.
    negotiates: bool,
    /// Whether the client has sent a statement that certainly writes.
    has_plain_writes: bool,
    /// Whether the last statement came with Execute, and not with Query.
    is_extended: bool,
    /// Whether an Execute has come since the last Sync.
    needs_sync: bool,
    /// The unanswered exchanges with several commits in one Query. The response to the first COMMIT does not show
    /// that the others were applied.
    several_commits: BTreeSet<u64>,
    statements: BTreeMap<Vec<u8>, Statement>,
    portals: BTreeMap<Vec<u8>, Statement>,
    transaction: Transaction,
}

#[derive(Clone, Copy, Debug, Default)]
struct Transaction {
    is_block: bool,
    has_written: bool,
    has_failed: bool,
}

impl Transaction {
    /// Returns true if a write is committed.
    fn commit(&mut self) -> bool {
        let ended = std::mem::take(self);
        ended.has_written && !ended.has_failed
    }
}

impl Postgres {
    pub fn begins(bytes: &[u8]) -> bool {
        match (number_at(bytes, 0), number_at(bytes, 4)) {
            (Ok(8), Ok(SSL_REQUEST | GSS_REQUEST)) => true,
            // Kafka's Metadata request has the same beginning, but no parameter's name after it.
            (Ok(9..=MAX_STARTUP_BYTES), Ok(version)) => {
                version >> 16 == 3 && bytes.get(8).is_none_or(u8::is_ascii_graphic)
            }
            _ => false,
        }
    }

    /// Returns true if the bytes are too few to tell. The length of a startup message begins with a zero.
    pub fn may_begin_later(bytes: &[u8]) -> bool {
        bytes.len() < STARTUP_HEAD_BYTES && bytes.starts_with(&[0])
    }

    pub fn request(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        if self.sent == 0 {
            return self.startup(bytes);
        }
        let (kind, body) = message(bytes)?;
        let (exchange, is_last) = (self.sent, matches!(kind, b'Q' | b'S' | b'F'));

        let mut commits = 0;
        let mut writes = VecDeque::new();
        for (position, statement) in self.on_message(kind, body) {
            if self.is_write(&statement) && !self.transaction.has_failed {
                writes.push_back(position);
            }
            commits += usize::from(self.execute(statement));
        }

        if is_last {
            self.sent += 1;
            self.needs_sync = false;
        }
        if is_last && !self.transaction.is_block {
            self.portals.clear();
            commits += usize::from(self.transaction.commit());
        }
        if commits > 1 {
            self.several_commits.insert(exchange);
        }
        let meaning = Meaning::requests(Api::SqlCommit, commits);
        Ok(Part { len: 5 + body.len(), exchange, meaning, is_last, writes, fingerprint: None })
    }

    fn startup(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        let (len, code) = (number_at(bytes, 0)? as usize, number_at(bytes, 4)?);
        if !Postgres::begins(bytes) {
            return Err(NoPart::OtherProtocol);
        } else if bytes.len() < len {
            return Err(NoPart::Incomplete);
        }
        self.negotiates = matches!(code, SSL_REQUEST | GSS_REQUEST);
        self.sent = u64::from(!self.negotiates);
        Ok(Part::opaque(len))
    }

    /// Returns the statements that the message executes, with their positions in its body.
    fn on_message(&mut self, kind: u8, body: &[u8]) -> Vec<(usize, Statement)> {
        let mut strings = body.split(|byte| *byte == 0);
        let (first, second) = (strings.next().unwrap_or_default(), strings.next().unwrap_or_default());
        match (kind, first) {
            (b'Q', text) => {
                self.is_extended = false;
                return sql::statements(text);
            }
            (b'P', name) => {
                let (_, statement) = sql::statements(second).pop().unwrap_or_default();
                self.statements.insert(name.to_vec(), statement);
            }
            (b'B', portal) => {
                self.portals
                    .insert(portal.to_vec(), self.statements.get(second).cloned().unwrap_or_default());
            }
            (b'E', portal) => {
                (self.is_extended, self.needs_sync) = (true, true);
                return vec![(0, self.portals.get(portal).cloned().unwrap_or_default())];
            }
            (b'C', [b'S', name @ ..]) => _ = self.statements.remove(name),
            // CopyDone and CopyFail. The server has ignored the Sync behind the COPY, and another one follows.
            (b'c' | b'f', _) if self.is_extended => self.sent = self.answered.max(1),
            _ => {}
        }
        Vec::new()
    }

    fn is_write(&self, statement: &Statement) -> bool {
        match statement {
            Statement::Write => true,
            // Beside plain writes, a function is more likely a read, which must not use up a fault aimed at a commit.
            Statement::FunctionCall => !self.has_plain_writes,
            Statement::Execute(name) => self.statements.get(name) == Some(&Statement::Write),
            _ => false,
        }
    }

    /// Returns true if the statement commits a write.
    fn execute(&mut self, statement: Statement) -> bool {
        self.transaction.has_written |= self.is_write(&statement);
        let transaction = &mut self.transaction;
        match statement {
            Statement::Begin => transaction.is_block = true,
            Statement::Write => self.has_plain_writes = true,
            Statement::Commit { chains } => {
                let commits = transaction.commit();
                transaction.is_block = chains;
                return commits;
            }
            Statement::Rollback { chains } => {
                *transaction = Transaction { is_block: chains, ..Transaction::default() }
            }
            Statement::RollbackToSavepoint => transaction.has_failed = false,
            Statement::Prepare { name, writes } => {
                self.statements.insert(name, if writes { Statement::Write } else { Statement::Other });
            }
            Statement::FunctionCall | Statement::Execute(_) | Statement::Other => {}
        }
        false
    }

    pub fn response(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        if std::mem::take(&mut self.negotiates) {
            return if bytes.starts_with(b"N") { Ok(Part::opaque(1)) } else { Err(NoPart::OtherProtocol) };
        }
        let (kind, body) = message(bytes)?;
        let meaning = match (kind, body) {
            (b'E', _) | (b'C', b"ROLLBACK\0") => Meaning::Failed,
            (b'C', b"COMMIT\0") if !self.several_commits.contains(&self.answered) => Meaning::Applied,
            (b'Z', _) => {
                self.several_commits.remove(&self.answered);
                Meaning::Applied
            }
            _ => Meaning::None,
        };
        let part =
            Part { exchange: self.answered, meaning, is_last: kind == b'Z', ..Part::opaque(5 + body.len()) };
        self.answered += u64::from(part.is_last);
        if kind == b'E' && self.answered == self.sent {
            // Some clients send their Sync only when they have the result.
            self.transaction.has_failed = true;
        } else if part.is_last && self.answered >= self.sent && !self.needs_sync {
            self.sent = self.answered;
            self.transaction = match body {
                b"I" => Transaction::default(),
                _ => Transaction { is_block: true, has_failed: body == b"E", ..self.transaction },
            };
        }
        Ok(part)
    }
}

fn number_at(bytes: &[u8], at: usize) -> Result<u32, NoPart> {
    let number = bytes.get(at..).and_then(<[u8]>::first_chunk).ok_or(NoPart::Incomplete)?;
    Ok(u32::from_be_bytes(*number))
}

/// Returns the type and the body of the first message.
fn message(bytes: &[u8]) -> Result<(u8, &[u8]), NoPart> {
    match number_at(bytes, 1)? {
        len @ 4..=MAX_MESSAGE_BYTES if bytes[0].is_ascii_alphanumeric() => {
            Ok((bytes[0], bytes.get(5..1 + len as usize).ok_or(NoPart::Incomplete)?))
        }
        _ => Err(NoPart::OtherProtocol),
    }
}
