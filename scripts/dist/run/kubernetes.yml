# A pod for kedge migrate plan, kedge migrate run and kedge rolling, with the rights that they need. See docs/run-kubernetes.md.
apiVersion: v1
kind: ServiceAccount
metadata: {name: kedge-migrate}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: kedge-migrate}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, patch]}
  - {apiGroups: [""], resources: [services], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, create, delete]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
  # Only for kedge support-bundle.
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: kedge-migrate}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kedge-migrate}
subjects: [{kind: ServiceAccount, name: kedge-migrate}]
---
# The plan has to outlast the pod.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: kedge-migrate}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: kedge-migrate}
spec:
  serviceAccountName: kedge-migrate
  securityContext: {runAsNonRoot: true, fsGroup: 1001, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: kedge
      image: KEDGE_IMAGE
      command: [sh, -c, "trap exit TERM; while sleep 1; do :; done"]
      workingDir: /migration
      env: [{name: PATH, value: "/usr/bin:/bin:/migration"}]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: migration, mountPath: /migration}]
  volumes: [{name: migration, persistentVolumeClaim: {claimName: kedge-migrate}}]
