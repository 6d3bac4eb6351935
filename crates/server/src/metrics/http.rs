//! HTTP endpoints `GET /metrics` for Prometheus and `GET /health` for monitoring. They listen on loopback
//! only and serve one request at a time.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::{Sample, page};
use crate::status::Phase;

/// Maximum length of a request head, in bytes.
const MAX_HEAD_LEN: usize = 8 << 10;
/// Time within which a client must send its request, and accept the response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Nodes whose metrics can be served.
pub trait Source: Send + Sync {
    /// Returns the name and phase of each node.
    fn phases(&self) -> Vec<(Arc<str>, Phase)>;
    /// Returns the counters and gauges of the nodes. Paused nodes contribute none.
    fn samples(&self) -> Vec<Sample>;
}

/// Serves the endpoints until it is dropped.
pub struct Metrics {
    /// Port on the loopback interface.
    pub port: u16,
    stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Metrics {
    /// Binds a loopback port, or any free one if `port` is 0.
    pub fn bind(port: u16) -> io::Result<TcpListener> {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))
    }

    /// Starts serving the nodes of `source` on the listener.
    pub fn listen(listener: TcpListener, source: Arc<dyn Source>) -> io::Result<Metrics> {
        let port = listener.local_addr()?.port();
        let stopped = Arc::new(AtomicBool::new(false));
        let flag = stopped.clone();
        let serve = move || {
            for stream in listener.incoming() {
                if flag.load(Ordering::Relaxed) {
                    return;
                }
                // Ignore errors from a client that disconnects early.
                stream.and_then(|stream| respond(stream, &*source)).ok();
            }
        };
        let thread = std::thread::Builder::new().name("metrics".into()).spawn(serve)?;
        Ok(Metrics { port, stopped, thread: Some(thread) })
    }
}

impl Drop for Metrics {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
        // Wake the thread, which is blocked in `accept`.
        let woken = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).is_ok();
        if let Some(thread) = self.thread.take().filter(|_| woken) {
            thread.join().ok();
        }
    }
}

fn respond(mut stream: TcpStream, source: &dyn Source) -> io::Result<()> {
    let head = head(&mut stream)?;
    let mut words = head.split_whitespace();
    let (status, body) = match (words.next(), words.next()) {
        (Some("GET" | "HEAD"), Some(target)) => match target.split('?').next() {
            Some("/metrics") => ("200 OK", page(&source.samples())),
            Some("/health") => health(&source.phases()),
            _ => ("404 Not Found", "not found: use /metrics or /health\n".to_owned()),
        },
        (Some(_), Some(_)) => ("405 Method Not Allowed", "only GET and HEAD are supported\n".to_owned()),
        _ => ("400 Bad Request", "malformed HTTP request\n".to_owned()),
    };
    let (length, sent) = (body.len(), if head.starts_with("HEAD") { "" } else { &body });
    stream.set_write_timeout(Some(REQUEST_TIMEOUT))?;
    write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{sent}"
    )
}

/// Reads the request up to the empty line, subject to the size limit and the timeout.
fn head(stream: &mut TcpStream) -> io::Result<String> {
    let started = Instant::now();
    let (mut head, mut buffer) = (Vec::new(), [0; 1024]);
    while head.len() < MAX_HEAD_LEN && !head.windows(4).any(|end| end == b"\r\n\r\n") {
        let remaining = REQUEST_TIMEOUT.saturating_sub(started.elapsed());
        if remaining.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.set_read_timeout(Some(remaining))?;
        match stream.read(&mut buffer)? {
            0 => break,
            read => head.extend_from_slice(&buffer[..read]),
        }
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

/// Returns status 200 if all nodes are serving, and a body with each node's phase.
fn health(phases: &[(Arc<str>, Phase)]) -> (&'static str, String) {
    let all_running = phases.iter().all(|(_, phase)| *phase == Phase::Running);
    let body = phases.iter().map(|(name, phase)| format!("{name} {phase}\n")).collect();
    (if all_running { "200 OK" } else { "503 Service Unavailable" }, body)
}
