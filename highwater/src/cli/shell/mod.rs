//! `highwater shell`: the terminal, or the pipe, in front of the lab host.

use std::io::{BufRead, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use clap::Args;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::history::DefaultHistory;
use rustyline::{CompletionType, Config, Context, Editor, Helper, Highlighter, Hinter, Validator};
use shell::{Alias, Reply, Shell};

use super::{import, load, out, refuse};

mod clock;

/// By this, a file is known that an earlier `save` has written.
const SAVED: &str = "\"title\": \"A session on the lab host\"";

/// Options of `highwater shell`.
#[derive(Args, Debug)]
pub struct ShellArgs {
    /// A scenario whose cluster, topics and clients the session has; its steps are not played. Or the
    /// docker-compose.yml of your lab, or the server.properties of every server. Without any: three brokers and a
    /// controller
    #[arg(value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// The seed; drawn from the operating system and printed unless given
    #[arg(long)]
    pub seed: Option<u64>,
}

/// Runs a session; the exit code of its last command.
pub fn shell(args: &ShellArgs) -> u8 {
    let seed = args.seed.unwrap_or_else(crate::source::random_seed);
    let shell = match args.files.as_slice() {
        [] => Ok(Shell::new(None, seed)),
        [one] if !is_of_a_cluster(one) => {
            let document =
                load(one).and_then(|sheet| sheet.document(None, &[]).map_err(|why| why.to_string()));
            document.map(|document| Shell::new(Some(document), seed))
        }
        files => of_files(files, seed),
    };
    let shell = match shell {
        Ok(shell) => shell,
        Err(why) => return refuse(&why),
    };
    if std::io::stdin().is_terminal() && std::io::stdout().is_terminal() {
        out::tell(&format!("seed {seed}; type the commands of your lab sheet, or `help`"));
        terminal(shell)
    } else {
        out::tell(&format!("seed {seed}"));
        script(shell.with_sheet())
    }
}

/// Whether a file is that of a real cluster, and no scenario.
fn is_of_a_cluster(path: &Path) -> bool {
    let ending = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    ["yml", "yaml", "properties"].contains(&ending.as_str())
}

/// A shell on the cluster of a compose file, or of properties files. What has no counterpart is said.
fn of_files(files: &[PathBuf], seed: u64) -> Result<Shell, String> {
    if let Some(other) = files.iter().find(|path| path.extension().is_some_and(|ending| ending == "json")) {
        return Err(format!(
            "error: {}: a scenario stands alone\n  = help: highwater shell {}",
            other.display(),
            sim::text::file_word(other)
        ));
    }
    let (imported, texts) = import::imported(files, &[])?;
    for line in imported.scenario.lines().map_while(|line| line.strip_prefix("//")) {
        out::tell(line.strip_prefix(' ').unwrap_or(line));
    }
    let sheet =
        sim::scenario::parse(Path::new("imported.json"), imported.scenario).map_err(|e| e.to_string())?;
    let document = sheet.document(None, &[]).map_err(|why| why.to_string())?;
    let alias =
        |stand: ::import::Stand| Alias { node: stand.node, names: stand.names, addresses: stand.addresses };
    let aliases = imported.nodes.into_iter().map(alias).collect();
    Ok(Shell::new(Some(document), seed).with_files(aliases, &texts))
}

/// Lines from a pipe or a file.
fn script(mut shell: Shell) -> u8 {
    let mut input = std::io::stdin().lock();
    let mut line = Vec::new();
    loop {
        line.clear();
        match input.read_until(b'\n', &mut line) {
            Ok(0) => break,
            Ok(_) => {}
            Err(error) => return refuse(&format!("error: standard input cannot be read: {error}")),
        }
        let text = String::from_utf8_lossy(&line);
        let reply = shell.line(text.trim_end_matches('\n'));
        if let Some((path, _)) = &reply.edit {
            out::tell(&format!(
                "  = note: there is no editor in a script; a line is added by: echo broker.id=1 >> {path}"
            ));
        }
        if show(&reply) || out::closed() {
            return shell.status();
        }
    }
    show(&shell.finish());
    shell.status()
}

/// A person at a terminal.
fn terminal(shell: Shell) -> u8 {
    let shell = Arc::new(Mutex::new(shell));
    let config = Config::builder().completion_type(CompletionType::List).auto_add_history(true).build();
    let mut editor: Editor<Words, DefaultHistory> = match Editor::with_config(config) {
        Ok(editor) => editor,
        Err(error) => return refuse(&format!("error: this terminal cannot be used: {error}")),
    };
    editor.set_helper(Some(Words(shell.clone())));
    loop {
        let (prompt, pace) = {
            let shell = held(&shell);
            (shell.prompt(), shell.pace())
        };
        let clock = match (pace, editor.create_external_printer()) {
            (Some(_), Ok(printer)) => Some(clock::start(shell.clone(), printer)),
            _ => None,
        };
        let line = editor.readline(&prompt);
        drop(clock);
        let reply = match line {
            Ok(line) => held(&shell).line(&line),
            Err(ReadlineError::Interrupted) => held(&shell).interrupt(),
            Err(ReadlineError::Eof) => held(&shell).end_of_input(),
            Err(error) => return refuse(&format!("error: the terminal cannot be read: {error}")),
        };
        if let Some((path, text)) = &reply.edit {
            match edited(path, text) {
                Ok(text) => held(&shell).edited(path, &text),
                Err(why) => out::tell(&why),
            }
        }
        if show(&reply) {
            return held(&shell).status();
        }
    }
}

/// The session. Whoever held it last and panicked has ended the program.
fn held(shell: &Mutex<Shell>) -> MutexGuard<'_, Shell> {
    shell.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}

/// Shows a reply and writes its files; whether it was the last.
fn show(reply: &Reply) -> bool {
    // Kafka's tools print what records hold as it is. A terminal would obey it.
    if std::io::stdout().is_terminal() {
        out::plain(&folded(&columns(&reply.text), out::width()));
    } else {
        out::print(&reply.text);
    }
    for (name, text) in &reply.files {
        if let Err(why) = write(Path::new(name), text) {
            out::tell(&why);
        }
    }
    reply.left
}

/// A text whose notes are broken between words. What a tool has printed stays as it is.
fn folded(text: &str, width: usize) -> String {
    let options = textwrap::Options::new(width.max(20)).subsequent_indent("          ").break_words(false);
    let fold = |line: &str| match line.strip_suffix('\n').unwrap_or(line) {
        note if note.starts_with("  = ") && note.len() > width => textwrap::fill(note, &options) + "\n",
        _ => line.to_owned(),
    };
    text.split_inclusive('\n').map(fold).collect()
}

/// A text with spaces in the place of tabs, up to the next column that is a multiple of eight.
pub(super) fn columns(text: &str) -> String {
    let mut spread = String::new();
    let mut column = 0;
    for c in text.chars() {
        match c {
            '\t' => {
                let width = 8 - column % 8;
                spread.push_str(&" ".repeat(width));
                column += width;
                continue;
            }
            '\n' => column = 0,
            _ => column += 1,
        }
        spread.push(c);
    }
    spread
}

/// Writes a saved session. Only an earlier one is written over.
fn write(path: &Path, text: &str) -> Result<(), String> {
    let shown = path.display();
    if path.exists() && !std::fs::read_to_string(path).is_ok_and(|old| old.contains(SAVED)) {
        return Err(format!(
            "error: {shown} exists and is no saved session\n  = help: save under another name"
        ));
    }
    std::fs::write(path, text).map_err(|error| format!("error: {shown} cannot be written: {error}"))
}

/// A file of the lab host, as the user's editor leaves it.
#[expect(
    clippy::disallowed_methods,
    reason = "which editor a user likes, and where a copy lies beside those of other sessions, is no part of a run"
)]
fn edited(path: &str, text: &str) -> Result<String, String> {
    let editor =
        ["VISUAL", "EDITOR"].iter().find_map(|name| std::env::var(name).ok()).unwrap_or("vi".to_owned());
    let name = path.rsplit('/').next().unwrap_or("file");
    let real = std::env::temp_dir().join(format!("highwater-{}-{name}", std::process::id()));
    let failed =
        |error: std::io::Error| format!("error: {editor} {}: {error}\n  = help: set EDITOR", real.display());
    // Nobody else's file, and no link to one, is written over.
    let mut copy = std::fs::File::create_new(&real).map_err(failed)?;
    copy.write_all(text.as_bytes()).map_err(failed)?;
    let mut words = editor.split_whitespace();
    let ended = std::process::Command::new(words.next().unwrap_or("vi")).args(words).arg(&real).status();
    let text = ended.and_then(|_| std::fs::read_to_string(&real));
    // Whatever became of the editor, nobody needs the copy any more.
    let _ = std::fs::remove_file(&real);
    text.map_err(failed)
}

/// Completes words by asking the session.
#[derive(Hinter, Highlighter, Validator, Helper)]
struct Words(Arc<Mutex<Shell>>);

impl Completer for Words {
    type Candidate = String;

    fn complete(&self, line: &str, at: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        let begun = &line[..at];
        let start = begun.rfind(char::is_whitespace).map_or(0, |space| space + 1);
        let mut words = held(&self.0).completions(begun);
        if let [word] = words.as_mut_slice()
            && !word.ends_with('/')
        {
            word.push(' ');
        }
        Ok((start, words))
    }
}
