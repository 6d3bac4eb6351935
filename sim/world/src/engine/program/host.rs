//! What a program needs from the machine that runs it: a launcher, a directory and an environment.
//!
//! A program runs only if the caller of the runner supplies a [`ProgramHost`], so a scenario file alone executes nothing.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use guest::Launcher;
use wire::security::Secret;
use wire::sorted::SortedMap;

use super::ProgramSpec;
use super::leftovers::LeftoverFiles;

/// The variable that names a program's own directory, which survives its restarts.
pub const DIR_VARIABLE: &str = "HIGHWATER_DIR";
/// The variable that holds the number of a program's instance, counted from 1.
pub const INSTANCE_VARIABLE: &str = "HIGHWATER_INSTANCE";

/// The caller's variables that hold a path or a list of paths, and that locate executables and libraries.
const PATH_VARIABLES: [&str; 20] = [
    "BUNDLE_GEMFILE",
    "CLASSPATH",
    "CONDA_PREFIX",
    "DOTNET_ROOT",
    "DYLD_FALLBACK_LIBRARY_PATH",
    "DYLD_LIBRARY_PATH",
    "GEM_HOME",
    "GEM_PATH",
    "GOPATH",
    "GOROOT",
    "HOME",
    "JAVA_HOME",
    "LD_LIBRARY_PATH",
    "NODE_PATH",
    "PATH",
    "PERL5LIB",
    "PYTHONHOME",
    "PYTHONPATH",
    "PYTHONUSERBASE",
    "VIRTUAL_ENV",
];

/// The caller's variables with which version managers select a runtime.
const VERSION_VARIABLES: [&str; 12] = [
    "ASDF_DATA_DIR",
    "ASDF_DIR",
    "JENV_ROOT",
    "JENV_VERSION",
    "MISE_DATA_DIR",
    "NODENV_ROOT",
    "NODENV_VERSION",
    "PYENV_ROOT",
    "PYENV_VERSION",
    "RBENV_ROOT",
    "RBENV_VERSION",
    "VOLTA_HOME",
];

/// Variables that every program gets, unless its `env` sets them.
const DEFAULT_VARIABLES: [(&str, &str); 4] = [
    ("LANG", "C.UTF-8"),
    // A first run that writes bytecode would differ from the second.
    ("PYTHONDONTWRITEBYTECODE", "1"),
    // Output that is still buffered when a program is killed would be missing from its results.
    ("PYTHONUNBUFFERED", "1"),
    ("TZ", "UTC"),
];

const BOOTSTRAP_VARIABLE: &str = "KAFKA_BOOTSTRAP_SERVERS";

/// Returns the other variables in which frameworks and services look for the brokers.
fn usual_variables(bootstrap: &str) -> [(&str, &str); 5] {
    // Where no framework defines the variable, a program may not split a list.
    let first = bootstrap.split(',').next().unwrap_or_default();
    [
        ("SPRING_KAFKA_BOOTSTRAP_SERVERS", bootstrap),
        ("SPRING_CLOUD_STREAM_KAFKA_BINDER_BROKERS", bootstrap),
        ("BOOTSTRAP_SERVERS", first),
        ("KAFKA_BOOTSTRAP_SERVER", first),
        ("KAFKA_BROKERS", first),
    ]
}

/// The user's permission to run programs, with what they need from this machine. It is no part of a scenario file.
#[derive(Clone, Debug)]
pub struct ProgramHost {
    pub launcher: Arc<dyn Launcher>,
    /// The scenario's folder.
    pub working_dir: PathBuf,
    /// The caller's variables that locate executables and libraries, such as `PATH` and `PYTHONPATH`.
    pub env: Vec<(String, String)>,
    /// The values of `--env`, which no scenario file has.
    pub given: SortedMap<String, Secret>,
    /// Filled by all runs on this host.
    pub leftovers: LeftoverFiles,
}

/// Two hosts are equal if a program cannot tell them apart.
impl PartialEq for ProgramHost {
    fn eq(&self, other: &ProgramHost) -> bool {
        self.working_dir == other.working_dir && self.env == other.env && self.given == other.given
    }
}

impl ProgramHost {
    /// Reads the variables of this process. `dir` is the scenario's folder.
    pub fn new(launcher: Arc<dyn Launcher>, dir: &Path) -> ProgramHost {
        let value = |name: &str| std::env::var_os(name)?.into_string().ok();
        let paths = PATH_VARIABLES
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), absolute_paths(&value(name)?))));
        let versions = VERSION_VARIABLES.iter().filter_map(|name| Some(((*name).to_owned(), value(name)?)));
        ProgramHost {
            leftovers: LeftoverFiles::default(),
            launcher,
            working_dir: real_path(dir),
            env: paths.chain(versions).collect(),
            given: SortedMap::new(),
        }
    }

    /// Returns the user's value for a variable: that of `--env`, or else the one in the environment of this process.
    pub fn value_of(&self, name: &str) -> Option<String> {
        let given = self.given.get(name).map(|value| value.expose().to_owned());
        given.or_else(|| std::env::var_os(name)?.into_string().ok())
    }

    /// Returns every variable for which [`ProgramHost::value_of`] has a value.
    pub fn values(&self) -> SortedMap<String, Secret> {
        let own = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.to_str()?.into())));
        let mut values = SortedMap::from_iter(own);
        values.extend(self.given.clone());
        values
    }

    /// Returns the directory in which a program starts. `dir` is relative to the scenario's folder.
    pub(crate) fn working_dir_of(&self, dir: Option<&str>) -> PathBuf {
        real_path(&self.working_dir.join(dir.unwrap_or(".")))
    }

    /// Returns the environment of a program's instance, sorted, without [`DIR_VARIABLE`].
    pub(super) fn environment(
        &self,
        program: &ProgramSpec,
        bootstrap: &str,
        dir: &Path,
    ) -> Vec<(String, String)> {
        let instance = program.instance.to_string();
        let own = [(BOOTSTRAP_VARIABLE, bootstrap), (INSTANCE_VARIABLE, instance.as_str())];
        let usual = usual_variables(program.env.get(BOOTSTRAP_VARIABLE).map_or(bootstrap, String::as_str));
        let own = DEFAULT_VARIABLES
            .into_iter()
            .chain(own)
            .chain(usual)
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut variables = SortedMap::from_iter(self.env.iter().cloned().chain(own));
        variables.extend(program.env.iter().map(|(name, value)| (name.clone(), expand_dir(value, dir))));
        variables.into_iter().collect()
    }
}

/// Replaces `$HIGHWATER_DIR` and `${HIGHWATER_DIR}`. Nothing else has a special meaning.
fn expand_dir(value: &str, dir: &Path) -> String {
    let (dir, short_form) = (dir.to_string_lossy(), format!("${DIR_VARIABLE}"));
    let value = value.replace(&format!("${{{DIR_VARIABLE}}}"), &dir);
    let mut parts = value.split(&short_form);
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        let is_longer_name = rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
        expanded.extend([if is_longer_name { short_form.as_str() } else { &*dir }, rest]);
    }
    expanded
}

/// Returns the one name of a directory, since a program's run can depend on it. A missing directory keeps its name.
fn real_path(dir: &Path) -> PathBuf {
    dir.canonicalize().unwrap_or_else(|_| dir.to_owned())
}

/// Makes the entries of a search path absolute, because a program does not start in the caller's directory.
fn absolute_paths(list: &str) -> String {
    let absolute = |entry: &str| match std::path::absolute(entry) {
        Ok(path) if Path::new(entry).is_relative() => path.to_string_lossy().into_owned(),
        _ => entry.to_owned(),
    };
    list.split(':').map(absolute).collect::<Vec<_>>().join(":")
}
