//! Every `KM` code: what it means, why it happens, what to do. Pure.
//!
//! KM1xx the tree · KM2xx brokers · KM3xx the quorum · KM4xx what this version cannot carry · KM5xx during the move ·
//! KM6xx the way back and the end · KM7xx what nodes ask of each other. A number is never given to something else. `docs/km-codes.md` is [`markdown`].

use std::fmt;

/// A `KM` code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code(pub u16);

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KM{:03}", self.0)
    }
}

/// What a code does to the move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Worth knowing; the move goes on.
    Warn,
    /// The move does not go on.
    Block,
    /// This version never says it: what earlier ones could not do, it does. The number stays taken.
    Retired,
}

/// What is known about a code.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The code.
    pub code: Code,
    /// What it does.
    pub severity: Severity,
    /// What is the case.
    pub title: &'static str,
    /// Why it matters.
    pub cause: &'static str,
    /// What to do.
    pub fix: &'static str,
}

macro_rules! codes {
    ($($name:ident $number:literal $severity:ident, $title:literal, $cause:literal, $fix:literal;)*) => {
        $(#[doc = $title] pub const $name: Code = Code($number);)*

        /// Every code, by number.
        pub const TABLE: &[Row] = &[$(Row {
            code: $name, severity: Severity::$severity, title: $title, cause: $cause, fix: $fix,
        }),*];

        #[cfg(test)]
        const NAMES: &[&str] = &[$(stringify!($name)),*];
    };
}

codes! {
    BAD_ZNODES 101 Block, "znodes that cannot be read",
        "The copy would have to guess what they mean; Kafka's own migration stops its controller at the first.",
        "Repair every znode listed, then run preflight again.";
    EMPTY_MIGRATION 102 Block, "/migration exists without content",
        "zookeeper-security-migration was run without a path check and created it empty (KAFKA-19480).",
        "Delete /migration.";
    STALE_MIGRATION 103 Block, "/migration was written by another quorum",
        "A former attempt left it behind. Kafka would skip the copy and then empty the tree to match its log.",
        "Make sure that no other quorum runs, then delete /migration.";
    NO_CONTROLLER_EPOCH 104 Block, "/controller_epoch is missing",
        "No ZooKeeper controller has ever run here: this is no Kafka cluster, or the chroot is wrong.",
        "Check zookeeper.connect, its chroot included.";
    STAMP_ABOVE_EPOCH 105 Warn, "state znodes carry a controller epoch above /controller_epoch",
        "An earlier rollback left KRaft epochs in the tree (KAFKA-20488). A ZooKeeper controller refuses such partitions.",
        "Nothing: the mirror stamps with ZooKeeper epochs, and a rollback goes above the highest stamp.";
    META_PROPERTIES_V1 106 Block, "a log directory holds meta.properties of version 1",
        "A broker in ZooKeeper mode insists on version 0, so the way back would be closed.",
        "Rewrite the file with version=0, broker.id and the cluster id.";
    TOPIC_WITHOUT_ID 108 Block, "topics without a topic id",
        "KRaft knows a topic by its id. A ZooKeeper controller at IBP 2.8 or above gives one to each topic.",
        "Let a Kedge or Kafka 2.8+ controller be elected once; it writes the ids.";
    BROKER_NOT_ARMED 201 Block, "brokers that are not armed",
        "A broker follows the move only once it knows the voters and was allowed to.",
        "kedge migrate start arms them; a broker that is down must come back or be named with --without-broker.";
    BROKER_NOT_KEDGE 202 Block, "brokers that are not Kedge of this version",
        "This version moves only brokers that can change their metadata source while they run.",
        "Replace or upgrade the brokers listed.";
    BROKER_ID_INVALID 203 Block, "broker ids that were generated or are out of range",
        "A generated id lies above reserved.broker.max.id and is refused at the next start.",
        "Keep the id: put broker.id=ID and broker.id.generation.enable=false into its file and restart it.";
    DEAD_BROKER 205 Block, "replicas on brokers that are not alive",
        "The quorum would wait for such a broker for ever, or leave it behind unseen.",
        "Start the broker, or accept it with --without-broker N.";
    CONTROLLER_ID_CLASH 206 Block, "a controller's node id is also a broker's",
        "Brokers and controllers share one number space; such a broker takes itself for the active controller.",
        "Format the controller with another node.id.";
    UNDER_REPLICATED 207 Block, "under-replicated or leaderless partitions",
        "Another failure during the move could take them offline.",
        "Wait until every ISR is full, or name the dead broker with --without-broker N.";
    OLD_LISTENER_KEYS 208 Warn, "listeners given by port, host.name and their like",
        "Apache Kafka 3.x drops these keys without a word and listens on 9092: an upgrade or a swap back would move the broker.",
        "Put the line shown into the broker's file, in place of the old keys.";
    QUORUM_STATE_NONE 301 Block, "the quorum was started without the migration flag",
        "Its log says it was born in KRaft, and brokers, topics or configs are in it by now.",
        "Set zookeeper.metadata.migration.enable=true on a quorum that nobody has used, or format the controllers again with it.";
    CONTROLLER_NOT_READY 302 Block, "controllers that are not ready for a migration",
        "A voter without the flag or without registration cannot go on if it is elected.",
        "Start every voter with zookeeper.metadata.migration.enable=true and the same voters.";
    METADATA_VERSION 303 Block, "metadata.version lies outside what every broker supports",
        "Brokers register their range; the quorum refuses one that cannot run at the finalized level.",
        "Format the quorum at a metadata.version that all brokers list.";
    CLUSTER_ID 304 Block, "the quorum has another cluster id",
        "The controllers were formatted with an id of their own instead of the one in /cluster/id.",
        "Format the controllers with the cluster id shown.";
    NO_QUORUM_LEADER 305 Block, "the quorum has no leader",
        "Fewer than half of the voters can reach each other.",
        "Start the controllers and check controller.quorum.voters and the controller listener.";
    CARRY_ACLS 401 Retired, "ACLs",
        "Earlier versions could not carry them. Now they are in force in every step, in both directions.", "Nothing.";
    CARRY_QUOTAS 402 Retired, "client quotas",
        "Earlier versions could not carry them. Now they go along, in both directions.", "Nothing.";
    CARRY_SCRAM 403 Retired, "SCRAM users",
        "Earlier versions could not carry them. Now they go along, in both directions.", "Nothing.";
    CARRY_TOKENS 404 Retired, "delegation tokens",
        "Earlier versions could not carry them. Now they go along, in both directions.", "Nothing.";
    CARRY_REASSIGNMENTS 405 Retired, "reassignments in flight",
        "Earlier versions could not carry a reassignment across. Now it goes on, in both directions.", "Nothing.";
    CARRY_DELETIONS 406 Block, "queued topic deletions",
        "A deletion that waits for a dead replica cannot be carried.",
        "Bring the brokers that hold the topics back. If one is gone for good: delete the children of /admin/delete_topics, then /controller. The next controller has the topics again; accept the broker with --without-broker N.";
    CARRY_TRANSACTIONS 407 Retired, "__transaction_state",
        "Earlier versions did not coordinate transactions. Now those that are open go on, in both directions.", "Nothing.";
    CARRY_ENCODED_CONFIGS 408 Retired, "broker configs encoded with password.encoder",
        "Earlier versions could not decode them. Now they go along, in both directions.", "Nothing.";
    ZOOKEEPER_OFFSETS 409 Warn, "groups that keep their offsets in ZooKeeper",
        "They commit by version 0 of OffsetCommit, which brokers refuse once a quorum rules. Their znodes stay as they are.",
        "Let these consumers commit to Kafka first (offsets.storage=kafka), or set their offsets by kafka-consumer-groups.";
    PASSWORDS_UNREADABLE 410 Block, "passwords in broker configs that the active controller cannot decode",
        "Copied as they are, listeners would fail to load their key stores (KAFKA-14801).",
        "Give every controller the password.encoder.secret of the brokers and restart it.";
    POLICY_DIFFERS 411 Block, "nodes that judge by different rules",
        "authorizer.class.name and allow.everyone.if.no.acl.found stand in each node's file. After the move the controllers judge what brokers judged before.",
        "Give every node the same values and restart those that differ.";
    SUPER_USERS_MISSING 412 Block, "super users of the brokers that a controller does not know",
        "super.users stands in each node's file. These users would lose their rights over the cluster with the move.",
        "Add them to super.users of the controllers, or take them from that of the brokers, and restart these nodes.";
    BROKERS_REFUSED 413 Block, "brokers that a controller denies ClusterAction",
        "It judges them by its own ACLs, and those of ZooKeeper are not there before the copy: without ClusterAction they cannot register.",
        "Add them to super.users of the controllers, or allow them ClusterAction there with kafka-acls --bootstrap-controller.";
    SECRETS_DIFFER 414 Block, "secrets that are not the same on all nodes",
        "They stand in each node's file. Tokens, passwords of brokers' configs or users of PLAIN would be refused by some nodes after the move.",
        "Give every node the same value and restart those that differ.";
    ACL_PLACE_DIFFERS 415 Block, "nodes that look for ACLs in different places",
        "authorizer.zookeeper.url stands in each node's file. The quorum would copy, and write back, other ACLs than those in force.",
        "Give every node, controllers too, the same hosts and path, and restart those that differ.";
    WAY_CLOSED 416 Block, "nodes that are not let in where the move needs them",
        "Each has tried with its own key store, trust store and log-in: brokers at controllers, controllers at brokers, each other and ZooKeeper.",
        "See the reason beside it. Brokers need controller.listener.names, controllers inter.broker.listener.name, each with that listener's protocol and keys; controllers belong in super.users of all nodes.";
    ZNODES_OPEN 417 Block, "controllers that would leave znodes open which brokers protect",
        "zookeeper.set.acl stands in each node's file. Anybody could read the users and change the ACLs that the mirror creates.",
        "Set zookeeper.set.acl=true on the controllers and restart them.";
    SETTINGS_DIFFER 418 Warn, "settings that would change with the migration",
        "After the migration these settings come from the active controller's file, not from a broker's. New topics could get fewer replicas, for example.",
        "Copy the brokers' values to every controller and restart it, unless the change is intended.";
    NODES_UNCHECKED 419 Warn, "nodes that did not answer the security checks",
        "The checks of settings and connections cover only nodes that answer. An unchecked controller could later become active without an authorizer, for example.",
        "Start these nodes or make them reachable from the active controller, then run preflight again. To migrate without one, compare its file with the others before it returns.";
    CONTROL_LOST 501 Block, "another KRaft controller holds /controller",
        "A later leader of this quorum, which ends this one in a moment, or another quorum on the same tree.",
        "If it lasts: find the other quorum and stop it. Once it is gone for good, delete /controller.";
    CONTRADICTION 502 Block, "ZkMigrationState and the migration facts contradict each other",
        "The log was not written by Kedge alone, or its sidecar was lost.",
        "Keep the log directories and report it; do not remove znodes.";
    MIRROR_REFUSED 503 Block, "ZooKeeper refuses what is to be mirrored",
        "A document is larger than a znode may be, or the tree is changed behind the mirror's back again and again.",
        "See the record or znode named; stop whoever else writes the tree.";
    SWITCH_REPLICA 504 Block, "a switch would remove or re-identify a local replica",
        "The new source does not know a topic that this broker stores, or knows another topic by its name.",
        "kedge migrate verify shows the difference; the broker goes on with its present source. If there is none, the broker has missed the topic's deletion: restart it.";
    SWITCH_EPOCH 505 Block, "a switch would lower a leader epoch",
        "The new source is older than what this broker has seen.",
        "It clears when the source has caught up; otherwise see kedge migrate verify.";
    SWITCH_CONFIG 506 Block, "a switch would drop a config",
        "The new source does not have a config that this broker applies.",
        "kedge migrate verify shows the difference.";
    CHANGED_SINCE_STAGING 507 Block, "something that cannot be carried appeared just before the claim",
        "Between the last look and the claim the old controller or a tool wrote it. The cluster was handed back.",
        "Run preflight, clear what it lists, start again.";
    FOREIGN_WRITE 508 Warn, "somebody else wrote ZooKeeper's tree while the quorum rules",
        "A tool with --zookeeper, or a hand. The quorum rules: what it wrote over the metadata was put right again and is lost; requests under /admin are not served.",
        "Stop the tool, make the change through the brokers, then: kedge migrate acknowledge.";
    ZOOKEEPER_MODE_BROKER 509 Warn, "Apache Kafka brokers in ZooKeeper mode while the quorum is in control",
        "The quorum sends no LeaderAndIsr or UpdateMetadata requests, so it refuses their registration and they serve nothing.",
        "Run Kedge on these brokers, restart them in KRaft mode, or roll back.";
    EPHEMERAL_MISSING 601 Block, "brokers without a znode under /brokers/ids",
        "The ZooKeeper controller would take them for dead.",
        "Wait until their sessions are back, or accept them with --without-broker N.";
    MIRROR_BEHIND 602 Block, "the mirror is behind and does not go on, or not claimed",
        "What is not in the tree yet would be lost.", "See in status what it waits for.";
    NOT_EQUAL 603 Block, "tree and quorum differ",
        "The differences would be lost or come back.", "kedge migrate verify lists them; the mirror repairs its own.";
    WOULD_BE_LOST 604 Block, "metadata that ZooKeeper cannot hold",
        "It was created since the quorum rules.", "Remove it, or accept the loss with --accept-loss.";
    NO_SUCCESSOR 605 Block, "no broker can take the controllership over",
        "Only a live broker with a session of its own can.", "Start a broker.";
    NOT_SWITCHED 606 Block, "brokers that do not follow the quorum yet",
        "They would get no leadership changes once the mirror is closed (KAFKA-20960).",
        "Wait for them. One that died since the start must come back, or go back and start again with --without-broker N.";
    HELD 607 Block, "an operator holds the move", "kedge migrate hold was given.", "kedge migrate resume.";
    WRONG_STATE 608 Block, "the order does not fit the state",
        "It is a fact already, or can only be given in another state.",
        "kedge migrate status shows the state; the runbook says which order comes next.";
    FREEZE_TOO_LONG 609 Block, "ZooKeeper did not answer within the freeze",
        "Nobody may decide while the controllership changes hands, so the attempt was given up and the quorum rules on.",
        "See that ZooKeeper answers, then give the order again.";
    NOT_COMPARABLE 610 Block, "tree and quorum could not be compared",
        "The second reader could not read the tree, metadata changed under it, or the quorum keeps no copy of the tree in this state.",
        "See the reason beside it, then ask again. Both sides are kept equal in dual alone.";
    ZOOKEEPER_SILENT 611 Block, "ZooKeeper does not answer",
        "Way back and end both begin with a comparison with its tree, and nobody may decide until that is over.",
        "Start ZooKeeper, or see why the active controller cannot reach it, then give the order again.";
    CONTROLLER_EPOCH_TOO_LOW 612 Block, "the ZooKeeper controller has an outdated controller epoch",
        "ZooKeeper lost data or was restored during the rollback, and a broker was elected there. Brokers may reject its requests, and its metadata may be out of date.",
        "Restore the latest ZooKeeper data. If there is none, set /controller_epoch to the required epoch and delete /controller.";
    KRAFT_MODE_BROKER 613 Block, "brokers that run in KRaft mode",
        "With process.roles=broker they cannot follow a ZooKeeper controller, and would keep serving outdated leaderships.",
        "Restart them as Kedge with their ZooKeeper-mode properties, or stop them and pass --without-broker N.";
    ARM_REFUSED 701 Block, "a broker cannot be armed as asked",
        "It belongs to another cluster, knows another quorum, or was given voters that cannot be.",
        "Name its cluster and the quorum's own controller.quorum.voters. A broker whose properties name others: correct them and restart it.";
    NO_MOVE_HERE 702 Block, "the active controller drives no move",
        "zookeeper.metadata.migration.enable is not set on it, so it knows no ZooKeeper.",
        "Set it, with zookeeper.connect, on every controller, restart them and ask again. Remove it only after kedge migrate finalize.";
    WRONG_ROLE 703 Block, "the request is for a node of another role",
        "Brokers are armed and take the tree over; controllers drive the move.", "Ask a node that has the role.";
    TAKE_OVER_FAILED 704 Block, "a broker could not take the tree over",
        "ZooKeeper did not let it, or it belongs to another cluster: see the reason beside it.",
        "None needed: another broker is asked, or this one again.";
    NOT_AUTHORIZED 705 Block, "the cluster's rules do not let you ask this",
        "A node with an authorizer wants Alter on the cluster for orders, Describe for questions, and ClusterAction of other nodes.",
        "Give the principal that is named the right by kedge acls, or ask as one of super.users.";
}

/// The row of a code.
pub fn row(code: Code) -> &'static Row {
    TABLE.iter().find(|row| row.code == code).expect("every code is in the table")
}

/// The row behind text such as `KM102`.
pub fn find(text: &str) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.code.to_string().eq_ignore_ascii_case(text))
}

/// `docs/km-codes.md`.
pub fn markdown() -> String {
    let mut page = String::from(
        "# KM codes\n\nGenerated from `migration/src/codes.rs`; do not edit.\n\n\
         | code | does | what | cause | fix |\n|---|---|---|---|---|\n",
    );
    for row in TABLE {
        let severity = match row.severity {
            Severity::Warn => "warns",
            Severity::Block => "blocks",
            Severity::Retired => "retired",
        };
        page.push_str(&format!("| {} | {severity} | {} | {} | {} |\n", row.code, row.title, row.cause, row.fix));
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_unique_and_in_order() {
        assert!(TABLE.is_sorted_by_key(|row| row.code));
        assert!(TABLE.windows(2).all(|rows| rows[0].code != rows[1].code));
    }

    #[test]
    fn every_code_is_used_by_a_check() {
        let sources = [
            include_str!("readiness.rs"),
            include_str!("files.rs"),
            include_str!("../../broker/server/src/startup/authorizer.rs"),
            include_str!("../../broker/server/src/startup/migration.rs"),
            include_str!("../../broker/server/src/startup/zookeeper/node.rs"),
            include_str!("runtime/board.rs"),
            include_str!("rollback.rs"),
            include_str!("switch.rs"),
            include_str!("decide/mod.rs"),
            include_str!("decide/ahead.rs"),
            include_str!("decide/forward.rs"),
            include_str!("decide/mirror.rs"),
            include_str!("decide/back.rs"),
            include_str!("decide/finalize.rs"),
        ];
        let given = NAMES.iter().zip(TABLE).filter(|(_, row)| row.severity != Severity::Retired);
        let unused: Vec<_> = given.filter(|(name, _)| !sources.iter().any(|source| source.contains(**name))).collect();
        assert!(unused.is_empty(), "{unused:?}");
    }

    #[test]
    fn codes_are_found_by_their_text() {
        assert_eq!(find("km102").map(|row| row.code), Some(EMPTY_MIGRATION));
        assert!(find("KM999").is_none());
        assert_eq!(row(CONTRADICTION).code.to_string(), "KM502");
    }
}
