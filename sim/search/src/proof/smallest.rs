//! Finds a smallest set of faults without which a symptom does not occur, in few experiments.

/// The number of suspects that are tried alone before the search bisects. The cause is nearly always among them.
pub(super) const TRIED_ALONE: usize = 3;

/// Returns a set of `suspects` that `prevents` accepts and from which none can be dropped, or an empty set if omitting
/// all of them does not prevent the symptom. Earlier suspects are preferred, and there must be one.
///
/// `prevents` returns `None` if it cannot tell, as when the budget is spent. It is asked for some sets more than once.
pub(super) fn smallest_set(
    suspects: &[usize],
    prevents: &mut dyn FnMut(&[usize]) -> Option<bool>,
) -> Option<Vec<usize>> {
    let without_all = prevents(suspects);
    if without_all == Some(false) {
        return Some(Vec::new());
    }
    if let Some(alone) =
        suspects.iter().take(TRIED_ALONE).find(|suspect| prevents(&[**suspect]) == Some(true))
    {
        return Some(vec![*alone]);
    }
    without_all?;
    let set = bisect(suspects, prevents)?;
    if set.len() == 1 {
        return Some(set);
    }
    // Bisection prefers several early suspects to one late one.
    let alone = suspects.iter().skip(TRIED_ALONE).find(|suspect| prevents(&[**suspect]) == Some(true));
    Some(alone.map_or(set, |alone| vec![*alone]))
}

/// Omitting all `suspects` must prevent the symptom.
fn bisect(mut suspects: &[usize], prevents: &mut dyn FnMut(&[usize]) -> Option<bool>) -> Option<Vec<usize>> {
    let mut needed = Vec::new();
    while needed.is_empty() || !prevents(&needed)? {
        // With `needed`, the first `enough` suspects prevent the symptom, and the first `too_few` do not.
        let (mut too_few, mut enough) = (0, suspects.len());
        while enough - too_few > 1 {
            let middle = too_few.midpoint(enough);
            if prevents(&[&needed, &suspects[..middle]].concat())? {
                enough = middle;
            } else {
                too_few = middle;
            }
        }
        let (last, earlier) = suspects[..enough].split_last()?;
        needed.push(*last);
        suspects = earlier;
    }
    // One fault can mask another, so a suspect that was needed beside many may not be needed beside few.
    let mut position = 0;
    while needed.len() > 1 && position < needed.len() {
        let mut others = needed.clone();
        others.remove(position);
        if prevents(&others)? {
            needed = others;
            position = 0;
        } else {
            position += 1;
        }
    }
    Some(needed)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The symptom occurs if all faults of one of the `triggers` do. Also returns the number of experiments.
    fn search(suspects: usize, triggers: &[&[usize]], budget: usize) -> (Option<Vec<usize>>, usize) {
        let mut tried = BTreeSet::new();
        let suspects: Vec<usize> = (0..suspects).collect();
        let mut found = smallest_set(&suspects, &mut |omitted| {
            let set: BTreeSet<usize> = omitted.iter().copied().collect();
            if !tried.contains(&set) && tried.len() == budget {
                return None;
            }
            tried.insert(set);
            Some(triggers.iter().all(|trigger| trigger.iter().any(|fault| omitted.contains(fault))))
        });
        found.iter_mut().for_each(|set| set.sort_unstable());
        (found, tried.len())
    }

    #[test]
    fn a_right_first_suspect_takes_two_experiments() {
        assert_eq!(search(100, &[&[0, 7]], 99), (Some(vec![0]), 2));
    }

    #[test]
    fn a_symptom_without_a_fault_takes_one() {
        assert_eq!(search(100, &[&[]], 99), (Some(vec![]), 1));
    }

    #[test]
    fn any_one_of_a_hundred_takes_at_most_twelve() {
        for culprit in 0..100 {
            assert_eq!(search(100, &[&[culprit]], 12).0, Some(vec![culprit]));
        }
    }

    #[test]
    fn faults_that_are_each_enough_are_all_named_unless_they_need_a_common_one() {
        assert_eq!(search(9, &[&[1], &[4], &[8]], 99).0, Some(vec![1, 4, 8]));
        assert_eq!(search(9, &[&[0, 8], &[1, 8]], 99).0, Some(vec![8]));
    }

    #[test]
    fn nothing_is_claimed_once_the_budget_is_spent() {
        for budget in 0..6 {
            assert_eq!(search(100, &[&[50]], budget).0, None);
        }
    }
}
