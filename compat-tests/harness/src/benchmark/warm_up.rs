//! When a broker has been warmed up.

use super::{Better, Figure};

/// The cost has stopped falling if twice the work has lowered it by less than this share.
const GAIN_MAX: f64 = 0.1;
/// With fewer, one lucky pass would decide.
const PASSES_MIN: usize = 4;
const PASSES_MAX: usize = 64;

/// The geometric mean of some figures as costs, in which each has the same weight.
pub fn mean_cost(figures: &[Figure]) -> f64 {
    let logarithm =
        |figure: &Figure| if figure.better == Better::Less { figure.value.ln() } else { -figure.value.ln() };
    (figures.iter().map(logarithm).sum::<f64>() / figures.len() as f64).exp()
}

/// Repeats `pass`, which returns its cost, until that has stopped falling. Returns the number of passes.
///
/// A JVM's cost can fall by a few percent in each of many passes. So the second half of all passes is compared with the first half,
/// and not one pass with the next.
///
/// # Panics
/// If the cost never stops falling, because no figure would then be that of a warm broker.
pub fn warm_up(mut pass: impl FnMut() -> f64) -> usize {
    let lowest = |costs: &[f64]| costs.iter().copied().fold(f64::INFINITY, f64::min);
    let mut costs = Vec::new();
    while costs.len() < PASSES_MAX {
        costs.push(pass());
        let (earlier, later) = costs.split_at(costs.len() / 2);
        if costs.len() >= PASSES_MIN && lowest(later) >= (1.0 - GAIN_MAX) * lowest(earlier) {
            return costs.len();
        }
    }
    panic!("the cost is still falling: {costs:?}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cost_that_falls_slowly_is_not_taken_for_a_steady_one() {
        assert_eq!(warm_up(|| 5.0), PASSES_MIN);
        let mut cost: f64 = 96.0;
        warm_up(|| {
            cost = (cost * 0.93).max(19.0);
            cost
        });
        assert_eq!(cost, 19.0);
    }
}
