{{- $cronJob := lookup "batch/v1" "CronJob" .Release.Namespace (printf "%s-backup" (include "quorate.fullname" .)) }}
{{- if not (or .Values.backup.schedule (dig "spec" "suspend" true $cronJob)) }}
  {{- fail "these values would stop the scheduled backups: set backup.schedule, to \"never\" if that is intended" }}
{{- end }}
{{- /* Helm would not delete a CronJob that a failed upgrade has created, so "never" suspends it. */}}
{{- $isStopped := eq .Values.backup.schedule "never" }}
{{- if and .Values.backup.schedule (or $cronJob (not $isStopped)) }}
{{- $labels := include "quorate.labels" (list . "backup") }}
{{- $pod := dict "Values" (include "quorate.valuesFor" (list . "backup") | fromJson) "Release" .Release "Chart" .Chart }}
{{- if not $isStopped }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "quorate.fullname" . }}-backups
  labels: {{- $labels | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "quorate.claim" .Values.backup.storage | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "quorate.fullname" . }}-backup
  labels: {{- $labels | nindent 4 }}
spec:
  schedule: {{ ternary "@yearly" .Values.backup.schedule $isStopped | quote }}
  suspend: {{ $isStopped }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A stuck job would block all later ones.
      activeDeadlineSeconds: 7200
      template:
        metadata:
          labels: {{- $labels | nindent 12 }}
          {{- with $pod.Values.podAnnotations }}
          annotations: {{ toJson . }}
          {{- end }}
        spec:
          {{- include "quorate.pod" $pod | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "quorate.container" $pod | nindent 14 }}
              resources: {{ toJson .Values.backup.resources }}
              env: {{- include "quorate.env" $pod | nindent 16 }}
              command:
                - sh
                - -ec
                - |
                  file=/backups/$(date -u +%Y%m%dT%H%M%SZ).tar.gz
                  rm -f /backups/*.unverified* # Left by failed jobs.
                  for address in {{ include "quorate.peers" . | fromJson | values | sortAlpha | join " " }}; do
                    node_modules/.bin/quorate backup "$address" "$file.unverified" \
                      --tls-ca /tls/ca.crt --tls-cert /tls/tls.crt --tls-key /tls/tls.key \
                      --tls-server-name {{ squote .Values.tls.serverName }} && break
                  done
                  node_modules/.bin/quorate inspect "$file.unverified"
                  mv "$file.unverified" "$file"
                  # Old backups are deleted only after the new one has been verified.
                  ls -r /backups/*Z.tar.gz | tail -n +{{ add1 .Values.backup.keep }} | xargs rm -f
              volumeMounts:
                {{- include "quorate.volumeMounts" . | nindent 16 }}
                - { name: backups, mountPath: /backups }
          volumes:
            {{- include "quorate.volumes" . | nindent 12 }}
            - { name: backups, persistentVolumeClaim: { claimName: {{ include "quorate.fullname" . }}-backups } }
{{- end }}
