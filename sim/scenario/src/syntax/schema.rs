//! Types that describe the schema of a scenario file: which values are allowed where.
//!
//! One description serves three purposes. Files are validated against it, with a span and a suggestion for
//! each unknown key, wrong type or bad unit. The JSON Schema for editors is generated from it. And a file
//! that passes can be converted to typed values without further errors.

use serde_json::{Map, Value, json};

use super::description::without_links;
use super::nearest::suggestion;
use super::tree::{Entry, Kind, Tree};
use super::value_set::{ValueSet, add_suggestions};
use crate::diagnostic::Diagnostic;
use crate::units;

/// The set of values that are allowed at one position in the file.
#[derive(Clone, Copy)]
pub enum Schema {
    Text,
    /// A name, or the id of a node.
    NameOrId,
    /// `true` or `false`.
    Bool,
    /// An integer within these inclusive bounds.
    Int(i64, i64),
    Number,
    /// `"10s"`
    Duration,
    /// `"10s"` or `"1s..5s"`
    DurationRange,
    /// `"100/s"`
    Rate,
    /// `100` or `"64KiB"`
    Size,
    /// `"100KiB/s"`
    Bandwidth,
    /// A number from 0 to 1.
    Share,
    /// One of these words.
    Words(&'static [&'static str]),
    /// A string, number or boolean: the value of a Kafka setting.
    Scalar,
    /// Any JSON value.
    Json,
    /// A list of elements with this schema.
    List(&'static Schema),
    /// A list of exactly two elements.
    Pair(&'static Schema),
    /// An object with arbitrary keys.
    Map(&'static Schema),
    /// An object with known keys.
    Object(&'static Object),
    /// Alternatives, of which the first with a matching JSON type applies, and their description for error
    /// messages.
    Either(&'static [Schema], &'static str),
}

/// An object with known keys.
pub struct Object {
    pub id: ObjectId,
    /// Name in the JSON Schema and in messages, such as "a step".
    pub name: &'static str,
    /// Description for the JSON Schema and the reference page, in Markdown.
    pub doc: &'static str,
    pub fields: &'static [Field],
}

/// Identifies an [`Object`] in code, so that its name can be reworded without changing any behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectId {
    Acl,
    AdminClient,
    Bounds,
    Caveat,
    Challenge,
    Chaos,
    ChaosKeep,
    Chapter,
    Check,
    Client,
    ClockChange,
    Cluster,
    ClusterLink,
    Consumer,
    Cut,
    Delivery,
    DiskFault,
    Endpoint,
    Expectation,
    FaultWeights,
    Finally,
    FindSeed,
    Function,
    Goal,
    HasLacks,
    Host,
    HostileClient,
    HttpClient,
    HttpStub,
    Intercept,
    InterceptAction,
    Invariant,
    Latencies,
    LatencyTail,
    Link,
    Liveness,
    LossBudget,
    MemberRemoval,
    NamesFault,
    Mirror,
    Negation,
    Network,
    Node,
    NodeReference,
    OutageBudget,
    Postgres,
    Producer,
    Program,
    Prompt,
    Rate,
    Redis,
    RecordSchema,
    Repeat,
    Requirement,
    Reset,
    Restore,
    ResultField,
    ResultRule,
    Route,
    SavedFailure,
    Scenario,
    SchemaRegistry,
    Security,
    Snapshot,
    Step,
    Task,
    TaskInvariant,
    TimeBounds,
    Topic,
    TransactionalClient,
    TryTab,
    TypeTab,
    ValueFile,
    Variant,
    Violation,
    Violations,
    WriteInvariant,
}

/// A key of an object.
#[derive(Clone, Copy)]
pub struct Field {
    pub name: &'static str,
    /// Schema of the value.
    pub schema: Schema,
    pub required: bool,
    /// Description for the JSON Schema, the reference page and errors, in Markdown.
    ///
    /// A key that belongs to several verbs or subjects can have a line for each, as in `roll: How long …`. A default
    /// in backticks, as in "Default: `1`", is JSON, and a test checks that writing it out changes nothing.
    pub doc: &'static str,
    /// The names that a string in the value can be, if they are checked later than the schema.
    pub(crate) values: &'static [ValueSet],
    /// Replaces the reference page's description of the schema. It has lines like `doc`.
    pub(crate) takes: Option<&'static str>,
    /// The subject whose field this is, in a condition. Several subjects can each have a field of one name.
    pub(crate) subject: Option<&'static str>,
}

impl Field {
    /// Declares the names that the key takes.
    pub(crate) const fn with_values(self, values: &'static [ValueSet]) -> Field {
        Field { values, ..self }
    }

    /// Describes the value in Markdown, where a description derived from the schema would mislead.
    pub(crate) const fn taking(self, takes: &'static str) -> Field {
        Field { takes: Some(takes), ..self }
    }
}

/// Defines an optional key.
pub const fn opt(name: &'static str, schema: Schema, doc: &'static str) -> Field {
    Field { name, schema, required: false, doc, values: &[], takes: None, subject: None }
}

/// Defines a required key.
pub const fn req(name: &'static str, schema: Schema, doc: &'static str) -> Field {
    Field { required: true, ..opt(name, schema, doc) }
}

impl Schema {
    /// Describes the allowed values for an error message.
    pub(crate) fn expected(&self) -> String {
        match self {
            Schema::Text => "a string".to_owned(),
            Schema::NameOrId => "a name or a node's id".to_owned(),
            Schema::Bool => "true or false".to_owned(),
            Schema::Int(low, high) if *high == i64::MAX => format!("a whole number from {low}"),
            Schema::Int(low, high) => format!("a whole number from {low} to {high}"),
            Schema::Number => "a number".to_owned(),
            Schema::Duration => {
                "a duration such as \"250us\", \"10ms\", \"5s\", \"2m\", \"1h\" or \"7d\"".to_owned()
            }
            Schema::DurationRange => {
                "a duration such as \"10ms\" or \"5s\", or a range such as \"1s..5s\"".to_owned()
            }
            Schema::Rate => "a rate such as \"100/s\"".to_owned(),
            Schema::Size => "a size such as 100 or \"64KiB\"".to_owned(),
            Schema::Bandwidth => "a bandwidth such as \"100KiB/s\"".to_owned(),
            Schema::Share => "a share from 0 to 1 such as 0.01".to_owned(),
            Schema::Words(words) => format!("one of \"{}\"", words.join("\", \"")),
            Schema::Scalar => "a string, a number, true or false".to_owned(),
            Schema::Json => "anything".to_owned(),
            Schema::List(inner) => format!("a list (each element: {})", inner.expected()),
            Schema::Pair(inner) => format!("a list of two (each element: {})", inner.expected()),
            Schema::Map(_) => "an object".to_owned(),
            Schema::Object(object) => format!("{} (an object)", object.name),
            Schema::Either(_, words) => (*words).to_owned(),
        }
    }

    /// Returns true if a value has this schema's JSON type. Used to choose between alternatives.
    fn matches_type(&self, tree: &Tree) -> bool {
        match (self, &tree.kind) {
            (Schema::Json, _) => true,
            (Schema::NameOrId, Kind::Text(_) | Kind::Number(_)) => true,
            (Schema::Bool, Kind::Bool(_)) => true,
            (Schema::Int(..) | Schema::Number | Schema::Size | Schema::Share, Kind::Number(_)) => true,
            (Schema::Words(words), Kind::Text(t)) => words.contains(&t.as_str()),
            (
                Schema::Text
                | Schema::Duration
                | Schema::DurationRange
                | Schema::Rate
                | Schema::Size
                | Schema::Bandwidth,
                Kind::Text(_),
            ) => true,
            (Schema::Scalar, Kind::Text(_) | Kind::Number(_) | Kind::Bool(_)) => true,
            (Schema::List(_) | Schema::Pair(_), Kind::List(_)) => true,
            (Schema::Map(_), Kind::Map(_)) => true,
            // The keys decide between two object alternatives.
            (Schema::Object(object), Kind::Map(entries)) => {
                entries.iter().all(|e| object.fields.iter().any(|f| f.name == e.key))
            }
            (Schema::Either(alternatives, _), _) => alternatives.iter().any(|s| s.matches_type(tree)),
            _ => false,
        }
    }

    /// Builds the diagnostic for a value that does not match this schema.
    pub(crate) fn mismatch(&self, tree: &Tree) -> Diagnostic {
        let error = tree.error(format!("found {}, expected {}", tree.describe(), self.expected()));
        match self {
            Schema::Object(object) => error.help(object.outline()),
            Schema::Map(Schema::Object(object)) => {
                error.help(format!("write {{ \"NAME\": {{ … }} }}, with {} under each name", object.name))
            }
            Schema::Duration | Schema::DurationRange
                if tree.text().is_some_and(|text| text.split("..").any(units::is_too_long)) =>
            {
                error.help("use at most \"104d\"")
            }
            _ => error,
        }
    }

    /// Returns true if a value supports the guess that it was meant for a key with this schema.
    pub(crate) fn could_be(&self, value: &Tree) -> bool {
        let is_container = matches!(
            (self, &value.kind),
            (Schema::Object(_) | Schema::Map(_), Kind::Map(_)) | (Schema::List(_), Kind::List(_))
        );
        is_container || self.check(value).is_ok()
    }

    /// Returns the objects that a value can be, or can have as elements.
    pub(crate) fn objects(&self) -> Vec<&'static Object> {
        match self {
            Schema::Object(object) => vec![object],
            Schema::List(inner) | Schema::Pair(inner) | Schema::Map(inner) => inner.objects(),
            Schema::Either(alternatives, _) => alternatives.iter().flat_map(Schema::objects).collect(),
            _ => Vec::new(),
        }
    }

    /// Validates a value and returns the first error.
    pub fn check(&self, tree: &Tree) -> Result<(), Diagnostic> {
        let wrong = || Err(self.mismatch(tree));
        let ensure = |ok: bool| if ok { Ok(()) } else { wrong() };
        match (self, &tree.kind) {
            (Schema::Json, _) => Ok(()),
            (Schema::Text | Schema::NameOrId, Kind::Text(_)) | (Schema::Bool, Kind::Bool(_)) => Ok(()),
            (Schema::Scalar, Kind::Text(_) | Kind::Number(_) | Kind::Bool(_)) => Ok(()),
            (Schema::Int(low, high), Kind::Number(n)) => {
                ensure(n.parse().is_ok_and(|n: i64| (*low..=*high).contains(&n)))
            }
            (Schema::Number, Kind::Number(n)) => ensure(n.parse().is_ok_and(|n: f64| n.is_finite())),
            (Schema::Share, Kind::Number(n)) => {
                ensure(n.parse().is_ok_and(|n: f64| (0.0..=1.0).contains(&n)))
            }
            (Schema::Size | Schema::NameOrId, Kind::Number(n)) => ensure(n.parse::<u32>().is_ok()),
            (Schema::Size, Kind::Text(t)) => ensure(units::size(t).is_some()),
            (Schema::Duration, Kind::Text(t)) => ensure(units::duration(t).is_some()),
            (Schema::DurationRange, Kind::Text(t)) => ensure(units::duration_range(t).is_some()),
            (Schema::Rate, Kind::Text(t)) => ensure(units::rate(t).is_some()),
            (Schema::Bandwidth, Kind::Text(t)) => ensure(units::bandwidth(t).is_some()),
            (Schema::Words(words), Kind::Text(t)) if words.contains(&t.as_str()) => Ok(()),
            (Schema::Words(words), Kind::Text(t)) => {
                wrong().map_err(|p: Diagnostic| match suggestion(t, words) {
                    Some(help) => p.help(help),
                    None => p,
                })
            }
            (Schema::List(inner), Kind::List(items)) => items.iter().try_for_each(|i| inner.check(i)),
            (Schema::Pair(inner), Kind::List(items)) if items.len() == 2 => {
                items.iter().try_for_each(|i| inner.check(i))
            }
            (Schema::Map(inner), Kind::Map(entries)) => {
                entries.iter().try_for_each(|e| inner.check(&e.value))
            }
            (Schema::Object(object), Kind::Map(_)) => object.check(tree),
            _ => self.alternative_for(tree).map_or_else(wrong, |schema| schema.check(tree)),
        }
    }

    /// Returns the alternative against which a value is checked, if this schema has alternatives.
    pub(crate) fn alternative_for(&self, tree: &Tree) -> Option<&'static Schema> {
        let Schema::Either(alternatives, _) = *self else { return None };
        alternatives.iter().find(|schema| schema.matches_type(tree)).or_else(|| {
            // No alternative has all of these keys. If exactly one is an object, its error is more specific.
            let mut objects = alternatives.iter().filter(|schema| matches!(schema, Schema::Object(_)));
            objects.next().filter(|_| objects.next().is_none() && matches!(tree.kind, Kind::Map(_)))
        })
    }

    /// Returns this schema as JSON Schema (draft-07). Objects are added to `definitions`.
    pub(crate) fn json_schema(&self, definitions: &mut Map<String, Value>) -> Value {
        match self {
            Schema::Text => json!({ "type": "string" }),
            Schema::NameOrId => json!({ "type": ["string", "integer"], "minimum": 0 }),
            Schema::Bool => json!({ "type": "boolean" }),
            Schema::Int(low, high) if *high == i64::MAX => json!({ "type": "integer", "minimum": low }),
            Schema::Int(low, high) => json!({ "type": "integer", "minimum": low, "maximum": high }),
            Schema::Number => json!({ "type": "number" }),
            Schema::Share => json!({ "type": "number", "minimum": 0, "maximum": 1 }),
            Schema::Duration => json!({ "type": "string", "pattern": DURATION }),
            Schema::DurationRange => json!({ "type": "string", "pattern": DURATION_RANGE }),
            Schema::Rate => json!({ "type": "string", "pattern": "^[0-9]+(\\.[0-9]+)?/[smh]$" }),
            Schema::Size => {
                json!({ "anyOf": [{ "type": "integer", "minimum": 0 }, { "type": "string", "pattern": SIZE }] })
            }
            Schema::Bandwidth => json!({ "type": "string", "pattern": "^[0-9]+(\\.[0-9]+)?(B|[KMG]i?B)/s$" }),
            Schema::Words(words) => json!({ "enum": words }),
            Schema::Scalar => json!({ "type": ["string", "number", "boolean"] }),
            Schema::Json => json!(true),
            Schema::List(inner) => json!({ "type": "array", "items": inner.json_schema(definitions) }),
            Schema::Pair(inner) => {
                json!({ "type": "array", "items": inner.json_schema(definitions), "minItems": 2, "maxItems": 2 })
            }
            Schema::Map(inner) => {
                json!({ "type": "object", "additionalProperties": inner.json_schema(definitions) })
            }
            Schema::Object(object) => object.json_schema(definitions),
            Schema::Either(alternatives, words) => {
                let any: Vec<Value> = alternatives.iter().map(|s| s.json_schema(definitions)).collect();
                json!({ "anyOf": any, "description": words })
            }
        }
    }
}

const DURATION: &str = "^[0-9]+(\\.[0-9]+)?(ns|us|ms|s|m|h|d)$";
const DURATION_RANGE: &str =
    "^[0-9]+(\\.[0-9]+)?(ns|us|ms|s|m|h|d)(\\.\\.[0-9]+(\\.[0-9]+)?(ns|us|ms|s|m|h|d))?$";
const SIZE: &str = "^[0-9]+(\\.[0-9]+)?(B|[KMG]i?B)?$";

impl Object {
    fn check(&self, tree: &Tree) -> Result<(), Diagnostic> {
        for entry in tree.entries() {
            self.field_in(tree, &entry.key)
                .ok_or_else(|| self.unknown_key(entry))?
                .schema
                .check(&entry.value)?;
        }
        let missing = self.fields.iter().find(|f| f.required && tree.field(f.name).is_none());
        missing.map_or(Ok(()), |field| Err(self.missing_key(tree, field)))
    }

    pub(crate) fn field(&self, key: &str) -> Option<&'static Field> {
        self.fields.iter().find(|field| field.name == key)
    }

    /// Like [`Self::field`], but prefers the field of the subject that `object` names.
    pub(crate) fn field_in(&self, object: &Tree, key: &str) -> Option<&'static Field> {
        let first = self.field(key)?;
        if first.subject.is_none() {
            return Some(first);
        }
        let is_own =
            |field: &&Field| field.name == key && field.subject.and_then(|it| object.field(it)).is_some();
        self.fields.iter().find(is_own).or(Some(first))
    }

    /// Returns the keys, each once.
    fn keys(&self) -> Vec<&'static str> {
        let mut keys = Vec::new();
        for field in self.fields {
            if !keys.contains(&field.name) {
                keys.push(field.name);
            }
        }
        keys
    }

    pub(crate) fn unknown_key(&self, entry: &Entry) -> Diagnostic {
        let known = self.keys();
        let kind = if self.id == ObjectId::Step { "verb or key" } else { "key" };
        let diagnostic = entry.key_error(format!("unknown {kind} \"{}\" in {}", entry.key, self.name));
        diagnostic.suggest(&entry.key, &known)
    }

    /// Says how such an object is written: with its required keys, or else with some of all its keys.
    fn outline(&self) -> String {
        let required = self.fields.iter().filter(|field| field.required);
        let needs: Vec<String> = required
            .map(|field| format!("\"{}\", which is {}", field.name, field.schema.expected()))
            .collect();
        if needs.is_empty() {
            return format!("the keys of {}: {}", self.name, self.keys().join(", "));
        }
        format!("{} needs the key {}", self.name, needs.join(", and the key "))
    }

    pub(crate) fn missing_key(&self, tree: &Tree, missing: &Field) -> Diagnostic {
        tree.error_at_start(format!("{} needs the key \"{}\"", self.name, missing.name)).help(format!(
            "{}: {}",
            missing.name,
            without_links(missing.doc)
        ))
    }

    /// Returns the JSON Schema of a key, which accepts what any field of that name does.
    fn json_schema_of_key(&self, key: &str, definitions: &mut Map<String, Value>) -> Value {
        let fields: Vec<&Field> = self.fields.iter().filter(|field| field.name == key).collect();
        let mut schemas = Vec::new();
        let mut lines = Vec::new();
        for field in &fields {
            let mut schema = field.schema.json_schema(definitions);
            add_suggestions(&mut schema, field.values);
            schemas.push(schema);

            let subject = field.subject.filter(|_| fields.len() > 1);
            lines.push(subject.map_or(String::new(), |it| format!("{it}: ")) + &without_links(field.doc));
        }

        schemas.dedup();
        let mut schema = if schemas.len() == 1 { schemas.remove(0) } else { json!({ "anyOf": schemas }) };
        if let Value::Object(map) = &mut schema
            && !map.contains_key("$ref")
        {
            map.insert("description".to_owned(), json!(lines.join("\n")));
        }
        schema
    }

    fn json_schema(&self, definitions: &mut Map<String, Value>) -> Value {
        if !definitions.contains_key(self.name) {
            // Insert a placeholder while the fields are visited, since schemas can be recursive.
            definitions.insert(self.name.to_owned(), Value::Null);
            let mut properties = Map::new();
            for key in self.keys() {
                properties.insert(key.to_owned(), self.json_schema_of_key(key, definitions));
            }
            let required: Vec<&str> = self.fields.iter().filter(|f| f.required).map(|f| f.name).collect();
            let mut json_schema = json!({
                "type": "object",
                "description": without_links(self.doc),
                "properties": properties,
                "additionalProperties": false,
            });
            if !required.is_empty() {
                json_schema["required"] = json!(required);
            }
            definitions.insert(self.name.to_owned(), json_schema);
        }
        json!({ "$ref": format!("#/definitions/{}", self.name.replace(' ', "%20")) })
    }
}
