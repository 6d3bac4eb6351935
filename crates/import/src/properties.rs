//! Java's properties files, as `java.util.Properties` reads them, and the servers that they configure.

use broker_core::config::node_key;

use super::model::{Found, Server, Setting};
use super::{Place, Refused, Source};

/// An entry of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// Its key, escapes undone.
    pub key: String,
    /// Its value, escapes undone.
    pub value: String,
    /// The line in which it begins, from 1.
    pub line: usize,
}

/// Reads a file. An error is the line with a `\u` that has no four hexadecimal digits, which Java refuses.
pub fn parse(text: &str) -> Result<Vec<Property>, usize> {
    let mut all = Vec::new();
    let mut lines = text.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let line = trimmed(line);
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        let mut whole = line.to_owned();
        while whole.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1 {
            whole.pop();
            let Some((next, _)) = lines.next() else { break };
            whole.push_str(trimmed(next));
        }
        let (key, value) = halves(&whole);
        let plain = |text: &str| unescaped(text).ok_or(number);
        all.push(Property { key: plain(key)?, value: plain(value)?, line: number });
    }
    Ok(all)
}

const BLANK: [char; 3] = [' ', '\t', '\u{c}'];

fn trimmed(line: &str) -> &str {
    line.trim_start_matches(BLANK)
}

/// The key ends at the first `=`, `:` or blank that is not escaped. One `=` or `:` may stand among the blanks behind it.
fn halves(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line.find(|c: char| {
        let ends = !escaped && (BLANK.contains(&c) || c == '=' || c == ':');
        escaped = c == '\\' && !escaped;
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = trimmed(rest);
    (key, trimmed(rest.strip_prefix(['=', ':']).unwrap_or(rest)))
}

fn unescaped(text: &str) -> Option<String> {
    // Characters beyond the first 65,536 are written as two escapes.
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        let c = match (c, if c == '\\' { chars.next() } else { None }) {
            ('\\', Some('t')) => '\t',
            ('\\', Some('n')) => '\n',
            ('\\', Some('r')) => '\r',
            ('\\', Some('f')) => '\u{c}',
            ('\\', Some('u')) => {
                let digits: String = chars.by_ref().take(4).collect();
                let all = digits.len() == 4 && digits.bytes().all(|b| b.is_ascii_hexdigit());
                units.push(u16::from_str_radix(&digits, 16).ok().filter(|_| all)?);
                continue;
            }
            ('\\', Some(other)) => other,
            ('\\', None) => continue,
            (c, _) => c,
        };
        units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

/// What a server's file has, and no other of Kafka's files.
const SERVERS: [&str; 8] = [
    "process.roles",
    "node.id",
    "broker.id",
    "listeners",
    "advertised.listeners",
    "log.dirs",
    "log.dir",
    "zookeeper.connect",
];

/// The server that a file configures.
pub fn servers(source: &Source<'_>, found: &mut Found) -> Result<(), Refused> {
    let properties = parse(source.text).map_err(|line| {
        let why = "`\\u` stands here without four hexadecimal digits behind it";
        Refused::new(
            Place::line(source.name, line),
            why,
            "in a properties file `\\` itself is written `\\\\`",
        )
    })?;
    let has = |key: &str| properties.iter().any(|p| p.key == key);
    if has("clientPort") || has("dataDir") {
        found.zookeepers += 1;
        let why = "controllers do ZooKeeper's work since Kafka 4.0";
        found.remarks.add(&Place::file(source.name), "zookeeper.properties", why);
        return Ok(());
    }
    if !SERVERS.into_iter().any(has) {
        let known = properties.iter().any(|p| node_key(&p.key).is_some());
        let why = match known {
            true => "this file configures a client or a tool, not a Kafka server",
            false => "there are no settings of a Kafka server in it",
        };
        let help = "expected a server.properties with node.id or broker.id, and listeners";
        return Err(Refused::new(Place::file(source.name), why, help));
    }
    let settings = properties.into_iter().map(|p| Setting {
        written: p.key.clone(),
        name: p.key,
        value: p.value,
        place: Place::line(source.name, p.line),
    });
    found.servers.push(Server {
        names: vec![source.name.to_owned()],
        place: Place::file(source.name),
        settings: settings.collect(),
        ports: Vec::new(),
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        parse(text).unwrap().into_iter().map(|p| (p.key, p.value)).collect()
    }

    fn pair(key: &str, value: &str) -> (String, String) {
        (key.to_owned(), value.to_owned())
    }

    /// The examples of `java.util.Properties.load`'s documentation.
    #[test]
    fn as_java_reads_them() {
        let truth = pair("Truth", "Beauty");
        assert_eq!(
            pairs("Truth = Beauty\n Truth:Beauty\nTruth\t\t\t:Beauty"),
            [truth.clone(), truth.clone(), truth]
        );
        let text = "fruits    apple, banana, pear, \\\n          cantaloupe, watermelon, \\\r\n  kiwi, mango";
        assert_eq!(pairs(text), [pair("fruits", "apple, banana, pear, cantaloupe, watermelon, kiwi, mango")]);
        assert_eq!(pairs("cheeses"), [pair("cheeses", "")]);
        assert_eq!(pairs("a\\:b\\ c = d = e "), [pair("a:b c", "d = e ")]);
        assert_eq!(
            pairs("# no\\\n! no\n\n \\\n=x\na\\\n# b\nu=\\u00e6\\ud83d\\ude00\\\\"),
            [pair("", "x"), pair("a#", "b"), pair("u", "æ😀\\")]
        );
        assert_eq!(parse("a=1\nb=C:\\users"), Err(2));
        assert_eq!(parse("\n\na=\\\n\n  1\nb=2").unwrap()[1].line, 5);
    }

    /// As `java.util.Properties.store` writes them.
    fn stored(text: &str, is_key: bool) -> String {
        let mut out = String::new();
        for (at, c) in text.chars().enumerate() {
            match c {
                ' ' if at == 0 || is_key => out.push_str("\\ "),
                '\t' => out.push_str("\\t"),
                '\n' => out.push_str("\\n"),
                '\r' => out.push_str("\\r"),
                '\u{c}' => out.push_str("\\f"),
                '=' | ':' | '#' | '!' | '\\' => out.extend(['\\', c]),
                ' '..='~' => out.push(c),
                _ => c.encode_utf16(&mut [0; 2]).iter().for_each(|u| out.push_str(&format!("\\u{u:04X}"))),
            }
        }
        out
    }

    proptest! {
        #[test]
        fn what_java_stores_comes_back(all in proptest::collection::vec(("\\PC{1,8}[ \t\n=:#!\\\\]?", "[ -~\t\r\näé漢😀\\\\]{0,20}"), 0..6)) {
            let text: String =
                all.iter().map(|(k, v)| format!("{}={}\n", stored(k, true), stored(v, false))).collect();
            prop_assert_eq!(pairs(&text), all);
        }

        #[test]
        fn no_text_makes_it_panic(text in "[a:=# \\\\u0f\n\r\t😀]{0,60}") {
            for property in parse(&text).unwrap_or_default() {
                prop_assert!(property.line <= text.lines().count());
            }
        }
    }
}
