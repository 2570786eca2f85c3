# What API servers encrypt, and with what: --encryption-provider-config of kube-apiserver. docs/guides/kubernetes.md has the rest.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets, configmaps]
    providers:
      - kms:
          apiVersion: v2
          name: trent
          endpoint: unix:///run/trent-kms/kms.sock
          timeout: 3s
      - identity: {} # reads secrets from before the encryption
