apiVersion: apps/v1
kind: StatefulSet
metadata: {name: node}
spec:
  replicas: 3
  serviceName: node
  podManagementPolicy: Parallel
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 110Gi}  # a tenth more than the capacity in args
  selector:
    matchLabels: {app: node}
  template:
    metadata:
      labels: {app: node}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Kubernetes makes secrets group-readable, which CloudGrpc rejects.
        - name: keys
          image: cloudgrpc
          command: [sh, -c, "install -m 600 /run/given/* /run/keys/"]
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: given, mountPath: /run/given}
            - {name: keys, mountPath: /run/keys}
      affinity:
        # Two copies on one machine would fail together.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: node}
      containers:
        - name: node
          image: cloudgrpc
          args: [node, "$(POD)", "9001", "100", --host, 0.0.0.0]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT, value: "true"}
            - {name: CLOUDGRPC_CLUSTER_SECRET_FILE, value: /run/keys/cluster.key}
            - {name: CLOUDGRPC_GATEWAY_HOST, value: gateway}
            - {name: CLOUDGRPC_NODE_DIRECT, value: "false"}  # people cannot reach the pods
            - {name: CLOUDGRPC_NODE_HTTP_PORT, value: "9090"}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: *confined
          startupProbe:
            httpGet: {path: /healthz, port: 9090}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /healthz, port: 9090}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: 9090}
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: keys, mountPath: /run/keys, readOnly: true}
      volumes:
        - name: given
          secret:
            secretName: keys
            items: [{key: cluster.key, path: cluster.key}]  # a node never gets the master key
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: node}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: node}
