//! Rules: which requests they select, what happens to those, and how often.

use std::collections::BTreeMap;
use std::fmt;

use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};

use super::SqlState;
use crate::ProcId;
use crate::time::Duration;

/// Identifies a rule. The caller that adds the rule chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RuleId(pub u32);

#[derive(Clone, Debug, PartialEq)]
pub struct Rule {
    pub id: RuleId,
    pub filter: Filter,
    /// The number of matching requests that pass before the first hit.
    pub skip: u64,
    /// The number of hits; `None` is unlimited.
    pub times: Option<u64>,
    pub action: Action,
}

/// A kind of request: one of Kafka, one [between programs](Api::BETWEEN_PROGRAMS), or a program's [write](Api::WRITES).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Api {
    Kafka(ApiKey),
    /// A node's Fetch of the metadata log. Between nodes, `Kafka(Fetch)` is only that of a follower.
    MetadataFetch,
    /// The request to PostgreSQL that commits a write.
    SqlCommit,
    /// A statement to PostgreSQL that writes, inside or outside a transaction.
    SqlWrite,
    HttpRequest,
    /// A write of the program that has connected. Its response is the next write of the other.
    TcpWrite,
    /// A program's write to its standard output.
    OutputWrite,
    /// A program's system call that changes a regular file, or creates, renames or removes an entry of a directory.
    FileWrite,
}

impl Api {
    pub const BETWEEN_PROGRAMS: [Api; 4] = [Api::SqlCommit, Api::SqlWrite, Api::HttpRequest, Api::TcpWrite];
    pub const WRITES: [Api; 2] = [Api::OutputWrite, Api::FileWrite];

    pub fn name(self) -> &'static str {
        match self {
            Api::Kafka(key) => key.name(),
            Api::MetadataFetch => "metadata Fetch",
            Api::SqlCommit => "SqlCommit",
            Api::SqlWrite => "SqlWrite",
            Api::HttpRequest => "HttpRequest",
            Api::TcpWrite => "TcpWrite",
            Api::OutputWrite => "OutputWrite",
            Api::FileWrite => "FileWrite",
        }
    }

    /// Returns true for one of [`Api::WRITES`].
    pub fn is_write(self) -> bool {
        Api::WRITES.contains(&self)
    }

    pub fn kafka(self) -> Option<ApiKey> {
        match self {
            Api::Kafka(key) => Some(key),
            Api::MetadataFetch => Some(ApiKey::Fetch),
            _ => None,
        }
    }
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The process to which a request was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receiver {
    /// The id of the node that gets a client's request.
    Broker(i32),
    /// The node that gets another node's request.
    Node(ProcId),
    Program(ProcId),
    /// The sender's own host, which takes its [writes](Api::WRITES).
    Host,
}

/// The conditions that a request must meet. `None` accepts everything.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Filter {
    pub apis: Vec<Api>,
    /// Whether the senders, which `clients` selects, are nodes. No rule matches the requests of both nodes and clients.
    pub is_between_nodes: bool,
    pub clients: Option<Vec<ProcId>>,
    /// Node ids.
    pub brokers: Option<Vec<i32>>,
    /// The processes of programs or nodes. With several clusters, node ids are not unique.
    pub receivers: Option<Vec<ProcId>>,
    pub topic: Option<String>,
    pub group: Option<String>,
    /// Whether only the retries of the first hit match after it.
    pub follows_retries: bool,
}

impl Filter {
    /// Returns true if it selects a follower's Fetch by a topic, which only the first request of a session names.
    pub(crate) fn needs_follower_sessions(&self) -> bool {
        self.is_between_nodes && self.topic.is_some() && self.apis.contains(&Api::Kafka(ApiKey::Fetch))
    }
}

/// The point at which a rule acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Before the broker has applied the request.
    Request,
    /// After the broker has applied the request, and before the client has the response.
    Response,
    /// After the whole response has left. Only signals between programs have this stage.
    Answered,
}

/// The action on a request. `P` names processes: a scenario has names, and a rule has ids.
#[derive(Clone, Debug, PartialEq)]
pub enum Action<P = ProcId> {
    /// Loses the frame. The connection is closed if `close` is set, and otherwise delivers nothing from then on.
    Drop {
        stage: Stage,
        close: bool,
    },
    /// Loses the frame between two programs. The connection delivers nothing from then on, even after the rule has ended.
    Hang(Stage),
    /// Responds with the first of these errors that Kafka can return to the request, which the broker never gets. A
    /// [`Hit`] has only that error.
    Error(Vec<ErrorCode>),
    /// What `Error` becomes for an error that Kafka returns only after it has applied the request.
    ErrorAfterApplying(ErrorCode),
    /// Responds with this status to an HTTP request, which the receiver never gets, and closes the connection.
    Status(u16),
    /// Makes a statement fail in PostgreSQL, and puts this error into the response.
    SqlState(&'static SqlState),
    Delay {
        stage: Stage,
        by: Nanos,
    },
    /// Holds the frame until the rule ends.
    Hold(Stage),
    Process {
        stage: Stage,
        fault: ProcessFault,
        victim: Victim<P>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessFault {
    /// SIGKILL. If it ends the sender or the receiver, the frame is lost.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP, and SIGCONT after this time. If it pauses one of the two, the frame is delayed for as long.
    Pause(Nanos),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Victim<P = ProcId> {
    /// The process that sent the request.
    Sender,
    /// The program or the node to which it was sent.
    Receiver,
    Processes(Vec<P>),
}

impl<P> Action<P> {
    pub fn stage(&self) -> Stage {
        match self {
            Action::Error(_) | Action::Status(_) => Stage::Request,
            Action::ErrorAfterApplying(_) | Action::SqlState(_) => Stage::Response,
            Action::Drop { stage, .. }
            | Action::Delay { stage, .. }
            | Action::Hold(stage)
            | Action::Hang(stage)
            | Action::Process { stage, .. } => *stage,
        }
    }

    /// Returns the same action with other names for its processes.
    pub fn try_map<Q, E>(&self, convert: impl FnOnce(&[P]) -> Result<Vec<Q>, E>) -> Result<Action<Q>, E> {
        Ok(match *self {
            Action::Drop { stage, close } => Action::Drop { stage, close },
            Action::Error(ref codes) => Action::Error(codes.clone()),
            Action::ErrorAfterApplying(code) => Action::ErrorAfterApplying(code),
            Action::Delay { stage, by } => Action::Delay { stage, by },
            Action::Status(status) => Action::Status(status),
            Action::Hold(stage) => Action::Hold(stage),
            Action::Hang(stage) => Action::Hang(stage),
            Action::SqlState(state) => Action::SqlState(state),
            Action::Process { stage, fault, ref victim } => {
                let victim = match victim {
                    Victim::Sender => Victim::Sender,
                    Victim::Receiver => Victim::Receiver,
                    Victim::Processes(procs) => Victim::Processes(convert(procs)?),
                };
                Action::Process { stage, fault, victim }
            }
        })
    }
}

impl Action {
    /// Returns true if the action loses the frame of its stage, and with it the rest of the connection.
    pub(super) fn loses_frame(&self, sender: ProcId, receiver: Receiver) -> bool {
        match self {
            Action::Drop { .. } | Action::Hang(_) => true,
            Action::Process { fault: ProcessFault::Kill, victim, .. } => {
                victim.includes_an_end(sender, receiver)
            }
            _ => false,
        }
    }
}

impl Victim {
    /// `receiver` is `None` where the driver does not know the process, and refuses to signal it.
    pub(super) fn resolve(&self, sender: ProcId, receiver: Option<ProcId>) -> Vec<ProcId> {
        match self {
            Victim::Sender => vec![sender],
            Victim::Receiver => vec![receiver.expect("only a known receiver is signalled")],
            Victim::Processes(procs) => procs.clone(),
        }
    }

    pub(super) fn includes_an_end(&self, sender: ProcId, receiver: Receiver) -> bool {
        let Victim::Processes(procs) = self else { return true };
        procs.iter().any(|proc| {
            *proc == sender || [Receiver::Program(*proc), Receiver::Node(*proc)].contains(&receiver)
        })
    }
}

impl<P: fmt::Display> Action<P> {
    /// Returns the action on requests of `api` as an instruction: `drop the response and close the connection`.
    pub fn describe(&self, api: Api) -> String {
        let when = match (self.stage(), api) {
            (Stage::Request, Api::Kafka(_)) => "before the broker has applied the request",
            (Stage::Response, Api::Kafka(_)) => "after the broker has applied the request",
            (Stage::Request, _) if api.is_write() => "just before the write",
            (Stage::Response, _) if api.is_write() => "just after the write",
            (Stage::Request, _) => "before the request arrives",
            (Stage::Response, _) => "between the request and its response",
            (Stage::Answered, _) => "after the response has left",
        };
        self.describe_at(when)
    }

    /// Like [`Action::describe`], for a request whose receiver may be a controller.
    pub fn describe_between_nodes(&self) -> String {
        let is_before = self.stage() == Stage::Request;
        self.describe_at(if is_before {
            "before the request is applied"
        } else {
            "after the request is applied"
        })
    }

    fn describe_at(&self, when: &str) -> String {
        let frame = if self.stage() == Stage::Request { "request" } else { "response" };
        match self {
            Action::Drop { close: true, .. } => format!("drop the {frame} and close the connection"),
            Action::Drop { close: false, .. } => format!("drop the {frame} and all that follows it"),
            Action::Hang(_) => format!("drop the {frame} and never close the connection"),
            Action::SqlState(state) => format!("fail the statement with {} ({})", state.code, state.name),
            Action::Error(codes) => {
                let names: Vec<&str> = codes.iter().map(|code| code.name()).collect();
                format!("respond with {}", names.join(" or "))
            }
            Action::ErrorAfterApplying(code) => format!("respond with {code} {when}"),
            Action::Status(status) => format!("respond with status {status}"),
            Action::Delay { by, .. } => format!("delay the {frame} by {}", Duration(by.0)),
            Action::Hold(_) => format!("hold the {frame}"),
            Action::Process { fault, victim, .. } => {
                let victim = match victim {
                    Victim::Sender => "the sender".to_owned(),
                    Victim::Receiver => "the receiver".to_owned(),
                    Victim::Processes(procs) => procs.iter().map(P::to_string).collect::<Vec<_>>().join(", "),
                };
                match fault {
                    ProcessFault::Kill => format!("kill {victim} {when}"),
                    ProcessFault::Stop => format!("stop {victim} {when}"),
                    ProcessFault::Pause(span) => format!("pause {victim} for {} {when}", Duration(span.0)),
                }
            }
        }
    }
}

/// A rule has acted on a request or on its response.
#[derive(Clone, Debug, PartialEq)]
pub struct Hit {
    pub rule: RuleId,
    pub client: ProcId,
    pub receiver: Receiver,
    pub api: Api,
    pub action: Action,
}

impl Hit {
    /// Returns true if the request is neither applied nor answered.
    pub fn loses_request(&self) -> bool {
        self.action.stage() == Stage::Request && self.action.loses_frame(self.client, self.receiver)
    }

    /// Returns true if the request was applied, and its sender gets no response.
    pub fn loses_response(&self) -> bool {
        self.action.stage() == Stage::Response && self.action.loses_frame(self.client, self.receiver)
    }
}

/// The parts that a request has in common with its retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetryKey {
    /// Only the receiver, since a client batches anew for a retry. With several clusters, it takes the process to tell.
    Kafka(Receiver, Option<ProcId>),
    /// A hash of the method, the URL and the body.
    Http(blake3::Hash),
}

/// The request whose retries a rule follows.
#[derive(Clone, Debug)]
struct Followed {
    key: RetryKey,
    /// The claims that were not refunded, at least one.
    claims: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Rules {
    /// In the order in which they were added. Their `skip` and `times` count down.
    all: Vec<Rule>,
    followed: BTreeMap<RuleId, Followed>,
}

impl Rules {
    pub fn add(&mut self, rule: Rule) {
        self.all.push(rule);
    }

    pub fn remove(&mut self, has_ended: impl Fn(RuleId) -> bool) {
        self.all.retain(|rule| !has_ended(rule.id));
        self.followed.retain(|id, _| !has_ended(*id));
    }

    pub fn all(&self) -> impl Iterator<Item = &Rule> {
        self.all.iter()
    }

    /// Returns the rules that have hits left.
    pub fn active(&self) -> impl Iterator<Item = &Rule> {
        self.all.iter().filter(|rule| rule.times != Some(0))
    }

    /// Returns true if a rule that has hits left satisfies `test`.
    pub(crate) fn any_active(&self, test: impl Fn(&Rule) -> bool) -> bool {
        self.active().any(test)
    }

    /// Returns the first rule that acts on a request, and uses up one of its hits. Earlier rules that match count the
    /// request as skipped; later ones do not see it. `resolve` returns what a rule does to this request, if anything.
    /// A rule that follows retries does not see a request without a `key`.
    pub fn claim(
        &mut self,
        key: Option<RetryKey>,
        matches: impl Fn(&Rule) -> bool,
        mut resolve: impl FnMut(&Rule) -> Option<Action>,
    ) -> Option<(RuleId, Action)> {
        for rule in self.all.iter_mut().filter(|rule| rule.times != Some(0) && matches(rule)) {
            let is_followed = |key| self.followed.get(&rule.id).is_none_or(|first| first.key == key);
            if rule.filter.follows_retries && !key.is_some_and(is_followed) {
                continue;
            }
            if rule.skip > 0 {
                rule.skip -= 1;
                continue;
            }

            let Some(action) = resolve(rule) else { continue };
            rule.times = rule.times.map(|times| times - 1);
            if let Some(key) = key.filter(|_| rule.filter.follows_retries) {
                self.followed.entry(rule.id).or_insert(Followed { key, claims: 0 }).claims += 1;
            }
            return Some((rule.id, action));
        }
        None
    }

    /// Returns the hit that [`claim`](Self::claim) used up for a response that never came, or that it cannot act on.
    pub fn refund(&mut self, id: RuleId) {
        if let Some(rule) = self.all.iter_mut().find(|rule| rule.id == id) {
            rule.times = rule.times.map(|times| times + 1);
        }
        if let Some(followed) = self.followed.get_mut(&id) {
            followed.claims -= 1;
            if followed.claims == 0 {
                self.followed.remove(&id);
            }
        }
    }
}
