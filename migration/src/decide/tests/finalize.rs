//! Commands that arrive during a finalization.

use super::*;

#[test]
fn a_repeated_finalize_gets_the_outcome_of_the_running_one() {
    for (verdict, outcome) in [(Verdict::Equal, "finalized"), (Verdict::Different, "KM603")] {
        for state in [DriverState::ClosingAhead, DriverState::ClosingProof] {
            let mut fixture = Fixture::dual();
            fixture.verdict = verdict;
            fixture.command_until(Command::Finalize, state);
            fixture.run_after(Event::Command { command_number: 2, command: Command::Finalize });
            assert_eq!(fixture.answers.len(), 2);
            assert!(fixture.answers.iter().all(|answer| answer.starts_with(outcome)), "{:?}", fixture.answers);
        }
    }
}
