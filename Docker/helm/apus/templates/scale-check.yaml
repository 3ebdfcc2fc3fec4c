{{- /* Stops an upgrade that would remove a broker with replicas. */}}
{{- $name := include "apus.name" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- if gt $installed (int .Values.replicas) }}
apiVersion: v1
kind: Pod
metadata:
  # Helm's error shows only this name.
  name: {{ trunc 44 $name | trimSuffix "-" }}-decommission-first
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- .Values.podLabels | default dict | toYaml | nindent 4 }}
  annotations:
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
    {{- dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" | toYaml | nindent 4 }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  nodeSelector: {{- toYaml .Values.nodeSelector | nindent 4 }}
  tolerations: {{- toYaml .Values.tolerations | nindent 4 }}
  imagePullSecrets:
    {{- range .Values.image.pullSecrets }}
    - name: {{ quote . }}
    {{- end }}
  containers:
    - name: check
      {{- include "apus.container" . | nindent 6 }}
      resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: "1", memory: 1Gi}}
      env:
        - name: APUS_BOOTSTRAP
          value: {{ range until $installed }}{{ if . }},{{ end }}{{ $name }}-{{ . }}.{{ include "apus.domain" $ }}:{{ $.Values.ports.internal }}{{ end }}
      command:
        - sh
        - -ec
        - |
          partitions=$(apus cluster leaders --brief --json {{ include "apus.nodeLogin" . }})
          for node in {{ untilStep (int .Values.replicas) $installed 1 | join " " }}; do
            if echo "$partitions" | tr -d ' \n' | grep -Eq "\"replicas\":\[([0-9]+,)*$node[],]"; then
              echo "broker $node still has replicas: run \`apus cluster decommission $node\` before you lower replicas"
              exit 1
            fi
          done
      volumeMounts: {{- include "apus.secretMounts" . | indent 8 }}
  volumes: {{- include "apus.secretVolumes" . | indent 4 }}
{{- end }}
