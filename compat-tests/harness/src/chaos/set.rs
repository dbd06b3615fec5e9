//! The fixed set of runs in `set.txt`, which has every valid pair of values of two dimensions.

use std::time::Duration;

use super::{
    scenario::Scenario,
    schedule::{LogLosses, Schedule},
};

const RUNS_WITH_LOG_LOSSES: [u64; 2] = [37, 38];
const RUN_WITH_LOG_LOSSES_IN_HANDOVER: u64 = 39;

fn scenarios() -> impl Iterator<Item = Scenario> {
    let rows = include_str!("set.txt").lines().filter(|line| !line.starts_with('#'));
    // The first column repeats the number of the run, for the reader.
    rows.map(|row| Scenario::from_values(row.split_whitespace().skip(1)).expect("a test parses every row"))
}

/// The number of runs.
pub fn size() -> usize {
    scenarios().count()
}

/// The run with this number, counted from 1. The number is also its seed.
pub fn run(number: u64) -> Option<Schedule> {
    let (_, scenario) = (1..).zip(scenarios()).find(|(index, _)| *index == number)?;
    let schedule = Schedule::new(scenario, number, Duration::ZERO);
    if number == RUN_WITH_LOG_LOSSES_IN_HANDOVER {
        return Some(schedule.with_log_losses_in_handover(LogLosses::EverySize));
    }
    Some(if RUNS_WITH_LOG_LOSSES.contains(&number) { schedule.with_log_losses(LogLosses::EverySize) } else { schedule })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_set_has_every_valid_pair_of_values() {
        let rows: Vec<[String; 10]> = scenarios().map(|scenario| scenario.values()).collect();
        let dimensions = Scenario::dimensions();
        let values: Vec<(usize, &String)> =
            dimensions.iter().enumerate().flat_map(|(index, it)| it.values.iter().map(move |it| (index, it))).collect();
        let mut missing = Vec::new();
        for (first, first_value) in &values {
            for (second, second_value) in values.iter().filter(|(second, _)| second > first) {
                if !rows.iter().any(|row| row[*first] == **first_value && row[*second] == **second_value) {
                    missing.push([first_value.as_str(), second_value.as_str()]);
                }
            }
        }
        assert_eq!(missing, [["offline", "undo"]]);
    }
}
