//! The contents of the input of `highwater test`.

use std::path::{Path, PathBuf};

use clap::Args;
use scenario::ValueFileError;
use serde_json::json;

use super::args::TestArgs;
use super::part::{Draft, Part};

const DEFAULT_VALUE: &str = r#"{"id":"{message}","key":"{key}","amount":{number}}"#;
/// Enough keys to reach all partitions, and few enough that batches in flight share one, so that reordering shows.
const KEYS: u32 = 12;

#[derive(Args, Debug)]
#[command(next_help_heading = "Input")]
pub struct InputArgs {
    /// The text of each input; {message} is its name, {number} its number and {key} its key
    /// [default: {"id":"{message}","key":"{key}","amount":{number}}]
    ///
    /// Each template needs {message}, which ties a result to its input.
    #[arg(long, value_name = "TEMPLATE", requires = "source")]
    pub value: Option<String>,
    /// A file with one template for the input on each line, used in turn
    #[arg(long, value_name = "FILE", requires = "source", conflicts_with = "value")]
    pub values: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Input {
    pub values: Vec<String>,
    file: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
pub enum InputError {
    #[error("--values {}: {error}\n  = help: name a text file with one input on each line", path.display())]
    Values { path: PathBuf, error: ValueFileError },
    #[error(
        "this input lacks {{message}}, so no result could be tied to it: {0}\n  = help: put {{message}} into a field \
         that the program copies to its result"
    )]
    NoMessage(String),
}

impl Input {
    pub fn new(args: &TestArgs, _name: &str) -> Result<Input, InputError> {
        let values = match &args.input.values {
            Some(path) => scenario::read_value_lines(path)
                .map_err(|error| InputError::Values { path: path.clone(), error })?,
            None => vec![args.input.value.clone().unwrap_or_else(|| DEFAULT_VALUE.to_owned())],
        };
        if let Some(value) = values.iter().find(|value| !args.same_state && !value.contains("{message}")) {
            return Err(InputError::NoMessage(value.chars().take(200).collect()));
        }
        Ok(Input { values, file: args.input.values.clone() })
    }
}

impl Part for Input {
    fn files(&self) -> Vec<&Path> {
        self.file.as_deref().into_iter().collect()
    }

    fn edit(&self, draft: &mut Draft) {
        for (_, producer) in draft.producers() {
            producer["keys"] = KEYS.into();
            producer["value"] = if let [one] = &self.values[..] { json!(one) } else { json!(self.values) };
        }
    }
}
