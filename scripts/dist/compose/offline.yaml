# Converts a single ZooKeeper-mode broker to Apache Kafka 4 on its existing volume (docs/offline.md).
#
# This file extends a project with the services "zookeeper" and "kafka" and the volume "kafka-data". Adjust those names, the user and the
# mount point, and copy all of the broker's settings to server.properties below. scripts/image.sh builds the kedge image. For a secured
# broker, also give the service "convert" the broker's KAFKA_OPTS, JAAS file, keystore and truststore.
#
#   docker compose -f compose.yaml -f offline.yaml run --rm --no-deps convert plan --from /etc/kafka/server.properties
#   docker compose stop kafka
#   echo CLUSTER_ID=... >> .env
#   docker compose -f compose.yaml -f offline.yaml up --detach
services:
  convert:
    image: kedge:0.3.0
    # The owner of the files in the volume.
    user: "1000:1000"
    entrypoint: [kedge, migrate, offline]
    command:
      - adopt
      - --from=/etc/kafka/server.properties
      - --write=/var/lib/kafka/data/kraft.properties
      - --execute
      - --cluster=${CLUSTER_ID:-}
    configs:
      - source: zookeeper-mode-broker
        target: /etc/kafka/server.properties
    volumes:
      - kafka-data:/var/lib/kafka/data

  kafka:
    image: apache/kafka:4.4.0
    user: "1000:1000"
    # The image's own script would generate a properties file from the environment.
    entrypoint: [/opt/kafka/bin/kafka-server-start.sh]
    command: [/var/lib/kafka/data/kraft.properties]
    depends_on:
      convert:
        condition: service_completed_successfully
    volumes:
      - kafka-data:/var/lib/kafka/data

configs:
  zookeeper-mode-broker:
    content: |
      broker.id=1
      zookeeper.connect=zookeeper:2181
      listeners=PLAINTEXT://:9092
      advertised.listeners=PLAINTEXT://kafka:9092
      log.dirs=/var/lib/kafka/data
      offsets.topic.replication.factor=1
      transaction.state.log.replication.factor=1
      transaction.state.log.min.isr=1

volumes:
  kafka-data:
