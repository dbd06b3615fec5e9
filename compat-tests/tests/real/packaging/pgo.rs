//! The workload from which `scripts/pgo.sh` takes its profile.

use std::{path::Path, process::Command};

use kedge_real_parts::{KedgeProcess, TestSite};

use super::stdout_of;

/// The script fails unless every load completes, and every node exits cleanly, without which it would write no profile.
#[test]
fn the_training_runs_to_its_end() {
    let site = TestSite::new("pgo").unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/pgo-training.sh");
    stdout_of(Command::new(script).arg(KedgeProcess::binary().unwrap()).arg(site.directory()).arg("500"));
}
