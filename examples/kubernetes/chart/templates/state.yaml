{{- /* Records the applied values, and rejects a replica count that scripts/scale.sh has not prepared. */}}
{{- $name := printf "%s-state" (include "quorate.fullname" .) }}
{{- $applied := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict }}
{{- $control := (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-control" (include "quorate.fullname" .))).data | default dict }}
{{- $replicas := toString (int .Values.replicas) }}

{{- if not (has $replicas (list "3" "5")) }}
  {{- fail (printf "replicas must be 3 or 5, got %v" .Values.replicas) }}
{{- end }}
{{- $expected := $control.scalingTo | default $applied.replicas | default $replicas }}
{{- /* Until the cluster has formed, the count may be corrected, such as for a lack of nodes. */}}
{{- if and (ne $replicas $expected) (ne (toString $control.bootstrap) "pending") }}
  {{- fail (printf "the cluster must have %s replicas, but these values specify %s: correct the values, or run \"scripts/scale.sh %s\"" $expected $replicas $replicas) }}
{{- end }}

{{- /* `helm template` and `helm lint` find no objects at all, not even this ServiceAccount. */}}
{{- if lookup "v1" "ServiceAccount" .Release.Namespace "default" }}
  {{- $secret := include "quorate.tlsSecret" . }}
  {{- $files := (lookup "v1" "Secret" .Release.Namespace $secret).data | default dict }}
  {{- range list "ca.crt" "tls.crt" "tls.key" }}
    {{- if not (hasKey $files .) }}
      {{- fail (printf "the Secret %s must exist and contain %s" $secret .) }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" (list . "state") | nindent 4 }}
  annotations:
    # Outlives `helm uninstall`, like the volumes, so that a reinstall keeps the replica count.
    helm.sh/resource-policy: keep
data:
  replicas: {{ quote $replicas }}
  tlsSecret: {{ include "quorate.tlsSecret" . | quote }}
  tlsServerName: {{ quote .Values.tls.serverName }}
  workerNamespace: {{ include "quorate.workerNamespace" . | quote }}
