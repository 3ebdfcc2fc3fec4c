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
  {{- range $pool := include "apus.pools" . | fromYamlArray | rest }}
  dedicatedControllers: "true"
  {{- /* The preStop hook takes each .properties file for a broker. */}}
  {{- range until (int $pool.replicas) }}
  {{ $pool.name }}-{{ . }}.conf: |
    {{- include "apus.properties" (list $ (add $pool.firstID .)) | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- range until (int .Values.replicas) }}
  {{ include "apus.name" $ }}-{{ . }}.properties: |
    {{- include "apus.properties" (list $ .) | nindent 4 }}
  {{- end }}
