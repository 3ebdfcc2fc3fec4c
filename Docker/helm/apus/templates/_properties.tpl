{{/* One node's server.properties. Takes (list ROOT NODE_ID). */}}
{{- define "apus.properties" -}}
{{- $root := first . }}
{{- $id := last . }}
{{- $values := $root.Values }}
{{- $ports := $values.ports }}
{{- $name := include "apus.name" $root }}
{{- $domain := include "apus.domain" $root }}
{{- $quorum := include "apus.pools" $root | fromYamlArray | last }}
{{- $place := sub $id $quorum.firstID }}
{{- $isVoter := and (ge $place 0) (lt $place (int $values.controllers)) }}
{{- $isBroker := not (and $isVoter $quorum.firstID) }}
{{- $pod := ternary (printf "%s-%d" $name $id) (printf "%s-%d" $quorum.name $place) $isBroker }}

{{- $listeners := list }}
{{- $advertised := list }}
{{- range append (ternary (list "client" "internal") (list) $isBroker) (ternary "controller" "" $isVoter) | compact }}
  {{- $listeners = append $listeners (printf "%s://:%v" (upper .) (get $ports .)) }}
  {{- $advertised = append $advertised (printf "%s://%s.%s:%v" (upper .) $pod $domain (get $ports .)) }}
{{- end }}
{{- if and $values.external.enabled $isBroker }}
  {{- $broker := index $values.external.brokers $id }}
  {{- $listeners = append $listeners (printf "EXTERNAL://:%v" $ports.external) }}
  {{- $advertised = append $advertised (printf "EXTERNAL://%s:%v" $broker.host $broker.port) }}
{{- end }}

{{- $voters := list }}
{{- range until (int $values.controllers) }}
  {{- $voters = append $voters (printf "%d@%s-%d.%s:%v" (add $quorum.firstID .) $quorum.name . $domain $ports.controller) }}
{{- end }}

{{- $protocol := print (empty $values.auth.secretName | ternary "" "SASL_") (empty $values.tls.secretName | ternary "PLAINTEXT" "SSL") -}}
node.id={{ $id }}
process.roles={{ list (ternary "broker" "" $isBroker) (ternary "controller" "" $isVoter) | compact | join "," }}
controller.quorum.voters={{ join "," $voters }}
listeners={{ join "," $listeners }}
advertised.listeners={{ join "," $advertised }}
listener.security.protocol.map=CLIENT:{{ $protocol }},INTERNAL:{{ $protocol }},CONTROLLER:{{ $protocol }},EXTERNAL:{{ $protocol }}
inter.broker.listener.name=INTERNAL
controller.listener.names=CONTROLLER

{{- if $values.tls.secretName }}
ssl.certificate.location=/etc/apus/tls/tls.crt
ssl.key.location=/etc/apus/tls/tls.key
ssl.ca.location=/etc/apus/tls/ca.crt
http.ssl.enable=true
listener.name.client.ssl.client.auth={{ $values.tls.clientAuth }}
{{- if $values.external.enabled }}
listener.name.external.ssl.client.auth={{ $values.tls.clientAuth }}
{{- end }}
listener.name.internal.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
{{- end }}

{{- /* These depend on `controllers`, which is constant, so that adding brokers does not change them. */}}
{{- $defaults := dict "default.replication.factor" (min 3 $values.controllers) "min.insync.replicas" (min 2 $values.controllers) }}
{{- if $values.auth.secretName }}
{{- $_ := set $defaults "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256" }}
config.providers=dir
sasl.scram.initial.users.file=/etc/apus/auth/users
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
sasl.mechanism.controller.protocol=SCRAM-SHA-512
{{- range list "internal" "controller" }}
listener.name.{{ . }}.sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.{{ . }}.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="apus-node" password="${dir:/etc/apus/auth:node-password}";
{{- end }}
{{- end }}

{{- if $values.auth.acls }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:apus-node{{ range $values.auth.superUsers }};User:{{ . }}{{ end }}
{{- end }}

{{- if ($values.tieredStorage).url }}
  {{- $_ := set $defaults "remote.log.storage.system.enable" true }}
  {{- $keys := dict "url" "url" "region" "s3.region" "endpoint" "s3.endpoint" "instanceCredentials" "s3.instance.credentials.enable" }}
  {{- range $value, $key := $keys }}
    {{- with get $values.tieredStorage $value }}{{ $_ := set $defaults (print "remote.storage." $key) . }}{{ end }}
  {{- end }}
{{- end }}
{{- with and $isBroker (include "apus.registryPort" $root) }}{{ $_ := set $defaults "schema.registry.listener" (print ":" .) }}{{ end }}
{{- if ($values.selfRepair).enabled }}
  {{- $_ := set $defaults "replica.repair.delay.ms" ($values.selfRepair.delaySeconds | default 900 | mul 1000) }}
{{- end }}

{{- /* Helm reads numbers as floats. toJson prints 604800000 where toString prints 6.048e+08. */}}
{{- range $key, $value := mergeOverwrite $defaults $values.config }}
{{ $key }}={{ ternary $value (toJson $value) (kindIs "string" $value) | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}
