//! Writes the history as a file: a header for human readers, then one line of EDN per entry.

use std::fmt::Write;

use client::MessageId;
use history::operations::Operations;
use jepsen::{F, Kind};

use super::{Entry, Export, Mop, Payload, Process, Role, Value};

impl Export {
    /// Renders the history with times relative to `origin`. Operations that are still open are completed
    /// first. `programs` is required if the scenario has any.
    pub(crate) fn into_edn(mut self, origin: u64, programs: Option<&Operations>) -> String {
        let now = self.entries.last().map_or(origin, |entry| entry.at);
        for client_index in self.clients.keys().copied().collect::<Vec<_>>() {
            self.close(now, client_index);
        }
        if let Some(operations) = programs {
            self.add_programs(operations, now);
        }
        let numbers = self.entries.iter().flat_map(|entry| match &entry.payload {
            Payload::Mops(mops) => mops.as_slice(),
            _ => &[],
        });
        let sent = numbers.filter_map(|mop| match mop {
            Mop::Send { value, .. } => Some(self.number(*value, 0)),
            Mop::Poll(_) => None,
        });
        let stride = sent.max().map_or(1, |max| 10u64.saturating_pow(max.checked_ilog10().unwrap_or(0) + 1));
        let mut text = self.header(stride);
        for (index, entry) in self.entries.iter().enumerate() {
            self.line(&mut text, index, entry, origin, stride);
        }
        text
    }

    /// Completes a client's operations that are still open at the end of the run.
    fn close(&mut self, at: u64, client_index: usize) {
        let open = match self.clients.get(&client_index).map(|client| &client.role) {
            Some(Role::Producer { open, .. }) => !open.is_empty(),
            Some(Role::Copier { open, .. }) => open.is_some(),
            _ => false,
        };
        if open {
            self.exited(at, client_index);
        }
    }

    /// Returns the comment header that explains the keys, values and processes.
    fn header(&self, stride: u64) -> String {
        // A name with a line break would end the comment.
        let line = account::plain::sanitize_line;
        let title = line(&self.title);
        let mut text = format!("; The clients' history of {title}, as Jepsen's Kafka checker reads it.\n");
        for (key, (topic, partition)) in self.keys.iter().enumerate() {
            let _ = writeln!(text, "; key {key}: {}-{partition}", line(topic));
        }
        let count = self.producers.len();
        for (index, name) in self.producers.iter().enumerate() {
            let value = if count == 1 { "N".to_owned() } else { format!("{count} * N + {index}") };
            let _ = match self.program_processes.iter().any(|(program, _)| program == name) {
                true => writeln!(text, "; value {value}: the N-th record that {} sent", line(name)),
                false => writeln!(text, "; value {value}: message {}-N", line(name)),
            };
        }
        if self.copies.values().any(|copies| *copies > 1) {
            let _ = writeln!(
                text,
                "; value V + C * {stride}: the C-th further copy of message V in another topic, after an abort"
            );
        }
        for client in self.clients.values().filter(|client| !client.processes.is_empty()) {
            let _ = writeln!(text, "; {}: {}", client.name, ranges(&client.processes));
        }
        for (name, processes) in &self.program_processes {
            let _ = writeln!(
                text,
                "; {}, one for each send, transaction and fetch: {}",
                line(name),
                ranges(processes)
            );
        }
        for reader in self.readers.values() {
            let _ = writeln!(text, "; the reader of everything at the end: process {reader}");
        }
        if self.foreign > 0 {
            let _ = writeln!(
                text,
                "; {} polled records that no producer of the scenario wrote are left out",
                self.foreign
            );
        }
        text
    }

    pub(super) fn number(&self, value: Value, stride: u64) -> u64 {
        let count = self.producers.len() as u64;
        u64::from(value.message.number) * count
            + u64::from(value.message.client)
            + u64::from(value.copy) * stride
    }

    /// Determines which copy of a message a polled record is.
    fn value_at(&self, key: usize, offset: i64, message: MessageId) -> Value {
        let copy_at_offset = self
            .copy_at_offset
            .get(&(key, offset))
            .filter(|copy_at_offset| copy_at_offset.message == message);
        copy_at_offset.copied().unwrap_or(Value { message, copy: 0 })
    }

    fn line(&self, text: &mut String, index: usize, entry: &Entry, origin: u64, stride: u64) {
        let Entry { at, process, kind, f, payload, error, rebalanced } = entry;
        let time = at.saturating_sub(origin);
        let _ = write!(
            text,
            "{{:index {index}, :time {time}, :process {process}, :type :{}, :f :{}, :value ",
            kind.keyword(),
            f.keyword()
        );
        let invokes = *kind == Kind::Invoke;
        match payload {
            Payload::Nothing => text.push_str("nil"),
            Payload::Keys(keys) => {
                let keys: Vec<String> = keys.iter().map(usize::to_string).collect();
                let _ = write!(text, "[{}]", keys.join(" "));
            }
            Payload::Mops(mops) => {
                text.push('[');
                for (i, mop) in mops.iter().enumerate() {
                    text.push_str(if i > 0 { " " } else { "" });
                    self.mop(text, mop, invokes, *kind == Kind::Ok, stride);
                }
                text.push(']');
            }
        }
        if let Some(error) = error {
            let _ = write!(text, ", :error :{}", error.to_ascii_lowercase().replace('_', "-"));
        }
        if !rebalanced.is_empty() {
            let keys: Vec<String> = rebalanced.iter().map(usize::to_string).collect();
            let _ = write!(text, ", :rebalance-log [{{:keys [{}]}}]", keys.join(" "));
        }
        if *f == F::Assign && self.readers.values().any(|reader| reader == process) {
            text.push_str(", :seek-to-beginning? true");
        }
        text.push_str("}\n");
    }

    fn mop(&self, text: &mut String, mop: &Mop, invokes: bool, happened: bool, stride: u64) {
        match mop {
            Mop::Send { key, offset, value } => {
                let number = self.number(*value, stride);
                let _ = match offset {
                    Some(offset) => write!(text, "[:send {key} [{offset} {number}]]"),
                    None if happened => write!(text, "[:send {key} [nil {number}]]"),
                    None => write!(text, "[:send {key} {number}]"),
                };
            }
            Mop::Poll(_) if invokes => text.push_str("[:poll]"),
            Mop::Poll(parts) => {
                text.push_str("[:poll {");
                // Omit keys without records: an empty list would make a checker forget the position.
                for (i, (key, records)) in parts.iter().filter(|(_, records)| !records.is_empty()).enumerate()
                {
                    let _ = write!(text, "{}{key} [", if i > 0 { ", " } else { "" });
                    for (i, (offset, message)) in records.iter().enumerate() {
                        let number = self.number(self.value_at(*key, *offset, *message), stride);
                        let _ = write!(text, "{}[{offset} {number}]", if i > 0 { " " } else { "" });
                    }
                    text.push(']');
                }
                text.push_str("}]");
            }
        }
    }
}

/// Formats ascending process numbers as ranges.
fn ranges(processes: &[Process]) -> String {
    let mut runs: Vec<(Process, Process)> = Vec::new();
    for &process in processes {
        match runs.last_mut() {
            Some((_, last)) if *last + 1 == process => *last = process,
            _ => runs.push((process, process)),
        }
    }
    let words: Vec<String> = runs
        .iter()
        .map(|(first, last)| if first == last { first.to_string() } else { format!("{first}-{last}") })
        .collect();
    let one = processes.len() == 1;
    format!("{} {}", if one { "process" } else { "processes" }, words.join(", "))
}
