# The node of this machine. Flags of 'trent operator init' and 'join' complete this file.
# docs/reference/configuration.md explains every setting; 'trent operator check' tests them.
# Region and account are fixed once the region exists.
region   = "eu-central-1"
account  = "111122223333"
data_dir = "/var/lib/trent"

hsm "embedded" {
  pin_file = "/etc/trent/hsm.pin"
}

# KMS, IAM and STS. Without tls_cert_file, the region's CA issues the certificate.
listener "api" {
  address = "127.0.0.1:7600"
}

# Health and metrics, without authentication.
listener "ops" {
  address = "127.0.0.1:7601"
}

audit {
  dir      = "/var/log/trent"
  compress = "zstd"
}
