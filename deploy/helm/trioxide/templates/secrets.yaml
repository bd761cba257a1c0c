{{- $name := include "trioxide.name" . }}
{{- if not .Values.auth.existingSecret }}
{{- $known := default dict (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- $text := dict
  "access-key" .Values.auth.accessKey
  "secret-key" (default (randAlphaNum 40) .Values.auth.secretKey)
  "join-token" (printf "trioxide-join-%s" (randBytes 32 | sha256sum))
  "metrics-token" (randAlphaNum 40) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "trioxide.labels" . | nindent 4 }}
  annotations:
    # Encrypted objects cannot be read without the join token.
    helm.sh/resource-policy: keep
type: Opaque
# Keeps the join token from being overwritten by tools that render the chart without cluster access.
immutable: true
data:
  {{- range $key, $value := $text }}
  {{ $key }}: {{ default ($value | b64enc) (get $known $key) }}
  {{- end }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.secretName) }}
---
{{- if .Values.tls.certManager.enabled }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "trioxide.labels" . | nindent 4 }}
spec:
  secretName: {{ include "trioxide.tlsSecret" . }}
  # Public CAs do not issue certificates for cluster-internal names.
  dnsNames: {{ default (include "trioxide.serviceNames" . | fromJsonArray) .Values.tls.dnsNames | toJson }}
  issuerRef: {{ toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
{{- else }}
{{- $known := default dict (lookup "v1" "Secret" .Release.Namespace (include "trioxide.tlsSecret" .)).data }}
{{- if not $known }}
{{- $authority := genCA (printf "%s authority" $name) (int .Values.tls.days) }}
{{- /* `kubectl port-forward` makes the service available at localhost. */}}
{{- $names := concat (include "trioxide.serviceNames" . | fromJsonArray) (list "localhost") .Values.tls.dnsNames }}
{{- $pair := genSignedCert $name nil $names (int .Values.tls.days) $authority }}
{{- $known = dict "ca.crt" ($authority.Cert | b64enc) "tls.crt" ($pair.Cert | b64enc) "tls.key" ($pair.Key | b64enc) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "trioxide.tlsSecret" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "trioxide.labels" . | nindent 4 }}
type: kubernetes.io/tls
data: {{ toYaml $known | nindent 2 }}
{{- end }}
{{- end }}
