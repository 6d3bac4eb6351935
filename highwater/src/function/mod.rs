//! Runs your own async function as a client process of a scenario.
//!
//! The scenario declares a client of the kind `function`, and [`Scenario::function`](crate::Scenario::function) supplies
//! its code. Faults act on it as on any process, and its `delivery` is checked like that of a program.
//!
//! The [crate's documentation](crate) begins with an example.
//!
//! # The runtime
//!
//! Each process is a node of [madsim](https://docs.rs/madsim/0.2). Use `madsim::task`, `madsim::time` and `madsim::rand`
//! for tasks, timers and random numbers. madsim needs these lines in `.cargo/config.toml`; without them, a run with a
//! function returns an error:
//!
//! ```toml
//! [build]
//! rustflags = ["--cfg", "madsim"]
//! ```
//!
//! A seed repeats its run only if the function keeps no state outside its own tasks and its [`Context`]: a `static` or
//! a captured `Arc` is shared by all runs of a sweep. `docs/library.md` has the other rules.
//!
//! A function cannot listen on a port, or reach the brokers through madsim's `net`: use [`Context::connect`]. A
//! `select!` needs `biased;`, because it otherwise picks a branch at random, regardless of the seed.
//!
//! # How a function ends
//!
//! - It exits with code 0 if it returns `Ok`, with 1 if it returns `Err`, and with 101 if one of its tasks panics.
//! - A `kill` step drops all its tasks. Their destructors cannot send, print or store anything.
//! - A `stop` step asks it to return: see [`Context::is_stopping`].
//! - If it loops forever over an `.await` that never waits, the run fails.
//! - If it blocks its thread for 10 real seconds, `run` returns an error. The blocked thread cannot be ended.
//!
//! When the client restarts, the function is called again.

mod consumer;
mod context;
mod driver;
mod error;
mod producer;
mod record;
mod stream;

use std::fmt::Display;
use std::sync::Arc;

use world::program::function::{Driver, Function, Main};

pub use consumer::{Consumer, GroupMetadata};
pub use context::Context;
pub use error::KafkaError;
pub use producer::{Delivery, Producer};
pub use record::{ConsumerRecord, Offsets, Record, RecordMetadata, TopicPartition};
pub use stream::Stream;

/// Converts a user's function to the form that the simulator starts.
pub(crate) fn wrap<F, R, E>(main: F) -> Function
where
    F: Fn(Context) -> R + Send + Sync + 'static,
    R: Future<Output = Result<(), E>> + 'static,
    E: Display,
{
    let main = Arc::new(main);
    Function(Arc::new(move |process| {
        let io = driver::SharedIo::new(process.clone());
        let (context, main) = (Context::new(process, io.clone()), main.clone());
        let driver: Driver = Box::new(move |inputs| io.lock().handle(inputs));
        // The alternate form makes `anyhow` print the causes too.
        let first_task: Main = Box::new(move || {
            Box::pin(async move { main(context).await.map_err(|error| format!("{error:#}")) })
        });
        (driver, first_task)
    }))
}
