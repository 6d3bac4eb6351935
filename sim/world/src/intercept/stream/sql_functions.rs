//! Decides whether a SELECT is run for the effect of a function, as in `SELECT add_invoice($1)`.
//!
//! PostgreSQL's protocol does not show whether a SELECT has written, so this goes by its form. A query counts as a write
//! if it reads no table, and calls a function that is not PostgreSQL's own. Health checks, the queries of drivers and
//! reads of tables therefore do not use up a fault that is aimed at a commit. A subquery is judged by itself, so it may
//! read a table for an argument.

use super::sql::is_word;

/// The words other than the names of functions that can precede a parenthesis.
const KEYWORDS: &str = "all and any array as between by case cast distinct else except exists filter from group having \
    ilike in intersect join lateral like limit materialized not offset on operator or over row select some then union \
    using values varying when where zone";

/// The functions of PostgreSQL that are usual in a query without a table. `nextval` stores nothing that a program
/// could lose or repeat.
const BUILT_IN: &str = "abs age avg ceil clock_timestamp coalesce concat count currval date date_part date_trunc decode \
    encode extract floor format gen_random_uuid generate_series generate_subscripts greatest hashtext \
    hashtextextended lastval least length lower make_interval max md5 min nextval now nullif quote_ident quote_literal random \
    replace round row_number row_to_json set_config setval split_part statement_timestamp string_agg string_to_array \
    substr substring sum timezone transaction_timestamp trim unnest upper uuid_generate_v4 uuidv4 uuidv7 version";

/// The prefixes of whole families of PostgreSQL's functions.
const BUILT_IN_PREFIXES: &str = "pg_ _pg_ array_ current_ has_ inet_ json_ jsonb_ regexp_ to_ txid_";

/// The whole statement, or the content of a parenthesis.
#[derive(Default)]
struct Scope {
    /// FROM names a table only in a query, and not in `extract(epoch FROM now())`.
    is_query: bool,
    reads_table: bool,
    calls_own_function: bool,
}

/// Takes the lowercase tokens of a statement, without spaces and comments.
pub fn calls_own_function(tokens: &[&[u8]]) -> bool {
    let mut scope = Scope::default();
    let mut outer_scopes = Vec::new();

    for (index, token) in tokens.iter().enumerate() {
        match *token {
            b"select" => scope.is_query = true,
            b"from" | b"join" if scope.is_query => {
                scope.reads_table |= begins_with_table(&tokens[index + 1..])
            }
            b"(" => {
                scope.calls_own_function |= ends_with_own_function(&tokens[..index]);
                outer_scopes.push(std::mem::take(&mut scope));
            }
            b")" => {
                let inner = std::mem::replace(&mut scope, outer_scopes.pop().unwrap_or_default());
                if inner.is_write() {
                    return true;
                }
                scope.calls_own_function |= inner.calls_own_function && !inner.is_query;
            }
            _ => {}
        }
    }
    scope.is_write()
}

impl Scope {
    fn is_write(&self) -> bool {
        self.is_query && self.calls_own_function && !self.reads_table
    }
}

/// Takes the tokens after FROM or JOIN.
fn begins_with_table(tokens: &[&[u8]]) -> bool {
    !matches!(tokens, [b"(" | b"lateral", ..] | [_, b"(", ..] | [_, b".", _, b"(", ..])
}

/// Takes the tokens before an opening parenthesis.
fn ends_with_own_function(tokens: &[&[u8]]) -> bool {
    match tokens {
        [] => false,
        [.., last] if !is_word(last) => false,
        // These names are those of types, as in `::numeric(9, 2)`, or of rows, as in `AS item(id, price)`.
        [.., b":", b":", _] | [.., b"as" | b"with" | b"recursive" | b"prepare" | b")", _] => false,
        [.., b"pg_catalog" | b"information_schema", b".", _] => false,
        [.., b".", _] => true,
        [.., name] => {
            let is_listed = |list: &str| list.split(' ').any(|word| word.as_bytes() == *name);
            let is_in_family = BUILT_IN_PREFIXES.split(' ').any(|prefix| name.starts_with(prefix.as_bytes()));
            !(is_listed(KEYWORDS) || is_listed(BUILT_IN) || is_in_family)
        }
    }
}
