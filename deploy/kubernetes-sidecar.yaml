# A service "web" with an agent in each pod, which joins the agents of kubernetes.yaml. Replace
# VERSION and WEB_IMAGE below. The service listens on port 8080, and answers at /health.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {app: web}
spec:
  replicas: 2
  minReadySeconds: 10 # time for the agent's check to put a new pod into DNS
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web, hearsay: member}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their variables would look like settings
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: web
          image: WEB_IMAGE
          env:
            - {name: HEARSAY_ADMIN, value: "unix:///run/hearsay/admin.sock"}
          ports:
            - {name: service, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /health, port: service}
          lifecycle:
            preStop: # keeps serving while the agent takes the pod out of DNS
              sleep: {seconds: 10}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /run/hearsay}
        # Not an init container, which would be stopped only after the service.
        - name: hearsay
          image: ghcr.io/hearsay-gossip/hearsay:VERSION
          args: [agent, -key, /etc/hearsay/keys, -data-dir, /var/lib/hearsay, -join, hearsay, -metrics, ":9746", -log, json,
                 -kv, -set, agent.quorum.client=true,
                 -set, services=web=8080,
                 -health-check, "web@web=http://127.0.0.1:8080/health",
                 -handle, "flush=http://127.0.0.1:8080/flush"]
          env:
            - {name: HEARSAY_ADMIN, value: "unix:///run/hearsay/admin.sock"}
            - name: HEARSAY_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          ports:
            - {name: gossip, containerPort: 7946, protocol: UDP}
            - {name: metrics, containerPort: 9746, protocol: TCP}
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
            requests: {cpu: 50m, memory: 64Mi} # add twice the size of your cluster state
            limits: {memory: 1Gi} # four times the default of -kv-memory
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: keys, mountPath: /etc/hearsay, readOnly: true}
            - {name: data, mountPath: /var/lib/hearsay}
            - {name: socket, mountPath: /run/hearsay}
      volumes:
        - name: keys
          secret: {secretName: hearsay, defaultMode: 0440}
        - name: data
          emptyDir: {}
        - name: socket
          emptyDir: {}
