apiVersion: v1
kind: Service
metadata: {name: drive}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local  # keeps people's addresses, by which rate limits count
  sessionAffinity: ClientIP  # an upload whose parts reach different gateways has to be read back from the nodes
  selector: {app: gateway}
  ports: [{name: https, port: 443, targetPort: 8443}]
---
apiVersion: v1
kind: Service
metadata: {name: gateway}
spec:
  selector: {app: gateway}
  ports: [{name: grpc, port: 50051}, {name: metrics, port: 9090}]
---
apiVersion: v1
kind: Service
metadata: {name: node}
spec:
  clusterIP: None
  selector: {app: node}
  ports: [{name: grpc, port: 9001}, {name: metrics, port: 9090}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: drive}
spec:
  podSelector: &ours
    matchExpressions: [{key: app, operator: In, values: [gateway, node]}]
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8443}]
    - from: [{podSelector: *ours}]
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports: [{port: 9090}]
