//! HTTP requests to and from the program in `highwater test`.

use super::args::TestArgs;
use super::part::Part;

#[derive(clap::Args, Debug)]
pub struct HttpArgs {}

#[derive(Clone, Debug)]
pub struct Http;

impl Http {
    pub fn new(_args: &TestArgs, _name: &str) -> Result<Http, String> {
        Ok(Http)
    }
}

impl Part for Http {}
