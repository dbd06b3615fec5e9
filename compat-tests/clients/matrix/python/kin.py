"""What kafka-python and aiokafka, which descends from it, spell alike."""

from typing import Any, Callable, Dict, List

from orders import Order


def producer_settings(acks: str, codec: str) -> Dict[str, Any]:
    return {"acks": acks if acks == "all" else int(acks), "compression_type": None if codec == "none" else codec}


def member_settings(group: str) -> Dict[str, Any]:
    return {"group_id": group, "auto_offset_reset": "earliest", "auto_commit_interval_ms": 200, "heartbeat_interval_ms": 300}


def topic_verbs(admin: Any, call: Callable[..., Any], describes: bool = True) -> List[Callable[..., Any]]:
    """`admin` is the library's module of that name; `call` makes one call of its admin client."""

    def create(_: Order, topic: str) -> None:
        call("create_topics", [admin.NewTopic(topic, 2, 1)])

    def delete(_: Order, topic: str) -> None:
        call("delete_topics", [topic])

    def widen(_: Order, topic: str) -> None:
        call("create_partitions", {topic: admin.NewPartitions(3)})

    def describe(_: Order, topic: str) -> int:
        return len(call("describe_topics", [topic])[0]["partitions"])

    return [create, delete, widen, describe] if describes else [create, delete, widen]
