//! Values of options. The command line writes them with hyphens and scenario files with underscores; both are accepted.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};

/// A parser of words with hyphens that also accepts them with underscores.
#[derive(Clone)]
struct Hyphenated<P>(P);

impl<P: TypedValueParser> TypedValueParser for Hyphenated<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        let hyphenated = value.to_string_lossy().replace('_', "-");
        // An error quotes the value as it was typed.
        self.0.parse_ref(command, arg, hyphenated.as_ref()).or_else(|_| self.0.parse_ref(command, arg, value))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

pub fn listed(values: impl IntoIterator<Item = PossibleValue>) -> impl TypedValueParser<Value = String> {
    Hyphenated(PossibleValuesParser::new(values))
}

/// Parses `--guarantee` into the name that scenarios and the control API use.
pub fn guarantee() -> impl TypedValueParser<Value = String> {
    let names = PossibleValuesParser::new(["at-most-once", "at-least-once", "exactly-once"]);
    Hyphenated(names).map(|name| name.replace('-', "_"))
}
