//! What a finalization meets on its way.

use super::{commands::dual, *};

#[test]
fn a_repeated_finalize_gets_the_outcome_of_the_running_one() {
    for (verdict, outcome) in [(Verdict::Equal, "finalized"), (Verdict::Different, "KM603")] {
        for state in [DriverState::ClosingAhead, DriverState::ClosingProof] {
            let mut world = dual();
            world.verdict = verdict;
            world.command(Command::Finalize);
            while world.driver.state() != state {
                world.work();
            }
            world.tell(Event::Command { command_number: 2, command: Command::Finalize });
            world.run();
            assert_eq!(world.answers.len(), 2);
            assert!(world.answers.iter().all(|answer| answer.starts_with(outcome)), "{:?}", world.answers);
        }
    }
}
