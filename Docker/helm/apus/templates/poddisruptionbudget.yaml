{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  selector:
    matchLabels: {{- include "apus.selector" . | nindent 6 }}
{{- end }}
