# Three nodes on Kubernetes 1.31 or newer. See docs/operations/kubernetes.md.
#
#   roost keys init --out ./keys
#   kubectl create secret generic roost-keys --from-file=./keys
#   kubectl apply -f docker/kubernetes.yml

# Gives each pod a stable name, roost-1.roost and so on. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: roost
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: roost
  ports:
    - {name: peers, port: 7071}
---
# For clients and backends: routes to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: roost-clients
spec:
  selector:
    app.kubernetes.io/name: roost
  ports:
    - {name: http, port: 7070}
    - {name: quic, port: 7070, protocol: UDP}
---
# Keeps a quorum running while hosts are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: roost
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: roost
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: roost
spec:
  serviceName: roost
  replicas: 3
  # A pod's ordinal is its initial node ID.
  ordinals:
    start: 1
  # No node is ready without a quorum, so the pods must start in parallel.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: roost
  template:
    metadata:
      labels:
        app.kubernetes.io/name: roost
    spec:
      automountServiceAccountToken: false
      # Otherwise Kubernetes sets ROOST_PORT and similar variables.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Preferred, so that a single-host test cluster works. Make it required in production.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: roost
      containers:
        - name: roost
          # Built by docker/build. Push it to your registry and set its name here.
          image: roost:latest
          imagePullPolicy: IfNotPresent
          command: ["/roost", "serve"]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ROOST_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - {name: ROOST_DATA, value: /data/roost}
            - {name: ROOST_KEYS, value: /keys}
            - {name: ROOST_LISTEN, value: "[::]:7070"}
            - {name: ROOST_PEER_LISTEN, value: "[::]:7071"}
            - {name: ROOST_ADVERTISE, value: "$(POD_NAME).roost.$(POD_NAMESPACE).svc:7070"}
            - {name: ROOST_PEERS, value: "1=roost-1.roost:7071,2=roost-2.roost:7071,3=roost-3.roost:7071"}
            # A pod that lost its volume rejoins under a new node ID, replacing its former member.
            - {name: ROOST_REJOIN, value: "true"}
          ports:
            - {name: http, containerPort: 7070}
            - {name: quic, containerPort: 7070, protocol: UDP}
            - {name: peers, containerPort: 7071}
          # Ready once the node knows a leader and has caught up.
          readinessProbe:
            httpGet: {path: /readyz, port: 7070}
            periodSeconds: 2
            timeoutSeconds: 3
          # Fails only for a process that hangs. A node does not listen while it opens its store, repairs itself or
          # waits for disk space, however long that takes; an HTTP probe, or a startup probe, would kill it there.
          livenessProbe:
            exec:
              command: ["/roost", "health", "--live", "--addr", "127.0.0.1:7070"]
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - name: keys
          secret:
            secretName: roost-keys
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
