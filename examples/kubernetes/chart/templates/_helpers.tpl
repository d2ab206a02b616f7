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

{{/* Keeps replicas apart, in addition to the user's own affinity rules. */}}
{{- define "quorate.replicaPlacement" -}}
{{- $node := "kubernetes.io/hostname" }}
{{- $selector := dict "matchLabels" (include "quorate.labels" (list . "replica") | fromYaml) }}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- if not .Values.allowSharedNodes }}
  {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- $rules := $affinity.podAntiAffinity | default dict }}
  {{- $term := dict "topologyKey" $node "labelSelector" $selector }}
  {{- $_ := set $rules $required (append (get $rules $required | default list) $term) }}
  {{- $_ := set $affinity "podAntiAffinity" $rules }}
{{- end -}}
affinity: {{ toJson $affinity }}
{{- if or .Values.allowSharedNodes (ne .Values.topologyKey $node) }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: {{ .Values.topologyKey }}
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    {{- if not .Values.allowSharedNodes }}
    # Otherwise, draining one of three zones would move a majority into one of the other two.
    minDomains: 3
    {{- end }}
    labelSelector: {{ toJson $selector }}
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
  {{- if has .name (list "BOOTSTRAP" "CLUSTER" "DATA_DIR" "PEERS" "POD_IP" "POD_NAME" "ROLE" "TLS_SERVER_NAME") }}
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
