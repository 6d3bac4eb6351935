//! Services whose image is not known as Kafka's. Most are clients or unrelated, but some are servers or change topics.

use super::service::Service;
use crate::properties;
use crate::script::ReadMounted;

/// Images of programs that create topics, move replicas or break connections.
const MANAGERS: [&str; 8] = [
    "cruise-control",
    "cruisecontrol",
    "jikkou",
    "julie",
    "kafka-gitops",
    "kafka-topology-builder",
    "topicctl",
    "toxiproxy",
];
const SERVER_WORDS: [&str; 5] = ["kafka", "kraft", "broker", "controller", "node"];
const SETUP_WORDS: [&str; 10] = [
    "bootstrap",
    "create",
    "creation",
    "creator",
    "init",
    "initializer",
    "provision",
    "provisioner",
    "provisioning",
    "setup",
];
/// The commands by which a service is known to prepare only volumes or certificates.
const FILE_COMMANDS: [&str; 5] = ["chmod", "chown", "keytool", "mkdir", "openssl"];

/// Returns the container's path of a mounted file that configures a Kafka server.
pub fn server_file(service: &Service, read_mounted: ReadMounted<'_>) -> Option<String> {
    // An application may mount a whole repository, with any file in it. So folders count only with a server's name.
    let has_server_name = words(&service.name).iter().all(|word| SERVER_WORDS.contains(&word.as_str()));
    let mut paths = service.mounts.iter().filter_map(|mount| match mount.target.contains(".properties") {
        true => Some(mount.target.clone()),
        false => has_server_name.then(|| format!("{}/server.properties", mount.target)),
    });
    paths.find(
        |path| matches!(read_mounted(path), Some((_, Ok(text))) if properties::identifies_server(&text)),
    )
}

/// Returns why omitting a service can alter a verdict, if there is a sign that it can.
pub fn doubt(service: &Service, command: &str) -> Option<&'static str> {
    let image = service.image.as_deref().unwrap_or_default();
    if MANAGERS.iter().any(|name| image.contains(name)) {
        return Some("can change topics, replicas or connections, but was omitted");
    }

    let name = words(&service.name);
    let has_any = |list: &[&str]| name.iter().any(|word| list.contains(&word.as_str()));
    let is_kafka_and = |list: &[&str]| {
        has_any(&["kafka"]) && name.iter().all(|word| word == "kafka" || list.contains(&word.as_str()))
    };
    if is_kafka_and(&SERVER_WORDS) {
        return Some(
            "has the name of a Kafka server, but an unknown image and no settings, so it was omitted",
        );
    }

    let prepares_files = FILE_COMMANDS.iter().any(|name| command.contains(name));
    let creates_topics = has_any(&["topic", "topics"]) && has_any(&SETUP_WORDS)
        || is_kafka_and(&SETUP_WORDS) && !prepares_files
        || ["topic create", "create topic", "create_topic", "create-topic"]
            .iter()
            .any(|it| command.contains(it));
    creates_topics.then_some("seems to create topics with a program that is not read; add them to \"topics\"")
}

/// Splits `Kafka_init-2` into `kafka` and `init`. A single letter only numbers a service.
fn words(name: &str) -> Vec<String> {
    name.split(|c: char| !c.is_ascii_alphabetic())
        .filter(|word| word.len() > 1)
        .map(str::to_lowercase)
        .collect()
}
