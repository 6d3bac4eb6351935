//! The clients and commands of a scenario, each on a thread of its own.

use std::thread::JoinHandle;

use server::client::{Outside, Stage, Told};
use sim::runner::build;
use sim::runner::play::Stop;
use sim::scenario::Client;
use sim::world::chance::derive_seed;
use sim::world::{ClientBoot, ClientMaker, Happened, Make, ProcEvent, ProcId, What};
use wire::sorted::SortedMap;

use crate::play::{Live, at};

/// What a client exits with that was killed.
const KILLED: i32 = 137;

/// A process that is no node.
struct Hand {
    outside: Outside,
    thread: JoinHandle<()>,
    /// Its exit status, once it has ended.
    exit: Option<i32>,
}

/// All processes of a run.
pub(crate) struct Cast {
    /// By their numbers: the nodes come first, as in the scenario.
    names: Vec<String>,
    hands: SortedMap<String, Hand>,
    incarnations: SortedMap<String, u32>,
}

impl Cast {
    pub(crate) fn new(nodes: Vec<String>) -> Cast {
        Cast { names: nodes, hands: SortedMap::new(), incarnations: SortedMap::new() }
    }

    /// The number of a process; a new one if it has none.
    pub(crate) fn proc(&mut self, name: &str) -> ProcId {
        self.find(name).unwrap_or_else(|| {
            self.names.push(name.to_owned());
            ProcId(self.names.len() as u32 - 1)
        })
    }

    /// What the observer knows somebody as.
    pub(crate) fn find(&self, name: &str) -> Option<ProcId> {
        let at = self.names.iter().position(|known| known == name)?;
        Some(ProcId(at as u32))
    }

    /// Whether there is such a client or command, or was.
    pub(crate) fn knows(&self, name: &str) -> bool {
        self.hands.contains_key(name)
    }

    /// Whether a client or command runs.
    pub(crate) fn runs(&self, name: &str) -> bool {
        self.hands.get(name).is_some_and(|hand| hand.exit.is_none())
    }

    /// What a command exited with.
    pub(crate) fn exit(&self, name: &str) -> Option<i32> {
        self.hands.get(name)?.exit
    }

    /// The way to a client or command that runs.
    pub(crate) fn outside(&self, name: &str) -> Result<&Outside, String> {
        let hand = self.hands.get(name).filter(|hand| hand.exit.is_none());
        hand.map(|hand| &hand.outside).ok_or_else(|| format!("{name} does not run"))
    }

    /// A process has ended.
    pub(crate) fn ended(&mut self, proc: ProcId, code: i32) {
        let name = &self.names[proc.0 as usize];
        if let Some(hand) = self.hands.get_mut(name) {
            hand.exit = Some(code);
        }
    }

    /// Kills who still runs, and waits for their threads.
    pub(crate) fn end(&mut self) {
        for hand in self.hands.values() {
            hand.outside.kill();
        }
        for hand in std::mem::take(&mut self.hands).into_values() {
            // One that panicked has told its end nowhere else.
            hand.thread.join().ok();
        }
    }
}

impl Drop for Cast {
    fn drop(&mut self) {
        self.end();
    }
}

impl Live {
    /// Starts a client of the scenario: it goes on with the next message.
    pub(crate) fn start_client(&mut self, client: &Client, process: &str) -> Result<(), Stop> {
        if self.cast.runs(process) {
            return Err(Stop::Expectation(format!("start: {process} runs already")));
        }
        let observer = &mut self.player.observer;
        let first = (observer.made(process), observer.transactions(process));
        let Make::Client(maker) = build::client_make(&self.scenario, client, process, first) else {
            unreachable!("it is refused before anything starts");
        };
        let proc = self.cast.proc(process);
        observer.client(proc, process, client);
        self.launch(process, process, &maker)
    }

    /// Starts a process on a host. Why it could not be made is told by an event.
    pub(crate) fn launch(&mut self, name: &str, host: &str, maker: &ClientMaker) -> Result<(), Stop> {
        let proc = self.cast.proc(name);
        let incarnation = self.cast.incarnations.entry(name.to_owned()).or_default();
        *incarnation += 1;
        let incarnation = *incarnation;
        let (tell, clock, network) = (self.tell.clone(), self.clock, self.nodes.network().clone());
        let told = move |what: What| {
            // At the end nobody listens any more.
            tell.send(Happened { at: at(clock), proc: Some(proc), frame: None, what }).ok();
        };
        told(What::Proc(ProcEvent::Started { incarnation }));
        let seed = derive_seed(self.seed, &format!("live/{name}/{incarnation}"));
        let resolves = |host: &str| network.resolves(host);
        let made = maker(ClientBoot { seed, incarnation, now: clock.now(), resolves: &resolves });
        let process = match made {
            Ok(process) => process,
            Err(why) => {
                told(What::Proc(ProcEvent::OpenFailed { why }));
                return Ok(());
            }
        };
        let failed = |e: std::io::Error| Stop::Liveness(format!("{name} cannot be started: {e}"));
        let stage = Stage::within(host.into(), clock, network.clone()).map_err(failed)?;
        let outside = stage.outside();
        let work = move || {
            let ended = stage.run(process, true, &mut |output| {
                told(match output {
                    Told::Stdout(text) => What::Stdout(text),
                    Told::Stderr(text) => What::Stderr(text),
                    Told::Event(event) => What::Client(event),
                });
            });
            told(What::Proc(match ended {
                Ok(KILLED) => ProcEvent::Killed,
                Ok(code) => ProcEvent::Exited { code },
                Err(error) => ProcEvent::Halted { why: error.to_string() },
            }));
        };
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(work).map_err(failed)?;
        self.cast.hands.insert(name.to_owned(), Hand { outside, thread, exit: None });
        Ok(())
    }
}
