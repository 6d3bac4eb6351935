//! Directory validation, following Kafka's `MetaPropertiesEnsemble.verify`.

use alloc::format;
use alloc::string::{String, ToString};

use crate::config::NodeConfig;
use crate::log::LogDir;
use crate::node::Node;
use crate::testing::MemDisk;

const OWN: &str = "version=1\nnode.id=1\ncluster.id=c\n";
const ID: &str = "directory.id=wsvgy2wu-yYpHLVo713HPQ\n";

fn config(log_dirs: &str) -> NodeConfig {
    let given = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "101@controller:9093"),
        ("listeners", "PLAINTEXT://broker:9092"),
        ("log.dirs", log_dirs),
    ];
    NodeConfig::parse(&given.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect()).unwrap()
}

/// A well-formed directory `a`, and `b` with this `meta.properties`.
fn disk(b: &str) -> MemDisk {
    let mut disk = MemDisk::new();
    disk.put("a/meta.properties", format!("{OWN}{ID}"));
    disk.put("b/meta.properties", b.to_string());
    disk
}

fn open_error(log_dirs: &str, disk: &mut MemDisk) -> String {
    Node::check_directories(&config(log_dirs), disk).unwrap_err().to_string()
}

#[test]
fn mismatched_directories_are_rejected() {
    for (b, reason) in [
        (
            &*format!("{OWN}{ID}"),
            "Duplicate directory ID wsvgy2wu-yYpHLVo713HPQ found. It was the ID of a, but also of b",
        ),
        (&format!("{OWN}directory.id=AAAAAAAAAAAAAAAAAAAAAQ"), "Invalid reserved directory ID"),
        ("version=1\nnode.id=2\ncluster.id=c", "Stored node id 2"),
        ("broker.id=2\ncluster.id=c", "Stored node id 2"),
        ("version=1\nnode.id=1\ncluster.id=d", "Invalid cluster.id in: b"),
        ("cluster.id=c", "node ID not found in b"),
    ] {
        let open_error = open_error("a,b", &mut disk(b));
        assert!(open_error.contains(reason), "{open_error}");
    }
}

#[test]
fn damaged_meta_properties_are_fatal_only_in_the_metadata_directory() {
    for (b, reason) in [
        ("version=2\nnode.id=1\ncluster.id=c", "version 2"),
        ("version=1\ncluster.id=c", "node.id was not found"),
        ("version=1\nnode.id=one\ncluster.id=c", "one is not a number"),
        ("version=1\nnode.id=1", "cluster.id was not found"),
        (&format!("{OWN}directory.id=?"), "? is not a UUID"),
    ] {
        assert_eq!(Node::check_directories(&config("a,b"), &mut disk(b)), Ok(()));
        let open_error = open_error("b,a", &mut disk(b));
        assert!(
            open_error.contains("metadata log directory b") && open_error.contains(reason),
            "{open_error}"
        );
    }
}

#[test]
fn metadata_log_in_a_data_directory_is_rejected() {
    let mut disk = disk(OWN);
    disk.put("a/__cluster_metadata-0/quorum-state", "");
    assert_eq!(Node::check_directories(&config("a,b,a"), &mut disk), Ok(()));
    assert!(open_error("b,a", &mut disk).contains("unexpected metadata location in data directory `a/"));
}

#[test]
fn a_directory_without_an_id_gets_one() {
    let mut disk = disk(OWN);
    for written in [1, 0] {
        assert_eq!(Node::assign_directory_ids(&config("a,b"), [7; 32], &mut disk).unwrap().len(), written);
    }
    let b = LogDir::inspect("b", &mut disk).unwrap();
    assert!(b.directory_id().is_some() && b.cluster_id() == Some("c"));
}
