//! How much of each measure a broker should have: its share, give or take a margin.

/// The share of the margin that a plan uses, so that its result does not need rebalancing again at once.
const AIM: f64 = 0.9;
/// The same for rates, which go up and down by themselves.
const AIM_OF_RATES: f64 = 0.6;

/// Bands for `N` measures of each broker. One of them counts things, and so ends at whole numbers.
pub(crate) struct Bands<const N: usize> {
    low: Vec<[f64; N]>,
    high: Vec<[f64; N]>,
    /// What a broker has on average, to put measures side by side.
    pub(crate) mean: [f64; N],
    /// How far out of its band a broker may be before anything is done.
    tolerance: Vec<[f64; N]>,
}

/// What a measure is.
#[derive(Clone, Copy)]
pub(crate) enum Measure {
    /// Things of which each counts.
    Count,
    /// A quantity. A difference below this value is not worth a reassignment.
    Amount(f64),
    /// An amount a second; likewise.
    Rate(f64),
}

impl<const N: usize> Bands<N> {
    /// `fair` has what each broker should have; none for a broker that is not to be judged.
    pub(crate) fn new(fair: &[Option<[f64; N]>], measures: [Measure; N], margin: f64) -> Bands<N> {
        let judged = fair.iter().flatten().count().max(1) as f64;
        let mut bands = Bands {
            low: vec![[0.0; N]; fair.len()],
            high: vec![[f64::INFINITY; N]; fair.len()],
            mean: std::array::from_fn(|measure| fair.iter().flatten().map(|fair| fair[measure]).sum::<f64>() / judged),
            tolerance: vec![[0.0; N]; fair.len()],
        };
        for (broker, fair) in fair.iter().enumerate() {
            let Some(fair) = fair else { continue };
            for (measure, fair) in fair.iter().copied().enumerate() {
                let (low, high, tolerance) = match measures[measure] {
                    Measure::Count => ((fair * (1.0 - margin)).floor(), (fair * (1.0 + margin)).ceil(), 0.0),
                    Measure::Amount(least) | Measure::Rate(least) => {
                        let aim = if matches!(measures[measure], Measure::Rate(_)) { AIM_OF_RATES } else { AIM };
                        let half = (fair * margin).max(least);
                        (fair - half * aim, fair + half * aim, half * (1.0 - aim))
                    }
                };
                (bands.low[broker][measure], bands.high[broker][measure]) = (low.max(0.0), high);
                bands.tolerance[broker][measure] = tolerance;
            }
        }
        bands
    }

    /// How far a broker that has `has` of a measure is out of its band, as a part of the mean; positive above, negative below.
    pub(crate) fn off(&self, broker: usize, measure: usize, has: f64) -> f64 {
        let off = (has - self.high[broker][measure]).max(0.0) + (has - self.low[broker][measure]).min(0.0);
        if off == 0.0 || self.mean[measure] <= 0.0 { 0.0 } else { off / self.mean[measure] }
    }

    /// The deviation beyond the tolerance, as an absolute amount: what has to change.
    pub(crate) fn beyond(&self, broker: usize, measure: usize, has: f64) -> f64 {
        let off = self.off(broker, measure, has) * self.mean[measure];
        off.signum() * (off.abs() - self.tolerance[broker][measure]).max(0.0)
    }

    /// How far a broker is out of its bands.
    pub(crate) fn outside(&self, broker: usize, has: &[f64; N]) -> f64 {
        (0..N).map(|measure| self.off(broker, measure, has[measure]).abs()).sum()
    }

    /// How far all brokers are.
    pub(crate) fn outside_all(&self, has: &[[f64; N]]) -> f64 {
        has.iter().enumerate().map(|(broker, has)| self.outside(broker, has)).sum()
    }

    /// Some broker is so far out that something should be done.
    pub(crate) fn is_due(&self, has: &[[f64; N]]) -> bool {
        has.iter()
            .enumerate()
            .any(|(broker, has)| (0..N).any(|measure| self.beyond(broker, measure, has[measure]) != 0.0))
    }

    /// What the bands would gain if `weight` went from one broker to another.
    pub(crate) fn gain(&self, has: &[[f64; N]], weight: &[f64; N], from: usize, to: usize) -> f64 {
        let sum = |broker: usize, sign: f64| {
            let after = std::array::from_fn(|measure| has[broker][measure] + sign * weight[measure]);
            self.outside(broker, &has[broker]) - self.outside(broker, &after)
        };
        sum(from, -1.0) + sum(to, 1.0)
    }
}
