//! Finds out what a command is: Kafka's, docker's, the shell's own, or something that this lab does not have.

use std::sync::Arc;

use wire::sorted::SortedMap;

use crate::deed::Deed;
use crate::docker::inner;
use crate::filter::{self, Filter, text_of};
use crate::host::Host;
use crate::parse::{Unread, parse};
use crate::script::Outcome;
use crate::task::{Body, Frame, Io, Place, Script, Source};
use crate::{builtins, foreign, kcat, look, rate, seen, sums};

/// Words before a command that change nothing here.
const BEFORE: [&str; 7] = ["sudo", "nohup", "time", "winpty", "exec", "command", "env"];

/// Words that the language of the shell has for itself.
const RESERVED: [&str; 12] =
    ["while", "until", "for", "if", "case", "function", "{", "!", "[[", "do", "then", "time"];

/// What is neither a tool, a filter nor a small command.
const OTHERS: [&str; 40] = [
    "docker",
    "docker-compose",
    "podman",
    "kafka-server-start",
    "kafka-server-stop",
    "kafka-storage",
    "jps",
    "ps",
    "sleep",
    "wait",
    "watch",
    "bash",
    "sh",
    "eval",
    "exit",
    "logout",
    "break",
    "continue",
    "return",
    "local",
    "declare",
    "shift",
    "let",
    "jobs",
    "kill",
    "pkill",
    "killall",
    "status",
    "why",
    "rate",
    "help",
    "read",
    "xargs",
    "timeout",
    "back",
    "history",
    "pace",
    "tab",
    "save",
    "fg",
];

/// Kafka's tool of this name, without folder and ending.
pub fn kafka_tool(word: &str) -> Option<String> {
    let name = plain_name(word);
    sim::scenario::tools().contains(&name).then(|| name.to_owned())
}

/// A command's name without its folder and without `.sh`.
pub fn plain_name(word: &str) -> &str {
    let name = word.rsplit(['/', '\\']).next().unwrap_or(word);
    name.strip_suffix(".sh").or_else(|| name.strip_suffix(".bat")).unwrap_or(name)
}

impl Host {
    /// Whether there is an answer to a command of this name, and be it what to do instead.
    pub fn knows(&self, place: &Place, word: &str) -> bool {
        let name = plain_name(word);
        word.contains(['=', '$', '(', '`', ';'])
            || [&RESERVED[..], &BEFORE, &OTHERS, &foreign::EDITORS].iter().any(|names| names.contains(&name))
            || kafka_tool(name).is_some()
            || builtins::NAMES.contains(&name)
            || filter::NAMES.contains(&name)
            || foreign::instead(name).is_some()
            || place.functions.contains_key(name)
            || place.variables.contains_key(&builtins::alias(name))
            || self.files.text(&crate::files::absolute(&place.cwd, word)).is_some()
    }

    /// Runs a command, or says what becomes of it.
    pub fn dispatch(&mut self, script: &mut Script, io: &Io, mut words: Vec<String>) -> Outcome {
        while words.len() > 1 && BEFORE.contains(&words[0].as_str()) {
            words.remove(0);
            while words.len() > 1 && (words[0].starts_with('-') || words[0].contains('=')) {
                words.remove(0);
            }
        }
        // `sudo -i`, `sudo su`
        if words[0].starts_with('-') || words[0] == "su" && words.iter().all(|word| word != "-c") {
            return self.another_shell(script, io);
        }
        let key = builtins::alias(&words[0]);
        if let Some(text) = script.place.variables.get(&key) {
            // Inside, the name means what it meant before.
            let mut place = script.place.clone();
            place.variables.remove(&key);
            let rest: String = words[1..].iter().map(|word| format!(" {}", sim::text::word(word))).collect();
            return inner(&format!("{text}{rest}"), place)
                .map_or_else(|why| self.fail(io, &format!("bash: {why}")), Outcome::Runs);
        }
        if let Some(body) = script.place.functions.get(&words[0]) {
            return Outcome::Calls(body.clone(), Some(words.split_off(1)));
        }
        foreign::of_today(&mut words);
        let name = plain_name(&words[0]).to_owned();
        if kafka_tool(&name).is_some() {
            words[0] = name;
            return self.kafka(&script.place, io, words);
        }
        match name.as_str() {
            "docker" | "docker-compose" | "podman" => self.docker(script, io, &words),
            "kafka-server-start" => self.start_server(&script.place, io, &words),
            "kafka-server-stop" => self.stop_servers(&script.place, io),
            "kafka-storage" => self.storage(io, &words),
            "jps" | "ps" => {
                let text = self.processes(&words);
                self.write(&io.out, &text);
                Outcome::Ended(0)
            }
            "kcat" | "kafkacat" => match kcat::of_today(&words, matches!(io.input, Source::Pipe(_))) {
                Ok(today) => {
                    let shown: Vec<_> = today.iter().map(|word| sim::text::word(word)).collect();
                    self.write(&io.err, &format!("  = note: {name} is taken for {}\n", shown.join(" ")));
                    self.kafka(&script.place, io, today)
                }
                Err(why) => self.fail(io, &why),
            },
            _ if builtins::NAMES.contains(&name.as_str()) => {
                words[0] = name;
                let done = self.builtin(&mut script.place, &words);
                self.write(&io.err, &done.err);
                let is_read = self.write(&io.out, &done.out);
                Outcome::Ended(if is_read { done.status } else { 141 })
            }
            _ if filter::NAMES.contains(&name.as_str()) => {
                words[0] = name;
                self.filter(script, io, &words)
            }
            _ => self.control(script, io, &name, words),
        }
    }

    /// What has to do with the shell itself and with time.
    fn control(&mut self, script: &mut Script, io: &Io, name: &str, words: Vec<String>) -> Outcome {
        let first = words.get(1).map_or("", String::as_str);
        match name {
            "sleep" | "wait" if !first.is_empty() => match span(first) {
                Some(span) => Outcome::Sleeps(span),
                None => self.fail(io, &format!("{name}: {first}: expected a time such as 10s, 500ms or 2m")),
            },
            "xargs" => self.xargs(script, io, &words),
            "timeout" => self.timeout(script, io, &words),
            "ssh" if words.iter().skip(1).filter(|word| !word.starts_with('-')).count() == 1 => {
                self.another_shell(script, io)
            }
            "wait" => Outcome::Waits(self.jobs.iter().map(|job| job.task).collect()),
            "watch" => self.watch(script, io, &words),
            "source" | "." if self.script_at(script, first).is_some() => {
                let text = self.script_at(script, first).unwrap_or_default();
                self.read_script(io, &text, None)
            }
            "bash" | "sh" | "eval" => self.inner_shell(script, io, &words),
            "exit" | "logout" => {
                script.frames.clear();
                if !script.typed || !script.place.leave() {
                    script.status = first.parse().unwrap_or(script.status);
                    self.left |= script.typed;
                }
                Outcome::Ended(script.status)
            }
            "break" | "continue" => {
                let is_loop = |frame: &Frame| matches!(frame, Frame::Loop { .. } | Frame::For(..));
                let Some(at) = script.frames.iter().rposition(is_loop) else {
                    let why = "only meaningful in a `for', `while', or `until' loop";
                    return self.fail(io, &format!("bash: {name}: {why}"));
                };
                script.frames.truncate(if name == "break" { at } else { at + 1 });
                Outcome::Ended(0)
            }
            "return" | "local" | "declare" | "shift" | "let" => self.in_function(script, io, &words),
            "jobs" => {
                let line = |job: &crate::host::Job| format!("[{}]  Running  {}\n", job.number, job.text);
                let text: String = self.jobs.iter().map(line).collect();
                self.write(&io.out, &text);
                Outcome::Ended(0)
            }
            "kill" | "pkill" | "killall" => self.kill(io, &words),
            "status" | "why" | "rate" => self.look(io, name, &words[1..]),
            "help" => {
                self.write(&io.out, crate::HELP);
                Outcome::Ended(0)
            }
            _ if foreign::EDITORS.contains(&name) => self.edit(script, io, first),
            // `./create-topics.sh`
            _ if words[0].contains('/') && self.script_at(script, &words[0]).is_some() => {
                let words = [vec!["bash".to_owned()], words].concat();
                self.inner_shell(script, io, &words)
            }
            _ => self.unknown(io, name, &words),
        }
    }

    /// Shows the cluster: how it is, why it is so, or how fast.
    fn look(&mut self, io: &Io, name: &str, words: &[String]) -> Outcome {
        let Some(lab) = &mut self.lab else {
            self.write(&io.out, "no cluster runs: docker compose up -d starts one\n");
            return Outcome::Ended(0);
        };
        let shown = match name {
            "status" => lab.see(seen::everything).map(|()| look::status(lab)),
            "why" => Ok(look::why(lab)),
            _ => rate::rate(lab, words),
        };
        match shown {
            Ok(text) => {
                self.write(&io.out, &text);
                Outcome::Ended(0)
            }
            Err(why) => self.fail(io, &format!("{name}: {why}")),
        }
    }

    /// A shell inside this one, of another user or on another machine: here it is the same.
    fn another_shell(&mut self, script: &mut Script, io: &Io) -> Outcome {
        if script.typed && io.input == Source::Terminal {
            script.place.enter(script.place.on.clone());
        }
        Outcome::Ended(0)
    }

    /// `xargs [-I{}] [-n 1] COMMAND`: lines become arguments.
    fn xargs(&mut self, script: &Script, io: &Io, words: &[String]) -> Outcome {
        let mut rest = &words[1..];
        let (mut mark, mut single) = (None, false);
        while let Some(option) = rest.first().and_then(|word| word.strip_prefix('-')) {
            rest = &rest[1..];
            let (letter, glued) = option.split_at(option.chars().next().map_or(0, char::len_utf8));
            if !["I", "n", "L", "P", "d"].contains(&letter) {
                continue;
            }
            let value = if glued.is_empty() { rest.first().cloned() } else { Some(glued.to_owned()) };
            rest = if glued.is_empty() { rest.get(1..).unwrap_or_default() } else { rest };
            match letter {
                "I" => mark = value.filter(|value| !value.is_empty()),
                _ => single |= matches!(letter, "n" | "L") && value.as_deref() == Some("1"),
            }
        }
        let quoted =
            |text: &str| if text.is_empty() { String::new() } else { sim::text::word(text).into_owned() };
        let of_word = |word: &String| match &mark {
            Some(mark) if word.contains(mark.as_str()) => {
                word.split(mark.as_str()).map(quoted).collect::<Vec<_>>().join("\"$line\"")
            }
            _ => sim::text::word(word).into_owned(),
        };
        let command = match rest {
            [] => "echo".to_owned(),
            rest => rest.iter().map(of_word).collect::<Vec<_>>().join(" "),
        };
        let text = match mark {
            Some(_) => format!("while read -r line; do {command}; done; true"),
            None if single => format!("for word in $(cat); do {command} \"$word\"; done"),
            None => format!("{command} $(cat)"),
        };
        inner(&text, script.place.clone())
            .map_or_else(|why| self.fail(io, &format!("xargs: {why}")), Outcome::Runs)
    }

    /// `timeout 5 COMMAND`
    fn timeout(&mut self, script: &Script, io: &Io, words: &[String]) -> Outcome {
        let mut rest = &words[1..];
        while let Some(option) = rest.first().filter(|word| word.starts_with('-')) {
            let width = if ["-s", "-k"].contains(&option.as_str()) { 2 } else { 1 };
            rest = rest.get(width..).unwrap_or_default();
        }
        let Some((time, command)) = rest.split_first().filter(|(_, command)| !command.is_empty()) else {
            return self
                .fail(io, "timeout: expected a time and a command: timeout 10 kafka-console-consumer …");
        };
        let Some(time) = span(time) else {
            return self.fail(io, &format!("timeout: invalid time interval '{time}'"));
        };
        let text: Vec<_> = command.iter().map(|word| sim::text::word(word)).collect();
        match inner(&text.join(" "), script.place.clone()) {
            Ok(body) => {
                let io = Io {
                    input: if io.input == Source::Terminal { Source::Nothing } else { io.input },
                    ..io.clone()
                };
                let task = self.spawn(None, body, io, false);
                Outcome::Runs(Body::Limit(task, self.now() + time))
            }
            Err(why) => self.fail(io, &format!("timeout: {why}")),
        }
    }

    /// What belongs to functions, and to sums as commands.
    fn in_function(&mut self, script: &mut Script, io: &Io, words: &[String]) -> Outcome {
        let call = script.frames.iter().rposition(|frame| matches!(frame, Frame::Call(..)));
        match (words[0].as_str(), call) {
            ("let", _) => {
                let variables = &script.place.variables;
                let variable = |name: &str| variables.get(name).cloned().unwrap_or_default();
                let mut given = SortedMap::new();
                let value = sums::value(&words[1..].join(","), &variable, &mut given);
                script.place.variables.extend(given);
                Outcome::Ended(i32::from(value == 0))
            }
            ("shift", _) => {
                let count = words.get(1).and_then(|count| count.parse().ok()).unwrap_or(1);
                let left = &mut script.place.arguments;
                let can = count <= left.len();
                left.drain(..if can { count } else { 0 });
                Outcome::Ended(i32::from(!can))
            }
            ("return", Some(at)) => {
                script.frames.truncate(at + 1);
                Outcome::Ended(words.get(1).and_then(|status| status.parse().ok()).unwrap_or(script.status))
            }
            ("local", None) => self.fail(io, "bash: local: can only be used in a function"),
            ("return", None) => {
                self.fail(io, "bash: return: can only `return' from a function or sourced script")
            }
            (_, at) => {
                for word in words[1..].iter().filter(|word| !word.starts_with('-')) {
                    let (name, value) = word.split_once('=').unwrap_or((word, ""));
                    let before = script.place.variables.insert(name.to_owned(), value.to_owned());
                    if let Some(Frame::Call(_, locals)) = at.and_then(|at| script.frames.get_mut(at))
                        && locals.iter().all(|(known, _)| known != name)
                    {
                        locals.push((name.to_owned(), before));
                    }
                }
                Outcome::Ended(0)
            }
        }
    }

    fn fail(&mut self, io: &Io, why: &str) -> Outcome {
        self.write(&io.err, &format!("{why}\n"));
        Outcome::Ended(1)
    }

    fn unknown(&mut self, io: &Io, name: &str, words: &[String]) -> Outcome {
        let word = &words[0];
        if let Some(text) = foreign::at_address(name, words) {
            self.write(&io.err, &format!("  = note: {name}: {text}\n"));
            return Outcome::Ended(1);
        }
        if let Some((text, status)) = foreign::instead(name) {
            self.write(&io.err, &format!("  = note: {name}: {text}\n"));
            return Outcome::Ended(status);
        }
        let near =
            foreign::nearest(name).map_or(String::new(), |near| format!("\n  = help: did you mean {near}?"));
        self.write(&io.err, &format!("bash: {word}: command not found{near}\n"));
        Outcome::Ended(127)
    }

    fn filter(&mut self, script: &Script, io: &Io, words: &[String]) -> Outcome {
        let in_place = words[0] == "sed" && words.iter().any(|word| word.starts_with("-i"));
        let (mut filter, paths) = match Filter::new(words) {
            Ok(read) => read,
            Err(why) => return self.fail(io, &why),
        };
        if paths.is_empty() {
            return match io.input {
                Source::Nothing => Outcome::Ended(0),
                _ => Outcome::Runs(Body::Filter(filter)),
            };
        }
        let text = match text_of(&self.files, &script.place.cwd, &paths) {
            Ok(text) => text,
            Err(why) => match self.settings_in_container(script, &paths) {
                Some(text) => text,
                None => return self.fail(io, &format!("{}: {why}", words[0])),
            },
        };
        let (out, status) = filter.take(&text, true);
        if !in_place {
            self.write(&io.out, &out);
        } else if let Err(why) =
            self.files.write(&crate::files::absolute(&script.place.cwd, &paths[0]), &out, false)
        {
            return self.fail(io, &format!("sed: {}: {why}", paths[0]));
        }
        Outcome::Ended(status.unwrap_or(0))
    }

    /// In a node's container, `server.properties` says what the node was started with, wherever it lies.
    fn settings_in_container(&self, script: &Script, paths: &[String]) -> Option<String> {
        let node = script.place.on.as_ref()?;
        let asked = paths
            .iter()
            .any(|path| path.ends_with("server.properties") || path.ends_with("kafka.properties"));
        self.lab.as_ref()?.settings_of(node).filter(|_| asked)
    }

    /// `watch [-n SECONDS] COMMAND`: a loop.
    fn watch(&mut self, script: &Script, io: &Io, words: &[String]) -> Outcome {
        let mut rest = &words[1..];
        let mut every = "2".to_owned();
        while let Some(option) = rest.first().filter(|word| word.starts_with('-')) {
            if option == "-n" {
                every = rest.get(1).cloned().unwrap_or(every);
                rest = &rest[1..];
            }
            rest = rest.get(1..).unwrap_or_default();
        }
        let command = match rest {
            [] => return self.fail(io, "watch: expected a command"),
            [one] => one.clone(),
            several => {
                several.iter().map(|word| sim::text::word(word).into_owned()).collect::<Vec<_>>().join(" ")
            }
        };
        let text = format!("while true; do {command}\nsleep {}; done", sim::text::word(&every));
        inner(&text, script.place.clone())
            .map_or_else(|why| self.fail(io, &format!("watch: {why}")), Outcome::Runs)
    }

    /// The text of a script on the lab host.
    fn script_at(&self, script: &Script, path: &str) -> Option<String> {
        let at = crate::files::absolute(&script.place.cwd, path);
        self.files.text(&at).filter(|_| !path.is_empty()).map(ToString::to_string)
    }

    fn read_script(&mut self, io: &Io, text: &str, arguments: Option<Vec<String>>) -> Outcome {
        match parse(text) {
            Ok(list) => Outcome::Calls(Arc::new(list), arguments),
            Err(Unread::Wrong(why)) => self.fail(io, &format!("bash: {why}")),
            Err(Unread::More) => self.fail(io, "bash: syntax error: unexpected end of file"),
        }
    }

    fn inner_shell(&mut self, script: &mut Script, io: &Io, words: &[String]) -> Outcome {
        let (text, arguments) = match &words[1..] {
            rest if words[0] == "eval" => return self.read_script(io, &rest.join(" "), None),
            [option, text, rest @ ..] if option.starts_with('-') && option.ends_with('c') => {
                (text.clone(), rest.get(1..).unwrap_or_default())
            }
            [path, rest @ ..] => match text_of(&self.files, &script.place.cwd, std::slice::from_ref(path)) {
                Ok(text) => (text, rest),
                Err(why) => return self.fail(io, &format!("bash: {why}")),
            },
            [] => match io.input {
                Source::Pipe(pipe) => (
                    self.pipes.get_mut(&pipe).map(|p| std::mem::take(&mut p.text)).unwrap_or_default(),
                    &[][..],
                ),
                _ if script.typed => {
                    script.place.enter(script.place.on.clone());
                    return Outcome::Ended(0);
                }
                _ => return Outcome::Ended(0),
            },
        };
        let mut place = Place { arguments: arguments.to_vec(), ..script.place.clone() };
        if let Some(path) = words.get(1).filter(|path| !path.starts_with('-')) {
            place.variables.insert("0".to_owned(), path.clone());
        }
        inner(&text, place).map_or_else(|why| self.fail(io, &format!("bash: {why}")), Outcome::Runs)
    }

    /// `kill [-9] %1` for jobs, and the numbers of `jps` for servers.
    fn kill(&mut self, io: &Io, words: &[String]) -> Outcome {
        let hard = words.iter().any(|word| word == "-9" || word == "-KILL" || word == "-SIGKILL");
        let Some(target) = words[1..].iter().find(|word| !word.starts_with('-')) else {
            return self.fail(io, "kill: usage: kill [-9] %JOB or PID; `jobs` and `jps` list them");
        };
        let number = target.trim_start_matches('%').parse::<u32>().ok();
        let job = self.jobs.iter().find(|job| match target.starts_with('%') {
            true => Some(job.number) == number,
            false => Some(job.task) == number,
        });
        if let Some(task) = job.map(|job| job.task) {
            self.interrupt(task);
            return Outcome::Ended(0);
        }
        let servers = self.servers();
        let is_job = target.starts_with('%');
        let server = servers.iter().find(|(pid, _)| Some(*pid) == number && !is_job);
        // The number in a sheet is one of its author's machine. What `ps … | grep …` has just shown here is meant.
        let was_shown = |pid: u32| self.shown.split_whitespace().any(|word| word.parse() == Ok(pid));
        let mut meant = servers.iter().filter(|(pid, _)| number.is_some() && !is_job && was_shown(*pid));
        let server = server.or_else(|| meant.next().filter(|_| meant.next().is_none()));
        if let Some((pid, node)) = server.filter(|(pid, _)| Some(*pid) != number) {
            let text = format!(
                "  = note: {target} is a number of the sheet; taken for {pid}, which is {node} here\n"
            );
            self.write(&io.err, &text);
        }
        match server {
            Some((_, node)) if hard => {
                let killed = self.deed(Deed::Kill(node.clone()));
                killed.map_or_else(|why| self.fail(io, &why), |()| Outcome::Ended(0))
            }
            Some((_, node)) => {
                self.stop_node(node);
                Outcome::Ended(0)
            }
            None => self.fail(
                io,
                &format!("bash: kill: {target}: no such job\n  = help: `jobs` and `jps` list what runs"),
            ),
        }
    }

    fn edit(&mut self, script: &Script, io: &Io, path: &str) -> Outcome {
        let file = crate::files::absolute(&script.place.cwd, path);
        if path.is_empty() {
            return self.fail(io, "edit: expected the name of a file");
        }
        self.draft = Some(file.clone());
        self.edits = Some(file);
        Outcome::Ended(0)
    }

    /// `kafka-storage random-uuid` and `format`: the lab's disks are formatted.
    fn storage(&mut self, io: &Io, words: &[String]) -> Outcome {
        let text = match words.get(1).map(String::as_str) {
            Some("random-uuid") => {
                // Drawn from the seed, and another one each time.
                let from = self.setup.seed.wrapping_add(u64::from(self.number()) << 32 | 1);
                let draw = (from ^ from >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
                let letters = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
                let letter = |i: u32| char::from(letters[(draw.rotate_left(i * 11) % 62) as usize]);
                (0..22).map(letter).chain(['\n']).collect()
            }
            Some("format") => "  = note: the disks of this lab are formatted already\n".to_owned(),
            _ => return self.fail(io, "kafka-storage: here it knows random-uuid and format"),
        };
        self.write(&io.out, &text);
        Outcome::Ended(0)
    }
}

/// `10s`, `2m`, and seconds without a unit.
pub fn span(text: &str) -> Option<u64> {
    let with_unit =
        if text.ends_with(|c: char| c.is_ascii_digit()) { format!("{text}s") } else { text.to_owned() };
    sim::scenario::units::duration(&with_unit).map(|span| span.0)
}
