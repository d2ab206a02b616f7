{{- /* Records the applied values, and rejects changes that are only safe as part of a procedure. */}}
{{- $name := printf "%s-state" (include "quorate.fullname" .) }}
{{- $applied := (lookup "v1" "ConfigMap" .Release.Namespace $name).data }}
{{- $replicas := toString (int .Values.replicas) }}
{{- $isScript := eq (int .Values.scriptRevision) .Release.Revision }}

{{- if and (not $applied) (not (has $replicas (list "3" "5"))) }}
  {{- fail (printf "replicas must be 3 or 5, got %v" .Values.replicas) }}
{{- end }}

{{- if and $applied (not $isScript) }}
  {{- if ne $replicas $applied.replicas }}
    {{- fail (printf "the cluster has %s replicas, but these values specify %s: correct the values, or use scripts/scale.sh" $applied.replicas $replicas) }}
  {{- end }}
  {{- if ne (toString .Values.maintenance) $applied.maintenance }}
    {{- fail (printf "maintenance must stay %s: only scripts/restore.sh and scripts/recover.sh change it" $applied.maintenance) }}
  {{- end }}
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

{{- if .Values.bootstrap }}
  {{- $mayHaveHadData := .Release.IsUpgrade }}
  {{- range until 5 }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" (include "quorate.fullname" $) .) }}
      {{- $mayHaveHadData = true }}
    {{- end }}
  {{- end }}
  {{- $isInstalling := and $applied (eq $applied.bootstrap "true") }}
  {{- if and (or $applied $mayHaveHadData) (not $isInstalling) }}
    {{- fail "bootstrap cannot be enabled for a cluster that already existed: if its data is lost, use scripts/restore.sh" }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" (list . "state") | nindent 4 }}
  annotations:
    # Outlives `helm uninstall`, like the volumes, so that reinstalling does not bootstrap.
    helm.sh/resource-policy: keep
data:
  replicas: {{ quote $replicas }}
  bootstrap: {{ quote .Values.bootstrap }}
  maintenance: {{ quote .Values.maintenance }}
  tlsSecret: {{ include "quorate.tlsSecret" . | quote }}
  tlsServerName: {{ quote .Values.tls.serverName }}
  workerNamespace: {{ include "quorate.workerNamespace" . | quote }}
