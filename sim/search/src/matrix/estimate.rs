//! Estimates with 95% confidence intervals.

/// The 97.5th percentile of the normal distribution.
const Z: f64 = 1.959_964;

/// A point estimate and the bounds of its confidence interval.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize)]
pub struct Estimate {
    pub value: f64,
    pub low: f64,
    pub high: f64,
}

/// Estimates a proportion from a `(part, total)` pair for each run, such as lost out of acknowledged
/// messages.
///
/// The interval is the Wilson score interval. Outcomes within a run are correlated (a power loss destroys
/// many messages at once), so a thousand messages do not count as a thousand observations: the effective
/// sample size is that of a simple random sample with the same variance. If the proportion is 0 or 1, each
/// run counts as one observation.
pub(crate) fn proportion(runs: impl Iterator<Item = (f64, f64)>) -> Option<Estimate> {
    let runs: Vec<(f64, f64)> = runs.filter(|(_, total)| *total > 0.0).collect();
    let (part, total) = runs.iter().fold((0.0, 0.0), |sum, run| (sum.0 + run.0, sum.1 + run.1));
    if runs.is_empty() {
        return None;
    }
    let (value, count) = (part / total, runs.len() as f64);
    let squares: f64 = runs.iter().map(|(part, total)| (part - value * total).powi(2)).sum();
    let variance = squares / (total * total) * count / (count - 1.0).max(1.0);
    let observations = if variance > 0.0 { value * (1.0 - value) / variance } else { count };
    Some(wilson(value, observations))
}

/// Returns the Wilson score interval for a proportion and a sample size.
fn wilson(value: f64, observations: f64) -> Estimate {
    let z2 = Z * Z / observations;
    let center = (value + z2 / 2.0) / (1.0 + z2);
    let half_width =
        Z * (value * (1.0 - value) / observations + z2 / (4.0 * observations)).sqrt() / (1.0 + z2);
    Estimate {
        value,
        low: (center - half_width).max(0.0).min(value),
        high: (center + half_width).min(1.0).max(value),
    }
}

/// Returns the median with a distribution-free confidence interval, whose ranks follow from the binomial
/// distribution.
pub(crate) fn median(mut values: Vec<f64>) -> Option<Estimate> {
    values.sort_by(f64::total_cmp);
    let count = values.len();
    let value = *values.get(count.checked_sub(1)? / 2)?;
    let half_width = Z * (count as f64).sqrt() / 2.0;
    let low = (count as f64 / 2.0 - half_width).floor().max(0.0) as usize;
    let high = ((count as f64 / 2.0 + half_width).ceil() as usize).min(count - 1);
    Some(Estimate { value, low: values[low], high: values[high] })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_near(estimate: Estimate, value: f64, low: f64, high: f64) {
        let all = [(estimate.value, value), (estimate.low, low), (estimate.high, high)];
        assert!(all.iter().all(|(got, want)| (got - want).abs() < 2e-3), "{estimate:?}");
    }

    /// The published intervals of 0, 1 and 10 in 100.
    #[test]
    fn wilson_matches_published_intervals() {
        let of = |hits: usize| proportion((0..100).map(|n| (f64::from(u8::from(n < hits)), 1.0))).unwrap();
        assert_near(of(0), 0.0, 0.0, 0.037);
        assert_near(of(10), 0.1, 0.055, 0.174);
        assert_eq!(of(100).high, 1.0);
        assert_eq!(proportion(std::iter::empty()), None);
    }

    /// A hundred runs of which one loses everything give a wider interval than 100,000 independent messages.
    #[test]
    fn correlated_losses_widen_the_interval() {
        let one = proportion((0..100).map(|n| (if n == 0 { 1000.0 } else { 0.0 }, 1000.0))).unwrap();
        let even = proportion((0..100).map(|n| (10.0 + f64::from(n % 2), 1000.0))).unwrap();
        assert!(one.high - one.low > 20.0 * (even.high - even.low), "{one:?} {even:?}");
        assert_near(one, 0.01, 0.002, 0.054);
    }

    #[test]
    fn median_has_a_confidence_interval() {
        assert_eq!(median(vec![]), None);
        assert_eq!(median(vec![7.0]), Some(Estimate { value: 7.0, low: 7.0, high: 7.0 }));
        let estimate = median((1..=99).rev().map(f64::from).collect()).unwrap();
        assert_eq!(estimate.value, 50.0);
        assert!(
            (38.0..=41.0).contains(&estimate.low) && (59.0..=62.0).contains(&estimate.high),
            "{estimate:?}"
        );
    }
}
