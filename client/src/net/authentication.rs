//! Authentication of connections, and its failures, which the owner reports and does not retry.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use rand_core::Rng as _;
use wire::Rope;
use wire::sans_io::{ConnId, Instant};
use wire::security::{ClientSession, SessionContext};

use super::NetworkClient;
use crate::error::ClientError;
use crate::event::{ClientEvent, WarningKind};
use crate::io::{Output, Outputs};

/// An `AuthenticationException`, and the node whose connection it has ended.
#[derive(Clone, Debug)]
pub struct AuthenticationFailure {
    pub node: i32,
    pub error: ClientError,
}

impl<C> NetworkClient<C> {
    /// Takes the last failure of SASL or of a TLS handshake.
    #[inline]
    pub fn take_authentication_failure(&mut self) -> Option<Box<AuthenticationFailure>> {
        self.authentication_failure.take()
    }

    /// Starts to log in on a new connection, if the client uses SASL.
    pub(super) fn start_session(&mut self, index: usize, conn: ConnId, out: &mut Outputs) {
        let Some(login) = &self.settings.security.login else { return };
        let (session, frame) = ClientSession::start(login.mechanism(), &self.settings.client_id);
        self.nodes[index].session = Some(Box::new(session));
        out.items.push(Output::Send { conn, frame });
    }

    #[cold]
    #[inline(never)]
    pub(super) fn on_sasl_response(
        &mut self,
        now: Instant,
        index: usize,
        conn: ConnId,
        frame: &Rope,
        out: &mut Outputs,
    ) {
        let session = self.nodes[index].session.as_mut().expect("the session expected this response");
        let login = self.settings.security.login.as_mut().expect("only a client with a login has sessions");
        let cx = SessionContext { now, login, fill_random: &mut |bytes| self.rng.fill_bytes(bytes) };
        match session.on_response(cx, frame) {
            Ok(frames) => {
                out.items.extend(frames.into_iter().map(|frame| Output::Send { conn, frame }));
                self.finish_connecting(now, index, out);
            }
            Err(error) => {
                self.record_failure(index, ClientError::from_code(error.code, Some(&error.message)), out);
                self.drop_connection(now, index, false, out);
            }
        }
    }

    #[cold]
    #[inline(never)]
    pub(super) fn on_handshake_failed(
        &mut self,
        now: Instant,
        conn: ConnId,
        message: String,
        out: &mut Outputs,
    ) {
        let Some(index) = self.index_of_connection(conn) else { return };
        let class = "org.apache.kafka.common.errors.SslAuthenticationException";
        let cause =
            ClientError { class: "javax.net.ssl.SSLHandshakeException", ..ClientError::kafka(message) };
        self.record_failure(
            index,
            ClientError { class, ..ClientError::kafka("SSL handshake failed") }.caused_by(cause),
            out,
        );
        self.nodes[index].conn = None;
        self.on_disconnected(now, index, false);
    }

    fn record_failure(&mut self, index: usize, error: ClientError, out: &mut Outputs) {
        let node = &self.nodes[index];
        let text = format!(
            "Connection to node {} ({}) failed authentication due to: {error}",
            node.id, node.endpoint
        );
        out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text });
        self.authentication_failure = Some(Box::new(AuthenticationFailure { node: node.id, error }));
    }
}

#[inline(never)]
pub(super) fn transmit(
    session: &mut ClientSession,
    now: Instant,
    conn: ConnId,
    frame: Rope,
    out: &mut Outputs,
) {
    out.items.extend(session.send(now, frame).map(|frame| Output::Send { conn, frame }));
}
