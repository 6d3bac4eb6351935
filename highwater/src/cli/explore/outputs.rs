//! Writes the line and the scenario of each run as it ends.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use search::explore::findings::Run;

use super::{ExploreArgs, Explorer};
use crate::cli::{files, json, out, pages, sweep, write};

/// The destinations of `--jsonl` and `--out`.
pub(super) struct Outputs {
    lines: Option<(PathBuf, BufWriter<File>)>,
    lines_on_stdout: bool,
    saves_all: bool,
}

impl Outputs {
    pub fn open(args: &ExploreArgs) -> Result<Outputs, String> {
        sweep::check_one_stdout(args.reports.json, args.lines_on_stdout())?;
        if let Some(dir) = &args.out {
            std::fs::create_dir_all(dir).map_err(|e| cannot_write(dir, &e))?;
        }
        args.html.as_deref().map_or(Ok(()), pages::prepare)?;
        let [junit, sarif] = args.reports.ci.files();
        files::check(&[], &[("--jsonl", args.jsonl.as_ref()), junit, sarif])?;

        let lines = match args.jsonl.as_ref().filter(|_| !args.lines_on_stdout()) {
            Some(path) => {
                Some((path.clone(), BufWriter::new(File::create(path).map_err(|e| cannot_write(path, &e))?)))
            }
            None => None,
        };
        Ok(Outputs { lines, lines_on_stdout: args.lines_on_stdout(), saves_all: args.out.is_some() })
    }

    pub fn write_run(&mut self, explorer: &Explorer, run: &Run) -> Result<(), String> {
        let seed = run.summary.seed;
        if self.saves_all || explorer.needs_files() && run.cause.is_some() {
            let path = explorer.path(seed);
            write::scenario(&path, &run.text).map_err(|e| cannot_write(&path, &e))?;
        }

        let line = json::to_line(&json::ExploreRun::new(run, explorer.reproduce(seed)));
        if self.lines_on_stdout {
            out::json(&format!("{line}\n"));
        }
        let Some((path, lines)) = &mut self.lines else { return Ok(()) };
        let line = reports::plain::escape_workflow_commands_in_json(&line);
        writeln!(lines, "{line}").and_then(|()| lines.flush()).map_err(|e| cannot_write(path, &e))
    }
}

fn cannot_write(path: &Path, e: &std::io::Error) -> String {
    format!(
        "error: {} cannot be written: {e}\n  = help: choose a path in an existing directory",
        path.display()
    )
}
