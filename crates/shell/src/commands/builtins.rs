//! Built-in commands that complete immediately, without advancing simulated time.

use std::fmt::Write;

use crate::cluster::names;
use crate::date::moment;
use crate::files::{HOME, absolute, matches};
use crate::host::Host;
use crate::lang::escape::escapes;
use crate::lang::state::Place;

pub const NAMES: [&str; 34] = [
    "trap", "ulimit", "umask", "disown", "shopt", ":", "alias", "[", "[[", "basename", "cd", "clear", "cp",
    "date", "echo", "env", "export", "false", "hostname", "id", "ls", "mkdir", "mv", "printf", "pwd", "rm",
    "seq", "set", "test", "touch", "true", "unset", "which", "whoami",
];

/// Maximum number of values that `seq` prints.
const MOST: i64 = 1_000_000;

/// Output and exit status of a built-in command.
pub struct Done {
    pub out: String,
    pub err: String,
    pub status: i32,
}

fn said(out: impl Into<String>) -> Done {
    Done { out: out.into(), err: String::new(), status: 0 }
}

fn failed(err: impl Into<String>) -> Done {
    Done { out: String::new(), err: err.into(), status: 1 }
}

/// Returns the key under which an alias is stored among the variables. It contains a space, so no variable
/// can collide with it.
pub fn alias(name: &str) -> String {
    format!("alias {name}")
}

/// Runs the built-in command `words[0]`.
pub fn builtin(host: &mut Host, place: &mut Place, words: &[String]) -> Done {
    let arguments = &words[1..];
    let plain: Vec<&String> = arguments.iter().filter(|word| !word.starts_with('-')).collect();
    match words[0].as_str() {
        ":" | "true" | "set" | "clear" | "trap" | "ulimit" | "umask" | "disown" | "shopt" => said(""),
        "false" => failed(""),
        "[" | "[[" | "test" => {
            let arguments: Vec<&str> =
                arguments.iter().map(String::as_str).filter(|w| !w.starts_with(']')).collect();
            Done { status: i32::from(!holds(host, place, &arguments)), ..said("") }
        }
        "echo" => said(echo(arguments)),
        "printf" => said(printf(arguments)),
        "seq" => seq(&plain),
        "date" => said(date(host, arguments)),
        "pwd" => said(format!("{}\n", place.cwd)),
        "whoami" => said("student\n"),
        "id" => said("uid=1000(student) gid=1000(student)\n"),
        "hostname" => said(format!("{}\n", place.on.as_deref().unwrap_or("lab"))),
        "basename" => said(plain.first().map_or("", |p| p.rsplit('/').next().unwrap_or(p)).to_owned() + "\n"),
        "which" => said(plain.iter().map(|name| format!("{HOME}/bin/{name}\n")).collect::<String>()),
        "env" => {
            let plain = place.variables.iter().filter(|(name, _)| {
                !name.contains([' ', '[']) && !["RANDOM", "!", "0"].contains(&name.as_str())
            });
            said(plain.fold(String::new(), |text, (k, v)| text + k + "=" + v + "\n"))
        }
        "alias" => {
            let pairs = plain.iter().filter_map(|word| word.split_once('='));
            place.variables.extend(pairs.map(|(name, text)| (alias(name), text.to_owned())));
            said("")
        }
        "export" => {
            let pairs = plain.iter().filter_map(|word| word.split_once('='));
            place.variables.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            said("")
        }
        "unset" => {
            plain.iter().for_each(|name| _ = place.variables.remove(*name));
            said("")
        }
        "cd" => cd(host, place, plain.first().map_or("~", |path| path)),
        "ls" => ls(host, place, &plain),
        _ => change_files(host, place, words, &plain),
    }
}

fn cd(host: &mut Host, place: &mut Place, path: &str) -> Done {
    let folder = absolute(&place.cwd, path);
    if host.files.is_folder(&folder) {
        place.cwd = folder;
        return said("");
    }
    // Lab sheets `cd` into the directory where Kafka was unpacked.
    if path.to_lowercase().contains("kafka") {
        place.cwd = HOME.to_owned();
        return said(format!("  = note: Kafka's files are in {HOME} here\n"));
    }
    // Container images install the tools in these directories.
    if ["/bin", "/usr/bin", "/usr/local/bin"].contains(&path) {
        place.cwd = format!("{HOME}/bin");
        return said("");
    }
    // Lab sheets often start in a directory that ships with them. Succeed, so that the rest of the line still
    // runs.
    if !path.starts_with(['/', '.', '~', '-']) {
        return said(format!("  = note: directory {path} does not exist in this lab and is not needed\n"));
    }
    failed(format!("bash: cd: {path}: No such file or directory\n"))
}

fn ls(host: &Host, place: &Place, paths: &[&String]) -> Done {
    let here = ".".to_owned();
    let paths = if paths.is_empty() { vec![&here] } else { paths.to_vec() };
    let mut done = said("");
    for path in &paths {
        let absolute = absolute(&place.cwd, path);
        let disk = host.lab.as_ref().and_then(|lab| names::on_disk(lab, &absolute));
        let mut names = match (&place.on, &disk) {
            (Some(node), _) if !host.files.is_folder(&absolute) => on_node(host, node, &absolute),
            (None, Some((node, there))) => on_node(host, node, there),
            _ => Vec::new(),
        };
        if names.is_empty() {
            names = match (&place.on, &disk) {
                (Some(node), Some((_, there))) => on_node(host, node, there),
                _ => host.files.names(&absolute),
            };
        } else if let (None, Some((node, _))) = (&place.on, &disk) {
            let _ = writeln!(done.err, "  = note: this is on the disk of {node}");
        }
        if !names.is_empty() || host.files.is_folder(&absolute) {
            if paths.len() > 1 {
                let _ = writeln!(done.out, "{path}:");
            }
            names.iter().for_each(|name| _ = writeln!(done.out, "{}", name.trim_end_matches('/')));
        } else if host.files.text(&absolute).is_some() {
            let _ = writeln!(done.out, "{path}");
        } else {
            let _ = writeln!(done.err, "ls: cannot access '{path}': No such file or directory");
            done.status = 2;
        }
    }
    done
}

/// Lists a directory on a node's disk.
fn on_node(host: &Host, node: &str, folder: &str) -> Vec<String> {
    let inside = format!("{}/", folder.trim_matches('/'));
    let files = host.lab.as_ref().map_or_else(Vec::new, |lab| lab.files_of(node));
    let rest = files.iter().filter_map(|path| path.strip_prefix(&inside));
    let mut names: Vec<String> = rest.map(|rest| rest.split('/').next().unwrap_or(rest).to_owned()).collect();
    names.sort();
    names.dedup();
    names
}

/// `mkdir`, `touch`, `cp`, `mv`, `rm`.
fn change_files(host: &mut Host, place: &Place, words: &[String], paths: &[&String]) -> Done {
    let name = words[0].as_str();
    if paths.is_empty() || (matches!(name, "cp" | "mv") && paths.len() < 2) {
        return failed(format!("{name}: missing file operand\n"));
    }
    // Lab sheets copy Kafka's properties files within `config` and often forget to `cd` there first.
    let config = format!("{HOME}/config");
    let is_there = |folder: &str| host.files.text(&absolute(folder, paths[0])).is_some();
    let astray = name == "cp" && !is_there(&place.cwd) && is_there(&config);
    let folder = if astray { config } else { place.cwd.clone() };
    let at = |path: &str| absolute(&folder, path);
    let (last, others) = paths.split_last().expect("an empty list of paths was rejected above");
    let (mut err, mut out) = (String::new(), String::new());
    match name {
        "mkdir" => paths.iter().for_each(|path| host.files.make_folder(&at(path))),
        "touch" => {
            for path in paths {
                if let Err(why) = host.files.write(&at(path), "", true) {
                    let _ = writeln!(err, "touch: cannot touch '{path}': {why}");
                }
            }
        }
        "rm" => {
            let forced = words.iter().any(|word| word.starts_with('-') && word.contains('f'));
            for path in paths {
                if !host.files.remove(&at(path)) && !forced {
                    let _ = writeln!(err, "rm: cannot remove '{path}': No such file or directory");
                }
            }
        }
        _ => {
            for path in others {
                let text = host.files.text(&at(path)).cloned();
                // Lab sheets rename the directory where Kafka was unpacked.
                if text.is_none() && !host.files.is_folder(&at(path)) && path.starts_with("kafka") {
                    let _ = writeln!(out, "  = note: Kafka's files are in {HOME} here");
                    continue;
                }
                let Some(text) = text else {
                    let _ = writeln!(err, "{name}: cannot stat '{path}': No such file or directory");
                    continue;
                };
                let mut to = at(last);
                if host.files.is_folder(&to) {
                    to = format!("{to}/{}", path.rsplit('/').next().unwrap_or(path));
                }
                if to.ends_with(".properties") {
                    host.draft = Some(to.clone());
                }
                match host.files.write(&to, &text, false) {
                    Err(why) => _ = writeln!(err, "{name}: cannot create '{last}': {why}"),
                    Ok(()) if name == "mv" && to != at(path) => _ = host.files.remove(&at(path)),
                    Ok(()) => {}
                }
            }
        }
    }
    let note = format!("  = note: found {} in {folder}; {last} is created there too\n", paths[0]);
    Done { status: i32::from(!err.is_empty()), out: if astray { note } else { out }, err }
}

fn holds(host: &Host, place: &Place, words: &[&str]) -> bool {
    for (joint, any) in [("||", true), ("-o", true), ("&&", false), ("-a", false)] {
        if let Some(at) = words.iter().position(|word| *word == joint).filter(|at| *at > 0) {
            let (first, rest) = (holds(host, place, &words[..at]), holds(host, place, &words[at + 1..]));
            return if any { first || rest } else { first && rest };
        }
    }
    let number = |text: &str| text.parse::<i64>().unwrap_or(0);
    let path = |text: &str| absolute(&place.cwd, text);
    match words {
        ["!", rest @ ..] => !holds(host, place, rest),
        ["-f" | "-e" | "-r" | "-s", name] => {
            host.files.text(&path(name)).is_some() || host.files.is_folder(&path(name))
        }
        ["-d", name] => host.files.is_folder(&path(name)),
        ["-z", text] => text.is_empty(),
        ["-n", text] | [text] => !text.is_empty(),
        // In `[[ … ]]` the right operand may be a pattern. Path patterns have already been expanded.
        [a, "=" | "==", b] => a == b || matches(b.as_bytes(), a.as_bytes()),
        [a, "!=", b] => a != b && !matches(b.as_bytes(), a.as_bytes()),
        [a, "=~", b] => regex::Regex::new(b).is_ok_and(|pattern| pattern.is_match(a)),
        [a, "<", b] => a < b,
        [a, ">", b] => a > b,
        [a, "-eq", b] => number(a) == number(b),
        [a, "-ne", b] => number(a) != number(b),
        [a, "-lt", b] => number(a) < number(b),
        [a, "-le", b] => number(a) <= number(b),
        [a, "-gt", b] => number(a) > number(b),
        [a, "-ge", b] => number(a) >= number(b),
        _ => false,
    }
}

fn date(host: &Host, words: &[String]) -> String {
    let ms = host.lab.as_ref().map_or(0, |lab| lab.wall_ms());
    let format = words.iter().find_map(|word| word.strip_prefix('+'));
    moment(ms, format.unwrap_or("%a %b %e %T UTC %Y")) + "\n"
}

fn echo(words: &[String]) -> String {
    let options =
        words.iter().take_while(|word| ["-e", "-n", "-ne", "-en", "-E"].contains(&word.as_str())).count();
    let has = |letter: char| words[..options].iter().any(|word| word.contains(letter));
    let text = words[options..].join(" ");
    let text = if has('e') { escapes(&text) } else { text };
    if has('n') { text } else { text + "\n" }
}

/// Reuses the format until all arguments are consumed.
fn printf(words: &[String]) -> String {
    let Some((format, arguments)) = words.split_first() else { return String::new() };
    let format = escapes(format);
    let mut left = arguments.iter();
    let mut text = String::new();
    loop {
        let before = left.len();
        let mut letters = format.chars().peekable();
        while let Some(c) = letters.next() {
            if c != '%' {
                text.push(c);
                continue;
            }
            while letters.next_if(|c| c.is_ascii_digit() || "-.+".contains(*c)).is_some() {}
            match letters.next() {
                Some('%') | None => text.push('%'),
                Some('b') => text.push_str(&escapes(left.next().map_or("", |word| word))),
                Some(_) => text.push_str(left.next().map_or("", |word| word)),
            }
        }
        if left.len() == 0 || left.len() == before {
            return text;
        }
    }
}

fn seq(words: &[&String]) -> Done {
    let numbers: Option<Vec<i64>> = words.iter().map(|word| word.parse().ok()).collect();
    let (from, step, to) = match numbers.as_deref() {
        Some([to]) => (1, 1, *to),
        Some([from, to]) => (*from, 1, *to),
        Some([from, step, to]) if *step != 0 => (*from, *step, *to),
        _ => return failed("seq: expected integers: LAST, FIRST LAST or FIRST STEP LAST\n"),
    };
    let count = (i128::from(to) - i128::from(from)) / i128::from(step);
    if count > i128::from(MOST) {
        return failed(format!("seq: more than {MOST} numbers\n"));
    }
    let numbers = (0..=count).map(|i| i128::from(from) + i * i128::from(step));
    let ahead = |n: &i128| if step > 0 { *n <= i128::from(to) } else { *n >= i128::from(to) };
    said(numbers.take_while(ahead).fold(String::new(), |text, n| text + &n.to_string() + "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn texts_are_printed_as_a_shell_prints_them() {
        assert_eq!(echo(&words("-e a\\tb c")), "a\tb c\n");
        assert_eq!(echo(&words("-n -x")), "-x");
        assert_eq!(printf(&words("%s:%d\\n a 1 b 2")), "a:1\nb:2\n");
        assert_eq!(printf(&words("100%%")), "100%");
        assert_eq!(seq(&[&"3".to_owned()]).out, "1\n2\n3\n");
        assert_eq!(seq(&[&"3".to_owned(), &"-2".to_owned(), &"0".to_owned()]).out, "3\n1\n");
        assert_eq!(seq(&[&"0".to_owned(), &i64::MAX.to_string()]).status, 1);
        assert_eq!(seq(&[&"5".to_owned(), &"1".to_owned()]).out, "");
    }
}
