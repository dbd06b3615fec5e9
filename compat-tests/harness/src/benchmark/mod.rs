//! What `cargo xtask bench` makes of its measurements: ratios with their range, other load, the page and its chart. Pure.

mod chart;
mod foreign;
mod page;
mod warm_up;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use chart::to_svg;
pub use foreign::{Usage, foreign_share};
pub use page::{CHART_FILE, grouped, into_page, to_markdown, to_ranking};
pub use warm_up::{mean_cost, warm_up};

/// What is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum System {
    /// Kedge.
    Kedge,
    /// Another Kedge binary, such as that of an earlier commit.
    Baseline,
    /// The last Apache Kafka that supports ZooKeeper.
    Apache3,
    /// The newest Apache Kafka.
    Apache4,
    /// `kedge-reference-loop`, which shows what the machine allows.
    Loop,
}

impl System {
    /// Kedge and every Apache Kafka, in the order of a round.
    pub const ALL: &[System] = &[System::Kedge, System::Apache3, System::Apache4];
    /// For what the reference loop can do too.
    pub const WITH_LOOP: &[System] = &[System::Loop, System::Kedge, System::Apache4];
    /// For what Apache Kafka 4 has dropped.
    pub const WITHOUT_APACHE_4: &[System] = &[System::Kedge, System::Apache3];
    /// For the published comparisons with a warm Apache Kafka.
    pub const WITHOUT_APACHE_3: &[System] = &[System::Kedge, System::Apache4];
    /// For what Apache Kafka cannot do at all, or not on a small machine.
    pub const ONLY_KEDGE: &[System] = &[System::Kedge];
    /// For every case of a run that has a baseline.
    pub const KEDGE_AND_BASELINE: &[System] = &[System::Kedge, System::Baseline];

    /// As tables and the chart name it.
    pub fn name(self) -> &'static str {
        match self {
            System::Kedge => "Kedge",
            System::Baseline => "Baseline",
            System::Apache3 => "Apache Kafka 3.9.2",
            System::Apache4 => "Apache Kafka 4.4.0",
            System::Loop => "Reference loop",
        }
    }
}

/// Which values of a figure are good ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// What it is, with its unit. It may refer to the figure before it.
    pub name: String,
    /// Set if it is one of the main figures: a name that stands by itself.
    pub headline: Option<String>,
    /// Which values are good.
    pub better: Better,
    /// The value.
    pub value: f64,
}

impl Figure {
    /// More of it is better.
    pub fn more(name: impl Into<String>, value: f64) -> Figure {
        Figure { name: name.into(), headline: None, better: Better::More, value }
    }

    /// Less of it is better.
    pub fn less(name: impl Into<String>, value: f64) -> Figure {
        Figure { better: Better::Less, ..Figure::more(name, value) }
    }

    /// Puts it among the main figures, under this name.
    #[must_use]
    pub fn headline(self, headline: impl Into<String>) -> Figure {
        Figure { headline: Some(headline.into()), ..self }
    }
}

/// The middle of some values, and how far they lie apart.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Spread {
    /// Of two in the middle, their mean.
    median: f64,
    lowest: f64,
    highest: f64,
}

impl Spread {
    /// Of at least one value.
    fn of(values: impl IntoIterator<Item = f64>) -> Spread {
        let mut values: Vec<f64> = values.into_iter().collect();
        values.sort_by(f64::total_cmp);
        let median = (values[(values.len() - 1) / 2] + values[values.len() / 2]) / 2.0;
        Spread { median, lowest: values[0], highest: values[values.len() - 1] }
    }
}

/// What one round of a case has measured. Kedge has every figure, and another system may lack some.
pub type Round = BTreeMap<System, Vec<Figure>>;

/// One figure over all rounds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    /// The case that measured it.
    pub case: String,
    /// See [`Figure::name`].
    pub figure: String,
    /// See [`Figure::headline`].
    pub headline: Option<String>,
    /// Which values are good.
    pub better: Better,
    /// The value in each round, for the systems that have the figure.
    pub rounds: BTreeMap<System, Vec<f64>>,
}

impl Line {
    fn spread(&self, system: System) -> Option<Spread> {
        self.rounds.get(&system).map(|values| Spread::of(values.iter().copied()))
    }

    /// By which factor Kedge is better than `other`, taken within each round.
    fn ratio(&self, other: System) -> Option<Spread> {
        let pairs = self.rounds.get(&System::Kedge)?.iter().zip(self.rounds.get(&other)?);
        Some(Spread::of(pairs.map(|(kedge, other)| match self.better {
            Better::More => kedge / other,
            Better::Less => other / kedge,
        })))
    }
}

/// The lines of a case, from its rounds.
pub fn lines(case: &str, rounds: &[Round]) -> Vec<Line> {
    let Some(figures) = rounds.first().and_then(|round| round.get(&System::Kedge)) else { return Vec::new() };
    let line = |(index, figure): (usize, &Figure)| {
        // Names such as "the same: p99, ms" occur more than once.
        let is_namesake = |other: &&Figure| other.name == figure.name;
        let occurrence = figures[..index].iter().filter(is_namesake).count();
        let values = |system: &System| {
            let value = |round: &Round| Some(round.get(system)?.iter().filter(is_namesake).nth(occurrence)?.value);
            Some((*system, rounds.iter().map(value).collect::<Option<Vec<f64>>>()?))
        };
        Line {
            case: case.to_owned(),
            figure: figure.name.clone(),
            headline: figure.headline.clone(),
            better: figure.better,
            rounds: rounds[0].keys().filter_map(values).collect(),
        }
    };
    figures.iter().enumerate().map(line).collect()
}

/// What has to stay the same throughout a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Conditions {
    /// Processors, memory and kernel.
    pub machine: String,
    /// The commit of the source tree. None if the tree has uncommitted changes, or is not in Git.
    pub commit: Option<String>,
    /// The SHA-256 digest of the Kedge binary.
    pub binary_sha256: String,
    /// That of the baseline, if the run has one.
    pub baseline_sha256: Option<String>,
    /// The rate at which Kedge scrubs throughout the run, in MiB per second. None with the default settings.
    pub scrub_mib_per_second: Option<u16>,
    /// How much of the work of each case is done, in percent.
    pub size_percent: u16,
    /// The share of the machine that other processes may have in a round that counts, in percent.
    pub foreign_percent: f64,
}

impl Conditions {
    /// Names a condition that differs. The commit may differ, because a later one can have the same binary.
    pub fn first_difference(&self, other: &Conditions) -> Option<&'static str> {
        let Conditions {
            machine,
            commit: _,
            binary_sha256,
            baseline_sha256,
            scrub_mib_per_second,
            size_percent,
            foreign_percent,
        } = self;
        let comparisons = [
            ("the machine", *machine == other.machine),
            ("the Kedge binary", *binary_sha256 == other.binary_sha256),
            ("the binary of --baseline", *baseline_sha256 == other.baseline_sha256),
            ("--scrub", *scrub_mib_per_second == other.scrub_mib_per_second),
            ("--size", *size_percent == other.size_percent),
            ("--foreign", *foreign_percent == other.foreign_percent),
        ];
        comparisons.into_iter().find(|(_, is_same)| !is_same).map(|(name, _)| name)
    }
}

/// A whole run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// The day on which it began.
    pub date: String,
    /// What it ran on.
    pub conditions: Conditions,
    /// Rounds that were repeated because of other load.
    pub discarded_rounds: usize,
    /// The figures.
    pub lines: Vec<Line>,
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn outcome() -> Outcome {
        let figures = |[rate, wait]: [f64; 2]| {
            let rate = Figure::more("MB per CPU-second", rate).headline("Produce: MB per CPU-second");
            vec![rate, Figure::less("p99, ms", wait).headline("Latency < 1 s, ms")]
        };
        let round = |kedge, apache_3, apache_4| {
            let only_rate = figures([apache_4, 0.0])[..1].to_vec();
            Round::from([
                (System::Kedge, figures(kedge)),
                (System::Apache3, figures(apache_3)),
                (System::Apache4, only_rate),
            ])
        };
        let rounds = [
            round([1200.0, 1.0], [200.0, 8.0], 300.0),
            round([1000.0, 2.0], [250.0, 8.0], 250.0),
            round([1100.0, 1.25], [220.0, 10.0], 275.0),
        ];
        let alone = [Round::from([(System::Kedge, vec![Figure::less("start, s", 2.0)])])];
        let conditions = Conditions {
            machine: "2 × AMD EPYC, 24 GiB, Linux 6.18".to_owned(),
            commit: Some("0123abcd".to_owned()),
            binary_sha256: "00".to_owned(),
            baseline_sha256: None,
            scrub_mib_per_second: None,
            size_percent: 100,
            foreign_percent: 5.0,
        };
        let lines = [lines("produce", &rounds), lines("large", &alone)].concat();
        Outcome { date: "2026-01-02".to_owned(), conditions, discarded_rounds: 1, lines }
    }

    #[test]
    fn ratios_are_taken_within_a_round_and_in_kedges_favour() {
        let lines = outcome().lines;
        assert_eq!(lines[0].ratio(System::Apache3), Some(Spread { median: 5.0, lowest: 4.0, highest: 6.0 }));
        assert_eq!(lines[1].ratio(System::Apache3), Some(Spread { median: 8.0, lowest: 4.0, highest: 8.0 }));
        assert_eq!(lines[1].ratio(System::Apache4), None);
    }

    #[test]
    fn a_run_may_be_resumed_on_another_commit_but_not_with_another_size() {
        let saved = outcome().conditions;
        assert_eq!(saved.first_difference(&Conditions { commit: None, ..saved.clone() }), None);
        assert_eq!(saved.first_difference(&Conditions { size_percent: 6, ..saved.clone() }), Some("--size"));
    }

    #[test]
    fn figures_are_matched_by_name_and_then_by_order() {
        let figures = |named: &[(&str, f64)]| named.iter().map(|(name, value)| Figure::less(*name, *value)).collect();
        let round = Round::from([
            (System::Kedge, figures(&[("on ZooKeeper", 1.0), ("the same", 2.0), ("the same", 3.0)])),
            (System::Apache4, figures(&[("the same", 20.0), ("the same", 30.0)])),
        ]);
        let medians = lines("a", &[round]).into_iter().map(|line| line.spread(System::Apache4).map(|it| it.median));
        assert_eq!(medians.collect::<Vec<_>>(), [None, Some(20.0), Some(30.0)]);
    }

    #[test]
    fn a_saved_run_reads_back() {
        assert_eq!(serde_json::from_str::<Outcome>(&serde_json::to_string(&outcome()).unwrap()).unwrap(), outcome());
    }

    #[test]
    fn the_median_of_an_even_count_lies_between_two_values() {
        assert_eq!(Spread::of([4.0, 1.0, 3.0, 2.0]), Spread { median: 2.5, lowest: 1.0, highest: 4.0 });
        assert_eq!(Spread::of([7.0]).median, 7.0);
    }
}
