//! Reads the files that students hand in. Nothing in them is trusted, and no result is read from them.
//!
//! ```json
//! { "highwater_hand_in": 1, "student": "Åse", "tasks": [
//!   { "task": "lesson-03-leader-dies", "seed": "7", "steps": [{ "kill": "broker-1" }, { "wait": "10s" }] },
//!   { "task": "lesson-22-seeds", "seed": "7", "form": { "seeds": [7, 7, 10] } },
//!   { "task": "kill-broker-1", "seed": "7", "answers": ["Who leads purchases-0 next? broker-2"] }
//! ] }
//! ```
//!
//! A saved session, and the homework of earlier releases, are read as a hand-in with one task. Both are scenarios.

use serde_json::{Value, json};

/// The key that identifies the file. Its value is the version of the format.
const KEY: &str = "highwater_hand_in";
const VERSION: u64 = 1;
/// Far more than any course has.
const MAX_TASKS: usize = 500;

#[derive(Clone, Debug, PartialEq)]
pub struct HandIn {
    /// Empty if the file has no name.
    pub student: String,
    pub entries: Vec<HandInEntry>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct HandInEntry {
    /// The name of the chapter or lab. A saved session has none.
    pub task: String,
    pub seed: u64,
    /// True if the entry says that its task had the seed and the choices of the student's name.
    pub is_personal: bool,
    pub work: StudentWork,
}

#[derive(Clone, Debug, PartialEq)]
pub enum StudentWork {
    Attempt(Attempt),
    /// What the student has entered in the form of a Check. The crate `attack` reads it.
    Form(Value),
    Quiz(QuizAnswers),
    /// The scenario of a saved session.
    Session(Value),
}

/// A student's steps after the set-up of a task.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Attempt {
    /// As in a scenario file.
    pub steps: Vec<Value>,
    /// True if the student has removed or replaced the task's cluster.
    pub has_other_cluster: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct QuizAnswers {
    /// Each is a question, followed by the guess.
    pub answers: Vec<String>,
    /// That of the run which the student saw.
    pub digest: Option<String>,
    pub variant: Option<String>,
    /// The student's copy of the lab, in the homework of earlier releases.
    pub scenario: Option<Value>,
}

impl Attempt {
    /// Returns an entry of a hand-in's `tasks`. The seed is a string, because a JavaScript number cannot hold all seeds.
    pub fn to_json(&self, task: &str, seed: u64) -> Value {
        let mut entry = json!({ "task": task, "seed": seed.to_string(), "steps": self.steps });
        if self.has_other_cluster {
            entry["other_cluster"] = true.into();
        }
        entry
    }
}

impl HandIn {
    /// Returns `None` for a text that is not a student's work, and an error for one that is damaged.
    pub fn read(text: &str) -> Result<Option<HandIn>, String> {
        if is_hand_in(text) {
            let root = serde_json::from_str(text).map_err(|error| format!("the file is damaged: {error}"))?;
            return HandIn::of_json(&root).map(Some);
        }

        let Ok(root) = scenario::tree::parse(text).map(|tree| tree.to_json()) else { return Ok(None) };
        if let Some(seed) =
            root["from"].as_str().and_then(session_seed).filter(|_| header(text, "answer: ").is_empty())
        {
            let work = StudentWork::Session(root);
            let entry = HandInEntry { task: String::new(), seed, is_personal: false, work };
            return Ok(Some(HandIn { student: String::new(), entries: vec![entry] }));
        }
        Ok(HandIn::of_homework(text, root))
    }

    fn of_json(root: &Value) -> Result<HandIn, String> {
        match root[KEY].as_u64() {
            Some(VERSION) => {}
            Some(version) => {
                return Err(format!(
                    "found version {version} of the format, expected {VERSION}; update Highwater"
                ));
            }
            None => return Err(damaged(KEY, "a version")),
        }
        let student = root["student"].as_str().ok_or_else(|| damaged("student", "a name"))?;
        let tasks = root["tasks"].as_array().filter(|tasks| tasks.len() <= MAX_TASKS);
        let tasks = tasks.ok_or_else(|| damaged("tasks", &format!("a list of at most {MAX_TASKS} tasks")))?;

        let mut entries: Vec<HandInEntry> = Vec::new();
        for task in tasks {
            let entry = entry(task)?;
            if entries.iter().any(|earlier| earlier.task == entry.task) {
                return Err(format!("the file has the task {} twice", entry.task));
            }
            entries.push(entry);
        }
        Ok(HandIn { student: student.trim().to_owned(), entries })
    }

    /// Reads a scenario whose first comments have the command line, the digest, the student and the guesses.
    fn of_homework(text: &str, scenario: Value) -> Option<HandIn> {
        let command = header(text, "highwater run ").pop()?;
        let (task, options) = command.split_once("-homework.json --seed ")?;
        let seed = options.split(' ').next()?.parse().ok()?;
        let answers = Some(header(text, "answer: ")).filter(|answers| !answers.is_empty())?;

        let digest = header(text, "digest ").pop();
        let work =
            StudentWork::Quiz(QuizAnswers { answers, digest, variant: None, scenario: Some(scenario) });
        let student = header(text, "student: ").pop().unwrap_or_default();
        let entry = HandInEntry { task: task.to_owned(), seed, is_personal: false, work };
        Some(HandIn { student, entries: vec![entry] })
    }
}

/// Returns true if a text is meant to be a hand-in, even if it is damaged.
pub fn is_hand_in(text: &str) -> bool {
    text.trim_start().starts_with('{') && text.contains(&format!("\"{KEY}\""))
}

/// Returns the seed in the `from` of a saved session.
pub fn session_seed(from: &str) -> Option<u64> {
    from.strip_prefix("highwater shell --seed ")?.parse().ok()
}

fn entry(json: &Value) -> Result<HandInEntry, String> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let task =
        text(&json["task"]).filter(|name| !name.is_empty()).ok_or_else(|| damaged("task", "a name"))?;
    let seed = json["seed"].as_str().map_or(json["seed"].as_u64(), |seed| seed.parse().ok());
    let seed = seed.ok_or_else(|| damaged("seed", "a whole number"))?;

    let work = match (json["steps"].as_array(), json["answers"].as_array()) {
        (Some(steps), _) => StudentWork::Attempt(Attempt {
            steps: steps.clone(),
            has_other_cluster: json["other_cluster"] == true,
        }),
        (None, Some(answers)) => StudentWork::Quiz(QuizAnswers {
            answers: answers
                .iter()
                .map(text)
                .collect::<Option<_>>()
                .ok_or_else(|| damaged("answers", "strings"))?,
            digest: text(&json["digest"]),
            variant: text(&json["variant"]),
            scenario: None,
        }),
        (None, None) if json["form"].is_object() => StudentWork::Form(json["form"].clone()),
        (None, None) => return Err(damaged("steps", "a list")),
    };
    Ok(HandInEntry { task, seed, is_personal: json["personal"] == true, work })
}

fn damaged(key: &str, expected: &str) -> String {
    format!("the file is damaged: expected {expected} in \"{key}\"")
}

/// Returns what follows `prefix` in the comments with which a text begins.
fn header(text: &str, prefix: &str) -> Vec<String> {
    let comments = text.lines().map_while(|line| line.strip_prefix("//"));
    comments.filter_map(|line| Some(line.trim_start().strip_prefix(prefix)?.trim().to_owned())).collect()
}
