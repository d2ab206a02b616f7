{{- $labels := include "quorate.labels" (list . "replica") }}
# Gives each replica a stable DNS name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.fullname" . }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  # Replicas must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports: [{ name: raft, port: 7400 }]
---
# Routes client requests to ready replicas.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.fullname" . }}-http
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports: [{ name: http, port: 80, targetPort: http }]
