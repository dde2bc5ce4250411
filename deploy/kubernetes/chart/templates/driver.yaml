{{- if .Values.driver.enabled }}
{{- $driver := .Values.driver }}
{{- $class := .Values.storageClass }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: {{ quote $driver.name }}}
spec:
  attachRequired: true # an attachment is a grant; without it, Kubernetes does not enforce ReadWriteOnce
  podInfoOnMount: false
  fsGroupPolicy: File
{{- if $class.enabled }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote $class.name }}
  annotations: {storageclass.kubernetes.io/is-default-class: {{ quote $class.default }}}
provisioner: {{ quote $driver.name }}
allowVolumeExpansion: true
reclaimPolicy: {{ $class.reclaimPolicy }}
mountOptions: {{ toJson $class.mountOptions }}
parameters:
  replication: {{ quote $class.replication }}
  {{- with $class.failoverAfter }}
  failoverAfter: {{ . }}
  {{- end }}
{{- if include "picket.snapshots" . }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ quote $class.name }}
  annotations: {snapshot.storage.kubernetes.io/is-default-class: "true"} # only for this driver's claims
driver: {{ quote $driver.name }}
deletionPolicy: {{ $class.reclaimPolicy }}
{{- end }}
{{- end }}
{{- end }}
