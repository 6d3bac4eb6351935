//! An elastic axis, as on the page. On a linear axis, the decisive half second of a one-minute run would be a
//! sliver. Each interval between turning points therefore gets a width according to how much happens in it,
//! and linear time is drawn below.

/// Parameters of an elastic axis.
pub struct Elastic<'a> {
    pub from: i64,
    pub to: i64,
    /// Turning points, in any order.
    pub turns: Vec<i64>,
    /// Maximum number of turning points; more would leave no room for any of them.
    pub most: usize,
    /// A length that counts as short. Longer intervals get more room, but only logarithmically.
    pub short: f64,
    /// Returns the relative importance of the interval between two values.
    pub weight: &'a dyn Fn(i64, i64) -> f64,
}

/// Maps values to positions, from 0 at the left end to 1 at the right end.
#[derive(Clone, Debug)]
pub struct Axis {
    /// The values at which the scale changes, both ends included.
    pub knots: Vec<i64>,
    places: Vec<f64>,
}

impl Axis {
    pub fn new(elastic: &Elastic<'_>) -> Axis {
        let mut knots = vec![elastic.from];
        knots.extend(chosen(elastic));
        knots.push(elastic.to.max(elastic.from + 1));
        let mut places = vec![0.0];
        for pair in knots.windows(2) {
            let long = 1.0 + 0.35 * (1.0 + (pair[1] - pair[0]) as f64 / elastic.short).log2();
            places.push(places[places.len() - 1] + long * (elastic.weight)(pair[0], pair[1]));
        }
        let whole = places[places.len() - 1];
        places.iter_mut().for_each(|place| *place /= whole);
        Axis { knots, places }
    }

    /// Returns the position of a value.
    pub fn place(&self, value: i64) -> f64 {
        let next = self.knots.partition_point(|knot| *knot <= value).clamp(1, self.knots.len() - 1);
        let (from, to) = (self.knots[next - 1], self.knots[next]);
        let share = ((value - from) as f64 / (to - from) as f64).clamp(0.0, 1.0);
        self.places[next - 1] + share * (self.places[next] - self.places[next - 1])
    }

    /// Returns the position that a value would have on a linear axis.
    pub fn true_place(&self, value: i64) -> f64 {
        let (from, to) = (self.knots[0], self.knots[self.knots.len() - 1]);
        (value - from) as f64 / (to - from) as f64
    }
}

/// Returns the turning points inside the axis. While there are too many, drops the one closest to a
/// neighbour.
fn chosen(Elastic { from, to, turns, most, .. }: &Elastic<'_>) -> Vec<i64> {
    let near = (to - from) / 2000;
    let mut turns = turns.clone();
    turns.sort_unstable();
    let mut chosen: Vec<i64> = Vec::new();
    for turn in turns {
        if turn - chosen.last().unwrap_or(from) > near && to - turn > near {
            chosen.push(turn);
        }
    }
    while chosen.len() > *most {
        let gap = |place: usize| {
            let before = if place == 0 { *from } else { chosen[place - 1] };
            let after = chosen.get(place + 1).unwrap_or(to);
            (chosen[place] - before).min(after - chosen[place])
        };
        let least = (0..chosen.len()).min_by_key(|place| gap(*place)).expect("the loop condition guarantees at least one turning point");
        chosen.remove(least);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_rise_with_values_and_short_stretches_can_be_seen() {
        let turns = vec![10_000_000, 19_300_000, 19_900_000, 19_900_100, -5, 99_000_000];
        let elastic = Elastic { from: 0, to: 20_400_000, turns, most: 9, short: 1e5, weight: &|_, _| 1.0 };
        let axis = Axis::new(&elastic);
        assert_eq!(axis.knots, [0, 10_000_000, 19_300_000, 19_900_000, 20_400_000]);
        let places: Vec<f64> = (0..=204).map(|tenth| axis.place(tenth * 100_000)).collect();
        assert!(places.windows(2).all(|pair| pair[0] < pair[1]));
        assert_eq!((places[0], places[204]), (0.0, 1.0));
        assert!(axis.place(19_900_000) - axis.place(19_300_000) > 0.15);
        let few = Axis::new(&Elastic { most: 1, ..elastic });
        assert_eq!(few.knots, [0, 10_000_000, 20_400_000]);
    }
}
