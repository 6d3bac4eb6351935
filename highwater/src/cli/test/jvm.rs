//! Defaults for a JVM in `highwater test`.

use super::args::TestArgs;
use super::part::Part;

#[derive(Clone, Debug)]
pub struct Jvm;

impl Jvm {
    pub fn new(_args: &TestArgs, _name: &str) -> Result<Jvm, String> {
        Ok(Jvm)
    }
}

impl Part for Jvm {}
