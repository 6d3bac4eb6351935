//! Sessions of free play. They stay alive between requests, so that a click costs only what it does.
//!
//! The page keeps the list of its inputs. A session is a function of its start and these inputs, so the page can
//! rebuild one that is gone: after a restart of the server, after a command was stopped, or if a response was lost.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use scenario::Pattern;
use scenario::chapter::Tab;
use scenario::secrets::Secrets;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use shell::{Entered, Shell};
use story::News;
use story::spans::Micros;

use crate::error::RequestError;
use crate::feed::{Feed, Turns};
use crate::input::{Applied, Input, Outcome};
use crate::tab::SessionTask;
use crate::{Platform, Simulator, catalog, run};

/// The name and the title of a session's scenario.
const NAME: &str = "free-play";
const TITLE: &str = "Free play";
/// Maximum number of sessions. The one that was used least recently makes room.
const MAX_SESSIONS: usize = 8;
/// Maximum length of the output in one response, in bytes. Its end is kept.
const MAX_OUTPUT_BYTES: usize = 200_000;
/// The width of the terminal in the side pane of the detailed view.
const PANE_COLUMNS: usize = 76;
/// The width of the terminal in a chapter's Type and Check, which has only a few lines for a table.
const TAB_COLUMNS: usize = 120;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlayRequest {
    /// A name that the page has chosen for the session.
    session: String,
    /// The name under which the request can be stopped.
    #[serde(default)]
    page: String,
    /// Creates the session.
    start: Option<Start>,
    /// The number of inputs that the session has had. If it has had others, the response is `{"gone": true}`.
    #[serde(default)]
    after: usize,
    #[serde(default)]
    inputs: Vec<Input>,
    /// The prompts of the tab Type that the last input may answer.
    #[serde(default)]
    prompts: Vec<Prompt>,
    #[serde(default)]
    wants: Wanted,
}

/// The keys `type` and `prints` of a chapter's prompt.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Prompt {
    #[serde(rename = "type")]
    command: String,
    prints: Vec<String>,
}

impl Prompt {
    fn is_answered_by(&self, entered: &Entered) -> bool {
        // No output matches a pattern that is invalid. A chapter with one is refused when it is loaded.
        let prints: Result<Vec<Pattern>, _> = self.prints.iter().map(|text| text.parse()).collect();
        prints.is_ok_and(|prints| entered.answers(&self.command, &prints))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Start {
    seed: Value,
    /// A scenario, after whose steps the session begins. Without one, it begins with an idle cluster.
    text: Option<String>,
    /// Starts this tab of the chapter in `text`, in place of its steps.
    tab: Option<Tab>,
    /// The name of that chapter, under which `grade` finds its task.
    name: Option<String>,
}

/// What the response holds.
#[derive(Default, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Wanted {
    /// A [`Screen`] on the first line, and the film on the second, if there is a cluster.
    #[default]
    Film,
    /// `{}`
    Nothing,
    /// `{text, redacted, digest}`: the session as a scenario file, and without its passwords if it has any.
    Scenario,
    /// `{completions}` for the last word of this line.
    Completions(String),
    /// The ticks of a session that has started with the tab Check.
    Mark,
    /// `{solved}` for these steps of a stored attempt, in place of the session's own.
    MarkSteps(Vec<Value>),
}

/// What the terminal shows after the inputs of a request, and what they have caused.
#[derive(Default, Serialize)]
struct Screen {
    output: String,
    prompt: String,
    /// The files that `save` has written: name and contents.
    files: Vec<(String, String)>,
    /// The file that `edit` has opened: path and contents.
    edit: Option<(String, String)>,
    /// The speed that `pace` has set.
    pace: Option<f64>,
    /// That of the last input.
    outcome: Outcome,
    /// Why the last input has not worked, if it was a click or a form.
    error: Option<String>,
    /// The indexes of the prompts that the last input answers.
    answered: Vec<usize>,
    /// What has happened in the present turn, and what waits now.
    news: News,
}

struct Session {
    name: String,
    seed: u64,
    shell: Shell,
    task: Option<SessionTask>,
    feed: Feed,
    inputs: usize,
    columns: usize,
}

/// The sessions that are not in use, the most recently used one last.
#[derive(Default)]
pub struct Sessions(Mutex<Vec<Session>>);

impl Sessions {
    fn take(&self, name: &str) -> Option<Session> {
        let mut sessions = self.lock();
        let index = sessions.iter().position(|session| session.name == name)?;
        Some(sessions.remove(index))
    }

    fn put(&self, session: Session) {
        let mut sessions = self.lock();
        sessions.retain(|other| other.name != session.name);
        if sessions.len() == MAX_SESSIONS {
            sessions.remove(0);
        }
        sessions.push(session);
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Session>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Simulator {
    pub(crate) fn play(&self, request: PlayRequest) -> Result<String, RequestError> {
        let session = match &request.start {
            Some(start) => Some(self.start(request.session, start)?),
            None => self.sessions.take(&request.session),
        };
        let Some(mut session) = session.filter(|session| session.inputs == request.after) else {
            return Ok(json!({ "gone": true }).to_string());
        };
        // A session that was rebuilt first learns what the page has shown already.
        let wants_film = matches!(request.wants, Wanted::Film);
        if wants_film && !request.inputs.is_empty() && session.feed.is_behind() {
            session.film(&self.program, Turns::default());
        }

        // The shell clears its own flag when it has handled it.
        let (is_stopped, interrupt) = (Arc::new(AtomicBool::new(false)), session.shell.interrupt_flag());
        let flags = [is_stopped.clone(), interrupt];
        let listed = self
            .work
            .begin(&request.page, move || flags.iter().for_each(|flag| flag.store(true, Ordering::SeqCst)));
        let (screen, turns) = session.apply(&request.inputs, &request.prompts);
        drop(listed);
        // Where a command was interrupted depends on real time, so its session cannot be repeated, and is dropped.
        if is_stopped.load(Ordering::SeqCst) {
            return Err(RequestError::Stopped);
        }
        if !wants_film && !request.inputs.is_empty() {
            session.feed.fall_behind();
        }

        let no_task = || RequestError::plain("this session has no task to mark".to_owned());
        let response = match &request.wants {
            Wanted::Film => {
                let (film, news) = session.film(&self.program, turns);
                Ok(format!("{}\n{film}", json!(Screen { news, ..screen })))
            }
            Wanted::Nothing => Ok("{}".to_owned()),
            Wanted::Scenario => self.scenario_of(&session),
            Wanted::Mark => session.task.as_mut().map(|task| task.mark(&session.shell)).ok_or_else(no_task),
            Wanted::MarkSteps(steps) => {
                session.task.as_mut().map(|task| task.mark_steps(steps)).ok_or_else(no_task)
            }
            Wanted::Completions(line) => {
                Ok(json!({ "completions": session.shell.completions(line) }).to_string())
            }
        };
        self.sessions.put(session);
        response
    }

    fn start(&self, name: String, start: &Start) -> Result<Session, RequestError> {
        let seed = run::seed(&start.seed)?;
        let (shell, task) = match (start.tab, start.text.as_deref()) {
            (Some(tab), Some(text)) => {
                self.start_tab(start.name.as_deref().unwrap_or(NAME), text, tab, seed)?
            }
            (Some(_), None) => {
                return Err(RequestError::plain("a tab needs the text of its chapter".to_owned()));
            }
            (None, text) => (self.start_free_play(text, seed)?, None),
        };
        let columns = if start.tab.is_some() { TAB_COLUMNS } else { PANE_COLUMNS };
        let shell = shell.with_tasks(catalog::find_task);
        Ok(Session { name, seed, shell, task, feed: Feed::default(), inputs: 0, columns })
    }

    fn start_free_play(&self, text: Option<&str>, seed: u64) -> Result<Shell, RequestError> {
        let document = text.map(|text| {
            let file = self.parse(NAME, text)?;
            self.runnable(&file, None, &[], seed)?;
            file.document(None, &[]).map_err(|error| RequestError::of_load(error, text))
        });
        Shell::filmed(document.transpose()?, seed).map_err(RequestError::plain)
    }

    fn scenario_of(&self, session: &Session) -> Result<String, RequestError> {
        let (text, digest) = session.shell.scenario(TITLE).map_err(RequestError::plain)?;
        if self.platform == Platform::Browser {
            // A command may have used a codec with which the digest is not that of `highwater run`.
            self.runnable(&self.parse(NAME, &text)?, None, &[], session.seed)?;
        }
        let redacted = Some(Secrets::of(&[&text]).hide(&text)).filter(|redacted| *redacted != text);
        Ok(json!({ "text": text, "redacted": redacted, "digest": digest }).to_string())
    }
}

impl Session {
    /// Returns the film, which is empty without a cluster, and the news of the present turn.
    fn film(&mut self, program: &str, turns: Turns) -> (String, News) {
        let (film, story) = self.shell.film(program, NAME, TITLE).unzip();
        (film.unwrap_or_default(), self.feed.news(story.as_ref(), turns))
    }

    /// Returns a screen that has no news yet.
    fn apply(&mut self, inputs: &[Input], prompts: &[Prompt]) -> (Screen, Turns) {
        let mut screen = Screen::default();
        let mut turns = Turns::default();
        for input in inputs {
            let Applied { reply, outcome, error, entered, rewound_to } = input.apply(&mut self.shell);
            self.inputs += 1;

            if outcome != Outcome::Refused && !matches!(input, Input::Pass { .. }) {
                turns.has_new = true;
                turns.target = input.target().cloned();
            }
            let rewound_to = rewound_to.map(|seconds| (seconds * 1e6).ceil() as Micros);
            turns.rewound_to = turns.rewound_to.into_iter().chain(rewound_to).min();

            let is_answered =
                |index: &usize| entered.as_ref().is_some_and(|it| prompts[*index].is_answered_by(it));
            screen.answered = (0..prompts.len()).filter(is_answered).collect();
            screen.outcome = outcome;
            screen.error = error.as_deref().map(|error| account::plain::sanitize(error).to_string());
            screen.output.push_str(&reply.text);
            keep_end(&mut screen.output);
            if reply.exited {
                self.shell.reopen();
                screen.output.push_str("  = note: the shell of the page stays open\n");
            }
            screen.files.extend(reply.files);
            screen.edit = reply.edit;
        }
        let lines: Vec<&str> = screen.output.split('\n').collect();
        let fitted = reports::tool_tables::fit(&lines, self.columns).join("\n");
        // Records are printed as they are, with any control characters. Only tabs and line ends mean something here.
        let output = fitted.split('\t').map(account::plain::sanitize).collect::<Vec<_>>().join("\t");
        (Screen { output, prompt: self.shell.prompt(), pace: self.shell.pace(), ..screen }, turns)
    }
}

fn keep_end(output: &mut String) {
    if output.len() > MAX_OUTPUT_BYTES {
        let start = output.ceil_char_boundary(output.len() - MAX_OUTPUT_BYTES);
        output.replace_range(..start, "  = note: too much output; only its end is shown\n…");
    }
}
