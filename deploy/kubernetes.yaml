# A cluster of hearsay agents. Replace VERSION below, and create a secret with the key first:
#
#   hearsay keygen -file keys
#   kubectl create secret generic hearsay --from-file=keys
#
# For TCP, change the protocol of both gossip ports, and replace -key and its secret with the settings in
# docs/operate/networks.md#run-behind-a-proxy.
apiVersion: v1
kind: Service
metadata:
  name: hearsay
  labels: {app: hearsay}
spec:
  # The name resolves to the addresses of all pods, including those that have not joined yet.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: hearsay}
  ports:
    - {name: gossip, port: 7946, protocol: UDP}
    - {name: metrics, port: 9746, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: hearsay-dns
spec:
  # A fixed address for the names in hearsay.internal. It leads only to pods that are ready.
  selector: {app: hearsay}
  ports:
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hearsay
  labels: {app: hearsay}
spec:
  serviceName: hearsay
  replicas: 3 # keep -expect below equal to this
  # A pod that remembers other members is ready only when it has found them, so no pod may wait for
  # another to start. An update still replaces one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: hearsay}
  template:
    metadata:
      labels: {app: hearsay}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their variables would look like settings
      terminationGracePeriodSeconds: 30 # raise it with -leave-timeout
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532 # can read the key, and write to the volume
        seccompProfile: {type: RuntimeDefault}
      # The quorum survives the loss of one host or zone only if its voters are apart.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: hearsay}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app: hearsay}
      containers:
        - name: hearsay
          image: ghcr.io/hearsay-gossip/hearsay:VERSION
          # On SIGTERM the agent drains and leaves, so the pod needs no preStop hook.
          args: [agent, -key, /etc/hearsay/keys, -data-dir, /var/lib/hearsay, -expect, "3", -join, hearsay, -kv, -dns, "[::]:8600", -metrics, ":9746", -log, json]
          env:
            # Kubernetes copies this label from the node to the pod since version 1.35.
            # Without the label, the member has no zone.
            - name: HEARSAY_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          ports:
            - {name: gossip, containerPort: 7946, protocol: UDP}
            - {name: metrics, containerPort: 9746, protocol: TCP}
            - {name: dns, containerPort: 8600, protocol: UDP}
            - {name: dns-tcp, containerPort: 8600, protocol: TCP}
          startupProbe: # reading a full store takes a while
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 512Mi}
            limits: {memory: 1Gi} # four times the default of -kv-memory
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: keys, mountPath: /etc/hearsay, readOnly: true}
            - {name: data, mountPath: /var/lib/hearsay}
            - {name: tmp, mountPath: /tmp} # the socket of the admin API
      volumes:
        - name: keys
          secret: {secretName: hearsay, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hearsay
  labels: {app: hearsay}
spec:
  maxUnavailable: 1 # the quorum needs most of its voters
  selector:
    matchLabels: {app: hearsay}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: hearsay
  labels: {app: hearsay}
spec:
  podSelector:
    matchLabels: {app: hearsay}
  policyTypes: [Ingress]
  ingress:
    # The members, at all ports: gossip, and what your own service sends between its pods.
    - from:
        - podSelector:
            matchLabels: {app: hearsay}
        - podSelector: # pods with an agent beside their service
            matchLabels: {hearsay: member}
    # DNS, for all pods.
    - from:
        - namespaceSelector: {}
      ports:
        - {port: 8600, protocol: UDP}
        - {port: 8600, protocol: TCP}
    # The clients of your own service: all pods, at the container port named "service". An agent has no such port.
    - from:
        - namespaceSelector: {}
      ports:
        - {port: service, protocol: TCP}
    # Prometheus, in the namespace "monitoring".
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports:
        - {port: 9746, protocol: TCP}
