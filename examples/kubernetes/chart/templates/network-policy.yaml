{{- /* Anyone who can reach the Raft port can force elections, even without a certificate. */}}
{{- if .Values.networkPolicy.enabled }}
{{- $name := include "quorate.fullname" . }}
{{- $workerNamespace := include "quorate.workerNamespace" . }}
{{- $namespaces := dict "replica" .Release.Namespace }}
{{- if include "quorate.hasWorkers" . }}
  {{- $_ := set $namespaces "worker" $workerNamespace }}
{{- end }}
{{- range $component, $namespace := $namespaces }}
{{- $labels := include "quorate.labels" (list $ $component) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-{{ $component }}s
  namespace: {{ quote $namespace }}
  labels: {{- $labels | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- $labels | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ protocol: TCP, port: 7400 }]
      from:
        {{- range list "replica" "backup" }}
        - {{- include "quorate.podsIn" (list $.Release.Namespace (include "quorate.labels" (list $ .))) | nindent 10 }}
        {{- end }}
        - {{- include "quorate.podsIn" (list $workerNamespace (include "quorate.labels" (list $ "worker"))) | nindent 10 }}
        # The scripts' temporary pods.
        - {{- include "quorate.podsIn" (list $.Release.Namespace (printf "quorate/tools: %q" $name)) | nindent 10 }}
        {{- range $.Values.networkPolicy.peers }}
        - {{ toJson . }}
        {{- end }}
    # A policy denies whatever it does not list, so this rule lists every other port.
    - ports:
        - { protocol: TCP, port: 1, endPort: 7399 }
        - { protocol: TCP, port: 7401, endPort: 65535 }
        - { protocol: UDP }
        - { protocol: SCTP }
        # Keeps the HTTP port open with a network plugin that ignores endPort.
        - { protocol: TCP, port: http }
{{- end }}
{{- end }}
