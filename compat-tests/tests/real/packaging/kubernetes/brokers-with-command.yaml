# Three Apache Kafka brokers, whose command writes their settings.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kafka}
spec:
  serviceName: kafka-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: kafka}}
  template:
    metadata: {labels: {app: kafka}}
    spec:
      securityContext: {runAsUser: 1000, fsGroup: 1000}
      containers:
        - name: kafka
          image: IMAGE
          command:
            - sh
            - -c
            - |
              printf '%s\n' broker.id=${HOSTNAME##*-} zookeeper.connect=zookeeper:2181/kafka log.dirs=/var/lib/kafka/data/logs \
                listeners=PLAINTEXT://:9092 advertised.listeners=PLAINTEXT://$HOSTNAME.kafka-headless.default.svc:9092 \
                offsets.topic.replication.factor=3 min.insync.replicas=2 >/tmp/server.properties
              LD_LIBRARY_PATH=/libraries exec JAVA -cp KAFKA kafka.Kafka /tmp/server.properties
          ports: [{name: kafka, containerPort: 9092}]
          readinessProbe: {tcpSocket: {port: 9092}, periodSeconds: 2}
          livenessProbe: {tcpSocket: {port: 9092}, initialDelaySeconds: 600}
          volumeMounts: [{name: data, mountPath: /var/lib/kafka/data}, MOUNTS]
      volumes: [VOLUMES]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
