//! Fuzzes the commands that are read from reports: none panics, and its words survive being quoted again.
#![no_main]

use libfuzzer_sys::fuzz_target;
use scenario::text::{quote_argument, split_printed_command};

fuzz_target!(|line: &str| {
    let Some(words) = split_printed_command(line) else { return };
    // Only PowerShell doubles these, so a word for a POSIX shell that has them is ambiguous.
    if words.iter().any(|word| ["‘‘", "’’", "‚‚", "‛‛"].iter().any(|pair| word.contains(pair)))
    {
        return;
    }

    let quoted: Vec<_> = words.iter().map(|word| quote_argument(word)).collect();
    assert_eq!(split_printed_command(&quoted.join(" ")), Some(words));
});
