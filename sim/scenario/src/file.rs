//! Loads a scenario file, validates it with all its variants, and applies overrides.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use user_files::{InputKind, ReadError};
use wire::security::Secret;
use wire::sorted::SortedMap;
use world::ObservedNodes;
use xxhash_rust::xxh3::xxh3_64;

use crate::diagnostic::Diagnostic;
use crate::format::build::{self, Timing};
use crate::format::chapter::choices::{self, ChoiceDraw};
use crate::format::chapter::{Chapter, ChapterReader, Tab, TabStart};
use crate::format::cluster_from::{self, SourceError, Sources};
use crate::format::no_effect::Review;
use crate::format::overrides::AppliedOverride;
use crate::format::saved_failure;
use crate::format::settings::NodeConfigs;
use crate::format::step::retain_variant_steps;
use crate::format::what_if::{Rebuild, ScenarioSource};
use crate::format::{self, named_settings, overrides, settings, swarm};
use crate::fragment::Place;
use crate::recovery::{Errors, MAX_ERRORS};
use crate::secrets::Secrets;
use crate::syntax::nearest;
use crate::syntax::tree::{self, Tree};
use crate::{Caveat, Implementation, Scenario};

/// Default help for an invalid `--set`.
const OVERRIDE_HELP: &str = "use a JSON pointer into the scenario file, and write the value as in the file";

/// A parsed and validated scenario file, before a variant is chosen.
#[derive(Clone, Debug)]
pub struct ScenarioFile {
    /// File name without `.json`.
    pub name: String,
    /// Path as given by the user.
    pub path: PathBuf,
    /// The text with all that it takes from other files.
    pub text: String,
    sources: Arc<Sources>,
    root: Arc<Tree>,
    /// The overrides that are not refused if they have no effect.
    accepted_overrides: Vec<String>,
    has_other_topics: bool,
    is_generated: bool,
    implementation: Implementation,
    /// Those of the scenario without a variant. Most variants have the same, so they are not parsed again.
    node_configs: Arc<NodeConfigs>,
    chapter: Arc<Chapter>,
    /// Names of the variants, in file order.
    pub variants: Vec<String>,
    /// This and `differences` are those of the scenario without a variant.
    pub defects: Vec<Caveat>,
    pub differences: Vec<Caveat>,
    /// See [`ScenarioFile::hiding`].
    user_values: Arc<SortedMap<String, Secret>>,
}

/// An error in loading a scenario, formatted for display.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LoadError {
    /// The file cannot be read.
    #[error("error: {path}: {why}\n  = help: {help}")]
    Unreadable {
        /// Path as given by the user, followed by the position in the file if there is one.
        path: String,
        why: String,
        help: String,
    },
    /// The text is not a valid scenario.
    #[error("{rendered}")]
    Invalid {
        /// The diagnostics, rendered without colours.
        rendered: String,
        /// The diagnostics, rendered for a terminal.
        colored: String,
        /// The first of `all`.
        diagnostic: Box<Diagnostic>,
        /// At most [`MAX_ERRORS`], in file order.
        all: Box<[Mistake]>,
    },
}

/// An error at the place where the user has written it.
#[derive(Clone, Debug)]
pub struct Mistake {
    /// The file from which the scenario takes its cluster, if the mistake is there.
    pub file: Option<PathBuf>,
    pub place: Place,
    /// Its span is in the complete text of the scenario.
    pub diagnostic: Diagnostic,
}

/// Reads a scenario file, and the files of values, schemas and a cluster that it names, and validates it with all its variants.
pub fn load(path: &Path) -> Result<ScenarioFile, LoadError> {
    load_for(path, Implementation::Core)
}

/// Like [`load`], for either kind of nodes.
pub fn load_for(path: &Path, implementation: Implementation) -> Result<ScenarioFile, LoadError> {
    load_bytes(path, user_files::read_bytes(path, InputKind::Scenario), implementation)
}

/// Like [`load_for`], with the result of reading the file.
pub fn load_bytes(
    path: &Path,
    bytes: Result<Vec<u8>, ReadError>,
    implementation: Implementation,
) -> Result<ScenarioFile, LoadError> {
    let text = bytes.and_then(|bytes| Ok(user_files::decode(bytes)?)).map_err(|e| unreadable(path, &e))?;
    let in_text = |text: &str, error| invalid(&Sources::single(path, text.to_owned()), error);
    let text = format::value_templates::inline_files(path, &text).map_err(|e| in_text(&text, e))?;
    let text = format::record_schemas::inline_files(path, &text).map_err(|e| in_text(&text, e))?;
    parse_sources(read_sources(path, text)?, implementation)
}

/// Loads a file that [describes only a cluster](crate::is_cluster_file), as a scenario without steps that takes it.
pub fn load_cluster_file(path: &Path, implementation: Implementation) -> Result<ScenarioFile, LoadError> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let text = serde_json::json!({ cluster_from::KEY: name, "steps": [] }).to_string();
    let file = parse_sources(read_sources(&path.with_file_name("(a scenario)"), text)?, implementation)?;
    Ok(ScenarioFile { name: name_of(path), path: path.to_owned(), ..file })
}

fn unreadable(path: &Path, error: &ReadError) -> LoadError {
    let help = match error {
        ReadError::Missing | ReadError::Io(_) => {
            "`highwater scenarios` lists the scenarios that come with Highwater"
        }
        ReadError::TooLarge(_) | ReadError::Decode(_) => "a scenario is a JSON file in UTF-8 or UTF-16",
    };
    let (path, why) = match error {
        ReadError::Decode(at) => {
            (format!("{}:{}:{}", path.display(), at.line, at.column), at.problem.to_string())
        }
        _ => (path.display().to_string(), error.to_string()),
    };
    LoadError::Unreadable { path, why, help: help.to_owned() }
}

fn read_sources(path: &Path, text: String) -> Result<Sources, LoadError> {
    Sources::read(path, text)
        .map_err(|SourceError { sources, diagnostic }| all_invalid(path, &sources, Errors::one(diagnostic)))
}

fn invalid(sources: &Sources, diagnostic: Diagnostic) -> LoadError {
    all_invalid(&sources.path, sources, Errors::one(diagnostic))
}

/// `path` is that of the scenario. The spans are in the complete text of `sources`.
fn all_invalid(path: &Path, sources: &Sources, errors: Errors) -> LoadError {
    let file = path.display().to_string();
    let text = sources.complete_text();
    let locate = |error: Diagnostic| {
        let (source, span) = sources.locate(&error.span);
        Mistake {
            file: (source.path != path).then(|| source.path.clone()),
            place: Place::in_text(&source.text, span.start),
            diagnostic: error.without_secrets(&text),
        }
    };
    let all: Box<[_]> = errors.list.into_iter().map(locate).collect();

    let summary = match all.len() {
        count if errors.is_cut_short => {
            Some(format!("The check of {file} stopped after error {count}; there may be more."))
        }
        1 => None,
        count => Some(format!("{file} has {count} errors.")),
    };
    let render = |color: bool| {
        let diagnostics = all.iter().map(|Mistake { diagnostic, .. }| {
            let (source, span) = sources.locate(&diagnostic.span);
            Diagnostic { span, ..diagnostic.clone() }.render(
                &source.path.display().to_string(),
                &source.text,
                color,
            )
        });
        let warnings = errors.warnings.iter().take(MAX_ERRORS).map(|warning| format!("warning: {warning}"));
        diagnostics.chain(warnings).chain(summary.clone()).collect::<Vec<_>>().join("\n\n")
    };
    LoadError::Invalid {
        rendered: render(false),
        colored: render(true),
        diagnostic: Box::new(all[0].diagnostic.clone()),
        all,
    }
}

/// Parses the text of a scenario file and validates it with all its variants. An error lists all mistakes.
pub fn parse(path: &Path, text: String) -> Result<ScenarioFile, LoadError> {
    parse_for(path, text, Implementation::Core)
}

/// Like [`parse`], for either kind of nodes.
pub fn parse_for(
    path: &Path,
    text: String,
    implementation: Implementation,
) -> Result<ScenarioFile, LoadError> {
    parse_sources(Sources::single(path, text), implementation)
}

fn parse_sources(sources: Sources, implementation: Implementation) -> Result<ScenarioFile, LoadError> {
    let mut file = ScenarioFile::unvalidated(sources, implementation)?;
    let Err(first) = file.validate() else { return Ok(file) };
    let read = |root: &Tree, variant: Option<&str>, timing: Timing| {
        file.finish_with_configs(root, variant, timing).map(|(scenario, _)| scenario.warnings)
    };
    Err(all_invalid(&file.path, &file.sources, Errors::all(&file.root, first, implementation, &read)))
}

/// Like [`parse`], but stops at the first mistake. That is faster for a caller that tries many invalid texts.
pub fn parse_generated(path: &Path, text: String) -> Result<ScenarioFile, LoadError> {
    parse_generated_for(path, text, Implementation::Core)
}

/// Like [`parse_generated`], for either kind of nodes.
pub fn parse_generated_for(
    path: &Path,
    text: String,
    implementation: Implementation,
) -> Result<ScenarioFile, LoadError> {
    let mut file = ScenarioFile::unvalidated(Sources::single(path, text), implementation)?;
    file.is_generated = true;
    file.validate().map_err(|error| file.invalid(error))?;
    Ok(file)
}

fn name_of(path: &Path) -> String {
    path.file_stem().map_or_else(|| "scenario".to_owned(), |stem| stem.to_string_lossy().into_owned())
}

impl ScenarioFile {
    fn unvalidated(sources: Sources, implementation: Implementation) -> Result<ScenarioFile, LoadError> {
        let text = sources.complete_text();
        let mut root = tree::parse(&text).map_err(|error| invalid(&sources, error))?;
        // Without its cluster, most other errors of the text would be false ones.
        cluster_from::refuse_unread(&root).map_err(|error| invalid(&sources, error))?;
        choices::fill(&mut root, ChoiceDraw::From(0)).map_err(|error| invalid(&sources, error))?;

        let variants = root.field("variants").map_or(&[][..], Tree::entries);
        let variants = variants.iter().map(|entry| entry.key.clone()).collect();
        Ok(ScenarioFile {
            name: name_of(&sources.path),
            path: sources.path.clone(),
            text,
            sources: Arc::new(sources),
            accepted_overrides: Vec::new(),
            has_other_topics: false,
            is_generated: root.field(saved_failure::KEY).is_some(),
            root: Arc::new(root),
            implementation,
            node_configs: Arc::default(),
            chapter: Arc::default(),
            variants,
            defects: Vec::new(),
            differences: Vec::new(),
            user_values: Arc::default(),
        })
    }

    fn validate(&mut self) -> Result<(), Diagnostic> {
        format::SCENARIO.check(&self.root)?;
        let (scenario, node_configs) = self.finish_with_configs(&self.root, None, Timing::Checked)?;
        self.node_configs = Arc::new(node_configs);
        self.defects = scenario.defects;
        self.differences = scenario.differences;

        self.variants.iter().try_for_each(|variant| self.build(Some(variant)).map(drop))?;
        self.chapter = Arc::new(self.read_chapter()?);
        Ok(())
    }

    fn read_chapter(&self) -> Result<Chapter, Diagnostic> {
        let build = |root: &Tree, variant: Option<&str>, timing: Timing| -> Result<Scenario, Diagnostic> {
            let (scenario, _) = self.finish_with_configs(root, variant, timing)?;
            Ok(Scenario { secrets: Secrets::of(&[self.text.as_str()]), ..scenario })
        };
        ChapterReader { root: &self.root, text: &self.text, build: &build }.chapter()
    }

    /// Returns the tabs that the file has as a chapter of a course.
    pub fn chapter(&self) -> &Chapter {
        &self.chapter
    }

    /// Returns the start of a tab, or `None` if the file has no such tab.
    pub fn start_of(&self, tab: Tab) -> Option<&TabStart> {
        match tab {
            Tab::Type => self.chapter.typing.as_ref().map(|typing| &typing.start),
            Tab::Check => self.chapter.task.as_ref().map(|task| &task.start),
        }
    }

    /// Returns the file with the choices that a name draws in its Check. Its text has no placeholders. The name must be
    /// in Unicode's form NFC.
    pub fn for_student(&self, name: &str) -> Result<ScenarioFile, LoadError> {
        self.with_choices(ChoiceDraw::Student { name, task: &self.name })
    }

    /// Returns the same Check as this file has, in a text without placeholders.
    pub fn with_first_choices(&self) -> Result<ScenarioFile, LoadError> {
        self.with_choices(ChoiceDraw::From(0))
    }

    /// Returns files among which each name of a choice has each of its values. There are none without choices.
    pub fn with_each_choice(&self) -> impl Iterator<Item = Result<ScenarioFile, LoadError>> {
        (0..choices::most_values(&self.root)).map(|first| self.with_choices(ChoiceDraw::From(first)))
    }

    fn with_choices(&self, draw: ChoiceDraw<'_>) -> Result<ScenarioFile, LoadError> {
        let mut root = tree::parse(&self.text).expect("the text has been parsed before");
        let edits = choices::fill(&mut root, draw).map_err(|error| self.invalid(error))?;
        if edits.is_empty() {
            return Ok(self.clone());
        }

        let file = self.with_text(choices::edited(&self.text, &edits))?;
        Ok(ScenarioFile { name: self.name.clone(), ..file })
    }

    /// Parses another text for the same path, kind of nodes and secrets.
    pub fn with_text(&self, text: String) -> Result<ScenarioFile, LoadError> {
        let mut file = parse_for(&self.path, text, self.implementation)?;
        file.is_generated |= self.is_generated;
        file.user_values.clone_from(&self.user_values);
        Ok(file)
    }

    /// Returns a generated file as if it had been read from `path`, which saves validating it again.
    pub fn loaded_from(self, path: &Path) -> ScenarioFile {
        let is_generated = self.root.field(saved_failure::KEY).is_some();
        let sources = Arc::new(Sources::single(path, self.text.clone()));
        ScenarioFile { name: name_of(path), path: path.to_owned(), sources, is_generated, ..self }
    }

    /// Returns the file, which then takes these overrides even if they have no effect. They are those of a run that has
    /// been made, and must be made again.
    #[must_use]
    pub fn accepting(mut self, overrides: &[String]) -> ScenarioFile {
        self.accepted_overrides.extend_from_slice(overrides);
        self
    }

    /// Returns the file, whose scenarios then count a value among their secrets if a program takes that variable from the
    /// user.
    #[must_use]
    pub fn hiding(self, user_values: SortedMap<String, Secret>) -> ScenarioFile {
        ScenarioFile { user_values: Arc::new(user_values), ..self }
    }

    /// Fails if `change`, which is one of `overrides`, can have no effect. The others need not have one.
    pub fn check_effect(
        &self,
        variant: Option<&str>,
        overrides: &[String],
        change: &str,
    ) -> Result<(), LoadError> {
        let others = Vec::from_iter(overrides.iter().filter(|other| *other != change).cloned());
        self.clone().accepting(&others).with_overrides(variant, overrides).map(drop)
    }

    /// Returns the file for a command that uses its cluster with topics of its own, such as an audit. A default for new
    /// topics then has an effect, even if the scenario creates none.
    #[must_use]
    pub fn with_other_topics(self) -> ScenarioFile {
        ScenarioFile { has_other_topics: true, ..self }
    }

    /// Returns overrides with JSON pointers in place of the names of settings, which change each setting only in the
    /// layer to which its name belongs. Records of format 1, and sweeps of their time, have meant that by a name.
    pub fn in_own_layers(&self, variant: Option<&str>, overrides: &[String]) -> Vec<String> {
        // What cannot be applied is left as it is, for `with_overrides` to report.
        let Ok(root) = self.overridden_tree(variant, &[]) else { return overrides.to_vec() };
        let mut root = Arc::unwrap_or_clone(root);

        let mut all = Vec::new();
        for change in overrides {
            let exact = match change.split_once('=').filter(|(key, _)| !key.contains('/')) {
                Some((name, value)) => named_settings::in_own_layer(&root, name.trim(), value),
                None => vec![change.clone()],
            };
            for (key, value) in exact.iter().filter_map(|change| change.split_once('=')) {
                if overrides::apply_option(&mut root, key, value, self.implementation).is_err() {
                    return overrides.to_vec();
                }
            }
            all.extend(exact);
        }
        all
    }

    pub(crate) fn sources(&self) -> &Sources {
        &self.sources
    }

    /// Returns an object with those of the top-level `keys` that the file has after a variant and overrides.
    pub fn fields(
        &self,
        keys: &[&str],
        variant: Option<&str>,
        overrides: &[String],
    ) -> Result<serde_json::Value, LoadError> {
        let root = self.overridden_tree(variant, overrides)?;
        Ok(keys.iter().filter_map(|key| Some((*key, root.field(key)?.to_json()))).collect())
    }

    /// Returns the value of a top-level key.
    pub fn field(&self, key: &str) -> Option<&Tree> {
        self.root.field(key)
    }

    /// Returns the variants that answer the question of a lesson.
    pub fn answers(&self) -> impl Iterator<Item = &str> {
        let variants = self.root.field("variants").map_or(&[][..], Tree::entries);
        variants
            .iter()
            .filter(|variant| variant.value.field("answer").is_some())
            .map(|variant| variant.key.as_str())
    }

    /// Returns the folder in which the programs start: that of the file, or the one above the folder of saved failures.
    /// It is the current directory for a pipe or a built-in scenario.
    pub fn dir(&self) -> PathBuf {
        let is_file = self.path.is_file() && !self.path.starts_with("/dev");
        let parent = self.path.parent().filter(|parent| is_file && !parent.as_os_str().is_empty());
        let dir = parent.unwrap_or(Path::new("."));
        let is_kept_failure = self.root.field(saved_failure::KEY).is_some()
            && dir
                .canonicalize()
                .is_ok_and(|dir| dir.to_string_lossy().ends_with(saved_failure::FOLDER_SUFFIX));
        if is_kept_failure { dir.join("..") } else { dir.to_owned() }
    }

    /// Returns the scenario with a variant applied, or the base scenario for `None`. Fails if the variant is
    /// unknown.
    pub fn variant(&self, name: Option<&str>) -> Result<Scenario, LoadError> {
        self.with_overrides(name, &[])
    }

    /// Returns the scenario with a variant applied, followed by overrides of the form `POINTER=VALUE`, or
    /// `SETTING=VALUE` for every layer that has the setting. A value that is not valid JSON is taken as a string. An
    /// override that can have no effect is an error.
    pub fn with_overrides(&self, variant: Option<&str>, overrides: &[String]) -> Result<Scenario, LoadError> {
        let (root, applied) = self.apply(variant, overrides)?;
        let scenario =
            self.finish(&root, variant).map_err(|diagnostic| self.invalid_override(overrides, diagnostic))?;
        let scenario = Scenario { is_generated: self.is_generated, ..scenario };
        // An override may replace only the argument after `--token`, which is recognised in the whole command.
        let changed = (!overrides.is_empty()).then(|| root.to_json().to_string());
        let value_of = |name: &str| Some(self.user_values.get(name)?.expose().to_owned());
        let supplied = Secrets::as_variables(scenario.supplied_variables(value_of));
        let secrets = self.secrets(overrides.iter().chain(&changed).chain(&supplied));

        let review = Review {
            file: &self.root,
            root: &root,
            scenario: &scenario,
            overrides: &applied,
            sources: &self.sources,
            has_other_topics: self.has_other_topics,
        };
        let warnings = review
            .warnings()
            .map_err(|(index, error)| self.invalid_override(&overrides[index..=index], error))?;
        let override_warnings = warnings.iter().map(|text| secrets.hide(text).to_string()).collect();

        let recipe =
            Recipe { file: self.clone(), variant: scenario.variant.clone(), overrides: overrides.to_vec() };
        let source = ScenarioSource(Some(Arc::new(recipe)));
        Ok(Scenario { secrets, override_warnings, source, ..scenario })
    }

    /// Returns the versions of Apache Kafka that steps name after these overrides, in any variant and with any seed.
    pub fn kafka_versions(&self, overrides: &[String]) -> BTreeSet<String> {
        let variants = self.variants.iter().map(|name| Some(name.as_str())).chain([None]);
        // An override need not fit every variant. Its error is reported if that variant is chosen.
        let roots = variants.filter_map(|variant| self.overridden_tree(variant, overrides).ok());
        roots.flat_map(|root| format::kafka_versions::in_file(&root)).collect()
    }

    fn secrets<'a>(&'a self, more: impl IntoIterator<Item = &'a String>) -> Secrets {
        Secrets::of(&more.into_iter().chain([&self.text]).map(String::as_str).collect::<Vec<_>>())
    }

    /// Like `with_overrides`, but returns a JSON document without `variants`, `chapter` and the steps of other
    /// variants.
    pub fn document(
        &self,
        variant: Option<&str>,
        overrides: &[String],
    ) -> Result<serde_json::Value, LoadError> {
        let mut document = self.overridden_tree(variant, overrides)?.to_json();
        let about = self.about_of(variant);
        let map = document.as_object_mut().expect("a validated scenario is a JSON object");
        map.shift_remove("variants");
        // Its tabs start from the unchanged file, and may name a node that an override has removed.
        map.shift_remove("chapter");
        // It describes one run of the unchanged file.
        map.shift_remove(saved_failure::KEY);
        // The document may be saved under another name.
        map.entry("title").or_insert_with(|| self.name.as_str().into());
        if let Some(about) = about {
            map.insert("about".to_owned(), about.into());
        }
        if let Some(steps) = map.get_mut("steps") {
            retain_variant_steps(steps, variant);
        }
        Ok(document)
    }

    /// Returns a hash that identifies this scenario with its overrides and the releases of its `nodes`. Comments and
    /// the file name do not affect it.
    pub fn fingerprint(&self, overrides: &[String], nodes: Option<&ObservedNodes>) -> String {
        let mut json = serde_json::json!([self.root.to_json(), overrides]).to_string();
        let releases = nodes.into_iter().flat_map(ObservedNodes::distributions);
        json.extend(
            releases.flat_map(|release| [release.fingerprint(), release.log_level().unwrap_or_default()]),
        );
        format!("{:016x}", xxh3_64(json.as_bytes()))
    }

    /// Returns the error for a place in this file.
    pub fn invalid(&self, diagnostic: Diagnostic) -> LoadError {
        invalid(&self.sources, diagnostic)
    }

    /// Converts an error that overrides caused. The file was valid without them, so an error that has no span
    /// in the file belongs to an override.
    fn invalid_override(&self, overrides: &[String], diagnostic: Diagnostic) -> LoadError {
        if overrides.is_empty() || diagnostic.span.start > 0 {
            return self.invalid(diagnostic);
        }
        let diagnostic = overrides.iter().fold(diagnostic, |diagnostic, change| {
            Diagnostic { span: 0..change.len(), ..diagnostic }.without_secrets(change)
        });
        let secrets = self.secrets(overrides);
        let options: Vec<String> = overrides.iter().map(|it| format!("--set {}", secrets.hide(it))).collect();
        let help = diagnostic.help.map_or(OVERRIDE_HELP.to_owned(), |help| secrets.hide(&help).into_owned());
        LoadError::Unreadable { path: options.join(" "), why: diagnostic.text, help }
    }

    fn overridden_tree(&self, variant: Option<&str>, overrides: &[String]) -> Result<Arc<Tree>, LoadError> {
        self.apply(variant, overrides).map(|(root, _)| root)
    }

    fn apply(
        &self,
        variant: Option<&str>,
        overrides: &[String],
    ) -> Result<(Arc<Tree>, Vec<AppliedOverride>), LoadError> {
        if variant.is_none() && overrides.is_empty() {
            return Ok((self.root.clone(), Vec::new()));
        }
        if let Some(name) = variant
            && !self.variants.iter().any(|v| v == name)
        {
            let known: Vec<&str> = self.variants.iter().map(String::as_str).collect();
            let help = match nearest::suggestion(name, &known) {
                Some(help) => help,
                None => "this scenario has no variants".to_owned(),
            };
            return Err(LoadError::Unreadable {
                path: self.path.display().to_string(),
                why: format!("there is no variant \"{name}\""),
                help,
            });
        }
        let mut root = self.variant_tree(variant).map_err(|diagnostic| self.invalid(diagnostic))?;
        let are_all_accepted = overrides.iter().any(|change| change == overrides::ALLOW_NO_EFFECT);
        let mut all = Vec::new();
        for change in overrides {
            let override_error = |why: String, help: Option<String>| LoadError::Unreadable {
                path: format!("--set {}", self.secrets(overrides).hide(change)),
                why,
                help: help.unwrap_or_else(|| OVERRIDE_HELP.to_owned()),
            };
            let (key, value) = change.split_once('=').ok_or_else(|| {
                override_error(
                    "expected KEY=VALUE, such as num.partitions=3 or /topics/0/partitions=3".to_owned(),
                    None,
                )
            })?;
            let mut applied = overrides::apply_option(&mut root, key, value, self.implementation)
                .map_err(|diagnostic| override_error(diagnostic.text, diagnostic.help))?;
            applied.is_accepted |= are_all_accepted || self.accepted_overrides.contains(change);
            all.push(applied);
        }
        if !overrides.is_empty() {
            format::advice::check(&format::SCENARIO, &root)
                .map_err(|diagnostic| self.invalid_override(overrides, diagnostic))?;
        }
        Ok((Arc::new(root), all))
    }

    fn variant_tree(&self, variant: Option<&str>) -> Result<Tree, Diagnostic> {
        let mut root = Tree::clone(&self.root);
        if let Some(name) = variant {
            let entry = self
                .root
                .field("variants")
                .and_then(|v| v.field(name))
                .expect("the caller checked that the variant exists");
            overrides::apply_variant(&mut root, entry)?;
            format::SCENARIO.check(&root)?;
        }
        Ok(root)
    }

    fn about_of(&self, variant: Option<&str>) -> Option<String> {
        let entry = self.root.field("variants").and_then(|v| v.field(variant?))?;
        entry.field("about").and_then(|a| a.text()).map(str::to_owned)
    }

    fn finish(&self, root: &Tree, variant: Option<&str>) -> Result<Scenario, Diagnostic> {
        self.finish_with_configs(root, variant, Timing::Checked).map(|(scenario, _)| scenario)
    }

    fn finish_with_configs(
        &self,
        root: &Tree,
        variant: Option<&str>,
        timing: Timing,
    ) -> Result<(Scenario, NodeConfigs), Diagnostic> {
        let mut configs = NodeConfigs::default();
        let mut scenario = build::scenario(
            root,
            &self.name,
            &self.text,
            variant,
            &self.variants,
            timing,
            self.implementation,
        )?;
        if let Some(about) = self.about_of(variant) {
            scenario.about = Some(about);
        }
        for (cluster, root) in scenario.clusters().zip(build::short_forms(root)) {
            let other = (cluster.id != scenario.cluster.id).then(|| scenario.seen_from(cluster.id));
            settings::check_combined(
                &root,
                other.as_ref().unwrap_or(&scenario),
                &self.node_configs,
                &mut configs,
            )?;
            crate::limits::check(&root, other.as_ref().unwrap_or(&scenario))?;
        }
        scenario.swarm = swarm::swarm(root, &scenario, &self.text, &self.variants)?;
        Ok((scenario, configs))
    }

    fn build(&self, variant: Option<&str>) -> Result<Scenario, Diagnostic> {
        self.finish(&self.variant_tree(variant)?, variant)
    }
}

/// The arguments with which [`ScenarioFile::with_overrides`] has built a scenario.
struct Recipe {
    file: ScenarioFile,
    variant: Option<String>,
    overrides: Vec<String>,
}

impl Rebuild for Recipe {
    fn scenario(&self, changes: &[String]) -> Result<Scenario, String> {
        let all = [&self.overrides[..], changes].concat();
        // A message about an override names the option that the user has typed.
        let renamed = |text: &str| {
            let keys = changes.iter().filter_map(|change| change.split('=').next());
            keys.fold(text.to_owned(), |text, key| {
                text.replace(&format!("--set {key}"), &format!("--what-if {key}"))
            })
        };

        // The changes may take away what an override of the original has had an effect on.
        let file = self.file.clone().accepting(&self.overrides);
        file.with_overrides(self.variant.as_deref(), &all).map_err(|error| renamed(&error.to_string()))
    }

    fn json(&self, changes: &[String]) -> Option<serde_json::Value> {
        let all = [&self.overrides[..], changes].concat();
        Some(self.file.overridden_tree(self.variant.as_deref(), &all).ok()?.to_json())
    }

    fn document(&self) -> Option<serde_json::Value> {
        self.file.document(self.variant.as_deref(), &self.overrides).ok()
    }

    fn with_text(&self, text: String) -> Result<Scenario, String> {
        self.file.with_text(text).and_then(|file| file.variant(None)).map_err(|error| error.to_string())
    }
}
