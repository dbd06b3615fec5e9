//! Writes the records of each event of a group of the consumer protocol. It also handles the events that are not
//! requests: a load, and timeouts.

use super::{
    super::{
        core::Turn,
        group::{CONSUMER_PROTOCOL_TYPE, Group},
        journal::{Answer, Journal, Journaled, Sequel},
    },
    ConsumerGroup, ConsumerMember, Progress,
};

impl Group {
    /// Runs an event that may change the group. Its response is sent when the log has every record on which it rests.
    pub(in super::super) fn consumer_event(
        &mut self,
        turn: &mut Turn<'_>,
        event: impl FnOnce(&mut ConsumerGroup, &mut Turn<'_>) -> Answer,
    ) {
        let group = self.consumer.as_mut().expect("the caller has looked");
        let (mut records, sequel) = group.run(turn, |group, turn| Sequel { answer: event(group, turn), work: None });
        let state = group.state();
        let is_classic = !group.members.is_empty() && group.members.values().all(ConsumerMember::is_classic);
        let is_downgraded = is_classic && turn.settings.consumer.may_downgrade && !records.is_empty();
        if is_downgraded {
            records.extend(self.downgrade(turn));
        } else {
            self.enter(state, turn.wall_ms);
        }
        match &mut self.consumer {
            Some(group) => group.journal.write(&self.group_id, records, sequel, turn),
            None => Journal::default().write(&self.group_id, records, sequel, turn),
        }
        if is_downgraded {
            self.rebalance("the last member that used the consumer protocol has left", turn);
        }
    }

    /// The group is one of the consumer protocol from now on.
    pub(in super::super) fn become_consumer(&mut self, group: ConsumerGroup) {
        *self = Group {
            state: group.state(),
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
            consumer: Some(Box::new(group)),
            ..self.take_offsets()
        };
    }
}

impl ConsumerGroup {
    /// Gives each loaded member a new session.
    pub(in super::super) fn loaded(&mut self, turn: &Turn<'_>) {
        for member in self.members.values_mut() {
            member.heard_of(turn.now_ms, turn.settings.for_group(&self.group_id));
            if member.holding.progress == Progress::Unrevoked {
                member.must_act(turn.now_ms);
            }
        }
    }

    /// Members that are silent, or keep what they were told to give up, are removed.
    pub(in super::super) fn tick(&mut self, turn: &mut Turn<'_>) -> Answer {
        let due = self.members.iter().filter(|(_, member)| member.deadline_ms() <= turn.now_ms);
        let due: Vec<_> = due.map(|(id, member)| (id.clone(), member.session_deadline_ms <= turn.now_ms)).collect();
        for (member_id, is_silent) in due {
            let timeout = if is_silent { "session" } else { "rebalance" };
            turn.log(format!(
                "Member {member_id} is fenced from group {}: its {timeout} timeout expired",
                self.group_id
            ));
            self.remove(&member_id);
        }
        None
    }
}
