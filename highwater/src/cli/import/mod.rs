//! `highwater import`: converts the files of a real cluster, or a running cluster, to a scenario.

mod running;

use std::io::{ErrorKind, Read};
use std::path::{Component, Path, PathBuf};

use ::import::{Files, Imported, MAX_FILE_SIZE, Options, RemarkKind, Source};
use clap::Args;
use scenario::text::{self, quote_path};

use super::{files, out};

/// Options of `highwater import`.
#[derive(Args, Debug)]
pub struct ImportArgs {
    /// Compose files, the server.properties of every server, Strimzi's resources, StatefulSets, values for Bitnami's Helm
    /// chart, Terraform for Amazon MSK, or the output of kafka-topics --describe; `-` is standard input
    #[arg(required_unless_present = "bootstrap_server", value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Read brokers, settings, topics and groups from a running cluster; nothing is changed and no message is read
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["files", "profiles"])]
    pub bootstrap_server: Option<String>,
    /// A properties file with the settings of the admin client, such as those for SASL
    #[arg(long, value_name = "FILE", requires = "bootstrap_server")]
    pub command_config: Option<PathBuf>,
    /// Write the scenario to this file instead of printing it; an existing file is not overwritten
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Also import the services of this profile, as `docker compose --profile` starts them
    #[arg(long = "profile", value_name = "NAME")]
    pub profiles: Vec<String>,
}

/// Writes the scenario and reports all that can alter a verdict on it.
pub fn import(args: &ImportArgs) -> Result<u8, String> {
    let outputs = [("--out", args.out.as_ref())];
    let result = match &args.bootstrap_server {
        Some(address) => running::import(address, args.command_config.as_deref()),
        None => import_files(&args.files, &outputs, &args.profiles, false).map(|(imported, _)| imported),
    };
    let imported = result?;
    write(args, &imported)?;
    let nodes: Vec<&str> = imported.nodes.iter().map(|alias| alias.node.as_str()).collect();
    let remarks = match imported.remarks.iter().any(|remark| remark.kind == RemarkKind::Harmless) {
        true => " The comments at the top of the scenario list the harmless changes.",
        false => "",
    };
    out::eprintln(&format!("Imported: {}.{remarks}", nodes.join(", ")));
    imported.caveats.iter().for_each(|line| out::eprintln(line));
    if let Some(file) = &args.out {
        out::eprintln(&format!("Run it:\n\n  highwater run {}", quote_path(file)));
    }
    Ok(0)
}

/// The result of an import, with the names and contents of its input files.
pub type WithInputs = (Imported, Vec<(String, String)>);

/// Imports the cluster of a shell, which starts profiles itself and sees nothing outside the folder of the files.
pub fn import_for_shell(paths: &[PathBuf]) -> Result<WithInputs, String> {
    import_files(paths, &[], &["*".to_owned()], true)
}

pub fn import_files(
    paths: &[PathBuf],
    writes: &[(&str, Option<&PathBuf>)],
    profiles: &[String],
    confines_mounts: bool,
) -> Result<WithInputs, String> {
    let reads: Vec<&Path> = paths.iter().map(PathBuf::as_path).collect();
    files::check(&reads, writes)?;
    let mut texts = Vec::new();
    for path in paths {
        let name =
            if path == Path::new("-") { "standard input".to_owned() } else { files::portable_name(path) };
        texts.push((name, read(path)?));
    }
    let named = |path: PathBuf| Ok((files::portable_name(&path), read(&path)?));
    if let Some(first) = paths.iter().position(|path| path.extension().is_some_and(|it| it == "tf")) {
        // Later files take precedence, and those of the command line must.
        let implied =
            implied_by_terraform(paths).into_iter().map(named).collect::<Result<Vec<_>, String>>()?;
        let at = paths.iter().position(|path| path.extension().is_some_and(|it| it == "tfvars"));
        let at = at.unwrap_or(first + 1);
        texts.splice(at..at, implied);
    } else {
        texts.extend(implied_by_compose(paths).into_iter().map(named).collect::<Result<Vec<_>, String>>()?);
    }
    let sources: Vec<Source<'_>> = texts.iter().map(|(name, text)| Source { name, text }).collect();
    let files = ProjectFolder { path: paths[0].with_file_name("."), confines_mounts };
    let imported = ::import::import(&sources, &Options { files: &files, profiles, cluster: None })
        .map_err(|e| e.to_string())?;
    if imported.project.is_none() && !confines_mounts && !profiles.is_empty() {
        return Err(
            "error: --profile: only compose files have profiles\n  = help: remove the option".to_owned()
        );
    }
    Ok((imported, texts))
}

/// Returns the files of values that Terraform reads without being told, in its order.
fn implied_by_terraform(paths: &[PathBuf]) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(paths[0].with_file_name(".")).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.retain(|name| {
        let name = name.trim_end_matches(".json");
        name == "terraform.tfvars" || name.ends_with(".auto.tfvars")
    });
    names.sort_by_key(|name| (name != "terraform.tfvars", name.clone()));
    let is_new =
        |path: &PathBuf| path.is_file() && paths.iter().all(|given| given.file_name() != path.file_name());
    names.iter().map(|name| paths[0].with_file_name(name)).filter(is_new).collect()
}

/// Returns the files that `docker compose up` reads without being told: the override file and `.env`.
fn implied_by_compose(paths: &[PathBuf]) -> Vec<PathBuf> {
    let is_env_file = |path: &&PathBuf| path.to_string_lossy().ends_with(".env");
    let mut implied = Vec::new();
    if let [only] = &paths.iter().filter(|path| !is_env_file(path)).collect::<Vec<_>>()[..] {
        let names = ::import::override_file(&only.file_name().unwrap_or_default().to_string_lossy());
        implied.extend(names.iter().map(|name| only.with_file_name(name)).find(|path| path.is_file()));
    }
    let env_file = paths[0].with_file_name(".env");
    if paths.iter().all(|path| !path.ends_with(".env")) && env_file.is_file() {
        implied.push(env_file);
    }
    implied
}

/// The folder of the first compose file.
struct ProjectFolder {
    path: PathBuf,
    /// True if mounted files outside the folder are not read.
    confines_mounts: bool,
}

impl Files for ProjectFolder {
    fn read(&self, path: &str) -> Result<String, String> {
        let file = self.path.join(path);
        match file.metadata() {
            // Opening a pipe or a device could block forever.
            Ok(found) if !found.is_file() => return Err("not a file".to_owned()),
            Ok(found) if found.len() > MAX_FILE_SIZE as u64 => {
                return Err(format!("larger than {MAX_FILE_SIZE} bytes"));
            }
            _ => {}
        }
        let bytes = text::read_bytes(&file).map_err(|error| error.to_string())?;
        ::import::decode(path, &bytes).map_err(|error| error.to_string())
    }

    fn display_name(&self, path: &str) -> String {
        let file = self.path.join(path);
        files::portable_name(
            &file.components().filter(|part| *part != Component::CurDir).collect::<PathBuf>(),
        )
    }

    fn read_mounted(&self, path: &str) -> Result<String, String> {
        if self.confines_mounts
            && let (Ok(folder), Ok(file)) = (self.path.canonicalize(), self.path.join(path).canonicalize())
            && !file.starts_with(folder)
        {
            return Err("it is outside the folder of the compose file".to_owned());
        }
        self.read(path)
    }
}

fn read(path: &Path) -> Result<String, String> {
    let read_error = |location: String, error: String| {
        format!(
            "error: {}{location}: {error}\n  = help: expected a docker-compose.yml, or server.properties files",
            path.display()
        )
    };
    if path == Path::new("-") {
        let mut bytes = Vec::new();
        std::io::stdin()
            .lock()
            .read_to_end(&mut bytes)
            .map_err(|e| read_error(String::new(), e.to_string()))?;
        return ::import::decode("-", &bytes).map_err(|e| read_error(String::new(), e.to_string()));
    }
    let decode =
        |bytes: Vec<u8>| ::import::decode(&path.to_string_lossy(), &bytes).map_err(text::ReadError::Decode);
    text::read_bytes(path).and_then(decode).map_err(|e| read_error(e.position_suffix(), e.to_string()))
}

fn write(args: &ImportArgs, imported: &Imported) -> Result<(), String> {
    let Some(path) = &args.out else {
        out::plain(&imported.scenario);
        return Ok(());
    };
    super::write::new_scenario(path, &imported.scenario).map_err(|e| {
        let (problem, help) = match e.kind() {
            ErrorKind::AlreadyExists => ("this file already exists".to_owned(), "choose another file"),
            _ => (format!("it cannot be written: {e}"), "choose a file in an existing directory"),
        };
        format!("error: --out {}: {problem}\n  = help: {help}", path.display())
    })
}
