{{- if .Values.cluster.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "picket.selector" (list . "servers") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a server becomes ready only after others have reached it
  selector:
    {{- include "picket.selector" (list . "") | nindent 4 }}
    picket/server: "true"
  ports: [{name: http, port: 9400, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata:
  {{- include "picket.metadata" (list . "gateway") | nindent 2 }}
  annotations: {{ toJson .Values.gateways.service.annotations }}
spec:
  type: {{ .Values.gateways.service.type }}
  selector:
    {{- include "picket.selector" (list . "gateway") | nindent 4 }}
  ports: [{name: s3, port: 9878}, {name: https, port: 9870}]

{{- range $role, $port := dict "master" 9400 "chunkserver" 9401 "gateway" 9870 }}
{{- $values := get $.Values (print $role "s") }}
{{- $this := list $ $role }}
{{- $isGateway := eq $role "gateway" }}
{{- $socketDir := ne $role "master" | ternary $.Values.socketDir "" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "picket.metadata" $this | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "picket.selector" $this | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "picket.metadata" $this | nindent 2 }}
spec:
  replicas: {{ $values.replicas }}
  serviceName: {{ $.Release.Name }}
  podManagementPolicy: Parallel # after an outage, the first master cannot become ready alone
  selector:
    matchLabels:
      {{- include "picket.podLabels" $this | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "picket.podLabels" $this | nindent 8 }}
        picket/server: "true"
    spec:
      serviceAccountName: {{ $.Release.Name }}-{{ $role }}
      priorityClassName: system-cluster-critical # the pods that use Picket must not displace it
      terminationGracePeriodSeconds: {{ $isGateway | ternary 60 (int $.Values.cluster.stopSeconds) }}
      {{- include "picket.pod" (list $ $role $values) | nindent 6 }}
      {{- include "picket.podSecurity" $ | nindent 6 }}
      {{- include "picket.apart" (list $ $role (and $.Values.cluster.onePerNode (not $isGateway))) | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "picket.selector" $this | nindent 14 }}
      {{- if and $socketDir (not $isGateway) }}
      initContainers:
        - name: socket-dir # the kubelet creates it for root, and fsGroup does not apply to a hostPath
          {{- include "picket.image" $ | nindent 10 }}
          command: [chown, "7400:7400", /run/picket]
          securityContext:
            runAsNonRoot: false
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN]}
          volumeMounts: [{name: sockets, mountPath: /run/picket}]
      {{- end }}
      containers:
        - name: {{ $role }}
          {{- include "picket.image" $ | nindent 10 }}
          {{- include "picket.containerSecurity" $ | nindent 10 }}
          command: [tini, -s, --, picket-pod]
          args:
            - {{ $role }}
            {{- range $key, $value := $values.settings }}
            {{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
            - {{ printf "--%s=%s" (replace "_" "-" $key) $text | replace "$" "$$" | toJson }}
            {{- end }}
          env:
            {{- range $name, $field := dict "POD_NAME" "metadata.name" "POD_NAMESPACE" "metadata.namespace" "POD_UID" "metadata.uid" "NODE_NAME" "spec.nodeName" }}
            - {name: {{ $name }}, valueFrom: {fieldRef: {fieldPath: {{ $field }}}}}
            {{- end }}
            - {name: RELEASE, value: {{ quote $.Release.Name }}}
            - {name: POD_DOMAIN, value: {{ include "picket.domain" $ | quote }}}
            - {name: MASTERS, value: {{ include "picket.masters" $ | quote }}}
            {{- if not $socketDir }}
            - {name: PICKET_SOCKET_DIR, value: none}
            {{- end }}
            {{- if $isGateway }}
            {{- $service := printf "%s-gateway.%s" $.Release.Name $.Release.Namespace }}
            {{- $names := list "localhost" "127.0.0.1" (print $.Release.Name "-gateway") $service (print $service ".svc") (print $service ".svc." $.Values.clusterDomain) }}
            - {name: GATEWAY_NAMES, value: {{ concat $names $values.names | join " " | quote }}}
            {{- end }}
          ports: [{name: http, containerPort: {{ $port }}}]
          resources: {{ toJson $values.resources }}
          readinessProbe: # no liveness probe, because a restart mends nothing that /healthz reports
            httpGet: {path: /healthz, port: http}
            periodSeconds: 3
            timeoutSeconds: 5
          lifecycle:
            preStop:
              {{- if $isGateway }}
              exec: {command: [sleep, "5"]} # until every node has taken it out of the Service
              {{- else }}
              exec: {command: [picket-pod, pre-stop]}
              {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if not $isGateway }}
            - {name: stop-token, mountPath: /var/run/secrets/picket, readOnly: true}
            {{- end }}
            {{- if $socketDir }}
            - {name: sockets, mountPath: /run/picket, readOnly: {{ $isGateway }}}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- if not $isGateway }}
        - name: stop-token # the kubelet renews it daily, but not once the pod is deleted; see pod-api.sh
          projected:
            sources: [{serviceAccountToken: {path: token, expirationSeconds: {{ add $.Values.cluster.stopSeconds 108000 }}}}]
        {{- end }}
        {{- if $socketDir }}
        - {name: sockets, hostPath: {path: {{ $socketDir }}, type: DirectoryOrCreate}}
        {{- end }}
        {{- if $isGateway }}
        - {name: data, emptyDir: {}} # each new pod joins again, so it can run on any node
        {{- else }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ $values.storage.size }}}}
        {{- end }}
{{- end }}
{{- end }}
