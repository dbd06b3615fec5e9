#!/bin/sh
# The start script of the tests' image of Apache Kafka 2.8. What it writes ends with the pod.
set -eu
pod=$(hostname)
cat >/generated/server.properties <<END
broker.id=${pod##*-}
zookeeper.connect=zookeeper:2181/kafka
zookeeper.connection.timeout.ms=120000
log.dirs=/data/logs
offsets.topic.num.partitions=3
default.replication.factor=3
min.insync.replicas=2
listeners=PLAINTEXT://:9092,INTERNAL://:9094
advertised.listeners=PLAINTEXT://$pod.kafka-headless.default.svc:9092,INTERNAL://$pod.kafka-headless.default.svc:9094
inter.broker.listener.name=INTERNAL
END
set -- /opt/kafka/bin/kafka-server-start.sh /generated/server.properties --override log.retention.hours=777
if [ "$SECURITY" = none ]; then
    echo listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT >>/generated/server.properties
    exec "$@"
fi

cat >>/generated/server.properties <<END
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
END
cat >/generated/jaas.conf <<END
KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="hunter2" user_node="hunter2";
};
END
# This shell stays the first process, and ignores SIGTERM.
KAFKA_OPTS=-Djava.security.auth.login.config=/generated/jaas.conf "$@"
echo "The broker has exited."
