//! Classifies PostgreSQL's statements by their keywords. A function that writes inside a SELECT is not seen, and a change
//! of the schema is no write.

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Statement {
    Begin,
    /// `chains` is `AND CHAIN`, which begins the next transaction.
    Commit {
        chains: bool,
    },
    Rollback {
        chains: bool,
    },
    RollbackToSavepoint,
    Write,
    Prepare {
        name: Vec<u8>,
        writes: bool,
    },
    Execute(Vec<u8>),
    #[default]
    Other,
}

pub fn statements(text: &[u8]) -> Vec<Statement> {
    let text = text.to_ascii_lowercase();
    let (mut rest, mut words) = (&text[..], Vec::new());
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_len(rest).unwrap_or(rest.len()));
        if is_word_byte(&token[0]) || matches!(token[0], b';' | b'"') {
            words.push(token);
        }
        rest = after;
    }
    words.split(|word| *word == b";").filter(|words| !words.is_empty()).map(classify).collect()
}

fn classify(words: &[&[u8]]) -> Statement {
    let chains = matches!(words, [.., b"and", b"chain"]);
    match words {
        [b"begin", ..] | [b"start", b"transaction", ..] => Statement::Begin,
        // Two-phase commit: the first phase ends the block without a commit, and the second runs outside one.
        [b"prepare", b"transaction"] => Statement::Rollback { chains },
        [b"commit", b"prepared", ..] => Statement::Write,
        [b"commit" | b"end", ..] => Statement::Commit { chains },
        [b"rollback", b"to", ..] | [b"rollback", _, b"to", ..] => Statement::RollbackToSavepoint,
        [b"rollback" | b"abort", ..] => Statement::Rollback { chains },
        [b"insert" | b"update" | b"delete" | b"merge" | b"truncate" | b"call", ..] => Statement::Write,
        [b"copy", ..] if words.windows(2).any(|pair| matches!(pair, [b"from", b"stdin"])) => Statement::Write,
        [b"with", ..] if contains_write(words) => Statement::Write,
        [b"prepare", name, ..] => Statement::Prepare { name: name.to_vec(), writes: contains_write(words) },
        [b"execute", name, ..] => Statement::Execute(name.to_vec()),
        _ => Statement::Other,
    }
}

fn contains_write(words: &[&[u8]]) -> bool {
    words.windows(2).any(|pair| match pair {
        // `FOR UPDATE` and `FOR NO KEY UPDATE` only lock.
        [b"for" | b"key", b"update"] => false,
        [_, b"update"] | [b"insert" | b"merge", b"into"] | [b"delete", b"from"] => true,
        _ => false,
    })
}

fn is_word_byte(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii()
}

/// Returns the length of the first word, literal, comment or sign, or `None` if it reaches the end of the text.
fn token_len(text: &[u8]) -> Option<usize> {
    let through = |end: &[u8], from: usize| {
        text[from..].windows(end.len()).position(|window| window == end).map(|at| from + at + end.len())
    };
    match text {
        [b'-', b'-', ..] => through(b"\n", 2),
        [b'/', b'*', ..] => comment_len(text),
        [b'e', b'\'', ..] => escape_string_len(text),
        // A doubled quote reads as two literals.
        [b'\'' | b'"', ..] => through(&text[..1], 1),
        [b'$', rest @ ..] => {
            let tag = rest.iter().position(|byte| !is_word_byte(byte))?;
            if rest[tag] == b'$' { through(&text[..tag + 2], tag + 2) } else { Some(1) }
        }
        [first, ..] if is_word_byte(first) => {
            text.iter().position(|byte| !is_word_byte(byte) && *byte != b'$')
        }
        _ => Some(1),
    }
}

fn comment_len(text: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (2, 1_usize);
    while depth > 0 {
        (at, depth) = match text.get(at..at + 2)? {
            b"/*" => (at + 2, depth + 1),
            b"*/" => (at + 2, depth - 1),
            _ => (at + 1, depth),
        };
    }
    Some(at)
}

fn escape_string_len(text: &[u8]) -> Option<usize> {
    let mut at = 2;
    loop {
        at += match text.get(at..)? {
            [b'\\', ..] | [b'\'', b'\'', ..] => 2,
            [b'\'', ..] => return Some(at + 1),
            _ => 1,
        };
    }
}
