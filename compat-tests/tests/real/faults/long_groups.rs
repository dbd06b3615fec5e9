//! A share group and a streams group under the faults of chaos. Their programs check what they are delivered.

use kedge_harness::{
    chaos::{
        fixed::*,
        schedule::{Action::*, Cut},
    },
    tally::Tally,
    work_queue::WorkQueue,
};

#[test]
fn no_job_is_skipped_and_no_vote_is_counted_twice_under_network_power_and_disk_faults() {
    let schedule = FixedSchedule::new("groups_under_faults", Layout::KRaft(1)).in_namespaces().on_disks_if_permitted();
    schedule.without_workload().with("replica.lag.time.max.ms", 6_000).run(|run| {
        let mut queue = WorkQueue::start(run.site(), &run.bootstrap());
        let mut tally = Tally::start(run.site(), &run.bootstrap());
        let mut rounds = vec![
            (Partition(Cut::Drop, BROKER_1, vec![BROKER_2, BROKER_3, CONTROLLER]), Heal),
            (Pause(BROKER_2), Resume(BROKER_2)),
            (EraseLogs(BROKER_3), Start(BROKER_3)),
        ];
        if run.has_disks() {
            rounds.extend([
                (CutPower(BROKER_1), Start(BROKER_1)),
                (FreezeDisk(BROKER_2), RestoreDisks(BROKER_2)),
                (FillDisks(BROKER_3, 0), RestoreDisks(BROKER_3)),
            ]);
        }
        for (fault, end) in rounds {
            queue.go_on();
            tally.go_on();
            run.apply(fault);
            // Longer than a broker's session, so that others take its partitions over.
            std::thread::sleep(std::time::Duration::from_secs(12));
            run.apply(end);
            run.recover();
        }
        queue.verify();
        queue.verify_dead_letters();
        tally.verify();
    });
}
