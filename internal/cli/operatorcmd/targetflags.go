package operatorcmd

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/server/target"
)

// targetFlags say how a bucket is reached, in every command that names a backup target. A command
// with configFlags has them already: see configFlags.s3.
type targetFlags target.S3Options

func (t *targetFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&t.Endpoint, "backup-s3-endpoint", "", "URL of your own S3 server (default: AWS)")
	f.StringVar(&t.Region, "backup-s3-region", "", "the bucket's region (default: what the server says, or us-east-1)")
	f.VarPF(optionalBool{&t.PathStyle}, "backup-s3-path-style", "",
		"name the bucket in the path, not in the host (default: true with an endpoint)").NoOptDefVal = "true"
	f.StringVar(&t.CAFile, "backup-s3-ca-file", "", "PEM file with the CA of the S3 server's certificate")
	f.StringVar(&t.CredentialsFile, "backup-s3-credentials-file", "",
		"file with the bucket's access key, in the format of ~/.aws/credentials")
	f.StringVar(&t.RoleARN, "backup-s3-role-arn", "", "role to assume by web identity, in place of an access key")
	f.StringVar(&t.TokenFile, "backup-s3-web-identity-token-file", "", "file with the token for the role")
	f.StringVar(&t.STSEndpoint, "backup-s3-sts-endpoint", "", "URL at which the role is assumed (default: the S3 server's)")
}

// open opens s3://bucket/prefix or a directory.
func (t *targetFlags) open(location string) (target.Target, error) {
	opened, err := target.Open(location, target.S3Options(*t))
	if errors.Is(err, target.ErrNoCredentials) {
		err = fmt.Errorf("%s needs credentials: give --backup-s3-credentials-file, or --backup-s3-role-arn", location)
	}
	if err != nil {
		return nil, exit.Usage(err)
	}
	return opened, nil
}

// optionalBool is a flag whose variable stays nil unless the flag is given.
type optionalBool struct{ value **bool }

func (optionalBool) Type() string { return "bool" }

func (b optionalBool) String() string {
	if *b.value == nil {
		return ""
	}
	return strconv.FormatBool(**b.value)
}

func (b optionalBool) Set(text string) error {
	on, err := strconv.ParseBool(text)
	*b.value = &on
	return err
}
