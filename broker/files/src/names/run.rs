//! The files of a migration's plan, and those that `kedge migrate run` stores on the hosts.

use super::PrivateName;

names! { IN_PLAN:
    PLAN_FILE = "plan.json" in "{}", "The [plan](planning.md#write-the-plan), as `kedge migrate run` reads it.";
    INVENTORY_FILE = "inventory.properties" in "{}", "The [inventory](run.md#check-the-inventory) of the hosts.";
    RUNBOOK_FILE = "runbook.md" in "{}", "The plan's steps, for an operator who takes them by hand.";
    CONTROLLER_FILE_PREFIX = "controller-" in "{}ID.properties",
        "The properties file of a separate controller. The runbook converts it to `controller-ID-kraft.properties`.";
    ADDITIONS_FILE_SUFFIX = "-additions.properties" in "broker-ID{}", "The settings to add to a broker's properties file.";
    UPGRADE_FILE_SUFFIX = "-upgrade.properties" in "broker-ID{}", "The same for its [upgrade to Apache Kafka 3.9](apache-brokers.md#older-brokers).";
    CLIENT_FILE = "controller-client.properties" in "{}", "The file for `--controller-config`.";
    SECRET_FILE = "controller-secret.properties" in "{}", "The credentials that the plan has generated for the controller listener. A run copies the file to `files/` on the hosts.";
    RUN_LOG_FILE = "run.log" in "{}", "The output of every run.";
    RUN_REPORT = "run-report" in "{}.html`, `{}.json",
        "The [report of all runs](run.md#progress-and-reports). With `--sign`, each report has a `.sig` file.";
    ROLLING_REPORT_PREFIX = "rolling-" in "{}N-OPERATION.html`, `{}N-OPERATION.json", "The same for a [rolling operation](rolling.md).";
    QUORUM_REPORT = "report" in "{}.html`, `{}.json", "The [quorum's report](monitoring.md#the-report), up to the finalization.";
    FINALIZE_BACKUP_PREFIX = "before-finalize-" in "{}TIME.backup", "A backup of the metadata. It contains credentials.";
    RAISE_BACKUP_PREFIX = "before-raise-features-" in "{}TIME.backup", "The same, from the step `raise-features`.";
    FACTS_FILE = "facts.json" in "{}", "In the runbook of the route `apache`: the output of `kedge migrate apache facts`.";
    LEFTOVERS_FILE = "leftovers.txt" in "{}", "The files that you can remove [after the clean-up](run.md#the-clean-up).";
}

names! { ON_HOST:
    MIGRATION_SCRIPT = "start-migration.sh" in "{}",
        "The command that the service starts during the migration, with the environment of the original process.";
    UPGRADE_SCRIPT = "start-upgrade.sh" in "{}", "The same after an upgrade to Apache Kafka 3.9, with the old protocol version.";
    PROTOCOL_SCRIPT = "start-protocol.sh" in "{}", "The same with the protocol version 3.9.";
    KEDGE_SCRIPT = "start-kedge.sh" in "{}", "The same for Kedge in KRaft mode.";
    APACHE_3_SCRIPT = "start-apache-3.sh" in "{}", "The same for Apache Kafka 3.9 in KRaft mode.";
    APACHE_4_SCRIPT = "start-apache-4.sh" in "{}", "The same for Apache Kafka 4.";
    STOPPED_SCRIPT = "start-nothing.sh" in "{}", "The same for a node that has to stay stopped.";
    SELF_CONTAINED_SCRIPT = "start.sh" in "{}", "The node's last script, from the clean-up or from a [rolling operation](rolling.md).";
    ORIGINAL_SCRIPT = "start-original.sh" in "{}", "For a broker without a unit: its original command.";
    PROCESS_FILE = "process.json" in "{}", "For a broker without a unit: its process.";
    STATE_FILE = "state.json" in "{}",
        "What the node is meant to run, and whether its restart is complete. The broker with the lowest ID also keeps the journal of \
         the whole run.";
    ROLLING_FILE = "rolling.json" in "{}", "The same for the latest rolling operation, with its steps and what the node had before it.";
    PREVIOUS_BINARY = "kedge-previous" in "{}", "A copy of the binary that the node ran before its latest upgrade.";
    LOCK_FILE = "lock" in "{}", "The lock of a run. `state.json` and `rolling.json` are written only under it.";
    LOG_LEVELS_FILE = "log-levels.properties" in "{}", "The former log levels, for Apache Kafka 4.";
    ORIGINAL_DIR = "original" in "{}/", "In Docker and on Kubernetes: the broker's settings, and copies of the files that they name.";
    CONTAINER_FILE = "container.json" in "{}", "In Docker: the description of the original container.";
    ROLLING_CONTAINER_FILE = "rolling-container.json" in "{}", "In Docker: the description of a container that a rolling operation has stopped.";
    COMPOSE_FILE = "compose.override.yaml" in "{}", "In Docker: [the override for Compose](run-docker.md#compose).";
    LAUNCH_FILE = "launch.json" in "{}", "On Kubernetes: the user and the environment of the original process.";
    SWITCHES_DIR = "switches" in "{}/",
        "On Kubernetes: the scripts with which a pod applies the latest rolling operation before it starts, or takes it back.";
    LAST_SWITCH_FILE = "last-switch" in "switches/{}", "The name of the script that has run last.";
    FILES_DIR = "files" in "{}/", "The directory in which the service's user may write.";
    UPGRADE_FILE = "upgrade.properties" in "files/{}",
        "A copy of the original properties file, with the overrides and the settings for the upgrade to Apache Kafka 3.9.";
    PROTOCOL_FILE = "protocol.properties" in "files/{}", "A copy of that file, with the protocol version 3.9.";
    MIGRATION_FILE = "migration.properties" in "files/{}",
        "A copy of the original properties file and the overrides, or of `protocol.properties`, with the plan's settings.";
    KRAFT_FILE = "kraft.properties" in "files/{}", "Its conversion for KRaft mode.";
    KRAFT_3_FILE = "kraft-3.properties" in "files/{}",
        "On the route `apache`: that conversion for Apache Kafka 3.9. `kraft.properties` is then made from this file.";
    SELF_CONTAINED_FILE = "server.properties" in "files/{}", "The node's last properties file, from the clean-up.";
    APACHE_4_FILE = "apache-4.properties" in "files/{}", "The node's properties file after `kedge rolling move --to apache-4`.";
    LOGS_DIR = "logs" in "files/{}/", "Apache Kafka 4's logs, if they have no other place.";
    OUTPUT_FILE = "output.log" in "files/{}", "The output of a plain process, if it has no other place.";
    BUNDLE_FILE = "cluster.bundle" in "files/{}", "On the route `offline`: the converted metadata. It contains credentials.";
    PROOF_FILE = "proof.json" in "files/{}", "On the route `apache`, on the first controller: the last comparison before the finalization.";
    SET_ASIDE_DIR_PREFIX = "kedge-set-aside-" in "{}TIME/",
        "On that route, in a controller's log directory: the log of an earlier attempt. It contains credentials, and is never used again.";
    UPGRADE_BACKUP_PREFIX = "before-upgrade-" in "files/{}TIME.backup",
        "On the first voter: a backup of the metadata. It contains credentials.";
}

names! { IN_SYSTEMD:
    DROP_IN = "zz-kedge.conf" in "/etc/systemd/system/UNIT.d/{}",
        "The drop-in that makes a broker's unit start the script. Its name makes it apply after `override.conf`.";
    REPLACED_UNIT_SUFFIX = ".before-kedge" in "/etc/systemd/system/NAME{}", "A unit file or drop-in that the clean-up has replaced.";
    STOP_DROP_IN = "zz-kedge-stop.conf" in "/run/systemd/system/UNIT.d/{}",
        "During a restart: the drop-in with which the node is stopped.";
}

/// The heading of each table on the page, the text before it, and its rows.
pub(super) const SECTIONS: [(&str, &str, &[PrivateName]); 3] = [
    ("In a plan's directory", "", IN_PLAN),
    (
        "On a host of `kedge migrate run`",
        "Each node has the directory `DIRECTORY/node-ID-CLUSTER/`, where `DIRECTORY` is the `directory` of the \
         [inventory](run.md#check-the-inventory). Its scripts and properties files can contain the node's passwords.\n\n",
        ON_HOST,
    ),
    ("In systemd's directories", "", IN_SYSTEMD),
];
