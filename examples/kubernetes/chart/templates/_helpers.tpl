{{/*
The name of the cluster, the prefix of every object's name, and the scripts' RELEASE. As a dependency,
the chart appends its name or alias, because its parent and siblings share the Helm release's name.
*/}}
{{- define "quorate.fullname" -}}
{{ .Release.Name }}{{ if not .Chart.IsRoot }}-{{ .Chart.Name | lower | replace "_" "-" }}{{ end }}
{{- end }}

{{/* The labels that select one component. Takes (list $ COMPONENT). */}}
{{- define "quorate.labels" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ include "quorate.fullname" (first .) | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "quorate.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "quorate.fullname" .)) }}
{{- end }}

{{- define "quorate.workerNamespace" -}}
{{ .Values.workers.namespace | default .Release.Namespace }}
{{- end }}

{{/* Empty unless the release runs diskless workers. */}}
{{- define "quorate.hasWorkers" -}}
{{ if or .Values.workers.replicas .Values.workers.autoscaled }}true{{ end }}
{{- end }}

{{/* A NetworkPolicy peer: the pods in one namespace that have these labels. Takes (list NAMESPACE LABELS). */}}
{{- define "quorate.podsIn" -}}
namespaceSelector:
  matchLabels: { kubernetes.io/metadata.name: {{ first . | quote }} }
podSelector:
  matchLabels: {{- last . | nindent 4 }}
{{- end }}

{{/* Pod names and Raft addresses as JSON. Fully qualified names resolve in every namespace. */}}
{{- define "quorate.peers" -}}
{{- $domain := printf "%s.%s.svc.%s" (include "quorate.fullname" .) .Release.Namespace .Values.clusterDomain }}
{{- $peers := dict }}
{{- range until (int .Values.replicas) }}
  {{- $pod := printf "%s-%d" (include "quorate.fullname" $) . }}
  {{- $_ := set $peers $pod (printf "%s.%s:7400" $pod $domain) }}
{{- end }}
{{- toJson $peers }}
{{- end }}

{{/*
The chart's values as JSON, with the pod settings of `workers` or `backup` in place of the top-level
ones. Takes (list $ SECTION).
*/}}
{{- define "quorate.valuesFor" -}}
{{- $values := deepCopy (first .).Values }}
{{- $section := get $values (last .) }}
{{- range $key, $value := pick $section "nodeSelector" "tolerations" "affinity" "env" "podAnnotations" }}
  {{- $_ := set $values $key $value }}
{{- end }}
{{- /* Security contexts are merged, so that setting one field does not drop the restrictions. */}}
{{- range $key, $context := pick $section "podSecurityContext" "containerSecurityContext" }}
  {{- $merged := get $values $key | default dict }}
  {{- range $field, $value := $context }}{{ $_ := set $merged $field $value }}{{ end }}
  {{- $_ := set $values $key $merged }}
{{- end }}
{{- toJson $values }}
{{- end }}

{{/*
Keeps replicas apart. While fewer than `minDomains` nodes or zones are eligible, the scheduler counts
the missing ones as empty, so that a drain cannot make it put a second replica on a node.
*/}}
{{- define "quorate.replicaPlacement" -}}
{{- $minDomains := dict .Values.topologyKey 1 }}
{{- if not .Values.allowSharedNodes }}
  {{- $_ := set $minDomains .Values.topologyKey 3 }}
  {{- /* No cluster has more than five replicas. */}}
  {{- $_ := set $minDomains "kubernetes.io/hostname" 5 }}
{{- end -}}
topologySpreadConstraints:
  {{- range $key, $count := $minDomains }}
  - topologyKey: {{ quote $key }}
    maxSkew: 1
    minDomains: {{ $count }}
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: {{- include "quorate.labels" (list $ "replica") | nindent 8 }}
  {{- end }}
{{- end }}

{{- define "quorate.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.affinity }}
affinity: {{ toJson . }}
{{- end }}
securityContext: {{ toJson .Values.podSecurityContext }}
{{- end }}

{{- define "quorate.container" -}}
image: {{ required "image is required: pass --set image=NAME:TAG" .Values.image | quote }}
securityContext: {{ toJson .Values.containerSecurityContext }}
{{- end }}

{{- define "quorate.volumes" -}}
- { name: tls, secret: { secretName: {{ include "quorate.tlsSecret" . | quote }} } }
- { name: tmp, emptyDir: {} }
{{- end }}

{{- define "quorate.volumeMounts" -}}
- { name: tls, mountPath: /tls, readOnly: true }
- { name: tmp, mountPath: /tmp }
{{- end }}

{{- define "quorate.env" -}}
- { name: CLUSTER, value: {{ include "quorate.fullname" . | quote }} }
- { name: PEERS, value: {{ include "quorate.peers" . | quote }} }
- { name: TLS_SERVER_NAME, value: {{ .Values.tls.serverName | quote }} }
{{- range .Values.env }}
  {{- if has .name (list "CLUSTER" "DATA_DIR" "MAINTENANCE" "PEERS" "POD_IP" "POD_NAME" "ROLE" "TLS_SERVER_NAME") }}
    {{- fail (printf "env must not contain %s, because the chart sets it" .name) }}
  {{- end }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* There is no liveness probe: the process exits when its replica stops. */}}
{{- define "quorate.http" -}}
ports: [{ name: http, containerPort: 8000 }]
readinessProbe:
  httpGet: { path: /ready, port: http }
  periodSeconds: {{ .Values.readinessPeriodSeconds }}
  timeoutSeconds: 3
lifecycle:
  preStop: { exec: { command: [sleep, {{ .Values.preStopSeconds | quote }}] } }
{{- end }}

{{/* A PersistentVolumeClaim spec. Takes a `storage` value. */}}
{{- define "quorate.claim" -}}
accessModes: [ReadWriteOnce]
resources: { requests: { storage: {{ .size | quote }} } }
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}
