apiVersion: v1
kind: Service
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  # A single node with a full disk is not ready, but workers must reach it to drain their queues.
  publishNotReadyAddresses: {{ not .Values.cluster.enabled }}
  selector: {{- include "millrace.selector" . | nindent 4 }}
  ports:
    - { name: redis, port: {{ .Values.port }}, targetPort: redis }
    - { name: http, port: {{ .Values.httpPort }}, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "millrace.name" . }}-nodes
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes become ready only after they have reached each other by name.
  publishNotReadyAddresses: true
  selector: {{- include "millrace.selector" . | nindent 4 }}
  ports:
    - { name: redis, port: {{ .Values.port }}, targetPort: redis }
    - { name: http, port: {{ .Values.httpPort }}, targetPort: http }
