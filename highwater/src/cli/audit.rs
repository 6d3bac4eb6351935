//! `highwater audit`: the search of plans for a cluster as its files describe it, without a scenario's steps.

use std::path::{Component, Path, PathBuf};

use account::Verdict;
use clap::Args;
use scenario::text::{quote_argument, quote_path};
use search::plans::{Aim, Entrance, FaultPlan, PlanSearch, Probe, SearchOptions, Weight};
use search::survival::claims_of;
use search::survival::report::AuditCommands;
use search::sweep::plan::{self, Plan};
use sim::runner::{self, Addons, Setup};

use super::forecast::Forecast;
use super::groups::changes::{Edits, warn_of_overrides};
use super::groups::nodes::KafkaArgs;
use super::groups::reports::ReportArgs;
use super::groups::seeds::{ManySeeds, Stopping};
use super::input::{FileKind, Input};
use super::plans::args::{self, PlanArgs};
use super::plans::{self, CaseFiles, Request, accepted};
use super::{apache, files, import, out, pages};
use crate::source;

/// Options of `highwater audit`.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("seeds", |arg| arg.help("The seeds for every plan, such as 1..10 or 5,8 [default: that of a stored run, or 1]")))]
#[command(mut_arg("max_faults", |arg| arg.help("Try every plan of up to N faults [default: 1]").long_help(None)))]
#[command(mut_arg("faults", |arg| args::faults_of(Entrance::Audit, arg)))]
pub struct AuditArgs {
    /// A scenario, a folder to search, or the files that `import` takes; a scenario's steps do not count
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// The cluster to take if there are several; without this option, they are listed
    #[arg(long, value_name = "NAME")]
    pub cluster: Option<String>,
    /// Leave out a fault whose risk you accept, such as kill-rack-a, or transactions or auto-created-topics if you
    /// use none; may be repeated
    #[arg(long, value_name = "FAULT,…", alias = "without")]
    pub skip: Vec<String>,
    /// Exit with 7 if there are differences that highwater-accepted.json does not list; this is the default
    #[arg(long)]
    pub strict: bool,
    /// Run only this fault with the first seed, and show the run
    #[arg(long, value_name = "FAULT", conflicts_with_all = ["strict", "json", "html", "budget", "fail_fast", "junit", "sarif", "github", "max_faults", "against", "moments", "repairs", "plans_dir"])]
    pub replay: Option<String>,
    /// With --replay, print the fault's scenario instead of running it
    #[arg(long, requires = "replay", conflicts_with_all = ["verbose", "quiet", "kafka", "kafka_home"])]
    pub print: bool,
    #[command(flatten)]
    pub plans: PlanArgs,
    #[command(flatten)]
    pub edits: Edits,
    #[command(flatten)]
    pub seeds: ManySeeds,
    #[command(flatten)]
    pub stopping: Stopping,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    #[command(flatten)]
    pub reports: ReportArgs,
    /// Write an overview, index.html, and a page for each of the worst findings to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
}

/// Tries the plans and prints the findings, or shows the run of one fault.
pub fn audit(args: &AuditArgs) -> u8 {
    run(args)
        .unwrap_or_else(|message| args.reports.ci.report_error(&args.files[0], &message, args.reports.json))
}

/// The cluster to audit.
struct AuditInput {
    scenario: Input,
    /// The user's file that defines the cluster.
    path: PathBuf,
    /// The places in the user's files, if they were imported.
    origins: Option<::import::Origins>,
    /// The name of the cluster within a folder, if it was found in one.
    found_as: Option<String>,
}

fn run(args: &AuditArgs) -> Result<u8, String> {
    let reads = Vec::from_iter(args.files.iter().chain(&args.plans.against).map(PathBuf::as_path));
    files::check(&reads, &args.reports.ci.files())?;
    if args.kafka.source().is_some() && args.replay.is_none() {
        return Err("error: Apache Kafka runs only a single fault\n  = help: add the --replay of a finding"
            .to_owned());
    }
    args.html.as_ref().map_or(Ok(()), |dir| pages::prepare(dir))?;

    let input = read(args)?;
    let args = &AuditArgs { seeds: args.seeds.or_seed(input.scenario.seed().or(Some(1))), ..args.clone() };
    let sweep = sweep_of(args, &input)?;
    let scenario = &sweep.cases[0].scenario;
    warn_of_overrides(scenario);

    let options = options(args, &sweep)?;
    let commands =
        AuditCommands { own: command(args, &sweep), for_rendered: command_for_rendered(args, &sweep) };
    if let Some(name) = &args.replay {
        return replay(args, &input, &search_of(&sweep, &options)?, name, &commands.own);
    }

    let choice = accepted::Choice {
        files: &args.files,
        found_as: input.found_as.as_deref(),
        cluster: args.cluster.as_deref(),
        variant: args.edits.variant.as_deref(),
    };
    let accepted = accepted::read(&choice, scenario)?;
    let load_earlier = |path: &Path| {
        let args = AuditArgs { files: earlier_files(&args.files, path), ..args.clone() };
        sweep_of(&args, &read(&args)?)
    };
    let imported = input.origins.as_ref();
    plans::search(&Request {
        sweep: &sweep,
        files: vec![CaseFiles { input: &input.scenario, path: &input.path, imported, accepted }],
        reads: &reads,
        load_earlier: &load_earlier,
        plans: &args.plans,
        options,
        seeds: &args.seeds,
        stops_at_finding: args.stopping.fail_fast,
        merge: &[],
        reports: &args.reports,
        jsonl: None,
        html: args.html.as_deref(),
        kafka_arguments: String::new(),
        commands,
    })
}

/// Returns the earlier version of the named files. A folder that has all of them is the root of an earlier checkout.
fn earlier_files(files: &[PathBuf], earlier: &Path) -> Vec<PathBuf> {
    // With `..`, the path could lead back to the new version.
    let stays_inside =
        |path: &PathBuf| path.components().all(|it| matches!(it, Component::Normal(_) | Component::CurDir));
    let below = Vec::from_iter(files.iter().map(|path| earlier.join(path)));
    let is_checkout = files.iter().all(stays_inside) && below.iter().all(|path| path.exists());
    if is_checkout { below } else { vec![earlier.to_owned()] }
}

/// Returns the sweep whose only case is the cluster.
fn sweep_of(args: &AuditArgs, input: &AuditInput) -> Result<Plan, String> {
    let variant = input.scenario.variant(args.edits.variant.as_deref()).map(str::to_owned);
    // A setting of all topics also reaches those that the search adds.
    let file = input.scenario.file.clone().with_other_topics();
    let apply = |variant: Option<&str>, set: &[String]| {
        let applied = source::apply(&file, variant, &input.scenario.overrides(set), &args.edits.mutants);
        applied.map(|(scenario, _)| scenario).map_err(|error| error.message)
    };
    let cases = plan::cases(&input.scenario.addons, &[variant], &args.edits.overrides, &[], "", apply)?;

    match cases[0].scenario.has_named_clusters() {
        true if input.origins.is_some() => Err(several_quorums(args, input)),
        true => Err(format!(
            "error: {}: an audit takes one cluster, and this scenario has several\n  = help: audit each in a file of its own",
            input.path.display()
        )),
        false => Ok(Plan {
            scenario: input.path.display().to_string(),
            seeds: args.seeds.or_default(),
            cases,
            shard: (1, 1),
            fingerprint: String::new(),
            skipped: Vec::new(),
        }),
    }
}

fn search_of(sweep: &Plan, options: &SearchOptions) -> Result<PlanSearch, String> {
    PlanSearch::new(&sweep.cases[0].scenario, &sweep.cases[0].addons, 0, sweep.seeds.first(), options)
        .map_err(|error| error.to_string())
}

/// Refuses a name in `--skip` that this cluster lacks.
fn options(args: &AuditArgs, sweep: &Plan) -> Result<SearchOptions, String> {
    let mut options = SearchOptions { skipped: skipped_probes(args), ..args.plans.options(Entrance::Audit) };
    let mut words = args.skip.iter().flat_map(|list| list.split(','));
    if words.all(|name| options.skipped.iter().any(|it| it == name)) {
        return Ok(options);
    }

    // The name of a rack may contain a comma.
    let faults = search_of(sweep, &options)?.single_faults();
    let names = args.skip.iter().flat_map(|list| match find_fault(&faults, list) {
        Ok(_) => vec![list.as_str()],
        Err(_) => list.split(',').collect(),
    });
    for name in names.filter(|name| Probe::ALL.iter().all(|probe| probe.name() != *name)) {
        options.skipped.push(find_fault(&faults, name)?.name());
    }
    if faults.iter().all(|fault| options.skipped.contains(&fault.name())) {
        return Err("error: --skip leaves no fault to run\n  = help: skip fewer faults".to_owned());
    }
    Ok(options)
}

fn several_quorums(args: &AuditArgs, input: &AuditInput) -> String {
    let chosen = input.found_as.as_ref().filter(|_| args.cluster.is_some());
    let prefix = chosen.map_or(String::new(), |name| format!("{name}:"));
    let [first, second] = ["dc1", "dc2"].map(|name| quote_argument(&format!("{prefix}{name}")).to_string());
    format!(
        "error: {}: an audit takes one cluster, but these servers name different controllers or ZooKeepers\n  \
         = help: choose --cluster {first} for the first cluster, --cluster {second} for the second, and so on",
        input.path.display()
    )
}

fn skipped_probes(args: &AuditArgs) -> Vec<String> {
    let names = || args.skip.iter().flat_map(|list| list.split(','));
    let is_skipped = |probe: &&str| names().any(|name| name == *probe);
    Probe::ALL.into_iter().map(Probe::name).filter(is_skipped).map(str::to_owned).collect()
}

/// Loads a scenario, or imports a folder or other files.
fn read(args: &AuditArgs) -> Result<AuditInput, String> {
    let cluster = args.cluster.as_deref();
    let parse = |path: PathBuf, imported: ::import::Imported, found_as: Option<String>| {
        let file = imported.file.loaded_from(&path);
        let scenario = Input::of_scenario(&path, file).map_err(|error| error.message)?;
        Ok(AuditInput { scenario, path, origins: Some(imported.origins), found_as })
    };

    if import::has_folder(&args.files) {
        let found = import::folder::import("audit", &args.files, &[], cluster)?;
        found.summary.iter().filter(|_| !args.reports.verbosity.quiet).for_each(|line| out::eprintln(line));
        return parse(PathBuf::from(&found.files[0]), found.imported, Some(found.name));
    }

    let path = args.files[0].clone();
    let is_scenario = args.files.len() == 1
        && path != Path::new("-")
        && (path.extension().map_or(!path.exists(), |extension| extension == "json")
            || matches!(FileKind::of_path(&path), FileKind::Scenario | FileKind::Record));
    if !is_scenario {
        return parse(path, import::import_files(&args.files, &[], cluster)?, None);
    }
    let scenario = Input::plain(&path)?;
    match cluster {
        Some(_) => {
            Err("error: --cluster: a scenario is audited as a whole\n  = help: remove the option".to_owned())
        }
        None => Ok(AuditInput { scenario, path, origins: None, found_as: None }),
    }
}

fn find_fault<'a>(faults: &'a [Aim], name: &str) -> Result<&'a Aim, String> {
    let named = |name: &str| faults.iter().find(|fault| fault.name() == name);
    named(name).or_else(|| named(&name.replace('_', "-"))).ok_or_else(|| {
        let names: Vec<String> = faults.iter().map(Aim::name).collect();
        format!(
            "error: there is no fault \"{name}\"\n  = help: the faults of this cluster are {}; --skip also takes transactions and auto-created-topics",
            names.join(", ")
        )
    })
}

/// Returns the command line with the options that change a run, and without secrets.
fn command(args: &AuditArgs, sweep: &Plan) -> String {
    let mut words = vec!["highwater audit".to_owned()];
    words.extend(
        args.files.iter().map(|path| if path == Path::new("-") { "-".to_owned() } else { quote_path(path) }),
    );
    words.extend(args.cluster.iter().map(|name| format!("--cluster {}", quote_argument(name))));
    words.extend(args.edits.variant.iter().map(|name| format!("--variant {}", quote_argument(name))));
    let overrides = args.edits.overrides.iter().map(|set| sweep.cases[0].scenario.secrets.hide(set));
    words.extend(overrides.map(|set| format!("--set {}", quote_argument(&set))));
    words.extend(skipped_probes(args).iter().map(|probe| format!("--skip {probe}")));
    words.join(" ") + &args.plans.arguments() + &args.edits.mutant_arguments()
}

/// Returns the same audit for rendered files on standard input.
fn command_for_rendered(args: &AuditArgs, sweep: &Plan) -> String {
    // Rendering replaces all files but the descriptions of topics, which have no extension of their own.
    let is_description = |path: &&PathBuf| {
        args.files.len() > 1 && path.is_file() && !::import::Folder::needs(&files::portable_name(path))
    };
    let mut inputs = vec![PathBuf::from("-")];
    inputs.extend(args.files.iter().filter(is_description).cloned());

    command(&AuditArgs { files: inputs, cluster: None, ..args.clone() }, sweep)
}

/// Shows one run, and what the audit makes of it. `command` is that of the whole audit.
fn replay(
    args: &AuditArgs,
    input: &AuditInput,
    search: &PlanSearch,
    name: &str,
    command: &str,
) -> Result<u8, String> {
    let faults = search.single_faults();
    let fault = (name.replace('_', "-") != FaultPlan::NO_FAULT)
        .then(|| find_fault(&faults, name).cloned())
        .transpose()?;
    let name = fault.as_ref().map_or(FaultPlan::NO_FAULT.to_owned(), Aim::name);
    let replayed = search.run_single(fault).map_err(|error| error.to_string())?;
    let replayed = replayed.ok_or_else(|| {
        format!("error: {name} hits nothing with this seed\n  = help: try another, with --seed")
    })?;

    // The scenario gets a check for the worst harm, so that its run fails. A run on Apache Kafka is judged by its clients.
    let damages = replayed
        .result
        .impacts
        .iter()
        .flat_map(|(subject, it)| it.damages.iter().map(move |it| (it, subject)));
    let document =
        match damages.filter(|(it, _)| it.weight != Weight::Allowed && args.kafka.source().is_none()).min() {
            Some((damage, subject)) => replayed.counter_example(subject, &damage.harm),
            None => replayed.document(),
        };
    let text = search::shrink::write::text(&document);
    if args.print {
        out::plain(&text);
        return Ok(0);
    }
    let mut file = input.scenario.file.with_text(text).map_err(|error| error.to_string())?;
    file.name = format!("{}-{name}", file.name);
    let nodes = args.kafka.nodes(&file).map_err(|(_, error)| error)?;
    let addons = Addons { nodes, ..input.scenario.addons.clone() };
    let mut scenario = file.variant(None).map_err(|error| error.to_string())?;
    scenario.secrets = search.source.scenario.secrets.clone();
    apache::check(&scenario, &addons, &file).map_err(|error| error.to_string())?;

    let seed = search.seed;
    Forecast::default().on(&addons).runs(&scenario, seed, 1).admit_serial()?;
    let reproduce = format!(
        "{command} --seeds {seed}..{seed} --replay {}{}",
        quote_argument(&name),
        args.kafka.arguments()
    );
    let options = Setup { reproduce, ..Setup::new(seed, &addons) };
    let mut outcome = runner::run(&scenario, &options).map_err(|error| format!("error: {error}"))?;
    let result;
    if addons.nodes.is_some() {
        // Each further run of Apache Kafka would take a minute.
        (result, outcome) = replayed.judge_observed(outcome).map_err(|error| error.to_string())?;
    } else {
        search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted)
            .map_err(|error| format!("error: {error}"))?;
        result = replayed.result;
    }

    let verbosity = args.reports.verbosity.level();
    out::styled(&reports::terminal::render_at(verbosity, &outcome.report, None, out::width()));
    let claims = claims_of(&result);
    out::plain(&String::from_iter(claims.iter().map(|claim| format!("Audit: {claim}\n"))));

    // Harm that Kafka allows is a finding, as in the whole audit.
    let mut damages = result.impacts.values().flat_map(|impact| &impact.damages);
    let is_finding = !claims.is_empty() && damages.all(|damage| damage.weight != Weight::Bug);
    Ok(if is_finding { Verdict::Expectation } else { outcome.report.verdict }.exit_code())
}
