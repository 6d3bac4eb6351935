//! The last request of a run for each partition, transactional id and group, which shows where a stall began.

use std::collections::{BTreeMap, BTreeSet};

use wire::sans_io::ConnId;
use wire::{ApiKey, ErrorCode};

use super::Stamp;
use crate::verdict::concerns::{Concern, Errors, Scope};
use crate::verdict::frames::Header;

#[derive(Clone, Debug, Default)]
pub struct LastRequests {
    pub by_concern: BTreeMap<Concern, LastRequest>,
    /// The partitions of each fetch session, by its broker and id. A request of the session need not name them.
    sessions: BTreeMap<(i32, i32), BTreeSet<Concern>>,
}

#[derive(Clone, Copy, Debug)]
pub struct LastRequest {
    pub api: ApiKey,
    pub broker: i32,
    pub sent: Stamp,
    pub end: RequestEnd,
    /// The number of failures since the last known success. Of requests in flight together, only the last is followed.
    pub earlier_failures: u32,
    /// The time of the first of the consecutive requests with this API, and their number.
    pub series: (Stamp, u32),
    /// The connection and the correlation id.
    id: (ConnId, i32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestEnd {
    Open,
    Disconnected(Stamp),
    Response(Stamp, ErrorCode),
}

impl LastRequest {
    pub fn has_succeeded(&self) -> bool {
        matches!(self.end, RequestEnd::Response(_, error) if error.is_none())
    }

    pub fn has_failed(&self) -> bool {
        self.end != RequestEnd::Open && !self.has_succeeded()
    }

    /// Returns the time of a failure after which a client is expected to try again.
    pub fn retriable_failure(&self) -> Option<Stamp> {
        match self.end {
            RequestEnd::Disconnected(at) => Some(at),
            RequestEnd::Response(at, error) if error.is_error() && error.retriable() => Some(at),
            _ => None,
        }
    }
}

impl LastRequests {
    pub(super) fn on_request(
        &mut self,
        sent: Stamp,
        (conn, broker): (ConnId, i32),
        header: Header,
        scope: Scope,
    ) {
        let Scope { mut concerns, session, has_all_topics } = scope;
        if has_all_topics {
            concerns.extend(self.by_concern.keys().filter(|it| matches!(it, Concern::Metadata(_))).cloned());
        }
        if let Some((id, forgotten)) = session
            && let Some(members) = self.sessions.get_mut(&(broker, id))
        {
            members.extend(concerns);
            members.retain(|member| !forgotten.contains(member));
            concerns = members.iter().cloned().collect();
        }
        for concern in concerns {
            let before = self.by_concern.get(&concern);
            let failures =
                |last: &LastRequest| last.earlier_failures.saturating_add(last.has_failed().into());
            let (since, count) =
                before.filter(|last| last.api == header.api).map_or((sent, 0), |last| last.series);
            let request = LastRequest {
                api: header.api,
                broker,
                sent,
                end: RequestEnd::Open,
                earlier_failures: before.filter(|last| !last.has_succeeded()).map_or(0, failures),
                series: (since, count.saturating_add(1)),
                id: (conn, header.correlation_id),
            };
            self.by_concern.insert(concern, request);
        }
    }

    /// `errors` is called only if the request is still the last one for a concern.
    pub(super) fn on_response(
        &mut self,
        at: Stamp,
        id: (ConnId, i32),
        errors: impl FnOnce() -> Option<Errors>,
    ) {
        let mut answered: Vec<_> = self.by_concern.iter_mut().filter(|(_, last)| last.id == id).collect();
        let Some(broker) = answered.first().map(|(_, last)| last.broker) else { return };
        let Some(errors) = errors() else { return };
        for (concern, last) in &mut answered {
            last.end = RequestEnd::Response(at, errors.of(concern));
        }
        if errors.session_id != 0 && !self.sessions.contains_key(&(broker, errors.session_id)) {
            let members: BTreeSet<Concern> =
                answered.into_iter().map(|(concern, _)| concern.clone()).collect();
            self.sessions.retain(|(other, _), older| {
                *other != broker || !older.is_empty() && older.is_disjoint(&members)
            });
            self.sessions.insert((broker, errors.session_id), members);
        }
    }

    pub(super) fn on_closed(&mut self, at: Stamp, conn: ConnId) {
        for last in
            self.by_concern.values_mut().filter(|last| last.id.0 == conn && last.end == RequestEnd::Open)
        {
            last.end = RequestEnd::Disconnected(at);
        }
    }
}
