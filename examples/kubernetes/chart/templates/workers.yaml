{{- if include "quorate.hasWorkers" . }}
{{- $labels := include "quorate.labels" (list . "worker") }}
{{- $pod := dict "Values" (include "quorate.valuesFor" (list . "workers") | fromJson) "Release" .Release "Chart" .Chart }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "quorate.fullname" . }}-workers
  namespace: {{ include "quorate.workerNamespace" . }}
  labels: {{- $labels | nindent 4 }}
spec:
  {{- if not .Values.workers.autoscaled }}
  replicas: {{ .Values.workers.replicas }}
  {{- end }}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- with $pod.Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "quorate.pod" $pod | nindent 6 }}
      containers:
        - name: worker
          {{- include "quorate.container" $pod | nindent 10 }}
          {{- include "quorate.http" . | nindent 10 }}
          resources: {{ toJson .Values.workers.resources }}
          env:
            {{- include "quorate.env" $pod | nindent 12 }}
            - { name: ROLE, value: worker }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
          volumeMounts: {{- include "quorate.volumeMounts" . | nindent 12 }}
      volumes: {{- include "quorate.volumes" . | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.fullname" . }}-workers
  namespace: {{ include "quorate.workerNamespace" . }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports: [{ name: http, port: 80, targetPort: http }]
{{- end }}
