//! Tests that real files behave like the in-memory disk on which the core is tested.

use std::time::{Duration, Instant};

use broker_core::disk::mem::MemDisk;
use proptest::prelude::*;

use super::*;

fn disk(root: &Path) -> FileDisk {
    let mut disk = FileDisk::new(root, Lasts::ForEver, Arc::default(), Arc::new(|| {})).unwrap();
    // Forces descriptors to be closed and reopened all the time.
    disk.files.most = 1;
    disk
}

/// A disk operation. There are few paths, so that operations collide.
#[derive(Clone, Debug)]
enum Act {
    Mkdir(&'static str),
    Append(&'static str, u8),
    Truncate(&'static str, u8),
    Replace(&'static str, u8),
    Rename(&'static str, &'static str),
    Remove(&'static str),
    SyncDir(&'static str),
    Look(&'static str),
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let dir = || prop::sample::select(vec!["d", "d/t-0", "d/t-1", "e"]);
    let file = || prop::sample::select(vec!["d/f", "d/t-0/f", "d/t-0/g", "e/f"]);
    let any_path = || prop::sample::select(vec!["d", "d/t-0", "d/t-1", "e", "d/f", "d/t-0/f", "e/f"]);
    let act = prop_oneof![
        dir().prop_map(Act::Mkdir),
        (file(), any::<u8>()).prop_map(|(f, n)| Act::Append(f, n)),
        (file(), any::<u8>()).prop_map(|(f, n)| Act::Truncate(f, n)),
        (file(), any::<u8>()).prop_map(|(f, n)| Act::Replace(f, n)),
        (any_path(), any_path()).prop_map(|(from, to)| Act::Rename(from, to)),
        any_path().prop_map(Act::Remove),
        dir().prop_map(Act::SyncDir),
        any_path().prop_map(Act::Look),
    ];
    prop::collection::vec(act, 1..40)
}

/// Applies an operation and describes its result.
fn act(disk: &mut dyn Disk, act: &Act) -> String {
    let with_file = |disk: &mut dyn Disk, path: &str, create, work: &dyn Fn(&mut dyn Disk, FileId)| {
        let opened = disk.open(path, create);
        if let Ok(file) = opened {
            work(disk, file);
            let len = disk.len(file);
            disk.close(file);
            return format!("{len:?}");
        }
        format!("{:?}", opened.err())
    };
    match act {
        Act::Mkdir(dir) => format!("{:?}", disk.mkdir(dir)),
        Act::Append(path, n) => with_file(disk, path, true, &|disk, file| {
            let pieces = vec![Bytes::from(vec![*n; usize::from(*n)]); 2];
            disk.append(file, &pieces).unwrap();
        }),
        Act::Truncate(path, n) => {
            with_file(disk, path, false, &|disk, file| disk.truncate(file, u64::from(*n)).unwrap())
        }
        Act::Replace(path, n) => {
            // The core replaces files only in existing directories.
            let dir = path.rsplit_once('/').unwrap().0;
            if disk.list(dir).is_ok() && disk.list(path).is_err() {
                disk.replace(path, Bytes::from(vec![*n; 3]));
            }
            String::new()
        }
        // The core never renames a path into itself or a file onto a directory.
        Act::Rename(from, to) if from.starts_with(to) || to.starts_with(from) || disk.exists(to) => {
            String::new()
        }
        Act::Rename(from, to) => format!("{:?}", disk.rename(from, to)),
        Act::Remove(path) => format!("{:?}", disk.remove(path)),
        Act::SyncDir(dir) => {
            if disk.list(dir).is_ok() {
                disk.sync_dir(dir);
            }
            String::new()
        }
        Act::Look(path) => {
            format!("{} {:?} {:?}", disk.exists(path), disk.list(path), disk.read_file(path).ok())
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn real_files_do_what_the_disk_in_memory_does(acts in acts()) {
        let root = tempfile::tempdir().unwrap();
        let (mut real, mut memory) = (disk(root.path()), MemDisk::new());
        for step in &acts {
            prop_assert_eq!(act(&mut real, step), act(&mut memory, step), "{:?}", step);
        }
        let tickets: Vec<Ticket> = (1..=real.next_ticket).map(Ticket).collect();
        prop_assert_eq!(real.wait_for(&tickets), Ok(()));
    }
}

#[test]
fn a_thousand_replaced_files_are_seen_at_once_and_durable_together() {
    let root = tempfile::tempdir().unwrap();
    let mut disk = disk(root.path());
    let tickets: Vec<Ticket> = (0..1000)
        .map(|i| {
            disk.mkdir(&format!("data/t-{i}")).unwrap();
            disk.replace(&format!("data/t-{i}/partition.metadata"), Bytes::from_static(b"version: 0"))
        })
        .collect();
    assert_eq!(disk.read_file("data/t-999/partition.metadata").unwrap(), "version: 0");
    disk.wait_for(&tickets).unwrap();
    assert!(disk.replacing.is_empty() && disk.naming.is_empty());
    // The last content wins, and every ticket completes.
    let tickets =
        ["one", "two", "three"].map(|text| disk.replace("data/f", Bytes::from_static(text.as_bytes())));
    disk.wait_for(&tickets).unwrap();
    assert_eq!(disk.read_file("data/f").unwrap(), "three");
    assert_eq!(disk.list("data").unwrap().len(), 1001, "no temporary file is left");
}

/// A broker that opens thousands of logs replaces a file in each and lists the directory.
#[test]
fn nobody_waits_for_a_replaced_file_to_see_its_name() {
    let root = tempfile::tempdir().unwrap();
    let mut disk = disk(root.path());
    disk.mkdir("data/t-0").unwrap();
    let ticket = disk.replace("data/t-0/leader-epoch-checkpoint", Bytes::from_static(b"0"));
    assert_eq!(disk.list("data/t-0").unwrap(), ["leader-epoch-checkpoint"]);
    assert!(disk.exists("data/t-0/leader-epoch-checkpoint"));
    assert_eq!(disk.replacing.len(), 1, "its end was not waited for");
    disk.wait_for(&[ticket]).unwrap();
    assert_eq!(disk.list("data/t-0").unwrap(), ["leader-epoch-checkpoint"]);
}

#[test]
fn what_fails_is_told_in_the_words_of_the_operating_system() {
    let root = tempfile::tempdir().unwrap();
    let mut disk = disk(root.path());
    assert_eq!(disk.open("missing/f", true), Err(DiskError::NotFound));
    disk.mkdir("d").unwrap();
    assert_eq!(disk.open("d", true), Err(DiskError::Exists));
    let file = disk.open("d/f", true).unwrap();
    disk.append(file, &[Bytes::from_static(b"four")]).unwrap();
    let began = Instant::now();
    // A length from a corrupt file causes no allocation.
    assert_eq!(disk.read(file, 0, usize::MAX / 2, &mut Rope::new()), Err(DiskError::Eof));
    assert!(began.elapsed() < Duration::from_secs(1));
    let long = "x".repeat(300);
    assert_eq!(disk.open(&long, true), Err(DiskError::Io));
    assert!(disk.take_complaints()[0].contains("File name too long"));
    let ticket = disk.replace(&long, Bytes::new());
    assert_eq!(disk.wait_for(&[ticket]), Err(DiskError::Io));
}

#[test]
fn a_loss_of_power_leaves_what_was_synced() {
    let home = tempfile::tempdir().unwrap();
    let medium = Arc::new(Medium::default());
    let mut disk = FileDisk::new(home.path(), Lasts::ForEver, medium.clone(), Arc::new(|| {})).unwrap();
    let files = ["synced", "truncated", "never"].map(|path| disk.open(path, true).unwrap());
    for file in files {
        disk.append(file, &[Bytes::from_static(b"0123456789")]).unwrap();
    }
    let tickets =
        [disk.sync(files[0]), disk.sync(files[1]), disk.replace("replaced", Bytes::from_static(b"all"))];
    disk.wait_for(&tickets).unwrap();
    disk.truncate(files[1], 4).unwrap();
    for file in files {
        disk.append(file, &[Bytes::from_static(b"later and longer")]).unwrap();
    }
    drop(disk);
    medium.lose_power(home.path()).unwrap();
    let left = |path| fs::read_to_string(home.path().join(path)).unwrap();
    assert_eq!(["synced", "truncated", "never", "replaced"].map(left), ["0123456789", "0123", "", "all"]);
}
