//! A static member that has started again (KIP-345, Kafka's `updateStaticMemberAndRebalance`). Pure.

use kedge_protocol::ErrorCode;

use super::{
    core::{JoinReply, JoinRequest, Reply, SyncReply, Then, Turn},
    group::{Group, GroupState},
    offsets::group_store_error,
    records,
};
use crate::machine::WaiterId;

impl Group {
    /// The instance gets a new member id, which fences the process that had the old one. A stable group does not rebalance for it.
    pub(super) fn replace(&mut self, old_id: &str, request: JoinRequest, waiter: WaiterId, turn: &mut Turn<'_>) {
        let mut member = self.members.remove(old_id).expect("the caller has looked");
        if let Some(fenced) = member.awaiting_join.replace(waiter) {
            turn.reply(fenced, Reply::Join(JoinReply::refused(ErrorCode::FENCED_INSTANCE_ID, old_id)));
        }
        if let Some(fenced) = member.awaiting_sync.take() {
            turn.reply(fenced, Reply::Sync(SyncReply::refused(ErrorCode::FENCED_INSTANCE_ID)));
        }
        let (new_id, instance) = (request.fresh_member_id, request.group_instance_id.unwrap_or_default());
        turn.log(format!(
            "Static member with groupInstanceId={instance} and unknown member id joins group {} in {} state. Replacing previously mapped \
             member {old_id} with this groupInstanceId.",
            self.group_id,
            self.state.name()
        ));
        member.member_id = new_id.clone();
        (member.client_id, member.client_host) = (request.client_id, request.client_host);
        (member.session_timeout_ms, member.rebalance_timeout_ms) =
            (request.session_timeout_ms, request.rebalance_timeout_ms);
        member.protocols = request.protocols;
        member.session_deadline_ms = None;
        self.members.insert(new_id.clone(), member);
        let is_leader = self.leader.as_deref() == Some(old_id);
        if is_leader {
            self.leader = Some(new_id.clone());
        }
        // While a generation is being assigned, its leader knows the old id.
        if self.state != GroupState::Stable || self.elect_protocol() != self.protocol_name {
            return self
                .rebalance(&format!("Updating metadata for static member {new_id} with instance id {instance}"), turn);
        }
        self.subscribed_topics = self.compute_subscribed_topics();
        let skip_assignment = is_leader && request.can_skip_assignment;
        let mut reply = JoinReply { skip_assignment, ..self.current_generation(&new_id, skip_assignment) };
        if is_leader && !skip_assignment {
            // If the member were told that it leads, it would compute an assignment, which a stable group ignores.
            reply.leader = old_id.to_owned();
        }
        // The response waits for the record, because the next coordinator would fence a member ID that it has not
        // loaded (KAFKA-10284).
        let assignments = self.members.iter().map(|(member_id, member)| (member_id.clone(), member.assignment.clone()));
        let record = records::group_record(self, &assignments.collect(), turn.settings.oldest_peer_version);
        turn.write(vec![record], Then::Replace { group_id: self.group_id.clone(), waiter, reply: Box::new(reply) });
    }

    /// The new id is in the log, or could not be written. A round that has begun meanwhile answers the member itself.
    pub(super) fn replaced(
        &mut self,
        waiter: WaiterId,
        reply: JoinReply,
        result: Result<i64, ErrorCode>,
        turn: &mut Turn<'_>,
    ) {
        let member = self.members.get_mut(&reply.member_id).filter(|member| member.awaiting_join == Some(waiter));
        let Some(member) = member.filter(|_| self.state == GroupState::Stable) else { return };
        member.awaiting_join = None;
        member.renew_session(turn.now_ms);
        let reply = result.map_or_else(|error| JoinReply::refused(group_store_error(error), ""), |_| reply);
        turn.reply(waiter, Reply::Join(reply));
    }
}
