//! What a finalization meets on its way.

use super::*;

#[test]
fn a_repeated_finalize_gets_the_outcome_of_the_running_one() {
    for (verdict, outcome) in [(Verdict::Equal, "finalized"), (Verdict::Different, "KM603")] {
        for state in [DriverState::ClosingAhead, DriverState::ClosingProof] {
            let mut world = World::dual();
            world.verdict = verdict;
            world.command_until(Command::Finalize, state);
            world.run_after(Event::Command { command_number: 2, command: Command::Finalize });
            assert_eq!(world.answers.len(), 2);
            assert!(world.answers.iter().all(|answer| answer.starts_with(outcome)), "{:?}", world.answers);
        }
    }
}
