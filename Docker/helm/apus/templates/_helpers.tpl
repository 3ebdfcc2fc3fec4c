{{/* Short enough for "-NNN-external" to fit in a DNS label. */}}
{{- define "apus.name" -}}
{{ ternary .Release.Name (printf "%s-apus" .Release.Name) (contains "apus" .Release.Name) | replace "." "-" | trunc 50 | trimSuffix "-" }}
{{- end }}

{{/* A pod's host name is POD.DOMAIN. */}}
{{- define "apus.domain" -}}
{{ include "apus.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "apus.selector" -}}
app.kubernetes.io/name: apus
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Brokers and controllers. They share the headless Service, and so one certificate. */}}
{{- define "apus.nodeSelector" -}}
{{- if (.Values.dedicatedControllers).enabled -}}
app.kubernetes.io/part-of: apus
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- else }}{{ include "apus.selector" . }}{{ end }}
{{- end }}

{{/* The StatefulSets. The last has the voters. A pod's node ID is firstID plus its ordinal. */}}
{{- define "apus.pools" -}}
- name: {{ include "apus.name" . }}
  firstID: 0
  replicas: {{ .Values.replicas }}
  selector: {{- include "apus.selector" . | nindent 4 }}
  resources: {{ toJson .Values.resources }}
  size: {{ .Values.persistence.size }}
  sizeKey: persistence.size
{{- if (.Values.dedicatedControllers).enabled }}
- name: {{ include "apus.name" . | trunc 41 | trimSuffix "-" }}-controller
  firstID: 1000
  replicas: {{ .Values.controllers }}
  selector: {app.kubernetes.io/name: apus-controller, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
  resources: {{ toJson .Values.dedicatedControllers.resources }}
  size: {{ .Values.dedicatedControllers.volumeSize }}
  sizeKey: dedicatedControllers.volumeSize
{{- end }}
{{- end }}

{{/* The voters, or with dedicated controllers the default replication factor. */}}
{{- define "apus.replicasMin" -}}
{{ empty (.Values.dedicatedControllers).enabled | ternary .Values.controllers (min 3 .Values.controllers) }}
{{- end }}

{{/* Empty for the namespace's default, which must not get our rights. */}}
{{- define "apus.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- if $account.name }}{{ $account.name }}
{{- else if or $account.create $account.annotations (.Values.rack).enabled }}{{ include "apus.name" . }}{{ end }}
{{- end }}

{{- define "apus.registryPort" -}}
{{ if (.Values.schemaRegistry).enabled }}{{ .Values.schemaRegistry.port | default 8081 }}{{ end }}
{{- end }}

{{- define "apus.labels" -}}
{{ include "apus.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* A single voter can never stop safely, and its topics default to one replica. */}}
{{- define "apus.safeStopWait" -}}
{{ gt (int .Values.controllers) 1 | ternary (int .Values.safeStopWaitSeconds) 0 }}
{{- end }}

{{/* `helm upgrade --reuse-values` does not bring the defaults of new values. */}}
{{- define "apus.missingNodeWait" -}}
{{- $seconds := hasKey .Values "missingNodeWaitSeconds" | ternary .Values.missingNodeWaitSeconds 2592000 }}
{{- eq (include "apus.safeStopWait" .) "0" | ternary 0 (int $seconds) }}
{{- end }}

{{/* The rules that the values schema cannot express. */}}
{{- define "apus.validate" -}}
{{- $values := .Values }}
{{- if lt (int $values.replicas) (include "apus.replicasMin" . | int) }}
  {{- fail "replicas must be at least controllers, or 3 with dedicatedControllers" }}
{{- end }}
{{- if and ($values.rack).enabled (hasKey $values.config "broker.rack") }}
  {{- fail "config cannot set broker.rack with rack.enabled" }}
{{- end }}
{{- $hasRackVariable := or $values.envFrom (toJson $values.env | contains "_BROKER_RACK") }}
{{- if and (gt (get $values.config "min.insync.racks" | int) 1) (not ($values.rack).enabled) (not $hasRackVariable) }}
  {{- fail "min.insync.racks needs rack.enabled" }}
{{- end }}
{{- if and (not ($values.tieredStorage).url) ($values.tieredStorage | default dict | values | compact) }}
  {{- fail "tieredStorage needs its url" }}
{{- end }}
{{- if and $values.external.enabled (lt (len $values.external.brokers) (int $values.replicas)) }}
  {{- fail "external.brokers needs a host and a port for each replica" }}
{{- end }}
{{- if and $values.external.externalTrafficPolicy (eq $values.external.type "ClusterIP") }}
  {{- fail "external.externalTrafficPolicy needs the type LoadBalancer or NodePort" }}
{{- end }}
{{- if and $values.auth.acls (not $values.auth.secretName) }}
  {{- fail "auth.acls needs auth.secretName" }}
{{- end }}
{{- if and (ne $values.tls.clientAuth "none") (not $values.tls.secretName) }}
  {{- fail "tls.clientAuth needs tls.secretName" }}
{{- end }}
{{- if ne (append (values $values.ports) (include "apus.registryPort" .) | toStrings | uniq | len) (len $values.ports | add1) }}
  {{- fail "ports must all differ" }}
{{- end }}
{{- $managed := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "listener.security.protocol.map" }}
{{- $managed = concat $managed (list "controller.quorum.voters" "controller.listener.names" "inter.broker.listener.name") }}
{{- range concat $managed (list "log.dirs" "log.dir" "http.listener" "http.ssl.enable" "super.users" "ssl.client.auth") }}
  {{- if hasKey $values.config . }}
    {{- fail (printf "config cannot set %s: the chart derives it from its other values" .) }}
  {{- end }}
{{- end }}
{{- $data := lookup "v1" "ConfigMap" .Release.Namespace (include "apus.name" .) | dig "data" dict }}
{{- $installed := get $data "controllers" }}
{{- if and $installed (ne (empty $data.dedicatedControllers) (empty ($values.dedicatedControllers).enabled)) }}
  {{- fail "dedicatedControllers.enabled cannot change after the installation: the new voters would have no metadata" }}
{{- end }}
{{- if and $installed (ne $installed (toString $values.controllers)) }}
  {{- fail (printf "controllers must stay %s: the voters of a static quorum cannot change" $installed) }}
{{- end }}
{{- end }}
