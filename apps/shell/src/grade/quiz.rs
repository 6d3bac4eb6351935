//! Marks the guesses of a quiz against a run of the teacher's lab.
//!
//! A guess is stored with the words of its question. `page/src/lesson/cards.ts` asks these questions, and
//! `page/test/quiz.test.ts` checks that both have the same ones.

use std::sync::Arc;

use scenario::ScenarioFile;
use serde_json::Value;
use sim::build;
use sim::runner::{PlannedStep, ScenarioRunner};
use story::Story;
use story::run::Run;
use story::spans::{self, Micros};
use world::Runtime;

use super::hand_in::QuizAnswers;
use super::marker::steps_of;

/// An expectation that is satisfied faster than this is no question.
const MIN_QUESTION_DURATION: Micros = 50_000;
const NO_ANSWER: &str = "no answer";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuizGrade {
    pub questions: Vec<QuizQuestion>,
    /// The answers that belong to none of the questions.
    pub unmatched: Vec<String>,
    /// False if the student's copy of the lab differs from the teacher's.
    pub is_same_lab: bool,
    /// False if the student's run had another digest.
    pub is_same_run: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuizQuestion {
    pub text: String,
    /// `None` for a question in free text, which the teacher has to read.
    pub right: Option<String>,
    pub guess: Option<String>,
}

/// The start and the end of a step.
#[derive(Clone, Copy)]
struct StepTimes {
    from: Micros,
    to: Micros,
}

pub fn grade_quiz(lab: &ScenarioFile, quiz: &QuizAnswers, seed: u64) -> Result<QuizGrade, String> {
    // Earlier homework does not name its variant, but has it in its copy of the lab.
    let mut variants = [None].into_iter().chain(lab.variants.iter().map(|name| Some(name.as_str())));
    let copied =
        quiz.scenario.as_ref().and_then(|copy| variants.find(|variant| is_copy(lab, *variant, copy)));
    let (mut questions, digest) = ask(lab, copied.unwrap_or(quiz.variant.as_deref()), seed)?;

    let mut unmatched: Vec<String> = quiz.answers.iter().map(|line| without_claim(line).to_owned()).collect();
    for question in &mut questions {
        let prefix = format!("{} ", question.text);
        if let Some(index) = unmatched.iter().position(|line| line.starts_with(&prefix)) {
            question.guess =
                Some(unmatched.remove(index).split_off(prefix.len())).filter(|guess| guess != NO_ANSWER);
        }
    }

    let is_same_lab = quiz.scenario.is_none() || copied.is_some();
    Ok(QuizGrade { questions, unmatched, is_same_lab, is_same_run: quiz.digest == Some(digest) })
}

/// A copy is either the whole file, or the file with one variant applied.
fn is_copy(lab: &ScenarioFile, variant: Option<&str>, copy: &Value) -> bool {
    let keys = ["cluster", "clusters", "network", "topics", "clients", "steps"];
    let is_as_written = |key: &&str| lab.field(key).map_or(Value::Null, |tree| tree.to_json()) == copy[*key];
    let is_applied = |document: Value| keys.iter().all(|key| document[*key] == copy[*key]);
    keys.iter().all(is_as_written) || lab.document(variant, &[]).is_ok_and(is_applied)
}

/// The oldest files say whether each guess was right.
fn without_claim(line: &str) -> &str {
    match line.strip_suffix(')').and_then(|line| line.rsplit_once(" (")) {
        Some((answer, claim)) if claim == "right" || claim.starts_with("it was ") => answer,
        _ => line,
    }
}

/// Runs the lab. Returns its questions and its digest.
fn ask(lab: &ScenarioFile, variant: Option<&str>, seed: u64) -> Result<(Vec<QuizQuestion>, String), String> {
    let document = lab.document(variant, &[]).map_err(|error| error.to_string())?;
    let scenario = lab.with_text(document.to_string()).and_then(|file| file.variant(None));
    let scenario =
        scenario.map_err(|error| error.to_string())?.drawn(seed).map_err(|error| error.to_string())?;
    let world = build::world(&scenario, seed).map_err(|error| error.to_string())?;
    let mut runner = ScenarioRunner::new(Arc::new(scenario), seed);
    runner.film_session();

    let outcome = world::run_in(Runtime::Plain, world, async move |stage| {
        let mut runner = runner;
        let mut ends: Vec<Micros> = vec![0];
        let mut stepped = runner.begin(stage).await.map(|()| true);
        while stepped == Ok(true) {
            stepped = runner.step(stage).await;
            if stepped == Ok(true) {
                ends.push(((stage.world().now().0 - runner.observer.origin.0) / 1_000) as Micros);
            }
        }

        let filmed = runner.film_so_far(stage.world());
        if stepped.is_ok() {
            // Only the digest is of interest.
            let _ = runner.finish(stage).await;
        }
        (runner.scenario, filmed, ends)
    });
    let (world, (scenario, filmed, ends)) = outcome.map_err(|crash| crash.to_string())?;
    let (film, report) = filmed.expect("the run is filmed");
    let run = Story::of(&film, &scenario, &report, &reports::json::document(&report)).run;

    let mut questions = Vec::new();
    for (planned, pair) in PlannedStep::expand(&scenario.steps).iter().zip(ends.windows(2)) {
        let outermost = &steps_of(&document)[planned.path[0]];
        let step = planned.path[1..].iter().fold(outermost, |step, index| &steps_of(&step["repeat"])[*index]);
        questions.extend(question(&run, step, StepTimes { from: pair[0], to: pair[1] }));
    }
    Ok((questions, world.digest().end))
}

fn question(run: &Run, step: &Value, StepTimes { from, to }: StepTimes) -> Option<QuizQuestion> {
    if let Some(text) = step["ask"].as_str() {
        return Some(QuizQuestion { text: one_line(text), right: None, guess: None });
    }
    let expect = step.get("expect").filter(|_| to - from >= MIN_QUESTION_DURATION)?;
    let when = step.get("for").map_or("next".to_owned(), |_| format!("in the next {}", duration(to - from)));
    let closed = |text: String, right: String| Some(QuizQuestion { text, right: Some(right), guess: None });

    let mut partitions = run.partitions.iter();
    if let Some(partition) =
        partitions.find(|it| expect["partition"] == it.name || expect["topic"] == it.topic_name)
    {
        let name = &partition.name;
        let state = &spans::at(&partition.history, to).value;
        if expect.get("leader").is_some() {
            let leader = state.leader.map_or("nobody".to_owned(), |id| run.node_name(&partition.cluster, id));
            return closed(format!("Who leads {name} {when}?"), leader);
        }
        expect.get("isr").or(expect.get("isr_size"))?;
        return closed(
            format!("How many replicas of {name} are in sync {when}?"),
            state.isr.len().to_string(),
        );
    }

    // With one consumer, there is nothing to guess.
    let group = run.groups.iter().find(|group| expect["group"] == group.name && group.members.len() > 1)?;
    closed(
        format!("How many members does {} have {when}?", group.name),
        expect["members"].as_u64()?.to_string(),
    )
}

/// Returns `80 ms`, `0.5 s` or `5 s`.
fn duration(time: Micros) -> String {
    match (time as f64 / 1e3).round() {
        millis if millis < 100.0 => format!("{millis} ms"),
        // JavaScript rounds an exact tie, such as 0.25, upwards, and Rust to the even digit.
        _ if time % 250_000 == 0 => format!("{} s", (time as f64 / 1e5).round() / 10.0),
        _ => format!("{:.1} s", time as f64 / 1e6).replace(".0 ", " "),
    }
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
