{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{ dict "name" .Release.Name "namespace" .Release.Namespace "labels" $monitoring.labels | toJson }}
spec:
  selector:
    matchLabels:
      {{- include "picket.selector" (list . "servers") | nindent 6 }}
  endpoints:
    - port: http
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ .Release.Name }}-monitor, key: ca.pem}}
        cert: {secret: {name: {{ .Release.Name }}-monitor, key: identity.pem}}
        keySecret: {name: {{ .Release.Name }}-monitor, key: identity.pem}
      relabelings:
        # A server's certificate has its name, not its IP address.
        - sourceLabels: [__meta_kubernetes_pod_name, __meta_kubernetes_pod_container_port_number]
          regex: (.+);(.+)
          replacement: ${1}.{{ include "picket.domain" . }}:${2}
          targetLabel: __address__
        # The alert rules and the dashboard need one job for each cluster, whose name begins with "picket".
        - {targetLabel: job, replacement: picket/{{ .Release.Namespace }}/{{ .Release.Name }}}
{{- end }}
{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ dict "name" .Release.Name "namespace" .Release.Namespace "labels" $monitoring.labels | toJson }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "picket.metadata" (list . "dashboard") | nindent 2 }}
    grafana_dashboard: "1"
data:
  picket.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
