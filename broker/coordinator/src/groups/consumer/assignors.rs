//! Who is to get which partition.

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::Uuid;

use super::Partitions;

/// Kafka's assignors on the broker's side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// As many partitions for each member as subscriptions allow, with few moves.
    Uniform,
    /// A range of each topic. Topics with equally many partitions are assigned alike, so co-partitioned ones stay
    /// together.
    Range,
}

/// Topics with their numbers of partitions. Members that subscribe the same share one.
pub(super) type Subscription = BTreeMap<Uuid, i32>;

/// A member: which of the subscriptions it has, and its target so far.
pub(super) type Candidate<'a> = (usize, &'a Partitions);

impl Assignor {
    /// As `group.remote.assignor` names it.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    pub(super) fn named(name: &str) -> Option<Assignor> {
        [Assignor::Uniform, Assignor::Range].into_iter().find(|assignor| assignor.name() == name)
    }

    /// A target for each member, in their order.
    pub(super) fn assign(self, subscriptions: &[Subscription], members: &[Candidate<'_>]) -> Vec<Partitions> {
        let topics: Subscription = subscriptions.iter().flatten().map(|(topic, count)| (*topic, *count)).collect();
        let subscription = |member: usize| &subscriptions[members[member].0];
        let subscribers =
            |topic: Uuid| (0..members.len()).filter(move |member| subscription(*member).contains_key(&topic));
        let mut targets = vec![Partitions::new(); members.len()];
        if self == Assignor::Range {
            for (topic, count) in topics {
                let (subscribers, mut partitions): (Vec<usize>, _) = (subscribers(topic).collect(), 0..count);
                for (place, member) in subscribers.iter().enumerate() {
                    let share = partitions.len().div_ceil(subscribers.len() - place);
                    targets[*member].extend(partitions.by_ref().take(share).map(|partition| (topic, partition)));
                }
            }
            return targets;
        }
        let mut is_taken: BTreeMap<Uuid, Vec<bool>> =
            topics.into_iter().map(|(topic, count)| (topic, vec![false; count as usize])).collect();
        for (member, (_, before)) in members.iter().enumerate() {
            // With one subscription, every topic is in it.
            let is_subscribed = |topic: &Uuid| subscriptions.len() == 1 || subscription(member).contains_key(topic);
            let takes = |(topic, number): &(Uuid, i32)| {
                let place = is_taken.get_mut(topic).and_then(|numbers| numbers.get_mut(*number as usize));
                place.is_some_and(|is_taken| is_subscribed(topic) && !std::mem::replace(is_taken, true))
            };
            targets[member] = before.iter().copied().filter(takes).collect();
        }
        for (topic, is_taken) in is_taken {
            let mut by_load = BTreeSet::new();
            for partition in (0..).zip(is_taken).filter(|(_, is_taken)| !is_taken).map(|(number, _)| (topic, number)) {
                if by_load.is_empty() {
                    by_load.extend(subscribers(topic).map(|member| (targets[member].len(), member)));
                }
                let (load, member) = by_load.pop_first().expect("the topic is of somebody's subscription");
                targets[member].insert(partition);
                by_load.insert((load + 1, member));
            }
        }
        while even_out(&mut targets, subscriptions, members) {}
        targets
    }
}

/// Moves partitions from the members with the most to those with the fewest, where that evens them out. Returns whether
/// any has moved.
fn even_out(targets: &mut [Partitions], subscriptions: &[Subscription], members: &[Candidate<'_>]) -> bool {
    let mut by_load: BTreeSet<(usize, usize)> = targets.iter().map(BTreeSet::len).zip(0..).collect();
    // Givers, each with a subscription that has none of its topics.
    let (mut strangers, mut has_moved) = (BTreeSet::new(), false);
    while let Some((load, giver)) = by_load.pop_last() {
        // One partition of each topic.
        let next = |(topic, _): &&(Uuid, i32)| targets[giver].range(..(*topic, i32::MIN)).next_back();
        let offered = || std::iter::successors(targets[giver].last(), next);
        let mut poorer = by_load.iter().take_while(|(other, _)| other + 1 < load);
        let found = poorer.find_map(|taker| {
            let pair = Some((giver, members[taker.1].0)).filter(|pair| !strangers.contains(pair))?;
            let wanted = offered().find(|(topic, _)| subscriptions[pair.1].contains_key(topic));
            strangers.extend(wanted.is_none().then_some(pair));
            Some((*taker, *wanted?))
        });
        if let Some(((takers_load, taker), partition)) = found {
            targets[giver].remove(&partition);
            targets[taker].insert(partition);
            by_load.remove(&(takers_load, taker));
            by_load.extend([(takers_load + 1, taker), (load - 1, giver)]);
            has_moved = true;
        }
    }
    has_moved
}

#[cfg(test)]
mod tests {
    use kedge_protocol::sample::seeded;

    use super::*;

    fn topic(number: u64) -> Uuid {
        Uuid::from_bytes([number as u8; 16])
    }

    #[test]
    fn range_gives_the_same_runs_of_topics_of_one_size() {
        let none = Partitions::new();
        let targets = Assignor::Range.assign(&[[(topic(1), 5), (topic(2), 5)].into()], &[(0, &none); 3]);
        let numbers = |target: &Partitions| target.iter().map(|(_, number)| *number).collect::<Vec<_>>();
        assert_eq!(targets.iter().map(numbers).collect::<Vec<_>>(), [vec![0, 1, 0, 1], vec![2, 3, 2, 3], vec![4, 4]]);
    }

    #[test]
    fn uniform_takes_from_the_others_only_what_a_new_member_gets() {
        let subscriptions = [(0..100).map(|number| (topic(number), 103)).collect()];
        let mut targets = vec![Partitions::new(); 990];
        for _ in 0..10 {
            targets.push(Partitions::new());
            let after = Assignor::Uniform.assign(&subscriptions, &targets.iter().map(|it| (0, it)).collect::<Vec<_>>());
            let gains =
                targets.iter().zip(&after).filter(|(before, after)| !before.is_empty() && !after.is_subset(before));
            assert_eq!(gains.count(), 0);
            assert!(after.iter().all(|target| matches!(target.len(), 10 | 11)));
            targets = after;
        }
    }

    #[test]
    fn uniform_gives_each_partition_to_one_subscriber_and_leaves_no_move_that_would_even_out() {
        let mut random = seeded(1);
        let mut below = |limit: u64| random() % limit;
        let mut targets = vec![Partitions::new(); 6];
        for _ in 0..2_000 {
            let counts: Vec<i32> = (0..4).map(|_| 1 + below(9) as i32).collect();
            let mut subscription =
                || (0..4).filter(|_| below(2) == 0).map(|it| (topic(it), counts[it as usize])).collect();
            let subscriptions: Vec<Subscription> = (0..6).map(|_| subscription()).collect();
            targets = Assignor::Uniform.assign(&subscriptions, &targets.iter().enumerate().collect::<Vec<_>>());
            let mut given: Vec<_> = targets.iter().flatten().copied().collect();
            given.sort();
            let all = subscriptions.iter().flatten().flat_map(|(topic, count)| (0..*count).map(|it| (*topic, it)));
            assert_eq!(given, Vec::from_iter(all.collect::<Partitions>()));
            for (target, own) in targets.iter().zip(&subscriptions) {
                assert!(target.iter().all(|(topic, _)| own.contains_key(topic)));
                let mut poorer = targets.iter().zip(&subscriptions).filter(|(other, _)| other.len() + 1 < target.len());
                assert!(poorer.all(|(_, others)| target.iter().all(|(topic, _)| !others.contains_key(topic))));
            }
        }
    }
}
