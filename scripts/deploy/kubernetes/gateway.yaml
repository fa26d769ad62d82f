apiVersion: apps/v1
kind: Deployment
metadata: {name: gateway}
spec:
  replicas: 2
  # A new version may migrate the database, which isn't safe while an older gateway is running.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: gateway}
  template:
    metadata:
      labels: {app: gateway}
    spec:
      # Covers the preStop hook (5 s), draining (60 s) and sending the last changes to the nodes.
      terminationGracePeriodSeconds: 100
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
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: gateway}
      containers:
        - name: gateway
          image: cloudgrpc
          env:
            - {name: CLOUDGRPC_CONFIG, value: /etc/cloudgrpc/gateway.toml}
          resources:
            requests: {cpu: "1", memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext: *confined
          startupProbe:
            httpGet: {path: /healthz, port: 9090}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /healthz, port: 9090}
            timeoutSeconds: 10
            failureThreshold: 6
          # Don't use /readyz: it waits for nodes, and they can only join a gateway that's already ready.
          readinessProbe:
            tcpSocket: {port: 50051}
          lifecycle: &drained
            preStop:
              exec: {command: [sleep, "5"]}  # until the services send no new connections
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: keys, mountPath: /run/keys, readOnly: true}
            - {name: settings, mountPath: /etc/cloudgrpc}
        - name: proxy
          image: nginxinc/nginx-unprivileged:1.28-alpine
          env:
            - {name: DRIVE_PORT, value: "8443"}
            - {name: DRIVE_GATEWAY, value: 127.0.0.1}
            - {name: DRIVE_GRPC, value: grpc}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext: *confined
          readinessProbe:
            tcpSocket: {port: 8443}
          lifecycle: *drained
          volumeMounts:
            - {name: template, mountPath: /etc/nginx/templates}
            - {name: proxy-settings, mountPath: /etc/nginx/conf.d}
            - {name: proxy-tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/cloudgrpc/tls}
      volumes:
        - {name: settings, configMap: {name: gateway}}
        - {name: template, configMap: {name: proxy}}
        - {name: given, secret: {secretName: keys}}
        - name: tls
          secret:
            secretName: tls
            items: [{key: tls.crt, path: fullchain.pem}, {key: tls.key, path: privkey.pem}]
        - {name: proxy-settings, emptyDir: {}}
        - {name: proxy-tmp, emptyDir: {}}
        - {name: data, emptyDir: {}}
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: gateway}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: gateway}
