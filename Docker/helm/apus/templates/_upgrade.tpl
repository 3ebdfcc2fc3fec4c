{{/* Comparisons with the installed release. `lookup` finds nothing under `helm template`, so they pass there. */}}

{{/* The bytes in a Kubernetes quantity. The API server rewrites quantities, for example 1.5Gi as 1536Mi. */}}
{{- define "apus.bytes" -}}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 }}
{{- $factor := 1.0 }}
{{- range list "Ki" "Mi" "Gi" "Ti" "Pi" "Ei" }}{{ $factor = mulf $factor 1024 }}{{ $_ := set $factors . $factor }}{{ end }}
{{- mulf (regexFind "^[0-9.]+" .) (get $factors (regexFind "[A-Za-z]*$" .)) | printf "%.0f" }}
{{- end }}

{{- define "apus.validateUpgrade" -}}
{{- $name := .Pool.name }}
{{- $kubectl := printf "kubectl --namespace %s" .Release.Namespace }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $claim := (first .spec.volumeClaimTemplates).spec }}
  {{- $class := $claim.storageClassName | default "" }}
  {{- if ne $class ($.Values.persistence.storageClass | default "") }}
    {{- fail (printf "persistence.storageClass must stay %q: Kubernetes cannot move a volume to another class" $class) }}
  {{- end }}
  {{- $old := toString $claim.resources.requests.storage }}
  {{- $new := $.Pool.size }}
  {{- $growth := subf (include "apus.bytes" $new) (include "apus.bytes" $old) }}
  {{- if lt $growth 0.0 }}
    {{- fail (printf "%s must be at least %s: Kubernetes cannot shrink a volume" $.Pool.sizeKey $old) }}
  {{- else if gt $growth 0.0 }}
    {{- $claims := list }}
    {{- range until (int .spec.replicas) }}{{ $claims = append $claims (printf "data-%s-%d" $name .) }}{{ end }}
    {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $new))) | toJson }}
    {{- $steps := printf "%s patch pvc %s --patch '%s'" $kubectl (join " " $claims) $patch }}
    {{- $steps = printf "%s\n  %s delete statefulset %s --cascade=orphan" $steps $kubectl $name }}
    {{- $cause := printf "%s: Kubernetes cannot change a StatefulSet's volume size from %s to %s" $.Pool.sizeKey $old $new }}
    {{- fail (printf "%s. Run these commands, which stop no pod, and upgrade again:\n  %s" $cause $steps) }}
  {{- end }}
  {{- /* The installed pods stop under the hook that they started with. */}}
  {{- $isHeld := ge (int .spec.template.spec.terminationGracePeriodSeconds) (int (include "apus.missingNodeWait" $)) }}
  {{- $ready := int (dig "status" "readyReplicas" 0 .) }}
  {{- if and (not $isHeld) (lt $ready (int .spec.replicas)) }}
    {{- $cause := printf "only %d of %d pods are ready, and the installed pods would not wait for the rest" $ready (int .spec.replicas) }}
    {{- fail (printf "%s. Repair the cluster first, or accept the risk of an outage with --set missingNodeWaitSeconds=0" $cause) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Counts the upgrades that changed the external address of an existing broker that is not a voter. */}}
{{- define "apus.externalRevision" -}}
{{- $name := include "apus.name" . }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" dict }}
{{- $step := 0 }}
{{- range untilStep (include "apus.replicasMin" . | int) (int .Values.replicas) 1 }}
  {{- $old := get $installed (printf "%s-%d.properties" $name .) }}
  {{- $pattern := "(?m)^advertised.listeners=.*$" }}
  {{- if and $old (ne (regexFind $pattern $old) (include "apus.properties" (list $ .) | regexFind $pattern)) }}{{ $step = 1 }}{{ end }}
{{- end }}
{{- add (get $installed "externalRevision" | default 0) $step }}
{{- end }}
