# Three nodes of Martlet on Kubernetes: kubectl apply -f martlet.yaml
#
# Tried by Tests/Clients/test_kubernetes.py. What to change: the image's name, the storage, memory and processors.

# The contact point for drivers, which find all nodes through any one. It lists only the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: martlet-cql
  labels: {app: martlet}
spec:
  clusterIP: None
  selector: {app: martlet}
  ports:
    - {name: cql, port: 9042}
---
# Names of the nodes for each other (martlet-0.martlet), from before they are ready on.
apiVersion: v1
kind: Service
metadata:
  name: martlet
  labels: {app: martlet}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: martlet}
  ports:
    - {name: cql, port: 9042}
    - {name: internode, port: 7000}
    - {name: probes, port: 7198}
---
# At most one node is down because of maintenance.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: martlet
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: martlet}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: martlet
spec:
  serviceName: martlet
  replicas: 3
  # Nodes need each other's answers to start after all were down, so none waits for the one before it.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: martlet}
  template:
    metadata:
      labels: {app: martlet}
    spec:
      # Longer than the hook below waits, and the node then takes to stop.
      terminationGracePeriodSeconds: 180
      # Otherwise each service of the namespace sets variables, and one might have the name of a setting.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: martlet}
      containers:
        - name: martlet
          image: martlet:1.22
          env:
            - {name: MARTLET_CLUSTER_NAME, value: martlet}
            - {name: MARTLET_SEEDS, value: "martlet-0.martlet,martlet-1.martlet,martlet-2.martlet"}
            - {name: MARTLET_DATA_CENTER, value: datacenter1}
            # A pod that has lost its volume takes its own place again.
            - name: MARTLET_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: MARTLET_LISTEN_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: MARTLET_RPC_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: MARTLET_PROBE_PORT, value: "7198"}
          ports:
            - {name: cql, containerPort: 9042}
            - {name: internode, containerPort: 7000}
            - {name: probes, containerPort: 7198}
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # Clients are sent to nodes that serve them. A node that is new may take hours until it has its data, and is left
          # alone as long as it lives.
          readinessProbe:
            httpGet: {path: /ready, port: probes}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /health, port: probes}
            initialDelaySeconds: 30
            periodSeconds: 10
            failureThreshold: 6
          # A node is stopped when the others can serve all of its data; after two minutes in any case.
          lifecycle:
            preStop:
              httpGet: {path: "/stop?wait=120", port: probes}
          volumeMounts:
            - {name: data, mountPath: /var/lib/martlet}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
