//! Reads what a JVM of Apache Kafka has printed.

use std::collections::BTreeSet;

const LEVELS: [&str; 6] = ["TRACE ", "DEBUG ", "INFO ", "WARN ", "ERROR ", "FATAL "];
const MAX_QUOTED_LINES: usize = 4;
const MAX_QUOTED_CHARS: usize = 400;

fn starts_entry(line: &str) -> bool {
    LEVELS.iter().any(|level| line.starts_with(level))
}

/// Returns the last error in a log with its exceptions, or else the last lines, without stack frames.
pub fn last_error(log: &str) -> String {
    let is_frame = |line: &&str| line.starts_with("at ") || line.starts_with("... ");
    let lines: Vec<&str> =
        log.lines().map(str::trim).filter(|line| !line.is_empty() && !is_frame(line)).collect();
    let is_error = |line: &&str| line.starts_with("ERROR ") || line.starts_with("FATAL ");
    let quoted = match lines.iter().rposition(is_error) {
        Some(first) => {
            let length = 1 + lines[first + 1..].iter().take_while(|line| !starts_entry(line)).count();
            &lines[first..first + length]
        }
        None => &lines[lines.iter().rposition(|line| starts_entry(line)).map_or(0, |last| last + 1)..],
    };
    // The first line says what has failed, and the last ones name the root cause.
    let skipped = quoted.len().saturating_sub(MAX_QUOTED_LINES);
    let quoted = quoted.iter().take(1).chain(quoted.iter().skip(1 + skipped));
    let quoted: Vec<String> = quoted.map(|line| line.chars().take(MAX_QUOTED_CHARS).collect()).collect();
    if quoted.is_empty() { "it has ended without an error in its log".to_owned() } else { quoted.join(" / ") }
}

/// Returns the names of a node's settings, which it lists at its start. Unlike DescribeConfigs, that includes the
/// internal ones. Each line has `prefix_chars` characters before Kafka's text.
pub fn setting_names(log: &str, prefix_chars: usize) -> BTreeSet<String> {
    let lines = log.lines().filter_map(|line| line.get(prefix_chars..));
    let listed = lines.skip_while(|line| !line.contains("KafkaConfig values:")).skip(1);
    let names = listed.map_while(|line| Some(line.strip_prefix('\t')?.split_once(" =")?.0));
    names.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_error_is_quoted_with_its_causes() {
        let log = "ERROR A earlier\nINFO B starting\nERROR Kafka$ Exiting\njava.lang.X: outer\n\tat a.B(B.java:1)\n\
                   Caused by: java.lang.Y: inner\n\t... 3 more\nINFO Kafka$ shutting down\n";
        assert_eq!(
            last_error(log),
            "ERROR Kafka$ Exiting / java.lang.X: outer / Caused by: java.lang.Y: inner"
        );
        assert_eq!(
            last_error("INFO A ok\nTerminating due to OutOfMemoryError\n"),
            "Terminating due to OutOfMemoryError"
        );
        assert_eq!(last_error("INFO A ok\n"), "it has ended without an error in its log");
    }

    #[test]
    fn settings_are_those_of_the_node() {
        let log = "1 INFO OtherConfig values: \n1 \tother = 1\n1 INFO KafkaConfig values: \n1 \ta.b = \n1 \tc = [x]\n1 \n1 \td = 1\n";
        assert_eq!(Vec::from_iter(setting_names(log, 2)), ["a.b", "c"]);
    }
}
