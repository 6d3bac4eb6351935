//! Schemas of the input in `highwater test`.

use super::args::TestArgs;
use super::part::Part;

#[derive(clap::Args, Debug)]
pub struct SchemaArgs {}

#[derive(Clone, Debug)]
pub struct Schemas;

impl Schemas {
    pub fn new(_args: &TestArgs, _name: &str) -> Result<Schemas, String> {
        Ok(Schemas)
    }
}

impl Part for Schemas {}
