//! Renders the schema of the scenario format as a Markdown reference page.
//!
//! The tables come from the schema. `prose.md` has the introduction and the examples, each under the title of its
//! section. The tests in `highwater/tests/format_reference.rs` run the examples, and check the defaults and the links.

mod events;
mod takes;

use std::collections::BTreeMap;

use crate::format::client_keys::SHARED_CLIENT_KEYS;
use crate::format::condition::schema::{filters_of, key_of};
use crate::format::condition::{Measurable, SUBJECTS};
use crate::format::verbs::VERBS;
use crate::format::{SCENARIO, step};
use crate::syntax::description::line_for;
use crate::syntax::schema::{Field, Object, ObjectId, Schema};
use crate::syntax::value_set::Listing;
use takes::{anchor, takes};

const PROSE: &str = include_str!("prose.md");

/// The objects that have a top-level section. Any other object follows the first table that uses it.
const CHAPTERS: [ObjectId; 12] = [
    ObjectId::Scenario,
    ObjectId::Cluster,
    ObjectId::ClusterLink,
    ObjectId::Topic,
    ObjectId::Client,
    ObjectId::NodeReference,
    ObjectId::Step,
    ObjectId::Expectation,
    ObjectId::Invariant,
    ObjectId::Finally,
    ObjectId::Variant,
    ObjectId::Chapter,
];

/// Returns the reference page.
pub fn markdown() -> String {
    let mut objects = Vec::new();
    collect(&SCENARIO, &mut objects);

    let mut page = ReferencePage { described: CHAPTERS.to_vec(), ..ReferencePage::default() };
    page.section(1, "The scenario format", "");
    for id in CHAPTERS {
        let object = objects.iter().find(|object| object.id == id).expect("each chapter is in the schema");
        match id {
            ObjectId::Client => page.clients(object),
            ObjectId::Step => page.steps(object),
            ObjectId::Expectation => page.expectations(object),
            _ => page.object(2, object),
        }
    }
    page.lists_of_names(&objects);

    page.blocks.join("\n\n") + "\n"
}

/// Collects the blocks of the page. In its methods, `level` is the depth of a heading, and `owner` is a verb, a subject, or empty.
#[derive(Default)]
struct ReferencePage {
    /// Headings, paragraphs and tables.
    blocks: Vec<String>,
    /// The objects that have a section, or will get one as a chapter.
    described: Vec<ObjectId>,
    /// The title of the current section.
    title: String,
    /// The title of the section in which each row of a table was first printed.
    sections_of_rows: BTreeMap<String, String>,
}

/// The row of a key in a table.
struct KeyRow {
    field: Field,
    markdown: String,
}

impl ReferencePage {
    /// Adds the section of an object, and those of the objects in it.
    fn object(&mut self, level: usize, object: &Object) {
        let mut fields = object.fields.to_vec();
        fields.sort_by_key(|field| !field.required);

        self.section(level, &title_of(object), object.doc);
        self.table(rows(&fields, ""));
        self.inner_objects(level + 1, &fields);
    }

    fn inner_objects(&mut self, level: usize, fields: &[Field]) {
        for object in fields.iter().flat_map(|field| field.schema.objects()) {
            if !self.described.contains(&object.id) {
                self.described.push(object.id);
                self.object(level.min(4), object);
            }
        }
    }

    /// Adds the kinds of clients, after the keys that they share.
    fn clients(&mut self, client: &Object) {
        self.section(2, &title_of(client), client.doc);
        self.table(rows(client.fields, ""));

        self.blocks.push(
            "Several kinds of clients share the following keys. Write them beside the kind's own keys, as \
             in `{ \"producer\": { \"topic\": \"orders\", \"start\": \"later\" } }`."
                .to_owned(),
        );
        self.table(rows(&SHARED_CLIENT_KEYS, ""));

        self.inner_objects(3, client.fields);
    }

    /// Adds a section for each verb, after the keys that every step takes.
    fn steps(&mut self, step: &Object) {
        self.section(2, &title_of(step), step.doc);
        self.index("The verbs are", "Step", &VERBS.map(|verb| verb.word()));
        self.blocks.push("Every step also takes these keys:".to_owned());
        self.table(rows(&step::COMMON, ""));

        for verb in VERBS {
            let fields = self.verb_or_subject("Step", step, verb.word(), verb.extra_keys, Vec::new());
            self.inner_objects(4, &fields);
        }
    }

    /// Adds a section for each subject, followed by the forms of conditions that they share.
    fn expectations(&mut self, expectation: &Object) {
        self.section(2, &title_of(expectation), expectation.doc);
        self.index("An expectation can check", "Expect", &SUBJECTS);

        for subject in SUBJECTS {
            let fields = Measurable::of_subject(subject).filter(|field| field.key != subject);
            let measured = fields.map(|field| row(&key_of(field), subject, &limits_of(field))).collect();
            self.verb_or_subject("Expect", expectation, subject, filters_of(subject), measured);
        }
        self.inner_objects(3, expectation.fields);
    }

    /// Adds the section of a verb or a subject, and returns the fields of its table. `keys` are those that go with it.
    fn verb_or_subject(
        &mut self,
        kind: &str,
        object: &Object,
        owner: &str,
        keys: &[&str],
        more_rows: Vec<KeyRow>,
    ) -> Vec<Field> {
        let field = |key: &str| *object.field(key).expect("the schema has each key of a verb or subject");
        let mut fields = vec![Field { required: true, ..field(owner) }];
        fields.extend(keys.iter().map(|key| field(key)));

        let mut all_rows = rows(&fields, owner);
        all_rows.extend(more_rows);

        self.heading(3, &format!("{kind} `{owner}`"));
        self.table(all_rows);
        self.blocks.extend(prose_of(&self.title));
        fields
    }

    /// Adds a section for each set of names that is too long for a table.
    fn lists_of_names(&mut self, objects: &[&Object]) {
        self.section(2, "Lists of names", "");

        let mut listed = Vec::new();
        for set in objects.iter().flat_map(|object| object.fields).flat_map(|field| field.values) {
            if let Listing::Section { title, .. } = set.listing
                && !listed.contains(&title)
            {
                listed.push(title);
                self.section(3, title, "");
                self.blocks.push(match title {
                    "Events" => events::of_sometimes(),
                    "Node events" => events::of_conditions(),
                    _ => format!("`{}`", (set.names)().join("`, `")),
                });
            }
        }
    }

    /// Adds a heading, a description unless it is empty, and the prose for that title.
    fn section(&mut self, level: usize, title: &str, description: &str) {
        self.heading(level, title);
        if !description.is_empty() {
            self.blocks.push(description.to_owned());
        }
        self.blocks.extend(prose_of(title));
    }

    /// Adds a sentence with links to the sections of verbs or subjects.
    fn index(&mut self, start: &str, kind: &str, words: &[&str]) {
        let link = |word: &&str| format!("[`{word}`]({})", anchor(&format!("{kind} {word}")));
        let links: Vec<String> = words.iter().map(link).collect();
        self.blocks.push(format!("{start} {}.", links.join(", ")));
    }

    fn heading(&mut self, level: usize, title: &str) {
        self.blocks.push(format!("{} {title}", "#".repeat(level)));
        title.clone_into(&mut self.title);
    }

    /// Adds a table. Optional keys that an earlier section describes in the same words are only named.
    fn table(&mut self, mut rows: Vec<KeyRow>) {
        let mut shared: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for KeyRow { field, markdown } in &rows {
            let section = self.sections_of_rows.entry(markdown.clone()).or_insert_with(|| self.title.clone());
            if !field.required && *section != self.title {
                shared.entry(section.clone()).or_default().push(field.name);
            }
        }

        // A link to a single row would be hardly shorter than the row.
        shared.retain(|_, keys| keys.len() > 1);
        rows.retain(|row| !shared.values().any(|keys| keys.contains(&row.field.name)));

        if !rows.is_empty() {
            let lines: Vec<String> = rows.into_iter().map(|row| row.markdown).collect();
            self.blocks.push(format!("| key | takes | meaning |\n| --- | --- | --- |\n{}", lines.join("\n")));
        }
        for (section, keys) in shared {
            let keys = keys.join("`, `");
            self.blocks
                .push(format!("It also takes these keys of [{section}]({}): `{keys}`.", anchor(&section)));
        }
    }
}

fn rows(fields: &[Field], owner: &str) -> Vec<KeyRow> {
    fields.iter().map(|field| row(field, owner, "")).collect()
}

fn row(field: &Field, owner: &str, limits: &str) -> KeyRow {
    let bold = if field.required { "**" } else { "" };
    let meaning = line_for(field.doc, owner).replace('|', "\\|");
    let markdown = format!("| {bold}`{}`{bold} | {} | {meaning}{limits} |", field.name, takes(field, owner));
    KeyRow { field: *field, markdown }
}

/// Says which clients have a field of a condition, and which nodes refuse it. Each sentence begins with a space.
fn limits_of(field: &Measurable) -> String {
    let clients: Vec<String> = field.clients.iter().map(|class| class.noun().to_owned()).collect();
    let clients = (!clients.is_empty()).then(|| format!(" For a {}.", takes::either(&clients)));
    clients.into_iter().chain(field.needs.map(|insight| format!(" {}", insight.limit()))).collect()
}

/// Collects the objects of a schema, each once, in the order of their first appearance.
fn collect(schema: &Schema, objects: &mut Vec<&'static Object>) {
    for object in schema.objects() {
        if objects.iter().all(|known| known.id != object.id) {
            objects.push(object);
            object.fields.iter().for_each(|field| collect(&field.schema, objects));
        }
    }
}

fn title_of(object: &Object) -> String {
    let (first, rest) = object.name.split_at(1);
    first.to_uppercase() + rest
}

/// Returns the text that `prose.md` has under a title.
fn prose_of(title: &str) -> Option<String> {
    let (_, rest) = PROSE.split_once(&format!("# {title}\n"))?;
    let text = rest.split_once("\n# ").map_or(rest, |(text, _)| text);
    Some(text.trim().to_owned())
}
