//! Keeps the passwords of `--user` out of the process list, which every user of the machine can read. The
//! environment of a process is readable only by its owner.

use std::ffi::OsString;
use std::io;
use std::process::Command;

use wire::security::Secret;

/// Has a line `NAME:PASSWORD` for each `--user NAME`.
const VARIABLE: &str = "HIGHWATER_PASSWORDS";

fn variable() -> String {
    std::env::var_os(VARIABLE).unwrap_or_default().to_string_lossy().into_owned()
}

/// Parses a value of `--user`. The error does not quote it, since it may be a password.
pub fn user(text: &str) -> Result<(String, Secret), String> {
    let lines = variable();
    let from_variable =
        || lines.lines().filter_map(|line| line.split_once(':')).rfind(|(name, _)| *name == text);
    let (name, password) = text.split_once(':').or_else(from_variable).ok_or_else(|| {
        format!("--user: expected NAME:PASSWORD, such as alice:secret, or a NAME that has such a line in {VARIABLE}")
    })?;
    Ok((name.to_owned(), password.into()))
}

/// If a value of `--user` has a password, replaces this process by the same command with the passwords in its
/// environment. That keeps the process id, the parent and the standard streams. It must precede all other
/// work.
pub(super) fn hide(users: &[String]) -> io::Result<()> {
    let exposed: Vec<&str> = users.iter().map(String::as_str).filter(|user| user.contains(':')).collect();
    // A line break would not survive the variable. Such a user is refused at once.
    if exposed.is_empty() || exposed.iter().any(|user| user.contains(char::is_control)) {
        return Ok(());
    }

    let mut command = Command::new(std::env::current_exe()?);
    command.args(without_passwords(std::env::args_os().skip(1)));
    command.env(VARIABLE, format!("{}\n{}", variable(), exposed.join("\n")));
    os::process::hide_arguments(&mut command)
}

fn without_passwords(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut kept: Vec<OsString> = Vec::new();
    for argument in arguments {
        let text = argument.to_str().unwrap_or_default();
        let is_user = text.starts_with("--user=") || kept.last().is_some_and(|last| last == "--user");
        let is_option = !kept.iter().any(|earlier| earlier == "--");
        let name = text.split_once(':').filter(|_| is_user && is_option).map(|(name, _)| name.into());
        kept.push(name.unwrap_or(argument));
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_passwords_leave_the_arguments() {
        let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        let given = words("up --user a:b:c --topic t:3 --user=d:e --user f -- --user=g:h");
        assert_eq!(
            without_passwords(given.into_iter()),
            words("up --user a --topic t:3 --user=d --user f -- --user=g:h")
        );
    }
}
