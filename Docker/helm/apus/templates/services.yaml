{{- $name := include "apus.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  # The voters must resolve each other's names before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "apus.nodeSelector" . | nindent 4 }}
  ports:
    {{- range $listener, $port := omit .Values.ports "external" }}
    - {name: {{ $listener }}, port: {{ $port }}, targetPort: {{ $listener }}}
    {{- end }}
---
# The bootstrap address.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  selector: {{- include "apus.selector" . | nindent 4 }}
  ports:
    - {name: client, port: {{ .Values.ports.client }}, targetPort: client}
    {{- with include "apus.registryPort" . }}
    - {name: registry, port: {{ . }}, targetPort: registry}
    {{- end }}
{{- $external := .Values.external }}
{{- range $id, $broker := $external.brokers }}
{{- if and $external.enabled (lt $id (int $.Values.replicas)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $id }}-external
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "apus.labels" $ | nindent 4 }}
  annotations: {{- merge (dict) ($broker.annotations | default dict) $external.annotations | toYaml | nindent 4 }}
spec:
  type: {{ $external.type }}
  {{- with $external.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  # Cluster metadata, not the readiness probe, tells clients when to use this broker.
  publishNotReadyAddresses: true
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{- include "apus.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - name: external
      port: {{ $broker.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ $broker.port }}
      {{- end }}
{{- end }}
{{- end }}
