{{- if .Values.podDisruptionBudget.enabled }}
{{- range include "apus.pools" . | fromYamlArray }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "apus.labels" $ | nindent 4 }}
spec:
  maxUnavailable: {{ min $.Values.podDisruptionBudget.maxUnavailable (empty .firstID | ternary 1000 1) }}
  selector:
    matchLabels: {{- toYaml .selector | nindent 6 }}
{{- end }}
{{- end }}
