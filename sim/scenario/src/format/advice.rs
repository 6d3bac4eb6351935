//! Says what the author of an unknown key has probably meant: another word, another place, or a Kafka setting.
//!
//! The check of the schema looks at one object at a time, and can suggest only a similar spelling. The advice here
//! also looks at the objects around the key. It changes the help of an error, and never which errors there are.

use super::guessed_keys;
use super::settings::ConfigScope;
use super::step::{companion_keys, companions_help, is_duration, verb_words};
use super::verbs::{VERBS, VerbSpec};
use crate::diagnostic::Diagnostic;
use crate::syntax::description::{line_for, without_links};
use crate::syntax::nearest::{nearest, words_of};
use crate::syntax::schema::{Field, Object, ObjectId, Schema};
use crate::syntax::tree::{Entry, Kind, Tree};

/// Keys that have no meaning in an object, although they have one in similar objects, each with the reason.
const MEANINGLESS_KEYS: [(ObjectId, &str, &str); 4] = [
    (ObjectId::Function, "config", "a function configures its own Kafka clients: pass settings in \"env\""),
    (
        ObjectId::Program,
        "config",
        "a program configures its own Kafka client: pass settings in \"env\" or \"command\"",
    ),
    (ObjectId::Producer, "rack", "Kafka's producers have no rack: client.rack is a setting of consumers"),
    (ObjectId::AdminClient, "rack", "Kafka's tools have no rack: client.rack is a setting of consumers"),
];

/// Keys of the format, each with the words that other tools have for it. A row applies wherever its key is valid.
const SYNONYMS: [(&str, &[&str]); 30] = [
    ("wait", &["sleep", "delay", "advance", "idle", "after", "duration"]),
    ("command", &["run", "exec", "shell", "cmd", "create", "delete", "alter"]),
    ("kill", &["crash", "fail", "sigkill", "failover"]),
    ("stop", &["shutdown", "terminate", "sigterm"]),
    ("power_off", &["power", "poweroff"]),
    ("pause", &["freeze", "suspend", "hang", "sigstop", "gc", "stall"]),
    ("resume", &["unpause", "unfreeze", "thaw", "continue", "sigcont"]),
    ("start", &["recover", "revive", "boot"]),
    ("roll", &["restart", "rolling", "bounce", "reboot"]),
    ("wipe", &["erase", "format"]),
    ("cut", &["partition", "isolate", "disconnect", "split", "netsplit", "block"]),
    ("heal", &["reconnect", "repair", "unblock", "rejoin"]),
    ("link", &["slow", "latency", "throttle", "loss"]),
    ("clock", &["skew", "drift"]),
    ("expect", &["assert", "check", "verify", "ensure", "await", "wait.for", "wait.until"]),
    ("repeat", &["loop", "foreach"]),
    ("within", &["timeout", "deadline", "eventually"]),
    ("group", &["group.id", "consumer.group"]),
    ("replication_factor", &["rf", "replication"]),
    ("partitions", &["num.partitions", "partition.count"]),
    ("brokers", &["nodes", "servers"]),
    ("controllers", &["voters", "quorum"]),
    ("security", &["sasl", "auth", "authentication", "acls"]),
    ("assignment", &["leader", "leaders", "replica.assignment"]),
    ("config", &["configs", "configuration", "settings", "properties"]),
    ("steps", &["actions", "events", "faults", "timeline"]),
    ("clients", &["producer", "producers", "consumer", "consumers"]),
    ("title", &["name"]),
    ("about", &["description"]),
    ("note", &["comment", "description"]),
];

/// Validates a value like [`Schema::check`], and gives advice on an unknown key.
pub(crate) fn check(schema: &Schema, root: &Tree) -> Result<(), Diagnostic> {
    schema.check(root).map_err(|mut error| {
        advise(schema, root, &mut error);
        error
    })
}

/// Replaces the help of an error that is about an unknown key of `root`, if there is better advice.
pub(crate) fn advise(schema: &Schema, root: &Tree, error: &mut Diagnostic) {
    if let Some(help) = search(schema, root, "", None, error) {
        error.help = Some(help);
    }
}

/// Finds the key that `error` is about, at or below `tree`, and returns the advice on it.
fn search(
    schema: &Schema,
    tree: &Tree,
    key: &str,
    parent: Option<&Enclosing<'_>>,
    error: &Diagnostic,
) -> Option<String> {
    match (schema.alternative_for(tree).unwrap_or(schema), &tree.kind) {
        (Schema::List(inner) | Schema::Pair(inner), Kind::List(items)) => {
            items.iter().find_map(|item| search(inner, item, key, parent, error))
        }
        (Schema::Map(inner), Kind::Map(entries)) => {
            entries.iter().find_map(|entry| search(inner, &entry.value, key, parent, error))
        }
        (Schema::Object(object), Kind::Map(entries)) => {
            let here = Enclosing { key, object, tree, parent };
            entries.iter().find_map(|entry| here.search(entry, error))
        }
        _ => None,
    }
}

/// An object of the file, with the objects around it.
struct Enclosing<'a> {
    /// The key of `parent` below which the object is.
    key: &'a str,
    object: &'static Object,
    tree: &'a Tree,
    parent: Option<&'a Enclosing<'a>>,
}

impl Enclosing<'_> {
    fn search(&self, entry: &Entry, error: &Diagnostic) -> Option<String> {
        let field = self.object.field_in(self.tree, &entry.key);
        // The keys of `--set` all have the same empty span, so the text has to agree too.
        if field.is_none() && entry.key_span == error.span {
            let is_meant = self.object.unknown_key(entry).text == error.text;
            return is_meant.then(|| self.advice(entry)).flatten();
        }

        // `partition` is a key of `send`. In a step without a verb, it more likely stands for `cut`.
        if self.lacks_verb() && entry.value.span == error.span && !error.span.is_empty() {
            let verb = self.synonym(entry).filter(|field| verb_words().any(|verb| verb == field.name));
            if verb.is_some() {
                return verb.map(|field| self.did_you_mean(field));
            }
        }

        if let Some(scope) = ConfigScope::of(self.object.id).filter(|_| entry.key == "config") {
            let is_meant = |it: &&Entry| it.key_span == error.span && !error.span.is_empty();
            return self.advice_in_config(scope, entry.value.entries().iter().find(is_meant)?);
        }

        // Errors are also reported below a misspelt key.
        let field = field.or_else(|| self.misspelt(entry))?;
        search(&field.schema, &entry.value, field.name, Some(self), error)
    }

    /// Tries the explanations of an unknown key, from the most certain to the least.
    fn advice(&self, entry: &Entry) -> Option<String> {
        let is_this =
            |(object, key, _): &&(ObjectId, &str, &str)| *object == self.object.id && *key == entry.key;
        if let Some((_, _, reason)) = MEANINGLESS_KEYS.iter().find(is_this) {
            return Some((*reason).to_owned());
        }

        let is_of_condition = || super::condition::schema::CONDITION.objects()[0].field(&entry.key).is_some();
        if self.object.id == ObjectId::Invariant && is_of_condition() {
            return Some(super::invariants::HOW_TO_WRITE.to_owned());
        }

        self.guessed_key(entry)
            .or_else(|| self.synonym(entry).map(|field| self.did_you_mean(field)))
            .or_else(|| self.own_setting(entry))
            .or_else(|| self.value_is_key(entry))
            .or_else(|| self.misspelt(entry).map(|field| format!("did you mean \"{}\"?", field.name)))
            .or_else(|| self.belongs_inside(entry))
            .or_else(|| self.belongs_outside(entry))
            .or_else(|| self.needs_inner_object(entry))
            .or_else(|| setting_of_others(entry))
            .or_else(|| self.known_word_in(entry).map(|field| self.did_you_mean(field)))
            .or_else(|| self.choices(entry))
    }

    /// Returns the advice on a key for something that the format does in another way.
    fn guessed_key(&self, entry: &Entry) -> Option<String> {
        let words = words_of(&entry.key);
        let advice_on = |dotted: &str| guessed_keys::advice_on(self.object.id, dotted).map(str::to_owned);
        if self.object.id != ObjectId::Step {
            return advice_on(&words.join("."));
        }

        // The first word decides in `elect_leader`, but `kill_consumer` is a guess of `kill`.
        let names_verb = words.iter().any(|word| verb_words().any(|verb| verb == word));
        if !self.lacks_verb() || names_verb {
            return None;
        }
        advice_on(&words.join(".")).or_else(|| advice_on(words.first()?))
    }

    /// Suggests a key, with its documentation, since the user knows it under another name.
    fn did_you_mean(&self, field: &Field) -> String {
        // The documentation can have a line for each verb that the key goes with.
        let owner = self.verb().map_or(field.name, VerbSpec::word);
        format!("did you mean \"{}\"? {}", field.name, without_links(line_for(field.doc, owner)))
    }

    /// Explains a name in `config` that is not a setting of this object, nor similar to one.
    fn advice_in_config(&self, scope: ConfigScope, entry: &Entry) -> Option<String> {
        if nearest(&entry.key, scope.names()).is_some() {
            return None;
        }
        let own_key = self.object.field(&entry.key).or_else(|| self.synonym(entry));
        let beside = own_key.map(|field| {
            format!("\"{}\" is a key of {}: write it beside \"config\"", field.name, self.object.name)
        });
        beside.or_else(|| setting_of_others(entry))
    }

    /// Returns the verb, if this is a step that has one.
    fn verb(&self) -> Option<&'static VerbSpec> {
        let is_step = self.object.id == ObjectId::Step;
        // `wait` is the first verb, and can also accompany another.
        VERBS.into_iter().rfind(|verb| is_step && self.tree.field(verb.word()).is_some())
    }

    fn lacks_verb(&self) -> bool {
        self.object.id == ObjectId::Step && self.verb().is_none()
    }

    /// Returns the keys that could be added to the object. In a step, they depend on its verb.
    fn free_fields(&self) -> impl Iterator<Item = &'static Field> {
        let verb = self.verb();
        self.object.fields.iter().filter(move |field| {
            let goes_with_verb = verb.is_none_or(|verb| companion_keys(verb).any(|key| key == field.name));
            goes_with_verb && self.tree.field(field.name).is_none()
        })
    }

    /// Returns the key that is written with other separators, or is known under this other word.
    fn synonym(&self, entry: &Entry) -> Option<&'static Field> {
        self.field_called(&words_of(&entry.key).join("."))
    }

    fn field_called(&self, dotted: &str) -> Option<&'static Field> {
        let is_synonym = |name: &str| SYNONYMS.iter().any(|(key, all)| *key == name && all.contains(&dotted));
        self.free_fields().find(|field| field.name.replace('_', ".") == dotted || is_synonym(field.name))
    }

    /// Returns the verb that a compound such as `kill_broker` or `networkPartition` has in it.
    fn known_word_in(&self, entry: &Entry) -> Option<&'static Field> {
        let words = if self.lacks_verb() { words_of(&entry.key) } else { Vec::new() };
        let is_verb = |word: &str| verb_words().any(|verb| verb == word);
        let verb = words.iter().find(|word| is_verb(word)).and_then(|word| self.object.field(word));
        verb.or_else(|| words.iter().filter_map(|word| self.field_called(word)).find(|it| is_verb(it.name)))
    }

    fn misspelt(&self, entry: &Entry) -> Option<&'static Field> {
        let name = nearest(&entry.key, self.free_fields().map(|field| field.name))?;
        // `"at": "10s"` is not a misspelt `as`, although a name could look like a duration.
        let is_time_for_text =
            |field: &Field| matches!(field.schema, Schema::Text) && is_duration(&entry.value);
        self.object
            .field(name)
            .filter(|field| field.schema.could_be(&entry.value) && !is_time_for_text(field))
    }

    fn own_setting(&self, entry: &Entry) -> Option<String> {
        let name = setting_named(ConfigScope::of(self.object.id)?, entry)?;
        Some(format!("{name} is a Kafka setting: put it into \"config\", as in {}", config_example(name)))
    }

    /// Looks for the key in the objects that this one has in the file.
    fn belongs_inside(&self, entry: &Entry) -> Option<String> {
        let is_container = |tree: &Tree| matches!(tree.kind, Kind::Map(_) | Kind::List(_));
        let is_present = |field: &&Field| self.tree.field(field.name).is_some_and(is_container);
        let mut present = self.object.fields.iter().filter(is_present);

        present.find_map(|field| {
            let objects = field.schema.objects();
            // Nearly every word is the key of some step.
            let mut objects = objects.iter().filter(|object| object.id != ObjectId::Step);
            objects.find_map(|object| {
                if takes(object, entry) {
                    let owner = format!("\"{}\" is a key of {}", entry.key, object.name);
                    return Some(format!("{owner}: move it inside \"{}\"", field.name));
                }
                let name = setting_named(ConfigScope::of(object.id)?, entry)?;
                let example = config_example(name);
                Some(format!("{name} is a Kafka setting: write {example} inside \"{}\"", field.name))
            })
        })
    }

    /// Looks for the key in the object around this one.
    fn belongs_outside(&self, entry: &Entry) -> Option<String> {
        let parent = self.parent?;
        let same = parent.free_fields().find(|field| field.name == entry.key);
        // A synonym is too weak a sign to send the key to another object, unless that is its step.
        let synonym = parent.verb().and_then(|_| parent.synonym(entry));
        let field = same.or(synonym).filter(|field| field.schema.could_be(&entry.value))?;

        let owner = format!("\"{}\" is a key of {}", field.name, parent.object.name);
        Some(format!("{owner}: write it beside \"{}\", not inside it", self.key))
    }

    /// Recognises `"action": "kill"` and `"type": "producer"`.
    fn value_is_key(&self, entry: &Entry) -> Option<String> {
        let names_kind = self.lacks_verb() || self.object.id == ObjectId::Client;
        let field = self.field_called(&words_of(entry.value.text().filter(|_| names_kind)?).join("."))?;
        Some(format!("write \"{}\" as the key; its value is {}", field.name, field.schema.expected()))
    }

    /// Looks for the key in the objects that this one could have, but lacks.
    fn needs_inner_object(&self, entry: &Entry) -> Option<String> {
        // A step's verb is not chosen by the keys that it takes.
        if self.object.id == ObjectId::Step {
            return None;
        }
        let has_key = |field: &&Field| match field.schema {
            Schema::Object(object) => takes(object, entry),
            _ => false,
        };
        let owner = self.free_fields().find(has_key)?.name;
        Some(format!("\"{0}\" belongs one level deeper, as in \"{owner}\": {{ \"{0}\": … }}", entry.key))
    }

    /// Lists what is valid here, unless the help already suggests a similar key.
    fn choices(&self, entry: &Entry) -> Option<String> {
        if let Some(verb) = self.verb() {
            return Some(companions_help(verb, entry));
        }

        let names: Vec<&str> = match self.lacks_verb() {
            true => verb_words().collect(),
            false => self.object.fields.iter().map(|field| field.name).collect(),
        };
        if nearest(&entry.key, names.iter().copied()).is_some() {
            return None;
        }
        let kind = if self.lacks_verb() { "verbs" } else { "keys" };
        let list = format!("the {kind} of {}: {}", self.object.name, names.join(", "));
        let Some(scope) = ConfigScope::of(self.object.id) else { return Some(list) };

        // `idempotence` and `compression` are how people speak of `enable.idempotence` and `compression.type`.
        let words = words_of(&entry.key);
        let has_all_words = |name: &&str| words.iter().all(|word| name.split('.').any(|part| part == word));
        let similar = scope.names().into_iter().filter(has_all_words).min_by_key(|name| name.len());
        let example = similar.map_or(String::new(), |name| format!(", as in {}", config_example(name)));
        Some(format!("{list}\nKafka's settings go into \"config\"{example}"))
    }
}

/// Returns true if the entry would be valid in such an object.
fn takes(object: &Object, entry: &Entry) -> bool {
    object.field(&entry.key).is_some_and(|field| field.schema.could_be(&entry.value))
}

/// Returns the Kafka setting that a key stands for: `linger.ms` for `linger.ms`, `linger_ms` or `lingerMs`.
fn setting_named(scope: ConfigScope, entry: &Entry) -> Option<&'static str> {
    let dotted = words_of(&entry.key).join(".");
    scope.names().into_iter().find(|name| *name == dotted)
}

/// Names the objects that have this setting, for a key that is far from all of them.
fn setting_of_others(entry: &Entry) -> Option<String> {
    let owners = [
        (ObjectId::Producer, "a producer"),
        (ObjectId::Consumer, "a consumer"),
        (ObjectId::Topic, "a topic"),
        (ObjectId::Cluster, "the cluster"),
    ];
    let setting_of = |(id, owner)| Some((setting_named(ConfigScope::of(id)?, entry)?, owner));
    let (names, owners): (Vec<&str>, Vec<&str>) = owners.into_iter().filter_map(setting_of).unzip();
    Some(format!(
        "{} is a Kafka setting: put it into the \"config\" of {}",
        names.first()?,
        owners.join(" or ")
    ))
}

/// The value is left out, since it may be a password.
fn config_example(setting: &str) -> String {
    format!("\"config\": {{ \"{setting}\": … }}")
}

#[cfg(test)]
mod tests {
    #[test]
    fn partition_stands_for_cut_only_in_a_step_without_a_verb() {
        for (step, is_cut) in [
            (r#"{ "partition": ["broker-1"] }"#, true),
            (r#"{ "networkPartition": {} }"#, true),
            (r#"{ "send": "A", "partition": "first" }"#, false),
        ] {
            let text = format!(r#"{{ "cluster": {{ "brokers": 3 }}, "steps": [{step}] }}"#);
            let Err(crate::LoadError::Invalid { diagnostic, .. }) = crate::parse("a.json".as_ref(), text)
            else {
                panic!("{step} is accepted");
            };
            let help = diagnostic.help.unwrap_or_default();
            assert_eq!(help.contains(r#"did you mean "cut"?"#), is_cut, "{step}: {help}");
        }
    }
}
