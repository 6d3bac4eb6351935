//! `highwater ctl`: controls a cluster that runs in another process of the same user.
//!
//! A cluster listens on a Unix socket, named after its first port, in a directory that only its user can
//! access. A request is one line (`kill broker-1`); the response starts with a line `ok` or `error`.

mod error;
mod links;

use std::fs::{self, DirBuilder};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::cluster::{Cluster, NodeStatus};
use error::CommandError;
pub use error::RequestError;

/// Maximum length of a request, in bytes.
const MAX_REQUEST_LEN: u64 = 4096;
/// Time within which a client must send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Supported commands.
pub const VERBS: [&str; 10] =
    ["status", "kill", "power-off", "stop", "start", "pause", "resume", "cut", "slow", "heal"];

/// Returns the directory of the socket files: a per-user one in `$XDG_RUNTIME_DIR` or the temporary
/// directory.
fn directory() -> io::Result<PathBuf> {
    let user = rustix::process::getuid().as_raw();
    let base = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from).filter(|dir| dir.is_dir());
    let dir = base.unwrap_or_else(std::env::temp_dir).join(format!("highwater-ctl-{user}"));
    match DirBuilder::new().mode(0o700).create(&dir) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let meta = fs::symlink_metadata(&dir)?;
    if !meta.is_dir() || meta.uid() != user || meta.mode() & 0o077 != 0 {
        let message = format!("{} is accessible to other users: remove it", dir.display());
        return Err(io::Error::new(ErrorKind::PermissionDenied, message));
    }
    Ok(dir)
}

fn socket(port: u16) -> io::Result<PathBuf> {
    Ok(directory()?.join(format!("{port}.sock")))
}

/// Serves control requests until it is dropped.
pub struct Control {
    path: PathBuf,
    stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Control {
    /// Starts serving requests for a cluster, on the socket of its first port.
    pub fn listen(cluster: Arc<Cluster>) -> io::Result<Control> {
        let port = cluster.status().first().map_or(0, |node| node.port);
        let path = socket(port)?;
        // This process owns the port, so an existing socket file is stale.
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let listener = UnixListener::bind(&path)?;
        let stopped = Arc::new(AtomicBool::new(false));
        let flag = stopped.clone();
        let serve = move || {
            for stream in listener.incoming() {
                if flag.load(Ordering::Relaxed) {
                    return;
                }
                let cluster = cluster.clone();
                let reply = move || {
                    // Ignore errors from a client that disconnects early.
                    stream.and_then(|stream| reply(&cluster, stream)).ok();
                };
                // If no thread can be spawned, the client sees the connection close without a response.
                std::thread::Builder::new().name("control".into()).spawn(reply).ok();
            }
        };
        let thread = std::thread::Builder::new().name("control".into()).spawn(serve)?;
        Ok(Control { path, stopped, thread: Some(thread) })
    }
}

impl Drop for Control {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
        // Wake the thread, which is blocked in `accept`.
        let woken = UnixStream::connect(&self.path).is_ok();
        fs::remove_file(&self.path).ok();
        if let Some(thread) = self.thread.take().filter(|_| woken) {
            thread.join().ok();
        }
    }
}

fn reply(cluster: &Cluster, stream: UnixStream) -> io::Result<()> {
    stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
    let mut request = String::new();
    BufReader::new(&stream).take(MAX_REQUEST_LEN).read_line(&mut request)?;
    let words: Vec<&str> = request.split_whitespace().collect();
    let reply = match execute(cluster, &words) {
        Ok(text) => format!("ok\n{text}"),
        Err(message) => format!("error\n{message}"),
    };
    (&stream).write_all(reply.as_bytes())
}

fn execute(cluster: &Cluster, words: &[&str]) -> Result<String, CommandError> {
    let verb = *words.first().ok_or(CommandError::Empty)?;
    let act = match verb {
        "status" => return Ok(status(cluster)),
        verb if links::is_link_verb(verb) => {
            return links::change(cluster, verb, &words[1..]).map(|()| status(cluster));
        }
        "kill" => Cluster::kill,
        "power-off" => Cluster::power_off,
        "stop" => Cluster::stop,
        "start" => Cluster::start,
        "pause" => Cluster::pause,
        "resume" => Cluster::resume,
        other => return Err(CommandError::UnknownVerb(other.to_owned())),
    };
    if words.len() == 1 {
        return Err(CommandError::NoNode(verb.to_owned()));
    }
    words[1..].iter().try_for_each(|name| act(cluster, name))?;
    Ok(status(cluster))
}

/// Returns a line for each node and for each faulty link.
pub fn status(cluster: &Cluster) -> String {
    let nodes = cluster.status();
    let width = nodes.iter().map(|node| node.name.len()).max().unwrap_or(0);
    let line = |node: &NodeStatus| format!("{:width$}  localhost:{}  {}\n", node.name, node.port, node.phase);
    nodes.iter().map(line).collect::<String>() + &links::status(cluster)
}

/// Sends a request to the cluster whose first broker has this port, and waits for the response.
pub fn send_request(port: u16, words: &[String]) -> Result<String, RequestError> {
    let path = socket(port).map_err(RequestError::SocketDir)?;
    let mut stream = UnixStream::connect(path).map_err(|_| RequestError::NoCluster(port))?;
    stream.write_all((words.join(" ") + "\n").as_bytes()).map_err(RequestError::Connection)?;
    let mut reply = String::new();
    stream.read_to_string(&mut reply).map_err(RequestError::Connection)?;
    match reply.split_once('\n') {
        Some(("ok", text)) => Ok(text.to_owned()),
        Some(("error", message)) => Err(RequestError::Refused(message.to_owned())),
        _ => Err(RequestError::NoResponse),
    }
}
