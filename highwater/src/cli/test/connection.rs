//! How the program of `highwater test` reaches the cluster: further addresses, and SASL.

use clap::Args;
use scenario::ADMIN_USER;
use scenario::format::broker_addresses;
use serde_json::{Map, Value, json};
use wire::security::Secret;

use super::args::TestArgs;
use super::part::{Draft, Part};
use crate::cli::up::passwords;

#[derive(Args, Debug)]
#[command(next_help_heading = "Connection")]
pub struct ConnectionArgs {
    /// A further address that leads to the brokers; may be repeated
    ///
    /// Usual ones need no option: kafka, broker, redpanda, kafka1, kafka-2, localhost and host.docker.internal, with
    /// ports such as 9092, 19092 and 29092.
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_address, conflicts_with = "live")]
    pub broker_address: Vec<String>,
    /// Require a login with PLAIN or SCRAM, and add this user; may be repeated. A NAME alone takes its
    /// password from a line NAME:PASSWORD of the variable HIGHWATER_PASSWORDS
    ///
    /// The program must use SASL_PLAINTEXT. Reports hide the password; the saved scenario of a failure keeps it.
    #[arg(long, value_name = "NAME[:PASSWORD]")]
    pub user: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct Connection {
    addresses: Vec<String>,
    users: Vec<(String, Secret)>,
}

impl Connection {
    pub fn new(args: &TestArgs) -> Result<Connection, String> {
        let mut users: Vec<(String, Secret)> = Vec::new();
        for text in &args.connection.user {
            let (name, password) = passwords::user(text)?;
            if users.iter().any(|(earlier, _)| *earlier == name) {
                return Err(format!("--user names {name} twice"));
            }
            users.push((name, password));
        }
        Ok(Connection { addresses: args.connection.broker_address.clone(), users })
    }
}

impl Part for Connection {
    fn edit(&self, draft: &mut Draft) {
        if !self.addresses.is_empty() {
            draft.program()["broker_addresses"] = json!(self.addresses);
        }
        if self.users.is_empty() {
            return;
        }
        let users: Map<String, Value> =
            self.users.iter().map(|(name, password)| (name.clone(), password.expose().into())).collect();
        draft.document["cluster"]["security"] =
            json!({ "mechanism": ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"], "users": users });
        for client in draft.document["clients"].as_object_mut().into_iter().flat_map(Map::values_mut) {
            for kind in ["producer", "transactional"] {
                if let Some(settings) = client.get_mut(kind) {
                    settings["user"] = ADMIN_USER.into();
                }
            }
        }
    }
}

fn parse_address(text: &str) -> Result<String, &'static str> {
    broker_addresses::parse(text).map(|_| text.to_owned())
}
