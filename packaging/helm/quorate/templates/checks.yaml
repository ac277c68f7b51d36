{{/* Combinations of values that the schema cannot refuse with a useful message. */}}
{{- $v := .Values -}}
{{- if and (ne $v.peerTLS.source "secrets") (not $v.peerTLS.issuerRef.name) }}
{{- fail "peerTLS.issuerRef.name is required with cert-manager." }}
{{- end }}
{{- if and $v.tls.enabled (not (or $v.tls.secretName $v.tls.issuerRef.name $v.peerTLS.issuerRef.name)) }}
{{- fail "tls.enabled needs tls.secretName or tls.issuerRef." }}
{{- end }}
{{- if and $v.servers.advertise (ne (len $v.servers.advertise) (int $v.servers.replicas)) }}
{{- fail "servers.advertise must have one host for each of servers.replicas." }}
{{- end }}
{{- if and (not $v.servers.replicas) (not (and $v.gateways.enabled $v.cluster.join)) }}
{{- fail "A release without servers needs gateways.enabled and cluster.join." }}
{{- end }}
{{- if and $v.servers.replicas $v.cluster.join (not $v.cluster.expect) }}
{{- fail "With cluster.join, set cluster.expect to the number of servers in all regions, or each region could create its own cluster." }}
{{- end }}
{{- if gt (int $v.gateways.autoscaling.minReplicas) (int $v.gateways.autoscaling.maxReplicas) }}
{{- fail "gateways.autoscaling.minReplicas must not exceed maxReplicas." }}
{{- end }}
{{- if and $v.ingress.enabled (not $v.ingress.host) }}
{{- fail "ingress.host is required." }}
{{- end }}
{{- if and $v.backup.enabled (not (and $v.tls.enabled $v.servers.replicas)) }}
{{- fail "backup.enabled needs servers and tls.enabled, because a Job creates the schedule through the admin API." }}
{{- end }}
{{- if and $v.backup.enabled (eq (empty $v.backup.existingClaim) (empty $v.backup.spec.url)) }}
{{- fail "backup.enabled needs either backup.existingClaim or backup.spec.url." }}
{{- end }}
{{- range list $v.settings $v.servers.settings $v.gateways.settings }}
{{- if dig "limits" "drain" "" . }}{{ fail "Set drainSeconds instead of limits.drain, so that the pod's grace period follows it." }}{{ end }}
{{- end }}
{{- range list $v.commonLabels $v.podLabels $v.servers.podLabels $v.gateways.podLabels }}
{{- range keys (pick (default dict .) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component") }}
{{- fail (printf "The label %s cannot be set, because the chart selects its pods by it." .) }}
{{- end }}
{{- end }}
