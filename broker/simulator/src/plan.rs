//! The faults of a run of the data path, drawn from its seed before it begins. Pure.

use kedge_controller::Random;
use kedge_metadata_state::BrokerId;

use crate::failing_disk::FileFault;

pub(crate) const BROKERS: [BrokerId; 3] = [1, 2, 3];
pub(crate) const CONTROLLERS: [BrokerId; 2] = [100, 101];
/// Where the clients are.
pub(crate) const CLIENTS: BrokerId = 200;

/// For how long things go wrong, in milliseconds.
pub(crate) const CHAOS_MS: u64 = 6_000;

/// Something that begins to go wrong, or ends to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// Its process is killed; its files stay.
    Crash(BrokerId),
    /// Its process is killed, and its files lose any part of what was not synced.
    PowerLoss(BrokerId),
    /// Its process is killed, and its partitions are removed.
    LoseDisk(BrokerId),
    /// Its process is killed, and one bit of each of its partitions is flipped.
    FlipBits(BrokerId),
    /// One old batch of each of its partitions is damaged, whether it runs or not.
    Damage(BrokerId),
    /// Only this many sixteenths of its disk's reserve are free.
    FillDisk(BrokerId, u64),
    FreeDisk(BrokerId),
    /// Its disk stops responding, and its process has noticed that.
    StallDisk(BrokerId),
    ResumeDisk(BrokerId),
    Start(BrokerId),
    /// It is told to stop in order, and started again when it has.
    Restart(BrokerId),
    /// Its process stands still while time goes on.
    Hang(BrokerId),
    Resume(BrokerId),
    /// Nothing arrives from the first at the second.
    Cut(BrokerId, BrokerId),
    Mend(BrokerId, BrokerId),
    /// The connections from the first to the second are reset, and new ones refused.
    Refuse(BrokerId, BrokerId),
    Admit(BrokerId, BrokerId),
    /// They are reset once.
    Reset(BrokerId, BrokerId),
    FailFiles(BrokerId, FileFault),
    RepairFiles(BrokerId),
    /// Some of its requests to ZooKeeper fail, while its sessions last.
    FailZooKeeper(BrokerId),
    RepairZooKeeper(BrokerId),
    /// Another controller takes over.
    HandOver,
    /// Messages take this long at most, in milliseconds.
    Delay(u64),
}

/// Events by the time at which they happen, in milliseconds.
pub(crate) type Plan = Vec<(u64, Event)>;

pub(crate) const USUAL_DELAY_MS: u64 = 3;

/// After `CHAOS_MS` nothing new begins, and what had begun ends soon.
pub(crate) fn draw(random: &mut Random) -> Plan {
    let mut plan = vec![(0, Event::Delay(USUAL_DELAY_MS))];
    for _ in 0..4 + random.below(6) {
        let begins = random.below(CHAOS_MS as usize) as u64;
        // Sessions and the lag limit of followers expire after a second: some faults are shorter, some longer.
        let ends = begins + [50, 300, 1_200, 2_500][random.below(4)] + random.below(200) as u64;
        let broker = random.one_of(&BROKERS);
        let (left, right) = (broker, random.one_of(&[1, 2, 3, CONTROLLERS[0], CONTROLLERS[1], CLIENTS]));
        match random.below(10) {
            0..=3 => plan.extend([(begins, Event::Crash(broker)), (ends, Event::Start(broker))]),
            4 => plan.extend([(begins, Event::Hang(broker)), (ends, Event::Resume(broker))]),
            5 => plan.push((begins, Event::HandOver)),
            6 => plan.extend([(begins, Event::Delay(40)), (ends, Event::Delay(USUAL_DELAY_MS))]),
            7 => plan.extend([(begins, Event::Cut(left, right)), (ends, Event::Mend(left, right))]),
            8 => plan.extend([(begins, Event::Cut(right, left)), (ends, Event::Mend(right, left))]),
            _ => {
                // Alone, but for the clients: it leads on, for all it knows.
                let others = BROKERS.into_iter().chain(CONTROLLERS).filter(|other| *other != broker);
                for (from, to) in others.flat_map(|other| [(broker, other), (other, broker)]) {
                    plan.extend([(begins, Event::Cut(from, to)), (ends, Event::Mend(from, to))]);
                }
            }
        }
    }
    plan.sort_by_key(|(at, _)| *at);
    plan
}

/// Adds the loss of one broker's data to a plan. The other brokers fail at about the same time.
pub(crate) fn add_data_loss(plan: &mut Plan, random: &mut Random) {
    let victim = random.one_of(&BROKERS);
    let lost_at = 2_500 + random.below(2_500) as u64;
    let loss = random.one_of(&[Event::PowerLoss(victim), Event::LoseDisk(victim), Event::FlipBits(victim)]);
    plan.extend([(lost_at, loss), (lost_at + random.one_of(&[50, 300, 1_500]), Event::Start(victim))]);
    // A shortened log must not pass for a later one because of a flipped bit.
    if loss == Event::PowerLoss(victim) {
        plan.push((lost_at, Event::FlipBits(victim)));
    }
    for other in BROKERS.into_iter().filter(|other| *other != victim) {
        let (failure, repair) = random.one_of(&[
            (Event::Crash(other), Event::Start(other)),
            (Event::Crash(other), Event::Start(other)),
            (Event::Hang(other), Event::Resume(other)),
            (Event::Cut(other, victim), Event::Mend(other, victim)),
        ]);
        plan.push((lost_at - random.one_of(&[0, 100, 600, 1_500]), failure));
        plan.push((lost_at + 1 + random.below(3_000) as u64, repair));
    }
    plan.sort_by_key(|(at, _)| *at);
}

/// Adds damage on every broker to a plan. In half of the plans, all brokers then crash before a scrub has found it.
pub(crate) fn add_damage(plan: &mut Plan, random: &mut Random) {
    for broker_id in [BROKERS; 3].concat() {
        plan.push((2_000 + random.below(CHAOS_MS - 2_000), Event::Damage(broker_id)));
    }
    if random.one_in(2) {
        let at = 3_000 + random.below(CHAOS_MS - 3_000);
        for broker_id in BROKERS {
            let back_at = at + random.one_of(&[50, 300, 1_500]);
            plan.extend([
                (at, Event::Damage(broker_id)),
                (at, Event::Crash(broker_id)),
                (back_at, Event::Start(broker_id)),
            ]);
        }
    }
    plan.sort_by_key(|(at, _)| *at);
}

/// Adds disks that are full or hang to a plan. A full one often comes to all brokers at once.
pub(crate) fn add_disk_faults(plan: &mut Plan, random: &mut Random) {
    for _ in 0..4 {
        let begins = 1_000 + random.below(CHAOS_MS - 1_000);
        let ends = begins + random.one_of(&[50, 300, 1_200, 2_500]);
        let broker = random.one_of(&BROKERS);
        if random.one_in(2) {
            plan.extend([(begins, Event::StallDisk(broker)), (ends, Event::ResumeDisk(broker))]);
            continue;
        }
        let are_all_full = random.one_in(3);
        for full in BROKERS.into_iter().filter(|other| are_all_full || *other == broker) {
            // These stop producers, then followers too, and then the coordinators too.
            let left = random.one_of(&[12, 6, 3]);
            plan.extend([(begins, Event::FillDisk(full, left)), (ends, Event::FreeDisk(full))]);
        }
    }
    plan.sort_by_key(|(at, _)| *at);
}

/// How long a broker may need to notice that the others are silent and to sync, in milliseconds. After an earlier power loss, only a
/// comparison of logs saves the records.
const SYNCED_AFTER_MS: u64 = 850;

/// One broker loses power: in a healthy cluster, or after the other two have crashed, hung or been cut off from it.
pub(crate) fn draw_power_loss(random: &mut Random) -> Plan {
    let mut plan = vec![(0, Event::Delay(USUAL_DELAY_MS))];
    let victim = random.one_of(&BROKERS);
    let alone_at = 1_500 + random.below(500) as u64;
    // Before the sessions of the others have ended, or after.
    let lost_at = alone_at + SYNCED_AFTER_MS + random.one_of(&[0, 400, 1_200]);
    let back_at = lost_at + random.one_of(&[50, 300, 1_500]);
    plan.extend([(lost_at, Event::PowerLoss(victim)), (back_at, Event::Start(victim))]);
    if !random.one_in(4) {
        for other in BROKERS.into_iter().filter(|other| *other != victim) {
            let (failure, repair) = random.one_of(&[
                (Event::Crash(other), Event::Start(other)),
                (Event::Hang(other), Event::Resume(other)),
                (Event::Cut(other, victim), Event::Mend(other, victim)),
            ]);
            plan.push((alone_at - random.below(500) as u64, failure));
            plan.push((lost_at + random.below(2_000) as u64, repair));
        }
    }
    plan.sort_by_key(|(at, _)| *at);
    plan
}
