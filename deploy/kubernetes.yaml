# Three members, each with a volume of its own; clients connect to http://etcd:2379. deploy/Dockerfile builds the image.
#   kubectl create secret generic etcd-join --from-literal=token="$(openssl rand -hex 16)"
#   kubectl apply --filename deploy/kubernetes.yaml
#   kubectl exec etcd-0 -- etcdctl doctor
# To scale, change replicas and cluster-size together; see docs/operations/kubernetes.md.
# This file is rendered from deploy/helm by `npm run soak -- chart --update`.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "etcd"
  labels:
    app: "etcd"
    app.kubernetes.io/name: etcd-ts
    app.kubernetes.io/instance: "etcd"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: "etcd"
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "etcd"
  labels:
    app: "etcd"
    app.kubernetes.io/name: etcd-ts
    app.kubernetes.io/instance: "etcd"
---
# Members read the size while they run, so scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: "etcd"
  labels:
    app: "etcd"
    app.kubernetes.io/name: etcd-ts
    app.kubernetes.io/instance: "etcd"
data:
  cluster-size: "3"
  peer-url: "http://$(ETCD_NAME).etcd-members:2380"
---
apiVersion: v1
kind: Service
metadata:
  name: "etcd"
  labels:
    app: "etcd"
    app.kubernetes.io/name: etcd-ts
    app.kubernetes.io/instance: "etcd"
spec:
  type: ClusterIP
  selector:
    app: "etcd"
  ports:
    - { name: client, port: 2379 }
---
# The names of the members. They must find each other before they are ready, since none is until there is a quorum.
apiVersion: v1
kind: Service
metadata:
  name: "etcd-members"
  labels:
    app: "etcd"
    app.kubernetes.io/name: etcd-ts
    app.kubernetes.io/instance: "etcd"
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: "etcd"
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "etcd"
  labels:
    app: "etcd"
    app.kubernetes.io/name: etcd-ts
    app.kubernetes.io/instance: "etcd"
spec:
  serviceName: "etcd-members"
  replicas: 3
  # No pod is ready before a quorum of them runs.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: { partition: 0 }
  selector:
    matchLabels:
      app: "etcd"
  template:
    metadata:
      labels:
        app: etcd
        app.kubernetes.io/instance: etcd
        app.kubernetes.io/name: etcd-ts
    spec:
      serviceAccountName: "etcd"
      automountServiceAccountToken: false
      # The variables that Kubernetes derives from a Service named etcd would look like flags.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app: etcd
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: "etcd"
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: "etcd"
      containers:
        - name: etcd
          image: "etcd-ts:2.0.0"
          imagePullPolicy: IfNotPresent
          command: [etcd]
          env:
            - { name: ETCD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            # Empty, unless an operator annotates this pod to recover from a lost quorum.
            - { name: ETCD_FORCE_NEW_CLUSTER, valueFrom: { fieldRef: { fieldPath: "metadata.annotations['etcd-ts/force-new-cluster']" } } }
            - { name: ETCD_ADVERTISE_CLIENT_URLS, value: "http://$(ETCD_NAME).etcd-members.$(POD_NAMESPACE).svc:2379" }
            - { name: ETCD_AUTO_MAINTENANCE, value: "true" }
            - { name: ETCD_CLUSTER_SIZE_FILE, value: "/etc/etcd/size/cluster-size" }
            - { name: ETCD_DATA_DIR, value: "/var/lib/etcd/data" }
            - { name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(ETCD_NAME).etcd-members:2380" }
            - { name: ETCD_INITIAL_CLUSTER_TOKEN, value: "etcd.$(POD_NAMESPACE)" }
            - { name: ETCD_JOIN, value: "etcd-members" }
            - { name: ETCD_JOIN_TOKEN_FILE, value: "/etc/etcd/join/token" }
            - { name: ETCD_LISTEN_CLIENT_URLS, value: "http://0.0.0.0:2379" }
            - { name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381" }
            - { name: ETCD_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380" }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            failureThreshold: 8
            periodSeconds: 10
            timeoutSeconds: 15
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            failureThreshold: 3
            periodSeconds: 5
            timeoutSeconds: 5
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            failureThreshold: 360
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            - { name: tmp, mountPath: /tmp }
            - { name: size, mountPath: /etc/etcd/size, readOnly: true }
            - { name: join, mountPath: /etc/etcd/join, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: size, configMap: { name: "etcd" } }
        - { name: join, secret: { secretName: "etcd-join" } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: "10Gi" } }
