{{- if .Values.servers.replicas }}
{{- $name := include "quorate.name" . }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "quorate.metadata" (list . "-server") | nindent 2 }}
data: {{- include "quorate.serverConfigs" . | trim | nindent 2 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "quorate.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ .Values.servers.replicas }}
  # The first servers wait for each other before any of them is ready.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "quorate.component" (list . "server") | nindent 6 }}
  template: {{- include "quorate.pod" (list . "server") | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.servers.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.servers.storage.size }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "quorate.metadata" (list . "-server") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "quorate.component" (list . "server") | nindent 6 }}
---
# Servers must find each other before they are ready.
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "-servers") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.component" (list . "server") | nindent 4 }}
  ports:
    - {name: peer, port: 8082, targetPort: peer}
{{- if .Values.tls.enabled }}
---
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "-admin") | nindent 2 }}
spec:
  selector: {{- include "quorate.component" (list . "server") | nindent 4 }}
  ports:
    - {name: https, port: 8081, targetPort: admin}
{{- end }}
{{- if .Values.servers.peerServices.enabled }}
{{- range $i := until (int .Values.servers.replicas) }}
---
apiVersion: v1
kind: Service
{{- $annotations := toJson $.Values.servers.peerServices.annotations | replace "{pod}" (printf "%s-%d" $name $i) | fromJson }}
metadata: {{- include "quorate.metadata" (list $ (printf "-%d-peer" $i) (dict "annotations" $annotations)) | nindent 2 }}
spec:
  type: {{ $.Values.servers.peerServices.type }}
  {{- with $.Values.servers.peerServices.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}}
  ports:
    - {name: peer, port: 8082, targetPort: peer}
{{- end }}
{{- end }}
{{- end }}
