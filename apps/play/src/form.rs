//! Serves the Checks whose answer is a form. `page/src/attack/protocol.ts` is the other side.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use attack::{
    AttackError, Attacker, Design, DesignAnswer, DesignResult, InvariantSweep, Mark, Playback, Poll,
    TerminalRecipe, run_seed,
};
use scenario::chapter::{FormTask, Requirement};
use search::plans::ShouldStop;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Simulator;
use crate::error::RequestError;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FormRequest {
    /// The name and the text of the chapter.
    name: String,
    text: String,
    /// The name under which the request can be stopped.
    #[serde(default)]
    page: String,
    wants: Wanted,
}

/// Each response has `{"ready": …}` or `{"pending": …}` on its first line. A pending request is sent again. If `ready` has
/// `stops`, their film is on the second line.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Wanted {
    /// The numbers of the task, and the picture of a scenario that is given.
    Task,
    /// A design at work, without faults. `part` is the index of its requirement.
    Picture {
        part: usize,
        design: Design,
    },
    Attack {
        part: usize,
        answer: DesignAnswer,
    },
    Seed(u64),
    /// A sweep with this invariant.
    Sweep(String),
    /// The mark that `grade` would give to this answer.
    Mark(Value),
}

#[derive(Default)]
pub struct Forms {
    attacker: Attacker,
    /// The text of the last chapter, and its task. An attack takes dozens of requests.
    last_task: Mutex<Option<(String, Arc<FormTask>)>>,
}

impl Simulator {
    pub(crate) fn attack(&self, request: &FormRequest) -> Result<String, RequestError> {
        let task = self.form_task(request)?;
        let is_stopped = Arc::new(AtomicBool::new(false));
        let flag = is_stopped.clone();
        let _listed = self.work.begin(&request.page, move || flag.store(true, Ordering::SeqCst));

        let should_stop = || is_stopped.load(Ordering::SeqCst);
        self.serve_form(&task, &request.wants, &should_stop).map_err(|error| match error {
            AttackError::Stopped => RequestError::Stopped,
            other => RequestError::plain(other.to_string()),
        })
    }

    fn form_task(&self, FormRequest { name, text, .. }: &FormRequest) -> Result<Arc<FormTask>, RequestError> {
        let mut last = self.forms.last_task.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, task)) = last.as_ref().filter(|(known, _)| known == text) {
            return Ok(task.clone());
        }

        let task = self.parse(name, text)?.chapter().form.clone();
        let task = task.ok_or_else(|| RequestError::plain(format!("{name} has no Check with a form")))?;
        for start in task.starts() {
            self.runnable(&self.parse(name, &start.document.to_string())?, None, &[], 0)?;
        }
        Ok(last.insert((text.clone(), Arc::new(task))).1.clone())
    }

    fn serve_form(
        &self,
        task: &FormTask,
        wants: &Wanted,
        should_stop: ShouldStop<'_>,
    ) -> Result<String, AttackError> {
        let program = &self.program;
        Ok(match (wants, task) {
            (Wanted::Mark(answer), _) => match self.forms.attacker.mark(task, answer, should_stop) {
                // The answer of another edition may not fit this one's form.
                Err(AttackError::Invalid(problem)) => {
                    json!(Poll::Ready(Mark { problems: vec![Some(problem)] })).to_string()
                }
                result => json!(result?).to_string(),
            },
            (Wanted::Task, FormTask::Design(requirements)) => ready(
                json!({ "requirements": Vec::from_iter(requirements.iter().map(requirement_json)) }),
                None,
            ),
            (Wanted::Task, FormTask::FindSeed(given) | FormTask::WriteInvariant { faulty: given, .. }) => {
                let (first, last) = given.seeds.clone().into_inner();
                let mut idle = given.start.document.clone();
                idle["steps"] = json!([{ "show": "Before the run." }]);
                ready(
                    json!({ "first_seed": first, "last_seed": last }),
                    Some(Playback::of(&idle, first, program)?),
                )
            }
            (Wanted::Picture { part, design }, FormTask::Design(requirements)) => {
                let requirement = requirement_at(requirements, *part)?;
                design.check(requirement)?;
                ready(json!({ "recipe": design.recipe(requirement) }), Some(design.play(program)?))
            }
            (Wanted::Attack { part, answer }, FormTask::Design(requirements)) => {
                match self.forms.attacker.attack(requirement_at(requirements, *part)?, answer, should_stop)? {
                    Poll::Ready(result) => self.attacked(&result)?,
                    pending => json!(pending).to_string(),
                }
            }
            (Wanted::Seed(seed), FormTask::FindSeed(given)) => {
                let result = json!({ "run": run_seed(given, *seed)?, "recipe": TerminalRecipe::of_seed(given, *seed) });
                ready(result, Some(Playback::of(&given.start.document, *seed, program)?))
            }
            (Wanted::Sweep(text), FormTask::WriteInvariant { faulty, repaired }) => {
                let sweep = InvariantSweep::of(faulty, repaired, text)?;
                let shown =
                    sweep.counter_example().map(|run| Playback::of(&sweep.document, run.seed, program));
                let recipe = TerminalRecipe::of_sweep(faulty, &sweep.document);
                ready(json!({ "sweep": sweep, "recipe": recipe }), shown.transpose()?)
            }
            _ => return Err(AttackError::Invalid("the request is for another kind of task".to_owned())),
        })
    }

    fn attacked(&self, result: &DesignResult) -> Result<String, AttackError> {
        let mut json = json!(result);
        json["solved"] = result.is_solved().into();
        Ok(match result {
            DesignResult::Fails { breach } => ready(json, Some(breach.play(&self.program)?)),
            _ => ready(json, None),
        })
    }
}

fn ready(mut result: Value, playback: Option<Playback>) -> String {
    let mut film = String::new();
    if let Some(playback) = playback {
        result["stops"] = json!(playback.stops);
        film = playback.film;
    }
    format!("{}\n{film}", json!(Poll::Ready(result)))
}

fn requirement_at(requirements: &[Requirement], part: usize) -> Result<&Requirement, AttackError> {
    let missing = || AttackError::Invalid(format!("the task has only {} requirements", requirements.len()));
    requirements.get(part).ok_or_else(missing)
}

fn requirement_json(Requirement { no_loss, no_outage, max_outage, max_brokers }: &Requirement) -> Value {
    json!({
        "no_loss": { "kinds": no_loss.kinds, "faults": no_loss.max_faults },
        "no_outage": { "kinds": no_outage.kinds, "faults": no_outage.max_faults },
        "max_outage_seconds": max_outage.as_secs_f64(),
        "max_brokers": max_brokers,
    })
}
