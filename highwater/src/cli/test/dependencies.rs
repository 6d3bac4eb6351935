//! The dependencies of the program in `highwater test`.

use super::args::TestArgs;
use super::part::Part;

#[derive(clap::Args, Debug)]
pub struct DependencyArgs {}

#[derive(Clone, Debug)]
pub struct Dependencies;

impl Dependencies {
    pub fn new(_args: &TestArgs, _name: &str) -> Result<Dependencies, String> {
        Ok(Dependencies)
    }
}

impl Part for Dependencies {}
