{{- $account := include "apus.serviceAccount" . }}
{{- if and $account (or (.Values.serviceAccount).create (not (.Values.serviceAccount).name)) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote $account }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
  annotations: {{- (.Values.serviceAccount).annotations | default dict | toYaml | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
{{- if and (.Values.rack).enabled (dig "createRole" true (.Values.rack | default dict)) }}
{{- $role := printf "%s:%s:nodes" .Release.Namespace (include "apus.name" .) | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "apus.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "apus.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $account }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
