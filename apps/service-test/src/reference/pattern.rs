//! Finds a regular expression that tells two sets of inputs apart, for the options that a report suggests.

use std::collections::BTreeSet;

/// A filter with more alternatives than an input has keys is more likely a list of accidents.
const MAX_ALTERNATIVES: usize = 12;
/// The templates of inputs repeat within this many, so later ones have no new parts.
const MAX_EXAMPLES: usize = 240;

/// Returns a pattern that is found in each of `wanted`, and in none of `others`.
pub fn separating(wanted: &[String], others: &[String]) -> Option<String> {
    // A whole member, such as `"key":"k0"`, says more than a word of it.
    let splits: [fn(char) -> bool; 2] = [|c| ",{}[]".contains(c), |c| !c.is_alphanumeric()];
    splits.into_iter().find_map(|is_separator| {
        let parts_of = |value| BTreeSet::from_iter(str::split(value, is_separator).map(str::trim));
        let wanted = Vec::from_iter(wanted.iter().map(|value| parts_of(value)));

        let mut candidates = BTreeSet::from_iter(wanted.iter().take(MAX_EXAMPLES).flatten().copied());
        // A part that only one input has is its id.
        candidates.retain(|part| {
            !part.is_empty() && wanted.iter().filter(|parts| parts.contains(part)).nth(1).is_some()
        });
        candidates.retain(|part| !others.iter().any(|value| value.contains(part)));
        cover(&wanted, &candidates).map(|parts| alternation(&parts))
    })
}

/// Returns a few candidates of which each input has one.
fn cover<'a>(inputs: &[BTreeSet<&'a str>], candidates: &BTreeSet<&'a str>) -> Option<Vec<&'a str>> {
    let mut left = Vec::from_iter(inputs);
    let mut chosen = Vec::new();
    while let Some(next) = left.first() {
        let reach = |part: &&&str| (left.iter().filter(|parts| parts.contains(**part)).count(), part.len());
        let best = *candidates.intersection(next).max_by_key(reach)?;
        left.retain(|parts| !parts.contains(best));
        chosen.push(best);
        if chosen.len() > MAX_ALTERNATIVES {
            return None;
        }
    }
    chosen.sort_by_key(|part| (part.len(), *part));
    (!chosen.is_empty()).then_some(chosen)
}

/// Returns a pattern for any of the texts. The name of a member that they share stands once.
fn alternation(texts: &[&str]) -> String {
    let name = texts[0].split_inclusive(':').next().unwrap_or_default();
    let values: Option<Vec<&str>> = texts.iter().map(|text| text.strip_prefix(name)).collect();
    let any_of = |texts: &[&str]| Vec::from_iter(texts.iter().map(|text| regex::escape(text))).join("|");
    match values.filter(|values| values.len() > 1) {
        Some(values) => format!("{}({})", regex::escape(name), any_of(&values)),
        None => any_of(texts),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(value: impl Fn(u32) -> String, is_wanted: impl Fn(u32) -> bool) -> Option<String> {
        let values = |wanted: bool| Vec::from_iter((0..160).filter(|n| is_wanted(*n) == wanted).map(&value));
        separating(&values(true), &values(false))
    }

    fn order(number: u32) -> String {
        format!(r#"{{"id":"shop-{number}","key":"k{}","amount":{number}}}"#, number % 12)
    }

    #[test]
    fn a_pattern_names_the_member_or_the_word_that_the_inputs_share() {
        assert_eq!(pattern(order, |n| n % 12 == 1).unwrap(), r#""key":"k1""#);
        assert_eq!(pattern(order, |n| n % 12 >= 10).unwrap(), r#""key":("k10"|"k11")"#);

        let line = |n: u32| format!("{} shop-{n}", ["refund", "order (new)"][n as usize % 2]);
        assert_eq!(pattern(line, |n| n % 2 == 0).unwrap(), "refund");
    }

    #[test]
    fn inputs_without_a_common_part_have_no_pattern() {
        assert_eq!(pattern(order, |n| n % 7 == 0), None);
        assert_eq!(pattern(order, |n| n == 50), None);
        assert_eq!(pattern(order, |n| !(62..65).contains(&n)), None);
        assert_eq!(pattern(order, |_| false), None);
    }
}
