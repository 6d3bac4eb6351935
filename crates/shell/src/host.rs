//! The lab host: its terminals, its files, what runs on it, and the cluster beside it. `back` takes all of it back.

use wire::sorted::SortedMap;

use crate::files::{Files, HOME};
use crate::lab::{Lab, Setup, Watch};
use crate::task::{Body, Io, Pipe, Place, Script, Sink, Source, State, Task, TaskId};

/// After so much text, somebody who watches has seen enough.
const ENOUGH: usize = 16 << 10;
/// Output that was not fetched yet is held up to this size.
const SCREEN: usize = 8 << 20;
/// A command that ends by itself may take so long.
const PATIENCE: u64 = 600_000_000_000;
/// One that runs on is watched for so long at most…
const WATCHED: u64 = 10_000_000_000;
/// …and no longer once it has been silent for this time.
const SILENT: u64 = 500_000_000;
/// What is typed into a command needs about this long: a line, and the thought behind it.
pub const TYPING: u64 = 1_200_000_000;

/// A terminal.
#[derive(Clone, Debug, Default)]
pub struct Tab {
    /// As the user or its command named it.
    pub name: String,
    /// Whether the user did.
    pub named: bool,
    /// What runs in front.
    pub front: Option<TaskId>,
    /// Where its shell is.
    pub place: Place,
    /// The beginning of a line of which the end is not printed yet.
    pub partial: String,
}

/// Something that runs behind what is typed.
#[derive(Clone, Debug)]
pub struct Job {
    /// `%1`
    pub number: u32,
    /// Its first task.
    pub task: TaskId,
    /// As it was typed.
    pub text: String,
}

/// The lab host.
#[derive(Clone)]
pub struct Host {
    /// What a cluster is started from.
    pub setup: Setup,
    /// The cluster, once it is up.
    pub lab: Option<Lab>,
    /// The files.
    pub files: Files,
    /// The terminals.
    pub tabs: Vec<Tab>,
    /// The one in which is typed.
    pub here: usize,
    /// Everything that runs.
    pub tasks: SortedMap<TaskId, Task>,
    /// What runs behind.
    pub jobs: Vec<Job>,
    /// The pipes between commands.
    pub pipes: SortedMap<u32, Pipe>,
    /// The exit status of the last command.
    pub status: i32,
    /// What was printed and not fetched.
    pub screen: String,
    /// What was printed last, as far as a sheet may show it again.
    pub shown: String,
    /// Files for whoever drives the shell: name and text.
    pub given: Vec<(String, String)>,
    /// A file of the lab host that somebody wants to edit.
    pub edits: Option<String>,
    /// The settings file that is being written for a further server.
    pub draft: Option<String>,
    /// Whether the shell was left.
    pub left: bool,
    numbers: u32,
}

/// Whether a tool says this before it has anything to say: while it looks for a broker, or of its options.
fn is_warning(line: &str) -> bool {
    line.contains("] WARN [") || line.starts_with("  = note") || line.contains(" is deprecated and will be ")
}

impl Host {
    /// A host without a cluster.
    pub fn new(setup: Setup) -> Host {
        // A shell draws its random numbers from the seed, too.
        let variables = [("RANDOM".to_owned(), setup.seed.to_string())].into();
        let place = Place { cwd: HOME.to_owned(), variables, ..Place::default() };
        Host {
            setup,
            lab: None,
            files: Files::default(),
            tabs: vec![Tab { name: "1".to_owned(), place, ..Tab::default() }],
            here: 0,
            tasks: SortedMap::new(),
            jobs: Vec::new(),
            pipes: SortedMap::new(),
            status: 0,
            screen: String::new(),
            shown: String::new(),
            given: Vec::new(),
            edits: None,
            draft: None,
            left: false,
            numbers: 0,
        }
    }

    /// A number that nothing else has.
    pub fn number(&mut self) -> u32 {
        self.numbers += 1;
        self.numbers
    }

    /// The cluster; started first if there is none.
    pub fn lab(&mut self) -> Result<&mut Lab, String> {
        if self.lab.is_none() {
            let lab = Lab::start(&self.setup)?;
            let (brokers, controllers) =
                (lab.brokers().len(), lab.nodes().iter().filter(|n| n.controller).count());
            let count = |n: usize, what: &str| format!("{n} {what}{}", if n == 1 { "" } else { "s" });
            let text =
                format!("{} and {} are up", count(brokers, "broker"), count(controllers, "controller"));
            self.lab = Some(lab);
            self.note(&text);
        }
        self.lab.as_mut().ok_or_else(|| "there is no cluster".to_owned())
    }

    /// The present moment; 0 without a cluster.
    pub fn now(&self) -> u64 {
        self.lab.as_ref().map_or(0, Lab::now)
    }

    // --- printing

    /// Prints on a terminal. What comes from another one than the user's has its name before each line.
    pub fn show(&mut self, tab: usize, text: &str) {
        if self.screen.len() > SCREEN {
            return;
        }
        let Some(there) = self.tabs.get_mut(tab) else { return };
        if tab == self.here {
            self.screen.push_str(&std::mem::take(&mut there.partial));
            self.screen.push_str(text);
        } else {
            let mut all = std::mem::take(&mut there.partial);
            all.push_str(text);
            let whole = all.rfind('\n').map_or(0, |end| end + 1);
            for line in all[..whole].lines() {
                self.screen.extend([there.name.as_str(), " | ", line, "\n"]);
            }
            there.partial = all.split_off(whole);
        }
        if self.screen.len() > SCREEN {
            self.screen.push_str("\n  = note: more was printed than fits here; it is left out\n");
        }
    }

    /// Says something that no shell would: where this lab and the sheet's differ.
    pub fn note(&mut self, text: &str) {
        self.show(self.here, &format!("  = note: {text}\n"));
    }

    /// Writes where a task prints; `false` if nobody reads it.
    pub fn write(&mut self, sink: &Sink, text: &str) -> bool {
        match sink {
            _ if text.is_empty() => {}
            Sink::Terminal(tab) => self.show(*tab, text),
            Sink::Pipe(pipe) => {
                let Some(pipe) = self.pipes.get_mut(pipe).filter(|pipe| !pipe.unread) else { return false };
                pipe.text.push_str(text);
            }
            Sink::File(path) => {
                if let Err(why) = self.files.write(path, text, true) {
                    self.show(self.here, &format!("{path}: {why}\n"));
                    return false;
                }
            }
            Sink::Nothing => {}
        }
        true
    }

    // --- tasks

    /// A pipe that holds a text, and nobody writes to.
    pub fn full_pipe(&mut self, text: String) -> u32 {
        let id = self.number();
        self.pipes.insert(id, Pipe { text, closed: true, unread: false });
        id
    }

    /// Starts a task; without a job it is the first of a new one.
    pub fn spawn(&mut self, job: Option<TaskId>, body: Body, io: Io, owns_pipes: bool) -> TaskId {
        let id = self.number();
        let task = Task { job: job.unwrap_or(id), io, owns_pipes, body, state: State::Ready };
        self.tasks.insert(id, task);
        id
    }

    /// Starts a shell of its own for what was typed on a terminal.
    pub fn start_script(&mut self, script: Script, tab: usize, input: Source) -> TaskId {
        let io = Io { input, out: Sink::Terminal(tab), err: Sink::Terminal(tab) };
        self.spawn(None, Body::Script(Box::new(script)), io, false)
    }

    /// Whether a task has ended, or was ended.
    pub fn has_ended(&self, id: TaskId) -> bool {
        self.tasks.get(&id).is_none_or(|task| matches!(task.state, State::Ended(_)))
    }

    /// Lets every task go on until it waits for something.
    pub fn settle(&mut self) {
        loop {
            let ids: Vec<TaskId> = self.tasks.keys().copied().collect();
            let mut moved = false;
            for id in ids {
                if self.can_go_on(id) {
                    self.go_on(id);
                    moved = true;
                }
            }
            if !moved {
                return;
            }
        }
    }

    fn can_go_on(&self, id: TaskId) -> bool {
        let Some(task) = self.tasks.get(&id) else { return false };
        match &task.state {
            State::Ready => true,
            State::Asleep(until) => self.now() >= *until,
            State::Waits(others) => others.iter().all(|other| self.has_ended(*other)),
            State::Runs => self.has_news(task),
            State::Ended(_) => false,
        }
    }

    /// Whether there is something for a task that runs by itself.
    fn has_news(&self, task: &Task) -> bool {
        let input = match task.io.input {
            Source::Pipe(pipe) => self.pipes.get(&pipe),
            _ => None,
        };
        let lab = self.lab.as_ref();
        match &task.body {
            Body::Tool(tool) => {
                let input = input.is_some_and(|pipe| !pipe.text.is_empty() || pipe.closed);
                let ended = tool.proc.is_none_or(|proc| lab.is_none_or(|lab| lab.has_ended(proc)));
                ended || (!tool.input_ended && input)
            }
            // A script runs while it waits for a line.
            Body::Filter(_) | Body::Script(_) => {
                input.is_some_and(|pipe| !pipe.text.is_empty() || pipe.closed)
            }
            Body::Server(node) => self.node_has_ended(node),
            Body::Leaving(..) | Body::Limit(..) => false,
        }
    }

    fn node_has_ended(&self, node: &str) -> bool {
        self.lab.as_ref().is_none_or(|lab| lab.proc(node).is_none_or(|proc| lab.has_ended(proc)))
    }

    fn go_on(&mut self, id: TaskId) {
        let Some(mut task) = self.tasks.remove(&id) else { return };
        let state = match &mut task.body {
            Body::Script(script) => self.run_script(task.job, script, &task.io),
            Body::Filter(filter) => self.run_filter(filter, &task.io),
            Body::Tool(tool) => {
                // Whoever puts a command behind wants to go on typing.
                let behind = self.jobs.iter().any(|job| job.task == task.job);
                self.run_tool(tool, &task.io, behind)
            }
            Body::Server(node) if self.node_has_ended(node) => State::Ended(143),
            Body::Server(_) => State::Runs,
            Body::Leaving(nodes, until, again) => self.run_leaving(nodes, *until, *again),
            Body::Limit(other, until) => self.run_limit(*other, *until),
        };
        if matches!(state, State::Ended(_)) && task.owns_pipes {
            self.close_pipes(&task.io);
        }
        task.state = state;
        self.tasks.insert(id, task);
    }

    fn close_pipes(&mut self, io: &Io) {
        for sink in [&io.out, &io.err] {
            if let Sink::Pipe(pipe) = sink
                && let Some(pipe) = self.pipes.get_mut(pipe)
            {
                pipe.closed = true;
            }
        }
        if let Source::Pipe(pipe) = io.input
            && let Some(pipe) = self.pipes.get_mut(&pipe)
        {
            pipe.unread = true;
        }
    }

    /// Ends everything that belongs to a job, as ^C does: Kafka's tools and servers end in an orderly way.
    pub fn interrupt(&mut self, job: TaskId) {
        let ids: Vec<TaskId> =
            self.tasks.iter().filter(|(_, task)| task.job == job).map(|(id, _)| *id).collect();
        for id in ids {
            let Some(task) = self.tasks.remove(&id) else { continue };
            match &task.body {
                Body::Limit(other, _) => self.interrupt(*other),
                Body::Tool(tool) => self.end_tool(tool, &task.io),
                Body::Server(node) => self.stop_node(node),
                _ => {}
            }
        }
        self.jobs.retain(|known| known.task != job);
        for tab in &mut self.tabs {
            tab.front = tab.front.filter(|front| *front != job);
        }
    }

    /// `timeout`: ends a command that takes too long.
    fn run_limit(&mut self, other: TaskId, until: u64) -> State {
        let now = self.now();
        if let Some(State::Ended(status)) = self.tasks.get(&other).map(|task| task.state.clone()) {
            self.tasks.retain(|_, task| task.job != other);
            return State::Ended(status);
        }
        if now >= until {
            self.interrupt(other);
            return State::Ended(124);
        }
        State::Asleep((now + 50_000_000).min(until))
    }

    // --- time

    /// Lets time pass until a job has ended. One that runs on is left once it has said what it has to say.
    pub fn attend(&mut self, job: TaskId) {
        let (mut began, mut spoke, mut heard) = (None, None, self.screen.len());
        let enough = heard + ENOUGH;
        loop {
            self.settle();
            self.collect();
            if self.has_ended(job) || self.left {
                return;
            }
            if let Err(why) = self.lab() {
                return self.give_up(job, &why);
            }
            let now = self.now();
            let began = *began.get_or_insert(now);
            if self.screen.len() != heard {
                let only_warns = self.screen[heard..].lines().all(is_warning);
                spoke = if only_warns { spoke } else { Some(now) };
                heard = self.screen.len();
            }
            if self.listener(job).is_some() && now >= began + TYPING / 4 {
                return;
            }
            let runs_on = self.runs_on(job);
            let is_silent = spoke.is_some_and(|at| now >= at + SILENT);
            let is_told = is_silent || heard > enough;
            if runs_on && (is_told || now >= began + WATCHED) || now >= began + PATIENCE {
                return;
            }
            let most = if runs_on { SILENT / 5 } else { 1_000_000_000 };
            if let Err(why) = self.live(most) {
                return self.give_up(job, &why);
            }
        }
    }

    /// Lets so much time pass, with everything that runs.
    pub fn pass(&mut self, span: u64) {
        self.settle();
        if let Err(why) = self.lab() {
            return self.note(&why);
        }
        let until = self.now() + span;
        while self.now() < until {
            if let Err(why) = self.live(until - self.now()) {
                return self.note(&why);
            }
            self.settle();
        }
        self.collect();
    }

    /// Time passes until something on this host has to go on.
    fn live(&mut self, most: u64) -> Result<(), String> {
        let now = self.now();
        let mut until = now + most;
        let mut watch = Watch::default();
        for task in self.tasks.values() {
            match (&task.state, &task.body) {
                (State::Asleep(at), _) => until = until.min(*at),
                (State::Runs, Body::Tool(tool)) => {
                    watch.ends.extend(tool.proc);
                    if matches!(task.io.out, Sink::Pipe(_)) {
                        watch.prints.extend(tool.proc);
                    }
                }
                _ => {}
            }
        }
        let lab = self.lab()?;
        lab.pass(until.saturating_sub(now).max(1_000_000), watch)?;
        self.collect();
        Ok(())
    }

    fn give_up(&mut self, job: TaskId, why: &str) {
        self.show(self.here, &format!("error: {why}\n"));
        self.tasks.retain(|_, task| task.job != job);
        self.status = 1;
    }

    /// Fetches what Kafka's tools have printed.
    pub fn collect(&mut self) {
        let tools = self.tasks.iter().filter_map(|(id, task)| match &task.body {
            Body::Tool(tool) if task.state == State::Runs => Some((*id, tool.proc?, task.io.clone())),
            _ => None,
        });
        for (id, proc, io) in tools.collect::<Vec<_>>() {
            let Some(lab) = &mut self.lab else { return };
            let (out, err) = lab.printed(proc);
            self.write(&io.err, &err);
            if !self.write(&io.out, &out) {
                // As SIGPIPE does.
                self.end_process(proc);
                if let Some(task) = self.tasks.get_mut(&id) {
                    task.state = State::Ended(141);
                }
            }
        }
    }

    /// Whether something in a job goes on until somebody ends it.
    pub fn runs_on(&self, job: TaskId) -> bool {
        self.tasks.values().filter(|task| task.job == job).any(|task| match &task.body {
            Body::Server(_) => true,
            Body::Tool(tool) => {
                !matches!(task.state, State::Ended(_)) && crate::tool::runs_on(tool, &task.io)
            }
            Body::Filter(filter) => task.io.input == Source::Terminal || filter.runs_on(),
            Body::Script(script) => crate::script::runs_on(script),
            Body::Leaving(..) | Body::Limit(..) => false,
        })
    }

    /// The task of a job that reads what is typed.
    pub fn listener(&self, job: TaskId) -> Option<TaskId> {
        let listens = |task: &Task| {
            let reads = match &task.body {
                Body::Tool(tool) => !tool.input_ended && crate::tool::reads_input(&tool.words),
                Body::Filter(_) => true,
                _ => false,
            };
            task.job == job && task.io.input == Source::Terminal && task.state == State::Runs && reads
        };
        self.tasks.iter().find(|(_, task)| listens(task)).map(|(id, _)| *id)
    }
}
