//! Shortens the long lists and names of a large run.

/// Clients, groups, findings and the items of a list are shown in full up to this number.
pub const MAX_ITEMS: usize = 24;
/// The items that a longer list shows.
const SHOWN_ITEMS: usize = 6;

/// Joins `items` with `separator`. A long list ends in "and 94 more" after its first items.
pub fn list<T: ToString>(items: impl ExactSizeIterator<Item = T>, separator: &str) -> String {
    let total = items.len();
    let shown = if total > MAX_ITEMS { SHOWN_ITEMS } else { total };
    let mut parts: Vec<String> = items.take(shown).map(|item| item.to_string()).collect();
    if shown < total {
        parts.push(format!("and {} more", total - shown));
    }
    parts.join(separator)
}

/// Replaces the middle of a name by `…` if it is longer than `width`. Its end tells partitions and instances apart.
pub fn elided(name: &str, width: usize) -> String {
    let chars: Vec<char> = name.chars().collect();
    if chars.len() <= width {
        return name.to_owned();
    }
    let end = width / 3;
    chars[..width - end - 1].iter().chain(&['…']).chain(&chars[chars.len() - end..]).collect()
}

/// Returns `text` with its numbers masked. Lines with the same template differ only in partitions, nodes and
/// offsets.
pub fn template(text: &str) -> String {
    let mut template = String::with_capacity(text.len());
    for c in text.chars() {
        let c = if c.is_ascii_digit() || c == ',' { '#' } else { c };
        if c != '#' || !template.ends_with('#') {
            template.push(c);
        }
    }
    template
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_counts_the_omitted_items() {
        assert_eq!(list(0..3, ", "), "0, 1, 2");
        assert_eq!(list(0..100, ", "), "0, 1, 2, 3, 4, 5, and 94 more");
    }
}
