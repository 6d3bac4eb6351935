//! Holds the reference of the scenario format against the simulator: its examples run, and its defaults are true.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use account::{RunReport, Verdict};
use scenario::format::{CLIENT_KINDS, SCENARIO};
use scenario::schema::{Field, Object, Schema};
use scenario::{LoadError, SUBJECTS, Scenario, ScenarioFile, VERBS};
use serde_json::Value;
use sim::runner::{self, Setup};

use crate::docs::regex;

/// A JSON block of the page.
struct Example {
    /// The heading above the block.
    section: String,
    /// The whole scenario. A fragment has been added to the scenario that it names.
    document: Value,
    text: String,
}

/// An object in an example.
struct Occurrence<'a> {
    object: &'static Object,
    document: &'a Value,
    pointer: String,
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Returns the examples of the page. `.ci/transcript.py` describes the kinds of blocks.
fn examples() -> Vec<Example> {
    let page = scenario::reference::markdown();
    let heading_or_block = regex(r"(?ms)^#+ (?<title>[^\n]+)$|^```(?<info>[^\n]+)\n(?<text>.*?)^```$");

    let mut files = BTreeMap::new();
    let mut section = String::new();
    let mut examples = Vec::new();
    for found in heading_or_block.captures_iter(&page) {
        if let Some(title) = found.name("title") {
            section = title.as_str().to_owned();
            continue;
        }

        let text = found["text"].to_owned();
        let document = match found["info"].split_once('=') {
            Some(("json file", name)) => files.entry(name.to_owned()).or_insert(json(&text)).clone(),
            Some(("json add", place)) => with_fragment(&files, place, &text),
            _ => panic!("{section}: nothing checks a block of the kind {}", &found["info"]),
        };
        examples.push(Example { section: section.clone(), document, text });
    }
    examples
}

/// Adds elements or members to a copy of a file. `place` is its name, followed by a JSON pointer.
fn with_fragment(files: &BTreeMap<String, Value>, place: &str, fragment: &str) -> Value {
    let (name, pointer) = place.split_at(place.find('/').unwrap_or(place.len()));
    let mut document = files[name].clone();

    match document.pointer_mut(pointer) {
        Some(Value::Array(list)) => list.extend(json(&format!("[{fragment}]")).as_array().unwrap().clone()),
        Some(Value::Object(map)) => map.extend(json(&format!("{{{fragment}}}")).as_object().unwrap().clone()),
        _ => panic!("{place} is neither a list nor an object"),
    }
    document
}

/// Parses a scenario from a single line, so that an added key does not change the line numbers of steps.
fn parse(document: &Value) -> Result<ScenarioFile, LoadError> {
    scenario::parse_generated(Path::new("example.json"), document.to_string())
}

/// Returns the model of a valid scenario, without the passwords that were collected from its text.
fn model(document: &Value) -> Option<Scenario> {
    let scenario = parse(document).ok()?.variant(None).ok()?;
    Some(Scenario { secrets: Default::default(), ..scenario })
}

/// Runs a scenario, unless it needs programs.
fn run(scenario: &Scenario) -> Option<RunReport> {
    let has_programs = scenario.programs().next().is_some();
    (!has_programs).then(|| runner::run(scenario, &Setup::of_seed(1)).expect("the scenario runs").report)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_example_passes() {
    for Example { section, document, .. } in examples() {
        let file = parse(&document).unwrap_or_else(|error| panic!("{section}: {error}"));

        let variants = file.variants.iter().map(|name| Some(name.as_str()));
        for variant in [None].into_iter().chain(variants) {
            let scenario = file.variant(variant).expect("the file was validated with its variants");
            assert!(scenario.warnings.is_empty(), "{section}: {:?}", scenario.warnings);
            if let Some(report) = run(&scenario) {
                assert_eq!(report.verdict, Verdict::Pass, "{section}: {document}");
            }
        }
    }
}

#[test]
fn every_verb_subject_and_client_has_an_example() {
    let examples = examples();
    let has = |section: &str, text: String| {
        examples.iter().any(|example| example.section.starts_with(section) && example.text.contains(&text))
    };

    for verb in VERBS.map(|verb| verb.word()) {
        assert!(has(&format!("Step `{verb}`"), format!(r#"{{ "{verb}": "#)), "{verb} has no example");
    }
    for subject in SUBJECTS {
        let text = format!(r#""expect": {{ "{subject}": "#);
        assert!(has(&format!("Expect `{subject}`"), text), "{subject} has no example");
    }
    for key in CLIENT_KINDS.into_iter().chain(["variants", "finally"]) {
        assert!(has("", format!(r#""{key}": {{"#)), "{key} has no example");
    }
}

/// Writes each default out in an example that lacks its key. That must give the same model, or else the same run.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn stated_defaults_change_nothing() {
    let examples = examples();
    let mut occurrences = Vec::new();
    for example in &examples {
        find_objects(&SCENARIO, &example.document, String::new(), &mut occurrences);
    }

    let default = regex(r"^(?:(?<owners>[a-z_, ]+): )?.*Default: `(?<value>[^`]+)`");
    let mut checked = 0;
    let mut problems = Vec::new();
    for (object, field) in all_fields() {
        for found in field.doc.lines().filter_map(|line| default.captures(line)) {
            let owners = found.name("owners").map(|owners| owners.as_str());
            let places =
                occurrences.iter().filter(|place| place.object.id == object.id && place.has_any(owners));
            let value = json(&found["value"]);

            if let Err(problem) = check_default(places, field.name, &value) {
                problems.push(format!("\"{}\": {value} in {}: {problem}", field.name, object.name));
            }
            checked += 1;
        }
    }

    assert!(problems.is_empty(), "{problems:#?}");
    assert!(checked > 100, "only {checked} defaults were found");
}

fn check_default<'a>(
    places: impl Iterator<Item = &'a Occurrence<'a>>,
    key: &str,
    value: &Value,
) -> Result<(), &'static str> {
    // A model can keep an absent key as `None`, which only the run replaces by the default.
    let mut differing = None;
    for place in places {
        let Some(written) = place.with_new_key(key, value).as_ref().and_then(model) else { continue };
        let plain = model(place.document).expect("the example is valid");
        if written == plain {
            return Ok(());
        }
        differing.get_or_insert((plain, written));
    }

    let (plain, written) = differing.ok_or("no example can take this key: add one that lacks it")?;
    match (run(&plain), run(&written)) {
        (Some(plain), Some(written)) if plain.digest == written.digest => Ok(()),
        _ => Err("this is not the default"),
    }
}

impl Occurrence<'_> {
    /// Returns true if the object has one of these verbs or subjects, or if none is asked for.
    fn has_any(&self, owners: Option<&str>) -> bool {
        let value = self.document.pointer(&self.pointer).expect("the pointer leads to the object");
        owners.is_none_or(|owners| owners.split(", ").any(|owner| value.get(owner).is_some()))
    }

    /// Returns the scenario with a key added to this object, or `None` if the object has that key.
    fn with_new_key(&self, key: &str, value: &Value) -> Option<Value> {
        let mut document = self.document.clone();
        let old = document.pointer_mut(&self.pointer)?.as_object_mut()?.insert(key.to_owned(), value.clone());
        old.is_none().then_some(document)
    }
}

/// Collects the objects at and below `pointer`, whose value has this schema. Variants are not in the base model.
fn find_objects<'a>(schema: &Schema, document: &'a Value, pointer: String, found: &mut Vec<Occurrence<'a>>) {
    let mut descend =
        |schema: &Schema, key: &str| find_objects(schema, document, format!("{pointer}{key}"), found);
    match (schema, document.pointer(&pointer)) {
        _ if pointer == "/variants" => {}
        (Schema::Either(alternatives, _), _) => alternatives.iter().for_each(|schema| descend(schema, "")),
        (Schema::List(inner), Some(Value::Array(list))) => {
            (0..list.len()).for_each(|index| descend(inner, &format!("/{index}")));
        }
        (Schema::Map(inner), Some(Value::Object(map))) => {
            map.keys().for_each(|key| descend(inner, &format!("/{key}")));
        }
        (Schema::Object(object), Some(Value::Object(map))) => {
            let present = object.fields.iter().filter(|field| map.contains_key(field.name));
            present.for_each(|field| descend(&field.schema, &format!("/{}", field.name)));
            found.push(Occurrence { object, document, pointer });
        }
        _ => {}
    }
}

/// Returns each key of the format with its object.
fn all_fields() -> Vec<(&'static Object, &'static Field)> {
    let mut fields: Vec<(&Object, &Field)> = Vec::new();
    let mut pending = vec![SCENARIO];
    while let Some(schema) = pending.pop() {
        match schema {
            Schema::List(inner) | Schema::Pair(inner) | Schema::Map(inner) => pending.push(*inner),
            Schema::Either(alternatives, _) => pending.extend(alternatives),
            Schema::Object(object) if fields.iter().all(|(known, _)| known.id != object.id) => {
                fields.extend(object.fields.iter().map(|field| (object, field)));
                pending.extend(object.fields.iter().map(|field| field.schema));
            }
            _ => {}
        }
    }
    fields
}

#[test]
fn the_page_has_all_keys_and_all_its_prose() {
    let page = scenario::reference::markdown();

    for (object, field) in all_fields() {
        for line in field.doc.lines() {
            let text = line.split_once(": ").map_or(line, |(_, text)| text);
            assert!(page.contains(text), "the page omits \"{}\" of {}", field.name, object.name);
        }
    }
    for line in include_str!("../../sim/scenario/src/reference/prose.md").lines() {
        assert!(page.contains(line), "no section of the page has this line: {line}");
    }
}

#[test]
fn links_within_the_page_have_a_heading() {
    let page = scenario::reference::markdown();
    let heading = regex(r"(?m)^#+ (.+)$");

    let mut anchors = BTreeSet::new();
    for found in heading.captures_iter(&page) {
        let anchor = found[1].to_lowercase().replace('`', "").replace(' ', "-");
        assert!(anchors.insert(anchor), "two headings are called {}", &found[1]);
    }
    for link in regex(r"\]\(#([^)]+)\)").captures_iter(&page) {
        assert!(anchors.contains(&link[1]), "no heading has the anchor {}", &link[1]);
    }
}
