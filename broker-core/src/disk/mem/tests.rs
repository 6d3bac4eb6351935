use super::*;

fn write(disk: &mut MemDisk, path: &str, text: &'static str) -> FileId {
    let file = disk.open(path, true).unwrap();
    disk.append(file, &[Bytes::from_static(text.as_bytes())]).unwrap();
    file
}

#[test]
fn power_loss_keeps_synced_data() {
    let mut disk = MemDisk::manual();
    disk.mkdir("data/t-0").unwrap();
    let file = write(&mut disk, "data/t-0/a", "synced");
    disk.sync(file);
    disk.sync_dir("data/t-0");
    assert_eq!(disk.complete_all().len(), 2);
    disk.append(file, &[Bytes::from_static(b" not")]).unwrap();
    write(&mut disk, "data/t-0/b", "nameless");
    let pending = disk.sync(file);
    assert_eq!(disk.pending(), [pending]);
    disk.power_loss(Unsynced::Lost);
    assert_eq!(disk.files(), ["data/t-0/a"]);
    assert_eq!(disk.read_file("data/t-0/a").unwrap(), "synced");
}

#[test]
fn synced_file_is_lost_without_directory_sync() {
    let mut disk = MemDisk::new();
    disk.mkdir("data").unwrap();
    let file = write(&mut disk, "data/a", "x");
    disk.sync(file);
    disk.power_loss(Unsynced::Lost);
    assert!(!disk.exists("data/a"));
}

#[test]
fn replace_is_atomic() {
    let mut disk = MemDisk::manual();
    disk.put("data/f", "old");
    let ticket = disk.replace("data/f", Bytes::from_static(b"new"));
    assert_eq!(disk.read_file("data/f").unwrap(), "new");
    let mut other = disk.clone();
    other.power_loss(Unsynced::Lost);
    assert_eq!(other.read_file("data/f").unwrap(), "old");
    disk.complete(ticket);
    disk.power_loss(Unsynced::Lost);
    assert_eq!(disk.read_file("data/f").unwrap(), "new");
}

#[test]
fn crash_keeps_page_cache_and_faults_fire_the_configured_number_of_times() {
    let mut disk = MemDisk::new();
    disk.mkdir("d").unwrap();
    let file = write(&mut disk, "d/a", "one");
    disk.inject(Fault { op: Op::Append, path_contains: "d/a".into(), error: DiskError::Io, times: 1 });
    assert_eq!(disk.append(file, &[Bytes::from_static(b"two")]), Err(DiskError::Io));
    disk.append(file, &[Bytes::from_static(b"two")]).unwrap();
    disk.crash();
    assert_eq!(disk.read_file("d/a").unwrap(), "onetwo");
    disk.rename("d/a", "d/b").unwrap();
    assert_eq!(disk.list("d").unwrap(), ["b"]);
    let file = disk.open("d/b", false).unwrap();
    disk.truncate(file, 4).unwrap();
    let mut two = [0; 2];
    disk.read_at(file, 2, &mut two).unwrap();
    assert_eq!(&two, b"et");
    assert_eq!(disk.read_at(file, 3, &mut two), Err(DiskError::Eof));
}
