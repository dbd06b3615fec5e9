//! Which ACLs, quotas, SCRAM users and delegation tokens the quorum has after a copy. Pure.

use kedge_metadata_state::{Image, image::SecurityImage};

/// Where both stores have an entry, ZooKeeper's wins.
///
/// In its first copy, a quorum also keeps the entries that only it has, as in Apache Kafka: its nodes may authenticate
/// as a user that `kafka-storage format --add-scram` created. In a later copy it keeps none. Dual-write had put all of
/// them into ZooKeeper, so an entry that is missing there was deleted after the rollback, and must not come back.
pub(super) fn target(raft: &Image, tree: &Image) -> SecurityImage {
    let has_copied = raft.sidecar.migration.as_ref().is_some_and(|facts| facts.has_copied);
    let mut target = if has_copied { SecurityImage::default() } else { raft.security.clone() };
    let SecurityImage { acls, scram, client_quotas, delegation_tokens } = tree.security.clone();
    target.acls.extend(acls);
    target.scram.extend(scram);
    target.client_quotas.extend(client_quotas);
    target.delegation_tokens.extend(delegation_tokens);
    target
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Dialect, Record, SidecarRecord, Uuid,
        records::{AccessControlEntryRecord, MetadataRecord},
        sidecar::{MigrationFacts, MigrationPhase},
    };

    use crate::reconcile::{
        copy, copy_ahead,
        tests::{after, facts, image, raft, topic},
    };

    use super::*;

    fn acl(user: &str) -> Record {
        let record = AccessControlEntryRecord {
            id: acl_id(user),
            resource_type: 2,
            resource_name: "a".to_owned(),
            pattern_type: 3,
            principal: format!("User:{user}"),
            host: "*".to_owned(),
            operation: 3,
            permission_type: 3,
        };
        MetadataRecord::AccessControlEntry(record).into()
    }

    fn acl_id(user: &str) -> Uuid {
        Uuid::from_bytes([user.as_bytes()[0]; 16])
    }

    fn users(image: &Image) -> Vec<&str> {
        image.security.acls.values().map(|acl| acl.principal.as_str()).collect()
    }

    #[test]
    fn an_acl_that_is_deleted_before_the_copy_does_not_come_back() {
        let staged = image(Dialect::ZOOKEEPER, &[topic("a", 1), acl("bob"), acl("eve")]);
        let raft = raft(&[]);
        let raft = after(&raft, &copy_ahead(&raft, &staged).expect("can be copied"));
        assert!(raft.topics.get("a").is_some() && raft.security.acls.is_empty());
        let tree = image(Dialect::ZOOKEEPER, &[topic("a", 1), acl("bob")]);
        let plan = copy(&raft, &tree, facts(MigrationPhase::Dual)).expect("can be copied");
        assert_eq!(users(&after(&raft, &plan.batches)), ["User:bob"]);
    }

    #[test]
    fn a_quorum_keeps_its_own_acls_until_a_copy_was_completed() {
        let tree = image(Dialect::ZOOKEEPER, &[acl("bob")]);
        for (has_copied, expected) in [(false, vec!["User:bob", "User:quorum"]), (true, vec!["User:bob"])] {
            // The first attempt was handed back: this is the second.
            let facts = MigrationFacts { generation: 2, has_copied, ..facts(MigrationPhase::Copying) };
            let raft = raft(&[acl("quorum"), SidecarRecord::Migration(facts.clone()).into()]);
            let plan = copy(&raft, &tree, facts).expect("can be copied");
            assert_eq!(users(&after(&raft, &plan.batches)), expected);
        }
    }
}
