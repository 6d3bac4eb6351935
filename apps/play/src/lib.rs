//! Runs scenarios and sessions of free play for the page. `page/wasm` calls it in the browser, and `highwater ui`
//! behind HTTP.
//!
//! A request is a [`Call`] with a JSON body, and its response is JSON. Any call may respond with `{"refused": …}` or
//! `{"crash": …}`. `page/src/runner/runner.ts` is the other side.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod catalog;
mod codec;
mod error;
mod feed;
mod form;
mod input;
mod run;
mod session;
mod tab;
mod work;

use std::panic::{AssertUnwindSafe, catch_unwind};

use scenario::ScenarioFile;
use serde::de::DeserializeOwned;

use catalog::Catalog;
use error::RequestError;
pub use error::crash_response;
use form::Forms;
use session::Sessions;
use work::Work;

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// Lists the scenarios that the page offers: `[{folder, name, text}]`.
    Scenarios,
    /// Runs a scenario, and responds with its film.
    Run,
    /// Starts, continues or reads a session of free play.
    Play,
    /// Responds with the text and the seed of a chapter's Check for one student.
    Task,
    /// Attacks the answer in the form of a Check.
    Attack,
    /// Ends the run or the command that is in progress for `{"page": …}`.
    Stop,
    /// Responds with `{}`, which shows that the simulator can be reached.
    Ping,
}

impl Call {
    pub const ALL: [Call; 7] =
        [Call::Scenarios, Call::Run, Call::Play, Call::Task, Call::Attack, Call::Stop, Call::Ping];

    pub fn name(self) -> &'static str {
        match self {
            Call::Scenarios => "scenarios",
            Call::Run => "run",
            Call::Play => "play",
            Call::Task => "task",
            Call::Attack => "attack",
            Call::Stop => "stop",
            Call::Ping => "ping",
        }
    }
}

/// Where the simulator runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Native,
    /// WebAssembly, which lacks two compression codecs.
    Browser,
}

/// Responds to the requests of any number of pages, also from several threads at once.
pub struct Simulator {
    /// The name and version of the program, for films.
    program: String,
    platform: Platform,
    catalog: Catalog,
    sessions: Sessions,
    forms: Forms,
    work: Work,
}

impl Simulator {
    /// Creates a simulator that offers `files`, besides the built-in ones.
    pub fn new(program: String, platform: Platform, files: Vec<ScenarioFile>) -> Simulator {
        Simulator {
            program,
            platform,
            catalog: Catalog::new(files),
            sessions: Sessions::default(),
            forms: Forms::default(),
            work: Work::default(),
        }
    }

    /// Returns the response to a request. It does not panic.
    pub fn respond(&self, call: Call, body: &[u8]) -> String {
        // A session is taken out of the table while it is used, so a panic leaves nothing half changed.
        let result = catch_unwind(AssertUnwindSafe(|| match call {
            Call::Scenarios => Ok(self.catalog.to_json()),
            Call::Run => self.run(&parse(body)?),
            Call::Play => self.play(parse(body)?),
            Call::Task => self.own_task(&parse(body)?),
            Call::Attack => self.attack(&parse(body)?),
            Call::Stop => Ok(self.work.stop(&parse(body)?)),
            Call::Ping => Ok("{}".to_owned()),
        }));
        result
            .unwrap_or_else(|panic| Err(RequestError::of_panic(&*panic)))
            .unwrap_or_else(|error| error.to_json())
    }
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, RequestError> {
    serde_json::from_slice(body)
        .map_err(|error| RequestError::plain(format!("the request is invalid: {error}")))
}
