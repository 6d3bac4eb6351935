//! Stores the SCRAM credentials of users that are given to a cluster that exists already.

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::admin::{AdminResult, ScramChange};
use wire::sans_io::Endpoint;
use wire::security::Secret;
use wire::security::scram::{Hash, MIN_ITERATIONS};

use super::SessionError;
use super::engine::{Engine, POLL_INTERVAL};
use crate::admin::AdminSession;

/// The time that the nodes get to learn of the credentials.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Sets the passwords of users, and waits until all nodes know them.
pub(super) fn store(engine: &Engine, users: &[(String, Secret)]) -> Result<(), SessionError> {
    let cluster = &engine.cluster;
    let brokers = engine.nodes().filter(|(node, _)| node.broker);
    let admin = AdminSession {
        network: Arc::new(cluster.network().without(&[])),
        clock: engine.clock,
        bootstrap: brokers.map(|(_, port)| Endpoint::new("localhost", port)).collect(),
        settings: &[],
        security: cluster.security().own_client_settings(),
    };
    let mut failure = None;
    let result = admin.run(&mut |result, admin, now| match result {
        // One request cannot change a user twice.
        None => [Hash::Sha256, Hash::Sha512].into_iter().for_each(|hash| {
            admin.alter_scram_credentials(now, users.iter().map(|user| change(hash, user)).collect());
        }),
        Some(AdminResult::Done(results)) => {
            failure = failure.take().or(results.into_values().find_map(Result::err))
        }
        Some(_) => {}
    });
    result.map_err(|error| SessionError::Users(error.to_string()))?;
    if let Some(error) = failure {
        return Err(SessionError::Users(error.to_string()));
    }
    let offsets = || cluster.inspect(TIMEOUT, |node| node.image().offset).into_iter().flatten();
    let (newest, started) = (offsets().max(), Instant::now());
    while offsets().min() < newest {
        if started.elapsed() > TIMEOUT {
            return Err(SessionError::Users("not all nodes have received them".to_owned()));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn change(hash: Hash, (user, password): &(String, Secret)) -> ScramChange {
    let salt = server::random_text().into_bytes();
    let salted_password = hash.salted_password(password.expose().as_bytes(), &salt, MIN_ITERATIONS as u32);
    ScramChange::Set {
        user: user.clone(),
        mechanism: hash.id(),
        iterations: MIN_ITERATIONS,
        salt,
        salted_password,
    }
}
