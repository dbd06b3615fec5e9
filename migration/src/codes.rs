//! The `KM` codes: the problems that a migration can report, each with its cause and fix. Pure.
//!
//! `kedge explain` prints this table, and [`markdown`] generates `docs/km-codes.md` from it. A number is never reused.
//!
//! Declare a code `pub(crate)` unless another crate needs it: the compiler then rejects a code that nothing uses.
#![deny(dead_code)]

mod page;

use std::fmt;

pub use self::page::markdown;

/// A `KM` code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code(pub u16);

impl Code {
    /// Whether it is in the section for the handover to Apache Kafka 4.
    pub fn is_of_handover(self) -> bool {
        self.0 / 100 == 8
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KM{:03}", self.0)
    }
}

/// The effect of a problem on the migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The migration continues.
    Warn,
    /// The migration stops, or the command is refused.
    Block,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Severity::Warn => "warning",
            Severity::Block => "blocking",
        })
    }
}

/// The description of a code.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The code.
    pub code: Code,
    /// Its effect on the migration.
    pub severity: Severity,
    /// What is wrong.
    pub title: &'static str,
    /// Why it happens, or why it matters.
    pub cause: &'static str,
    /// What to do.
    pub fix: &'static str,
}

macro_rules! codes {
    ($($vis:vis $name:ident $number:literal $severity:ident, $title:literal, $cause:literal, $fix:literal;)*) => {
        $(#[doc = $title] $vis const $name: Code = Code($number);)*

        /// Every code in use, ordered by number.
        // The rows must not name the constants: that would count as a use and hide an unused code from the compiler.
        pub const TABLE: &[Row] = &[$(Row {
            code: Code($number), severity: Severity::$severity, title: $title, cause: $cause, fix: $fix,
        }),*];
    };
}

/// Codes that this version never reports. Their numbers stay reserved.
pub const RETIRED: &[Code] = &[Code(401), Code(402), Code(403), Code(404), Code(405), Code(407), Code(408)];

codes! {
    pub BAD_ZNODES 101 Block, "znodes that cannot be read",
        "The content of these znodes is malformed, so Kedge cannot copy it to the metadata log.",
        "Repair every listed znode, then run kedge migrate preflight again.";
    pub(crate) EMPTY_MIGRATION 102 Block, "the /migration znode is empty",
        "Kafka's zookeeper-security-migration tool creates an empty /migration znode when it runs without a path \
         check (KAFKA-19480).",
        "Delete the /migration znode.";
    pub STALE_MIGRATION 103 Block, "/migration was written by another quorum",
        "An earlier migration attempt left the znode behind, or another KRaft quorum uses it. Apache Kafka would \
         skip the copy and then erase the metadata in ZooKeeper to match its own metadata log.",
        "Make sure that no other KRaft quorum is running for this cluster, then delete the /migration znode.";
    pub(crate) NO_CONTROLLER_EPOCH 104 Block, "/controller_epoch is missing",
        "No Kafka controller has ever run at this ZooKeeper path. Either the path holds no Kafka cluster, or the \
         chroot is wrong.",
        "Check zookeeper.connect, including its chroot.";
    pub(crate) STAMP_ABOVE_EPOCH 105 Warn, "partition state znodes have a controller epoch above /controller_epoch",
        "An earlier rollback left KRaft epochs in ZooKeeper (KAFKA-20488). A ZooKeeper controller refuses to update \
         such partitions.",
        "No action is needed. Dual-write uses ZooKeeper controller epochs, and a rollback raises /controller_epoch \
         above the highest epoch found.";
    pub(crate) META_PROPERTIES_V1 106 Block, "a log directory has a meta.properties file of version 1",
        "A broker in ZooKeeper mode requires version 0, so a rollback would be impossible.",
        "Rewrite the file with version=0, broker.id and cluster.id.";
    pub TOPIC_WITHOUT_ID 108 Block, "topics without a topic ID",
        "KRaft identifies a topic by its ID. A ZooKeeper controller assigns topic IDs only with \
         inter.broker.protocol.version 2.8 or later.",
        "Let a Kedge broker, or an Apache Kafka broker with protocol version 2.8 or later, become the controller \
         once. It assigns the missing IDs.";
    pub BROKER_NOT_ARMED 201 Block, "brokers without the migration settings",
        "A broker takes part in the migration only after it has received the migration settings, which include the \
         quorum's voters.",
        "Run kedge migrate start with --zookeeper, which sends the settings. If a broker is down, start it or \
         exclude it with --without-broker ID.";
    pub BROKER_NOT_KEDGE 202 Block, "brokers that cannot follow the quorum",
        "Every broker must run this version of Kedge, or Apache Kafka 3.7 to 3.9 in migration mode. The listed \
         brokers run something else, or did not answer.",
        "Replace the listed brokers with Kedge, or restart Apache Kafka with \
         zookeeper.metadata.migration.enable=true, controller.quorum.voters and controller.listener.names. If that \
         is done already, check that they are reachable.";
    pub BROKER_ID_INVALID 203 Block, "broker IDs that were generated or are out of range",
        "A generated ID is above reserved.broker.max.id, and the broker would be rejected at its next start.",
        "To keep the ID, set broker.id=ID and broker.id.generation.enable=false in the broker's properties file and \
         restart the broker. For an Apache Kafka broker, the files of kedge migrate plan do that.";
    pub DEAD_BROKER 205 Block, "replicas on brokers that are down",
        "The quorum would wait for such a broker indefinitely, or migrate without it unnoticed.",
        "Start the broker, or exclude it with --without-broker ID.";
    pub CONTROLLER_ID_CLASH 206 Block, "a controller has the same node ID as a broker",
        "Brokers and controllers share one range of IDs. A broker with a controller's ID would mistake itself for \
         the active controller.",
        "Give the controller another node.id and format it again. To run the controllers in the brokers' processes, \
         use kedge migrate prepare instead.";
    pub UNDER_REPLICATED 207 Block, "under-replicated or leaderless partitions",
        "Another failure during the migration could take under-replicated partitions offline.",
        "Wait until all replicas are in sync. If a broker is permanently down, exclude it with --without-broker ID.";
    pub(crate) OLD_LISTENER_KEYS 208 Warn, "listeners configured with port, host.name or similar old keys",
        "Apache Kafka 3.x silently ignores these keys and listens on port 9092. If the broker were later replaced \
         with Apache Kafka 3.x, its address would change.",
        "In the broker's properties file, replace the old keys with the line shown.";
    pub APACHE_BROKER_UNFIT 209 Block, "Apache Kafka brokers whose version or settings prevent a migration",
        "An Apache Kafka broker needs release 3.7 to 3.9, the quorum's controller.quorum.voters, and \
         inter.broker.protocol.version 3.4 or later (3.7 with several log directories). Checking its settings \
         requires the DescribeConfigs permission on the cluster.",
        "Correct what is shown for each broker, and restart the brokers that you changed.";
    pub QUORUM_STATE_NONE 301 Block, "the quorum was created in KRaft mode",
        "The controllers were first started without zookeeper.metadata.migration.enable=true. Such a quorum cannot \
         take over a ZooKeeper cluster once it holds brokers, topics or configs, or a level of Kafka 4.",
        "A cluster that already runs on this quorum needs no migration. If it is unused and at release 3.9, set \
         zookeeper.metadata.migration.enable=true and zookeeper.connect on every controller and restart it. \
         Otherwise, format new controllers with these settings.";
    pub(crate) CONTROLLER_NOT_READY 302 Block, "controllers that are not ready for a migration",
        "These voters have not registered with the quorum, or run without zookeeper.metadata.migration.enable=true. \
         If one of them became the active controller, it could not continue the migration.",
        "Start every controller with zookeeper.metadata.migration.enable=true and the same \
         controller.quorum.voters.";
    pub(crate) METADATA_VERSION 303 Block, "brokers that do not support the quorum's metadata.version",
        "The quorum rejects the registration of a broker that does not support the finalized metadata.version.",
        "Format the controllers with a metadata.version that all brokers support. Restart any Apache Kafka broker in \
         migration mode before you start them, or it will stop.";
    pub(crate) CLUSTER_ID 304 Block, "the quorum has a different cluster ID",
        "The controllers were formatted with a cluster ID other than the one in the /cluster/id znode.",
        "Format the controllers again with the cluster ID from /cluster/id.";
    pub NO_QUORUM_LEADER 305 Block, "the quorum has no leader",
        "No controller answers as the active controller. An election requires a majority of the voters to be \
         running and able to reach each other.",
        "Start the controllers. Check controller.quorum.voters and the controller listener.";
    pub(crate) CARRY_DELETIONS 406 Block, "pending topic deletions",
        "A topic deletion that is still pending, for example because a replica is offline, cannot be copied to the \
         metadata log.",
        "Start the brokers that host the topics, so that the deletions complete. If a broker is permanently lost, \
         delete the children of /admin/delete_topics and then /controller. The next controller keeps the topics. \
         Then exclude the broker with --without-broker ID.";
    pub(crate) ZOOKEEPER_OFFSETS 409 Warn, "consumer groups that store their offsets in ZooKeeper",
        "These consumers commit with version 0 of OffsetCommit, which brokers reject once the KRaft quorum is in \
         control. The offsets in ZooKeeper are neither copied nor changed.",
        "Before the migration, configure these consumers to commit to Kafka (offsets.storage=kafka), or set their \
         offsets with kafka-consumer-groups.";
    pub PASSWORDS_UNREADABLE 410 Block, "passwords in broker configs that the active controller cannot decode",
        "If the passwords were copied in encoded form, listeners would fail to load their keystores (KAFKA-14801).",
        "Set the brokers' password.encoder.secret on every controller and restart it.";
    pub(crate) POLICY_DIFFERS 411 Block, "nodes with different authorization settings",
        "authorizer.class.name or allow.everyone.if.no.acl.found differs between nodes. After the migration, the \
         controllers authorize requests that the brokers authorized before.",
        "Set the same values on every node, and restart the nodes that you changed.";
    pub SUPER_USERS_MISSING 412 Block, "super users of the brokers that are missing on a controller",
        "super.users is set in each node's properties file. The listed users would lose their permissions on the \
         cluster after the migration.",
        "Add the users to super.users on the controllers, or remove them from super.users on the brokers. Restart \
         the nodes that you changed.";
    pub BROKERS_REFUSED 413 Block, "brokers that lack the ClusterAction permission on a controller",
        "A broker needs ClusterAction to register with the quorum. The controllers do not have the ACLs from \
         ZooKeeper until the metadata has been copied.",
        "Add the brokers' principals to super.users on the controllers, or grant them ClusterAction with kafka-acls \
         --bootstrap-controller.";
    pub(crate) SECRETS_DIFFER 414 Block, "secrets that differ between nodes",
        "These secrets are set in each node's properties file. After the migration, some nodes would reject \
         delegation tokens, passwords in broker configs or SASL/PLAIN users.",
        "Set the same value on every node, and restart the nodes that you changed.";
    pub(crate) ACL_PLACE_DIFFERS 415 Block, "nodes that read ACLs from different ZooKeeper locations",
        "authorizer.zookeeper.url differs between nodes. The quorum would copy and update ACLs other than those \
         that the brokers enforce.",
        "Set the same hosts and path on every broker and controller, and restart the nodes that you changed.";
    pub CONNECTION_FAILS 416 Block, "nodes that cannot make a connection that the migration needs",
        "Each node tested its connections with its own keystore, truststore and credentials. Brokers must reach the \
         controllers. Controllers must reach the brokers, each other and the ZooKeeper that holds this cluster.",
        "See the reason shown for each connection. Brokers need controller.listener.names and controllers need \
         inter.broker.listener.name, each with that listener's security protocol and credentials. Add the \
         controllers' principals to super.users on all nodes.";
    pub ZNODES_OPEN 417 Block, "controllers that would create unprotected znodes",
        "The brokers set zookeeper.set.acl=true, but these controllers do not. Anyone could read the user \
         credentials and change the ACLs that they write to ZooKeeper.",
        "Set zookeeper.set.acl=true on the controllers and restart them.";
    pub SETTINGS_DIFFER 418 Warn, "settings that would change with the migration",
        "After the migration, these settings come from the active controller's properties file instead of a \
         broker's. For example, new topics could get fewer replicas.",
        "Unless the change is intended, copy the brokers' values to every controller and restart it.";
    pub NODES_UNCHECKED 419 Warn, "nodes that did not answer the security checks",
        "The checks of settings and connections cover only nodes that answer. For example, an unchecked controller \
         could later become active without an authorizer.",
        "Start these nodes or make them reachable from the active controller, then run kedge migrate preflight \
         again. An Apache Kafka broker is listed until it runs in migration mode and has reached the controllers \
         in its controller.quorum.voters. To migrate without a node, compare its properties file with the others before it returns.";
    pub UNSUPPORTED_SETTINGS 420 Block, "broker settings that a Kedge controller does not support",
        "A Kedge controller cannot load Java classes, so it would not apply a custom authorizer, policy or \
         principal builder to the requests that brokers forward. It does not support a control plane listener \
         either.",
        "Remove these settings and restart the brokers. If the cluster needs them, take the route apache, on which \
         Apache Kafka runs the controllers.";
    pub SETTINGS_UNCOMPARED 421 Warn, "settings of Apache Kafka brokers that could not be compared",
        "Apache Kafka shows that these keys are set, but not their values. If the controllers have other values, \
         permissions change with the migration, or secrets cannot be used.",
        "Compare these keys in the properties files of the brokers and the controllers yourself.";
    pub(crate) REPEATED_REPLICAS 430 Block, "partitions that list a broker twice among their replicas",
        "Kafka on ZooKeeper runs with such an assignment. An Apache Kafka controller in KRaft mode rejects it, so the \
         broker could not start.",
        "Reassign these partitions to the same brokers, each listed once, with kafka-reassign-partitions.";
    pub(crate) CONFLUENT_TIERED_STORAGE 431 Block, "topics with Confluent Server's tiered storage",
        "Their older records are only in an object store that neither Kedge nor Apache Kafka can read.",
        "Copy the records that you need to topics without tiered storage, and delete the tiered topics. Then remove \
         the setting from the brokers. Removing only the setting does not bring the records back.";
    pub(crate) IGNORED_TOPIC_CONFIGS 432 Warn, "topic configs that Kedge and Apache Kafka ignore",
        "These configs belong to another distribution of Kafka, or to an old version. What they enforce, such as \
         schema validation or replica placement, ends.",
        "Check that your applications do not depend on them.";
    pub TIERED_STORAGE_ON_KEDGE 433 Block, "tiered storage, which Kedge brokers do not support",
        "A Kedge broker cannot read the records in remote storage.",
        "Keep Apache Kafka on every broker: use the route apache-brokers or apache, or the offline conversion to Apache \
         Kafka. Do not remove the settings, because the remote records would be lost.";
    pub TIERED_TOPICS 434 Warn, "topics with tiered storage",
        "Only Apache Kafka brokers with the storage plugin can serve these topics.",
        "Keep Apache Kafka and the plugin on every broker, and check that the plugin supports Apache Kafka 4.";
    pub(crate) CONTROL_LOST 501 Block, "another KRaft controller holds /controller",
        "Either this quorum has just elected a new active controller, and the problem clears in a moment, or \
         another quorum uses the same ZooKeeper path.",
        "If the problem persists, find the other quorum and stop it permanently. Then delete the /controller znode.";
    pub(crate) CONTRADICTION 502 Block, "ZkMigrationState contradicts Kedge's migration state",
        "Other software has written to the metadata log, or the migration state that Kedge stores with the log was \
         lost.",
        "Keep the controllers' log directories and report the problem. Do not delete any znodes.";
    pub(crate) MIRROR_REFUSED 503 Block, "metadata cannot be written to ZooKeeper",
        "A record is too large for a znode or cannot be stored in ZooKeeper, or another program keeps changing the \
         same znodes.",
        "Check the record or znode shown. Stop any other program that writes Kafka's metadata in ZooKeeper.";
    pub(crate) SWITCH_REPLICA 504 Block,
        "switching the metadata source would remove a local replica or change its topic ID",
        "The new metadata source lacks a topic that this broker stores, or has a different topic with the same \
         name. The broker keeps its current source.",
        "Run kedge migrate verify to see the difference. If there is none, the broker missed the deletion of the \
         topic: restart the broker.";
    pub(crate) SWITCH_EPOCH 505 Block, "switching the metadata source would lower a leader epoch",
        "The new metadata source is behind the metadata that this broker already has.",
        "Wait for the new source to catch up. If the problem persists, run kedge migrate verify.";
    pub(crate) SWITCH_CONFIG 506 Block, "switching the metadata source would drop a config",
        "The new metadata source lacks a config that this broker uses.",
        "Run kedge migrate verify to see the difference.";
    pub CHANGED_SINCE_STAGING 507 Block, "metadata that cannot be copied appeared after the last check",
        "The ZooKeeper controller or a tool wrote it just before the quorum claimed the controller role in \
         ZooKeeper. The quorum has returned the role to a broker.",
        "Run kedge migrate preflight, fix the problems that it lists, then run kedge migrate start again.";
    pub(crate) FOREIGN_WRITE 508 Warn, "external writes to ZooKeeper during dual-write",
        "A tool with --zookeeper, or a person, changed ZooKeeper directly while the KRaft quorum was in control. \
         The quorum overwrites such changes to the metadata, so they are lost. Requests under /admin are not \
         processed.",
        "Stop the tool and repeat the change through the brokers. Then run kedge migrate acknowledge to clear this \
         warning.";
    pub(crate) ZOOKEEPER_MODE_BROKER 509 Warn, "Apache Kafka brokers on ZooKeeper that cannot follow the quorum",
        "These brokers run without zookeeper.metadata.migration.enable=true, or the quorum refuses their \
         registration. They serve no partitions, and a client that bootstraps from one of them finds no brokers and \
         no topics.",
        "Correct the reason shown, and restart these brokers in migration mode or in KRaft mode. Alternatively, \
         run Kedge on them, or roll back.";
    pub(crate) ISR_RESTARTED 510 Block, "partitions whose in-sync replicas all restarted just before the copy",
        "The quorum knows only the earlier processes of these brokers, and would fence all of them after the copy. \
         It has returned the controller role to a broker instead.",
        "No action is needed. The migration starts again when the brokers have registered with the quorum.";
    pub(crate) EPHEMERAL_MISSING 601 Block, "brokers without a znode under /brokers/ids",
        "After a rollback, the ZooKeeper controller would treat these brokers as down.",
        "Wait until the brokers have registered in ZooKeeper again, or exclude them with --without-broker ID.";
    pub(crate) MIRROR_BEHIND 602 Block, "dual-write to ZooKeeper is stalled",
        "The active controller cannot write the latest changes to ZooKeeper, or has not claimed the controller role \
         there. A rollback would lose those changes. Both rollback and finalize require ZooKeeper to be up to date.",
        "Run kedge migrate status to see what dual-write is waiting for.";
    pub NOT_EQUAL 603 Block, "the metadata in ZooKeeper and in the quorum differs",
        "Continuing would lose the metadata that differs, or bring back outdated metadata.",
        "Run kedge migrate verify to list the differences. Dual-write repairs ZooKeeper automatically, so try again \
         afterwards.";
    pub WOULD_BE_LOST 604 Block, "metadata that ZooKeeper cannot store",
        "This metadata was created after the KRaft quorum took control. A rollback would lose it.",
        "Remove the metadata, or accept the loss with --accept-loss.";
    pub(crate) NO_SUCCESSOR 605 Block, "no broker can become the ZooKeeper controller",
        "A rollback needs a running broker that has its own ZooKeeper session.",
        "Start a broker.";
    pub NOT_SWITCHED 606 Block, "brokers that have not switched to the metadata log",
        "After the migration is finalized, these brokers would receive no leadership changes (KAFKA-20960).",
        "Restart each Apache Kafka broker in KRaft mode. A Kedge broker switches by itself. If a broker has failed \
         since the migration started, restart it, or roll back and start again with --without-broker ID.";
    pub(crate) HELD 607 Block, "the migration is on hold",
        "An operator ran kedge migrate hold, or a guard rail has put the migration on hold.",
        "Run kedge migrate resume.";
    pub WRONG_STATE 608 Block, "the command is not valid in the current state",
        "The command has already taken effect, or it requires another migration state.",
        "Run kedge migrate status to see the state. The runbook shows which command comes next.";
    pub(crate) FREEZE_TOO_LONG 609 Block, "ZooKeeper stopped answering while metadata changes were paused",
        "Metadata changes are paused during the last step of a rollback or finalization. To end the pause, the \
         attempt was abandoned. The KRaft quorum remains in control.",
        "Make sure that ZooKeeper is available, then run the command again.";
    pub NOT_COMPARABLE 610 Block, "the metadata in ZooKeeper and in the quorum could not be compared",
        "ZooKeeper could not be read, the metadata changed during the comparison, or the cluster is not in \
         dual-write mode. The two copies are kept equal only in that mode.",
        "Check the reason shown, then run the command again.";
    pub(crate) ZOOKEEPER_SILENT 611 Block, "ZooKeeper does not answer",
        "A rollback, a finalization and an undo must all read ZooKeeper first.",
        "Start ZooKeeper, or find out why the active controller cannot reach it. Then run the command again.";
    pub(crate) CONTROLLER_EPOCH_TOO_LOW 612 Block, "the ZooKeeper controller has an outdated controller epoch",
        "ZooKeeper lost data or was restored during the rollback, and a broker was elected controller there. \
         Brokers may reject its requests, and its metadata may be out of date.",
        "Restore the latest ZooKeeper data. If there is none, set /controller_epoch to the required epoch and \
         delete /controller.";
    pub KRAFT_MODE_BROKER 613 Block, "brokers that run in KRaft mode",
        "A broker with process.roles=broker cannot follow a ZooKeeper controller. After a rollback, it would keep \
         acting on outdated partition leadership.",
        "Restart these brokers one at a time with the properties file that they had before KRaft mode, on Kedge or \
         on Apache Kafka 3.7 to 3.9. Alternatively, stop them and pass --without-broker ID.";
    pub(crate) UNDO_ZOOKEEPER_OCCUPIED 614 Block, "ZooKeeper holds metadata that an undo must not overwrite",
        "An undo writes only to a ZooKeeper that is empty, or that this quorum has kept locked since it finalized the \
         migration.",
        "Check the address and its chroot, or name an unused chroot. If the undo has begun, run kedge migrate undo \
         --cancel first.";
    pub(crate) UNDO_FEATURES_ENABLED 615 Block, "features that ZooKeeper mode does not support",
        "These levels were raised after the finalization. Clients that rely on them, such as consumers with the consumer \
         group protocol, would stop after a rollback. A metadata.version of 23 or more rules out an undo for good.",
        "Move such consumers to group.protocol=classic, then run kedge features downgrade --release-version 3.9. If the \
         undo has begun, run kedge migrate undo --cancel first.";
    pub(crate) UNDO_NODES_UNFIT 616 Block, "nodes that cannot take part in an undo",
        "Every controller, and every running broker without process.roles, must connect to ZooKeeper again. The \
         ACLs must be stored in that same ZooKeeper.",
        "Start or upgrade these nodes, or remove the setting shown and restart them. For a broker that has just \
         stopped, wait until it is fenced.";
    pub(crate) UNDO_METADATA_REJECTED 617 Block, "metadata that cannot be written to ZooKeeper",
        "After the finalization, the quorum accepted names, sizes or passwords that ZooKeeper cannot store.",
        "Delete or shrink this metadata. For a password, set password.encoder.secret on every node and restart it.";
    pub(crate) UNDO_RESTART_NEEDED 618 Warn, "brokers that need a restart before a rollback",
        "These brokers run in KRaft mode. They keep working after the undo, but cannot follow a ZooKeeper controller.",
        "After the undo, restart them one at a time with the properties file that they had before KRaft mode and \
         the new zookeeper.connect, on Kedge or on Apache Kafka 3.7 to 3.9.";
    pub(crate) UNDO_ZOOKEEPER_EMPTY 619 Warn, "znodes that an undo does not restore in an empty ZooKeeper",
        "The metadata log has neither the offsets of ZooKeeper-based consumers nor the counter for generated broker \
         IDs, nor the znodes of other applications.",
        "Set broker.id on every broker that you add later. If the former ZooKeeper still exists, check that the \
         address has its chroot.";
    pub(crate) UNDO_OLD_VERSIONS_GONE 620 Warn, "Apache Kafka versions that cannot run on these brokers again",
        "Since the finalization, the brokers may have written data that Apache Kafka before 3.7 cannot read. The undo \
         deletes their kedge.apache.release config.",
        "If you return to Apache Kafka after the rollback, use version 3.7 to 3.9.";
    pub(crate) UNDO_ROLLBACK_LOSES 621 Warn, "metadata that a rollback after the undo would lose",
        "ZooKeeper has no place for this metadata. The quorum keeps it until the rollback.",
        "Remove the metadata, or pass --accept-loss to kedge migrate rollback.";
    pub DEPOSED_CONTROLLER_ELECTED 622 Warn, "the ZooKeeper controller needs a restart",
        "A migration took the controller role from this Apache Kafka process. If that interrupted a change, it now \
         logs \"state change requests batch is not empty\", cannot delete topics, and may not handle a broker failure.",
        "Restart this broker.";
    pub(crate) OTHER_CLUSTER 630 Block, "the active controller's ZooKeeper holds another cluster",
        "/cluster/id is not this cluster's ID, so the controller neither claims that ZooKeeper nor writes to it.",
        "Correct zookeeper.connect on this controller, including its chroot, and restart it.";
    pub(crate) NO_CLUSTER 631 Block, "the active controller's ZooKeeper holds no cluster",
        "/cluster/id does not exist. Either zookeeper.connect is wrong, or ZooKeeper has lost its data.",
        "Check zookeeper.connect on this controller, including its chroot. If the data is lost, restore it. In the \
         state dual, kedge migrate undo --zookeeper CONNECT can also write all metadata to an empty ZooKeeper.";
    pub ARM_REFUSED 701 Block, "a broker rejected the migration settings",
        "The broker belongs to another cluster, is configured for another quorum, received an invalid list of \
         voters, or could not save the settings.",
        "Check the reason shown, the cluster ID and the quorum's controller.quorum.voters. If the broker's \
         properties file lists other voters, correct the file and restart the broker.";
    pub NO_MOVE_HERE 702 Block, "migration is not enabled on the active controller",
        "zookeeper.metadata.migration.enable is not set on this controller, so it does not connect to ZooKeeper.",
        "Set zookeeper.metadata.migration.enable=true and zookeeper.connect on every controller, restart the \
         controllers, and run the command again. Remove the settings only after kedge migrate finalize.";
    pub WRONG_ROLE 703 Block, "the request was sent to a node with the wrong role",
        "Controllers run the migration and accept its commands. Brokers receive the migration settings and take \
         over as the ZooKeeper controller.",
        "Send the request to a node with the right role. Check that --bootstrap-controller names a controller and \
         --bootstrap-server a broker.";
    pub TAKE_OVER_FAILED 704 Block, "a broker could not become the ZooKeeper controller",
        "ZooKeeper rejected the broker's attempt, or the broker belongs to another cluster. The reason is shown \
         with the code.",
        "No action is needed. The active controller retries with this broker or another one.";
    pub NOT_AUTHORIZED 705 Block, "the principal is not authorized for this request",
        "A node with an authorizer requires a permission on the cluster resource: Alter for migration commands, \
         Describe for queries, and ClusterAction for requests from other nodes. Without an authorizer, a broker that \
         uses SASL accepts the voters' addresses only from its own user and from super.users.",
        "Grant the permission to the principal shown with kedge acls, or authenticate as one of super.users. Without an \
         authorizer, you can also authenticate as the brokers' own user.";
    pub ROLE_NOT_ADDED 706 Block, "brokers that cannot take the controller role",
        "kedge migrate prepare needs running Kedge brokers in ZooKeeper mode, a free port on each, and settings from \
         which a controller listener can be derived.",
        "Correct what is shown for each broker, and run the command again.";
    pub ROLE_NOT_REMOVED 707 Block, "brokers that cannot give up the controller role",
        "kedge migrate dismiss deletes the quorum's metadata log, so the cluster must be running on ZooKeeper, with no \
         migration in progress.",
        "If a migration was started, run kedge migrate rollback first. Otherwise correct what is shown for each \
         broker, and run the command again.";
    pub LOGIN_FAILED 710 Block, "the command could not log in",
        "The listener rejected the command's credentials or certificate, or it uses another security protocol or SASL \
         mechanism. This says nothing about the health of the node.",
        "Pass a client properties file for the brokers' listener with --command-config. If the controller listener \
         needs other settings, pass a second file with --controller-config.";
    pub BROKERS_NOT_REACHED 711 Block, "brokers that the command cannot reach",
        "kedge migrate start sends the migration settings to each broker itself. The migration would wait for a broker \
         that does not have them.",
        "Run the brokers' version of kedge on a host that can reach them, with a --command-config for one of their \
         listeners. If a broker is down, start it or exclude it with --without-broker ID.";
    pub HANDOVER_NOT_FINALIZED 801 Block, "the migration is not finalized",
        "An Apache Kafka 4 controller cannot use ZooKeeper, so it can neither dual-write nor roll back.",
        "Complete the migration with kedge migrate finalize.";
    pub(crate) HANDOVER_SILENT_VOTERS 802 Block, "controllers that do not answer",
        "A handover restarts every node, so the quorum must be complete before it begins.",
        "Start these controllers.";
    pub(crate) HANDOVER_SMALL_SEGMENTS 803 Block, "segment sizes below 1048576 bytes",
        "Apache Kafka 4 requires segments of at least 1 MiB. With a smaller size, its brokers may not start.",
        "Raise these configs to 1048576 or more, or delete them, with kedge configs.";
    pub(crate) HANDOVER_MISSING_TOPIC_IDS 804 Block, "replicas without their topic ID on disk",
        "Apache Kafka 4 renames a partition directory to -stray unless its partition.metadata file has the topic's \
         ID. The replica then starts empty.",
        "Restart these brokers on Kedge, which writes the file. Look in their logs if the problem remains.";
    pub(crate) HANDOVER_UNCHECKED_BROKERS 805 Block, "brokers that could not be checked",
        "Their partition directories may lack topic IDs (KM804), for example if they have been down since before \
         the migration.",
        "Check the reason shown. Start each broker on this version of Kedge. If one is gone permanently, reassign \
         its partitions and remove it with kedge cluster unregister.";
    pub(crate) HANDOVER_TIMESTAMP_DIFFERENCE 806 Block, "timestamp limits that Apache Kafka 4 ignores",
        "Apache Kafka 4 has removed message.timestamp.difference.max.ms. It would silently accept the records that \
         this limit rejects.",
        "Set message.timestamp.before.max.ms and message.timestamp.after.max.ms to the same value, and delete the \
         old config. For a broker, the names begin with log.";
    pub(crate) HANDOVER_REMOVED_CONFIGS 807 Warn, "configs that Apache Kafka 4 has removed",
        "Apache Kafka 4 ignores these configs, and its controller does not let you delete them.",
        "Delete them with kedge configs.";
    pub(crate) HANDOVER_DRAINING 808 Block, "brokers with cordoned log directories",
        "An Apache Kafka 4 controller cannot change or delete cordoned.log.dirs below metadata.version 30.",
        "Let each drain finish or cancel it, and then delete cordoned.log.dirs with kedge configs.";
    pub HANDOVER_FUTURE_TIMESTAMPS 809 Warn, "brokers that accept timestamps far in the future by default",
        "By default, Apache Kafka 4 rejects a record whose timestamp is more than one hour in the future.",
        "Set log.message.timestamp.after.max.ms. The file from kedge handover check --write sets it to keep the \
         current behaviour.";
    pub(crate) HANDOVER_OLD_CLIENTS 810 Warn, "clients that Apache Kafka 4 rejects",
        "These clients have used API versions that Apache Kafka 4 has removed. A broker reports every such client \
         that it has seen since it started.",
        "Upgrade them first. kedge migrate census shows their API versions, and when each was last seen.";
    pub HANDOVER_ZOOKEEPER_PROPERTIES 811 Warn, "brokers with ZooKeeper-mode properties",
        "Apache Kafka 4 does not start without process.roles and the other KRaft settings.",
        "On each broker, run kedge handover check --from FILE --write NEW_FILE, and start Apache Kafka with the new \
         file.";
    pub HANDOVER_MIXED_CLUSTER 812 Warn, "Apache Kafka 4 brokers under Kedge controllers",
        "A Kedge controller rejects the topic configs that are new in Kafka 4.",
        "No action is needed, unless you need those.";
    pub(crate) HANDOVER_GROUP_VERSION 813 Warn, "a feature that an Apache Kafka 3.9 controller does not support",
        "Apache Kafka exits when it reads a feature level that it does not support.",
        "Use Apache Kafka 4.0 or later. A metadata.version above 25 needs 4.1, above 27 4.2, above 29 4.3, and above 30 \
         4.4.";
    pub HANDOVER_COMBINED_NODES 814 Warn, "brokers that are also voters of a quorum with several voters",
        "Apache Kafka replaces the voter together with the broker, and does not start while Kedge's quorum still \
         needs that voter.",
        "Replace these nodes by the procedure for controllers, which begins with kedge handover release.";
    pub(crate) HANDOVER_READ_ONLY_RETENTION 815 Block, "retention settings that Apache Kafka ignores",
        "Kedge applies these dynamic broker configs if they make the retention longer. Apache Kafka ignores them, \
         and would delete the older records.",
        "Set log.retention.ms to the retention that you need, and then delete these configs, with kedge configs.";
    pub(crate) HANDOVER_OVERRIDES 816 Warn, "settings that are not in the broker's properties file",
        "These keys come from --override or from the environment, so the converted file lacks them. Without them, \
         Apache Kafka may delete records earlier, or accept clients that Kedge rejects.",
        "Add them to the properties file before you convert it.";
    pub(crate) HANDOVER_UNAPPLIED_CONFIGS 817 Warn, "dynamic broker configs that Kedge does not apply",
        "Apache Kafka may apply them, and they then take precedence over the properties file. That includes \
         security settings such as ssl.client.auth.",
        "Check each value with kedge configs --describe, and delete those that you do not want.";
    pub(crate) HANDOVER_SMALL_QUORUM 818 Block, "a quorum with fewer than three voters",
        "The quorum must keep a majority while one of its voters is replaced.",
        "Replace a single voter by stopping it and starting the other program on its directory. A quorum of two \
         voters cannot be handed over.";
    pub(crate) HANDOVER_NOT_RELEASED 819 Block, "a voter that cannot be released",
        "Only a follower that has caught up can be released, and the remaining Kedge voters must be a majority.",
        "If the voter is stopped, start Kedge on it and release it before you start Apache Kafka there. If it is the \
         leader, choose another voter. If it is behind, wait. If Apache Kafka already runs on one voter, continue \
         with kedge handover start.";
    pub(crate) HANDOVER_NO_KEDGE_LEADER 820 Block, "no Kedge voter leads the quorum",
        "Kedge's voters lack a majority, an election is in progress, or they are passive and no Apache Kafka voter \
         has been elected.",
        "Run kedge handover status. Start the voters that are down, or use kedge handover take.";
    pub HANDOVER_NO_SUCCESSOR 821 Block, "no Apache Kafka 4 voter is ready to become the leader",
        "The log is sealed only when an Apache Kafka 4 voter has registered and has fetched all of it. Kedge \
         remains the leader.",
        "Release a voter with kedge handover release, start Apache Kafka 4 on it, and wait until it has started.";
    pub(crate) HANDOVER_OLD_VOTERS 822 Block, "voters that run Apache Kafka 3",
        "They have no pre-vote, so they keep disrupting a quorum that Kedge leads.",
        "Run Apache Kafka 4.0 or later on these voters, or stop them.";
    pub(crate) HANDOVER_NO_MAJORITY 823 Block, "too few Kedge voters to take the quorum over",
        "Only a majority of the voters is certain to have every committed metadata change.",
        "Replace Apache Kafka with Kedge on a majority of the voters, and wait until they have caught up. With two voters, \
         add a third first.";
    pub HANDOVER_REFUSED 824 Block, "a voter refused the command",
        "The quorum changed while the command ran. The reason is shown with the code.",
        "Run kedge handover status, and then run the command again.";
    pub DYNAMIC_QUORUM 825 Block, "a dynamic quorum",
        "A migration and an undo need static voters (kraft.version 0). A dynamic quorum cannot become static again.",
        "The cluster cannot return to ZooKeeper. If an undo has begun, run kedge migrate undo --cancel.";
    pub OFFLINE_RUNNING 901 Block, "brokers that are still running",
        "The offline conversion needs a stopped cluster. A broker that was killed stays registered until its \
         ZooKeeper session expires.",
        "Stop every broker, keep it from restarting, and run the command again.";
    pub OFFLINE_OTHER_QUORUM 902 Block, "a KRaft quorum is in control of this cluster",
        "A live migration has claimed /controller, so the metadata in ZooKeeper may be out of date.",
        "Finalize that migration, which makes the conversion unnecessary, or roll it back.";
    pub OFFLINE_REASSIGNMENTS 903 Block, "reassignments in progress",
        "Replicas are moving between brokers or between log directories, and the conversion does not continue that.",
        "Let the reassignments complete, or cancel them, before you stop the brokers. If /admin/reassign_partitions \
         is left over from a failed tool, delete it.";
    pub OFFLINE_CHANGED_CONFIGS 904 Warn, "configs that the conversion replaces or leaves out",
        "Apache Kafka 4 has removed these configs. A timestamp difference becomes the limits \
         message.timestamp.before.max.ms and message.timestamp.after.max.ms. The others are left out.",
        "No action is needed, but a topic with an old message.format.version may have clients that Apache Kafka 4 \
         rejects.";
    pub OFFLINE_DYNAMIC_LISTENERS 905 Block, "listeners that are set as dynamic broker configs",
        "In KRaft mode, a node's listeners must be in its properties file, together with the controller listener.",
        "Copy the values to the properties file, and delete the dynamic configs with kafka-configs.";
    pub OFFLINE_NO_LEADER 906 Warn, "partitions that will have no leader",
        "Their ISR is empty, or contains only brokers that --without-broker excludes. The other replicas may lack \
         records.",
        "Include the broker if you can. Otherwise run an unclean leader election after the start, and accept the \
         loss. Until then, start no new broker with its ID: it would lead them with empty logs.";
    pub OFFLINE_UNCLEAN_ELECTION 907 Warn, "unclean leader election is enabled",
        "The first broker to start becomes the leader of such a partition, even if it stopped before the others and \
         lacks the last records.",
        "Stop the producers before you stop the first broker, or set unclean.leader.election.enable=false.";
    pub OFFLINE_LOG_DIRS 908 Block, "log directories that cannot be converted",
        "Every log directory must be present, and must belong to this broker and this cluster. Files that root \
         creates would be unusable for a broker that runs as another user.",
        "Check the reason shown. Run the command on the node's host, as the user that runs Kafka, with all disks \
         mounted.";
    pub OFFLINE_UNKNOWN_REPLICAS 909 Block, "directories that are not replicas of this broker",
        "ZooKeeper does not assign these partitions to this broker, or a partition is in two log directories. They \
         are usually left over from a deletion or a reassignment.",
        "Check that you do not need their records, and move them out of the log directories.";
    pub OFFLINE_OTHER_TOPIC_ID 910 Block, "replicas with a different topic ID on disk",
        "Their partition.metadata file does not have the topic's ID, so a broker in KRaft mode would set them aside \
         and start with empty replicas.",
        "If the records belong to the current topic, delete the partition.metadata file. If they belong to an \
         earlier topic of the same name, move the directory out of the log directories.";
    pub OFFLINE_MISSING_REPLICAS 911 Block, "in-sync replicas that are missing on disk",
        "This broker would become their leader with an empty log, and the other replicas would delete their \
         records.",
        "Check log.dirs and the mounts. If the records are lost on this broker, cancel and export again with \
         --without-broker ID, or pass --accept-loss.";
    pub OFFLINE_STALE_BUNDLE 912 Block, "the bundle is not the current export of this cluster",
        "The bundle belongs to another cluster, or the conversion was cancelled or exported again. The cluster may \
         have changed since.",
        "Use the bundle of the latest export, or run kedge migrate offline export again.";
    pub OFFLINE_NOT_EQUAL 913 Block, "the metadata in ZooKeeper differs from the converted metadata",
        "A tool or a broker has written to ZooKeeper during or after the export.",
        "Stop that program. Cancel the conversion on every adopted node, and export again. If other nodes already \
         run in KRaft mode, pass --accept-loss to adopt, and repeat the change there.";
    pub OFFLINE_ADOPTED_NODES 914 Block, "nodes that have adopted the current export",
        "All nodes must start from the same export, and an adopted node cannot start on ZooKeeper.",
        "Run kedge migrate offline cancel on each of these nodes. If one is permanently lost, pass --without-node \
         ID to cancel.";
    pub OFFLINE_STARTED 915 Block, "the node has run in KRaft mode",
        "It has metadata, and possibly records, that ZooKeeper and its former version of Kafka do not know.",
        "Stay in KRaft mode, or restore the log directories of all nodes from a backup. If a __cluster_metadata-0 \
         directory is left over from a migration that was rolled back, move it out of the log directory.";
    pub OFFLINE_SETTINGS 916 Block, "settings with which the converted node would not work",
        "The node's role, the voters or the settings of the controller listener do not fit together.",
        "Check the reason shown, and correct the options or a copy of the properties file.";
    pub OFFLINE_UNCHECKED_SETTINGS 917 Warn, "settings that could not be checked",
        "They depend on Java classes or on credentials. A mistake shows only when the node starts, and there is no \
         way back once the quorum has a leader.",
        "Check the settings shown, for example on a test cluster.";
    pub OFFLINE_FILE_EXISTS 918 Block, "the output file exists and has other content",
        "The conversion never replaces a file that it has not written.",
        "Choose another name, or move the file away.";
    pub OFFLINE_INVALID_METADATA 919 Block, "metadata that is invalid in KRaft mode",
        "Old versions of Kafka accepted these values. A broker in KRaft mode could fail to load the topic.",
        "Correct or delete the values with kafka-configs.";
    pub OFFLINE_OTHER_CLUSTER 920 Block, "the cluster ID differs from --cluster",
        "zookeeper.connect in the properties file leads to another cluster than the one that you named.",
        "Check the properties file. kedge migrate offline plan shows the cluster ID.";
    pub OFFLINE_DYNAMIC_SECURITY 921 Block, "dynamic TLS or SASL settings that differ from the properties file",
        "In KRaft mode, a broker opens its listeners with the settings in its file. It could fail to start, or admit \
         clients that it rejects today.",
        "Put the current values of these keys into the properties file, or into the copy that you pass to --from.";
    pub OFFLINE_UNCLEAN_SHUTDOWN 922 Block, "the broker did not stop cleanly, and would lead other replicas",
        "If its host crashed or lost power, its logs may lack acknowledged records, and the other replicas would \
         delete them too.",
        "If only the process was killed, pass --accept-loss. Otherwise cancel, start the other brokers on ZooKeeper \
         before this one, and stop all of them cleanly.";
    pub FILE_PLUGIN_CLASSES 930 Warn, "Java classes that Apache Kafka does not ship",
        "The converted node loads these classes, and does not start if one is missing.",
        "Put a version of each plugin that supports Apache Kafka 4 on the node's class path, or remove the setting.";
    pub FILE_OAUTH_REQUIREMENTS 931 Warn, "OAUTHBEARER settings that Apache Kafka 4 requires",
        "Apache Kafka 4 does not start unless a system property allows the identity provider's URLs. It also expects \
         the issuer and the audience of tokens to be verified.",
        "Do what is shown before you start Apache Kafka 4.";
    pub FILE_LOST_SETTINGS 932 Warn, "settings that lose their effect in Apache Kafka 4",
        "Apache Kafka 4 does not have these settings, or gives them another meaning.",
        "Check that the cluster can do without them.";
    pub FILE_REJECTED_VALUES 933 Block, "values that Apache Kafka 4 rejects",
        "Apache Kafka 4 does not start with these values, and the conversion cannot tell what was meant.",
        "Correct or remove them in a copy of the properties file, and pass that copy to --from.";
    pub OFFLINE_DISK_SPACE 934 Block, "too little free disk space",
        "The conversion writes the metadata snapshot, and a small file into each partition directory that has no \
         topic ID.",
        "Free some space on this file system, and run the command again.";
    pub FILE_NODE_ID_UNCONFIRMED 935 Warn, "a node ID that the log directories do not confirm",
        "The file may be another node's. It is also possible that the node gets its ID from --override, or has lost \
         its disks.",
        "Check the node ID in the new file before you start the node.";
    pub ZOOKEEPER_TOO_OLD 940 Block, "ZooKeeper servers that are too old for Apache Kafka 3.9",
        "The plan upgrades the brokers to Apache Kafka 3.9, which needs ZooKeeper 3.5 or later.",
        "Upgrade ZooKeeper to 3.8.3 or later, or take another route.";
    pub ZOOKEEPER_UNTESTED 941 Warn, "ZooKeeper servers that may be older than Apache Kafka 3.9 asks for",
        "Apache Kafka's upgrade notes ask for ZooKeeper 3.8.3 or later. Its ZooKeeper client also supports 3.5 to \
         3.8.2. A server's version is unknown if it is down, needs TLS, or has the command srvr turned off.",
        "Check the version of these servers. Before you upgrade the brokers, upgrade ZooKeeper to 3.8.3 or later if \
         you can.";
    pub UPGRADE_TOPIC_CONFIGS 942 Block, "topic configs with which Apache Kafka 3.9 does not start",
        "Older versions accept flush.messages=0, a segment.index.bytes below 4, and remote.storage.enable=true on a \
         cluster without tiered storage. A broker of 3.9 reads the configs of all topics at its start.",
        "Change or delete these configs with kafka-configs.";
}

/// The preflight checks that also apply to an offline conversion.
pub const OFFLINE_PREFLIGHT: [Code; 9] = [
    BAD_ZNODES,
    STALE_MIGRATION,
    NO_CONTROLLER_EPOCH,
    CARRY_DELETIONS,
    ZOOKEEPER_OFFSETS,
    PASSWORDS_UNREADABLE,
    REPEATED_REPLICAS,
    CONFLUENT_TIERED_STORAGE,
    IGNORED_TOPIC_CONFIGS,
];
/// Those that apply to it only before the brokers are stopped.
pub const OFFLINE_PREFLIGHT_WHILE_RUNNING: [Code; 2] = [DEAD_BROKER, UNDER_REPLICATED];

/// The row of a code.
pub fn row(code: Code) -> &'static Row {
    TABLE.iter().find(|row| row.code == code).expect("every code is in the table")
}

/// The row behind text such as `KM102`.
pub fn find(text: &str) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.code.to_string().eq_ignore_ascii_case(text))
}

#[cfg(test)]
mod tests;
