//! The options of `highwater run`.

use std::path::PathBuf;

use clap::Args;
use render::svg;

use crate::cli::groups::changes::Changes;
use crate::cli::groups::nodes::KafkaArgs;
use crate::cli::groups::reports::ReportArgs;
use crate::cli::groups::seeds::OneSeed;
use crate::cli::live::LiveArgs;
use crate::cli::stacks::StacksArgs;
use crate::cli::what_if::WhatIfArgs;

const FILES: &str = "Files of the run";

/// Options of `highwater run`.
#[derive(Args, Debug)]
pub struct RunArgs {
    /// A scenario file, a built-in name, a record, or a saved session or failure
    pub scenario: PathBuf,
    /// True if the command was spelled `replay`.
    #[arg(skip)]
    pub is_replay: bool,
    /// Run the seed twice, and name the first event or system call that differs (exits with 5)
    #[arg(long)]
    pub check_determinism: bool,
    /// Prove the causes of all violations and outages and try remedies with the same seed, however long that takes
    #[arg(long)]
    pub verify_remedy: bool,
    #[command(flatten)]
    pub stacks: StacksArgs,
    #[command(flatten)]
    pub changes: Changes,
    #[command(flatten)]
    pub what_if: WhatIfArgs,
    #[command(flatten)]
    pub seed: OneSeed,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    /// Write the logs of Apache Kafka's nodes to this directory, with the times of the report
    #[arg(long, value_name = "DIR", requires = "KafkaArgs")]
    pub kafka_logs: Option<PathBuf>,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reports: ReportArgs,
    /// Write the run as a single HTML page that works offline
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Write a record of the run, for `highwater replay`
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub record: Option<PathBuf>,
    /// Write the final state of the nodes' disks to this directory, which must be new or empty
    #[arg(long, value_name = "DIR", help_heading = FILES)]
    pub keep_disks: Option<PathBuf>,
    /// Write the client history in EDN, for Jepsen's Kafka checker or `highwater check`
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub edn: Option<PathBuf>,
    /// Write all that programs print, with the time, process and stream of each line
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub output: Option<PathBuf>,
    /// Write a film of the run: all events as JSON, compressed if the name ends in .gz
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub film: Option<PathBuf>,
    /// Write an SVG picture for slides and papers
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub svg: Option<PathBuf>,
    /// Subject of the picture: orders-0 for the ISR, logs:orders-0 for the replicas' logs, group:billing for
    /// a group's assignments [default: the most informative]
    ///
    /// transactions:orders-0 adds the last stable offset to the logs, and quorum:controllers shows the quorum's
    /// leader, voters and observers. program:billing follows an input through a program.
    #[arg(long, value_name = "WHAT", requires = "svg", value_parser = svg::parse_selection, help_heading = FILES)]
    pub svg_of: Option<svg::Selection>,
    /// The time that the picture shows, such as 19.3s [default: the turning point of the run]
    #[arg(long, value_name = "TIME", requires = "svg", value_parser = svg::parse_time, help_heading = FILES)]
    pub svg_at: Option<i64>,
    /// Write Kafka's requests and responses as a capture for Wireshark (pcapng)
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub pcap: Option<PathBuf>,
    /// Write one line for each item of the digest to this file
    #[arg(long, value_name = "FILE", help_heading = FILES)]
    pub trace: Option<PathBuf>,
}
