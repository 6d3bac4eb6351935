//! Prints how clients connect to a secured cluster. Passwords are only in the files that it names.

use std::path::PathBuf;

use serde_json::{Map, Value, json};
use server::Security;

fn shown(path: PathBuf) -> String {
    path.display().to_string()
}

/// Returns the settings of librdkafka's clients, without `sasl.password`.
fn librdkafka_settings(security: &Security) -> Vec<(&'static str, String)> {
    let user = security.users().next();
    let settings = [
        ("security.protocol", Some(security.protocol().name().to_owned())),
        ("sasl.mechanism", user.map(|_| Security::MECHANISM.name().to_owned())),
        ("sasl.username", user.map(str::to_owned)),
        ("ssl.ca.location", security.authority_file().map(shown)),
        ("ssl.certificate.location", security.client_key_file().map(shown)),
        ("ssl.key.location", security.client_key_file().map(shown)),
    ];
    settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

pub(super) fn text(security: &Security) -> String {
    let lines = |settings: Vec<(&str, String)>| -> String {
        settings.iter().map(|(name, value)| format!("  {name}={value}\n")).collect()
    };
    let mut text = format!(
        "Java clients and kafka-* commands: --command-config {}\n",
        shown(security.client_file(None))
    );
    text += &lines(security.shown_client_settings());
    text += "librdkafka and kcat:\n";
    text += &lines(librdkafka_settings(security));
    text.extend(security.users().take(1).map(|user| format!("  sasl.password=[the password of {user}]\n")));
    text.extend(
        security
            .users()
            .skip(1)
            .map(|user| format!("user {user}: {}\n", shown(security.client_file(Some(user))))),
    );
    text
}

pub(super) fn json(security: &Security) -> Value {
    let users =
        security.users().map(|user| (user.to_owned(), shown(security.client_file(Some(user))).into()));
    let librdkafka =
        librdkafka_settings(security).into_iter().map(|(name, value)| (name.to_owned(), value.into()));
    json!({
        "protocol": security.protocol().name(),
        "properties": shown(security.client_file(None)),
        "users": users.collect::<Map<String, Value>>(),
        "ca": security.authority_file().map(shown),
        "key": security.client_key_file().map(shown),
        "librdkafka": librdkafka.collect::<Map<String, Value>>(),
    })
}
