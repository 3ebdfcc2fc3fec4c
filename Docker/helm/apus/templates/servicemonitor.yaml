{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (dict) .Values.serviceMonitor.labels (include "apus.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "apus.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The alert rules and the dashboard expect one job per cluster, with a name that begins with "apus".
      relabelings:
        - targetLabel: job
          replacement: apus/{{ .Release.Namespace }}/{{ .Release.Name }}
      {{- with .Values.tls.secretName }}
      scheme: https
      tlsConfig:
        # Prometheus connects by IP address. All pods have the same certificate.
        serverName: {{ include "apus.name" $ }}-0.{{ include "apus.domain" $ }}
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
      {{- end }}
{{- end }}
