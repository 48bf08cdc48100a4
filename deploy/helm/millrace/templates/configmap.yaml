{{- $name := include "millrace.name" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
data:
  millrace.conf: |
    dir /data
    bind * -::*
    port {{ .Values.port }}
    http-bind * -::*
    http-port {{ .Values.httpPort }}
    http-allowed-hosts {{ $name }} {{ $name }}.{{ .Release.Namespace }} {{ $name }}.{{ .Release.Namespace }}.svc {{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
    memory-budget {{ .Values.memoryBudget }}
    {{- if .Values.cluster.enabled }}
    cluster-enabled yes
    cluster-name {{ include "millrace.clusterName" . | quote }}
    cluster-etcd {{ include "millrace.etcd" . | quote }}
    {{- with .Values.cluster.etcd }}
    {{- if .user }}
    cluster-etcd-user {{ quote .user }}
    {{- end }}
    {{- if .tlsSecret }}
    cluster-etcd-ca-cert-file /etc/millrace-etcd/ca.crt
    {{- end }}
    {{- if .clientCertificate }}
    {{- $_ := required "cluster.etcd.clientCertificate needs cluster.etcd.tlsSecret" .tlsSecret }}
    cluster-etcd-cert-file /etc/millrace-etcd/tls.crt
    cluster-etcd-key-file /etc/millrace-etcd/tls.key
    {{- end }}
    {{- end }}
    {{- end }}
    {{- with .Values.config }}
    {{- nindent 4 . }}
    {{- end }}
