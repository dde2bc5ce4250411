{{- define "picket.rules.node" }}
# For restarting the pods of a mount that has died.
- {apiGroups: [""], resources: [pods], verbs: [list, delete]}
- {apiGroups: [""], resources: [events], verbs: [create]}
{{- end }}

{{- if .Values.driver.enabled }}
{{- $driver := .Values.driver }}
{{- $secret := .Values.cluster.enabled | ternary (print .Release.Name "-csi-node") $driver.outside.nodeSecret }}
{{- $state := print "/var/lib/picket-csi/" $driver.name }}
{{- $plugin := print $driver.kubeletDir "/plugins/" $driver.name }}
{{- range $component := list "csi-node" "csi-mounter" }}
{{- $this := list $ $component }}
{{- $isMounter := eq $component "csi-mounter" }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "picket.metadata" $this | nindent 2 }}
spec:
  {{- if $isMounter }}
  updateStrategy: {type: OnDelete} # a restart ends every mount of the node
  {{- end }}
  selector:
    matchLabels:
      {{- include "picket.podLabels" $this | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "picket.podLabels" $this | nindent 8 }}
    spec:
      priorityClassName: system-node-critical
      {{- include "picket.pod" (append $this $driver.node) | nindent 6 }}
      {{- if $isMounter }}
      automountServiceAccountToken: false
      hostPID: true # a mount must see that a waiting process was killed, or its pod cannot end during an outage
      terminationGracePeriodSeconds: 100 # for the mounts to store their writes
      {{- else }}
      serviceAccountName: {{ $.Release.Name }}-csi-node
      {{- if $.Values.cluster.enabled }}
      {{- include "picket.awaitSecret" (list $ "invitation" "invitation") | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: driver
          {{- include "picket.image" $ | nindent 10 }}
          securityContext: {privileged: true, runAsUser: 0, runAsGroup: 0}
          # When a node shuts down, the kubelet stops these pods without waiting until it has unstaged the volumes.
          lifecycle: {preStop: {sleep: {seconds: 10}}}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- if $isMounter }}
          command: [picket-csi, mounter]
          args: [--state-dir={{ $state }}]
          resources: {{ toJson $driver.node.resources }}
          {{- else }}
          command: [picket-csi, node]
          args:
            - --endpoint=unix://{{ $plugin }}/csi.sock
            - --driver-name={{ $driver.name }}
            - --node-name=$(NODE_NAME)
            - --master={{ include "picket.masters" $ }}
            - --state-dir={{ $state }}
            - --kubernetes
            {{- if $secret }}
            - --invitation=/etc/picket-csi/invitation
            {{- end }}
          env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          {{- end }}
          volumeMounts:
            - {name: kubelet, mountPath: {{ $driver.kubeletDir }}, mountPropagation: Bidirectional}
            - {name: state, mountPath: {{ $state }}}
            {{- if and $isMounter $.Values.socketDir }}
            - {name: sockets, mountPath: /run/picket, readOnly: true}
            {{- end }}
            {{- if and (not $isMounter) $secret }}
            - {name: invitation, mountPath: /etc/picket-csi, readOnly: true}
            {{- end }}
        {{- if not $isMounter }}
        - name: registrar
          image: {{ quote $driver.images.registrar }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          {{- include "picket.containerSecurity" $ | nindent 10 }}
          args: [--csi-address=/csi/csi.sock, --kubelet-registration-path={{ $plugin }}/csi.sock]
          resources: {requests: {cpu: 5m, memory: 16Mi}}
          lifecycle: {preStop: {sleep: {seconds: 10}}}
          volumeMounts: [{name: plugin, mountPath: /csi}, {name: registry, mountPath: /registration}]
        {{- end }}
      volumes:
        - {name: kubelet, hostPath: {path: {{ $driver.kubeletDir }}, type: Directory}}
        - {name: state, hostPath: {path: {{ $state }}, type: DirectoryOrCreate}}
        {{- if not $isMounter }}
        - {name: plugin, hostPath: {path: {{ $plugin }}, type: DirectoryOrCreate}}
        - {name: registry, hostPath: {path: {{ $driver.kubeletDir }}/plugins_registry, type: Directory}}
        {{- with $secret }}
        - {name: invitation, secret: {secretName: {{ quote . }}, defaultMode: 0400}}
        {{- end }}
        {{- else if $.Values.socketDir }}
        - {name: sockets, hostPath: {path: {{ $.Values.socketDir }}, type: DirectoryOrCreate}}
        {{- end }}
{{- end }}
{{- include "picket.account" (list . "csi-node" "" (include "picket.rules.node" .)) }}
{{- $policy := printf "%s.%s-csi-node" .Release.Namespace .Release.Name }}
---
# A role cannot be limited to one node. A pod's token names its node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: {{ quote $policy }}}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}]
  matchConditions:
    - name: node-plugin
      expression: request.userInfo.username == "system:serviceaccount:{{ .Release.Namespace }}:{{ .Release.Name }}-csi-node"
  validations:
    - expression: >-
        oldObject.spec.?nodeName.orValue("") in
        request.userInfo.?extra[?"authentication.kubernetes.io/node-name"].orValue([])
      message: a node's plugin may delete only the pods of that node
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: {{ quote $policy }}}
spec: {policyName: {{ quote $policy }}, validationActions: [Deny]}
{{- end }}
