{{- $monitor := .Values.metrics.serviceMonitor }}
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "-metrics" (dict "labels" (dict "app.kubernetes.io/component" "metrics"))) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 8083, targetPort: metrics}
{{- if $monitor.enabled }}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.monitoring) }}
{{- fail "The network policy would block Prometheus. Add it to networkPolicy.monitoring." }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "quorate.metadata" (list . "" (dict "labels" $monitor.labels)) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "quorate.component" (list . "metrics") | nindent 6 }}
  endpoints:
    - {port: metrics, path: /metrics, interval: {{ $monitor.interval }}}
{{- end }}
{{- with .Values.metrics.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "quorate.metadata" (list $ "" (dict "labels" $monitor.labels)) | nindent 2 }}
spec: {{- nindent 2 . }}
{{- end }}
