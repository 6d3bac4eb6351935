//! Prepares chapters as homework: `--personal` and `--no-hints`.
//!
//! Both change the text of a chapter, so that links and saved pages have the change too. No line of the text moves.

use std::ops::Range;

use scenario::ScenarioFile;
use scenario::tree::{self, Kind, Tree};

use super::{Warning, rehearsal};

/// Returns the chapter with `"personal": true`, if it has a Check.
pub fn made_personal(file: &ScenarioFile) -> Result<ScenarioFile, String> {
    if !file.chapter().has_check() {
        return Ok(file.clone());
    }

    let root = parse(file);
    let after_brace = |object: &Tree| object.span.start + 1..object.span.start + 1;
    let chapter = root.field("chapter");
    let (span, replacement) = match (chapter, chapter.and_then(|chapter| chapter.field("personal"))) {
        (_, Some(value)) => (value.span.clone(), "true"),
        (Some(chapter), None) => (after_brace(chapter), r#""personal":true,"#),
        (None, None) => (after_brace(&root), r#""chapter":{"personal":true},"#),
    };

    let mut text = file.text.clone();
    text.replace_range(span, replacement);
    file.with_text(text).map_err(|error| error.to_string())
}

/// Returns the chapter with empty hints.
pub fn without_hints(file: &ScenarioFile) -> Result<ScenarioFile, String> {
    let root = parse(file);
    let Some(check) = check_of(&root) else { return Ok(file.clone()) };

    // The last goes first, because a replacement shifts the spans after it.
    let mut text = file.text.clone();
    for span in hint_spans(check).into_iter().rev() {
        let line_ends: String = text[span.clone()].matches('\n').collect();
        text.replace_range(span, &format!("\"\"{line_ends}"));
    }
    file.with_text(text).map_err(|error| error.to_string())
}

/// Returns the spans of all hints, in order. The values of a choice can have some too.
fn hint_spans(tree: &Tree) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    if let Kind::List(items) = &tree.kind {
        spans.extend(items.iter().flat_map(hint_spans));
    }
    for entry in tree.entries() {
        match entry.value.text() {
            Some(_) if entry.key == "hint" => spans.push(entry.value.span.clone()),
            _ => spans.extend(hint_spans(&entry.value)),
        }
    }
    spans
}

/// Leaves a personal Check untouched with each value of its choices. Fails at the first that is invalid, or whose set-up
/// fails.
pub fn rehearse_choices(file: &ScenarioFile, seed: u64) -> Result<Vec<Warning>, String> {
    if !file.chapter().is_personal {
        return Ok(Vec::new());
    }
    if file.with_each_choice().next().is_none() {
        let text = "only the seed of this chapter is personal, so a copied solution will probably solve it";
        return Ok(vec![Warning::new(None, text, "add \"choices\" to its \"check\"")]);
    }

    let mut warnings = Vec::new();
    for (index, own) in file.with_each_choice().enumerate().skip(1) {
        let round = format!("with the choices from their value {} on", index + 1);
        let own = own.map_err(|error| error.to_string());
        // Each student has another seed.
        let seed = seed.wrapping_add(index as u64);
        let warning = own.and_then(|own| rehearsal::leave_task_untouched(&own, seed));
        let warning = warning.map_err(|error| format!("{error}\n  = note: this happens {round}"))?;
        warnings.extend(warning.map(|it| Warning { text: format!("{round}, {}", it.text), ..it }));
    }
    Ok(warnings)
}

fn check_of(root: &Tree) -> Option<&Tree> {
    root.field("chapter")?.field("check")
}

/// The tree of a [`ScenarioFile`] has its placeholders filled, so its spans will not do.
fn parse(file: &ScenarioFile) -> Tree {
    tree::parse(&file.text).expect("the chapter has been parsed before")
}
