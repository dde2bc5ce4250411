{{/* What values.schema.json cannot say clearly. */}}
{{- $class := .Values.storageClass }}
{{- $outside := .Values.driver.outside }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,28}[a-z0-9])?$" .Release.Name) }}
  {{- fail "the release's name becomes part of host names; use a letter and then up to 29 letters, digits and hyphens" }}
{{- end }}
{{- if not .Values.image.repository }}
  {{- fail "image.repository is not set, and Picket publishes no image; build deploy/container/Containerfile, push it to your registry, and pass --set image.repository=REGISTRY/picket" }}
{{- end }}
{{- if .Values.cluster.enabled }}
  {{- if or $outside.masters $outside.controllerSecret $outside.nodeSecret }}
    {{- fail "driver.outside is for a cluster outside this release; remove it, or set cluster.enabled=false" }}
  {{- end }}
  {{- $hasClass := and .Values.driver.enabled $class.enabled }}
  {{- if and $hasClass (gt (int $class.replication) (int .Values.chunkservers.replicas)) }}
    {{- fail "storageClass.replication is higher than chunkservers.replicas; lower it, or add chunkservers" }}
  {{- end }}
  {{- range $role := list "masters" "chunkservers" }}
    {{- $name := (get $.Values $role).storage.className }}
    {{- if and $hasClass (or (eq $name $class.name) (and (not $name) $class.default)) }}
      {{- fail (printf "%s would keep their data on Picket itself; set %s.storage.className to a class of local disks" $role $role) }}
    {{- end }}
  {{- end }}
  {{- range $role := list "masters" "chunkservers" "gateways" }}
    {{- range $key, $_ := (get $.Values $role).settings }}
      {{- if has $key (splitList " " "config dir disks listen advertise http data s3 master credentials rack rack_script etcd etcd_ca etcd_identity") }}
        {{- fail (printf "%s.settings.%s is set by the chart; remove it" $role $key) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- else if not (and .Values.driver.enabled $outside.masters) }}
  {{- fail "cluster.enabled=false installs only the driver; enable that, and list the masters in driver.outside.masters" }}
{{- else if ne (empty $outside.controllerSecret) (empty $outside.nodeSecret) }}
  {{- fail "a secure cluster needs both driver.outside.controllerSecret and driver.outside.nodeSecret" }}
{{- else if or .Values.monitoring.serviceMonitor .Values.monitoring.alerts }}
  {{- fail "monitoring.serviceMonitor and monitoring.alerts are for this release's servers, and cluster.enabled is false" }}
{{- end }}
