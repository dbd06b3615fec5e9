//! What `cargo xtask bench` makes of its measurements: ratios with their spread, the load of others, the page. Pure.

mod foreign;
mod page;

use serde::Serialize;

pub use foreign::{Usage, foreign_share};
pub use page::{grouped, into_page, rows_into_page, to_markdown};

/// What the machine itself can do, in gigabytes per second of one processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    /// CRC-32C, which every batch needs.
    Checksum,
    /// From memory to memory.
    Copy,
    /// From memory to a file's cached pages.
    Write,
    /// From a file's cached pages to a socket.
    Sendfile,
    /// From a socket to memory.
    Receive,
}

/// Which values of a figure are good ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Better {
    /// The more, the better.
    More,
    /// The less, the better.
    Less,
}

/// One measured value.
#[derive(Clone, Debug, PartialEq)]
pub struct Figure {
    /// What it is, with its unit.
    pub name: String,
    /// Which values are good.
    pub better: Better,
    /// The value.
    pub value: f64,
    /// The work that no implementation is spared, for figures in megabytes per second of a processor.
    pub bounded_by: &'static [Limit],
}

impl Figure {
    /// More of it is better.
    pub fn more(name: impl Into<String>, value: f64) -> Figure {
        Figure { name: name.into(), better: Better::More, value, bounded_by: &[] }
    }

    /// Less of it is better.
    pub fn less(name: impl Into<String>, value: f64) -> Figure {
        Figure { better: Better::Less, ..Figure::more(name, value) }
    }

    /// Compares it with what the machine can do.
    #[must_use]
    pub fn bounded_by(self, bounded_by: &'static [Limit]) -> Figure {
        Figure { bounded_by, ..self }
    }
}

/// The middle of some values, and how far they lie apart.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Spread {
    /// The median; of two in the middle, their mean.
    pub median: f64,
    /// The smallest.
    pub lowest: f64,
    /// The largest.
    pub highest: f64,
}

impl Spread {
    /// Of at least one value.
    pub fn of(values: impl IntoIterator<Item = f64>) -> Spread {
        let mut values: Vec<f64> = values.into_iter().collect();
        values.sort_by(f64::total_cmp);
        let middle = |index: usize| values[index.min(values.len() - 1)];
        let median = (middle((values.len() - 1) / 2) + middle(values.len() / 2)) / 2.0;
        Spread { median, lowest: values[0], highest: values[values.len() - 1] }
    }
}

/// What one round of a case has measured on each system.
pub struct Round {
    /// On Kedge.
    pub kedge: Vec<Figure>,
    /// The same figures, in the same order, on Apache Kafka, if it was measured.
    pub apache: Option<Vec<Figure>>,
}

/// One figure over all rounds.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Line {
    /// The case that measured it.
    pub case: &'static str,
    /// What it is, with its unit.
    pub figure: String,
    /// Which values are good.
    pub better: Better,
    /// Kedge and Apache Kafka in each round.
    pub rounds: Vec<(f64, Option<f64>)>,
    /// Kedge over the rounds.
    pub kedge: Spread,
    /// Apache Kafka over the rounds, if it was measured.
    pub apache: Option<Spread>,
    /// How many times as good Kedge is, taken within each round.
    pub ratio: Option<Spread>,
    /// Kedge's share of what the machine allows, if the figure has such a bound.
    pub share_of_limit: Option<f64>,
}

/// The lines of a case, from its rounds.
pub fn lines(case: &'static str, rounds: &[Round], limits: &[(Limit, Spread)]) -> Vec<Line> {
    let Some(first) = rounds.first() else { return Vec::new() };
    let line = |index: usize| {
        let Figure { ref name, better, bounded_by, .. } = first.kedge[index];
        let pair = |round: &Round| (round.kedge[index].value, round.apache.as_ref().map(|it| it[index].value));
        let pairs: Vec<(f64, Option<f64>)> = rounds.iter().map(pair).collect();
        let both: Option<Vec<[f64; 2]>> = pairs.iter().map(|(kedge, apache)| Some([*kedge, (*apache)?])).collect();
        let ratio = |[kedge, apache]: &[f64; 2]| if better == Better::More { kedge / apache } else { apache / kedge };
        let kedge = Spread::of(pairs.iter().map(|pair| pair.0));
        Line {
            case,
            figure: name.clone(),
            better,
            kedge,
            apache: both.as_ref().map(|both| Spread::of(both.iter().map(|pair| pair[1]))),
            ratio: both.as_ref().map(|both| Spread::of(both.iter().map(ratio))),
            share_of_limit: megabytes_possible(bounded_by, limits).map(|possible| kedge.median / possible),
            rounds: pairs,
        }
    };
    (0..first.kedge.len()).map(line).collect()
}

/// Megabytes per second of a processor that does nothing but this work, one after the other.
fn megabytes_possible(work: &[Limit], limits: &[(Limit, Spread)]) -> Option<f64> {
    let of = |wanted: &Limit| limits.iter().find(|(limit, _)| limit == wanted).map(|(_, spread)| spread.median);
    let seconds_per_gigabyte: f64 = work.iter().map(|limit| of(limit).map(f64::recip)).sum::<Option<f64>>()?;
    (!work.is_empty()).then(|| 1000.0 / seconds_per_gigabyte)
}

/// A whole run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Outcome {
    /// What it ran on.
    pub machine: String,
    /// What was compared.
    pub versions: [String; 2],
    /// How much of the work of each case was done, in percent.
    pub size_percent: u16,
    /// Rounds thrown away because others used the machine.
    pub thrown_away: usize,
    /// The share of the machine that others may have had in a round that counts, in percent.
    pub foreign_percent: f64,
    /// What the machine can do, in gigabytes per second of one processor.
    pub limits: Vec<(Limit, Spread)>,
    /// The figures.
    pub lines: Vec<Line>,
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn outcome() -> Outcome {
        let round = |kedge: [f64; 2], apache: [f64; 2]| {
            let figures = |[rate, wait]: [f64; 2]| {
                let rate = Figure::more("MB per second of a processor", rate);
                vec![rate.bounded_by(&[Limit::Checksum, Limit::Write]), Figure::less("p99, ms", wait)]
            };
            Round { kedge: figures(kedge), apache: Some(figures(apache)) }
        };
        let rounds = [
            round([1200.0, 1.0], [200.0, 8.0]),
            round([1000.0, 2.0], [250.0, 8.0]),
            round([1100.0, 1.25], [220.0, 10.0]),
        ];
        let limits = vec![(Limit::Checksum, Spread::of([6.0])), (Limit::Write, Spread::of([2.9, 3.0, 3.2]))];
        Outcome {
            machine: "2 × AMD EPYC, 24 GiB, Linux 6.18".to_owned(),
            versions: ["Kedge 0.1.0".to_owned(), "Apache Kafka 3.9.2".to_owned()],
            size_percent: 100,
            thrown_away: 1,
            foreign_percent: 5.0,
            lines: lines("produce", &rounds, &limits),
            limits,
        }
    }

    #[test]
    fn ratios_are_taken_within_a_round_and_in_kedges_favour() {
        let lines = outcome().lines;
        assert_eq!(lines[0].ratio, Some(Spread { median: 5.0, lowest: 4.0, highest: 6.0 }));
        assert_eq!(lines[1].ratio, Some(Spread { median: 8.0, lowest: 4.0, highest: 8.0 }));
    }

    #[test]
    fn a_bound_is_all_its_work_one_after_the_other() {
        let lines = outcome().lines;
        // 1/6 s of checksum and 1/3 s of writing for each gigabyte: 2 GB per second.
        assert!((lines[0].share_of_limit.unwrap() - 0.55).abs() < 1e-9);
        assert_eq!(lines[1].share_of_limit, None);
    }

    #[test]
    fn the_median_of_an_even_count_lies_between_two_values() {
        assert_eq!(Spread::of([4.0, 1.0, 3.0, 2.0]), Spread { median: 2.5, lowest: 1.0, highest: 4.0 });
        assert_eq!(Spread::of([7.0]).median, 7.0);
    }
}
