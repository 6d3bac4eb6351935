//! The authorizer's state that lives as long as a connection.

use alloc::boxed::Box;
use alloc::string::String;

use wire::sans_io::ConnId;
use wire::sorted::SortedSet;
use wire::{EncodeError, Rope, Uuid};

use super::{Amendment, Conn, Net, RequestToken};
use crate::Requester;
use crate::denial::DenialLog;
use crate::io::Listener;

/// The authorizer's state for one inbound connection.
#[derive(Clone, Debug, Default)]
pub(super) struct ConnAuthorization {
    /// A connection has one request in progress, and so at most one amendment.
    amendment: Option<Amendment>,
    write_grants: WriteGrants,
}

/// What one connection was allowed to write under one version of the ACLs.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteGrants {
    pub acl_version: i64,
    pub topics: SortedSet<Uuid>,
    pub transactional_id: Option<String>,
}

impl Net {
    /// Returns the listener and the peer of an inbound connection.
    pub(crate) fn inbound_peer(&self, conn: ConnId) -> Option<(Listener, &Requester)> {
        let Conn::In(inbound) = self.conns.get(conn)? else { return None };
        Some((inbound.listener(), inbound.requester(false)?))
    }

    /// Registers changes for the response to a request.
    pub(crate) fn amend_response(&mut self, amendment: Amendment) {
        if let Some(state) = self.authorization(amendment.token.conn) {
            state.amendment = Some(amendment);
            self.amends_responses = true;
        }
    }

    /// Applies the changes that were registered for this response.
    #[inline(never)]
    pub(super) fn amended(&mut self, token: RequestToken, frame: Rope) -> Result<Rope, EncodeError> {
        // An Envelope that failed as a whole leaves its amendment behind.
        match self.authorization(token.conn).and_then(|state| state.amendment.take()) {
            Some(amendment) if amendment.token == token => amendment.apply(&frame),
            _ => Ok(frame),
        }
    }

    #[inline]
    pub(crate) fn write_grants(&mut self, conn: ConnId) -> Option<&mut WriteGrants> {
        Some(&mut self.authorization(conn)?.write_grants)
    }

    pub(crate) fn denial_log(&mut self) -> &mut DenialLog {
        &mut self.denial_log
    }

    #[inline]
    fn authorization(&mut self, conn: ConnId) -> Option<&mut ConnAuthorization> {
        Some(self.conns.inbound(conn)?.authorization.get_or_insert_with(Box::default))
    }
}
