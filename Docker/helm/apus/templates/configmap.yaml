{{- include "apus.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
data:
  controllers: {{ .Values.controllers | quote }}
  externalRevision: {{ include "apus.externalRevision" . | quote }}
  {{- range until (int .Values.replicas) }}
  {{ include "apus.name" $ }}-{{ . }}.properties: |
    {{- include "apus.properties" (list $ .) | nindent 4 }}
  {{- end }}
