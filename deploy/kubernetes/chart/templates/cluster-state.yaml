{{/* The objects that the active master's keeper fills, and the servers' rights. The keeper itself creates the ConfigMap
     RELEASE-cluster with the cluster's ID, so Helm never changes or deletes that. */}}
{{- define "picket.secrets" -}}
recovery-key invitation-master invitation-chunkserver invitation-gateway
{{- if .Values.driver.enabled }} csi-controller csi-node{{ end }}
{{- if .Values.monitoring.serviceMonitor }} monitor{{ end }}
{{- end }}

{{- define "picket.rules.stop" }}
- {apiGroups: [""], resources: [pods], verbs: [get]}
- {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}-pods], verbs: [get]}
{{- end }}

{{- define "picket.rules.master" }}
{{- include "picket.rules.stop" . }}
- {apiGroups: [""], resources: [pods], verbs: [list]}
- {apiGroups: [apps], resources: [statefulsets], verbs: [list]}
- {apiGroups: [""], resources: [configmaps], verbs: [create]}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}-pods, {{ .Release.Name }}-cluster], verbs: [get, patch]}
- apiGroups: [""]
  resources: [secrets]
  resourceNames:
    {{- range splitList " " "recovery-key invitation-master invitation-chunkserver invitation-gateway csi-controller csi-node monitor" }}
    - {{ $.Release.Name }}-{{ . }}
    {{- end }}
  verbs: [get, patch]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  resourceNames: # of the masters that a scaling down can remove
    {{- range untilStep 1 5 1 }}
    - data-{{ $.Release.Name }}-master-{{ . }}
    {{- end }}
  verbs: [delete]
{{- if eq (int .Values.masters.replicas) 1 }}
- apiGroups: [""]
  resources: [pods]
  resourceNames: # see replace_outdated_chunkservers in pod-stop.sh
    {{- range until (int .Values.chunkservers.replicas) }}
    - {{ $.Release.Name }}-chunkserver-{{ . }}
    {{- end }}
  verbs: [delete]
{{- end }}
{{- end }}

{{- define "picket.rules.chunkserver" }}
{{- include "picket.rules.stop" . }}
- {apiGroups: [""], resources: [secrets], resourceNames: [{{ .Release.Name }}-invitation-chunkserver], verbs: [get]}
{{- end }}

{{- define "picket.rules.gateway" }}
- {apiGroups: [""], resources: [secrets], resourceNames: [{{ .Release.Name }}-invitation-gateway], verbs: [get]}
{{- end }}

{{- if .Values.cluster.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "picket.metadata" (list . "pods") | nindent 2 }}
{{- range include "picket.secrets" . | splitList " " }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "picket.metadata" (list $ .) | nindent 2 }}
  {{- if eq . "recovery-key" }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
{{- end }}
{{- include "picket.account" (list . "master" (include "picket.rules.master" .) "") }}
{{- include "picket.account" (list . "chunkserver" (include "picket.rules.chunkserver" .) "- {apiGroups: [\"\"], resources: [nodes], verbs: [get]}") }}
{{- include "picket.account" (list . "gateway" (include "picket.rules.gateway" .) "") }}
{{- end }}
