//! All command-line tests in one binary, so that they are linked once and tests that wait for real nodes
//! overlap with others. Only `meta.rs` is separate, because it is also built with the `nondeterministic`
//! feature.

#![expect(clippy::disallowed_methods, reason = "tests write the files that a user would")]

mod against;
mod audit;
mod audit_files;
mod audit_folder;
mod audit_verdict;
#[cfg(unix)]
mod broker;
mod causes;
mod check_scenarios;
mod ci_guide;
mod cli {
    mod new;
}
mod clusters;
mod combined_failures;
mod command_line;
mod conditions;
mod control;
mod course;
#[cfg(unix)]
mod descriptors;
mod docs;
mod environments;
mod experiments;
mod fail_on_loss;
mod files_and_output;
mod film;
mod forecast;
mod format_reference;
mod functions;
mod generated_docs;
mod golden;
mod grade;
mod harm;
mod help;
#[cfg(unix)]
mod help_examples;
mod histories;
mod import;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod input_files;
mod invariant_outputs;
mod keep_disks;
mod kills;
#[cfg(unix)]
mod kinds_of_files;
mod layers;
mod lessons;
mod library;
mod library_failures;
mod live;
#[cfg(unix)]
mod live_programs;
mod matrix;
#[cfg(unix)]
mod output_options;
mod overrides;
mod overview;
#[cfg(unix)]
mod printed_commands;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod programs;
mod project;
mod records;
mod scenario_advice;
mod scenario_errors;
mod secrets;
mod shared_cluster;
mod shared_options;
mod sheets;
mod shell;
mod short_runs;
mod shrink;
mod sweep_findings;
mod sweep_of_plans;
mod sweep_of_several;
#[path = "../../sim/tests/sweeps.rs"]
mod sweeps;
mod terminal;
mod test_cluster;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod test_command;
mod ui;
#[cfg(target_os = "linux")]
mod undone_work;
mod up;
mod up_dir;
mod upgrade;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod variables;
mod verdict_first;
mod verdicts;
#[cfg(unix)]
mod what_if;
#[cfg(unix)]
mod whole_files;
#[cfg(windows)]
mod windows;
mod wrong_turns;
