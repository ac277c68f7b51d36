{{- if dig "create" true .Values.serviceAccount }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "quorate.metadata" (list . "" .Values.serviceAccount) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
