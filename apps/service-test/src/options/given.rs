//! The options of a test as the user gave them, before they are checked against each other.

use std::path::PathBuf;

use wire::security::Secret;

use super::http::{Request, Stub};
use super::schemas::WireFormat;
use crate::faults::ServiceFaultKind;
use crate::faults::point::Exclusion;

/// Each field is the flag of `highwater test` with the same name, whose help describes it.
#[derive(Clone, Debug, Default)]
pub struct GivenOptions {
    pub from: Vec<String>,
    pub to: Vec<String>,
    pub dead_letters: Vec<String>,
    pub topic: Vec<String>,
    pub partitions: Option<u32>,
    pub same_state: bool,
    pub guarantee: Option<String>,
    pub ordered: bool,
    pub only: Option<String>,
    pub invalid: Option<String>,
    pub ignore_field: Vec<String>,
    pub instances: u32,
    pub rate: Option<f64>,
    pub warm_up: bool,
    pub env: Vec<(String, String)>,
    pub no_jvm_defaults: bool,
    pub liveness: Option<String>,
    pub faults: Vec<ServiceFaultKind>,
    pub also: Vec<ServiceFaultKind>,
    pub skip: Vec<ServiceFaultKind>,
    pub skip_at: Vec<Exclusion>,
    pub fail_on_crash: bool,
    pub fail_on_loss: bool,
    pub within: Option<f64>,
    pub cpu_limit: f64,
    pub live: bool,
    pub command: Vec<String>,

    pub value: Vec<String>,
    pub values: Vec<String>,
    pub key: Vec<String>,
    pub header: Vec<String>,
    pub key_format: Vec<String>,
    pub value_format: Vec<String>,
    pub id: Option<String>,
    pub result_id: Option<String>,
    pub first: Option<u64>,

    pub broker_address: Vec<String>,
    /// The names and passwords of `--user`.
    pub users: Vec<(String, Secret)>,

    pub value_schema: Vec<String>,
    pub key_schema: Vec<String>,
    pub wire_format: Option<WireFormat>,
    pub result_schema: Vec<String>,
    pub subject: Vec<String>,
    pub schema_path: Vec<PathBuf>,

    pub with: Vec<String>,
    pub sql: Vec<PathBuf>,
    pub results: Vec<String>,

    pub request: Option<Request>,
    pub response_id: Option<String>,
    pub stub: Vec<Stub>,
}
