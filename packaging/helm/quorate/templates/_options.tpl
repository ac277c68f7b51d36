{{/*
The usual options of a pod. Each may be given at the top level, for all pods, and under servers or gateways. Unless a
definition says otherwise, its arguments are the root context and the values of the pod's role.

The defaults stand here and not in values.yaml, because `helm upgrade --reuse-values` ignores new ones there.
*/}}

{{/* OpenShift assigns the user and the groups, and its default policy rejects a pod that asks for others. */}}
{{- define "quorate.podSecurityContext" -}}
{{- $root := index . 0 }}{{ $v := $root.Values -}}
{{- $adapt := dig "compatibility" "openshift" "adaptSecurityContext" "auto" (default dict $v.global) -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not (or (eq $adapt "force") (and (eq $adapt "auto") ($root.Capabilities.APIVersions.Has "security.openshift.io/v1"))) -}}
{{- range list "runAsUser" "runAsGroup" "fsGroup" }}{{ $_ := set $context . 65532 }}{{ end -}}
{{- end -}}
{{ include "quorate.merge" (list $context $v.podSecurityContext (index . 1).podSecurityContext) }}
{{- end }}

{{/* A third argument is the pod's component. */}}
{{- define "quorate.podLabels" -}}
{{- $root := index . 0 }}{{ $v := $root.Values -}}
{{- $selector := include "quorate.component" (list $root (index . 2)) | fromYaml -}}
{{ include "quorate.merge" (list dict $v.commonLabels $v.podLabels (index . 1).podLabels $selector) }}
{{- end }}

{{/* What the pods of nodes and of Jobs share. */}}
{{- define "quorate.podDefaults" -}}
{{- $v := (index . 0).Values }}{{ $own := index . 1 -}}
enableServiceLinks: false
imagePullSecrets: {{ concat $v.image.pullSecrets (default list $v.imagePullSecrets) | default list | toJson }}
serviceAccountName: {{ include "quorate.serviceAccount" (index . 0) | quote }}
securityContext: {{ include "quorate.podSecurityContext" . }}
nodeSelector: {{ include "quorate.merge" (list dict $v.nodeSelector $own.nodeSelector) }}
tolerations: {{ concat (default list $v.tolerations) $own.tolerations | default list | toJson }}
priorityClassName: {{ $own.priorityClassName | default $v.priorityClassName | default "" | quote }}
{{- end }}

{{- define "quorate.image" -}}
{{- $root := index . 0 }}{{ $v := $root.Values }}{{ $own := index . 1 -}}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- $tag := printf ":%s" ($v.image.tag | default $root.Chart.AppVersion) -}}
image: {{ print $v.image.repository (ternary $tag (printf "@%s" $v.image.digest) (empty $v.image.digest)) | quote }}
imagePullPolicy: {{ $v.image.pullPolicy }}
securityContext: {{ include "quorate.merge" (list $context $v.securityContext $v.containerSecurityContext $own.securityContext $own.containerSecurityContext) }}
{{- end }}

{{/* The items of the lists that the further arguments name, as YAML. */}}
{{- define "quorate.items" -}}
{{- $items := list -}}
{{- range $from := list (index . 0).Values (index . 1) }}{{ range rest (rest $) }}
{{- $items = concat $items (get $from . | default list) }}
{{- end }}{{ end -}}
{{- with $items }}{{ toYaml . }}{{ end -}}
{{- end }}

{{/* Further arguments: the probe's name, and its default. */}}
{{- define "quorate.probe" -}}
{{- $name := index . 2 }}{{ $probe := index . 3 -}}
{{- $_ := include "quorate.merge" (list $probe (get (index . 0).Values $name) (get (index . 1) $name)) -}}
{{- if or $probe.exec $probe.tcpSocket $probe.grpc }}{{ $_ := unset $probe "httpGet" }}{{ end -}}
{{- if dig "enabled" true $probe }}{{ $name }}: {{ omit $probe "enabled" | toJson }}{{ end -}}
{{- end }}
