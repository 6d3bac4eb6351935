//! Prepares the data directory of PostgreSQL, once for all runs of this process.
//!
//! `initdb` and the SQL files run in a small world of their own, with a fixed seed. The system identifier, salts, `now()`
//! and `random()` are therefore the same in every process, and so are the digests of the runs that start from them.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use guest::protocol::STATE_DIR;
use scenario::program::Postgres;
use sim::runner::handle::Handle;
use wire::sans_io::Nanos;
use world::program::ProgramHost;
use world::program::{DirImage, LaunchOptions};
use world::{
    DiskSpec, LinkSpec, ProcEvent, ProcId, ProcSpec, ProcessFactory, ProgramCode, ProgramSpec, Runtime,
    SimEventKind, Simulation, World, WorldSpec,
};

use super::sql_files::{self, SqlFile};
use super::{Prepared, ServerError, installation};
use crate::observer::dependencies::is_postgres_ready;
use crate::observer::program_output::Output;

/// The data directory, within `HIGHWATER_DIR`.
const DATA: &str = "data";
const STEP_SECONDS: u64 = 600;
/// Bounds the memory of a process that runs many different scenarios.
const MAX_CACHED: usize = 8;

/// Settings that make a run cheap. The scenario can replace them.
const DEFAULT_SETTINGS: [(&str, &str); 11] = [
    // A kill loses nothing that was written, synced or not. A commit still waits until its WAL is written.
    ("fsync", "off"),
    ("autovacuum", "off"),
    ("bgwriter_delay", "10s"),
    ("jit", "off"),
    ("log_checkpoints", "off"),
    ("max_parallel_workers_per_gather", "0"),
    ("shared_buffers", "16MB"),
    ("dynamic_shared_memory_type", "mmap"),
    ("max_files_per_process", "100"),
    // Ten instances with the usual pool of ten would leave none for a results command.
    ("max_connections", "250"),
    ("log_line_prefix", ""),
];

/// All that decides the content of a data directory.
#[derive(Clone, PartialEq)]
struct Recipe {
    server: Postgres,
    bin: PathBuf,
    host: Arc<ProgramHost>,
    dir: Option<String>,
    files: Vec<SqlFile>,
}

type Data = Result<Arc<DirImage>, ServerError>;

static CACHE: Mutex<Vec<(Recipe, Data)>> = Mutex::new(Vec::new());

pub(super) fn prepare(
    server: &Postgres,
    dir: Option<&str>,
    host: &Arc<ProgramHost>,
    handle: Option<&Arc<Handle>>,
) -> Result<Prepared, ServerError> {
    let recipe = Recipe {
        server: server.clone(),
        files: sql_files::list(&host.working_dir.join(dir.unwrap_or(".")), &server.init)?,
        bin: installation::postgres(host)?,
        host: host.clone(),
        dir: dir.map(str::to_owned),
    };
    let data = cached_data(&recipe, handle)?;
    Ok(Prepared { command: recipe.server_command(), bin: recipe.bin, data: Some(data) })
}

fn cached_data(recipe: &Recipe, handle: Option<&Arc<Handle>>) -> Data {
    // The lock is held throughout, so that parallel runs wait for the first instead of repeating its work.
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, data)) = cache.iter().find(|(known, _)| known == recipe) {
        return data.clone();
    }
    let world = World::new(WorldSpec { seed: 0, link: LinkSpec::default(), disk: DiskSpec::default() });
    let (own, handle) = (recipe.clone(), handle.cloned());
    let driver =
        async move |simulation: &mut Simulation| Preparation { recipe: own, handle, simulation }.run().await;
    let (_, data) = world::run_in(Runtime::Plain, world, driver).map_err(unprepared)?;
    if !matches!(data, Err(ServerError::Interrupted)) {
        cache.truncate(MAX_CACHED - 1);
        cache.insert(0, (recipe.clone(), data.clone()));
    }
    data
}

fn unprepared(error: impl ToString) -> ServerError {
    ServerError::Preparation(error.to_string())
}

impl Recipe {
    fn command(&self, executable: &str, arguments: &[&str]) -> Vec<String> {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned());
        [self.bin.join(executable).display().to_string()].into_iter().chain(arguments).collect()
    }

    fn server_command(&self) -> Vec<String> {
        let (data, port) = (format!("{STATE_DIR}/{DATA}"), self.server.port.to_string());
        let own = self.server.settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let settings = DEFAULT_SETTINGS.into_iter().chain(own).chain(Postgres::FIXED_SETTINGS);
        let mut command = self.command("postgres", &["-D", &data, "-p", &port]);
        command.extend(settings.flat_map(|(name, value)| ["-c".to_owned(), format!("{name}={value}")]));
        command
    }

    fn spec(&self, command: Vec<String>, options: LaunchOptions) -> ProgramSpec {
        ProgramSpec {
            command,
            builtin: None,
            dir: self.dir.clone(),
            unlisted: Vec::new(),
            env: Default::default(),
            aliases: Vec::new(),
            options,
            instance: 1,
            code: ProgramCode::Command(self.host.clone()),
            broker_addresses: Default::default(),
            brokers: Vec::new(),
            cpu_limit: None,
        }
    }
}

struct Preparation<'a> {
    recipe: Recipe,
    handle: Option<Arc<Handle>>,
    simulation: &'a mut Simulation,
}

impl Preparation<'_> {
    async fn run(mut self) -> Data {
        let (recipe, admin) = (self.recipe.clone(), Postgres::DEFAULT_NAME);
        let as_server =
            |command| recipe.spec(command, LaunchOptions { is_server: true, ..LaunchOptions::default() });
        // Every run copies the WAL, whose segments have 16 MiB by default.
        let arguments = format!(
            "-D {STATE_DIR}/{DATA} -U {admin} -A trust -E UTF8 --locale=C.UTF-8 --wal-segsize=1 --no-sync"
        );
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let server = self.start("postgres", as_server(recipe.command("initdb", &arguments)))?;
        self.wait(server, "initdb", has_succeeded)?;

        let dir = self.simulation.world().state_dir(server).expect("initdb has run").to_owned();
        let rules = "host all all all trust\nhost replication all all trust\n";
        std::fs::write(dir.join(DATA).join("pg_hba.conf"), rules).map_err(unprepared)?;
        self.start("postgres", as_server(recipe.server_command()))?;
        self.wait(server, "the start of the server", is_postgres_ready)?;

        let Postgres { user, database, .. } = &recipe.server;
        if user != admin {
            let sql = format!("CREATE ROLE {} SUPERUSER LOGIN", quoted(user));
            self.psql(&sql, (admin, admin), ["-c", &sql])?;
        }
        if database != admin {
            let sql = format!("CREATE DATABASE {}", quoted(database));
            self.psql(&sql, (user, admin), ["-c", &sql])?;
        }
        for path in recipe.files.iter().map(|file| file.path.to_string_lossy()) {
            self.psql(&format!("the SQL file {path}"), (user, database), ["-f", &path])?;
        }

        self.simulation.stop(server).await.map_err(unprepared)?;
        self.wait(server, "the shutdown of the server", has_succeeded)?;
        DirImage::read(&dir, DATA).map(Arc::new).map_err(unprepared)
    }

    fn psql(
        &mut self,
        step: &str,
        (user, database): (&str, &str),
        input: [&str; 2],
    ) -> Result<(), ServerError> {
        let arguments = [&["-X", "-q", "-o", "/dev/null", "-v", "ON_ERROR_STOP=1"][..], &input].concat();
        let options = LaunchOptions { prints_data: true, ..LaunchOptions::default() };
        let mut spec = self.recipe.spec(self.recipe.command("psql", &arguments), options);
        let port = self.recipe.server.port.to_string();
        let login = [("PGHOST", "127.0.0.1"), ("PGPORT", &port), ("PGUSER", user), ("PGDATABASE", database)];
        spec.env.extend(login.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let psql = self.start("psql", spec)?;
        self.wait(psql, step, has_succeeded)
    }

    /// Starts the next incarnation of a process, which keeps its directory.
    fn start(&mut self, name: &str, spec: ProgramSpec) -> Result<ProcId, ServerError> {
        let (world, factory) = (self.simulation.world_mut(), ProcessFactory::Program(Arc::new(spec)));
        let known = world.proc(name);
        let proc = known
            .unwrap_or_else(|| world.add_proc(ProcSpec::with_factory(name, "postgres", factory.clone())));
        world.set_factory(proc, factory);
        self.simulation.restart(proc).map_err(unprepared)?;
        Ok(proc)
    }

    /// Runs until a process has an event that `is_done` accepts. Fails if it exits first.
    fn wait(
        &mut self,
        proc: ProcId,
        step: &str,
        is_done: fn(&SimEventKind) -> bool,
    ) -> Result<(), ServerError> {
        let deadline = self.simulation.world().now() + Nanos::from_secs(STEP_SECONDS);
        let (mut output, step) = (Output::default(), step.to_owned());
        while self.simulation.step().map_err(unprepared)?.is_some()
            && self.simulation.world().now() < deadline
        {
            if self.handle.as_ref().is_some_and(|handle| handle.update(0)) {
                return Err(ServerError::Interrupted);
            }
            for event in self.simulation.world_mut().take_events().iter().filter(|it| it.proc == Some(proc)) {
                output.record(&event.kind);
                if is_done(&event.kind) {
                    return Ok(());
                } else if matches!(event.kind, SimEventKind::Proc(ProcEvent::Exited { .. })) {
                    return Err(ServerError::Failed { step, output: output.quote() });
                }
            }
        }
        Err(ServerError::TimedOut { step, seconds: STEP_SECONDS, output: output.quote() })
    }
}

fn has_succeeded(event: &SimEventKind) -> bool {
    matches!(event, SimEventKind::Proc(ProcEvent::Exited { code: 0 }))
}

fn quoted(identifier: &str) -> String {
    format!("\"{}\"", identifier.replace('"', "\"\""))
}
