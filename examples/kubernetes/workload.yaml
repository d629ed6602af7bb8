# A web server that answers with the name of its pod, its Service, and a client on the control plane.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: registry.k8s.io/e2e-test-images/busybox:1.36.1-1
          command: [sh, -c, hostname >/tmp/index.html && exec httpd -f -p 80 -h /tmp]
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference: { matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [worker-1] }] }
      # By default, Kubernetes waits five minutes before it replaces the pods of a lost node.
      tolerations: [{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10 }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  selector: { app: web }
  ports: [{ port: 80 }]
---
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  nodeName: control
  containers:
    - { name: client, image: registry.k8s.io/e2e-test-images/busybox:1.36.1-1, command: [sleep, inf] }
