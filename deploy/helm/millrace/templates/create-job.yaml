{{- if .Values.cluster.enabled }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "millrace.name" . }}-create
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    # After an upgrade too, in case the install failed before the cluster was formed.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    metadata:
      labels: {{- include "millrace.labels" . | nindent 8 }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: create
          {{- include "millrace.toolContainer" . | nindent 10 }}
          args:
            - cluster
            - create
            - --wait
            - --if-missing
            {{- if .Release.IsInstall }}
            # etcd may still hold the records of an earlier release whose volumes are gone.
            - --require-serving
            {{- end }}
            - --timeout=240
            - --replicas={{ .Values.cluster.replicas }}
            {{- include "millrace.toolOptions" . | nindent 12 }}
            # Nodes are dealt to the shards in turn, so this order makes each StatefulSet one shard.
            {{- range $pod := until (int (add1 .Values.cluster.replicas)) }}
            {{- range $set := splitList " " (include "millrace.sets" $) }}
            - {{ $set }}-{{ $pod }}.{{ include "millrace.domain" $ }}:{{ $.Values.port }}
            {{- end }}
            {{- end }}
      volumes: {{- include "millrace.commonVolumes" . | nindent 8 }}
{{- end }}
