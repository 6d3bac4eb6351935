//! Tests of the disk as a process uses it, including crashes and power losses.

use broker_core::disk::{Disk, DiskError, FileId};
use proptest::prelude::*;
use wire::Rope;

use super::*;
use crate::digest::Digest;
use crate::queue::EventQueue;

/// A disk with the parts of the world that its operations touch.
#[derive(Clone)]
struct Fixture {
    disk: SimDisk,
    chunks: ChunkStore,
    queue: EventQueue,
    digest: Digest,
    now: SimTime,
}

impl Fixture {
    fn new(seed: u64) -> Fixture {
        let disk = SimDisk::new(seed, "h", DiskSpec::default());
        let (queue, digest) = (EventQueue::default(), Digest::default());
        Fixture { disk, chunks: ChunkStore::default(), queue, digest, now: SimTime::ZERO }
    }

    fn port(&mut self) -> DiskPort<'_> {
        DiskPort {
            disk: &mut self.disk,
            chunks: &mut self.chunks,
            queue: &mut self.queue,
            digest: &mut self.digest,
            now: self.now,
            host: 0,
            proc: 0,
            incarnation: 1,
            stalls: None,
        }
    }

    /// Completes all syncs in progress.
    fn complete_syncs(&mut self) -> Vec<Result<(), DiskError>> {
        let mut results = Vec::new();
        while let Some(key) = self.queue.pop() {
            self.now = self.now.max(key.at());
            if let Some(synced) = self.disk.sync_done(&mut self.chunks, self.now, key.b) {
                results.push(synced.result);
            }
        }
        results
    }

    fn advance(&mut self, seconds: u64) {
        self.now = self.now + Nanos::from_secs(seconds);
    }

    fn power_loss(&mut self, unsynced: Unsynced) {
        self.disk.power_loss(&mut self.chunks, self.now, unsynced);
        self.queue = EventQueue::default();
    }

    fn content(&self, path: &str) -> Option<Vec<u8>> {
        self.disk.content(&self.chunks, path)
    }

    fn write(&mut self, path: &str, text: &[u8]) -> FileId {
        let mut port = self.port();
        let file = port.open(path, true).unwrap();
        port.append(file, &[Bytes::copy_from_slice(text)]).unwrap();
        file
    }

    /// Creates `d/a` with durable content and a durable name.
    fn synced(seed: u64, text: &[u8]) -> (Fixture, FileId) {
        let mut fixture = Fixture::new(seed);
        fixture.port().mkdir("d").unwrap();
        let file = fixture.write("d/a", text);
        fixture.port().sync(file);
        fixture.port().sync_dir("d");
        assert_eq!(fixture.complete_syncs(), [Ok(()), Ok(())]);
        (fixture, file)
    }
}

#[test]
fn files_are_appended_read_truncated_and_listed() {
    let mut fixture = Fixture::new(1);
    fixture.port().mkdir("data/t-0").unwrap();
    let file = fixture.write("data/t-0/b", b"hello ");
    let mut port = fixture.port();
    port.append(file, &[Bytes::from_static(b"wor"), Bytes::from_static(b"ld")]).unwrap();
    assert_eq!(port.len(file), Ok(11));
    let mut rope = Rope::new();
    port.read(file, 3, 6, &mut rope).unwrap();
    assert_eq!(rope.to_bytes(), "lo wor");
    assert_eq!(port.read(file, 3, 9, &mut rope), Err(DiskError::Eof));
    assert_eq!(port.read(file, u64::MAX, 1, &mut rope), Err(DiskError::Eof));
    port.truncate(file, 4).unwrap();
    port.append(file, &[Bytes::from_static(b"!")]).unwrap();
    let mut out = [0; 5];
    port.read_at(file, 0, &mut out).unwrap();
    assert_eq!(&out, b"hell!");
    assert_eq!(port.open("data/t-0/c", false), Err(DiskError::NotFound));
    assert_eq!(port.open("data/t-0", false), Err(DiskError::Exists));
    assert_eq!(port.mkdir("data/t-0/b"), Err(DiskError::Exists));
    port.open("data/t-0/a", true).unwrap();
    assert_eq!(port.list("data/t-0").unwrap(), ["a", "b"]);
    port.rename("data/t-0/b", "data/t-0/a").unwrap();
    assert_eq!(port.list("data/t-0").unwrap(), ["a"]);
    port.rename("data/t-0", "data/t-0.deleted").unwrap();
    assert_eq!(port.read_file("data/t-0.deleted/a").unwrap(), "hell!");
    port.append(file, &[Bytes::from_static(b"?")]).unwrap();
    port.remove("data/t-0.deleted").unwrap();
    assert!(!port.exists("data/t-0.deleted"));
    assert_eq!(port.len(file), Ok(6), "a removed file stays accessible while it is open");
    port.close(file);
    assert_eq!(fixture.disk.files(), [""; 0]);
}

#[test]
fn cached_directory_is_removed_with_its_parent() {
    let mut fixture = Fixture::new(1);
    for way in ["renamed", "removed", "never durable"] {
        fixture.port().mkdir("data/t-0").unwrap();
        fixture.write("data/t-0/a", b"x");
        match way {
            "renamed" => fixture.port().rename("data", "other").unwrap(),
            "removed" => fixture.port().remove("data").unwrap(),
            _ => fixture.disk.power_loss(&mut fixture.chunks, SimTime::ZERO, Unsynced::Lost),
        }
        assert_eq!(fixture.port().open("data/t-0/a", true), Err(DiskError::NotFound), "{way}");
    }
}

#[test]
#[should_panic(expected = "is not open")]
fn using_a_closed_file_panics() {
    let mut fixture = Fixture::new(1);
    let file = fixture.write("a", b"x");
    fixture.port().close(file);
    fixture.write("b", b"y");
    let _ = fixture.port().len(file);
}

#[test]
fn followers_share_the_leaders_chunks() {
    let mut leader = Fixture::new(1);
    let mut follower = SimDisk::new(1, "f", DiskSpec::default());
    let file = leader.write("log", b"");
    let mut theirs = None;
    for i in 0..1_000u32 {
        let batch = Bytes::from(vec![i as u8; 900]);
        leader.port().append(file, &[Bytes::from_static(b"head"), batch]).unwrap();
        let mut fetched = Rope::new();
        leader.port().read(file, u64::from(i) * 904, 904, &mut fetched).unwrap();
        std::mem::swap(&mut leader.disk, &mut follower);
        let mut port = leader.port();
        let file = *theirs.get_or_insert_with(|| port.open("log", true).unwrap());
        port.append(file, fetched.pieces()).unwrap();
        std::mem::swap(&mut leader.disk, &mut follower);
    }
    assert_eq!(leader.content("log"), follower.content(&leader.chunks, "log"));
    let produced = 904_000;
    assert!(leader.chunks.bytes_held() < produced + 2_000, "{}", leader.chunks.bytes_held());
    // A bit flip affects only the leader's copy.
    leader.disk.flip_bit(&mut leader.chunks, "log", 500_000, 3, CorruptionTarget::Both).unwrap();
    let (ours, theirs) = (leader.content("log").unwrap(), follower.content(&leader.chunks, "log").unwrap());
    let differ: Vec<usize> = (0..produced).filter(|&i| ours[i] != theirs[i]).collect();
    assert_eq!((differ, ours[500_000] ^ theirs[500_000]), (vec![500_000], 8));
}

#[test]
fn crash_keeps_the_page_cache_and_pending_syncs_complete() {
    let (mut fixture, file) = Fixture::synced(1, b"one");
    fixture.port().append(file, &[Bytes::from_static(b"two")]).unwrap();
    fixture.port().sync(file);
    fixture.disk.close_all_files(&mut fixture.chunks);
    assert_eq!(fixture.content("d/a").unwrap(), b"onetwo");
    assert_eq!(fixture.complete_syncs(), [Ok(())]);
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"onetwo");
}

#[test]
fn names_need_their_directory_synced() {
    let mut fixture = Fixture::new(1);
    fixture.port().mkdir("d/e").unwrap();
    let a = fixture.write("d/e/a", b"a");
    fixture.port().sync(a);
    fixture.complete_syncs();
    let mut nameless = fixture.clone();
    nameless.power_loss(Unsynced::Lost);
    assert_eq!(nameless.disk.files(), [""; 0]);
    fixture.port().sync_dir("d/e");
    fixture.complete_syncs();
    fixture.write("d/e/b", b"b");
    fixture.port().rename("d/e/a", "d/e/c").unwrap();
    fixture.port().remove("d/e/c").unwrap();
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.disk.files(), ["d/e/a"]);
    assert_eq!(fixture.content("d/e/a").unwrap(), b"a");
}

#[test]
fn the_files_of_one_directory_are_found_and_concatenated() {
    let mut fixture = Fixture::new(1);
    for dir in ["d", "d/t-0", "d/t-1", "e"] {
        fixture.port().mkdir(dir).unwrap();
    }
    for path in ["d/marker", "d/t-0/2.log", "d/t-0/1.log", "d/t-0/1.index", "d/t-1/1.log", "d/t-1/marker"] {
        fixture.write(path, path.as_bytes());
    }
    assert_eq!(fixture.disk.dirs_containing("marker"), ["/d"]);
    assert_eq!(fixture.disk.concatenated(&fixture.chunks, "/d/t-0", ".log"), b"d/t-0/1.logd/t-0/2.log");
    assert_eq!(fixture.disk.concatenated(&fixture.chunks, "/d/t-2", ".log"), b"");
}

#[test]
fn replace_is_all_or_nothing() {
    let (mut fixture, _) = Fixture::synced(1, b"old");
    fixture.port().replace("d/a", Bytes::from_static(b"new"));
    assert_eq!(fixture.content("d/a").unwrap(), b"new");
    let mut by_chance = [0; 2];
    for seed in 0..40 {
        let mut other = fixture.clone();
        other.disk.power_rng = derive(seed, "test");
        other.power_loss(Unsynced::ByChance);
        let new = other.content("d/a").unwrap() == b"new";
        assert!(new || other.content("d/a").unwrap() == b"old");
        by_chance[usize::from(new)] += 1;
    }
    assert!(by_chance[0] > 5 && by_chance[1] > 5, "{by_chance:?}");
    assert_eq!(fixture.complete_syncs(), [Ok(())]);
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"new");
    fixture.port().replace("nowhere/a", Bytes::new());
    assert_eq!(fixture.complete_syncs(), [Err(DiskError::NotFound)]);
}

#[test]
fn the_kernel_writes_back_after_5_to_35_seconds() {
    let (mut fixture, file) = Fixture::synced(1, b"one");
    fixture.port().append(file, &[Bytes::from_static(b"two")]).unwrap();
    fixture.write("d/b", b"b");
    fixture.advance(4);
    let mut early = fixture.clone();
    early.power_loss(Unsynced::Lost);
    assert_eq!((early.content("d/a").unwrap(), early.disk.files().len()), (b"one".to_vec(), 1));
    fixture.advance(31);
    fixture.port().append(file, &[Bytes::from_static(b"three")]).unwrap();
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"onetwo", "data appended after the write-back is lost");
    assert_eq!(fixture.content("d/b").unwrap(), b"b");
    assert_eq!(fixture.disk.used(), 7);
}

#[test]
fn a_truncation_may_be_undone_by_a_power_loss() {
    let (mut fixture, file) = Fixture::synced(1, b"0123456789");
    fixture.port().truncate(file, 4).unwrap();
    fixture.port().append(file, &[Bytes::from_static(b"new")]).unwrap();
    let mut lost = fixture.clone();
    lost.power_loss(Unsynced::Lost);
    assert_eq!(lost.content("d/a").unwrap(), b"0123456789");
    let mut kept = fixture.clone();
    kept.power_loss(Unsynced::Kept);
    assert_eq!(kept.content("d/a").unwrap(), b"0123new");
    fixture.port().sync(file);
    fixture.complete_syncs();
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"0123new");
}

/// Adds a fault that is delayed by `after`.
fn add_delayed_fault(fixture: &mut Fixture, kind: FaultKind, under: &[&str], after: After) -> u32 {
    let under = under.iter().map(|u| (*u).to_owned()).collect();
    fixture.disk.add_fault(&mut fixture.queue, fixture.now, 0, DiskFault { kind, under, after })
}

fn add_fault(fixture: &mut Fixture, kind: FaultKind, under: &[&str]) {
    add_delayed_fault(fixture, kind, under, After::Now);
}

#[test]
fn faults_affect_only_their_paths_until_removed() {
    let (mut fixture, file) = Fixture::synced(1, b"x");
    add_fault(&mut fixture, FaultKind::Full, &["d/a"]);
    assert_eq!(fixture.port().append(file, &[Bytes::from_static(b"z")]), Err(DiskError::Full));
    fixture.write("d/ab", b"not below d/a");
    fixture.port().truncate(file, 1).expect("a full disk allows operations that free space");
    fixture.disk.remove_faults(&[]);
    assert_eq!(fixture.port().append(file, &[Bytes::from_static(b"z")]), Ok(()));
    add_fault(&mut fixture, FaultKind::ReadError, &[]);
    assert_eq!(fixture.port().read_at(file, 0, &mut [0]), Err(DiskError::Io));
    fixture.disk.remove_faults(&[]);
    add_fault(&mut fixture, FaultKind::SyncError, &["d"]);
    fixture.port().sync(file);
    assert_eq!(fixture.complete_syncs(), [Err(DiskError::Io)]);
    fixture.disk.remove_faults(&[]);
    add_fault(&mut fixture, FaultKind::Offline, &["e", "d"]);
    assert_eq!(fixture.port().list("d"), Err(DiskError::Io));
    assert!(!fixture.port().exists("d/a"));
    fixture.disk.remove_faults(&["d".to_owned()]);
    assert_eq!(fixture.port().list("d"), Err(DiskError::Io), "a fault that also covers e is not removed");
    fixture.disk.remove_faults(&["d".to_owned(), "e".to_owned()]);
    let stall = Between::exactly(Nanos::from_millis(3));
    add_fault(&mut fixture, FaultKind::Slow(stall), &[]);
    let mut port = fixture.port();
    port.append(file, &[Bytes::from_static(b"z")]).unwrap();
    port.sync(file);
    let write = Stall { conn: None, dir: "d".into(), time: stall.low, is_write: true };
    assert_eq!(port.stalls.unwrap().list, [write], "a sync blocks no request");
    let begun = fixture.now;
    assert_eq!(fixture.complete_syncs(), [Ok(())]);
    assert!(fixture.now.since(begun) > Nanos::from_millis(3));
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"xzz");
}

#[test]
fn delayed_fault_starts_after_bytes_or_time() {
    let (mut fixture, file) = Fixture::synced(1, b"x");
    let id = add_delayed_fault(&mut fixture, FaultKind::WriteError, &["d"], After::Bytes(10));
    let mut port = fixture.port();
    port.append(file, &[Bytes::from_static(b"12345")]).unwrap();
    port.append(file, &[Bytes::from_static(b"6789")]).unwrap();
    assert_eq!(port.append(file, &[Bytes::from_static(b"ten")]), Err(DiskError::Io));
    let key = fixture.queue.pop().expect("the start of the fault is queued");
    assert_eq!((key.a, key.b), (0, id));
    fixture.disk.remove_faults(&[]);

    let id = add_delayed_fault(&mut fixture, FaultKind::WriteError, &[], After::Time(Nanos::from_secs(3)));
    let append = |fixture: &mut Fixture| fixture.port().append(file, &[Bytes::from_static(b"x")]);
    assert_eq!(append(&mut fixture), Ok(()));
    let key = fixture.queue.pop().expect("the start of the fault is scheduled");
    assert_eq!(key.at(), fixture.now + Nanos::from_secs(3));
    assert!(fixture.disk.start_fault(id).is_some());
    assert_eq!(append(&mut fixture), Err(DiskError::Io));
}

#[test]
fn lying_sync_blocks_both_syncs_and_writeback() {
    let (mut fixture, file) = Fixture::synced(1, b"x");
    add_fault(&mut fixture, FaultKind::LyingSync, &["d"]);
    fixture.port().append(file, &[Bytes::from_static(b"y")]).unwrap();
    fixture.port().sync(file);
    fixture.port().replace("d/b", Bytes::from_static(b"new"));
    assert_eq!(fixture.complete_syncs(), [Ok(()), Ok(())]);
    fixture.advance(100);
    assert!(fixture.port().exists("d/b"));
    let mut lost = fixture.clone();
    lost.power_loss(Unsynced::Lost);
    assert_eq!((lost.content("d/a").unwrap(), lost.content("d/b")), (b"x".to_vec(), None));
    // Once the fault has ended, the next write-back makes the data durable.
    fixture.disk.remove_faults(&[]);
    fixture.advance(10);
    assert!(fixture.port().exists("d/b"));
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"xy");
    assert_eq!(fixture.content("d/b").unwrap(), b"new");
}

#[test]
fn a_bit_flips_on_the_medium_or_in_the_page_cache() {
    let flip = |target| {
        let (mut fixture, file) = Fixture::synced(1, b"abc");
        fixture.port().append(file, &[Bytes::from_static(b"def")]).unwrap();
        fixture.disk.flip_bit(&mut fixture.chunks, "d/a", 1, 0, target).unwrap();
        let seen = fixture.content("d/a").unwrap();
        fixture.power_loss(Unsynced::Kept);
        (seen, fixture.content("d/a").unwrap())
    };
    assert_eq!(flip(CorruptionTarget::Both), (b"accdef".to_vec(), b"accdef".to_vec()));
    assert_eq!(flip(CorruptionTarget::Medium), (b"abcdef".to_vec(), b"accdef".to_vec()));
    assert_eq!(flip(CorruptionTarget::Cache), (b"accdef".to_vec(), b"abcdef".to_vec()));
}

#[test]
fn flipped_bit_is_drawn_from_all_existing_bytes() {
    let (mut fixture, _) = Fixture::synced(1, &[0; 900]);
    fixture.write("d/b", &[0; 100]);
    let mut in_b = 0;
    for _ in 0..1_000 {
        let (path, offset, bit) = fixture.disk.draw_bit(&["d".to_owned()], CorruptionTarget::Cache).unwrap();
        assert!(bit < 8 && offset < if path == "d/a" { 900 } else { 100 });
        in_b += u32::from(path == "d/b");
        let (path, ..) = fixture.disk.draw_bit(&[], CorruptionTarget::Medium).unwrap();
        assert_eq!(path, "d/a", "d/b never reached the medium");
    }
    assert!((60..140).contains(&in_b), "{in_b}");
    assert_eq!(fixture.disk.draw_bit(&["d/b".to_owned()], CorruptionTarget::Medium), None);
    assert_eq!(fixture.disk.dirs_named("d"), ["d"]);
    assert_eq!(["/d", "d/a", "e"].map(|path| fixture.disk.has_dir(path)), [true, false, false]);
}

#[test]
fn fault_does_not_change_other_random_streams() {
    let run = |slow: bool| {
        let (mut fixture, file) = Fixture::synced(1, b"x");
        if slow {
            let stall = Between { low: Nanos::ZERO, high: Nanos::from_secs(9) };
            add_fault(&mut fixture, FaultKind::Slow(stall), &[]);
        }
        for _ in 0..5 {
            fixture.port().append(file, &[Bytes::from_static(b"y")]).unwrap();
            fixture.port().sync(file);
            fixture.complete_syncs();
        }
        let next = |chance: &mut SimRng| chance.below(1 << 40);
        let SimDisk { sync_rng, writeback_rng, power_rng, flip_rng, .. } = &mut fixture.disk;
        [sync_rng, writeback_rng, power_rng, flip_rng].map(next)
    };
    assert_eq!(run(true), run(false));
}

#[test]
fn disk_is_restored_from_an_image() {
    let (mut fixture, file) = Fixture::synced(1, b"old");
    let image = fixture.disk.image(&fixture.chunks);
    fixture.port().append(file, &[Bytes::from_static(b"er")]).unwrap();
    fixture.write("d/new", b"new");
    fixture.disk.close_all_files(&mut fixture.chunks);
    fixture.disk.restore(&mut fixture.chunks, &image).unwrap();
    assert_eq!((fixture.disk.files(), fixture.disk.used()), (vec!["d/a".to_owned()], 3));
    fixture.power_loss(Unsynced::Lost);
    assert_eq!(fixture.content("d/a").unwrap(), b"old", "a restored image is durable");
}

#[test]
fn writes_beyond_the_capacity_fail() {
    let mut fixture = Fixture::new(1);
    fixture.disk.set_size("/", 10);
    let file = fixture.write("a", b"123456");
    assert_eq!(fixture.port().append(file, &[Bytes::from_static(b"12345")]), Err(DiskError::Full));
    fixture.port().truncate(file, 5).unwrap();
    assert_eq!(fixture.port().append(file, &[Bytes::from_static(b"12345")]), Ok(()));
    fixture.port().replace("b", Bytes::from_static(b"1"));
    assert_eq!(fixture.complete_syncs(), [Err(DiskError::Full)]);
}

#[test]
fn removing_frees_space_until_a_power_loss_undoes_it() {
    let (mut fixture, file) = Fixture::synced(1, b"123456");
    fixture.disk.set_size("/d", 10);
    fixture.disk.set_size("/d/inner", 100);
    fixture.port().mkdir("d/inner").unwrap();
    fixture.write("d/inner/a", &[0; 50]);
    let usable = |fixture: &Fixture, path| fixture.disk.space(path).map(|space| space.usable);
    assert_eq!(["d", "d/inner", "e"].map(|path| usable(&fixture, path)), [Some(4), Some(50), None]);
    fixture.port().close(file);
    fixture.port().remove("d/a").unwrap();
    fixture.write("d/b", b"12345");
    fixture.power_loss(Unsynced::Lost);
    let file = fixture.port().open("d/a", false).unwrap();
    assert_eq!(fixture.port().append(file, &[Bytes::from_static(b"12345")]), Err(DiskError::Full));
}

#[test]
fn slow_disk_serves_new_bytes_from_the_page_cache() {
    let (mut fixture, file) = Fixture::synced(1, b"old");
    add_fault(&mut fixture, FaultKind::Slow(Between::exactly(Nanos::from_secs(1))), &[]);
    fixture.port().append(file, &[Bytes::from_static(b"new")]).unwrap();
    for (offset, stalls) in [(0, true), (3, false)] {
        let mut port = fixture.port();
        port.read_at(file, offset, &mut [0; 3]).unwrap();
        assert_eq!(port.stalls.is_some(), stalls, "{offset}");
    }
}

#[test]
fn wiped_disk_is_empty_and_frees_its_chunks() {
    let (mut fixture, _) = Fixture::synced(1, &[7; 100_000]);
    fixture.disk.close_all_files(&mut fixture.chunks);
    fixture.disk.wipe(&mut fixture.chunks);
    assert_eq!((fixture.disk.files().len(), fixture.disk.used(), fixture.chunks.bytes_held()), (0, 0, 0));
    fixture.write("a", b"new");
    assert_eq!(fixture.content("a").unwrap(), b"new");
}

#[test]
fn disk_is_exported_as_real_files() {
    let dir = std::env::temp_dir().join("highwater-keep-disk-test");
    let (fixture, _) = Fixture::synced(1, b"content");
    fixture.disk.export(&fixture.chunks, &dir).unwrap();
    assert_eq!(std::fs::read(dir.join("d/a")).unwrap(), b"content");
    std::fs::remove_dir_all(&dir).unwrap();
}

#[test]
fn sync_persists_its_data_despite_a_concurrent_truncation() {
    let mut fixture = Fixture::new(1);
    fixture.port().mkdir("d").unwrap();
    let file = fixture.write("d/a", b"x");
    fixture.port().sync_dir("d");
    fixture.port().sync(file);
    fixture.complete_syncs();
    // The medium receives an "x" that is then truncated, followed by the data written over it.
    fixture.port().truncate(file, 0).unwrap();
    fixture.port().append(file, &[Bytes::from_static(b"twelve bytes")]).unwrap();
    fixture.port().sync(file);
    fixture.port().truncate(file, 6).unwrap();
    fixture.complete_syncs();
    let after = |unsynced| {
        let mut fixture = fixture.clone();
        fixture.power_loss(unsynced);
        fixture.content("d/a").unwrap()
    };
    assert_eq!(after(Unsynced::Lost), b"twelve bytes", "the truncation was not synced");
    assert_eq!(after(Unsynced::Kept), b"twelve");
}

/// An operation of the property test below.
#[derive(Clone, Debug)]
enum Op {
    Append(usize, u16),
    Truncate(usize, u16),
    Sync(usize),
    CompleteSyncs,
    Advance(u8),
    Replace(usize),
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    let op = prop_oneof![
        4 => (0..3usize, 1..3_000u16).prop_map(|(f, n)| Op::Append(f, n)),
        1 => (0..3usize, any::<u16>()).prop_map(|(f, n)| Op::Truncate(f, n)),
        2 => (0..3usize).prop_map(Op::Sync),
        2 => Just(Op::CompleteSyncs),
        1 => (0..9u8).prop_map(Op::Advance),
        1 => (0..3usize).prop_map(Op::Replace),
    ];
    prop::collection::vec(op, 1..60)
}

/// Model of a file: its content, and the length of the prefix that is certainly durable.
#[derive(Clone, Default)]
struct FileModel {
    content: Vec<u8>,
    durable: usize,
    /// Length covered by each sync in progress.
    covers: Vec<usize>,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// Synced data survives. Any part of the unsynced data may survive, torn at sector boundaries. No other
    /// data appears.
    #[test]
    fn synced_data_survives_any_power_loss(ops in ops(), seed in any::<u64>()) {
        let mut fixture = Fixture::new(seed);
        fixture.port().mkdir("d").unwrap();
        let mut known: Vec<FileModel> = vec![FileModel::default(); 3];
        let files: Vec<FileId> = (0..3).map(|f| fixture.write(&format!("d/{f}"), b"")).collect();
        fixture.port().sync_dir("d");
        fixture.complete_syncs();
        let mut next = 0u8;
        for op in ops {
            match op {
                Op::Append(f, n) => {
                    next = next % 250 + 1;
                    let bytes = vec![next; usize::from(n)];
                    fixture.port().append(files[f], &[Bytes::from(bytes.clone())]).unwrap();
                    known[f].content.extend(bytes);
                }
                Op::Truncate(f, n) => {
                    // Truncate only unsynced data; another test covers the rest.
                    let at = known[f].durable.max(known[f].content.len().saturating_sub(usize::from(n)));
                    fixture.port().truncate(files[f], at as u64).unwrap();
                    known[f].content.truncate(at);
                    known[f].covers.iter_mut().for_each(|c| *c = (*c).min(at));
                }
                Op::Sync(f) => {
                    fixture.port().sync(files[f]);
                    let len = known[f].content.len();
                    known[f].covers.push(len);
                }
                Op::CompleteSyncs => {
                    fixture.complete_syncs();
                    for file in &mut known {
                        file.durable = file.covers.drain(..).fold(file.durable, usize::max);
                    }
                }
                Op::Advance(seconds) => fixture.advance(u64::from(seconds)),
                Op::Replace(f) => {
                    fixture.port().replace(&format!("d/r{f}"), Bytes::from(vec![next; 700]));
                }
            }
            for (f, file) in known.iter().enumerate() {
                prop_assert_eq!(&fixture.content(&format!("d/{f}")).unwrap(), &file.content);
            }
        }
        for (unsynced, exactly) in [(Unsynced::Lost, false), (Unsynced::ByChance, false), (Unsynced::Kept, true)] {
            let mut after = fixture.clone();
            after.power_loss(unsynced);
            for (f, file) in known.iter().enumerate() {
                let left = after.content(&format!("d/{f}")).unwrap();
                // The kernel may have written back more than was synced, including data that was truncated
                // since.
                let durable = file.durable.min(file.content.len());
                prop_assert!(left.len() >= durable, "{} of {}", left.len(), durable);
                prop_assert_eq!(&left[..durable], &file.content[..durable]);
                if exactly {
                    prop_assert_eq!(&left, &file.content);
                }
                if unsynced == Unsynced::ByChance && !has_unsynced_truncation(&fixture, f) {
                    prop_assert!(left.len() <= file.content.len());
                    let sectors = left.chunks(512).zip(file.content.chunks(512));
                    for (sector, (ours, before)) in sectors.enumerate() {
                        let same = ours == &before[..ours.len()];
                        let start = durable.saturating_sub(sector * 512).min(ours.len());
                        prop_assert!(same || ours[start..].contains(&0), "sector {sector}");
                    }
                }
            }
            let used: usize = after.disk.files().iter().map(|f| after.content(f).unwrap().len()).sum();
            prop_assert_eq!(after.disk.used(), used as u64);
            let held: usize = after.chunks.bytes_held();
            prop_assert!(held >= used || held >= 65_536);
        }
    }
}

/// Returns true if the medium may still hold truncated bytes.
fn has_unsynced_truncation(fixture: &Fixture, f: usize) -> bool {
    let inode = fixture.disk.lookup(&format!("d/{f}")).unwrap();
    match &fixture.disk.inodes[inode as usize].body {
        Body::File(file) => file.has_unsynced_truncation(),
        _ => unreachable!(),
    }
}
