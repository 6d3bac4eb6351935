//! The options that `-h` shows. `--help` shows all of them.

use clap::Command;

/// The options that most users of a command need, by their long names. A command that is not here has only a few.
#[rustfmt::skip]
const COMMON_OPTIONS: &[(&str, &[&str])] = &[
    ("run", &["seed", "variant", "set", "what-if", "fail-on-loss", "html", "record", "json", "verbose", "quiet"]),
    ("replay", &["what-if", "allow-programs", "html", "json", "verbose", "quiet"]),
    ("sweep", &["max-faults", "against", "seeds", "jobs", "budget", "until-violation", "variant", "set", "fail-on-loss", "html", "junit", "json"]),
    ("shrink", &["seed", "variant", "set", "fail-on-loss", "violation", "out", "budget"]),
    ("test", &["from", "to", "guarantee", "value", "env", "instances", "with", "skip", "seeds", "budget", "html", "junit"]),
    ("audit", &["cluster", "max-faults", "against", "max-outage", "skip", "replay", "set", "budget", "html", "json"]),
    ("compare", &["kafka", "kafka-home", "seed", "variant", "set", "json"]),
    ("matrix", &["acks", "min-isr", "replicas", "unclean", "flush", "seeds", "json", "markdown"]),
    ("explore", &["seeds", "jobs", "budget", "out", "json"]),
    ("page", &["out", "seed", "variant", "set", "films-only"]),
    ("up", &["cluster", "brokers", "controllers", "dir", "port", "set", "topic", "fast", "ui", "json"]),
];

/// Hides all but the common options of a command from `-h`.
pub fn hide_rare_options(command: Command) -> Command {
    let Some((_, common)) = COMMON_OPTIONS.iter().find(|(name, _)| *name == command.get_name()) else {
        return command;
    };
    command.mut_args(|arg| {
        let is_rare = arg.get_long().is_some_and(|long| !common.contains(&long));
        arg.hide_short_help(is_rare)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_only_options_that_exist() {
        let mut cli = crate::cli::command();
        cli.build();
        for (name, options) in COMMON_OPTIONS {
            let command = cli.find_subcommand(name).unwrap();
            for option in *options {
                assert!(
                    command.get_arguments().any(|arg| arg.get_long() == Some(*option)),
                    "{name} --{option}"
                );
            }
        }
    }
}
