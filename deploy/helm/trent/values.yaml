# A region of Trent. One command installs it: docs/getting-started/install-kubernetes.md.

# The number of nodes, each on its own machine: 1, 3 or 5. Before you lower it, remove nodes with 'trent operator remove'.
replicas: 3

# The image. It may also have been loaded on the machines themselves: then its name is localhost/trent.
image:
  repository: localhost/trent
  tag: "0.4.0"
  pullPolicy: IfNotPresent
# Secrets for a private registry, such as [{name: registry}].
imagePullSecrets: []

# The user and group of the pods. Set it to 0 on OpenShift, which assigns them itself.
userID: 65532

# The cluster's DNS domain, for the certificate of the service.
clusterDomain: cluster.local

region: eu-central-1
account: "111122223333"

hsm:
  # embedded, or pkcs11 with the image's pkcs11 target and your vendor's module mounted (extraVolumes, extraVolumeMounts).
  kind: embedded
  module: ""
  token: ""
  # A secret whose entry pin is the PIN of the embedded HSM or of the token. For the embedded HSM it is created if it does not exist.
  pinSecret: trent-pin

# Seals the embedded HSMs of a new region with the machines' TPMs, in place of the PIN. A pod then starts only on its own machine.
tpm:
  enabled: false
  # The resource by which a device plugin gives the device to a container, and where it appears.
  resource: devic.es/tpm
  device: /dev/tpmrm0
  # The number of the device's group on the machines (tss); 0 if everybody may use it.
  group: 0
  pcrs: []

# A secret with tls.crt and tls.key for the API. If this is empty, the chart uses the secret trent-tls if it exists; otherwise the region's own authority issues certificates.
tlsSecret: ""

drainDelay: 5s
service:
  type: ClusterIP
  port: 7600

audit:
  # Of closed segments: zstd, gzip or false. A release before 0.3.0 cannot read zstd.
  compress: zstd

storage:
  size: 20Gi
  className: ""

resources:
  requests:
    cpu: "1"
    memory: 1Gi
  limits:
    memory: 4Gi

nodeSelector: {}
tolerations: []
extraVolumes: []
extraVolumeMounts: []
