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
{{- if lt (int $values.replicas) (int $values.controllers) }}
  {{- fail "replicas must be at least controllers" }}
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
{{- if ne (values $values.ports | toStrings | uniq | len) (len $values.ports) }}
  {{- fail "ports must all differ" }}
{{- end }}
{{- $managed := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "listener.security.protocol.map" }}
{{- $managed = concat $managed (list "controller.quorum.voters" "controller.listener.names" "inter.broker.listener.name") }}
{{- range concat $managed (list "log.dirs" "log.dir" "http.listener" "http.ssl.enable" "super.users" "ssl.client.auth") }}
  {{- if hasKey $values.config . }}
    {{- fail (printf "config cannot set %s: the chart derives it from its other values" .) }}
  {{- end }}
{{- end }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "apus.name" .) | dig "data" "controllers" "" }}
{{- if and $installed (ne $installed (toString $values.controllers)) }}
  {{- fail (printf "controllers must stay %s: the voters of a static quorum cannot change" $installed) }}
{{- end }}
{{- end }}
