{{- $monitor := .Values.metrics.serviceMonitor }}
{{- $cluster := $monitor.cluster | default (include "quorate.name" .) }}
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
    - port: metrics
      path: /metrics
      interval: {{ $monitor.interval }}
      relabelings:
        - {action: replace, targetLabel: gateway_cluster, replacement: {{ quote $cluster }}}
{{- end }}
{{- with .Values.metrics.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "quorate.metadata" (list $ "" (dict "labels" $monitor.labels)) | nindent 2 }}
{{- $rules := fromYaml . }}
{{- if not $rules.groups }}{{ fail "metrics.rules must be a Prometheus rule file with groups." }}{{ end }}
{{- if $monitor.enabled }}
{{- /* Each release watches only its own nodes, so that two releases do not raise every alert twice. */}}
{{- $scope := printf "namespace=%q, gateway_cluster=%q" $.Release.Namespace $cluster }}
{{- range $rules.groups }}{{ range .rules }}
{{- $expr := regexReplaceAll `\b(quorate_\w+)(\{([^}]*)\})?` (toString .expr) (printf "${1}{%s, ${3}}" $scope) }}
{{- $_ := set . "expr" ($expr | replace ", }" "}" | replace `job=~".*quorate.*"` $scope) }}
{{- end }}{{ end }}
{{- end }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
