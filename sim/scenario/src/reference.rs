//! Renders the schema of the scenario format as a Markdown reference page.

use std::fmt::Write as _;

use crate::format::SCENARIO;
use crate::syntax::schema::{Object, Schema};

const HEADER: &str = "\
# The scenario format

Every key of a scenario file. `highwater schema --markdown` prints this page from the description that files are checked
against. [Scenarios](scenarios.md) explains how to write one. **Bold** keys are required.
";

/// Returns the reference page.
pub fn markdown() -> String {
    let mut page = HEADER.to_owned();
    let mut objects = Vec::new();
    collect(&SCENARIO, &mut objects);
    for object in objects {
        section(object, &mut page);
    }
    page
}

/// Collects the objects of a schema, each once, in the order of their first appearance.
fn collect(schema: &Schema, objects: &mut Vec<&'static Object>) {
    match schema {
        Schema::List(inner) | Schema::Pair(inner) | Schema::Map(inner) => collect(inner, objects),
        Schema::Either(shapes, _) => shapes.iter().for_each(|schema| collect(schema, objects)),
        Schema::Object(object) if objects.iter().all(|known| known.id != object.id) => {
            objects.push(object);
            object.fields.iter().for_each(|field| collect(&field.schema, objects));
        }
        _ => {}
    }
}

fn section(object: &Object, page: &mut String) {
    let mut name = object.name.chars();
    let title = name.next().map(|first| first.to_uppercase().chain(name).collect::<String>());
    let write = "writing to a String cannot fail";
    write!(page, "\n## {}\n\n{}\n\n", title.unwrap_or_default(), object.doc).expect(write);
    page.push_str("| key | takes | meaning |\n| --- | --- | --- |\n");
    for field in object.fields {
        let key = if field.required { format!("**`{}`**", field.name) } else { format!("`{}`", field.name) };
        let cell = |text: &str| text.replace('|', "\\|");
        writeln!(page, "| {key} | {} | {} |", cell(&field.schema.expected()), cell(field.doc)).expect(write);
    }
}
