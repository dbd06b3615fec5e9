//! Plans that mix several kinds of faults, which overlap freely. Pure.
//!
//! They are drawn apart from [`plan::draw`](crate::plan::draw), whose seeds have to keep their schedules.

use kedge_controller::Random;
use kedge_metadata_state::BrokerId;

use crate::{
    failing_disk::{FileError, FileFault},
    plan::{BROKERS, CHAOS_MS, CLIENTS, CONTROLLERS, Event, Plan, USUAL_DELAY_MS},
};

/// What may go wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Kills, pauses and controller failovers.
    Process,
    /// Partial and one-way partitions, refused and reset connections, delays.
    Network,
    /// Failed file operations.
    Files,
    /// What only a ZooKeeper-mode broker meets here: failed requests to ZooKeeper, a lost session, an orderly restart.
    ZooKeeper,
}

/// The events that begin a fault, each with the one that ends it.
type Episode = Vec<(Event, Option<Event>)>;

/// After `CHAOS_MS` nothing new begins, and what had begun ends soon.
pub(crate) fn draw(random: &mut Random, kinds: &[Kind]) -> Plan {
    let mut plan = vec![(0, Event::Delay(USUAL_DELAY_MS))];
    for _ in 0..5 + random.below(6) {
        let begins = random.below(CHAOS_MS as usize) as u64;
        // Sessions and the lag limit of followers expire after a second: some faults are shorter, some longer.
        let ends = begins + random.one_of(&[50, 300, 1_200, 2_500]) + random.below(200) as u64;
        let broker = random.one_of(&BROKERS);
        let episode = match random.one_of(kinds) {
            Kind::Process => of_process(random, broker),
            Kind::Network => of_network(random, broker),
            Kind::Files => of_files(random, broker),
            Kind::ZooKeeper => of_zookeeper(random, broker),
        };
        for (failure, repair) in episode {
            plan.push((begins, failure));
            plan.extend(repair.map(|repair| (ends, repair)));
        }
    }
    plan.sort_by_key(|(at, _)| *at);
    plan
}

fn of_process(random: &mut Random, broker: BrokerId) -> Episode {
    vec![match random.below(5) {
        0..=2 => (Event::Crash(broker), Some(Event::Start(broker))),
        3 => (Event::Hang(broker), Some(Event::Resume(broker))),
        _ => (Event::HandOver, None),
    }]
}

fn of_network(random: &mut Random, broker: BrokerId) -> Episode {
    if random.one_in(10) {
        return vec![(Event::Delay(40), Some(Event::Delay(USUAL_DELAY_MS)))];
    }
    let mut peers: Vec<BrokerId> = BROKERS.into_iter().filter(|other| *other != broker).collect();
    match random.below(5) {
        // The third broker still reaches both.
        0 => peers = vec![random.one_of(&peers)],
        1 => {}
        2 => peers = CONTROLLERS.into(),
        3 => peers.extend(CONTROLLERS),
        _ => {
            peers.extend(CONTROLLERS.into_iter().chain([CLIENTS]));
            peers.retain(|_| random.one_in(2));
        }
    }
    let outbound = peers.iter().map(|peer| (broker, *peer));
    let inbound = peers.iter().map(|peer| (*peer, broker));
    let links: Vec<_> = match random.below(3) {
        0 => outbound.collect(),
        1 => inbound.collect(),
        _ => outbound.chain(inbound).collect(),
    };
    let way = random.below(5);
    let fail = |(from, to)| match way {
        0 | 1 => (Event::Cut(from, to), Some(Event::Mend(from, to))),
        2 | 3 => (Event::Refuse(from, to), Some(Event::Admit(from, to))),
        _ => (Event::Reset(from, to), None),
    };
    links.into_iter().map(fail).collect()
}

fn of_files(random: &mut Random, broker: BrokerId) -> Episode {
    let error = random.one_of(&[FileError::Emfile, FileError::Emfile, FileError::Enospc, FileError::Eio]);
    let one_in = match error {
        // The file cache makes room and tries again, so only two failures in a row reach a log.
        FileError::Emfile => random.one_of(&[1, 2, 2, 3]),
        // The first of these ends the process. If all failed, it would nearly always be an append.
        FileError::Enospc | FileError::Eio => random.one_of(&[1, 10, 50]),
    };
    vec![(Event::FailFiles(broker, FileFault { error, one_in }), Some(Event::RepairFiles(broker)))]
}

fn of_zookeeper(random: &mut Random, broker: BrokerId) -> Episode {
    vec![match random.below(4) {
        0 => (Event::Restart(broker), None),
        1 => (Event::Cut(broker, CONTROLLERS[0]), Some(Event::Mend(broker, CONTROLLERS[0]))),
        _ => (Event::FailZooKeeper(broker), Some(Event::RepairZooKeeper(broker))),
    }]
}
