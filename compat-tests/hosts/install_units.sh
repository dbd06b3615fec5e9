#!/usr/bin/env bash
# install_units.sh: writes the files of a plain cluster. Each broker has a different kind of unit, and kafka1 also runs ZooKeeper.
set -euo pipefail
cd "${KEDGE_HOSTS_DIR:?}"

# unit HOST NAME: takes the service's own settings from standard input.
unit() {
    printf '[Service]\nUser=kafka\n%s\n\n[Install]\nWantedBy=multi-user.target\n' "$(cat)" >"$1/etc/systemd/system/$2.service"
}

for id in 1 2 3; do
    install -d -m 750 -o 900 -g 900 kafka$id/var/lib/kafka
    install -d -m 750 -g 900 kafka$id/etc/kafka
    touch kafka$id/etc/kafka/environment
    cat >kafka$id/etc/kafka/server.properties <<END
broker.id=$id
broker.rack=rack-$id
listeners=CLIENT://kafka$id:9092,INTERNAL://kafka$id:9091
listener.security.protocol.map=CLIENT:PLAINTEXT,INTERNAL:PLAINTEXT
inter.broker.listener.name=INTERNAL
inter.broker.protocol.version=2.8
log.message.format.version=2.8
log.dirs=/var/lib/kafka/disk1,/var/lib/kafka/disk2
zookeeper.connect=kafka1:2181/kafka
auto.create.topics.enable=false
default.replication.factor=3
min.insync.replicas=2
offsets.topic.num.partitions=6
transaction.state.log.num.partitions=4
log.cleaner.dedupe.buffer.size=16777216
group.initial.rebalance.delay.ms=0
END
done

printf '%s\n' dataDir=/var/lib/kafka/zookeeper clientPort=2181 admin.enableServer=false >kafka1/etc/kafka/zoo.cfg
unit kafka1 zookeeper <<'END'
EnvironmentFile=/etc/kafka/environment
ExecStart=/opt/kafka/bin/kafka-run-class.sh org.apache.zookeeper.server.ZooKeeperServerMain /etc/kafka/zoo.cfg
END

unit kafka1 kafka <<'END'
[Unit]
Requires=zookeeper.service
After=zookeeper.service
[Service]
EnvironmentFile=/etc/kafka/environment
ExecStart=/opt/kafka/bin/kafka-server-start.sh /etc/kafka/server.properties
ExecStop=/opt/kafka/bin/kafka-server-stop.sh
Restart=on-failure
END

unit kafka2 kafka <<'END'
Type=forking
EnvironmentFile=/etc/kafka/environment
ExecStart=/opt/kafka/bin/kafka-server-start.sh -daemon /etc/kafka/server.properties
Environment=KAFKA_GC_LOG_OPTS=-XX:+PrintGCDateStamps
TimeoutStopSec=2
PrivateTmp=yes
ProtectSystem=full
END

# This broker finds its data only through the override, and its wrapper stays the unit's main process.
unit kafka3 kafka <<<'ExecStart=/opt/kafka/bin/kafka-server-start.sh /opt/kafka/config/server.properties'
mkdir kafka3/etc/systemd/system/kafka.service.d
printf '[Service]\nExecStart=\nExecStart=/bin/sh /etc/kafka/start.sh\nRestart=always\n' >kafka3/etc/systemd/system/kafka.service.d/override.conf
cat >kafka3/etc/kafka/start.sh <<'END'
cd /etc/kafka
. ./environment
export KAFKA_OPTS CLASSPATH=/opt/plugins/metrics.jar
/opt/kafka/bin/kafka-server-start.sh server.properties --override log.dirs=/var/lib/kafka/ssd1,/var/lib/kafka/ssd2
echo "The broker has exited with $?."
END
