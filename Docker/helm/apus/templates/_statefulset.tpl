{{/* Takes the root context, with one of "apus.pools" as .Pool. */}}
{{- define "apus.statefulSet" -}}
{{- $pool := .Pool }}
{{- $rack := .Values.rack | default dict }}
{{- $zoneLabel := $rack.nodeLabel | default "topology.kubernetes.io/zone" }}
{{- $name := include "apus.name" . }}
{{- $scheme := empty .Values.tls.secretName | ternary "HTTP" "HTTPS" }}
{{- $stopWait := include "apus.safeStopWait" . | int }}
{{- $missingWait := include "apus.missingNodeWait" . | int }}
{{- $gracePeriod := add .Values.terminationGracePeriodSeconds $stopWait }}
{{- $config := list (include "apus.externalRevision" .) }}
{{- range until (include "apus.replicasMin" . | int) }}
  {{- $config = append $config (include "apus.properties" (list $ (add $pool.firstID .))) }}
{{- end }}
{{- $brokers := list "${POD_NAME}" }}
{{- if $pool.firstID }}
  {{- $brokers = list }}
  {{- range until (include "apus.replicasMin" . | int) }}{{ $brokers = append $brokers (printf "%s-%d" $name .) }}{{ end }}
{{- end }}
{{- $internal := printf ".%s:%v" (include "apus.domain" .) .Values.ports.internal }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $pool.name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ $pool.replicas }}
  # No pod is ready before the quorum has formed, so they must start together. With this policy a rolling update deletes a pod even
  # while another is down. The preStop hook keeps the deleted pod's broker running.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- toYaml $pool.selector | nindent 6 }}
  template:
    metadata:
      {{- $labels := merge (dict) $pool.selector (include "apus.nodeSelector" . | fromYaml) (.Values.podLabels | default dict) }}
      labels: {{- toYaml $labels | nindent 8 }}
      annotations:
        # A changed configuration restarts the pods. A changed number of replicas does not.
        checksum/config: {{ toJson $config | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      # Both fields, and always: Kubernetes refills an omitted one from the other, which would keep a deleted account.
      {{- range list "serviceAccount" "serviceAccountName" }}
      {{ . }}: {{ include "apus.serviceAccount" $ | default "default" | quote }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The preStop hook could not kill a broker with process ID 1.
      shareProcessNamespace: true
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
          {{- $term := dict "topologyKey" .Values.topologyKey "labelSelector" (dict "matchLabels" $pool.selector) }}
          {{- if eq .Values.antiAffinity "preferred" }}{{ $term = dict "weight" 100 "podAffinityTerm" $term }}{{ end }}
          {{ .Values.antiAffinity }}DuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
      {{- if $rack.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ quote $zoneLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ eq ($rack.spread | default "required") "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- toYaml $pool.selector | nindent 14 }}
      # Only this container gets a token for the API server. After a reboot, the file is still there.
      initContainers:
        - name: rack
          {{- include "apus.container" . | nindent 10 }}
          command: [sh, -c, '[ -s /tmp/rack ] || apus node-label "$NODE_NAME" "$0" --account /account >/tmp/rack', {{ quote $zoneLabel }}]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          resources: {{- toYaml $pool.resources | nindent 12 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: account, mountPath: /account, readOnly: true}
      {{- end }}
      containers:
        - name: apus
          {{- include "apus.container" . | nindent 10 }}
          {{- if $rack.enabled }}
          command: [sh, -ec, 'read -r rack </tmp/rack; exec apus "$@" --set "broker.rack=$rack"', sh]
          {{- end }}
          args:
            - start
            - --config=/etc/apus/config/$(POD_NAME).{{ empty $pool.firstID | ternary "properties" "conf" }}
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
              value: {{ first $brokers | replace "${POD_NAME}" "$(POD_NAME)" }}.{{ include "apus.domain" . }}:{{ .Values.ports.client }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- $sources := .Values.envFrom | default list }}
          {{- with (.Values.tieredStorage).secretName }}{{ $sources = append $sources (dict "secretRef" (dict "name" .)) }}{{ end }}
          {{- with $sources }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- with include "apus.registryPort" . }}
            - name: registry
              containerPort: {{ . }}
            {{- end }}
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
                    set -- {{ $stopWait }} {{ $missingWait }} {{ int .Values.terminationGracePeriodSeconds }} {{ $pool.firstID }}
                    set -- "$@" {{ include "apus.domain" . }} --timeout 5s {{ include "apus.nodeLogin" . }}
                    set -- "$@" --bootstrap "{{ join (print $internal ",") $brokers }}{{ $internal }}"
                    {{- /* Without comments, so that rewording one restarts no pod. */}}
                    {{- regexReplaceAll "(?m)^ *(#.*)?\r?\n" (.Files.Get "files/pre-stop.sh") "" | replace "\r" "" | trim | nindent 20 }}
          {{- end }}
          resources: {{- toYaml $pool.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/apus}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/apus/config, readOnly: true}
            {{- include "apus.secretMounts" . | indent 12 }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap:
            name: {{ $name }}
        {{- include "apus.secretVolumes" . | indent 8 }}
        {{- if $rack.enabled }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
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
            storage: {{ $pool.size }}
{{- end }}
