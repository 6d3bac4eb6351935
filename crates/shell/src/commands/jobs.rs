//! Job control: `jobs`, `kill` and ^C.

use super::call::{Call, Outcome, fail};
use super::servers::{self, stop_node};
use super::tool::end_tool;
use crate::cluster::step::SessionStep;
use crate::host::task::Body;
use crate::host::{Host, Job};
use crate::lang::state::{Io, TaskId};

/// `jobs`
pub fn list(call: Call<'_>) -> Outcome {
    let line = |job: &Job| format!("[{}]  Running  {}\n", job.number, job.text);
    let text: String = call.host.jobs.iter().map(line).collect();
    call.print(&text)
}

/// `kill [-9] %JOB` for jobs, and `kill [-9] PID` for the servers that `jps` lists.
pub fn kill(host: &mut Host, io: &Io, words: &[String]) -> Outcome {
    let sigkill = words.iter().any(|word| word == "-9" || word == "-KILL" || word == "-SIGKILL");
    let Some(target) = words[1..].iter().find(|word| !word.starts_with('-')) else {
        return fail(host, io, "kill: usage: kill [-9] %JOB or PID; `jobs` and `jps` list them");
    };
    let number = target.trim_start_matches('%').parse::<u32>().ok();
    let job = host.jobs.iter().find(|job| match target.starts_with('%') {
        true => Some(job.number) == number,
        false => Some(job.task) == number,
    });
    if let Some(task) = job.map(|job| job.task) {
        interrupt(host, task);
        return Outcome::Ended(0);
    }
    let servers = servers::servers(host);
    let is_job = target.starts_with('%');
    let server = servers.iter().find(|(pid, _)| Some(*pid) == number && !is_job);
    // A PID in a lab sheet comes from the author's machine. Use the server that `ps … | grep …` has just
    // printed instead.
    let was_shown = |pid: u32| host.recent_output.split_whitespace().any(|word| word.parse() == Ok(pid));
    let mut candidates = servers.iter().filter(|(pid, _)| number.is_some() && !is_job && was_shown(*pid));
    let server = server.or_else(|| candidates.next().filter(|_| candidates.next().is_none()));
    if let Some((pid, node)) = server.filter(|(pid, _)| Some(*pid) != number) {
        let text = format!("  = note: PID {target} comes from the lab sheet; using {pid} ({node}) instead\n");
        host.write(&io.err, &text);
    }
    match server {
        Some((_, node)) if sigkill => {
            let killed = host.play_step(SessionStep::Kill(node.clone()));
            killed.map_or_else(|reason| fail(host, io, &reason), |()| Outcome::Ended(0))
        }
        Some((_, node)) => {
            stop_node(host, node);
            Outcome::Ended(0)
        }
        None => fail(
            host,
            io,
            &format!(
                "bash: kill: {target}: no such job\n  = help: `jobs` and `jps` list the running processes"
            ),
        ),
    }
}

/// Ends all tasks of a job, as ^C does. Kafka tools and servers shut down gracefully.
pub fn interrupt(host: &mut Host, job: TaskId) {
    let ids: Vec<TaskId> = host.tasks.iter().filter(|(_, task)| task.job == job).map(|(id, _)| *id).collect();
    for id in ids {
        let Some(task) = host.tasks.remove(&id) else { continue };
        match &task.body {
            Body::Timeout(other, _) => interrupt(host, *other),
            Body::Tool(tool) => end_tool(host, tool, &task.io),
            Body::Server(node) => stop_node(host, node),
            _ => {}
        }
    }
    host.jobs.retain(|known| known.task != job);
    for tab in &mut host.tabs {
        tab.foreground = tab.foreground.filter(|foreground| *foreground != job);
    }
}
