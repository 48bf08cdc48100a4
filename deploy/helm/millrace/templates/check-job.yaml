{{- if and .Values.cluster.enabled (not .Values.cluster.skipUpgradeCheck) }}
# Under the Parallel policy, an update stops a StatefulSet's last pod even if another is down.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "millrace.name" . }}-check
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "millrace.labels" . | nindent 8 }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "millrace.toolContainer" . | nindent 10 }}
          args:
            - cluster
            - status
            - --wait
            # An upgrade may repair an install that failed before the cluster was formed.
            - --if-exists
            - --timeout=60
            {{- include "millrace.toolOptions" . | nindent 12 }}
      volumes: {{- include "millrace.commonVolumes" . | nindent 8 }}
{{- end }}
