#!/usr/bin/env python3
"""Converts Apache Kafka's message definitions into Kedge's schema files under broker/protocol/schemas/.

Run by hand when the Kafka release we follow changes; the output is committed and is what `cargo xtask codegen` reads.
Only facts are taken over (names, types, versions, tags, defaults, nullability); no text of Apache's is.

    python3 scripts/xtask/convert_schemas.py            # fetches the jars with Maven when they are not in the cache

Jars come from KEDGE_CACHE (default ~/.cache/kedge), the Maven repository that the real-parts tests use too.
"""

import json
import math
import os
import pathlib
import re
import subprocess
import tempfile
import zipfile

KAFKA = "3.9.2"
NEWER_KAFKA = "4.4.0"
ROOT = pathlib.Path(__file__).resolve().parents[2]
SCHEMAS = ROOT / "broker" / "protocol" / "schemas"
M2 = pathlib.Path(os.environ.get("KEDGE_CACHE", pathlib.Path.home() / ".cache" / "kedge")) / "m2"
JARS = ["kafka-clients", "kafka-metadata", "kafka-group-coordinator", "kafka-transaction-coordinator"]
NEWER_JARS = [*JARS, "kafka-share-coordinator"]

# These APIs also get the versions of NEWER_KAFKA. Kedge's own clients send the newest version that the codec has.
NEWER_APIS = ["Fetch", "ListOffsets", "Metadata", "OffsetCommit", "OffsetFetch", "DescribeGroups", "ApiVersions", "DescribeLogDirs",
              "DeleteGroups", "AlterPartitionReassignments", "Vote", "UpdateFeatures", "DescribeCluster", "ListTransactions",
              "ConsumerGroupHeartbeat", "ConsumerGroupDescribe", "Produce", "EndTxn", "WriteTxnMarkers", "TxnOffsetCommit",
              "BrokerHeartbeat", "AddRaftVoter"]
# These records also get the fields of NEWER_KAFKA.
NEWER_RECORDS = ["RegisterBrokerRecord", "BrokerRegistrationChangeRecord", "TransactionLogValue",
                 "ConsumerGroupCurrentMemberAssignmentValue"]
# Only NEWER_KAFKA has these.
NEW_MESSAGES = ["UnregisterControllerRequest", "UnregisterControllerResponse", "ClearElrRecord", "UnregisterControllerRecord"]
# Share groups are taken from NEWER_KAFKA alone. No stable release has served the versions that KAFKA defines.
SHARE_APIS = ["ShareGroupHeartbeat", "ShareGroupDescribe", "ShareFetch", "ShareAcknowledge", "InitializeShareGroupState",
              "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState", "ReadShareGroupStateSummary",
              "DescribeShareGroupOffsets", "AlterShareGroupOffsets", "DeleteShareGroupOffsets"]
STREAMS_APIS = ["StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate"]
NEW_MESSAGES += [api + kind for api in SHARE_APIS + STREAMS_APIS for kind in ["Request", "Response"]]
SHARE_RECORDS = [
    f"Share{kind}{part}"
    for kind in ["GroupMemberMetadata", "GroupMetadata", "GroupTargetAssignmentMetadata", "GroupTargetAssignmentMember",
                 "GroupCurrentMemberAssignment", "GroupStatePartitionMetadata", "Snapshot", "Update"]
    for part in ["Key", "Value"]]
STREAMS_RECORDS = [
    f"StreamsGroup{kind}{part}"
    for kind in ["Metadata", "MemberMetadata", "TargetAssignmentMetadata", "TargetAssignmentMember", "CurrentMemberAssignment", "Topology"]
    for part in ["Key", "Value"]]
NEW_RECORDS = SHARE_RECORDS + STREAMS_RECORDS
# Only a quorum reads this tagged field of Fetch 18. It would make every partition of a fetch larger in memory.
OMITTED_TAGS = {"HighWatermark"}
# Tagged fields that NEWER_KAFKA has added to an existing version.
LATER_TAGS = {"PreviousProducerId", "NextProducerId", "ClientTransactionVersion", "AssignmentEpochs"}

CONTROL_RECORDS = ["LeaderChangeMessage", "SnapshotHeaderRecord", "SnapshotFooterRecord", "KRaftVersionRecord", "VotersRecord"]
GROUP_RECORDS = ["OffsetCommitKey", "OffsetCommitValue", "GroupMetadataKey", "GroupMetadataValue"]
GROUP_RECORDS += [
    f"ConsumerGroup{kind}{part}"
    for kind in ["Metadata", "PartitionMetadata", "MemberMetadata", "TargetAssignmentMetadata", "TargetAssignmentMember",
                 "CurrentMemberAssignment"]
    for part in ["Key", "Value"]]
TRANSACTION_RECORDS = ["TransactionLogKey", "TransactionLogValue"]
CONSUMER_PROTOCOL = ["ConsumerProtocolSubscription", "ConsumerProtocolAssignment"]
HEADERS = ["RequestHeader", "ResponseHeader"]
PRINCIPAL = ["DefaultPrincipalData"]

# Our own word, no fact of Kafka's: arrays that are read when they are looped over, because clusters send many of their
# elements and one takes more than four times its bytes in memory (broker/protocol/tests/it/array_memory.rs).
LAZY = {
    "FetchRequest": {"ForgottenTopicsData"},
    "FetchResponse": {"Responses"},
    "MetadataRequest": {"Topics"},
    "LeaderAndIsrRequest": {"UngroupedPartitionStates", "TopicStates", "PartitionStates"},
    "LeaderAndIsrResponse": {"PartitionErrors"},
    "StopReplicaRequest": {"UngroupedPartitions", "Topics", "TopicStates"},
    "UpdateMetadataRequest": {"UngroupedPartitionStates", "TopicStates", "PartitionStates"},
    "OffsetCommitRequest": {"Topics"},
    "OffsetFetchRequest": {"Topics", "Groups"},
    "DescribeConfigsRequest": {"Resources"},
    "AlterPartitionRequest": {"Topics"},
}

# Kafka 3.9 has no definition of a transaction marker.
EXTRA_CONTROL = [{
    "name": "EndTxnMarker", "type": "data", "validVersions": "0", "flexibleVersions": "none",
    "fields": [{"name": "Version", "type": "int16", "versions": "0+"},
               {"name": "CoordinatorEpoch", "type": "int32", "versions": "0+"}],
}]


def jar_path(artifact, release):
    return M2 / "org/apache/kafka" / artifact / release / f"{artifact}-{release}.jar"


def fetch_jars(release, jars):
    if all(jar_path(a, release).exists() for a in jars):
        return
    dependencies = "".join(
        f"<dependency><groupId>org.apache.kafka</groupId><artifactId>{a}</artifactId><version>{release}</version></dependency>"
        for a in jars)
    with tempfile.TemporaryDirectory() as folder:
        pom = pathlib.Path(folder) / "pom.xml"
        pom.write_text("<project><modelVersion>4.0.0</modelVersion><groupId>parts</groupId><artifactId>schemas</artifactId>"
                       f"<version>1</version><packaging>pom</packaging><dependencies>{dependencies}</dependencies></project>")
        subprocess.run(["mvn", "-B", "-q", "-f", str(pom), f"-Dmaven.repo.local={M2}",
                        "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath",
                        f"-Dmdep.outputFile={folder}/cp.txt"], check=True)


def load_definitions(release, jars):
    fetch_jars(release, jars)
    definitions = {}
    for artifact in jars:
        with zipfile.ZipFile(jar_path(artifact, release)) as jar:
            for entry in jar.namelist():
                if re.match(r"common/(message|metadata)/\w+\.json$", entry):
                    text = re.sub(r"(^|\s)//.*$", "", jar.read(entry).decode(), flags=re.M)
                    definition = json.loads(text)
                    definitions[definition["name"]] = definition
    return definitions


def bounds(versions: str) -> tuple[int, float]:
    numbers = [int(number) for number in re.findall(r"\d+", versions)]
    return numbers[0], math.inf if versions.endswith("+") else numbers[-1]


def add_newer_fields(fields: list[dict], newer_fields: list[dict], last_version: float) -> None:
    """Applies what happens after `last_version`: fields begin and end. Kafka 4 lacks old fields, and has renamed some."""
    position = 0
    for newer in newer_fields:
        names = [field["name"] for field in fields]
        first, last = bounds(newer.setdefault("versions", newer.get("taggedVersions")))
        if newer["name"] in names:
            position = names.index(newer["name"]) + 1
            field = fields[position - 1]
            if last_version <= last < bounds(field["versions"])[1]:
                field.update(versions=f"{bounds(field['versions'])[0]}-{last}", ignorable=newer.get("ignorable"))
            add_newer_fields(field.get("fields", []), newer.get("fields", []), last_version)
        elif (first > last_version or newer["name"] in LATER_TAGS) and newer["name"] not in OMITTED_TAGS:
            fields.insert(position, newer)
            position += 1


def add_newer_versions(definition: dict, newer: dict) -> None:
    first, last = bounds(definition["validVersions"])
    add_newer_fields(definition["fields"], newer["fields"], last)
    newer_structs = {struct["name"]: struct["fields"] for struct in newer.get("commonStructs", [])}
    for struct in definition.get("commonStructs", []):
        add_newer_fields(struct["fields"], newer_structs.get(struct["name"], []), last)
    newer_last = bounds(newer["validVersions"])[1]
    if newer_last > last:
        definition["validVersions"] = f"{first}-{newer_last}"


def drop_unused_fields(fields: list[dict], first_version: int) -> None:
    """Removes the fields that no valid version has."""
    for field in fields:
        field.setdefault("versions", field.get("taggedVersions"))
        drop_unused_fields(field.get("fields", []), first_version)
    fields[:] = [field for field in fields if bounds(field["versions"])[1] >= first_version]


def as_data(record: dict) -> dict:
    """Kafka 4 gives a coordinator's record a type, which Kafka 3.9 calls the version of its key."""
    data = {key: value for key, value in record.items() if key != "apiKey"} | {"type": "data"}
    if record["type"] == "coordinator-key":
        version = str(record["apiKey"])
        data |= {"validVersions": version, "fields": [field | {"versions": version} for field in record["fields"]]}
    return data


def field_lines(field, indent, lazy):
    parts = [field["name"], field["type"], field["versions"]]
    if "nullableVersions" in field:
        parts.append(f"null={field['nullableVersions']}")
    if "tag" in field:
        assert field["taggedVersions"] == field["versions"], field
        parts.append(f"tag={field['tag']}")
    if "default" in field and field["default"] is not None and str(field["default"]) != "":
        parts.append(f"default={str(field['default']).lower()}")
    if field.get("flexibleVersions") == "none":
        parts.append("never-flexible")
    if field.get("ignorable"):
        parts.append("ignorable")
    if field["name"] in lazy:
        parts.append("lazy")
    lines = ["  " * indent + " ".join(parts)]
    for nested in field.get("fields", []):
        lines += field_lines(nested, indent + 1, lazy)
    return lines


def message_lines(definition):
    head = [definition["type"], definition["name"]]
    if "apiKey" in definition:
        head.append(f"key={definition['apiKey']}")
    head.append(f"versions={definition['validVersions']}")
    head.append(f"flexible={definition['flexibleVersions']}")
    if definition["type"] == "request":
        head.append("listeners=" + ",".join(definition["listeners"]))
    lines = [" ".join(head)]
    lazy = LAZY.get(definition["name"], set())
    for field in definition["fields"]:
        lines += field_lines(field, 1, lazy)
    for common in definition.get("commonStructs", []):
        lines.append(f"  struct {common['name']}")
        for field in common["fields"]:
            lines += field_lines(field, 2, lazy)
    return lines


def snake(name):
    name = name.replace("KRaft", "Kraft")
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower()


def write(name, definitions):
    text = "\n\n".join("\n".join(message_lines(d)) for d in definitions) + "\n"
    if name.startswith("api_74_"):
        # Version 1 is of Kafka 4.1, which calls this API ListConfigResources.
        text = text.replace("versions=0 ", "versions=0-1 ")
        text = text.replace("listeners=broker\n", "listeners=broker\n  ResourceTypes []int8 1+\n")
        text += "    ResourceType int8 1+ default=16 ignorable\n"
    if name == "group_records.schema":
        # Kafka 4.1 added this field.
        last = "  expireTimestamp int64 1 default=-1 ignorable\n"
        text = text.replace(last, last + "  topicId uuid 4+ tag=0 ignorable\n")
    newer = NEWER_APIS + NEWER_RECORDS + NEW_MESSAGES + NEW_RECORDS
    has_newer = any(d["name"] in newer or d["name"].removesuffix("Request") in newer for d in definitions)
    releases = f"{KAFKA} and {NEWER_KAFKA}" if has_newer else KAFKA
    (SCHEMAS / name).write_text(f"# Facts of Apache Kafka {releases}, by scripts/xtask/convert_schemas.py.\n\n{text}")


def main():
    definitions, newer = load_definitions(KAFKA, JARS), load_definitions(NEWER_KAFKA, NEWER_JARS)
    for name in [api + kind for api in NEWER_APIS for kind in ["Request", "Response"]] + NEWER_RECORDS:
        add_newer_versions(definitions[name], newer[name])
    definitions |= {name: newer[name] for name in NEW_MESSAGES} | {name: as_data(newer[name]) for name in NEW_RECORDS}
    for name in NEW_MESSAGES + NEW_RECORDS:
        drop_unused_fields(definitions[name]["fields"], bounds(definitions[name]["validVersions"])[0])
    SCHEMAS.mkdir(parents=True, exist_ok=True)
    for old in SCHEMAS.glob("*.schema"):
        old.unlink()
    requests = {d["apiKey"]: d for d in definitions.values() if d["type"] == "request"}
    responses = {d["apiKey"]: d for d in definitions.values() if d["type"] == "response"}
    for key in sorted(requests):
        api = requests[key]["name"].removesuffix("Request")
        write(f"api_{key:02}_{snake(api)}.schema", [requests[key], responses[key]])
    metadata = [d for d in definitions.values() if d["type"] == "metadata"]
    write("metadata_records.schema", sorted((d for d in metadata if "apiKey" in d), key=lambda d: d["apiKey"]))
    write("control_records.schema", [definitions[n] for n in CONTROL_RECORDS] + EXTRA_CONTROL)
    write("group_records.schema", [definitions[n] for n in GROUP_RECORDS])
    write("share_records.schema", [definitions[n] for n in SHARE_RECORDS])
    write("streams_records.schema", [definitions[n] for n in STREAMS_RECORDS])
    write("transaction_records.schema", [definitions[n] for n in TRANSACTION_RECORDS])
    write("consumer_protocol.schema", [definitions[n] for n in CONSUMER_PROTOCOL])
    write("headers.schema", [definitions[n] for n in HEADERS])
    write("principal.schema", [definitions[n] for n in PRINCIPAL])


if __name__ == "__main__":
    main()
