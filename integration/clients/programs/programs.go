// Package programs pins the versions of the clients that 'make clients' runs against a node: go.mod pins those in Go, package.json those in
// JavaScript. They are not part of Trent's module.
package programs

import (
	_ "github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	_ "github.com/aws/aws-sdk-go-v2/service/iam"
	_ "github.com/tink-crypto/tink-go-awskms/v3/integration/awskms"
	_ "github.com/tink-crypto/tink-go/v2/aead"
	_ "gocloud.dev/secrets/awskms"
)
