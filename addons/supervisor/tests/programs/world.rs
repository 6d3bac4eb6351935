use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use guest::Guest;
use guest::protocol::*;
use supervisor::{Supervisor, SupervisorCommand};
use tempfile::TempDir;

pub const SECOND: u64 = 1_000_000_000;
const SUPERVISOR: &str = env!("CARGO_BIN_EXE_test_supervisor");
const WALL_AT_START: i64 = 1_700_000_000 * SECOND as i64;
const SERVER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
/// The host `server` echoes at this port, resets a connection to the next at its first byte, and refuses all others.
const ECHO_PORT: u16 = 7;
const RESET_PORT: u16 = 8;

/// Returns the command that runs one function of the C program.
pub fn case(name: &str) -> Vec<String> {
    static EXECUTABLE: LazyLock<PathBuf> = LazyLock::new(|| {
        let executable = Path::new(env!("CARGO_TARGET_TMPDIR")).join("supervisor-cases");
        let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/programs/c");
        let mut compiler = Command::new("cc");
        compiler.current_dir(sources).args(["-std=gnu23", "-pthread", "main.c", "-o"]).arg(&executable);
        assert!(compiler.status().expect("a C compiler is installed").success(), "the tests need C23");
        executable
    });
    vec![EXECUTABLE.to_str().unwrap().to_owned(), name.to_owned()]
}

pub fn shell(script: &str) -> Vec<String> {
    ["sh", "-c", script].map(str::to_owned).into()
}

pub struct World {
    supervisor: Supervisor,
    launch: Launch,
    pub state_dir: TempDir,
    pub now: u64,
    pub inputs: Vec<Input>,
    /// Standard output and standard error.
    pub printed: String,
    /// All other outputs, except the bytes sent to `server`.
    pub outputs: Vec<Output>,
    pub trace: Vec<String>,
    /// The writes that the program may still make.
    pub write_limit: Option<WriteCounts>,
    connections: Vec<(SocketId, u16)>,
}

impl World {
    pub fn start(command: Vec<String>, seed: u8) -> Result<World, Error> {
        World::start_with(
            &SupervisorCommand { executable: SUPERVISOR.into(), args: Vec::new() },
            command,
            seed,
        )
    }

    /// Starts a program whose supervisor must use ptrace for all system calls.
    pub fn start_without_listener(command: Vec<String>, seed: u8) -> Result<World, Error> {
        let wrapper = case("without_listener");
        let args = vec![wrapper[1].clone().into(), SUPERVISOR.into()];
        World::start_with(&SupervisorCommand { executable: wrapper[0].clone().into(), args }, command, seed)
    }

    fn start_with(supervisor: &SupervisorCommand, command: Vec<String>, seed: u8) -> Result<World, Error> {
        let state_dir = tempfile::tempdir().unwrap();
        let launch = Launch {
            node: None,
            command,
            env: Vec::new(),
            working_dir: "/".into(),
            unlisted: Vec::new(),
            state_dir: state_dir.path().into(),
            host_name: "program".to_owned(),
            address: Ipv4Addr::new(10, 0, 0, 2),
            seed: [seed; 32],
            terminal: true,
            unprivileged: false,
            thread_delays: None,
            trace: true,
        };
        Ok(World {
            supervisor: Supervisor::start(supervisor, &launch)?,
            launch,
            state_dir,
            now: 0,
            inputs: vec![Input::Hosts(vec![("server".to_owned(), SERVER)])],
            printed: String::new(),
            outputs: Vec::new(),
            trace: Vec::new(),
            write_limit: None,
            connections: Vec::new(),
        })
    }

    /// Starts a program whose supervisor runs under a limit, such as `-v 100000`.
    pub fn start_under_ulimit(limit: &str, command: Vec<String>) -> Result<World, Error> {
        let args = vec!["-c".into(), format!("ulimit {limit} && exec \"$0\"").into(), SUPERVISOR.into()];
        World::start_with(&SupervisorCommand { executable: "sh".into(), args }, command, 1)
    }

    /// Kills the program, and starts another incarnation with the same directory.
    pub fn restart(&mut self, change: impl FnOnce(&mut Launch)) {
        change(&mut self.launch);
        let command = SupervisorCommand { executable: SUPERVISOR.into(), args: Vec::new() };
        self.supervisor = Supervisor::start(&command, &self.launch).unwrap();
    }

    /// Runs a command that must exit with 0 and cause no notice.
    pub fn succeed(command: Vec<String>, seed: u8) -> World {
        World::start(command, seed).unwrap().finish()
    }

    /// Runs a started program, which must exit with 0 and cause no notice.
    pub fn finish(mut self) -> World {
        assert_eq!(self.run(3600 * SECOND), Ok(Some(ExitStatus::Code(0))), "{}", self.printed);
        assert_eq!(self.notices(), []);
        self
    }

    /// Runs until the program exits, waits without a deadline, or reaches the given time or its write limit.
    pub fn run(&mut self, until: u64) -> Result<Option<ExitStatus>, Error> {
        while self.now < until {
            let slice = self.slice()?;
            self.trace.extend(slice.trace);
            for output in slice.outputs {
                if let Output::Exit(status) = output {
                    return Ok(Some(status));
                }
                if let Output::BeforeWrite(_) = output {
                    return Ok(None);
                }
                self.apply(output);
            }
            match slice.deadline {
                _ if !self.inputs.is_empty() => {}
                Some(deadline) => self.now = deadline.min(until).max(self.now),
                None => break,
            }
        }
        Ok(None)
    }

    /// Runs one slice, and leaves its outputs to the caller.
    pub fn slice(&mut self) -> Result<Slice, Error> {
        let (wall, inputs) = (WALL_AT_START + self.now as i64, std::mem::take(&mut self.inputs));
        let write_limit = self.write_limit;
        let slice = self.supervisor.resume(&Resume {
            monotonic: self.now,
            wall,
            inputs,
            write_limit,
            processor_budget: None,
        })?;
        self.now = slice.end;
        if let Some(limit) = &mut self.write_limit {
            limit.output -= slice.writes.output;
            limit.file -= slice.writes.file;
        }
        Ok(slice)
    }

    fn apply(&mut self, output: Output) {
        let port_of = |socket| self.connections.iter().find(|it| it.0 == socket).map(|it| it.1);
        match output {
            Output::Stdout(bytes) | Output::Stderr(bytes) => self.printed += &String::from_utf8_lossy(&bytes),
            Output::Connect { socket, address: SERVER, port: port @ (ECHO_PORT | RESET_PORT) } => {
                self.connections.push((socket, port));
                self.inputs.push(Input::Connected { socket });
            }
            Output::Connect { socket, .. } => {
                self.inputs.push(Input::ConnectFailed { socket, error: SocketError::Refused })
            }
            Output::Send { socket, bytes } if port_of(socket) == Some(ECHO_PORT) => {
                self.inputs.push(Input::Received { socket, bytes });
            }
            Output::Send { socket, .. } if port_of(socket) == Some(RESET_PORT) => {
                self.inputs.push(Input::Closed { socket, error: Some(SocketError::Reset) });
            }
            other => self.outputs.push(other),
        }
    }

    pub fn notices(&self) -> Vec<Notice> {
        let notice =
            |output: &Output| if let Output::Notice(notice) = output { Some(notice.clone()) } else { None };
        self.outputs.iter().filter_map(notice).collect()
    }
}
