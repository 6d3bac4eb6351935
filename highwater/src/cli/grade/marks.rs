//! Marks each task of a student's file. Whatever goes wrong becomes a note, and the other tasks and files go on.

use std::time::Duration;

use attack::{AttackError, Attacker};
use scenario::ScenarioFile;
use scenario::chapter::{FormTask, seed_of_student};
use serde_json::Value;
use shell::grade::hand_in::{HandIn, HandInEntry, QuizAnswers, StudentWork};
use shell::grade::quiz::{QuizQuestion, grade_quiz};
use shell::grade::{Grade, Marker, grade_handed_in};

use super::files::StudentFile;
use super::personal::OwnTask;
use super::tasks::TeacherTasks;
use super::timeout::with_timeout;

/// Real time for one task, which normally takes a few seconds at most.
const TASK_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Default)]
pub struct MarkedFile {
    pub student: String,
    pub file: String,
    /// One result for each task of the assignment, in its order. Empty if the file is damaged, or is no student's work.
    pub tasks: Vec<MarkedTask>,
    /// The rest of the student's work, which does not count.
    pub unassigned: Vec<MarkedTask>,
    /// Remarks on the whole file.
    pub notes: Vec<String>,
}

#[derive(Clone)]
pub struct MarkedTask {
    pub name: String,
    pub score: TaskScore,
    pub notes: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TaskScore {
    Solved,
    NotSolved,
    Quiz { right: usize, of: usize },
    NotMarked,
    NotHandedIn,
}

impl TaskScore {
    fn is_solved(self) -> bool {
        match self {
            TaskScore::Quiz { right, of } => right == of && of > 0,
            score => score == TaskScore::Solved,
        }
    }

    /// Of two results for one task, the one with the higher rank counts.
    fn rank(self) -> u8 {
        match self {
            TaskScore::NotHandedIn => 0,
            TaskScore::NotMarked => 1,
            TaskScore::NotSolved => 2,
            score if score.is_solved() => 4,
            _ => 3,
        }
    }
}

impl MarkedFile {
    pub fn solved(&self) -> usize {
        self.tasks.iter().filter(|task| task.score.is_solved()).count()
    }

    pub fn is_solved(&self) -> bool {
        !self.tasks.is_empty() && self.solved() == self.tasks.len()
    }
}

pub fn mark_file(file: &StudentFile, tasks: &TeacherTasks) -> MarkedFile {
    let mut marked = match &file.content {
        Err(problem) => MarkedFile { notes: vec![problem.clone()], ..MarkedFile::default() },
        Ok(None) => MarkedFile {
            notes: vec!["this is no submission and no saved session".to_owned()],
            ..MarkedFile::default()
        },
        Ok(Some(hand_in)) => mark_hand_in(hand_in, tasks),
    };
    marked.file.clone_from(&file.name);
    marked
}

fn mark_hand_in(hand_in: &HandIn, tasks: &TeacherTasks) -> MarkedFile {
    let mut marked = MarkedFile { student: hand_in.student.clone(), ..MarkedFile::default() };
    for task in &tasks.assignment {
        marked.tasks.push(MarkedTask {
            name: task.name.clone(),
            score: TaskScore::NotHandedIn,
            notes: Vec::new(),
        });
    }

    for entry in &hand_in.entries {
        let result = mark_entry(entry, &hand_in.student, tasks);
        let mut is_assigned = false;
        for (task, best) in tasks.assignment.iter().zip(&mut marked.tasks) {
            if !task.is_answered_by(&result.name, &entry.work) {
                continue;
            }
            is_assigned = true;
            if result.score.rank() > best.score.rank() {
                *best = MarkedTask { name: task.name.clone(), ..result.clone() };
                best.notes
                    .extend((task.name != result.name).then(|| format!("the Check of {}", result.name)));
            }
        }
        if !is_assigned {
            marked.unassigned.push(result);
        }
    }

    marked.unassigned.sort_by(|a, b| a.name.cmp(&b.name));
    marked.notes.extend(hand_in.entries.is_empty().then(|| "the file has no task".to_owned()));
    marked
}

/// Says in each file of a student that there is another. Which one counts is the teacher's choice.
pub fn note_duplicates(marked: &mut [MarkedFile], files: &[StudentFile]) {
    assert_eq!(marked.len(), files.len());
    let names: Vec<String> = marked.iter().map(|file| file.student.to_lowercase()).collect();
    for (index, file) in files.iter().enumerate().filter(|(_, file)| matches!(file.content, Ok(Some(_)))) {
        let mut namesakes = (0..files.len()).filter(|other| *other != index && names[*other] == names[index]);
        if let Some(copy) = namesakes.clone().find(|other| files[*other].content == file.content) {
            marked[index].notes.push(format!("the same content as {}", files[copy].name));
        } else if let Some(other) = namesakes.next().filter(|_| !names[index].is_empty()) {
            marked[index].notes.push(format!("the same name as in {}", files[other].name));
        }
    }
}

fn mark_entry(entry: &HandInEntry, student: &str, tasks: &TeacherTasks) -> MarkedTask {
    let file = match &entry.work {
        StudentWork::Session(session) => tasks.of_session(session),
        _ => tasks.by_name(&entry.task),
    };
    let name = file.as_ref().map_or(&entry.task, |file| &file.name).clone();

    let own = file.and_then(|file| OwnTask::of(file, entry, student, tasks));
    let result = own.and_then(|OwnTask { file, objection }| {
        if let Some(objection) = objection {
            return Ok((TaskScore::NotSolved, vec![objection]));
        }

        let entry = entry.clone();
        let student = student.to_owned();
        let attacker = tasks.attacker.clone();
        // The teacher's requirement decides how long a search takes, and no answer can make it longer.
        let timeout = if matches!(file.chapter().form, Some(FormTask::Design(_))) {
            Duration::MAX
        } else {
            TASK_TIMEOUT
        };
        with_timeout(timeout, move || score(&file, &entry, &student, &attacker))
    });
    let (score, notes) = result.unwrap_or_else(|problem| (TaskScore::NotMarked, vec![problem]));
    MarkedTask { name, score, notes }
}

/// Returns the score, and the notes on it.
fn score(
    file: &ScenarioFile,
    entry: &HandInEntry,
    student: &str,
    attacker: &Attacker,
) -> Result<(TaskScore, Vec<String>), String> {
    let grade: Grade = match &entry.work {
        StudentWork::Quiz(quiz) => return score_quiz(file, quiz, entry.seed, student),
        StudentWork::Form(answer) => return score_form(file, answer, attacker),
        StudentWork::Session(session) => grade_handed_in(file, session, entry.seed)?,
        StudentWork::Attempt(attempt) => {
            let task =
                file.chapter().task.as_ref().ok_or("this chapter has no Check that steps could solve")?;
            Marker::new(task, entry.seed)?.mark(attempt)
        }
    };
    Ok(score_goals(grade.problem().as_deref(), grade.reached(), grade.results.len()))
}

fn score_form(
    file: &ScenarioFile,
    answer: &Value,
    attacker: &Attacker,
) -> Result<(TaskScore, Vec<String>), String> {
    let task = file.chapter().form.as_ref().ok_or("this chapter has no Check with a form")?;
    match attacker.mark_to_end(task, answer) {
        Ok(mark) => Ok(score_goals(mark.problem(), mark.reached(), mark.problems.len())),
        Err(AttackError::Invalid(problem)) => Ok((TaskScore::NotSolved, vec![problem])),
        Err(error) => Err(error.to_string()),
    }
}

fn score_goals(problem: Option<&str>, reached: usize, goals: usize) -> (TaskScore, Vec<String>) {
    match problem {
        None => (TaskScore::Solved, Vec::new()),
        Some(problem) => (TaskScore::NotSolved, vec![format!("{reached} of {goals} reached; {problem}")]),
    }
}

fn score_quiz(
    lab: &ScenarioFile,
    quiz: &QuizAnswers,
    seed: u64,
    student: &str,
) -> Result<(TaskScore, Vec<String>), String> {
    let grade = grade_quiz(lab, quiz, seed)?;
    let mut notes = Vec::new();
    if !grade.is_same_lab {
        notes.push("the student's scenario differs from the lab, so its questions may differ too".to_owned());
    } else if !grade.is_same_run {
        notes.push(
            "the digest differs: the student's run had other settings, nodes or another version".to_owned(),
        );
    }
    if seed != seed_of_student(student) {
        notes.push(format!("seed {seed} is not derived from the student's name"));
    }

    for QuizQuestion { text, right, guess } in &grade.questions {
        match (guess, right) {
            (Some(guess), None) => notes.push(format!("{text} {guess} (free text, not marked)")),
            (Some(guess), Some(right)) if guess != right => {
                notes.push(format!("{text} {guess}, but it is {right}"))
            }
            _ => {}
        }
    }
    notes.extend(grade.unmatched.first().map(|line| format!("not a question of this run: {line}")));

    let closed = || grade.questions.iter().filter(|question| question.right.is_some());
    let right = closed().filter(|question| question.guess == question.right).count();
    Ok((TaskScore::Quiz { right, of: closed().count() }, notes))
}
