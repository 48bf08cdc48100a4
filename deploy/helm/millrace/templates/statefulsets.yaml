{{- $cluster := .Values.cluster }}
{{- $pods := ternary (add1 $cluster.replicas) 1 $cluster.enabled }}
{{- range $set := splitList " " (include "millrace.sets" .) }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "millrace.name" . }}-nodes
  replicas: {{ $pods }}
  # After a shard has lost all its pods, the first is not ready until the others are back.
  podManagementPolicy: Parallel
  {{- if $cluster.enabled }}
  # An update hands over to pods that have just moved, and clients may get their old addresses from DNS for 30 s.
  minReadySeconds: 35
  {{- end }}
  selector:
    matchLabels:
      {{- include "millrace.selector" . | nindent 6 }}
      millrace/set: {{ $set }}
  template:
    metadata:
      labels:
        {{- include "millrace.selector" . | nindent 8 }}
        millrace/set: {{ $set }}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/configmap.yaml") . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- if $cluster.enabled }}
      {{- $term := dict "topologyKey" $cluster.topologyKey "labelSelector" (dict "matchLabels" (dict "millrace/set" $set)) }}
      affinity:
        podAntiAffinity:
          {{- if eq $cluster.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ toJson $term }} }]
          {{- end }}
      {{- end }}
      containers:
        - name: millrace
          {{- include "millrace.container" . | nindent 10 }}
          args:
            - /etc/millrace/millrace.conf
            {{- if .Values.archive.existingClaim }}
            - --archive-dir=/archive/{{ $set }}
            {{- end }}
            {{- if $cluster.enabled }}
            # The name outlives the pod's address, and lets a pod that lost its volume take its old place.
            - --cluster-announce-ip=$(POD_NAME).{{ include "millrace.domain" . }}
            # Nodes that dialed the name would take a primary that has just moved for a dead one.
            - --cluster-announce-link-ip=$(POD_IP)
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: MILLRACE_DEFAULT_REQUIREPASS
              {{- include "millrace.password" . | nindent 14 }}
            {{- if $cluster.enabled }}
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: MILLRACE_DEFAULT_MASTERAUTH
              {{- include "millrace.password" . | nindent 14 }}
            {{- if $cluster.etcd.user }}
            - name: MILLRACE_DEFAULT_CLUSTER_ETCD_PASSWORD
              {{- include "millrace.etcdPassword" . | nindent 14 }}
            {{- end }}
            {{- include "millrace.toolEnv" . | nindent 12 }}
            {{- end }}
          ports:
            - { name: redis, containerPort: {{ .Values.port }} }
            - { name: http, containerPort: {{ .Values.httpPort }} }
          # /healthz answers during recovery too, so a long replay is never cut short.
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 3
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/millrace, readOnly: true }
            {{- if .Values.archive.existingClaim }}
            - { name: archive, mountPath: /archive }
            {{- end }}
            {{- include "millrace.commonMounts" . | nindent 12 }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: { name: {{ include "millrace.name" . }} }
        {{- with .Values.archive.existingClaim }}
        - name: archive
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- include "millrace.commonVolumes" . | nindent 8 }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.persistence.size }} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $set }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  {{- if ge (int .Values.podDisruptionBudget.maxUnavailable) (int $pods) }}
  # This budget lets all pods go, but by default Kubernetes would evict none while none is ready, as on a full disk.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels:
      {{- include "millrace.selector" . | nindent 6 }}
      millrace/set: {{ $set }}
{{- end }}
{{- end }}
