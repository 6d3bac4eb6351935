//! Built-in commands that complete immediately, without advancing simulated time.

use std::fmt::Write;

use crate::date::format_time;
use crate::files::{HOME, absolute, glob_matches};
use crate::host::Host;
use crate::lang::escape::unescape;
use crate::lang::state::ShellEnv;

pub const NAMES: [&str; 34] = [
    "trap", "ulimit", "umask", "disown", "shopt", ":", "alias", "[", "[[", "basename", "cd", "clear", "cp",
    "date", "echo", "env", "export", "false", "hostname", "id", "ls", "mkdir", "mv", "printf", "pwd", "rm",
    "seq", "set", "test", "touch", "true", "unset", "which", "whoami",
];

/// Maximum number of values that `seq` prints.
const MAX_SEQ_LEN: i64 = 1_000_000;

/// Output and exit status of a built-in command.
pub struct BuiltinOutput {
    pub out: String,
    pub err: String,
    pub status: i32,
}

fn success(out: impl Into<String>) -> BuiltinOutput {
    BuiltinOutput { out: out.into(), err: String::new(), status: 0 }
}

fn failure(err: impl Into<String>) -> BuiltinOutput {
    BuiltinOutput { out: String::new(), err: err.into(), status: 1 }
}

/// Returns the key under which an alias is stored among the variables. It contains a space, so no variable
/// can collide with it.
pub fn alias_key(name: &str) -> String {
    format!("alias {name}")
}

/// Runs the built-in command `words[0]`.
pub fn builtin(host: &mut Host, env: &mut ShellEnv, words: &[String]) -> BuiltinOutput {
    let arguments = &words[1..];
    let operands: Vec<&String> = arguments.iter().filter(|word| !word.starts_with('-')).collect();
    match words[0].as_str() {
        ":" | "true" | "set" | "clear" | "trap" | "ulimit" | "umask" | "disown" | "shopt" => success(""),
        "false" => failure(""),
        "[" | "[[" | "test" => {
            let arguments: Vec<&str> =
                arguments.iter().map(String::as_str).filter(|w| !w.starts_with(']')).collect();
            BuiltinOutput { status: i32::from(!holds(host, env, &arguments)), ..success("") }
        }
        "echo" => success(echo(arguments)),
        "printf" => success(printf(arguments)),
        "seq" => seq(&operands),
        "date" => success(date(host, arguments)),
        "pwd" => success(format!("{}\n", env.cwd)),
        "whoami" => success("student\n"),
        "id" => success("uid=1000(student) gid=1000(student)\n"),
        "hostname" => success(format!("{}\n", env.container.as_deref().unwrap_or("lab"))),
        "basename" => {
            success(operands.first().map_or("", |p| p.rsplit('/').next().unwrap_or(p)).to_owned() + "\n")
        }
        "which" => success(operands.iter().map(|name| format!("{HOME}/bin/{name}\n")).collect::<String>()),
        "env" => {
            let operands = env.variables.iter().filter(|(name, _)| {
                !name.contains([' ', '[']) && !["RANDOM", "!", "0"].contains(&name.as_str())
            });
            success(operands.fold(String::new(), |text, (k, v)| text + k + "=" + v + "\n"))
        }
        "alias" => {
            let pairs = operands.iter().filter_map(|word| word.split_once('='));
            env.variables.extend(pairs.map(|(name, text)| (alias_key(name), text.to_owned())));
            success("")
        }
        "export" => {
            let pairs = operands.iter().filter_map(|word| word.split_once('='));
            env.variables.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            success("")
        }
        "unset" => {
            operands.iter().for_each(|name| _ = env.variables.remove(*name));
            success("")
        }
        "cd" => cd(host, env, operands.first().map_or("~", |path| path)),
        "ls" => ls(host, env, &operands),
        _ => file_command(host, env, words, &operands),
    }
}

fn cd(host: &mut Host, env: &mut ShellEnv, path: &str) -> BuiltinOutput {
    let folder = absolute(&env.cwd, path);
    if host.files.is_dir(&folder) {
        env.cwd = folder;
        return success("");
    }
    // Lab sheets `cd` into the directory where Kafka was unpacked.
    if path.to_lowercase().contains("kafka") {
        env.cwd = HOME.to_owned();
        return success(format!("  = note: Kafka's files are in {HOME} here\n"));
    }
    // Container images install the tools in these directories.
    if ["/bin", "/usr/bin", "/usr/local/bin"].contains(&path) {
        env.cwd = format!("{HOME}/bin");
        return success("");
    }
    // Lab sheets often start in a directory that ships with them. Succeed, so that the rest of the line still
    // runs.
    if !path.starts_with(['/', '.', '~', '-']) {
        return success(format!("  = note: directory {path} does not exist in this lab and is not needed\n"));
    }
    failure(format!("bash: cd: {path}: No such file or directory\n"))
}

fn ls(host: &Host, env: &ShellEnv, paths: &[&String]) -> BuiltinOutput {
    let here = ".".to_owned();
    let paths = if paths.is_empty() { vec![&here] } else { paths.to_vec() };
    let mut output = success("");
    for path in &paths {
        let absolute = absolute(&env.cwd, path);
        let names = host.files.list(&absolute);
        if !names.is_empty() || host.files.is_dir(&absolute) {
            if paths.len() > 1 {
                let _ = writeln!(output.out, "{path}:");
            }
            names.iter().for_each(|name| _ = writeln!(output.out, "{}", name.trim_end_matches('/')));
        } else if host.files.text(&absolute).is_some() {
            let _ = writeln!(output.out, "{path}");
        } else {
            let _ = writeln!(output.err, "ls: cannot access '{path}': No such file or directory");
            output.status = 2;
        }
    }
    output
}

/// `mkdir`, `touch`, `cp`, `mv`, `rm`.
fn file_command(host: &mut Host, env: &ShellEnv, words: &[String], paths: &[&String]) -> BuiltinOutput {
    let name = words[0].as_str();
    if paths.is_empty() || (matches!(name, "cp" | "mv") && paths.len() < 2) {
        return failure(format!("{name}: missing file operand\n"));
    }
    // Lab sheets copy Kafka's properties files within `config` and often forget to `cd` there first.
    let config = format!("{HOME}/config");
    let exists_in = |folder: &str| host.files.text(&absolute(folder, paths[0])).is_some();
    let wrong_dir = name == "cp" && !exists_in(&env.cwd) && exists_in(&config);
    let folder = if wrong_dir { config } else { env.cwd.clone() };
    let resolve = |path: &str| absolute(&folder, path);
    let (last, others) = paths.split_last().expect("an empty list of paths was rejected above");
    let (mut err, mut out) = (String::new(), String::new());
    match name {
        "mkdir" => paths.iter().for_each(|path| host.files.create_dir_all(&resolve(path))),
        "touch" => {
            for path in paths {
                if let Err(error) = host.files.write(&resolve(path), "", true) {
                    let _ = writeln!(err, "touch: cannot touch '{path}': {error}");
                }
            }
        }
        "rm" => {
            let forced = words.iter().any(|word| word.starts_with('-') && word.contains('f'));
            for path in paths {
                if !host.files.remove(&resolve(path)) && !forced {
                    let _ = writeln!(err, "rm: cannot remove '{path}': No such file or directory");
                }
            }
        }
        _ => {
            for path in others {
                let text = host.files.text(&resolve(path)).cloned();
                // Lab sheets rename the directory where Kafka was unpacked.
                if text.is_none() && !host.files.is_dir(&resolve(path)) && path.starts_with("kafka") {
                    let _ = writeln!(out, "  = note: Kafka's files are in {HOME} here");
                    continue;
                }
                let Some(text) = text else {
                    let _ = writeln!(err, "{name}: cannot stat '{path}': No such file or directory");
                    continue;
                };
                let mut to = resolve(last);
                if host.files.is_dir(&to) {
                    to = format!("{to}/{}", path.rsplit('/').next().unwrap_or(path));
                }
                if to.ends_with(".properties") {
                    host.draft_config = Some(to.clone());
                }
                match host.files.write(&to, &text, false) {
                    Err(error) => _ = writeln!(err, "{name}: cannot create '{last}': {error}"),
                    Ok(()) if name == "mv" && to != resolve(path) => _ = host.files.remove(&resolve(path)),
                    Ok(()) => {}
                }
            }
        }
    }
    let note = format!("  = note: found {} in {folder}; {last} is created there too\n", paths[0]);
    BuiltinOutput { status: i32::from(!err.is_empty()), out: if wrong_dir { note } else { out }, err }
}

fn holds(host: &Host, env: &ShellEnv, words: &[&str]) -> bool {
    for (connector, any) in [("||", true), ("-o", true), ("&&", false), ("-a", false)] {
        if let Some(index) = words.iter().position(|word| *word == connector).filter(|index| *index > 0) {
            let (first, rest) = (holds(host, env, &words[..index]), holds(host, env, &words[index + 1..]));
            return if any { first || rest } else { first && rest };
        }
    }
    let number = |text: &str| text.parse::<i64>().unwrap_or(0);
    let path = |text: &str| absolute(&env.cwd, text);
    match words {
        ["!", rest @ ..] => !holds(host, env, rest),
        ["-f" | "-e" | "-r" | "-s", name] => {
            host.files.text(&path(name)).is_some() || host.files.is_dir(&path(name))
        }
        ["-d", name] => host.files.is_dir(&path(name)),
        ["-z", text] => text.is_empty(),
        ["-n", text] | [text] => !text.is_empty(),
        // In `[[ … ]]` the right operand may be a pattern. Path patterns have already been expanded.
        [a, "=" | "==", b] => a == b || glob_matches(b.as_bytes(), a.as_bytes()),
        [a, "!=", b] => a != b && !glob_matches(b.as_bytes(), a.as_bytes()),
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
    format_time(ms, format.unwrap_or("%a %b %e %T UTC %Y")) + "\n"
}

fn echo(words: &[String]) -> String {
    let options =
        words.iter().take_while(|word| ["-e", "-n", "-ne", "-en", "-E"].contains(&word.as_str())).count();
    let has = |letter: char| words[..options].iter().any(|word| word.contains(letter));
    let text = words[options..].join(" ");
    let text = if has('e') { unescape(&text) } else { text };
    if has('n') { text } else { text + "\n" }
}

/// Reuses the format until all arguments are consumed.
fn printf(words: &[String]) -> String {
    let Some((format, arguments)) = words.split_first() else { return String::new() };
    let format = unescape(format);
    let mut remaining = arguments.iter();
    let mut text = String::new();
    loop {
        let before = remaining.len();
        let mut chars = format.chars().peekable();
        while let Some(c) = chars.next() {
            if c != '%' {
                text.push(c);
                continue;
            }
            while chars.next_if(|c| c.is_ascii_digit() || "-.+".contains(*c)).is_some() {}
            match chars.next() {
                Some('%') | None => text.push('%'),
                Some('b') => text.push_str(&unescape(remaining.next().map_or("", |word| word))),
                Some(_) => text.push_str(remaining.next().map_or("", |word| word)),
            }
        }
        if remaining.len() == 0 || remaining.len() == before {
            return text;
        }
    }
}

fn seq(words: &[&String]) -> BuiltinOutput {
    let numbers: Option<Vec<i64>> = words.iter().map(|word| word.parse().ok()).collect();
    let (from, step, to) = match numbers.as_deref() {
        Some([to]) => (1, 1, *to),
        Some([from, to]) => (*from, 1, *to),
        Some([from, step, to]) if *step != 0 => (*from, *step, *to),
        _ => return failure("seq: expected integers: LAST, FIRST LAST or FIRST STEP LAST\n"),
    };
    let count = (i128::from(to) - i128::from(from)) / i128::from(step);
    if count > i128::from(MAX_SEQ_LEN) {
        return failure(format!("seq: more than {MAX_SEQ_LEN} numbers\n"));
    }
    let numbers = (0..=count).map(|i| i128::from(from) + i * i128::from(step));
    let in_range = |n: &i128| if step > 0 { *n <= i128::from(to) } else { *n >= i128::from(to) };
    success(numbers.take_while(in_range).fold(String::new(), |text, n| text + &n.to_string() + "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn echo_and_printf_match_bash() {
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
