apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-config
  labels:
    app.kubernetes.io/name: trent
    app.kubernetes.io/instance: {{ .Release.Name }}
data:
  node.hcl: |
{{- include "trent.config" . }}
{{- define "trent.config" }}
    region   = "{{ .Values.region }}"
    account  = "{{ .Values.account }}"
    data_dir = "/var/lib/trent"

    hsm "{{ .Values.hsm.kind }}" {
      {{- if eq .Values.hsm.kind "pkcs11" }}
      module   = "{{ .Values.hsm.module }}"
      token    = "{{ .Values.hsm.token }}"
      {{- end }}
      {{- if .Values.tpm.enabled }}
      seal "tpm" {
        device = "{{ .Values.tpm.device }}"
        pcrs   = {{ .Values.tpm.pcrs | toJson }}
      }
      {{- else }}
      pin_file = "/etc/trent/pin/pin"
      {{- end }}
    }

    listener "api" {
      address       = "0.0.0.0:7600"
      {{- if include "trent.tls" . }}
      tls_cert_file = "/etc/trent/tls/tls.crt"
      tls_key_file  = "/etc/trent/tls/tls.key"
      {{- else }}
      tls_names     = ["{{ .Release.Name }}.{{ .Release.Namespace }}.svc", "{{ .Release.Name }}.{{ .Release.Namespace }}", "{{ .Release.Name }}", "{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}"]
      {{- end }}
    }

    listener "ops" {
      address = "0.0.0.0:7601"
    }

    cluster {
      address       = "0.0.0.0:7602"
      advertise_env = "TRENT_ADVERTISE"
      drain_delay   = "{{ .Values.drainDelay }}"
    }
    {{- with .Values.audit }}

    audit {
      compress = "{{ .compress }}"
    }
    {{- end }}

    log {
      format = "json"
    }
{{- end }}
