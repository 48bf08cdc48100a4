{{/* A StatefulSet's name may have 52 characters, and a shard's number is appended. */}}
{{- define "millrace.name" -}}
{{- $name := ternary .Release.Name (printf "%s-millrace" .Release.Name) (contains "millrace" .Release.Name) -}}
{{- if gt (len $name) 48 }}{{ fail "The release name is too long: with -millrace it may have 48 characters" }}{{ end -}}
{{- $name -}}
{{- end -}}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: server
{{- end -}}

{{- define "millrace.labels" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The StatefulSets, separated by spaces: one for each shard, so that updates and evictions count by shard. */}}
{{- define "millrace.sets" -}}
{{- $name := include "millrace.name" . -}}
{{- if .Values.cluster.enabled -}}
{{- range until (int .Values.cluster.shards) }}{{ if . }} {{ end }}{{ $name }}-{{ . }}{{ end -}}
{{- else -}}
{{- $name -}}
{{- end -}}
{{- end -}}

{{/* What follows a pod's name in its DNS name. */}}
{{- define "millrace.domain" -}}
{{ include "millrace.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "millrace.clusterName" -}}
{{ .Values.cluster.name | default (printf "%s.%s" .Release.Namespace (include "millrace.name" .)) }}
{{- end -}}

{{- define "millrace.etcd" -}}
{{ join "," .Values.cluster.etcd.endpoints | required "cluster.etcd.endpoints must list the URLs of an existing etcd" }}
{{- end -}}

{{- define "millrace.password" -}}
valueFrom:
  secretKeyRef:
    name: {{ required "auth.existingSecret must name a Secret that holds the password" .Values.auth.existingSecret | quote }}
    key: {{ .Values.auth.key | quote }}
{{- end -}}

{{- define "millrace.etcdPassword" -}}
valueFrom:
  secretKeyRef:
    name: {{ required "cluster.etcd.user needs cluster.etcd.passwordSecret" .Values.cluster.etcd.passwordSecret | quote }}
    key: password
{{- end -}}

{{/* With these variables and options, `millrace cluster` runs in the job and in any node's pod. */}}
{{- define "millrace.toolEnv" -}}
- name: MILLRACE_ETCD
  value: {{ include "millrace.etcd" . | quote }}
- name: MILLRACE_PASS
  {{- include "millrace.password" . | nindent 2 }}
{{- if .Values.cluster.etcd.user }}
- name: MILLRACE_ETCD_PASS
  {{- include "millrace.etcdPassword" . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "millrace.toolOptions" -}}
- {{ printf "--name=%s" (include "millrace.clusterName" .) | quote }}
{{- with .Values.cluster.etcd }}
{{- if .user }}
- {{ printf "--etcd-user=%s" .user | quote }}
{{- end }}
{{- if .tlsSecret }}
- --etcd-cacert=/etc/millrace-etcd/ca.crt
{{- end }}
{{- if .clientCertificate }}
- --etcd-cert=/etc/millrace-etcd/tls.crt
- --etcd-cert-key=/etc/millrace-etcd/tls.key
{{- end }}
{{- end }}
{{- end -}}

{{- define "millrace.pod" -}}
automountServiceAccountToken: false
# The variables of a Service named millrace-default would be read as directives.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end -}}

{{- define "millrace.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- define "millrace.toolContainer" -}}
{{ include "millrace.container" . }}
env: {{- include "millrace.toolEnv" . | nindent 2 }}
resources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 256Mi }
volumeMounts: {{- include "millrace.commonMounts" . | nindent 2 }}
{{- end -}}

{{- define "millrace.commonVolumes" -}}
- name: tmp
  emptyDir: {}
{{- with .Values.cluster.etcd.tlsSecret }}
- name: etcd-tls
  secret: { secretName: {{ quote . }} }
{{- end }}
{{- end -}}

{{- define "millrace.commonMounts" -}}
- { name: tmp, mountPath: /tmp }
{{- if .Values.cluster.etcd.tlsSecret }}
- { name: etcd-tls, mountPath: /etc/millrace-etcd, readOnly: true }
{{- end }}
{{- end -}}
