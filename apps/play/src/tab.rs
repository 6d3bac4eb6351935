//! Starts the tab Type or Check of a chapter, and answers with the ticks of a Check. `page/src/play/marks.ts` has their type.

use scenario::chapter::{Tab, seed_of_student};
use serde::Deserialize;
use serde_json::{Value, json};
use shell::Shell;
use shell::grade::{Attempt, GoalResult, Marker};

use crate::Simulator;
use crate::error::RequestError;

/// The task of a session.
pub struct SessionTask {
    name: String,
    seed: u64,
    marker: Marker,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TaskRequest {
    /// The name and the text of a chapter.
    name: String,
    text: String,
    /// Without a student, the Check has its first choices.
    student: Option<String>,
}

impl Simulator {
    /// Returns `{text, seed}`: the chapter without placeholders, and the seed of the student or null.
    pub(crate) fn own_task(&self, request: &TaskRequest) -> Result<String, RequestError> {
        let file = self.parse(&request.name, &request.text)?;
        let student = request.student.as_deref();
        let own = student.map_or_else(|| file.with_first_choices(), |name| file.for_student(name));
        let own = own.map_err(|error| RequestError::plain(error.to_string()))?;

        let seed = student.map(|name| seed_of_student(name).to_string());
        Ok(json!({ "text": own.text, "seed": seed }).to_string())
    }

    /// Returns a shell after the set-up of a tab, and the tab's task if it has one.
    pub(crate) fn start_tab(
        &self,
        name: &str,
        text: &str,
        tab: Tab,
        seed: u64,
    ) -> Result<(Shell, Option<SessionTask>), RequestError> {
        let file = self.parse(name, text)?;
        let start =
            file.start_of(tab).ok_or_else(|| RequestError::plain(format!("{name} has no tab {tab:?}")))?;
        self.runnable(&self.parse(name, &start.document.to_string())?, None, &[], seed)?;
        let shell = Shell::filmed(Some(start.document.clone()), seed).map_err(RequestError::plain)?;

        let Some(task) = file.chapter().task.as_ref().filter(|_| tab == Tab::Check) else {
            return Ok((shell, None));
        };
        let marker = Marker::new(task, seed).map_err(RequestError::plain)?;
        Ok((shell.with_chapter(file), Some(SessionTask { name: name.to_owned(), seed, marker })))
    }
}

impl SessionTask {
    /// Marks exactly what the student would hand in now, so the ticks cannot differ from the result of `grade`.
    pub fn mark(&mut self, shell: &Shell) -> String {
        let attempt = shell.attempt().expect("the shell has started with this task");
        let grade = self.marker.mark(&attempt);

        let goal = |goal: &GoalResult| {
            json!({
                "label": goal.text,
                "reached": goal.at.is_some(),
                "out_of_reach": goal.is_out_of_reach,
                "found": goal.found,
            })
        };
        let goals: Value = grade.results.iter().map(goal).collect();
        let marks = json!({
            "solved": grade.is_solved(),
            "dead_end": grade.is_dead_end(),
            "goals": goals,
            "invariants": grade.invariants,
            "forbidden": grade.forbidden,
            "faults": grade.faults,
            "failed": grade.failed,
            "attempt": attempt.to_json(&self.name, self.seed),
        });
        marks.to_string()
    }

    /// Marks a solution that was found in another edition of the chapter, as `grade` would.
    pub fn mark_steps(&mut self, steps: &[Value]) -> String {
        let attempt = Attempt { steps: steps.to_vec(), has_other_cluster: false };
        json!({ "solved": self.marker.mark(&attempt).is_solved() }).to_string()
    }
}
