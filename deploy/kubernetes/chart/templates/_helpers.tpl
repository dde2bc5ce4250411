{{/* A template that takes a list has the root context first, and then a component's name. */}}

{{- define "picket.selector" -}}
app.kubernetes.io/name: picket
app.kubernetes.io/instance: {{ (first .).Release.Name }}
{{- with index . 1 }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* Also the selector of the pods' owner. That is immutable, so an upgrade to another domain replaces no pod. */}}
{{- define "picket.podLabels" -}}
{{ include "picket.selector" . }}
picket/clusterDomain-cannot-change: {{ (first .).Values.clusterDomain | trunc 63 | trimAll ".-" | quote }}
{{- end }}

{{/* The metadata of the object RELEASE-NAME: root, name. */}}
{{- define "picket.metadata" -}}
name: {{ (first .).Release.Name }}-{{ index . 1 }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "picket.selector" . | nindent 2 }}
{{- end }}

{{- define "picket.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "picket.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Programs learn of further masters, so scaling from three to five changes no pod. */}}
{{- define "picket.masters" -}}
{{- if .Values.cluster.enabled }}
{{- range until (int (min .Values.masters.replicas 3)) }}
{{- if . }},{{ end }}{{ $.Release.Name }}-master-{{ . }}.{{ include "picket.domain" $ }}:7400
{{- end }}
{{- else }}{{ join "," .Values.driver.outside.masters }}{{ end }}
{{- end }}

{{- define "picket.snapshots" -}}
{{ if .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}true{{ end }}
{{- end }}

{{/* What every pod's spec has: root, component, its values. */}}
{{- define "picket.pod" -}}
enableServiceLinks: false
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
nodeSelector: {{ toJson (index . 2).nodeSelector }}
tolerations: {{ toJson (index . 2).tolerations }}
{{- end }}

{{/* Keeps a component's pods on different nodes: root, component, whether that is required. */}}
{{- define "picket.apart" -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "picket.selector" . | fromYaml)) -}}
affinity:
  podAntiAffinity:
    {{- if index . 2 }}
    requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
    {{- end }}
{{- end }}

{{- define "picket.podSecurity" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 7400
  runAsGroup: 7400
  fsGroup: 7400
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "picket.containerSecurity" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* Holds a pod of the driver until the keeper has filled its Secret, because the sidecars would give up and back off:
     root, the Secret's volume, a file of it. */}}
{{- define "picket.awaitSecret" -}}
initContainers:
  - name: await-secret
    {{- include "picket.image" (first .) | nindent 4 }}
    {{- include "picket.containerSecurity" . | nindent 4 }}
    command: [tini, --, sh, -c, "until test -e /secret/{{ index . 2 }}; do sleep 1; done"]
    volumeMounts: [{name: {{ index . 1 }}, mountPath: /secret, readOnly: true}]
{{- end }}

{{/* A service account with its rights: root, component, rules in the namespace, rules in the cluster. */}}
{{- define "picket.account" -}}
{{- $release := (first .).Release }}
{{- $name := printf "%s-%s" $release.Name (index . 1) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "picket.metadata" . | nindent 2 }}
{{- range $kind, $rules := dict "Role" (index . 2) "ClusterRole" (index . 3) }}
{{- if $rules }}
{{- $metadata := eq $kind "Role" | ternary (dict "name" $name "namespace" $release.Namespace) (dict "name" (printf "%s:%s" $release.Namespace $name)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{ toJson $metadata }}
rules:
  {{- trim $rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $metadata.name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $release.Namespace }}}]
{{- end }}
{{- end }}
{{- end }}
