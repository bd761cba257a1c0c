{{- define "trioxide.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{- define "trioxide.secret" -}}
{{- default (include "trioxide.name" .) .Values.auth.existingSecret }}
{{- end }}

{{- define "trioxide.tlsSecret" -}}
{{- default (printf "%s-tls" (include "trioxide.name" .)) .Values.tls.secretName }}
{{- end }}

{{- define "trioxide.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "trioxide.labels" -}}
{{ include "trioxide.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* Names of the service in the cluster, for certificates. */}}
{{- define "trioxide.serviceNames" -}}
{{- $name := include "trioxide.name" . }}
{{- $full := printf "%s.%s" $name .Release.Namespace }}
{{- list $name $full (printf "%s.svc" $full) (printf "%s.svc.cluster.local" $full) | toJson }}
{{- end }}

{{/* Members of a Raft group, as a TOML table: (dict "root" $ "role" "om" "port" 9872). */}}
{{- define "trioxide.members" -}}
[{{ .role }}.nodes]
{{- $set := printf "%s-%s" (include "trioxide.name" .root) .role }}
{{- range $index := until (int (index .root.Values .role).replicas) }}
{{ $set }}-{{ $index }} = "{{ $set }}-{{ $index }}.{{ $set }}.{{ $.root.Release.Namespace }}.svc:{{ $.port }}"
{{- end }}
{{- end }}

{{/* Name of the environment variable with the secret key of an account or user. */}}
{{- define "trioxide.secretVariable" -}}
SECRET_KEY_OF_{{ .accessKey }}
{{- end }}

{{- define "trioxide.secretEnv" -}}
- name: {{ .name }}
  valueFrom:
    secretKeyRef:
      name: {{ .secret }}
      key: {{ .key }}
{{- end }}

{{/* Key pairs of the administrator and of the declared users, for the processes that create them. */}}
{{- define "trioxide.identityEnv" -}}
{{- $secret := include "trioxide.secret" . }}
{{ include "trioxide.secretEnv" (dict "name" "TRIOXIDE_ROOT_ACCESS_KEY" "secret" $secret "key" "access-key") }}
{{ include "trioxide.secretEnv" (dict "name" "TRIOXIDE_ROOT_SECRET_KEY" "secret" $secret "key" "secret-key") }}
{{- range concat .Values.accounts .Values.iam.users }}
{{- if .accessKey }}
{{ include "trioxide.secretEnv" (dict "name" (include "trioxide.secretVariable" .) "secret" .secretKeyFrom.name "key" .secretKeyFrom.key) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Parts of a pod that all roles share: (dict "root" $ "role" "om" "resources" … "env" … "ports" …).
`data` is the volume for `/data` if it is not claimed by the StatefulSet.
*/}}
{{- define "trioxide.pod" -}}
{{- $root := .root }}
{{- $name := include "trioxide.name" $root }}
{{- $hasClients := has .role (list "gateway" "server") }}
{{- $hasTls := and $root.Values.tls.enabled $hasClients }}
{{- $hasConsole := and $root.Values.console.enabled $hasClients }}
metadata:
  labels:
    {{- include "trioxide.labels" $root | nindent 4 }}
    app.kubernetes.io/component: {{ .role }}
    {{- with $root.Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    # Restarts the pods when their configuration changes. podman refuses values of 64 characters.
    checksum/config: {{ include (print $root.Template.BasePath "/configmap.yaml") $root | sha256sum | trunc 32 | quote }}
    {{- with $root.Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: false
  # Otherwise, Kubernetes would inject environment variables for every Service in the namespace.
  enableServiceLinks: false
  terminationGracePeriodSeconds: 60
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  {{- with $root.Values.imagePullSecrets }}
  imagePullSecrets: {{ toYaml . | nindent 4 }}
  {{- end }}
  {{- with $root.Values.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  affinity:
    podAntiAffinity:
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" .role) (include "trioxide.selector" $root | fromYaml))) }}
      {{- if eq $root.Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution: {{ list $term | toYaml | nindent 8 }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 8 }}
      {{- end }}
    {{- with .zone }}
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
          - matchExpressions:
              - {key: topology.kubernetes.io/zone, operator: In, values: [{{ . | quote }}]}
    {{- end }}
  {{- if not .zone }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- include "trioxide.selector" $root | nindent 10 }}
          app.kubernetes.io/component: {{ .role }}
  {{- end }}
  {{- with $root.Values.nodeSelector }}
  nodeSelector: {{ toYaml . | nindent 4 }}
  {{- end }}
  {{- with $root.Values.tolerations }}
  tolerations: {{ toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: {{ .role }}
      image: "{{ $root.Values.image.repository }}:{{ default $root.Chart.AppVersion $root.Values.image.tag }}"
      imagePullPolicy: {{ $root.Values.image.pullPolicy }}
      args: [{{ .role }}]
      env:
        - name: TRIOXIDE_CONFIG
          value: /etc/trioxide/config/trioxide.toml
        - name: TRIOXIDE_NODE
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        {{- include "trioxide.secretEnv" (dict "name" "TRIOXIDE_ADMIN_METRICS_TOKEN" "secret" (include "trioxide.secret" $root) "key" "metrics-token") | nindent 8 }}
        {{- if ne .role "server" }}
        {{- include "trioxide.secretEnv" (dict "name" "TRIOXIDE_JOIN_TOKEN" "secret" (include "trioxide.secret" $root) "key" "join-token") | nindent 8 }}
        {{- end }}
        {{- if has .role (list "om" "server") }}
        {{- include "trioxide.identityEnv" $root | nindent 8 }}
        {{- end }}
        {{- if $hasTls }}
        - {name: TRIOXIDE_GATEWAY_TLS_CERT_FILE, value: /etc/trioxide/tls/tls.crt}
        - {name: TRIOXIDE_GATEWAY_TLS_KEY_FILE, value: /etc/trioxide/tls/tls.key}
        - {name: TRIOXIDE_CONSOLE_TLS_CERT_FILE, value: /etc/trioxide/tls/tls.crt}
        - {name: TRIOXIDE_CONSOLE_TLS_KEY_FILE, value: /etc/trioxide/tls/tls.key}
        {{- end }}
        {{- if $hasClients }}
        - {name: TRIOXIDE_CONSOLE_ADDR, value: {{ ternary "0.0.0.0:9888" "off" $hasConsole | quote }}}
        {{- end }}
        {{- with .env }}{{ toYaml . | nindent 8 }}{{ end }}
      ports:
        {{- range $port, $number := .ports }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
        {{- if $hasConsole }}
        - {name: console, containerPort: 9888}
        {{- end }}
        - {name: admin, containerPort: 19878}
      startupProbe:
        httpGet: {path: /health/live, port: admin}
        periodSeconds: 2
        failureThreshold: 300
      livenessProbe:
        httpGet: {path: /health/live, port: admin}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /health/ready, port: admin}
        periodSeconds: 5
        timeoutSeconds: 5
      resources: {{ toYaml .resources | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/trioxide/config, readOnly: true}
        {{- if $hasTls }}
        - {name: tls, mountPath: /etc/trioxide/tls, readOnly: true}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    {{- if $hasTls }}
    - name: tls
      secret: {secretName: {{ include "trioxide.tlsSecret" $root }}, defaultMode: 0440}
    {{- end }}
    {{- if eq .role "gateway" }}
    - name: data
      emptyDir: {}
    {{- end }}
{{- end }}

{{/* A StatefulSet with one volume for each pod. The parameters are those of `trioxide.pod`. */}}
{{- define "trioxide.statefulSet" -}}
{{- $name := printf "%s-%s" (include "trioxide.name" .root) (default .role .suffix) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace }}
  labels:
    {{- include "trioxide.labels" .root | nindent 4 }}
    app.kubernetes.io/component: {{ .role }}
spec:
  serviceName: {{ include "trioxide.name" .root }}-{{ .role }}
  replicas: {{ .replicas }}
  # The first members form their group together, so none becomes ready before the others start.
  podManagementPolicy: Parallel
  {{- if .zone }}
  # Kubernetes updates each StatefulSet on its own, so it would restart all zones at the same time.
  updateStrategy: {type: OnDelete}
  {{- end }}
  selector:
    matchLabels:
      {{- include "trioxide.selector" .root | nindent 6 }}
      app.kubernetes.io/component: {{ .role }}
      {{- with .zone }}
      trioxide/zone: {{ . | quote }}
      {{- end }}
  template:
    {{- $pod := include "trioxide.pod" . | fromYaml }}
    {{- if .zone }}{{ $_ := set $pod.metadata.labels "trioxide/zone" .zone }}{{ end }}
    {{- toYaml $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .settings.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .settings.storage }}
{{- end }}
