{{- include "apus.validate" . }}
{{- include "apus.validateUpgrade" . }}
{{- $name := include "apus.name" . }}
{{- $scheme := empty .Values.tls.secretName | ternary "HTTP" "HTTPS" }}
{{- $stopWait := include "apus.safeStopWait" . | int }}
{{- $missingWait := include "apus.missingNodeWait" . | int }}
{{- $gracePeriod := add .Values.terminationGracePeriodSeconds $stopWait }}
{{- $config := list (include "apus.externalRevision" .) }}
{{- range until (int .Values.controllers) }}{{ $config = append $config (include "apus.properties" (list $ .)) }}{{ end }}
{{- $secrets := dict "tls" .Values.tls.secretName "auth" .Values.auth.secretName -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ .Values.replicas }}
  # No pod is ready before the quorum has formed, so they must start together. With this policy a rolling update deletes a pod even
  # while another is down. The preStop hook keeps the deleted pod's broker running.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "apus.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "apus.selector" . | nindent 8 }}
      annotations:
        # A changed configuration restarts the pods. A changed number of replicas does not.
        checksum/config: {{ toJson $config | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add $gracePeriod $missingWait }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- $labels := include "apus.selector" . | fromYaml }}
          {{- $term := dict "topologyKey" .Values.topologyKey "labelSelector" (dict "matchLabels" $labels) }}
          {{- if eq .Values.antiAffinity "preferred" }}{{ $term = dict "weight" 100 "podAffinityTerm" $term }}{{ end }}
          {{ .Values.antiAffinity }}DuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
      containers:
        - name: apus
          image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - start
            - --config=/etc/apus/config/$(POD_NAME).properties
            {{- with .Values.clusterId }}
            - --cluster-id={{ . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The image's default listeners would override the file's.
            - name: APUS_IMAGE_LISTENERS
              value: ""
            - name: APUS_IMAGE_ADVERTISED_LISTENERS
              value: ""
            # A subdirectory, because the root of a volume may hold lost+found.
            - name: APUS_LOG_DIRS
              value: /var/lib/apus/data
            - name: APUS_HTTP_LISTENER
              value: ":{{ .Values.ports.http }}"
            # For commands run with kubectl exec.
            - name: APUS_BOOTSTRAP
              value: $(POD_NAME).{{ include "apus.domain" . }}:{{ .Values.ports.client }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            {{- range $listener, $port := omit .Values.ports (ternary "" "external" .Values.external.enabled) }}
            - name: {{ $listener }}
              containerPort: {{ $port }}
            {{- end }}
          # /healthz does not depend on other nodes, so a pod that waits for the quorum is not restarted.
          # A broker that fails these probes must not get the pod's long grace period.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: {{ div .Values.startupTimeoutSeconds 5 }}
            terminationGracePeriodSeconds: {{ $gracePeriod }}
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ $gracePeriod }}
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- if $stopWait }}
          # The script is part of the pod, because a rollback could take it out of the ConfigMap.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    set -- {{ $stopWait }} {{ $missingWait }} --timeout 5s
                    {{- printf " --bootstrap \"${POD_NAME}.%s:%v\"" (include "apus.domain" .) .Values.ports.internal }}
                    {{- if .Values.tls.secretName }}
                    set -- "$@" --tls-ca /etc/apus/tls/ca.crt --tls-cert /etc/apus/tls/tls.crt --tls-key /etc/apus/tls/tls.key
                    {{- end }}
                    {{- if .Values.auth.secretName }}
                    set -- "$@" --sasl-mechanism SCRAM-SHA-512 --username apus-node --password-file /etc/apus/auth/node-password
                    {{- end }}
                    {{- /* Without comments, so that rewording one restarts no pod. */}}
                    {{- regexReplaceAll "(?m)^ *(#.*)?\r?\n" (.Files.Get "files/pre-stop.sh") "" | replace "\r" "" | trim | nindent 20 }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/apus}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/apus/config, readOnly: true}
            {{- range $volume, $secret := $secrets }}
            {{- if $secret }}
            - {name: {{ $volume }}, mountPath: /etc/apus/{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap:
            name: {{ $name }}
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret:
            secretName: {{ quote $secret }}
            defaultMode: 0440
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
