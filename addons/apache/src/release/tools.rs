//! Runs a tool to its end. It does not outlive this process.

use std::fs::File;
use std::io::{Read, Seek};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use guest::protocol::{DiskChange, ExitStatus, Input, Launch, NodeFiles, Output, Resume};
use os::process_group::ProcessGroup;
use world::time::WALL_EPOCH_MS;

use super::error::{ReleaseError, at};
use super::{Context, Release};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A tool in virtual time that has not ended after this many nanoseconds waits for something that never comes.
const VIRTUAL_TIME_LIMIT: u64 = 600_000_000_000;

/// The inner error has the output of a tool that has failed.
pub type ToolResult = Result<Result<(), String>, ReleaseError>;

#[expect(clippy::disallowed_methods, reason = "this waits for a real process, outside any run")]
pub fn run_natively(command: &mut Command, context: &Context<'_>) -> ToolResult {
    let program = Path::new(command.get_program()).to_owned();
    let mut output = tempfile::tempfile().map_err(at(&std::env::temp_dir()))?;
    let copy = |file: &File| file.try_clone().map_err(at(&program));
    command.stdin(Stdio::null()).stdout(copy(&output)?).stderr(copy(&output)?);
    let mut process = ProcessGroup::spawn(command).map_err(at(&program))?;
    while !process.has_ended() {
        if context.handle.is_stopped() {
            return Err(ReleaseError::Interrupted);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    if process.end().map_err(at(&program))?.success() {
        return Ok(Ok(()));
    }
    let mut text = Vec::new();
    output.rewind().and_then(|()| output.read_to_end(&mut text)).map_err(at(&program))?;
    Ok(Err(String::from_utf8_lossy(&text).into_owned()))
}

/// Runs a class of a release in virtual time, so that the files which it writes are always the same. It sees `state_dir`
/// as a node does.
pub fn run_in_virtual_time(
    release: &Release,
    arguments: &[&str],
    state_dir: &Path,
    files: NodeFiles,
) -> Result<(), String> {
    let mut command = release.java_command(&[]);
    command.extend(arguments.iter().map(|argument| (*argument).to_owned()));
    let launch = Launch {
        command,
        env: vec![("TZ".to_owned(), "UTC".to_owned())],
        working_dir: release.dir().to_owned(),
        unlisted: Vec::new(),
        state_dir: state_dir.to_owned(),
        host_name: "localhost".to_owned(),
        address: Ipv4Addr::LOCALHOST,
        seed: [0; 32],
        unprivileged: false,
        terminal: false,
        thread_delays: None,
        trace: false,
        node: Some(files),
    };
    let mut supervisor = release.host.launcher.launch(&launch).map_err(|error| error.to_string())?;
    let (mut now, mut inputs, mut printed) = (0, vec![Input::Hosts(Vec::new())], Vec::new());
    while now < VIRTUAL_TIME_LIMIT {
        let wall = WALL_EPOCH_MS * 1_000_000 + now as i64;
        let resume = Resume {
            monotonic: now,
            wall,
            inputs: std::mem::take(&mut inputs),
            processor_budget: None,
            write_limit: None,
        };
        let slice = supervisor.resume(&resume).map_err(|error| error.to_string())?;
        for output in slice.outputs {
            match output {
                Output::Stdout(bytes) | Output::Stderr(bytes) => printed.extend(bytes),
                Output::Disk(DiskChange::Sync { thread, .. }) => inputs.push(Input::Synced { thread }),
                Output::Exit(ExitStatus::Code(0)) => return Ok(()),
                Output::Exit(_) => return Err(String::from_utf8_lossy(&printed).into_owned()),
                _ => {}
            }
        }
        now = if inputs.is_empty() { slice.deadline.unwrap_or(VIRTUAL_TIME_LIMIT) } else { slice.end };
    }
    Err("it does not end".to_owned())
}
