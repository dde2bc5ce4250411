{{- define "picket.rules.election" }}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete]}
{{- end }}

{{- define "picket.rules.controller" }}
# For the sidecars.
- {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
- {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
- {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
- {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
- {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch, patch]}
- {apiGroups: [storage.k8s.io], resources: [volumeattachments/status], verbs: [patch]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotclasses], verbs: [get, list, watch]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots, volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
# For moving volumes off a lost node.
- {apiGroups: [""], resources: [pods], verbs: [list, delete]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list]}
- {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
- {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [delete]}
{{- end }}

{{- if .Values.driver.enabled }}
{{- $driver := .Values.driver }}
{{- $this := list . "csi-controller" }}
{{- $secret := .Values.cluster.enabled | ternary (print .Release.Name "-csi-controller") $driver.outside.controllerSecret }}
{{- $sidecars := dict "provisioner" (list) "attacher" (list) "resizer" (list "--handle-volume-inuse-error=false") }}
{{- if include "picket.snapshots" . }}{{ $_ := set $sidecars "snapshotter" (list) }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "picket.metadata" $this | nindent 2 }}
spec:
  replicas: {{ $driver.controller.replicas }}
  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  selector:
    matchLabels:
      {{- include "picket.podLabels" $this | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "picket.podLabels" $this | nindent 8 }}
    spec:
      serviceAccountName: {{ .Release.Name }}-csi-controller
      priorityClassName: system-cluster-critical
      {{- include "picket.pod" (append $this $driver.controller) | nindent 6 }}
      {{- include "picket.podSecurity" . | nindent 6 }}
      {{- include "picket.apart" (append $this .Values.cluster.onePerNode) | nindent 6 }}
      {{- if .Values.cluster.enabled }}
      {{- include "picket.awaitSecret" (list . "credentials" "identity.pem") | nindent 6 }}
      {{- end }}
      containers:
        - name: driver
          {{- include "picket.image" . | nindent 10 }}
          {{- include "picket.containerSecurity" . | nindent 10 }}
          command: [picket-csi, controller]
          args:
            - --endpoint=unix:///csi/csi.sock
            - --driver-name={{ $driver.name }}
            - --master={{ include "picket.masters" . }}
            - --kubernetes
            {{- if $secret }}
            - --credentials=/etc/picket-csi
            - --user=csi
            {{- end }}
          resources: {{ toJson $driver.controller.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: socket, mountPath: /csi}
            {{- if $secret }}
            - {name: credentials, mountPath: /etc/picket-csi, readOnly: true}
            {{- end }}
        {{- range $name, $flags := $sidecars }}
        - name: {{ $name }}
          image: {{ get $driver.images $name | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          {{- include "picket.containerSecurity" $ | nindent 10 }}
          args: {{ concat (list "--csi-address=/csi/csi.sock" "--timeout=60s" "--retry-interval-max=30s" "--leader-election") $flags | toJson }}
          resources: {{ toJson $driver.controller.resources }}
          volumeMounts: [{name: socket, mountPath: /csi}]
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        {{- with $secret }}
        - {name: credentials, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
{{- include "picket.account" (concat $this (list (include "picket.rules.election" .) (include "picket.rules.controller" .))) }}
{{- end }}
