//! Decides which version of Kafka a cluster runs as, and reports each assumption.

use broker_core::config::Release;

use crate::Location;
use crate::model::Server;
use crate::remark::Remarks;

/// The last release with ZooKeeper. It is also the only one whose KRaft controller, like ZooKeeper's, has unclean
/// elections and no eligible leader replicas, with the protocols of that time.
const LAST_WITH_ZOOKEEPER: (u32, u32) = (3, 9);
/// The settings that some releases read on brokers, and others on controllers.
const READ_BY_EITHER_ROLE: [&str; 2] = ["min.insync.replicas", "default.replication.factor"];

/// Returns the value of `cluster.version`, or `None` for the newest.
pub fn of_cluster(servers: &[Server], uses_zookeeper: bool, remarks: &mut Remarks) -> Option<(u32, u32)> {
    let versions = || servers.iter().filter_map(|server| server.version.as_ref());
    let oldest = versions().min_by_key(|version| version.number);
    let file = Location::file(&servers[0].location.file);
    let location = oldest.map_or(&file, |version| &version.location);
    let name =
        oldest.filter(|it| it.is_exact).map_or("Kafka".to_owned(), |it| format!("Kafka {}", text(it.number)));
    if uses_zookeeper {
        if oldest.is_some_and(|it| it.is_exact && it.number > LAST_WITH_ZOOKEEPER) {
            remarks.defect(
                location,
                &name,
                "this version has no ZooKeeper mode, so its brokers do not start",
            );
        }
        let reason = format!(
            "runs as Kafka 3.9, the nearest version, with {}",
            scenario::Caveat::ZOOKEEPER_REPLACEMENT
        );
        remarks.difference(location, format!("{name} with ZooKeeper"), reason);
        return Some(LAST_WITH_ZOOKEEPER);
    }
    let Some(oldest) = oldest else {
        remark_on_unknown_version(servers, &file, remarks);
        return None;
    };
    if versions().any(|version| version.number != oldest.number) {
        remarks.difference(
            location,
            "versions",
            format!("they differ, and all nodes run as {}", text(oldest.number)),
        );
    } else if !oldest.is_exact {
        remarks.harmless(
            location,
            "version",
            format!("not fixed in the files; taken as {}", text(oldest.number)),
        );
    }
    Some(oldest.number)
}

/// The newest release holds every unclean election that an older one would. What else can make it pass a single fault
/// that an older one fails is the role whose settings count.
fn remark_on_unknown_version(servers: &[Server], file: &Location, remarks: &mut Remarks) {
    let differs = |name: &&str| servers.iter().any(|server| server.value(name) != servers[0].value(name));
    let reason = format!("not in the files, so the cluster runs as Kafka {}", Release::NEWEST);
    match READ_BY_EITHER_ROLE.into_iter().find(differs) {
        Some(name) => {
            let reason =
                format!("{reason}; the nodes differ in {name}, and the version decides whose value counts");
            remarks.difference(file, "version", reason);
        }
        None => remarks.harmless(file, "version", reason),
    }
}

pub fn text((major, minor): (u32, u32)) -> String {
    format!("{major}.{minor}")
}
