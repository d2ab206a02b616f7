{{- $labels := include "quorate.labels" (list . "replica") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.fullname" . }}
  labels: {{- $labels | nindent 4 }}
spec:
  serviceName: {{ include "quorate.fullname" . }}
  replicas: {{ .Values.replicas }}
  # No replica becomes ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # Readiness does not show whether the cluster can spare a replica. scripts/upgrade.sh checks
  # that before it restarts each pod.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add 30 .Values.preStopSeconds }}
      {{- include "quorate.replicaPlacement" . | nindent 6 }}
      initContainers:
        # Exits at once, unless the scripts have put this pod in maintenance mode. Then it keeps the
        # replica from starting, and the scripts use it to work on the volume.
        - name: maintenance
          {{- include "quorate.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              case " $MAINTENANCE " in *" all "* | *" $POD_NAME "*) ;; *) exit 0 ;; esac
              echo "In maintenance mode. Run scripts/status.sh to find out why."
              trap 'exit 1' TERM
              : >/tmp/idle
              sleep infinity &
              wait $!
          resources: {{ toJson .Values.resources }}
          env:
            {{- include "quorate.env" . | nindent 12 }}
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - name: MAINTENANCE
              valueFrom: { configMapKeyRef: { name: {{ include "quorate.fullname" . }}-control, key: maintenance, optional: true } }
          volumeMounts:
            {{- include "quorate.volumeMounts" . | nindent 12 }}
            - { name: data, mountPath: /data }
      containers:
        - name: replica
          {{- include "quorate.container" . | nindent 10 }}
          {{- include "quorate.http" . | nindent 10 }}
          resources: {{ toJson .Values.resources }}
          env:
            {{- include "quorate.env" . | nindent 12 }}
            - { name: ROLE, value: replica }
            - { name: DATA_DIR, value: /data/replica }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          volumeMounts:
            {{- include "quorate.volumeMounts" . | nindent 12 }}
            - { name: data, mountPath: /data }
      volumes: {{- include "quorate.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: {{- include "quorate.claim" .Values.storage | nindent 8 }}
