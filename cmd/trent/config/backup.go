package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// Backup makes the node save snapshots of the region by itself.
type Backup struct {
	Every     string `hcl:"every"`
	Directory string `hcl:"directory"`
	Keep      int    `hcl:"keep,optional"`
	// Command is run after each snapshot, without a shell, with the path of the snapshot as its last argument.
	Command []string `hcl:"command,optional"`
	// Target is where the files are kept, verified and pruned: s3://bucket/prefix or a directory.
	// The node uploads them itself, unless there is a Command to do that.
	Target string    `hcl:"target,optional"`
	S3     *BackupS3 `hcl:"s3,block"`
	// RetentionText and VerifyEveryText are Retention and VerifyEvery as the file has them.
	RetentionText   string `hcl:"retention,optional"`
	VerifyEveryText string `hcl:"verify_every,optional"`
	// Continuous also ships the changes between snapshots, as segments. SpoolSize bounds those that
	// wait, in bytes.
	Continuous bool  `hcl:"continuous,optional"`
	SpoolSize  int64 `hcl:"spool_size,optional"`

	// Interval is Every parsed.
	Interval time.Duration
	// Retention is how far back the target must be restorable; 0 if nothing is ever pruned.
	Retention time.Duration
	// VerifyEvery is the time between two verifications of the target.
	VerifyEvery time.Duration
}

// BackupS3 says how a target in S3 is reached.
type BackupS3 struct {
	Endpoint        string `hcl:"endpoint,optional"`
	Region          string `hcl:"region,optional"`
	PathStyle       *bool  `hcl:"path_style,optional"`
	CAFile          string `hcl:"ca_file,optional"`
	CredentialsFile string `hcl:"credentials_file,optional"`
	RoleARN         string `hcl:"role_arn,optional"`
	TokenFile       string `hcl:"web_identity_token_file,optional"`
	STSEndpoint     string `hcl:"sts_endpoint,optional"`
}

const (
	minBackup    = time.Minute
	keepBackups  = 14
	spoolSize    = 1 << 30
	minSpoolSize = 1 << 20
)

func (b *Backup) complete(base string) (err error) {
	if b.Interval, err = duration(b.Every, 0); err != nil || b.Interval < minBackup {
		return errors.Join(fmt.Errorf("every is %q; it is a duration of at least %v, like 6h", b.Every, minBackup), err)
	}
	if b.Directory == "" {
		return errors.New("directory is empty; it is where the snapshots go")
	}
	resolve(base, &b.Directory)
	if setDefault(&b.Keep, keepBackups); b.Keep < 1 {
		return fmt.Errorf("keep is %d; it is the number of snapshots to keep, at least 1", b.Keep)
	}
	if len(b.Command) > 0 && b.Command[0] == "" {
		return errors.New("command names no program")
	}
	if b.Continuous && len(b.Command) == 0 && b.Target == "" {
		return errors.New("continuous needs a command or a target that takes each file off this machine")
	}
	if setDefault(&b.SpoolSize, spoolSize); b.SpoolSize < minSpoolSize {
		return fmt.Errorf("spool_size is %d bytes; at least %d", b.SpoolSize, minSpoolSize)
	}
	if err := b.completeTarget(base); err != nil {
		return err
	}
	return b.completePeriods()
}

func (b *Backup) completeTarget(base string) error {
	if strings.HasPrefix(b.Target, "s3://") {
		if b.S3 == nil {
			return errors.New("target is in S3, and needs an s3 block with credentials_file or role_arn")
		}
		resolve(base, &b.S3.CAFile)
		resolve(base, &b.S3.CredentialsFile)
		resolve(base, &b.S3.TokenFile)
		return nil
	}
	if strings.Contains(b.Target, "://") || strings.HasPrefix(strings.ToLower(b.Target), "s3:") {
		return errors.New("target is s3://bucket/prefix or a directory; a server's URL is the endpoint of the s3 block")
	}
	if b.S3 != nil {
		return errors.New("s3: the block needs a target like s3://bucket/prefix")
	}
	if b.Target == "" {
		return nil
	}
	resolve(base, &b.Target)
	// The spool would count as shipped, and keep would remove snapshots that segments need.
	if below, err := filepath.Rel(b.Target, b.Directory); err == nil && filepath.IsLocal(below) {
		return fmt.Errorf("target %s contains the node's own directory of snapshots; choose one on another machine", b.Target)
	}
	return nil
}

func (b *Backup) completePeriods() (err error) {
	if b.Target == "" && b.RetentionText != "" {
		return errors.New("retention needs a target: the node cannot see where a command puts the files")
	}
	if b.Target == "" && b.VerifyEveryText != "" {
		return errors.New("verify_every needs a target: the node cannot see where a command puts the files")
	}
	b.Retention, err = duration(b.RetentionText, 0)
	if err != nil {
		return fmt.Errorf("retention: %w; leave it out to keep all files", err)
	}
	if b.Retention != 0 && b.Retention < b.Interval {
		return fmt.Errorf("retention is %q, less than the time between two snapshots; 45 days are \"45d\"", b.RetentionText)
	}
	b.VerifyEvery, err = duration(b.VerifyEveryText, time.Hour)
	if err != nil {
		return fmt.Errorf("verify_every: %w", err)
	}
	return nil
}
