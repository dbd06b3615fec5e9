//! The dimensions of a run. Each is a flag of `cargo xtask chaos`, and the seed chooses those that are not given.

use std::fmt;

use clap::{
    ArgAction, CommandFactory, Parser, ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use kedge_protocol::split_mix::{Random, mix};

/// One value of each dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Parser)]
pub struct Scenario {
    /// How the cluster gets to KRaft
    #[arg(long)]
    pub route: Route,
    /// What the operator does besides following the route
    #[arg(long)]
    pub later_step: LaterStep,
    /// The number of brokers
    #[arg(long, value_parser = one_or("3"))]
    pub brokers: usize,
    /// The number of log directories of each broker
    #[arg(long, value_parser = one_or("2"))]
    pub log_dirs: usize,
    /// Whether the brokers have racks
    #[arg(long, action = ArgAction::Set)]
    pub racks: bool,
    /// Whether the cluster has a chroot in ZooKeeper
    #[arg(long, action = ArgAction::Set)]
    pub chroot: bool,
    /// The number of ZooKeeper servers
    #[arg(long, value_parser = one_or("3"))]
    pub zookeeper_servers: usize,
    /// How nodes, clients and commands authenticate
    #[arg(long)]
    pub security: Security,
    /// What fails while a command runs
    #[arg(long)]
    pub faults: Faults,
    /// The error that the operator makes at each step
    #[arg(long)]
    pub mistake: Mistake,
}

fn one_or(other: &'static str) -> impl TypedValueParser<Value = usize> {
    PossibleValuesParser::new(["1", other]).try_map(|count| count.parse::<usize>())
}

/// The routes of `kedge migrate plan`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Route {
    /// Kedge brokers and three separate controllers
    Kedge,
    /// Kedge brokers that become the voters
    Combined,
    /// Apache Kafka 3.9 brokers that end on 4.4, and three Kedge controllers
    ApacheBrokers,
    /// Apache Kafka 3.9 brokers that are stopped, converted, and started as combined Kedge nodes
    Offline,
}

/// See [`Scenario::later_step`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LaterStep {
    /// Only the route, to its end
    Finalize,
    /// A rollback, or `offline cancel`, and a second attempt
    Rollback,
    /// An undo of the finalization, and a rollback
    Undo,
    /// The handover of the quorum to Apache Kafka 4.4, and back
    Handover,
    /// The upgrade to a dynamic quorum, its handover and take, and a new controller that replaces a voter
    DynamicVoters,
    /// A rolling upgrade from the last release
    Upgrade,
}

/// See [`Scenario::security`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Security {
    /// Plaintext, without an authorizer
    None,
    /// Client certificates and ACLs
    Certificates,
    /// SASL_SSL with SCRAM, ACLs, and a ZooKeeper with SASL and ACLs
    Scram,
}

/// See [`Scenario::faults`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Faults {
    /// Network partitions, pauses, kills, power losses and rolling restarts, at random times
    Random,
    /// Steps of a node's wall clock, alone or with a kill
    Clock,
    /// The faults of `random`, which hit the active controller when a node logs a change of state
    StateChange,
}

/// See [`Scenario::mistake`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Mistake {
    /// Each command is interrupted, and run again
    Interrupted,
    /// Each command is run again after it has succeeded
    Repeated,
    /// Commands are run in states that do not permit them
    OutOfOrder,
    /// Each command runs at the same time as its opposite, or as itself
    Concurrent,
    /// A node is started with its previous properties file
    PreviousFile,
    /// A node is started with its previous program
    PreviousProgram,
}

/// A flag and its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dimension {
    /// The name of its field in [`Scenario`].
    pub id: String,
    /// As they are written on the command line.
    pub values: Vec<String>,
}

/// Why values make no scenario.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    /// A value is unknown or missing.
    #[error(transparent)]
    Value(#[from] clap::Error),
    /// See the message.
    #[error("an offline conversion has no finalization to undo")]
    UndoOfOffline,
}

impl Scenario {
    /// In the order of the fields.
    pub fn dimensions() -> Vec<Dimension> {
        let dimension = |argument: &clap::Arg| Dimension {
            id: argument.get_id().to_string(),
            values: argument.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect(),
        };
        Scenario::command().get_arguments().map(dimension).collect()
    }

    /// Takes one value for each of [`Self::dimensions`].
    ///
    /// # Errors
    /// If a value is wrong, or the values exclude each other.
    pub fn from_values<'a>(values: impl IntoIterator<Item = &'a str>) -> Result<Scenario, ScenarioError> {
        let flags = Scenario::dimensions().into_iter().zip(values).map(|(it, value)| flag(&it, value));
        let scenario = Scenario::try_parse_from(["chaos".to_owned()].into_iter().chain(flags))?;
        if scenario.route == Route::Offline && scenario.later_step == LaterStep::Undo {
            return Err(ScenarioError::UndoOfOffline);
        }
        Ok(scenario)
    }

    /// Lets the seed choose each value for which `given`, which takes a [`Dimension::id`], has none.
    ///
    /// # Errors
    /// If the given values are wrong, or exclude each other.
    pub fn choose(seed: u64, given: impl Fn(&str) -> Option<String>) -> Result<Scenario, ScenarioError> {
        const ATTEMPTS: usize = 100;
        // The schedule draws from the seed itself.
        let mut random = Random::new(mix(seed));
        let dimensions = Scenario::dimensions();
        let mut attempt = || {
            let mut value = |it: &Dimension| {
                let drawn = &it.values[random.below(it.values.len())];
                given(&it.id).unwrap_or_else(|| drawn.clone())
            };
            let values: Vec<String> = dimensions.iter().map(&mut value).collect();
            Scenario::from_values(values.iter().map(String::as_str))
        };
        (1..ATTEMPTS).fold(attempt(), |result, _| result.or_else(|_| attempt()))
    }

    /// The inverse of [`Self::from_values`].
    pub fn values(&self) -> [String; 10] {
        [
            name(&self.route),
            name(&self.later_step),
            self.brokers.to_string(),
            self.log_dirs.to_string(),
            self.racks.to_string(),
            self.chroot.to_string(),
            self.zookeeper_servers.to_string(),
            name(&self.security),
            name(&self.faults),
            name(&self.mistake),
        ]
    }

    /// Whether the voters are nodes of their own.
    pub fn has_separate_controllers(&self) -> bool {
        matches!(self.route, Route::Kedge | Route::ApacheBrokers)
    }

    /// Whether the brokers run Apache Kafka when the run begins.
    pub fn begins_on_apache(&self) -> bool {
        matches!(self.route, Route::ApacheBrokers | Route::Offline) || self.replaces_old_brokers()
    }

    /// Whether Kedge first replaces Apache Kafka 2.8 on the brokers, so that they have a previous program.
    pub fn replaces_old_brokers(&self) -> bool {
        let needs_previous_program = self.mistake == Mistake::PreviousProgram && self.later_step != LaterStep::Upgrade;
        needs_previous_program && matches!(self.route, Route::Kedge | Route::Combined)
    }

    /// The size of the quorum.
    pub fn n_voters(&self) -> usize {
        if self.has_separate_controllers() { 3 } else { self.brokers }
    }
}

/// A value as it is written on the command line.
pub(super) fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().expect("no value is hidden").get_name().to_owned()
}

fn flag(dimension: &Dimension, value: &str) -> String {
    format!("--{}={value}", dimension.id.replace('_', "-"))
}

/// The flags that choose this scenario.
impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dimensions = Scenario::dimensions();
        let flags: Vec<String> = dimensions.iter().zip(self.values()).map(|(it, value)| flag(it, &value)).collect();
        f.write_str(&flags.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn seeds_choose_every_value_and_the_printed_flags_give_the_same_scenario() {
        let mut chosen = BTreeSet::new();
        for seed in 0..40 {
            let scenario = Scenario::choose(seed, |_| None).unwrap();
            assert_eq!(Scenario::try_parse_from(format!("chaos {scenario}").split(' ')).unwrap(), scenario);
            chosen.extend(scenario.values().into_iter().enumerate());
        }
        assert_eq!(chosen.len(), Scenario::dimensions().iter().map(|it| it.values.len()).sum::<usize>());
    }

    #[test]
    fn given_values_are_kept_and_refused_if_they_exclude_each_other() {
        let undo = |id: &str| (id == "later_step").then(|| "undo".to_owned());
        for seed in 0..20 {
            let scenario = Scenario::choose(seed, undo).unwrap();
            assert_eq!(scenario.later_step, LaterStep::Undo);
            assert_ne!(scenario.route, Route::Offline);
        }
        let offline_undo = |id: &str| undo(id).or((id == "route").then(|| "offline".to_owned()));
        assert!(matches!(Scenario::choose(1, offline_undo), Err(ScenarioError::UndoOfOffline)));
    }
}
