{{- $image := printf "%s:%s" .Values.image.repository .Values.image.tag }}
{{- $tls := include "trent.tls" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/name: trent
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # Start all pods at once: after a loss of all pods, no node gets ready before a majority runs. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: trent
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: trent
        app.kubernetes.io/instance: {{ .Release.Name }}
      annotations:
        # A node reads its settings when it starts: new ones replace the pods, one at a time.
        checksum/config: "{{ include "trent.config" . | sha256sum }}"
    spec:
      imagePullSecrets: {{ .Values.imagePullSecrets | toJson }}
      serviceAccountName: {{ .Release.Name }}
      automountServiceAccountToken: false # the node itself does not use the Kubernetes API
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        {{- with int .Values.userID }}
        runAsUser: {{ . }}
        runAsGroup: {{ . }}
        fsGroup: {{ . }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        {{- if and .Values.tpm.enabled .Values.tpm.group }}
        supplementalGroups: [{{ int .Values.tpm.group }}]
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: trent
                  app.kubernetes.io/instance: {{ .Release.Name }}
      nodeSelector: {{ .Values.nodeSelector | toJson }}
      tolerations: {{ .Values.tolerations | toJson }}
      initContainers:
        # On an empty volume, the first pod creates the region and the others join it. On a volume with a node's data it does nothing.
        - name: enter
          image: "{{ $image }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - operator
            - pod
            - enter
            - --config=/etc/trent/node.hcl
            - --name=$(POD_NAME)
            - --first={{ .Release.Name }}-0
            - --secret={{ .Release.Name }}-nodes
            - --root-secret={{ .Release.Name }}-root
            {{- if and (eq .Values.hsm.kind "embedded") (not .Values.tpm.enabled) }}
            - --pin-secret={{ .Values.hsm.pinSecret }}
            {{- end }}
            - --via={{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc:7602
          env: &env
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: TRENT_ADVERTISE
              value: "$(POD_NAME).{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc:7602"
          {{- if and .Values.tpm.enabled .Values.tpm.resource }}
          resources: &resources
            requests: {{ index .Values.resources "requests" | toJson }}
            limits:
              "{{ .Values.tpm.resource }}": 1
              {{- range $name, $limit := index .Values.resources "limits" }}
              "{{ $name }}": {{ $limit | toJson }}
              {{- end }}
          {{- else }}
          resources: &resources {{ .Values.resources | toJson }}
          {{- end }}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - { name: data, mountPath: /var/lib/trent }
            - { name: config, mountPath: /etc/trent/node.hcl, subPath: node.hcl, readOnly: true }
            - { name: pin, mountPath: /etc/trent/pin, readOnly: true }
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- if $tls }}
            - { name: tls, mountPath: /etc/trent/tls, readOnly: true }
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ . | toJson }}
            {{- end }}
      containers:
        - name: trent
          image: "{{ $image }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["server", "--config", "/etc/trent/node.hcl"]
          env: *env
          ports:
            - { name: api, containerPort: 7600 }
            - { name: ops, containerPort: 7601 }
            - { name: cluster, containerPort: 7602 }
          # Kubernetes must not kill a node that waits for a majority: its listeners open only when there is one.
          startupProbe:
            httpGet: { path: /healthz, port: ops }
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: { path: /healthz, port: ops }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: ops }
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 2
          resources: *resources
          securityContext: *confined
          volumeMounts:
            - { name: data, mountPath: /var/lib/trent }
            - { name: config, mountPath: /etc/trent/node.hcl, subPath: node.hcl, readOnly: true }
            - { name: pin, mountPath: /etc/trent/pin, readOnly: true }
            {{- if $tls }}
            - { name: tls, mountPath: /etc/trent/tls, readOnly: true }
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ . | toJson }}
            {{- end }}
        # Gives the other pods their tokens, through the admin socket of the leader.
        - name: admit
          image: "{{ $image }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - operator
            - pod
            - admit
            - --config=/etc/trent/node.hcl
            - --secret={{ .Release.Name }}-nodes
            {{- range until (int .Values.replicas) }}
            - --pods={{ $.Release.Name }}-{{ . }}
            {{- end }}
          env: *env
          resources:
            requests: { cpu: 10m, memory: 32Mi }
            limits: { memory: 128Mi }
          securityContext: *confined
          volumeMounts:
            - { name: data, mountPath: /var/lib/trent }
            - { name: config, mountPath: /etc/trent/node.hcl, subPath: node.hcl, readOnly: true }
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      volumes:
        - name: config
          configMap: { name: {{ .Release.Name }}-config }
        - name: pin
          secret: { secretName: {{ .Values.hsm.pinSecret }}, defaultMode: 0440, optional: {{ eq .Values.hsm.kind "embedded" }} }
        {{- if $tls }}
        - name: tls
          secret: { secretName: {{ $tls }}, defaultMode: 0440 }
        {{- end }}
        - name: account
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3600 }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
        {{- range .Values.extraVolumes }}
        - {{ . | toJson }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        {{- if .Values.storage.className }}
        storageClassName: {{ .Values.storage.className }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
