# The node of this machine. docs/reference/configuration.md explains every setting; 'trent operator check' tests the file.
# Region and account are fixed once 'trent operator init' has made the region.
region   = "eu-central-1"
account  = "111122223333"
data_dir = "/var/lib/trent"

# An HSM in software. docs/operations/hsm.md has the settings of a real one.
hsm "embedded" {
  # With a TPM, put this in place of pin_file (docs/operations/seals.md): seal "tpm" {}
  pin_file = "/etc/trent/hsm.pin"
}

# Clients on this machine; 0.0.0.0:7600 lets in others. The region's own authority issues the certificate. docs/getting-started/install.md goes on with
# certificates of yours, a load balancer and further nodes.
listener "api" {
  address = "127.0.0.1:7600"
}

listener "ops" {
  address = "127.0.0.1:7601"
}

audit {
  dir      = "/var/log/trent"
  compress = "zstd"
}
