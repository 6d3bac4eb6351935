//! The schemas of records: a producer's `key_schema` and `value_schema`, a delivery's `result_schemas`, and the
//! client kind `schema_registry`.
//!
//! Loading a scenario replaces each schema's `file` by its `sources`, as it does with files of values.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use schemas::{KEY_ID_HEADER, Registration, Registry, SchemaError, SearchPath, Source, VALUE_ID_HEADER};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::builtin::Builtin;
use super::client_keys::{COMMON, RESTART};
use super::dependencies::ALIASES;
use super::placement;
use super::program::Program;
use super::templates::check_encoding;
use super::values::strings;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt};
use crate::syntax::tree::{Entry, Tree};
use crate::{Client, ClientKind};

pub const DEFAULT_PORT: u16 = 8081;

/// The variables with the registry's URL: the customary ones, and those that Spring Boot and Quarkus read.
const URL_VARIABLES: [&str; 4] = [
    "SCHEMA_REGISTRY_URL",
    "KAFKA_SCHEMA_REGISTRY_URL",
    "SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL",
    "MP_MESSAGING_CONNECTOR_SMALLRYE_KAFKA_SCHEMA_REGISTRY_URL",
];

pub(super) const VALUE_SCHEMA: Field = opt(
    "value_schema",
    RECORD_SCHEMA,
    "Encodes each value with this schema. The template must give JSON that fits the schema; a message that \
     does not fit ends the run with exit code 2. In Avro, `{now}` fits every type of date or time, and a \
     union takes the first branch that holds the value exactly, if there is one.",
);
pub(super) const KEY_SCHEMA: Field =
    opt("key_schema", RECORD_SCHEMA, "Encodes each key with this schema, like `value_schema`.");
pub(super) const RESULT_SCHEMAS: Field = opt(
    "result_schemas",
    Schema::Map(&RECORD_SCHEMA),
    "For each topic whose results are plain Avro or Protobuf, the schema that decodes them to JSON. Results \
     in Confluent's wire format need no entry, even if the schema's id is in a header.",
);

const RECORD_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::RecordSchema,
    name: "a schema",
    doc: "A schema describes messages in Avro (`.avsc`), Protobuf (`.proto`, version 2 or 3) or JSON Schema \
          (`.json`). Highwater does not validate messages against a JSON Schema. Schemas do not work in the \
          browser.",
    fields: &[
        opt(
            "file",
            Schema::Text,
            "A file in or below the scenario's folder. Highwater looks for imported files in the schema's \
             folder and in the folders above. It looks for Avro's named types only in the schema's folder.",
        ),
        opt(
            "sources",
            Schema::Map(&Schema::Text),
            "In place of `file`: the texts of the schema and of its imports, by file name. The schema comes \
             first.",
        ),
        opt(
            "message",
            Schema::Text,
            "The name of the Protobuf message or the Avro record, if the file has several.",
        ),
        opt(
            "registry",
            Schema::Text,
            "The name of a `schema_registry` client. The schema is registered there, and each message \
             begins with the schema's id, as in Confluent's wire format. Default: plain Avro, Protobuf or \
             JSON.",
        ),
    ],
});

pub(super) const SCHEMA_REGISTRY: Schema = Schema::Object(&Object {
    id: ObjectId::SchemaRegistry,
    name: "a schema registry",
    doc: "A schema registry serves the part of Confluent's API that serializers use. A program that `needs` \
          it gets `SCHEMA_REGISTRY_URL`, and similar variables for Spring Boot and Quarkus. The registry \
          has no TLS, and checks neither credentials nor the compatibility of schemas. It refuses requests \
          that delete something, and schemas that come with Confluent's rules or metadata. Schemas that differ \
          only in comments or annotations share an id. Their GUIDs differ from those of Confluent's registry.",
    fields: &[
        COMMON[1],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        ALIASES,
        opt("port", Schema::Int(1, 65_535), "The port to listen on. Default: `8081`."),
        opt(
            "subjects",
            Schema::Map(&RECORD_SCHEMA),
            "Subjects that exist from the start. The producers' subjects, `TOPIC-value` and `TOPIC-key`, \
             need no entry.",
        ),
    ],
});

/// The configuration of the built-in program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SchemaRegistry {
    pub port: u16,
    pub preloaded: Vec<Registration>,
}

/// What is known before a run about the encodings of its records.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RecordSchemas {
    /// The initial contents of the scenario's registry.
    pub registry: Option<Registry>,
    /// By topic, the schemas of keys and values that lack Confluent's wire format.
    pub plain_keys: BTreeMap<String, Vec<schemas::Schema>>,
    pub plain_values: BTreeMap<String, Vec<schemas::Schema>>,
}

#[derive(Debug)]
pub struct SchemaEncoder(pub schemas::Encoder);

impl client::workload::Encoder for SchemaEncoder {
    fn encode(&self, text: &str) -> Result<Vec<u8>, String> {
        self.0.encode(text.as_bytes()).map_err(|mismatch| mismatch.to_string())
    }
}

/// Parses a `schema_registry`. [`resolve`] adds its subjects.
pub(super) fn registry(name: &str, tree: &Tree) -> Result<Program, Diagnostic> {
    let port = tree.optional("port", read::integer)?.unwrap_or(DEFAULT_PORT);
    Ok(Program {
        aliases: strings(tree.field("aliases")),
        exports: URL_VARIABLES.iter().map(|it| ((*it).to_owned(), format!("http://{name}:{port}"))).collect(),
        ..Program::of_builtin(Builtin::SchemaRegistry(SchemaRegistry { port, preloaded: Vec::new() }))
    })
}

/// Compiles all schemas, and gives them to the producers and the registry.
pub(super) fn resolve(root: &Tree, clients: &mut [Client]) -> Result<RecordSchemas, Diagnostic> {
    let entries = entries_of(root, "clients");
    let mut registries =
        entries.iter().filter_map(|entry| Some((entry, entry.value.field("schema_registry")?)));
    let registry = registries.next();
    if let Some((second, _)) = registries.next() {
        return Err(second.key_error("found a second schema_registry, expected at most one"));
    }
    let mut all =
        RecordSchemas { registry: registry.map(|_| Registry::default()), ..RecordSchemas::default() };
    for (index, entry) in entries.iter().enumerate() {
        let tree = &entry.value.entries()[0].value;
        if tree.field("key_schema").or(tree.field("value_schema")).is_some() {
            let topics = with_copies(read::text(tree.required("topic")?)?, clients);
            all.add_producer(
                tree,
                &mut clients[index],
                &topics,
                registry.map(|(entry, _)| entry.key.as_str()),
            )?;
        }
        all.add_results(tree, &clients[index])?;
    }
    let Some((contents, (_, tree))) = all.registry.as_mut().zip(registry) else { return Ok(all) };
    for Entry { key, value, .. } in entries_of(tree, "subjects") {
        contents.preload(key, &compile_unregistered(value)?).map_err(|error| invalid(value, &error))?;
    }
    for client in clients {
        if let ClientKind::Program(program) = &mut client.kind
            && let Some(Builtin::SchemaRegistry(config)) = &mut program.builtin
        {
            config.preloaded = contents.log().to_vec();
        }
    }
    Ok(all)
}

impl RecordSchemas {
    fn add_producer(
        &mut self,
        tree: &Tree,
        client: &mut Client,
        topics: &[String],
        registry: Option<&str>,
    ) -> Result<(), Diagnostic> {
        let ClientKind::Producer { count, template: Some(template), .. } = &mut client.kind else {
            unreachable!("only a producer has these keys, and they give it a template");
        };
        check_id_headers(tree)?;
        let has_key = template.key.is_some() || template.keys > 0;
        let parts = [
            ("value", true, &mut template.value_encoder, &mut self.plain_values),
            ("key", has_key, &mut template.key_encoder, &mut self.plain_keys),
        ];
        for (part, exists, encoder, plain) in parts {
            let Some(spec) = tree.field(&format!("{part}_schema")) else { continue };
            if let Some(format) = tree.field(&format!("{part}_format")) {
                return Err(format.error(format!("a {part} cannot have both a format and a schema")));
            }
            if !exists {
                return Err(spec.error_at_start(format!("\"{part}_schema\" needs a \"{part}\"")));
            }
            let schema = compile(spec)?;
            let id = match (spec.field("registry"), &mut self.registry) {
                (None, _) => {
                    for topic in topics {
                        plain.entry(topic.clone()).or_default().push(schema.clone());
                    }
                    None
                }
                (Some(name), Some(contents)) if name.text() == registry => {
                    let versions =
                        topics.iter().map(|topic| contents.preload(&format!("{topic}-{part}"), &schema));
                    let versions: Vec<_> =
                        versions.collect::<Result<_, _>>().map_err(|error| invalid(spec, &error))?;
                    Some(versions[0].id)
                }
                (Some(name), _) => {
                    let problem = format!("there is no schema_registry \"{}\"", read::text(name)?);
                    return Err(name
                        .error(problem)
                        .help("add it to the clients, as { \"schema_registry\": {} }"));
                }
            };
            *encoder = Some(Arc::new(SchemaEncoder(schemas::Encoder { schema, id })));
        }
        check_encoding(template, &client.name, *count)
            .map_err(|error| tree.field(error.part).unwrap_or(tree).error(error.to_string()))
    }

    fn add_results(&mut self, tree: &Tree, client: &Client) -> Result<(), Diagnostic> {
        let delivery = client.program().and_then(|program| program.delivery.as_ref());
        let Some((delivery, tree)) = delivery.zip(tree.field("delivery")) else { return Ok(()) };
        for entry in entries_of(tree, "result_schemas") {
            let topic = &entry.key;
            if !delivery.result_topics().any(|it| it == topic) && !delivery.is_dead_letter_topic(topic) {
                return Err(entry.key_error(format!(
                    "found \"{topic}\", expected a topic of \"to\" or \"dead_letters\""
                )));
            }
            self.plain_values.entry(topic.clone()).or_default().push(compile_unregistered(&entry.value)?);
        }
        Ok(())
    }
}

/// Refuses a header that deserializers would read in place of the id at the start of a key or a value.
fn check_id_headers(producer: &Tree) -> Result<(), Diagnostic> {
    for (key, header) in [("key_schema", KEY_ID_HEADER), ("value_schema", VALUE_ID_HEADER)] {
        let has_id = producer.field(key).is_some_and(|schema| schema.field("registry").is_some());
        if let Some(entry) =
            entries_of(producer, "headers").iter().find(|entry| has_id && entry.key == header)
        {
            return Err(entry
                .key_error(format!(
                    "found the header {header}, but Highwater writes a schema's id before the data"
                ))
                .help(
                    "remove the header: by default, Confluent's deserializers read the id from either place",
                ));
        }
    }
    Ok(())
}

/// Returns a topic, and those to which transactional clients copy its records.
fn with_copies(topic: &str, clients: &[Client]) -> Vec<String> {
    let copies = clients.iter().filter_map(|client| match &client.kind {
        ClientKind::Transactional { from, to, .. } if from == topic => Some(to.clone()),
        _ => None,
    });
    [topic.to_owned()].into_iter().chain(copies).collect()
}

fn entries_of<'t>(tree: &'t Tree, key: &str) -> &'t [Entry] {
    tree.field(key).map_or(&[], Tree::entries)
}

fn compile_unregistered(tree: &Tree) -> Result<schemas::Schema, Diagnostic> {
    match tree.field("registry") {
        Some(name) => {
            Err(name.error("only a producer's schema names a registry").help("remove \"registry\""))
        }
        None => compile(tree),
    }
}

fn compile(tree: &Tree) -> Result<schemas::Schema, Diagnostic> {
    let entries = match (tree.field("file"), entries_of(tree, "sources")) {
        (None, entries @ [_, ..]) => entries,
        (Some(file), []) => {
            let problem = "a schema file can only be named in a scenario that is itself read from a file";
            return Err(file.error(problem).help("give its text: \"sources\": { \"order.avsc\": TEXT }"));
        }
        _ => return Err(tree.error_at_start("a schema needs either \"file\" or \"sources\"")),
    };
    let source = |entry: &Entry| Ok(Source { name: entry.key.clone(), text: read::string(&entry.value)? });
    let sources = entries.iter().map(source).collect::<Result<_, Diagnostic>>()?;
    schemas::Schema::compile(sources, tree.optional("message", read::text)?)
        .map_err(|error| invalid(tree, &error))
}

fn invalid(tree: &Tree, error: &SchemaError) -> Diagnostic {
    let diagnostic = tree.error_at_start(error.to_string());
    match error {
        SchemaError::Invalid { .. } => diagnostic,
        SchemaError::Incomplete { .. } => diagnostic.help("put the file that defines it beside this one"),
        SchemaError::Ambiguous { .. } => diagnostic.help("choose one with \"message\""),
    }
}

/// Returns the value of a schema's `sources`.
pub fn sources_json(sources: &[Source]) -> Value {
    sources.iter().map(|source| (source.name.as_str(), source.text.as_str())).collect()
}

/// Returns the text of the scenario at `path` with the sources of each schema in place of its file. All other text
/// keeps its line number.
pub(crate) fn inline_files(path: &Path, text: &str) -> Result<String, Diagnostic> {
    if !text.contains("\"file\"") {
        return Ok(text.to_owned());
    }
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let root = crate::syntax::tree::parse(text)?;
    let mut files = Vec::new();
    find_files(&root, "", &mut files);
    let mut inlined = text.to_owned();
    for Entry { key_span, value, .. } in files.into_iter().rev() {
        // A third-party scenario could otherwise copy any file into a report.
        let within = folder.canonicalize().map_err(|error| value.error(error.to_string()))?;
        let search = SearchPath { folders: &[], within: Some(&within) };
        let sources = schemas::read_sources(&folder.join(read::text(value)?), search);
        let sources = sources_json(&sources.map_err(|error| value.error(error.to_string()))?);
        let span = key_span.start..value.span.end;
        let line_ends: String = text[span.clone()].matches('\n').collect();
        inlined.replace_range(span, &format!("\"sources\": {sources}{line_ends}"));
    }
    Ok(inlined)
}

/// Collects the `file` of each schema in text order. In a variant's `set`, a key is itself a path.
fn find_files<'t>(tree: &'t Tree, parent: &str, found: &mut Vec<&'t Entry>) {
    for entry in tree.entries() {
        let is_schema = matches!(parent, "subjects" | "result_schemas")
            || matches!(
                entry.key.split('/').collect::<Vec<_>>()[..],
                [.., "key_schema" | "value_schema"] | [.., "subjects" | "result_schemas", _]
            );
        match entry.value.entries().iter().find(|inner| is_schema && inner.key == "file") {
            Some(file) if entry.value.field("sources").is_none() => found.push(file),
            _ => find_files(&entry.value, entry.key.rsplit('/').next().unwrap_or_default(), found),
        }
    }
}
