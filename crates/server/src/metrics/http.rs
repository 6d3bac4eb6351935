//! `GET /metrics` for Prometheus, `GET /health` for whoever watches: on this machine only, one request after the other.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::{Sample, page};
use crate::board::Phase;

/// The head of a request is shorter than this.
const LONGEST: usize = 8 << 10;
/// Whoever connects asks at once, and takes the answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// Nodes that can be measured.
pub trait Source: Send + Sync {
    /// The name of each, and where it stands.
    fn phases(&self) -> Vec<(Arc<str>, Phase)>;
    /// What they count and measure. Those that stand still say nothing.
    fn samples(&self) -> Vec<Sample>;
}

/// Answers until it is dropped.
pub struct Metrics {
    /// Its port on this machine.
    pub port: u16,
    ended: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Metrics {
    /// Takes a port of this machine, or any free one if it is 0.
    pub fn bind(port: u16) -> io::Result<TcpListener> {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))
    }

    /// Begins to answer for nodes at that port.
    pub fn listen(listener: TcpListener, source: Arc<dyn Source>) -> io::Result<Metrics> {
        let port = listener.local_addr()?.port();
        let ended = Arc::new(AtomicBool::new(false));
        let flag = ended.clone();
        let serve = move || {
            for stream in listener.incoming() {
                if flag.load(Ordering::Relaxed) {
                    return;
                }
                // Whoever went away before the answer does not miss it.
                stream.and_then(|stream| answer(stream, &*source)).ok();
            }
        };
        let thread = std::thread::Builder::new().name("metrics".into()).spawn(serve)?;
        Ok(Metrics { port, ended, thread: Some(thread) })
    }
}

impl Drop for Metrics {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        // Its thread waits for somebody to come.
        let woken = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).is_ok();
        if let Some(thread) = self.thread.take().filter(|_| woken) {
            thread.join().ok();
        }
    }
}

fn answer(mut stream: TcpStream, source: &dyn Source) -> io::Result<()> {
    let head = head(&mut stream)?;
    let mut words = head.split_whitespace();
    let (status, body) = match (words.next(), words.next()) {
        (Some("GET" | "HEAD"), Some(target)) => match target.split('?').next() {
            Some("/metrics") => ("200 OK", page(&source.samples())),
            Some("/health") => health(&source.phases()),
            _ => ("404 Not Found", "there are /metrics and /health\n".to_owned()),
        },
        (Some(_), Some(_)) => ("405 Method Not Allowed", "only GET is answered\n".to_owned()),
        _ => ("400 Bad Request", "this is HTTP\n".to_owned()),
    };
    let (length, sent) = (body.len(), if head.starts_with("HEAD") { "" } else { &body });
    stream.set_write_timeout(Some(PATIENCE))?;
    write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{sent}"
    )
}

/// The request up to the empty line, or as much of it as came in time.
fn head(stream: &mut TcpStream) -> io::Result<String> {
    let begun = Instant::now();
    let (mut head, mut buffer) = (Vec::new(), [0; 1024]);
    while head.len() < LONGEST && !head.windows(4).any(|end| end == b"\r\n\r\n") {
        let left = PATIENCE.saturating_sub(begun.elapsed());
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.set_read_timeout(Some(left))?;
        match stream.read(&mut buffer)? {
            0 => break,
            read => head.extend_from_slice(&buffer[..read]),
        }
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

/// 200 if all nodes serve, and where each stands.
fn health(phases: &[(Arc<str>, Phase)]) -> (&'static str, String) {
    let serves = phases.iter().all(|(_, phase)| *phase == Phase::Running);
    let body = phases.iter().map(|(name, phase)| format!("{name} {phase}\n")).collect();
    (if serves { "200 OK" } else { "503 Service Unavailable" }, body)
}
