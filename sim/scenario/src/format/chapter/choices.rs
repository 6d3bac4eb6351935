//! The `choices` of a Check: values that differ from student to student, and the placeholders that stand for them.
//!
//! ```json
//! "choices": { "leader, follower": "1..20", "batch": [{ "names": ["A"], "count": 1 }, { "names": ["A", "B"], "count": 2 }] },
//! "show": "Kill broker-{follower}, and read {batch.count} messages."
//! ```
//!
//! The placeholders are filled before the file is validated, so the readers of a Check know nothing of them.
//!
//! Hand-ins hold only a name and steps. So the values that a name draws must never change, or stored work would fail.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use crate::diagnostic::Diagnostic;
use crate::syntax::tree::{Entry, Kind, Tree};

const KEY: &str = "choices";
/// `highwater learn` rehearses a personal Check with each value.
const MAX_VALUES: usize = 1000;
/// The keys whose texts a student reads. Elsewhere, braces can belong to a producer's template or to a command.
const TEXT_KEYS: [&str; 4] = ["show", "note", "hint", "label"];

/// Decides which values the choices get.
#[derive(Clone, Copy)]
pub(crate) enum ChoiceDraw<'a> {
    /// Each choice takes its values in order, beginning at this index and wrapping around.
    From(usize),
    /// `task` is the name of the chapter, so two students who share one task's values do not share the next one's.
    Student { name: &'a str, task: &'a str },
}

/// A text that replaces a span of the file.
pub(crate) type TextEdit = (Range<usize>, String);

/// One name of a choice.
struct DrawnChoice {
    name: String,
    values: Vec<Tree>,
    index: usize,
}

/// Derives a seed from a name (FNV-1a), as the page does. Case and the amount of space do not matter. The name must be in
/// Unicode's form NFC.
pub fn seed_of_student(name: &str) -> u64 {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    let name = name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    name.bytes().fold(OFFSET_BASIS, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(PRIME)).into()
}

/// Fills the placeholders in the Check of a file. Returns the edits that do the same to its text, and that leave it no
/// choices. They are in the order of the text, and move no line.
pub(crate) fn fill(root: &mut Tree, draw: ChoiceDraw<'_>) -> Result<Vec<TextEdit>, Diagnostic> {
    let check = root.field_mut("chapter").and_then(|chapter| chapter.field_mut("check"));
    let Some(check) = check.filter(|check| !entries_of(check).is_empty()) else { return Ok(Vec::new()) };
    let mut filler = Filler { choices: draw_all(entries_of(check), draw)?, edits: Vec::new() };

    let Kind::Map(entries) = &mut check.kind else { unreachable!("only an object has choices") };
    for entry in entries {
        if entry.key == KEY {
            filler.edits.push((entry.value.span.clone(), "{}".to_owned()));
        } else {
            filler.fill_entry(entry)?;
        }
    }
    Ok(filler.edits)
}

/// Applies the edits of [`fill`].
pub(crate) fn edited(text: &str, edits: &[TextEdit]) -> String {
    let mut result = String::new();
    let mut end = 0;
    for (span, replacement) in edits {
        assert!(end <= span.start, "the edits are in order, and do not overlap");
        result.push_str(&text[end..span.start]);
        result.push_str(replacement);
        result.extend(text[span.clone()].matches('\n'));
        end = span.end;
    }
    result + &text[end..]
}

/// Returns the length of the longest choice of a valid file, or 0 if it has none.
pub(crate) fn most_values(root: &Tree) -> usize {
    let check = root.field("chapter").and_then(|chapter| chapter.field("check"));
    let lists = check.map_or(&[][..], entries_of).iter().filter_map(|entry| values(&entry.value).ok());
    lists.map(|values| values.len()).max().unwrap_or(0)
}

fn entries_of(check: &Tree) -> &[Entry] {
    check.field(KEY).map_or(&[], Tree::entries)
}

fn draw_all(entries: &[Entry], draw: ChoiceDraw<'_>) -> Result<Vec<DrawnChoice>, Diagnostic> {
    let mut choices: Vec<DrawnChoice> = Vec::new();
    for entry in entries {
        let values = values(&entry.value)?;
        let names: Vec<&str> = entry.key.split(',').map(str::trim).collect();
        if values.len() < names.len() {
            let text = format!("found {} values, expected at least {}", values.len(), names.len());
            return Err(entry.value.error(text).help("each name of a choice gets a value of its own"));
        }

        let mut remaining: Vec<usize> = (0..values.len()).collect();
        if let ChoiceDraw::From(first) = draw {
            remaining.rotate_left(first % values.len());
        }
        for name in names {
            if !is_name(name) {
                let error = entry.key_error(format!("found \"{name}\", expected the name of a choice"));
                return Err(
                    error.help("write names such as \"leader\" or \"first_key\", with commas between")
                );
            }
            if choices.iter().any(|other| other.name == name) {
                return Err(entry.key_error(format!("there are two choices \"{name}\"")).help("rename one"));
            }

            let position = match draw {
                ChoiceDraw::From(_) => 0,
                ChoiceDraw::Student { name: student, task } => {
                    (hash(student, task, name) % remaining.len() as u64) as usize
                }
            };
            let index = remaining.remove(position);
            choices.push(DrawnChoice { name: name.to_owned(), values: values.clone(), index });
        }
    }
    Ok(choices)
}

/// Only the letters and digits of a student's name count. Otherwise a student could add full stops or invisible spaces
/// until the name draws the values of a friend.
fn hash(student: &str, task: &str, choice: &str) -> u64 {
    let letters: String = student.to_lowercase().chars().filter(|c| c.is_alphanumeric()).collect();
    xxh3_64(format!("{letters}\n{task}\n{choice}").as_bytes())
}

/// Reads a list, or a range such as `"1..20"`.
fn values(tree: &Tree) -> Result<Vec<Tree>, Diagnostic> {
    let bounds = |text: &str| {
        let (low, high) = text.split_once("..")?;
        Some(low.parse::<u32>().ok()?..=high.parse().ok()?)
    };
    let values: Vec<Tree> = match (&tree.kind, tree.text().and_then(bounds)) {
        (Kind::List(items), _) => items.clone(),
        (_, Some(range)) => {
            let number = |value: u32| Tree { span: tree.span.clone(), kind: Kind::Number(value.to_string()) };
            range.take(MAX_VALUES + 1).map(number).collect()
        }
        _ => {
            let error = tree.error(format!("found {}, expected the values of a choice", tree.describe()));
            return Err(error.help("write a list, or a range of whole numbers such as \"1..20\""));
        }
    };

    if values.len() > MAX_VALUES {
        return Err(tree.error(format!("this choice has more than {MAX_VALUES} values")).help("use fewer"));
    }
    Ok(values)
}

fn is_name(text: &str) -> bool {
    text.starts_with(char::is_alphabetic) && text.chars().all(|c| c.is_alphanumeric() || c == '_')
}

struct Filler {
    choices: Vec<DrawnChoice>,
    edits: Vec<TextEdit>,
}

impl Filler {
    fn fill_entry(&mut self, entry: &mut Entry) -> Result<(), Diagnostic> {
        let key = self.filled_text(&entry.key, &entry.key_span, false)?;
        if key != entry.key {
            self.edits.push((entry.key_span.clone(), serde_json::Value::from(key.as_str()).to_string()));
            entry.key = key;
        }
        self.fill(&mut entry.value, TEXT_KEYS.contains(&entry.key.as_str()))
    }

    fn fill(&mut self, tree: &mut Tree, is_prose: bool) -> Result<(), Diagnostic> {
        let text = match &mut tree.kind {
            Kind::Map(entries) => return entries.iter_mut().try_for_each(|entry| self.fill_entry(entry)),
            Kind::List(items) => return items.iter_mut().try_for_each(|item| self.fill(item, is_prose)),
            Kind::Text(text) => text.clone(),
            _ => return Ok(()),
        };

        let alone = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).filter(|_| !is_prose);
        let filled = match alone.map(|path| self.value_of(path, &tree.span)).transpose()?.flatten() {
            Some(value) => value.clone(),
            None => {
                let kind = Kind::Text(self.filled_text(&text, &tree.span, is_prose)?);
                Tree { span: tree.span.clone(), kind }
            }
        };
        if filled.text() != Some(&text) {
            self.edits.push((tree.span.clone(), filled.to_json().to_string()));
            *tree = filled;
        }
        Ok(())
    }

    fn filled_text(&self, text: &str, span: &Range<usize>, is_prose: bool) -> Result<String, Diagnostic> {
        let mut parts = text.split('{');
        let mut filled = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (path, rest) = part.split_once('}').unwrap_or_default();
            let Some(value) = self.value_of(path, span)? else {
                if is_prose && path.split('.').all(is_name) {
                    let known: Vec<&str> = self.choices.iter().map(|choice| choice.name.as_str()).collect();
                    let error = Diagnostic::new(span.clone(), format!("there is no choice \"{path}\""));
                    return Err(error.help("add it to \"choices\"").suggest(path, &known));
                }
                filled.extend(["{", part]);
                continue;
            };

            let Some(word) = value.text().or(value.number()) else {
                let text = format!("{{{path}}} is {}, which cannot be part of a text", value.describe());
                return Err(Diagnostic::new(span.clone(), text).help("use a string or a number here"));
            };
            filled.extend([word, rest]);
        }
        Ok(filled)
    }

    /// Returns the value of `name` or `name.key`, or `None` if there is no choice of that name.
    fn value_of(&self, path: &str, span: &Range<usize>) -> Result<Option<&Tree>, Diagnostic> {
        let (name, key) = path.split_once('.').map_or((path, None), |(name, key)| (name, Some(key)));
        let Some(choice) = self.choices.iter().find(|choice| choice.name == name) else { return Ok(None) };
        let drawn = &choice.values[choice.index];
        let Some(key) = key else { return Ok(Some(drawn)) };

        // The mistake must not wait for the one student who draws that value.
        if let Some(index) = choice.values.iter().position(|value| value.field(key).is_none()) {
            let text = format!("value {} of the choice \"{name}\" has no key \"{key}\"", index + 1);
            return Err(Diagnostic::new(span.clone(), text).help("give each value the same keys"));
        }
        Ok(drawn.field(key))
    }
}
