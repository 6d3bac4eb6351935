//! Marks a session that was saved as a scenario, by the shell's `save` or by the page's "Save the run".

use scenario::ScenarioFile;
use scenario::chapter::Task;
use serde_json::{Value, json};

use super::exercise;
use super::hand_in::Attempt;
use super::marker::{Marker, steps_of, with_steps};
use super::result::{Forbidden, Grade};
use crate::cluster::lab::{Lab, Setup};

const CLUSTER_KEYS: [&str; 3] = ["cluster", "clusters", "topics"];

/// Marks a session against the task of a file. A file without a task is an exercise.
pub fn grade_saved(file: &ScenarioFile, session: &ScenarioFile, seed: u64) -> Result<Grade, String> {
    refuse_form(file)?;
    if let Some(task) = &file.chapter().task {
        return grade_task(task, &document(session)?, seed);
    }
    let scenario = |file: &ScenarioFile| file.variant(None).map_err(|error| error.to_string());
    exercise::grade(&scenario(file)?, &scenario(session)?, seed)
}

/// Like [`grade_saved`], for one of a class's files. Only its steps are used, also for an exercise.
pub fn grade_handed_in(file: &ScenarioFile, session: &Value, seed: u64) -> Result<Grade, String> {
    refuse_form(file)?;
    if let Some(task) = &file.chapter().task {
        return grade_task(task, session, seed);
    }

    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    let document = Setup::new(document(file)?, seed).document;
    if CLUSTER_KEYS.into_iter().chain(["clients"]).any(|key| document[key] != session[key]) {
        return exercise::refuse(&scenario, Forbidden::OtherCluster);
    }
    exercise::grade_within_limits(&scenario, &with_steps(&document, steps_of(session).to_vec())?, seed)
}

/// Without this, the expectations of the chapter's lesson would pass for its task.
fn refuse_form(file: &ScenarioFile) -> Result<(), String> {
    match file.chapter().form {
        Some(_) => Err(format!("the Check of {} is solved in its form, and not in a session", file.name)),
        None => Ok(()),
    }
}

/// Returns true if a session has the nodes and topics of a task's start.
pub fn has_same_cluster(start: &Value, session: &Value) -> bool {
    CLUSTER_KEYS.into_iter().all(|key| is_saved_form(&start[key], &session[key]))
}

/// Returns true if `saved` is what a session has kept of `own`. The teacher may have added keys since, or have listed
/// the brokers that were only counted. That gains the student nothing, because the steps run on the teacher's cluster.
fn is_saved_form(own: &Value, saved: &Value) -> bool {
    match (own, saved) {
        (Value::Object(own), Value::Object(saved)) => {
            saved.iter().all(|(key, saved)| own.get(key).is_some_and(|own| is_saved_form(own, saved)))
        }
        (Value::Object(nodes), Value::Number(count)) => {
            count.as_u64() == Some(nodes.len() as u64)
                && (1..=nodes.len()).all(|id| nodes.contains_key(&id.to_string()))
        }
        _ => own == saved,
    }
}

fn document(file: &ScenarioFile) -> Result<Value, String> {
    file.document(None, &[]).map_err(|error| error.to_string())
}

fn grade_task(task: &Task, session: &Value, seed: u64) -> Result<Grade, String> {
    let mut task = task.clone();
    add_producer_copies(&mut task.start.document, session);
    let start = &task.start.document;

    // Whatever differs from the teacher's set-up is the student's, and so is subject to the rules.
    let steps = steps_of(session);
    let setup = steps_of(start).iter().zip(steps).take_while(|(own, saved)| is_same_step(own, saved)).count();
    let attempt = Attempt {
        steps: Lab::without_observations(&steps[setup..]),
        has_other_cluster: !has_same_cluster(start, session)
            || !is_saved_form(&start["clients"], &session["clients"]),
    };
    Ok(Marker::new(&task, seed)?.mark(&attempt))
}

/// The page saves a stop as the wait that it takes, and makes intercepts optional.
fn is_same_step(own: &Value, saved: &Value) -> bool {
    is_saved_form(own, saved)
        || own.get("show").is_some() && *saved == json!({ "wait": "1us" })
        || own.get("intercept").is_some() && saved.get("intercept").is_some()
}

/// Pages of earlier releases changed `acks` by starting a copy of the producer, such as `shop-acks-1`. This adds the
/// copies that a session names, and makes them from the teacher's producer.
fn add_producer_copies(document: &mut Value, session: &Value) {
    for name in session["clients"].as_object().into_iter().flat_map(|clients| clients.keys()) {
        let Some((original, acks @ ("0" | "1" | "all"))) = name.rsplit_once("-acks-") else { continue };
        let mut producer = document["clients"][original]["producer"].clone();
        if !producer.is_object() || document["clients"].get(name).is_some() {
            continue;
        }

        producer["start"] = "later".into();
        producer["config"]["acks"] = acks.into();
        // Kafka refuses idempotence without acks=all.
        if let Some(config) = producer["config"].as_object_mut().filter(|_| acks != "all") {
            config.shift_remove("enable.idempotence");
        }
        document["clients"][name] = json!({ "producer": producer });
    }
}
