package nodeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/trentkms/trent/internal/server/target"
)

// S3Credentials is the file, beside the configuration, with a bucket's access key, unless the
// options name other credentials.
const S3Credentials = "s3-credentials" //nolint:gosec // a file's name

// firstRetention outlasts the longest wait before a key is deleted, which is 30 days.
const firstRetention = "45d"

func (o *Options) target() string { return cmp.Or(o.BackupTarget, o.BackupS3) }

func (o *Options) checkBackup() error {
	given := 0
	for _, set := range []bool{o.BackupTarget != "", o.BackupS3 != "", o.BackupCommand != "", o.NoBackup} {
		if set {
			given++
		}
	}
	switch {
	case given > 1:
		return errors.New("give only one of --backup-target, --backup-s3, --backup-command and --no-backup")
	case o.BackupS3 != "" && !target.InS3(o.BackupS3):
		return fmt.Errorf("--backup-s3 is %q; it looks like s3://bucket/prefix/", o.BackupS3)
	case o.S3 != target.S3Options{} && !target.InS3(o.target()):
		return errors.New("each --backup-s3-… flag needs --backup-target s3://bucket/prefix/")
	case o.target() != "":
		return target.Validate(o.target(), o.S3)
	}
	return nil
}

// ships reports whether a configuration has a target or a backup command.
func ships(root *hclwrite.Body) bool {
	b := firstOf(root, "backup")
	return b != nil && (b.Body().GetAttribute("command") != nil || b.Body().GetAttribute("target") != nil)
}

// setBackup completes the backup block, if the options, the file or the token have one. A target or
// a command in the options replaces both in the file. Only a first node gets a retention of its
// own: of several nodes, the one with the shortest decides what is left.
func (o *Options) setBackup(root *hclwrite.Body, dir string, first bool) {
	given := o.target()+o.BackupCommand != ""
	if !given && firstOf(root, "backup") == nil {
		return
	}
	backup := blockOf(root, "backup")
	setDefault(backup, "every", cty.StringVal("6h"))
	setDefault(backup, "directory", cty.StringVal(filepath.Join(textOf(root, "data_dir"), "snapshots")))
	if given {
		setDefault(backup, "continuous", cty.True)
		backup.RemoveAttribute("command")
		backup.RemoveAttribute("target")
	}
	if s3 := firstOf(backup, "s3"); given && s3 != nil && !target.InS3(o.target()) {
		backup.RemoveBlock(s3)
	}
	if first && o.target() != "" {
		setDefault(backup, "retention", cty.StringVal(firstRetention))
	}
	switch {
	case strings.Contains(o.BackupCommand, "/"):
		backup.SetAttributeValue("command", listOf(absolute(o.BackupCommand)))
	case o.BackupCommand != "":
		backup.SetAttributeValue("command", listOf(o.BackupCommand))
	case target.InS3(o.target()):
		setText(backup, "target", o.target())
		o.setS3(blockOf(backup, "s3"), dir)
	default:
		setPath(backup, "target", o.target())
	}
	if backup.GetAttribute("target") == nil && (given || !first) { // a token may have brought them
		backup.RemoveAttribute("retention")
		backup.RemoveAttribute("verify_every")
	}
}

func (o *Options) setS3(s3 *hclwrite.Body, dir string) {
	setText(s3, "endpoint", o.S3.Endpoint)
	setText(s3, "region", o.S3.Region)
	if o.S3.PathStyle != nil {
		s3.SetAttributeValue("path_style", cty.BoolVal(*o.S3.PathStyle))
	}
	setPath(s3, "ca_file", o.S3.CAFile)
	if o.S3.CredentialsFile+o.S3.RoleARN != "" {
		for _, name := range []string{"credentials_file", "role_arn", "web_identity_token_file", "sts_endpoint"} {
			s3.RemoveAttribute(name)
		}
	}
	setPath(s3, "credentials_file", o.S3.CredentialsFile)
	setText(s3, "role_arn", o.S3.RoleARN)
	setPath(s3, "web_identity_token_file", o.S3.TokenFile)
	setText(s3, "sts_endpoint", o.S3.STSEndpoint)
	if s3.GetAttribute("role_arn") == nil {
		setDefault(s3, "credentials_file", cty.StringVal(filepath.Join(dir, S3Credentials)))
	}
}
