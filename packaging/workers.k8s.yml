# Workers of a fleet in Kubernetes: see docs/reference/fleets.md. They only dial out, and need no Service.
# kubectl create secret generic anwansi-worker --from-file=worker.toml=fleet/rack1.toml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: anwansi-worker
spec:
  replicas: 2
  selector:
    matchLabels: { app: anwansi-worker }
  template:
    metadata:
      labels: { app: anwansi-worker }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A worker finishes its tasks for 20 s, and then hands them back.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          # Built from the Containerfile, with the version of the node.
          image: registry.example.org/anwansi:0.9.0
          # The files of a secret belong to root, and a worker refuses one that its group can read.
          command:
            - sh
            - -ec
            - |
              install -m 600 /secret/worker.toml /tmp/worker.toml
              exec anwansi worker start --config /tmp/worker.toml --cores 4
          # 1 GiB, and 768 MiB for each core.
          resources:
            requests: { cpu: "4", memory: 4Gi, ephemeral-storage: 8Gi }
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: temporary, mountPath: /tmp }
      volumes:
        - name: secret
          # 0440
          secret: { secretName: anwansi-worker, defaultMode: 288 }
        - name: temporary
          emptyDir: {}
