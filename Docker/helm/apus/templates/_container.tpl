{{/* What the chart's containers share. */}}

{{- define "apus.container" -}}
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- define "apus.secretMounts" }}
{{- range $volume := list "auth" "tls" }}
{{- if (get $.Values $volume).secretName }}
- {name: {{ $volume }}, mountPath: /etc/apus/{{ $volume }}, readOnly: true}
{{- end }}
{{- end }}
{{- end }}

{{- define "apus.secretVolumes" }}
{{- range $volume := list "auth" "tls" }}
{{- with (get $.Values $volume).secretName }}
- {name: {{ $volume }}, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- end }}
{{- end }}

{{/* The flags with which a command logs in to the internal listener. */}}
{{- define "apus.nodeLogin" -}}
{{ if .Values.tls.secretName }} --tls-ca /etc/apus/tls/ca.crt --tls-cert /etc/apus/tls/tls.crt --tls-key /etc/apus/tls/tls.key{{ end -}}
{{ if .Values.auth.secretName }} --sasl-mechanism SCRAM-SHA-512 --username apus-node --password-file /etc/apus/auth/node-password{{ end -}}
{{- end }}
