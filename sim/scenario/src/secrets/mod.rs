//! Hides secrets in what a run shows: scenario files, `--set` overrides, command lines, settings, and the output of
//! programs.
//!
//! A secret is recognised in two ways:
//!
//! - by its place, with [`hide`]: the names that [`wire::security::redact`] knows, a scenario's `users`, credentials in
//!   URLs, a program's secret options, and the value of every variable in its `env`;
//! - by its value, with [`Secrets`], since a program can print a password or a variable, also in an escaped spelling. A
//!   variable whose value could be ordinary text, such as `1`, `debug` or `batch`, is recognised only after its name.
//!
//! Both work on text, because a file with a syntax error is quoted too.

mod spellings;
mod vocabulary;

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use account::RunReport;
use regex::Regex;
use wire::security::{HIDDEN, secret_ranges};
use wire::sorted::SortedMap;

use crate::text::quote_argument;
use spellings::Password;

/// The placeholder in `env` that is replaced by the variable's value at run time, so that the file stores no secret.
pub const OWN_VALUE: &str = "$HIGHWATER_ENV";

/// The ending of an option whose value is a password.
const SECRET_NAME: &str =
    "(?i-u:pass(?:word|wd|phrase)?|[_.-]pwd|secret|token|credentials|(?:api|access|secret|private)[_.-]?key)";

/// A password from this length on is found inside of other words too.
const DISTINCTIVE_LEN: usize = 8;
/// A shorter password is hidden only by its place: `1` or `test` in other text is most likely something else.
const MIN_SEARCHED_LEN: usize = 5;

/// Usual values of settings, in any case. Logs and reports are full of them.
const COMMON_VALUES: &str = "false trace debug warning error fatal enabled disabled earliest latest classic consumer \
                             read_committed read_uncommitted plaintext localhost localhost:9092";

/// Matches the English words that end in "pass". A word boundary in [`SECRET_NAME`] would miss `PGPASS` and `-storepass`.
static ORDINARY_WORD: LazyLock<Regex> = LazyLock::new(|| {
    let starts = "By|Com|Encom|Sur|Tres|Over|Under|Low|High|Band|Multi";
    compile(&format!("((?:^|[^A-Za-z])(?i-u:{starts})|[a-z](?:{starts}))(?:pass|PASS)([^A-Za-z]|$)"))
});

static URL_CREDENTIALS: LazyLock<Regex> =
    LazyLock::new(|| compile(r#"://(?:[^/@:"'\\\x00-\x20]*:)?([^/"\\\x00-\x20]+)@"#));

/// Matches in a program's arguments, which have JSON's escapes and are separated by NUL. The group that takes part in a
/// match is the password.
static SECRET_OPTION: LazyLock<Regex> = LazyLock::new(|| {
    let option = format!("-[A-Za-z0-9_.-]*{SECRET_NAME}");
    let word = r#"(?:'([^'\x00]*)'|\\"([^\x00]*?)\\"|((?:[^\x00 &;'\]\\]|\\[^"])+))"#;
    let forms = [
        format!(r"\x00{option}=([^\x00]+)"),
        // What begins with two dashes is the next option.
        format!(r"\x00{option}\x00+(-?[^\x00-][^\x00]*)"),
        r"\x00(?:--user|-u)(?:=|\x00+)[^\x00:]*:([^\x00]+)".to_owned(),
        // Inside of an argument: a script for a shell, a URL's query, a header.
        format!("(?:{SECRET_NAME}=| {option} +| (?:--user|-u)[ =][^\\x00 :]*:|Bearer ){word}"),
    ];
    compile(&forms.join("|"))
});

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

/// Overwrites the "pass" of words such as "bypass". Everything else keeps its position.
fn without_ordinary_words(text: &str) -> Cow<'_, str> {
    ORDINARY_WORD.replace_all(text, "${1}____${2}")
}

/// Replaces each secret that its place gives away with `[hidden]`. Valid JSON stays valid.
pub fn hide(text: &str) -> Cow<'_, str> {
    Secrets::default().hide(text)
}

/// Returns true if a scenario or an override has a password, or has a program, which may be given one under any name.
pub fn may_be_in(text: &str) -> bool {
    has_programs(text) || !passwords(text).is_empty()
}

/// Returns the first word of a command for an error. It has the arguments too if they were not split by mistake.
pub fn hide_in_executable(word: &str) -> String {
    Secrets::default().hide_arguments(&[word.to_owned()]).concat()
}

/// The passwords and the variables of a scenario with programs. The default knows none.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secrets {
    /// These are hidden wherever they occur.
    passwords: Arc<[Password]>,
    /// The names and values of the variables that are hidden only in an assignment.
    assignments: Arc<[(String, String)]>,
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

impl Secrets {
    /// Collects the passwords and the variables in the texts of a scenario: its file, and its overrides.
    pub fn of<'a>(texts: &[&'a str]) -> Secrets {
        // Only a program can move a password to a place that does not give it away.
        if !texts.iter().any(|text| has_programs(text)) {
            return Secrets::default();
        }

        let named_in = |text: &'a str| {
            let keys = ["name", "topic", "group", "user", "database"].into_iter();
            keys.flat_map(move |key| values_of(text, key)).map(move |range| &text[range])
        };
        let names: Vec<&str> = texts.iter().copied().flat_map(named_in).collect();
        let could_be_other_text = |value: &str| {
            // To hide the user alice wherever she appears would only tell that her password is her name.
            let key = format!("\"{value}\":");
            let is_name = names.contains(&value) || texts.iter().any(|text| text.contains(&key));
            let is_common = COMMON_VALUES.split(' ').any(|common| common.eq_ignore_ascii_case(value));
            let is_small_number = value.len() < DISTINCTIVE_LEN && is_number(value);
            value.trim().len() < MIN_SEARCHED_LEN || is_name || is_common || is_small_number
        };

        let mut known = Vec::new();
        let mut assignments = Vec::new();
        for text in texts {
            let variables = variables(text);
            let passwords = passwords(text);
            for range in passwords.iter().chain(&variables) {
                let written = &text[range.clone()];
                let decoded: String = serde_json::from_str(&format!("\"{written}\"")).unwrap_or_default();
                let is_own_word = !passwords.contains(range) && vocabulary::contains(&decoded);
                if !is_own_word {
                    // Output arrives line by line, also that of a key in PEM format.
                    known.extend(decoded.lines().chain([written]).map(str::to_owned));
                    known.extend(spellings::percent_decoded(&decoded));
                }

                let is_ordinary = is_own_word || could_be_other_text(&decoded);
                if variables.contains(range) && !decoded.is_empty() && is_ordinary {
                    assignments.push((name_before(text, range.start).to_owned(), decoded));
                }
            }
        }

        known.sort();
        known.dedup();
        known.retain(|password| password != OWN_VALUE && !could_be_other_text(password));
        assignments.retain(|(name, _)| !name.is_empty());
        Secrets { passwords: known.into_iter().map(Password::new).collect(), assignments: assignments.into() }
    }

    /// Returns a text for [`Secrets::of`] with variables whose values are in no file, unless there are none.
    pub fn as_variables(values: SortedMap<String, Option<String>>) -> Option<String> {
        let env: serde_json::Map<_, _> =
            values.into_iter().filter_map(|(name, value)| Some((name, value?.into()))).collect();
        (!env.is_empty()).then(|| serde_json::json!({ "program": { "env": env } }).to_string())
    }

    /// Like [`hide`], and also replaces the known passwords.
    pub fn hide<'a>(&self, text: &'a str) -> Cow<'a, str> {
        replace(text, self.ranges(text))
    }

    /// Replaces only the known passwords, so it leaves the text of a scenario without programs as it is.
    pub fn hide_known<'a>(&self, text: &'a str) -> Cow<'a, str> {
        replace(text, merged(self.occurrences(text)))
    }

    /// Returns a setting's value without passwords.
    pub fn hide_value(&self, name: &str, value: &str) -> String {
        let line = format!("{name}={value}");
        self.hide(&line).strip_prefix(&line[..=name.len()]).unwrap_or(HIDDEN).to_owned()
    }

    /// Replaces the known passwords in the sentences that quote steps, or a program's output or records.
    pub fn hide_in_report(&self, report: &mut RunReport) {
        let steps = report.steps.iter_mut().flat_map(|step| [&mut step.text, &mut step.detail]);
        let violations = report.violations.iter_mut().flat_map(|violation| {
            let invariant = violation.invariant().is_some().then_some(&mut violation.subject);
            invariant.into_iter().chain([&mut violation.explanation, &mut violation.claim])
        });
        let invariants = report.invariants.iter_mut().flat_map(account::InvariantReport::texts_mut);
        let problems = report.unsettled.problems.iter_mut().map(|problem| &mut problem.reason);
        let violations = violations.chain(invariants).chain(problems);
        let crashes = report.programs.values_mut().flat_map(|program| &mut program.crashes);
        let crashes = crashes.flat_map(|crash| [&mut crash.text, &mut crash.error, &mut crash.signature]);
        for text in
            steps.chain(violations).chain(crashes).chain(&mut report.reason).chain(&mut report.warnings)
        {
            *text = self.hide_known(text).into_owned();
        }
    }

    /// Returns a program's command without passwords.
    pub fn hide_arguments(&self, command: &[String]) -> Vec<String> {
        // As part of a scenario, so that a report hides the same as the scenario in a film does.
        let written = serde_json::json!({ "program": { "command": command } }).to_string();
        let hidden: serde_json::Value = serde_json::from_str(&self.hide(&written)).unwrap_or_default();
        let word = |at: usize| hidden["program"]["command"][at].as_str().unwrap_or(HIDDEN).to_owned();
        (0..command.len()).map(word).collect()
    }

    /// Returns the `--set` options of a command that repeats a run, each with a leading space.
    pub fn set_options(&self, overrides: &[String]) -> String {
        overrides.iter().map(|change| format!(" --set {}", quote_argument(&self.hide(change)))).collect()
    }

    /// Returns the byte ranges that [`Secrets::hide`] replaces, in ascending order and without overlaps.
    pub fn ranges(&self, text: &str) -> Vec<Range<usize>> {
        merged([passwords(text), variables(text), self.occurrences(text)].concat())
    }

    fn occurrences(&self, text: &str) -> Vec<Range<usize>> {
        let mut found = Vec::new();
        for password in self.passwords.iter() {
            let is_distinctive = password.text.len() >= DISTINCTIVE_LEN && !is_number(&password.text);
            let all = password.find_in(text).into_iter();
            found.extend(all.filter(|range| is_distinctive || is_whole_word(text, range)));
        }
        for (name, value) in self.assignments.iter() {
            found.extend(assigned(text, name, value));
        }
        found
    }
}

/// Returns the name of the variable whose value begins at `at`, in an object or in a JSON pointer.
fn name_before(text: &str, at: usize) -> &str {
    let before = text[..at].trim_end_matches(['"', ':', '=', ' ']);
    before.rsplit(['"', '/']).next().unwrap_or_default()
}

/// Finds a value after its variable's name, as in `PIN=4711` or `"PIN": "4711"`.
fn assigned(text: &str, name: &str, value: &str) -> Vec<Range<usize>> {
    let value_after = |(at, _): (usize, &str)| {
        let is_longer_name = text[..at].ends_with(|c: char| c.is_alphanumeric() || c == '_');
        let after_name = at + name.len();
        let rest = text[after_name..].trim_start_matches(['"', '\'', '\\', ' ', ':', '=', '>']);
        let start = text.len() - rest.len();

        let is_assignment = !is_longer_name && text[after_name..start].contains([':', '=']);
        let is_whole = rest.strip_prefix(value).is_some_and(|after| !continues_word(after.chars()));
        (is_assignment && is_whole).then(|| start..start + value.len())
    };
    text.match_indices(name).filter_map(value_after).collect()
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// True if this part of `text` does not belong to a longer word.
fn is_whole_word(text: &str, range: &Range<usize>) -> bool {
    let before = &text[..range.start];
    let starts_word = !continues_word(before.chars().rev()) || spellings::ends_with_escape(before);
    starts_word && !continues_word(text[range.end..].chars())
}

/// True if these characters make the word beside them part of a longer one, as in `kafka-topics` or `kafka.Kafka`.
fn continues_word(mut beside: impl Iterator<Item = char>) -> bool {
    let first = beside.next();
    let letter = if matches!(first, Some('-' | '_' | '.')) { beside.next() } else { first };
    letter.is_some_and(char::is_alphanumeric)
}

fn merged(mut found: Vec<Range<usize>>) -> Vec<Range<usize>> {
    found.sort_by_key(|range| range.start);
    found.dedup_by(|next, last| {
        let overlaps = next.start <= last.end;
        last.end = if overlaps { last.end.max(next.end) } else { last.end };
        overlaps
    });
    found
}

fn replace(text: &str, ranges: Vec<Range<usize>>) -> Cow<'_, str> {
    let mut hidden = Cow::Borrowed(text);
    for range in ranges.into_iter().rev() {
        let before = text[..range.start].trim_end();
        // An escaped quote belongs to JSON inside a string, which a bare quote would end.
        let follows = |end: &str| before.strip_suffix(end).is_some_and(|rest| !rest.ends_with('\\'));
        let is_in_list = (follows("\",") || follows("\": [")) && is_number(&text[range.clone()]);
        let is_bare_json = follows("\":") || is_in_list;
        hidden.to_mut().replace_range(range, if is_bare_json { "\"[hidden]\"" } else { HIDDEN });
    }
    hidden
}

fn has_programs(text: &str) -> bool {
    ["\"program\"", "\"function\"", "/program", "/function"].iter().any(|key| text.contains(key))
}

/// Finds the values of all variables of programs.
fn variables(text: &str) -> Vec<Range<usize>> {
    if has_programs(text) { values_of(text, "env") } else { Vec::new() }
}

/// Finds the passwords by their places. The ranges may overlap.
fn passwords(text: &str) -> Vec<Range<usize>> {
    let mut found = secret_ranges(text);
    if text.contains("security") {
        found.extend(values_of(text, "users"));
    }
    if text.contains("://") && text.contains('@') {
        found.extend(captured(&URL_CREDENTIALS, text));
    }
    if has_programs(text) {
        let variables = variables(text);
        let text = &*without_ordinary_words(text);
        // A variable such as JAVA_OPTS has options too. All else becomes NUL, which keeps the positions.
        let mut arguments = "\0".repeat(text.len());
        for argument in merged([values_of(text, "command"), variables].concat()) {
            arguments.replace_range(argument.clone(), &text[argument]);
        }
        found.extend(captured(&SECRET_OPTION, &arguments));
    }
    found
}

/// Returns the range of the first group that takes part in each match.
fn captured(pattern: &Regex, text: &str) -> Vec<Range<usize>> {
    pattern
        .captures_iter(text)
        .filter_map(|groups| Some(groups.iter().skip(1).flatten().next()?.range()))
        .collect()
}

/// Finds the strings and numbers below a key, which may be in an object or in a JSON pointer.
fn values_of(text: &str, key: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    for (at, _) in text.match_indices(key).filter(|(at, _)| text[..*at].ends_with(['"', '/'])) {
        values_after(text, at + key.len(), &mut found);
    }
    found
}

/// Finds the values of the key that ends at `at`.
fn values_after(text: &str, at: usize, found: &mut Vec<Range<usize>>) {
    let rest = &text[at..];
    let name_len = if rest.starts_with('/') { rest.find(['=', '"', '\n']).unwrap_or(rest.len()) } else { 0 };
    let after = &rest[name_len..];
    let start = match (after.strip_prefix('='), after.strip_prefix('"')) {
        // Inside of a string, this is a path and not the pointer of an override.
        (Some(_), _) if text[..at].contains('"') => return,
        (Some(value), _) if !value.starts_with(['{', '"']) && !value.starts_with("[\"") => {
            let start = text.len() - value.len();
            return found.push(start..text.len());
        }
        (Some(value), _) => value,
        (_, Some(after)) if after.trim_start().starts_with(':') => &after.trim_start()[1..],
        _ => return,
    };
    // Everything counts, except the keys of objects. A client that is named like the key has objects in an object.
    let (mut at, mut open) = (text.len() - start.len(), Vec::new());
    while let Some(c) = text[at..].chars().next() {
        let rest = &text[at..];
        let len = match c {
            '"' | '\'' => quoted_len(rest, c),
            '{' | '[' | '}' | ']' | ',' | ':' => 1,
            c if c.is_whitespace() => c.len_utf8(),
            '/' if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            _ => rest.find(|c: char| c.is_whitespace() || ",:]}".contains(c)).unwrap_or(rest.len()),
        };
        match c {
            '{' if open.contains(&'{') => return,
            '{' | '[' => open.push(c),
            '}' | ']' => drop(open.pop()),
            _ if c.is_whitespace() || matches!(c, ',' | ':') || rest.starts_with("//") => {}
            _ if open.last() == Some(&'{') && rest[len..].trim_start().starts_with(':') => {}
            '"' | '\'' => {
                found.push(at + 1..at + 1 + rest[1..len].strip_suffix(c).unwrap_or(&rest[1..len]).len())
            }
            _ => found.push(at..at + len),
        }
        at += len;
        if open.is_empty() && !c.is_whitespace() {
            return;
        }
    }
}

/// Returns the length of the string at the start of `text`, with its quotes. It ends with its line at the latest.
fn quoted_len(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            '\n' => return at,
            c if c == quote && !is_escaped => return at + 1,
            _ => is_escaped = c == '\\' && !is_escaped,
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn passwords_of_users_are_hidden() {
        for (text, expected) in [
            (
                r#""security": {"users": {"a": "x\"y", "b": 12}, "m": "z"}"#,
                r#""security": {"users": {"a": "*", "b": "*"}, "m": "z"}"#,
            ),
            (r#""security": {"users": {"a": "x" "b": 'y}"#, r#""security": {"users": {"a": "*" "b": '*"#),
            (
                r#""/cluster/security/users/a": ["x", "y"], "k": 1"#,
                r#""/cluster/security/users/a": ["*", "*"], "k": 1"#,
            ),
            ("/cluster/security/users/a=x y", "/cluster/security/users/a=*"),
            (r#"/cluster/security/users={"a":"x"}"#, r#"/cluster/security/users={"a":"*"}"#),
            ("/clients/shop/producer/password=x y", "/clients/shop/producer/password=*"),
            (r#"{"user": "a", "password": 12, "rate": 1}"#, r#"{"user": "a", "password": "*", "rate": 1}"#),
            (
                r#""security": {}, "users": {"consumer": {"topics": "users"}}"#,
                r#""security": {}, "users": {"consumer": {"topics": "users"}}"#,
            ),
            (r#""security": {}, "super.users": "User:a""#, r#""security": {}, "super.users": "User:a""#),
        ] {
            assert_eq!(hide(text), expected.replace('*', HIDDEN));
        }
    }

    #[test]
    fn json_inside_a_string_stays_a_string() {
        let text = serde_json::json!({ "value": r#"{"password": 1234}"# }).to_string();
        let hidden: serde_json::Value = serde_json::from_str(&hide(&text)).unwrap();
        assert!(!hidden["value"].as_str().unwrap().contains("1234"), "{hidden}");
    }

    #[test]
    fn variables_and_secret_arguments_of_programs_are_hidden() {
        let program = |rest: &str| format!(r#"{{"program": {{{rest}}}}}"#);
        for (text, expected) in [
            (
                r#""env": {"MODE": "fast", "N": 5}, "dir": "d""#,
                r#""env": {"MODE": "*", "N": "*"}, "dir": "d""#,
            ),
            (
                r#""command": ["a", "--token", "x y", "--api-key=z", "b"]"#,
                r#""command": ["a", "--token", "*", "--api-key=*", "b"]"#,
            ),
            (
                r#""command": ["a", "--pass", 1, "--user", "b:c"]"#,
                r#""command": ["a", "--pass", "*", "--user", "b:*"]"#,
            ),
            (
                r#""command": ["a", "--no-token", "--user", "b"]"#,
                r#""command": ["a", "--no-token", "--user", "b"]"#,
            ),
            (
                r#""command": ["a", "pg://b:c@d/e?token=f&g=h"]"#,
                r#""command": ["a", "pg://b:*@d/e?token=*&g=h"]"#,
            ),
            (
                r#""command": ["sh", "-c", "A_SECRET='x y' a --token \"z\" -u b:c d"]"#,
                r#""command": ["sh", "-c", "A_SECRET='*' a --token \"*\" -u b:* d"]"#,
            ),
            (
                r#""command": ["a", "--bypass", "b", "--compass=c", "--cacheBypass", "d", "NO_BYPASS=e"]"#,
                r#""command": ["a", "--bypass", "b", "--compass=c", "--cacheBypass", "d", "NO_BYPASS=e"]"#,
            ),
            (
                r#""command": ["a", "PGPASS=b DB_PASS=c", "--dbPass=d", "-storepass", "e", "--derbypass=f"]"#,
                r#""command": ["a", "PGPASS=* DB_PASS=*", "--dbPass=*", "-storepass", "*", "--derbypass=*"]"#,
            ),
            (
                r#""command": ["a", "--bypass-token", "bypass", "--compassword=b", "--comPass=c"]"#,
                r#""command": ["a", "--bypass-token", "*", "--compassword=*", "--comPass=*"]"#,
            ),
            (r#""command": ["/opt/env/a --b=c", "d"]"#, r#""command": ["/opt/env/a --b=c", "d"]"#),
        ] {
            assert_eq!(hide(&program(text)), program(expected).replace('*', HIDDEN));
        }
        assert_eq!(hide("/clients/a/program/env/MODE=x y"), "/clients/a/program/env/MODE=[hidden]");
        assert_eq!(
            hide(r#"/clients/a/program/command=["a","--token","x"]"#),
            r#"/clients/a/program/command=["a","--token","[hidden]"]"#
        );
    }

    #[test]
    fn known_passwords_are_hidden_anywhere_unless_they_could_be_other_text() {
        let scenario = serde_json::json!({
            "security": { "users": { "alice": "alice", "b": 1, "c": "kafka", "d": "long \"one\"", "e": 60000 } },
            "program": { "env": { "BYPASS": "fastest", "API_TOKEN": "t0ken-4711", "DB": "pg://app:tiger@db", "USE_TOKEN": false } },
        });
        let secrets = Secrets::of(&[&scenario.to_string(), "/clients/a/program/env/A_PWD=other"]);
        for (text, expected) in [
            ("alice has 1 of 60000, fastest, false", "alice has 1 of 60000, *, false"),
            ("kafka-topics, org.apache.kafka, tigers", "kafka-topics, org.apache.kafka, tigers"),
            ("use kafka. Or (tiger), or other", "use *. Or (*), or *"),
            (r#"-pt0ken-4711 long "one" "long \"one\"""#, r#"-p* * "*""#),
        ] {
            assert_eq!(secrets.hide_known(text), expected.replace('*', HIDDEN));
        }
    }

    #[test]
    fn a_variable_that_could_be_other_text_is_hidden_after_its_name() {
        let scenario = serde_json::json!({
            "topics": [{ "name": "orders" }],
            "program": { "env": { "PIN": 4711, "N": "1", "LEVEL": "DEBUG", "TOPIC": "orders", "KEY": OWN_VALUE } },
        });
        let secrets = Secrets::of(&[&scenario.to_string(), "/clients/a/program/env/ON=true"]);
        for (text, expected) in [
            ("DEBUG 1 of 4711 orders: true", "DEBUG 1 of 4711 orders: true"),
            ("PIN=4711, N: 1. LEVEL => DEBUG ON=true", "PIN=*, N: *. LEVEL => * ON=*"),
            (r#"{'PIN': '4711'} {\"TOPIC\":\"orders\"}"#, r#"{'PIN': '*'} {\"TOPIC\":\"*\"}"#),
            ("MIN=1 N=12 N=1.5 N 1 $HIGHWATER_ENV", "MIN=1 N=12 N=1.5 N 1 $HIGHWATER_ENV"),
        ] {
            assert_eq!(secrets.hide_known(text), expected.replace('*', HIDDEN));
        }
    }

    #[test]
    fn a_word_of_the_reports_stays_legible_unless_it_is_a_password() {
        let env = serde_json::json!({
            "MODE": "batch", "FORMAT": "record", "UNIT": "transaction", "WORD": "swordfish", "DB_PASSWORD": "leader",
        });
        let secrets = Secrets::of(&[&serde_json::json!({ "program": { "env": env } }).to_string()]);
        assert_eq!(
            secrets.hide_known("no record in a batch of transactional.id: MODE=batch swordfish leader"),
            "no record in a batch of transactional.id: MODE=* * *".replace('*', HIDDEN)
        );
    }

    proptest! {
        #[test]
        fn any_text_can_be_scanned(text in "security(\"users\"|/users|password|\"program\"|\"env\"|\"command\"|--token|://|@|[=:,{}\\[\\]\"'\\\\/ \né1])*") {
            prop_assert!(hide(&text).starts_with("security"));
            Secrets::of(&[&text]).hide(&text);
        }

        #[test]
        fn an_argument_is_hidden_whatever_it_contains(padding in "[\\PC\\\\\"'\n]{0,6}") {
            let command = ["a", "--token", &format!("hunter{padding}"), "b"].map(str::to_owned);
            prop_assert_eq!(Secrets::default().hide_arguments(&command), ["a", "--token", HIDDEN, "b"]);
        }

        #[test]
        fn a_scenario_stays_valid_json(padding in "[\\PC\\\\\"'\n]{0,6}") {
            let password = format!("{padding}hunter{padding}");
            let value = serde_json::json!({ "security": { "users": { "a": password } }, "password": password });
            let hidden: serde_json::Value = serde_json::from_str(&hide(&value.to_string())).unwrap();
            prop_assert_eq!(hidden, serde_json::json!({ "security": { "users": { "a": HIDDEN } }, "password": HIDDEN }));
        }
    }
}
