{{- if and .Values.backup.enabled (not .Values.maintenance) }}
{{- $name := include "quorate.name" . }}
{{- $spec := deepCopy .Values.backup.spec }}
{{- if .Values.backup.existingClaim }}{{ $_ := set $spec "directory" "/var/backups/quorate" }}{{ end }}
{{- /* A Secret, because the spec may hold the bucket's credentials. */}}
apiVersion: v1
kind: Secret
metadata: {{- include "quorate.metadata" (list . "-backup") | nindent 2 }}
data:
  backup.yaml: {{ dict "kind" "backup" "name" $name "spec" $spec | toYaml | b64enc }}
---
apiVersion: batch/v1
kind: Job
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
metadata: {{- include "quorate.metadata" (list . "-backup" (dict "annotations" $hook)) | nindent 2 }}
spec:
  # It fails until the cluster has formed.
  backoffLimit: 10
  template:
    metadata:
      labels: {{ include "quorate.podLabels" (list . dict "backup") }}
    spec:
      {{- include "quorate.podDefaults" (list . .Values.servers) | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: OnFailure
      containers:
        - name: schedule
          {{- include "quorate.image" (list . .Values.servers) | nindent 10 }}
          command: [/usr/bin/quoratectl]
          args: [apply, -f, /etc/quorate/job/backup.yaml]
          env:
            - {name: QUORATE_ENDPOINT, value: "https://{{ $name }}-admin:8081"}
            - {name: QUORATE_TOKEN_FILE, value: /etc/quorate/job/admin.token}
            - {name: QUORATE_CACERT, value: /etc/quorate/job/ca.crt}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: job, mountPath: /etc/quorate/job, readOnly: true}
      volumes:
        - name: job
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: {{ $name }}-backup}
              - secret: {name: {{ .Values.existingSecret | quote }}, items: [{key: admin.token, path: admin.token}]}
              - secret: {name: {{ include "quorate.tlsSecret" . | quote }}, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
