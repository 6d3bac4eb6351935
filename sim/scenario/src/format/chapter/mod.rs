//! The keys that make a lesson a chapter of a course: `chapter`, `language` and `labels`.
//!
//! A chapter has up to four tabs. Watch is the scenario's own steps, and Try continues from one of their stops. Type and
//! Check each start from the same cluster after a set-up of their own, which is a [`TabStart`].
//!
//! No run depends on these keys. The page reads their texts from the file, so the types here hold only what the
//! simulator and the marker need.

pub(crate) mod choices;
pub mod exercises;
mod form;
mod schema;
mod start;
mod task;

use serde::Deserialize;

use super::verbs::command::patterns;
use crate::Pattern;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::tree::Tree;
pub use choices::seed_of_student;
pub use form::{FaultBudget, FormTask, Requirement, SeededScenario};
pub(super) use schema::{KEY, LABELS, LANGUAGE};
pub(crate) use start::ChapterReader;
pub use start::TabStart;
pub use task::{Control, Goal, Task};

/// The tabs of a scenario file besides Watch.
#[derive(Clone, Debug, Default)]
pub struct Chapter {
    /// True if the file has `"try": false`.
    pub omits_try: bool,
    /// True if the seed and the choices of the Check follow from the student's name.
    pub is_personal: bool,
    pub typing: Option<TypeTab>,
    /// The file's `check`, or else its `challenge`.
    pub task: Option<Task>,
    /// The file's `check`, if its answer is a form. Then there is no `task`.
    pub form: Option<FormTask>,
}

impl Chapter {
    pub fn has_check(&self) -> bool {
        self.task.is_some() || self.form.is_some()
    }
}

/// A tab that has a start of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Tab {
    Type,
    Check,
}

#[derive(Clone, Debug)]
pub struct TypeTab {
    pub start: TabStart,
    /// The prompts that have a command, in order.
    pub prompts: Vec<Prompt>,
}

/// A command that the student is asked to type.
#[derive(Clone, Debug)]
pub struct Prompt {
    /// Line number in the file.
    pub line: usize,
    /// One or more lines for the shell.
    pub typed: String,
    /// Patterns that must appear in the terminal, in this order.
    pub prints: Vec<Pattern>,
}

impl ChapterReader<'_> {
    /// Reads and validates all tabs.
    pub(crate) fn chapter(&self) -> Result<Chapter, Diagnostic> {
        self.root.optional("language", check_language)?;

        let tab = |key: &str| self.root.field("chapter")?.field(key);
        tab("try").and_then(|tree| tree.field("from")).map_or(Ok(()), |from| self.check_stop(from))?;
        let form = tab("check").map(|check| self.form_task(check)).transpose()?.flatten();
        Ok(Chapter {
            omits_try: tab("try").and_then(Tree::boolean) == Some(false),
            is_personal: tab("personal").and_then(Tree::boolean) == Some(true),
            typing: tab("type").map(|tree| self.type_tab(tree)).transpose()?,
            task: self.task(tab("check"))?,
            form,
        })
    }

    /// Fails unless a stop before the question has this headline.
    fn check_stop(&self, headline: &Tree) -> Result<(), Diagnostic> {
        let wanted = read::text(headline)?;
        let known = headlines(items(self.root, "steps"));
        if known.contains(&wanted) {
            return Ok(());
        }

        let error = headline.error("no stop of the scenario's own steps has this headline");
        Err(error.help("copy the text of a \"show\" step").suggest(wanted, &known))
    }

    fn type_tab(&self, tab: &Tree) -> Result<TypeTab, Diagnostic> {
        let start = self.start(&self.tree_of_tab(tab)?, None)?;

        let mut prompts = Vec::new();
        for prompt in items(tab, "prompts") {
            match (prompt.field("type"), prompt.field("prints")) {
                (Some(typed), prints) => prompts.push(Prompt {
                    line: self.line_of(typed),
                    typed: non_empty(typed)?,
                    prints: patterns(prints)?,
                }),
                (None, Some(prints)) => {
                    let error = prints.error("this prompt has no command that could print this");
                    return Err(error.help("add \"type\", with the command that the student types"));
                }
                (None, None) => {}
            }
        }
        Ok(TypeTab { start, prompts })
    }
}

/// Accepts the tags of BCP 47 that consist of a language, an optional script and an optional region. A browser throws
/// an exception if it is asked to format a list for a malformed tag.
pub fn check_language(tree: &Tree) -> Result<(), Diagnostic> {
    let is_letters =
        |part: &str, count: usize| part.len() == count && part.bytes().all(|b| b.is_ascii_alphabetic());
    let is_area_code = |part: &str| part.len() == 3 && part.bytes().all(|b| b.is_ascii_digit());

    let mut parts = read::text(tree)?.split('-').peekable();
    let language = parts.next_if(|part| is_letters(part, 2) || is_letters(part, 3));
    parts.next_if(|script| is_letters(script, 4));
    parts.next_if(|region| is_letters(region, 2) || is_area_code(region));
    if language.is_some() && parts.next().is_none() {
        return Ok(());
    }

    let error = tree.error(format!("found {}, expected a language tag", tree.describe()));
    Err(error.help("write a tag such as \"nb\", \"nl\" or \"pt-BR\""))
}

/// Returns the headlines of the stops that a run without a variant has.
fn headlines(steps: &[Tree]) -> Vec<&str> {
    let mut all = Vec::new();
    for step in steps.iter().filter(|step| step.field("only").is_none()) {
        all.extend(step.field("show").and_then(Tree::text));
        all.extend(step.field("repeat").map(|repeat| headlines(items(repeat, "steps"))).unwrap_or_default());
    }
    all
}

fn items<'t>(object: &'t Tree, key: &str) -> &'t [Tree] {
    object.field(key).map_or(&[], Tree::one_or_many)
}

fn non_empty(tree: &Tree) -> Result<String, Diagnostic> {
    if read::text(tree)?.trim().is_empty() {
        return Err(tree.error("found an empty string, expected a text for the student"));
    }
    read::string(tree)
}
