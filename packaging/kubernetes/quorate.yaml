# Three nodes without Helm. For autoscaling, TLS and backups, use the chart in packaging/helm. To install:
#
#   packaging/certify secrets quorate-0 quorate-1 quorate-2
#   mv secrets/ca.key SOMEWHERE-SAFE        # only another node would need it
#   kubectl create secret generic quorate-secrets --from-file=secrets
#   kubectl apply -f packaging/kubernetes/quorate.yaml
#   kubectl exec quorate-0 -- quoratectl cluster status
#
# A node is who its certificate says: the name in DNS:... is the pod's. With cert-manager, a Certificate
# for each pod's name, from one issuer, does the same. `image` is what script/image makes, pushed to your
# registry.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
data:
  quorate-0.yaml: |
    name: quorate-0
    data_dir: /var/lib/quorate/data
    listen: {gateway: "[::]:8080", admin: "127.0.0.1:8081", peer: "[::]:8082", metrics: "[::]:8083"}
    advertise: {gateway: "http://quorate-0.quorate-nodes:8080", peer: "quorate-0.quorate-nodes:8082"}
    peer_tls:
      ca: /etc/quorate/secrets/ca.pem
      cert: /etc/quorate/node.pem
      key: /etc/quorate/node.key
    cluster: {expect: 3, join: ["quorate-1.quorate-nodes:8082", "quorate-2.quorate-nodes:8082"]}
    admin_token_file: /etc/quorate/secrets/admin.token
    master_key_file: /etc/quorate/secrets/master.key
  quorate-1.yaml: |
    name: quorate-1
    data_dir: /var/lib/quorate/data
    listen: {gateway: "[::]:8080", admin: "127.0.0.1:8081", peer: "[::]:8082", metrics: "[::]:8083"}
    advertise: {gateway: "http://quorate-1.quorate-nodes:8080", peer: "quorate-1.quorate-nodes:8082"}
    peer_tls:
      ca: /etc/quorate/secrets/ca.pem
      cert: /etc/quorate/node.pem
      key: /etc/quorate/node.key
    cluster: {expect: 3, join: ["quorate-0.quorate-nodes:8082", "quorate-2.quorate-nodes:8082"]}
    admin_token_file: /etc/quorate/secrets/admin.token
    master_key_file: /etc/quorate/secrets/master.key
  quorate-2.yaml: |
    name: quorate-2
    data_dir: /var/lib/quorate/data
    listen: {gateway: "[::]:8080", admin: "127.0.0.1:8081", peer: "[::]:8082", metrics: "[::]:8083"}
    advertise: {gateway: "http://quorate-2.quorate-nodes:8080", peer: "quorate-2.quorate-nodes:8082"}
    peer_tls:
      ca: /etc/quorate/secrets/ca.pem
      cert: /etc/quorate/node.pem
      key: /etc/quorate/node.key
    cluster: {expect: 3, join: ["quorate-0.quorate-nodes:8082", "quorate-1.quorate-nodes:8082"]}
    admin_token_file: /etc/quorate/secrets/admin.token
    master_key_file: /etc/quorate/secrets/master.key
---
# For applications: any node takes any request.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: http, port: 80, targetPort: gateway}
---
# Gives every node a name of its own, also before it is ready: nodes must meet to become so.
apiVersion: v1
kind: Service
metadata:
  name: quorate-nodes
  labels: {app.kubernetes.io/name: quorate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: gateway, port: 8080, targetPort: gateway}
    - {name: peer, port: 8082, targetPort: peer}
    - {name: metrics, port: 8083, targetPort: metrics}
---
# A majority of the three must be up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  serviceName: quorate-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 640 # Streams finish first.
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate}
      containers:
        - name: quorated
          image: quorate:0.9.0-dev
          args: [--config, /etc/quorate/nodes/$(POD_NAME).yaml]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: QUORATE_ENDPOINT, value: "http://127.0.0.1:8081"}
            - {name: QUORATE_TOKEN_FILE, value: /etc/quorate/secrets/admin.token}
          ports:
            - {name: gateway, containerPort: 8080}
            - {name: peer, containerPort: 8082}
            - {name: metrics, containerPort: 8083}
          readinessProbe:
            httpGet: {path: "/readyz?rollout=1", port: gateway}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /healthz, port: gateway}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 3Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/quorate}
            - {name: nodes, mountPath: /etc/quorate/nodes, readOnly: true}
            - {name: secrets, mountPath: /etc/quorate/secrets, readOnly: true}
            # A pod sees only its own key. It gets a renewed certificate when it restarts.
            - {name: keys, mountPath: /etc/quorate/node.pem, subPathExpr: $(POD_NAME).pem, readOnly: true}
            - {name: keys, mountPath: /etc/quorate/node.key, subPathExpr: $(POD_NAME).key, readOnly: true}
      volumes:
        - name: nodes
          configMap: {name: quorate}
        - name: secrets
          secret:
            secretName: quorate-secrets
            defaultMode: 0440
            items:
              - {key: ca.pem, path: ca.pem}
              - {key: admin.token, path: admin.token}
              - {key: master.key, path: master.key}
        - name: keys
          secret: {secretName: quorate-secrets, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
