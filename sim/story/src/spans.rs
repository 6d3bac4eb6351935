//! Values that change over time, represented as consecutive spans.

pub use history::film::format::Micros;

/// A value and the time interval in which it holds.
#[derive(Clone, Debug, PartialEq)]
pub struct Span<T> {
    /// Inclusive start.
    pub from: Micros,
    /// Exclusive end.
    pub to: Micros,
    pub value: T,
}

/// Builds spans from changes in chronological order. The first value holds from the start. Of several changes
/// at the same time, the last one wins.
pub fn spans<T: Clone + PartialEq>(changes: &[(Micros, T)], end: Micros) -> Vec<Span<T>> {
    let mut spans: Vec<Span<T>> = Vec::new();
    for (index, (at, value)) in changes.iter().enumerate() {
        let next = changes.get(index + 1);
        let to = next.map_or(end, |(at, _)| *at);
        let from = if spans.is_empty() { 0.min(*at) } else { *at };
        match spans.last_mut() {
            Some(last) if last.value == *value => last.to = to,
            _ if to > from || next.is_none() => spans.push(Span { from, to, value: value.clone() }),
            _ => {}
        }
    }
    spans
}

/// Returns the span that contains `at`, clamped to the first or last span.
pub fn at<T>(spans: &[Span<T>], at: Micros) -> &Span<T> {
    let started = spans.partition_point(|span| span.from <= at);
    &spans[started.max(1) - 1]
}

/// Combines two series of spans into one.
pub fn combine<A, B, T: Clone + PartialEq>(
    left: &[Span<A>],
    right: &[Span<B>],
    end: Micros,
    value: impl Fn(&A, &B) -> T,
) -> Vec<Span<T>> {
    let mut starts: Vec<Micros> =
        left.iter().map(|span| span.from).chain(right.iter().map(|span| span.from)).collect();
    starts.sort_unstable();
    starts.dedup();
    let changes: Vec<(Micros, T)> =
        starts.into_iter().map(|now| (now, value(&at(left, now).value, &at(right, now).value))).collect();
    spans(&changes, end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_simultaneous_change_wins() {
        let found = spans(&[(0, 'a'), (0, 'b'), (5, 'b'), (7, 'c'), (7, 'd')], 9);
        assert_eq!(found, [Span { from: 0, to: 7, value: 'b' }, Span { from: 7, to: 9, value: 'd' }]);
        assert_eq!([-1, 6, 7, 99].map(|now| at(&found, now).value), ['b', 'b', 'd', 'd']);
        let other = spans(&[(0, 1), (6, 2)], 9);
        let both: Vec<_> =
            combine(&found, &other, 9, |a, b| (*a, *b)).iter().map(|s| (s.from, s.value)).collect();
        assert_eq!(both, [(0, ('b', 1)), (6, ('b', 2)), (7, ('d', 2))]);
    }
}
