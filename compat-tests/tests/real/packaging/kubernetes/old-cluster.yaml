# ZooKeeper and the brokers' Service, as such clusters were set up. Words in capitals are filled in: Java and the jars come from the machine.
apiVersion: v1
kind: Service
metadata: {name: zookeeper}
spec: {selector: {app: zookeeper}, ports: [{port: 2181}]}
---
apiVersion: v1
kind: Service
metadata: {name: kafka-headless}
spec: {clusterIP: None, selector: {app: kafka}, ports: [{port: 9092}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zookeeper}
spec:
  serviceName: zookeeper
  selector: {matchLabels: {app: zookeeper}}
  template:
    metadata: {labels: {app: zookeeper}}
    spec:
      containers:
        - name: zookeeper
          image: IMAGE
          command:
            - sh
            - -c
            - |
              printf '%s\n' dataDir=/tmp/zookeeper clientPort=2181 admin.enableServer=false >/tmp/zoo.cfg
              LD_LIBRARY_PATH=/libraries exec JAVA -cp ZOOKEEPER org.apache.zookeeper.server.quorum.QuorumPeerMain /tmp/zoo.cfg
          readinessProbe: {tcpSocket: {port: 2181}, periodSeconds: 2}
          volumeMounts: [MOUNTS]
      volumes: [VOLUMES]
