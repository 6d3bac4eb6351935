//! The one way in which a command turns an argument into a scenario.
//!
//! The argument is a scenario file, a built-in name, a record file, a saved session or a saved failure. Any other file
//! gets a [`refusal`]. Loading executes and downloads nothing: only the user's options allow that.

mod file_kind;
mod refusal;

use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use scenario::format::saved_failure;
use scenario::{Implementation, LoadError, Scenario, ScenarioFile, text};
use search::sweep::failure_id::FailureId;
use service_test::saved_failure::SavedFailure;
use sim::runner::Addons;
use user_files::InputKind;

pub use self::file_kind::{FileKind, has_cluster_extension};
pub use self::refusal::{Expected, purpose, refusal};
use super::groups::nodes::KafkaArgs;
use super::out;
use super::programs::Permission;
use super::record::{Record, RecordedKafka};
use crate::{Error, ErrorKind, source};

/// A scenario, and what was stored with it.
#[derive(Clone, Debug)]
pub struct Input {
    /// The path or the name as the user wrote it. In a printed command, it includes the changes of a record.
    pub argument: PathBuf,
    /// The scenario before the changes of a record.
    pub file: ScenarioFile,
    pub stored: Stored,
    /// What the user's options allow its runs to use.
    pub addons: Addons,
}

/// What a file says about an earlier run of its scenario.
#[derive(Clone, Debug)]
pub enum Stored {
    Nothing,
    Record(Box<Record>),
    Session { seed: u64 },
    Failure(Box<SavedFailure>),
}

impl Input {
    /// Loads an argument for one kind of nodes. A file is read only once, since it may be a pipe.
    pub fn load(
        argument: &Path,
        implementation: Implementation,
        programs: Permission,
    ) -> Result<Input, Error> {
        let bytes = user_files::read_bytes(argument, InputKind::Scenario);
        if bytes.is_err() && !argument.exists() {
            let (path, text) =
                source::by_name(&argument.to_string_lossy()).ok_or_else(|| unknown(argument))?;
            let file = scenario::parse_for(Path::new(&path), text, implementation).map_err(load_error)?;
            return Ok(Input::of_scenario(argument, file)?.with_permission(programs, None));
        }

        let error = match scenario::load_bytes(argument, bytes.clone(), implementation) {
            Ok(file) => return Ok(Input::of_scenario(argument, file)?.with_permission(programs, None)),
            Err(error) => load_error(error),
        };

        let refusal = match bytes {
            Ok(bytes) if FileKind::of(argument, &bytes) == FileKind::Record => {
                let record = Record::decode(argument, bytes).map_err(invalid)?;
                return Input::of_record(argument, record, implementation, programs);
            }
            Ok(bytes) => refusal::of_content(argument, &bytes, Expected::Scenario),
            Err(_) => refusal(argument, Expected::Scenario),
        };
        Err(refusal.map_or(error, invalid))
    }

    /// Loads an argument for a command that runs neither programs nor Apache Kafka. A file with only a cluster is a
    /// scenario without steps.
    pub fn plain(argument: &Path) -> Result<Input, String> {
        if super::sweep_inputs::is_cluster_file(argument) {
            let file = scenario::load_cluster_file(argument, Implementation::Core);
            let file = file.map_err(|error| load_error(error).message)?;
            return Ok(Input {
                argument: argument.to_owned(),
                file,
                stored: Stored::Nothing,
                addons: Addons::default(),
            });
        }

        let input = Input::load(argument, Implementation::Core, Permission::default())
            .map_err(|error| error.message)?;
        if let Some(RecordedKafka { version, .. }) = input.recorded_kafka() {
            let path = argument.display();
            out::eprintln(&format!(
                "note: {path} is a run on Apache Kafka {version}, of which only the scenario is used"
            ));
        }
        Ok(input)
    }

    /// Returns the input of a scenario that is already parsed.
    pub fn of_scenario(argument: &Path, file: ScenarioFile) -> Result<Input, Error> {
        let stored = if file.field(saved_failure::KEY).is_some() {
            let failure = SavedFailure::of(&file.variant(None).map_err(load_error)?)
                .map_err(|problem| invalid(format!("error: {}: {problem}", argument.display())))?;
            failure.map(Box::new).map_or(Stored::Nothing, Stored::Failure)
        } else {
            session_seed(&file).map_or(Stored::Nothing, |seed| Stored::Session { seed })
        };
        Ok(Input { argument: argument.to_owned(), file, stored, addons: Addons::default() })
    }

    /// Lets the programs run in `dir` or else in the folder of the file, if the user has allowed them.
    fn with_permission(self, programs: Permission, dir: Option<PathBuf>) -> Input {
        let addons = programs.addons(&self.file, &dir.unwrap_or_else(|| self.file.dir()));
        Input { file: addons.with_secrets(self.file), addons, ..self }
    }

    /// The programs of a record run in the recorded folder or, if that is gone, beside the recorded path.
    fn of_record(
        argument: &Path,
        mut record: Record,
        implementation: Implementation,
        programs: Permission,
    ) -> Result<Input, Error> {
        let parsed = scenario::parse_for(Path::new(&record.path), record.text.clone(), implementation);
        let file = parsed.map_err(|error| match &record.kafka {
            // The scenario may have settings that only Apache Kafka takes.
            Some(kafka) if implementation == Implementation::Core => invalid(needs_kafka(argument, kafka)),
            _ => invalid(format!(
                "{}\n  = note: this scenario is in the record {}",
                load_error(error),
                argument.display()
            )),
        })?;

        if let Some(written) = &record.overrides_of_format_1 {
            record.overrides = file.in_own_layers(record.variant.as_deref(), written);
        }
        let file = file.accepting(&record.overrides);

        let dir = record.dir.as_deref().map(PathBuf::from).filter(|dir| dir.is_dir());
        let stored = Stored::Record(Box::new(record));
        let input = Input { argument: argument.to_owned(), file, stored, addons: Addons::default() };
        Ok(input.with_permission(programs, dir))
    }

    pub fn record(&self) -> Option<&Record> {
        match &self.stored {
            Stored::Record(record) => Some(record),
            _ => None,
        }
    }

    pub fn saved_failure(&self) -> Option<&SavedFailure> {
        match &self.stored {
            Stored::Failure(failure) => Some(failure),
            _ => None,
        }
    }

    /// Returns the seed of the stored run.
    pub fn seed(&self) -> Option<u64> {
        match &self.stored {
            Stored::Nothing => None,
            Stored::Record(record) => Some(record.seed),
            Stored::Session { seed } => Some(*seed),
            Stored::Failure(failure) => Some(failure.seed),
        }
    }

    /// Returns the way in which the stored run has failed.
    pub fn failure(&self) -> Option<FailureId> {
        match &self.stored {
            Stored::Nothing | Stored::Session { .. } => None,
            Stored::Record(record) => record.finding.clone(),
            Stored::Failure(failure) => Some(failure.id()),
        }
    }

    /// Returns the variant that the user has given, or else that of a record. `none` stands for no variant.
    pub fn variant<'a>(&'a self, given: Option<&'a str>) -> Option<&'a str> {
        match given {
            Some("none") if !self.file.variants.iter().any(|name| name == "none") => None,
            Some(name) => Some(name),
            None => self.record()?.variant.as_deref(),
        }
    }

    /// Returns the overrides of a record, followed by those that the user has given.
    pub fn overrides(&self, given: &[String]) -> Vec<String> {
        self.record().into_iter().flat_map(|record| &record.overrides).chain(given).cloned().collect()
    }

    /// Returns the scenario with the changes of a record and the given ones, for a cluster that the user goes on to use.
    pub fn scenario(&self, variant: Option<&str>, overrides: &[String]) -> Result<Scenario, String> {
        self.file
            .clone()
            .with_other_topics()
            .with_overrides(self.variant(variant), &self.overrides(overrides))
            .map_err(|error| error.to_string())
    }

    /// Returns a file whose text has the changes of a record and the given ones. Without changes, that is the file itself.
    pub fn flattened(&self, variant: Option<&str>, overrides: &[String]) -> Result<ScenarioFile, String> {
        let variant = self.variant(variant);
        let overrides = self.overrides(overrides);
        if variant.is_none() && overrides.is_empty() {
            return Ok(self.file.clone());
        }

        // This error names the option, and not a line of a text that the user has never seen.
        self.file.with_overrides(variant, &overrides).map_err(|error| error.to_string())?;
        let document = self.file.document(variant, &overrides).map_err(|error| error.to_string())?;
        self.file.with_text(search::shrink::write::text(&document)).map_err(|error| error.to_string())
    }

    /// Fails if the recorded nodes were Apache Kafka's, and the options lack the release or the level of its logs.
    pub fn require_kafka(&self, options: &KafkaArgs) -> Result<(), String> {
        match (self.recorded_kafka(), options.source()) {
            (Some(kafka), None) => Err(needs_kafka(&self.argument, kafka)),
            (Some(RecordedKafka { log_level: Some(level), .. }), _) if options.kafka_log_level.is_none() => {
                Err(format!(
                    "error: {} is a run with another level of Kafka's logs\n  = help: add --kafka-log-level {}",
                    self.argument.display(),
                    text::quote_argument(level)
                ))
            }
            _ => Ok(()),
        }
    }

    fn recorded_kafka(&self) -> Option<&RecordedKafka> {
        self.record()?.kafka.as_ref()
    }
}

/// Returns the seed that the shell's `save` has written.
fn session_seed(file: &ScenarioFile) -> Option<u64> {
    shell::grade::hand_in::session_seed(file.field("from")?.text()?)
}

fn needs_kafka(argument: &Path, kafka: &RecordedKafka) -> String {
    let version = text::quote_argument(&kafka.version);
    let jars: String =
        kafka.jars.iter().map(|jar| format!(", and --kafka-jar {}", text::quote_argument(jar))).collect();
    let level = kafka.log_level.as_deref().map(text::quote_argument);
    let level = level.map(|level| format!(", and --kafka-log-level {level}")).unwrap_or_default();
    format!(
        "error: {} is a run on Apache Kafka {version}\n  = help: add --kafka {version}, or --kafka-home DIR{jars}{level}",
        argument.display()
    )
}

fn unknown(argument: &Path) -> Error {
    let message = format!(
        "error: {}: there is no such file or built-in scenario\n  = help: {}",
        argument.display(),
        source::help_for_unknown(argument)
    );
    Error::new(ErrorKind::Unreadable, message)
}

fn invalid(message: String) -> Error {
    Error::new(ErrorKind::Invalid, message)
}

/// Converts an error, with colours for a terminal. It keeps its line, for CI annotations.
pub fn load_error(error: LoadError) -> Error {
    match &error {
        LoadError::Invalid { colored, .. } if std::io::stderr().is_terminal() => {
            Error { message: colored.clone(), ..Error::from_load(error) }
        }
        _ => Error::from_load(error),
    }
}
