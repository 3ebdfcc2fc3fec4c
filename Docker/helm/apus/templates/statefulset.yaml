{{- include "apus.validate" . }}
{{- range include "apus.pools" . | fromYamlArray }}
{{- include "apus.validateUpgrade" (set (omit $) "Pool" .) }}
---
{{ include "apus.statefulSet" (set (omit $) "Pool" .) }}
{{- end }}
