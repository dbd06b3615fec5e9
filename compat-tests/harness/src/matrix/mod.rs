//! The compatibility matrix: its [`axes`], what is recorded of it (`docs/compatibility.json`), and the [`page`] made of that.
//! [`tour`] and [`probe`] run its cells, for `cargo xtask compat` and for the subset in `tests/real/clients/matrix.rs`.

pub mod axes;
mod body;
mod driver;
pub mod page;
pub mod probe;
mod routes;
#[cfg(test)]
mod tests;
pub mod tour;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::axes::Tour;

/// Rises when a field changes its meaning or is removed.
const SCHEMA: u32 = 1;

/// The phase of a cluster in which a cell is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Before the migration.
    Zookeeper,
    /// Brokers register with the quorum; the copy follows.
    Joining,
    /// The quorum is authoritative, and dual-write keeps ZooKeeper up to date.
    Dual,
    /// After `rollback`.
    Back,
    /// After `finalize`, with ZooKeeper off.
    Final,
    /// It never had a ZooKeeper.
    BornKraft,
    /// One broker runs Apache Kafka 4, under Kedge's controllers.
    ApacheBroker,
    /// Apache Kafka 4 also leads the quorum, with passive Kedge voters.
    ApacheController,
    /// Kedge has taken the quorum back, and an Apache Kafka 4 voter follows it.
    TakenBack,
}

impl Phase {
    /// In the order of a tour.
    pub const ALL: [Phase; 6] =
        [Phase::Zookeeper, Phase::Joining, Phase::Dual, Phase::Back, Phase::Final, Phase::BornKraft];
    /// The same for a tour with Apache Kafka 4.
    pub const HANDOVER: [Phase; 3] = [Phase::ApacheBroker, Phase::ApacheController, Phase::TakenBack];
}

/// What a cell says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "result", content = "reason", rename_all = "kebab-case")]
pub enum Outcome {
    /// Every step went as on Apache Kafka.
    Pass,
    /// The first step that did not.
    Fails(String),
    /// It was not run, and why.
    NotApplicable(String),
}

/// One combination in one phase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cell {
    /// The name of its [`Tour`].
    pub tour: String,
    /// The version of the server.
    pub zookeeper: Option<String>,
    /// The version of the Apache Kafka that the cluster began with, or that it is handed over to.
    pub peer: Option<String>,
    /// Library and version, or a framework.
    pub client: String,
    /// None for a framework: its test chooses.
    pub phase: Option<Phase>,
    /// `result`, and `reason` unless it is a pass.
    #[serde(flatten)]
    pub outcome: Outcome,
}

impl Cell {
    /// Whether it fails, and no fault of its client is known to do that.
    pub fn fails_unexplained(&self) -> bool {
        let Outcome::Fails(reason) = &self.outcome else { return false };
        self.phase.and_then(|phase| axes::known_fault(&self.client, self.peer.as_deref(), phase, reason)).is_none()
    }
}

/// The results of the steps, in their order: a few words each, or why the step failed.
pub type Seen = Vec<(String, Result<String, String>)>;

/// The same on Apache Kafka, by step.
pub type Reference = BTreeMap<String, String>;

/// As it is recorded.
pub fn reference_of(seen: &Seen) -> Reference {
    seen.iter().map(|(step, came_to)| (step.clone(), came_to.clone().unwrap_or_else(|_| FAILS.to_owned()))).collect()
}

const FAILS: &str = "fails";

/// A line for each step that failed, or came to something else than on Apache Kafka.
pub fn differences(seen: &Seen, apache: Option<&Reference>) -> Vec<String> {
    let difference = |(step, came_to): &(String, Result<String, String>)| match (
        came_to,
        apache.and_then(|apache| apache.get(step)),
    ) {
        (Err(why), Some(there)) if there == FAILS => Some(format!("{step}: {why}; it fails on Apache Kafka too")),
        (Err(why), _) => Some(format!("{step}: {why}")),
        (Ok(here), Some(there)) if here != there && there != FAILS => {
            Some(format!("{step}: {here}; on Apache Kafka: {there}"))
        }
        (Ok(_), _) => None,
    };
    seen.iter().filter_map(difference).collect()
}

/// `docs/compatibility.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matrix {
    schema: u32,
    /// It draws the sampled tours.
    pub seed: u64,
    /// For each tour, the commit of the Kedge binary that it ran.
    #[serde(default)]
    pub commits: BTreeMap<String, String>,
    /// What each client met on Apache Kafka 3.9.2.
    pub apache: BTreeMap<String, Reference>,
    /// In the order of the tours.
    pub cells: Vec<Cell>,
}

impl Matrix {
    /// Nothing has been run.
    pub fn new(seed: u64) -> Matrix {
        Matrix { schema: SCHEMA, seed, commits: BTreeMap::new(), apache: BTreeMap::new(), cells: Vec::new() }
    }

    /// The one that lies in the repository.
    pub fn recorded() -> Matrix {
        serde_json::from_str(include_str!("../../../../docs/compatibility.json")).expect("it was written by to_json")
    }

    /// Puts the cells of a tour in the place of those that it had.
    pub fn record(&mut self, tour: &Tour, commit: &str, cells: Vec<Cell>) {
        self.commits.insert(tour.name.clone(), commit.to_owned());
        self.cells.retain(|cell| cell.tour != tour.name);
        self.cells.extend(cells);
        let tours = axes::tours(self.seed);
        self.cells.sort_by_key(|cell| {
            let at = tours.iter().position(|tour| tour.name == cell.tour);
            (at, at.and_then(|at| tours[at].subjects().iter().position(|name| *name == cell.client)), cell.phase)
        });
    }

    /// Takes over what a later run has recorded, and keeps the tours that it has left out. With another seed, no tour is kept.
    pub fn updated_with(mut self, later: &Matrix) -> Matrix {
        if self.seed != later.seed {
            self = Matrix { apache: self.apache, ..Matrix::new(later.seed) };
        }
        self.apache.extend(later.apache.clone());
        for tour in axes::tours(self.seed) {
            if let Some(commit) = later.commits.get(&tour.name) {
                self.record(&tour, commit, later.cells.iter().filter(|cell| cell.tour == tour.name).cloned().collect());
            }
        }
        self
    }

    /// Whether no cell of the tour is absent.
    pub fn has(&self, tour: &Tour) -> bool {
        tour.blank(&Outcome::Pass).iter().all(|wanted| self.outcome(wanted).is_some())
    }

    /// What is recorded for the same combination and phase.
    pub fn outcome(&self, of: &Cell) -> Option<&Outcome> {
        let is_same = |it: &&Cell| {
            (&it.tour, &it.zookeeper, &it.peer, &it.client, it.phase)
                == (&of.tour, &of.zookeeper, &of.peer, &of.client, of.phase)
        };
        self.cells.iter().find(is_same).map(|cell| &cell.outcome)
    }

    /// A line for each client and each cell, so that a change reads well.
    pub fn to_json(&self) -> String {
        fn json(value: &impl Serialize) -> String {
            serde_json::to_string(value).expect("its keys are texts")
        }
        let apache: Vec<_> =
            self.apache.iter().map(|(name, steps)| format!("{}: {}", json(name), json(steps))).collect();
        let (apache, cells) = (apache.join(",\n"), self.cells.iter().map(json).collect::<Vec<_>>().join(",\n"));
        let commits = json(&self.commits);
        let Matrix { schema, seed, .. } = self;
        format!(
            "{{\"schema\": {schema}, \"seed\": {seed},\n\"commits\": {commits},\n\"apache\": {{\n{apache}\n}},\n\"cells\": [\n{cells}\n]}}\n"
        )
    }
}
