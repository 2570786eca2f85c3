package target

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"
)

// S3Options say how a bucket is reached. Nothing comes from AWS's variables, its files in the home
// directory or a metadata service: on a machine with Trent those usually belong to Trent.
type S3Options struct {
	// Endpoint is the server's URL; "" is AWS.
	Endpoint string
	// Region is the bucket's; "" is us-east-1 until the server names another.
	Region string
	// PathStyle names the bucket in the path and not in the host; nil does so with an Endpoint.
	PathStyle *bool
	// CAFile has the only authorities to trust; "" trusts the system's.
	CAFile string
	// CredentialsFile is in the format of ~/.aws/credentials.
	CredentialsFile string
	// RoleARN is assumed with the web identity in TokenFile, in place of a CredentialsFile.
	RoleARN   string
	TokenFile string
	// STSEndpoint is where the role is assumed; "" is the Endpoint.
	STSEndpoint string
}

// ErrNoCredentials is the error of Open for a bucket without any.
var ErrNoCredentials = errors.New("a bucket needs credentials: set credentials_file, or role_arn and web_identity_token_file")

// Open returns the target at a location, which is s3://bucket/prefix or a directory. It sends no
// request. A directory ignores the options.
func Open(location string, o S3Options) (Target, error) {
	if err := Validate(location, o); err != nil {
		return nil, err
	}
	if !InS3(location) {
		return Directory(location), nil
	}
	if o.CredentialsFile == "" && o.RoleARN == "" {
		return nil, ErrNoCredentials
	}
	b, err := openBucket(location, o, stallTimeout)
	if err != nil {
		return nil, err
	}
	return b, nil
}

// InS3 reports whether a location names a bucket.
func InS3(location string) bool { return strings.HasPrefix(location, "s3://") }

var (
	bucketName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,254}$`)
	regionName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9-]{0,62}$`)
)

// Validate refuses what Open would refuse by its form alone. Credentials may be missing. The errors
// repeat no URL, since a wrong one may contain an access key.
func Validate(location string, o S3Options) error {
	if !InS3(location) {
		if location == "" || strings.Contains(location, "://") || strings.HasPrefix(strings.ToLower(location), "s3:") {
			return errors.New("a backup target is s3://bucket/prefix or a directory; a server's URL is the S3 endpoint")
		}
		return nil
	}
	name, _ := splitLocation(location)
	switch {
	case !bucketName.MatchString(name):
		return errors.New("the target names no bucket; it looks like s3://bucket/prefix/, without a host or an access key")
	case o.Endpoint != "" && !isServer(o.Endpoint):
		return errors.New("the S3 endpoint looks like https://s3.example.internal; an access key belongs in the credentials file")
	case o.STSEndpoint != "" && !isServer(o.STSEndpoint):
		return errors.New("the STS endpoint looks like https://sts.example.internal")
	case o.Region != "" && !regionName.MatchString(o.Region):
		return fmt.Errorf("the S3 region is %q; it looks like eu-central-1", o.Region)
	case o.CredentialsFile != "" && o.RoleARN != "":
		return errors.New("give a bucket either a credentials file or a role, not both")
	case (o.RoleARN == "") != (o.TokenFile == ""):
		return errors.New("the role's ARN and the web identity token file go together")
	case o.STSEndpoint != "" && o.RoleARN == "":
		return errors.New("the STS endpoint needs a role")
	case o.RoleARN != "" && inTheClear(cmp.Or(o.STSEndpoint, o.Endpoint)):
		return errors.New("a role needs an https:// endpoint: whoever reads the web identity token can use it")
	}
	return nil
}

// splitLocation takes the prefix literally, as the AWS CLI does. It is empty or ends in a slash.
func splitLocation(location string) (bucket, prefix string) {
	bucket, prefix, _ = strings.Cut(strings.TrimPrefix(location, "s3://"), "/")
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return bucket, prefix
}

func isServer(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil && u.RawQuery == ""
}

// inTheClear reports whether requests to an endpoint leave the machine without TLS.
func inTheClear(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && u.Scheme == "http" && !net.ParseIP(u.Hostname()).IsLoopback()
}
