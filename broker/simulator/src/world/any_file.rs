//! One general disk fault: any file of a broker's log directory is deleted, cut, has a bit changed, or is replaced with an earlier copy,
//! or the whole directory is. The other replicas are intact, so nothing may be lost, whatever `min.insync.replicas` is.

use std::{fs, path::PathBuf};

use kedge_metadata_state::BrokerId;
use kedge_real_parts::file_faults::{copy_of, harm};

use super::World;
use crate::{oracle::Checked, plan::BROKERS};

/// Without these, a broker cannot tell whose records it has, so it stays down or keeps the replica offline.
const IDENTITY_FILES: [&str; 2] = ["meta.properties", "partition.metadata"];
/// Longer than a broker's session and a follower's allowed lag.
const SETTLE_MS: u64 = 2_500;

impl World {
    pub(super) fn log_dir(&self, broker_id: BrokerId) -> PathBuf {
        self.site.config(broker_id).log_dirs[0].clone()
    }

    /// In half of the runs the clients go on meanwhile. In the others, the victim is the last in-sync replica of every partition.
    pub(super) fn live_with_any_file_fault(mut self) -> Checked {
        self.begin()?;
        let victim = self.random.one_of(&BROKERS);
        let others = Vec::from_iter(BROKERS.into_iter().filter(|broker_id| *broker_id != victim));
        let directory = self.log_dir(victim);
        let [is_copy_clean, is_last, are_others_clean, is_victim_clean] = [(); 4].map(|()| self.random.one_in(2));
        self.run_for(1_000)?;
        if is_copy_clean {
            self.stop(victim, true)?;
        }
        let earlier = copy_of(&directory);
        self.inject(crate::plan::Event::Start(victim));
        self.run_for(SETTLE_MS)?;
        if is_last {
            self.come_to_rest()?;
            for other in &others {
                self.stop(*other, are_others_clean)?;
                self.run_for(SETTLE_MS)?;
            }
        }
        self.stop(victim, is_victim_clean)?;

        let (what, path) = harm(&directory, &earlier, &[], |bound| self.random.below(bound));
        let name = path.strip_prefix(&directory).expect("it is inside").display().to_string();
        self.witness.tell(format_args!("the fault {what} {victim}/{name}"));
        self.may_refuse = IDENTITY_FILES.iter().any(|file| name.ends_with(file)).then_some(victim);
        if is_last {
            others.iter().for_each(|other| self.start(*other));
            self.run_for(SETTLE_MS)?;
        }
        self.start(victim);
        self.run_for(SETTLE_MS)?;
        if self.may_refuse.is_some()
            && self.services(victim).is_none_or(|it| !it.replicas.logs().damaged_partitions().is_empty())
        {
            self.witness.tell("the operator replaces the disk");
            self.stop(victim, false)?;
            fs::remove_dir_all(&directory).expect("the directory can be removed");
            self.start(victim);
        }
        self.come_to_rest()?;
        self.scrub(victim)?;
        self.check_logs()?;
        self.check_transactions()?;
        self.check_groups()
    }

    /// Lets the clients finish, and one more consumer read everything.
    fn come_to_rest(&mut self) -> Checked {
        let reader = if self.witness.is_calm() { "after" } else { "late" };
        self.witness.calm_down();
        self.read(reader);
        self.run_until("does not come to rest", |world| world.is_at_rest() && world.has_read_all(reader))
    }
}
