//! The keys and values of records, and what compaction removes, read from the files of the logs.
//!
//! Events carry no contents. The files have them whoever the producer is: a simulated client, a command or a
//! program.

use broker_core::event::{BatchMark, TopicPartition};
use bytes::Bytes;
use codecs::StdCodecs;
use wire::Rope;
use wire::batch::{Batches, Record};
use world::{LogView, ProcId, SimTime, World};

use super::Texts;
use crate::film::FilmBuilder;

/// Keys and values are cut after this many characters.
const MAX_CHARS: usize = 48;
/// The number of bytes of a binary key or value that are shown.
const MAX_BINARY_BYTES: usize = 8;
/// Upper bound for the decompressed size of a batch.
const MAX_BATCH_BYTES: usize = 256 << 20;
/// A film's numbers must be exact in JavaScript.
const MAX_DIGITS: usize = 9;

/// The cleaned part of a replica's log.
#[derive(Clone, Debug, Default)]
pub(super) struct Cleaned {
    /// The first offset that has not been cleaned.
    next: i64,
    /// The offsets below `next` that are left.
    kept: Vec<i64>,
}

impl FilmBuilder {
    /// Records the contents of the batches that a leader has just appended.
    pub(super) fn record_contents(
        &mut self,
        world: &World,
        at: SimTime,
        proc: ProcId,
        partition: &TopicPartition,
        batches: &[BatchMark],
    ) {
        let Some(index) = self.partition_index(partition) else { return };
        let Some(log) = log_of(world, proc, partition) else { return };
        let Some(bytes) = read_appended(world, world.host_of(proc), log, batches) else { return };
        let details = &mut self.film.details;
        for_each_record(bytes, false, |epoch, record| {
            let [key, key_number] = encode(record.key, &mut details.texts);
            let [value, value_number] = encode(record.value, &mut details.texts);
            let (at, index, epoch) = (at.0 as i64, index.into(), epoch.into());
            details.records.push([at, index, record.offset, epoch, key, key_number, value, value_number]);
        });
    }

    /// Records the offsets below `first_dirty` that a replica no longer has since its last cleaning.
    pub(super) fn record_compaction(
        &mut self,
        world: &World,
        at: SimTime,
        proc: ProcId,
        partition: &TopicPartition,
        first_dirty: i64,
    ) {
        let Some(index) = self.partition_index(partition) else { return };
        let Some(log) = log_of(world, proc, partition) else { return };
        let mut kept = Vec::new();
        for_each_record(world.log_segments(world.host_of(proc), log.dir), true, |_, record| {
            kept.push(record.offset)
        });
        kept.retain(|offset| *offset < first_dirty);
        kept.sort_unstable();

        let details = &mut self.film.details;
        let before = details.cleaned.remove(&(proc.0, index)).unwrap_or_default();
        let start = log.start;
        let candidates = before.kept.iter().copied().chain(before.next.max(start)..first_dirty);
        let is_removed =
            |offset: &i64| (start..first_dirty).contains(offset) && kept.binary_search(offset).is_err();
        let removed: Vec<i64> = candidates.filter(is_removed).collect();
        for run in removed.chunk_by(|a, b| a + 1 == *b) {
            details.compactions.push([at.0 as i64, proc.0.into(), index.into(), run[0], run[run.len() - 1]]);
        }
        details.cleaned.insert((proc.0, index), Cleaned { next: first_dirty, kept });
    }
}

fn log_of<'a>(world: &'a World, proc: ProcId, partition: &TopicPartition) -> Option<LogView<'a>> {
    world.node_view(proc)?.log(&partition.topic, partition.partition)
}

/// Returns the bytes of batches that were appended in the last step of the world.
///
/// They are usually the end of the active segment, but the same step may have appended more, or rolled it.
fn read_appended(world: &World, host: u32, log: LogView<'_>, batches: &[BatchMark]) -> Option<Vec<u8>> {
    let (first, size) = (batches.first()?, batches.iter().map(|batch| batch.size as usize).sum::<usize>());
    let (offset, crc) = (first.base_offset.to_be_bytes(), first.crc.to_be_bytes());
    let find = |bytes: &[u8]| {
        let found =
            bytes.windows(size).rev().find(|at| at.starts_with(&offset) && at.get(17..21) == Some(&crc));
        found.map(<[u8]>::to_vec)
    };
    let active = format!("{}/{:020}.log", log.dir, log.active_segment_base);
    let mut wanted = size.max(1);
    loop {
        let tail = world.file_tail(host, &active, wanted)?;
        match find(&tail) {
            None if tail.len() == wanted => wanted *= 4,
            None => return find(&world.log_segments(host, log.dir)),
            found => return found,
        }
    }
}

/// Visits each record with its leader epoch, and the transaction markers too if `markers` is set.
fn for_each_record(bytes: Vec<u8>, markers: bool, mut visit: impl FnMut(i32, &Record<'_>)) {
    let bytes = Rope::from(Bytes::from(bytes));
    for batch in Batches::new(&bytes).map_while(Result::ok).filter(|b| markers || !b.header.is_control()) {
        let Ok(records) = batch.records(&StdCodecs, MAX_BATCH_BYTES) else { continue };
        for record in records.iter().map_while(Result::ok) {
            visit(batch.header.partition_leader_epoch, &record);
        }
    }
}

/// Returns the index of a text and the number that follows it, or -1 for each that is absent. Splitting off the
/// number gives `shop-250` and `shop-251` one text.
fn encode(bytes: Option<&[u8]>, texts: &mut Texts) -> [i64; 2] {
    let Some(bytes) = bytes else { return [-1, -1] };
    let text = shorten(bytes);
    let stem = text.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = &text[stem.len()..];
    let is_exact = digits.len() <= MAX_DIGITS && (digits == "0" || !digits.starts_with('0'));
    match digits.parse() {
        Ok(number) if is_exact => [texts.index(stem), number],
        _ => [texts.index(&text), -1],
    }
}

/// Returns a short text for a key or value: the text itself, or the first bytes in hexadecimal. The spaces with
/// which a simulated producer pads `NAME-N` are left out.
fn shorten(bytes: &[u8]) -> String {
    let is_binary = |text: &&str| text.chars().take(MAX_CHARS).any(|c| c.is_control() && !c.is_whitespace());
    let Some(text) = std::str::from_utf8(bytes).ok().filter(|text| !is_binary(text)) else {
        let hex: Vec<String> =
            bytes.iter().take(MAX_BINARY_BYTES).map(|byte| format!("{byte:02x}")).collect();
        return format!("0x{}{}", hex.concat(), if bytes.len() > MAX_BINARY_BYTES { "…" } else { "" });
    };
    let text = text.trim_end_matches(' ');
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
