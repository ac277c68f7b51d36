{{- $name := include "quorate.name" . }}
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "" .Values.service) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  {{- range $key, $value := pick .Values.service "loadBalancerSourceRanges" "loadBalancerClass" "externalTrafficPolicy" }}
  {{- with $value }}{{ dict $key . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
  selector: {{- include "quorate.component" (list . (ternary "gateway" "server" .Values.gateways.enabled)) | nindent 4 }}
  ports:
    - {name: {{ include "quorate.scheme" . }}, port: {{ .Values.service.port }}, targetPort: gateway}
{{- with .Values.ingress }}
{{- if .enabled }}
{{- /* The defaults of ingress-nginx would refuse large prompts, buffer streams and cut off slow responses. */}}
{{- $defaults := dict
  "nginx.ingress.kubernetes.io/backend-protocol" (include "quorate.scheme" $ | upper)
  "nginx.ingress.kubernetes.io/proxy-body-size" "32m"
  "nginx.ingress.kubernetes.io/proxy-buffering" "off"
  "nginx.ingress.kubernetes.io/proxy-read-timeout" "660" }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{- include "quorate.metadata" (list $ "" (dict "annotations" (mergeOverwrite $defaults .annotations))) | nindent 2 }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecretName }}
  tls: [{hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecretName }}}]
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ $name }}, port: {number: {{ $.Values.service.port }}}}}
{{- end }}
{{- end }}
{{- with .Values.networkPolicy }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "quorate.metadata" (list $ "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.selector" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "quorate.selector" $ | nindent 14 }}
    - ports: [{port: 8080}]
      from: {{ toJson .clients }}
    {{- range $port, $from := dict "8081" .admins "8082" .peers "8083" .monitoring }}
    {{- if $from }}
    - ports: [{port: {{ $port }}}]
      from: {{ toJson $from }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
