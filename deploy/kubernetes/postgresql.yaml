# PostgreSQL on a Picket volume; see docs/kubernetes.md. It needs the Secret postgres, with the key password.
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec:
  selector: {app: postgres}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  serviceName: postgres
  selector:
    matchLabels: {app: postgres}
  template:
    metadata:
      labels: {app: postgres}
    spec:
      securityContext: {runAsUser: 999, runAsGroup: 999}
      containers:
        - name: postgres
          image: postgres:15
          command:
            - bash
            - -ec
            - |
              if [ ! -e /volume/data ]; then  # an interrupted initdb starts over
                rm -rf /volume/new
                initdb -D /volume/new --auth-host scram-sha-256 --pwfile <(echo "$PASSWORD")
                echo "host all all all scram-sha-256" >>/volume/new/pg_hba.conf
                sync /volume/new/pg_hba.conf
                mv /volume/new /volume/data
              fi
              exec postgres -D /volume/data -c listen_addresses='*'
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: postgres, key: password}}
          resources:
            requests: {cpu: 500m, memory: 256Mi}
          readinessProbe:
            exec: {command: [pg_isready]}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec: {command: [pg_ctl, stop, -D, /volume/data, -m, fast]}
          volumeMounts: [{name: data, mountPath: /volume}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        storageClassName: picket
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
