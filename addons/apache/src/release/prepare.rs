//! Fills a release's directory in the cache, and reads it.
//!
//! | entry | content |
//! | --- | --- |
//! | `libs` | the jars |
//! | `formatted/ROLE` | what `kafka-storage format` writes, other than `meta.properties` |
//! | `settings.txt` | the names of a node's settings |
//! | `classes.jsa` | the classes that nodes load, which halves the time of their start |

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use broker_core::log::checkpoint::META_PROPERTIES;
use guest::protocol::{DISK_DIR, NodeFiles, STATE_DIR};
use sim::runner::{self, Setup};

use super::error::{ReleaseError, at};
use super::jars::{Jars, LOG4J_FILE};
use super::{Context, PROPERTIES_FILE, Release, Template, log, tools};
use crate::nodes::{self, LOG_PREFIX_CHARS};

pub const CLASS_LIST: &str = "classes.txt";
pub const CLASS_ARCHIVE: &str = "classes.jsa";
const SETTINGS: &str = "settings.txt";
const TEMPLATES: &str = "formatted";

/// Makes nodes do what most scenarios make them do, to learn which classes that takes.
const WARM_UP: &str = include_str!("warm-up.json");

pub fn fill(mut release: Release, jars: &Jars, context: &Context<'_>) -> Result<(), ReleaseError> {
    let dir = release.dir().to_owned();
    jars.copy_to(&dir)?;
    write(&dir.join(LOG4J_FILE.0), LOG4J_FILE.1)?;
    format(&release, "broker")?;
    format(&release, "controller")?;
    read_templates(&mut release)?;
    warm_up(Release { is_warming_up: true, ..release.clone() }, context)?;
    let archive =
        [format!("-XX:SharedClassListFile={CLASS_LIST}"), format!("-XX:SharedArchiveFile={CLASS_ARCHIVE}")];
    let words = release.java_command(&archive);
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).arg("-Xshare:dump").current_dir(&dir).env_clear();
    tools::run_natively(&mut command, context)?
        .map_err(|output| failure(&release, "archive its classes", &output))
}

pub fn read(mut release: Release) -> Result<Release, ReleaseError> {
    read_templates(&mut release)?;
    let path = release.dir().join(SETTINGS);
    release.settings = fs::read_to_string(&path).map_err(at(&path))?.lines().map(str::to_owned).collect();
    Ok(release)
}

fn write(path: &Path, content: &str) -> Result<(), ReleaseError> {
    fs::write(path, content).map_err(at(path))
}

/// Returns the version with any added jars, since those may be the cause of a failure.
fn described(release: &Release) -> String {
    match release.added_jars.as_slice() {
        [] => release.version.clone(),
        jars => format!("{} with {}", release.version, jars.join(" and ")),
    }
}

fn failure(release: &Release, action: &'static str, output: &str) -> ReleaseError {
    ReleaseError::Failed { version: described(release), action, output: log::last_error(output) }
}

/// Formats a directory for a node with this role.
fn format(release: &Release, role: &str) -> Result<(), ReleaseError> {
    let state_dir = tempfile::tempdir_in(release.dir()).map_err(at(release.dir()))?;
    let (id, listener) =
        if role == "broker" { (1, "PLAINTEXT://localhost:9092") } else { (2, "CONTROLLER://localhost:9093") };
    let properties = format!(
        "node.id={id}\nprocess.roles={role}\nlisteners={listener}\ncontroller.listener.names=CONTROLLER\n\
         controller.quorum.voters=2@localhost:9093\nlog.dirs=/data\n"
    );
    write(&state_dir.path().join(PROPERTIES_FILE), &properties)?;
    let data = state_dir.path().join(DISK_DIR).join("data");
    fs::create_dir_all(&data).map_err(at(&data))?;
    let config = format!("{STATE_DIR}/{PROPERTIES_FILE}");
    // Each run has a cluster id of its own, which only `meta.properties` contains.
    let arguments =
        ["kafka.tools.StorageTool", "format", "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg", "--config", &config];
    tools::run_in_virtual_time(
        release,
        &arguments,
        state_dir.path(),
        NodeFiles { data_dirs: vec!["/data".into()] },
    )
    .map_err(|output| failure(release, "format a directory", &output))?;
    let templates = release.dir().join(TEMPLATES);
    fs::remove_file(data.join(META_PROPERTIES)).map_err(at(&data))?;
    fs::create_dir_all(&templates)
        .and_then(|()| fs::rename(&data, templates.join(role)))
        .map_err(at(&templates))
}

fn read_templates(release: &mut Release) -> Result<(), ReleaseError> {
    let read = |role: &str| {
        let dir = release.dir().join(TEMPLATES).join(role);
        files_below(&dir, "").map_err(at(&dir))
    };
    (release.broker_template, release.controller_template) = (read("broker")?, read("controller")?);
    Ok(())
}

fn files_below(dir: &Path, prefix: &str) -> std::io::Result<Template> {
    let mut files = Template::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            files.extend(files_below(&entry.path(), &format!("{path}/"))?);
        } else {
            files.push((path, fs::read(entry.path())?.into()));
        }
    }
    files.sort();
    Ok(files)
}

/// Runs a small cluster, and keeps the names of its settings and its classes.
fn warm_up(release: Release, context: &Context<'_>) -> Result<(), ReleaseError> {
    let file = scenario::parse(Path::new("warm-up.json"), WARM_UP.to_owned())
        .expect("the warm-up is a valid scenario");
    let scenario = file.variant(None).expect("the warm-up is a valid scenario");
    let disks = tempfile::tempdir_in(release.dir()).map_err(at(release.dir()))?;

    let mut setup = Setup::default().stoppable(context.handle);
    setup.addons.nodes = Some(nodes::addon(release.nodes()));
    setup.recorders.disks = Some(disks.path().to_owned());
    setup.recorders.output = true;

    let failed = |output: String| ReleaseError::Failed {
        version: described(&release),
        action: "run a small cluster",
        output,
    };
    let outcome = runner::run(&scenario, &setup).map_err(|error| failed(error.to_string()))?;
    if context.handle.is_stopped() {
        return Err(ReleaseError::Interrupted);
    }
    if let Some(reason) = outcome.report.reason.filter(|_| outcome.failure.is_some()) {
        return Err(failed(format!(
            "{reason}\n  = note: Highwater reads the protocol of Apache Kafka 3.7 to 4.4"
        )));
    }
    let settings: BTreeSet<String> =
        outcome.node_logs.iter().flat_map(|(_, text)| log::setting_names(text, LOG_PREFIX_CHARS)).collect();
    if settings.is_empty() {
        return Err(failed("its log does not list its settings".to_owned()));
    }
    write(&release.dir().join(SETTINGS), &Vec::from_iter(settings).join("\n"))?;
    let mut lists = String::new();
    for node in &scenario.cluster.nodes {
        let path = disks.path().join(format!("{}{}/{CLASS_LIST}", node.name, scenario::LOG_DIR));
        lists += &fs::read_to_string(&path).map_err(at(&path))?;
    }
    write(&release.dir().join(CLASS_LIST), &merge_class_lists(&lists))
}

/// Removes repeated lines, and the ids that each JVM has given its classes. Classes that no jar holds are left out.
fn merge_class_lists(lists: &str) -> String {
    let mut seen = BTreeSet::new();
    let lines = lists.lines().filter(|line| !line.starts_with('#') && !line.contains(" source: "));
    let lines = lines.map(|line| line.split_once(" id: ").map_or(line, |(class, _)| class));
    lines.filter(|line| seen.insert(*line)).flat_map(|line| [line, "\n"]).collect()
}
