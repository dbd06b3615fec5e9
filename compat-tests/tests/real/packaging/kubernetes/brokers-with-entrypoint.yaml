# Apache Kafka brokers whose image writes their settings, with Kubernetes' default policies and probes that look for Java.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kafka}
spec:
  serviceName: kafka-headless
  replicas: 3
  selector: {matchLabels: {app: kafka}}
  template:
    metadata: {labels: {app: kafka}}
    spec:
      securityContext: {runAsUser: 1000, fsGroup: 1000}
      containers:
        - name: kafka
          image: kafka-2:1
          env: [{name: SECURITY, value: none}]
          securityContext: {readOnlyRootFilesystem: true}
          readinessProbe: {exec: {command: [pidof, java]}, periodSeconds: 5, timeoutSeconds: 60}
          livenessProbe: {exec: {command: [pidof, java]}, timeoutSeconds: 60}
          volumeMounts: [{name: data, mountPath: /data}, {name: generated, mountPath: /generated}, MOUNTS]
      volumes: [{name: generated, emptyDir: {}}, VOLUMES]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
