package target

import (
	"cmp"
	"context"
	"crypto/fips140"
	"crypto/md5" //nolint:gosec // S3's checksum
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const (
	// maxObject is what S3 takes in one request.
	maxObject = 5 << 30
	// maxObjects and maxPages bound a listing. Two nodes that ship every ten seconds write as many
	// files in nine months.
	maxObjects = 5_000_000
	maxPages   = 50_000
	// callTimeout bounds a call that moves no file.
	callTimeout = 3 * time.Minute
	// smallObject is read to its end when it is closed, which keeps the connection for the next.
	smallObject = 64 << 10
)

// bucket is a target in S3: the objects below a prefix.
type bucket struct {
	name, prefix string
	client       *s3.Client
	// learns says that no region is configured. region is then the last that the server has named.
	learns bool
	region atomic.Pointer[string]
}

func openBucket(location string, o S3Options, stall time.Duration) (*bucket, error) {
	client, err := newHTTPClient(o.CAFile, stall)
	if err != nil {
		return nil, err
	}
	b := &bucket{learns: o.Region == ""}
	b.name, b.prefix = splitLocation(location)
	region := cmp.Or(o.Region, "us-east-1")
	b.region.Store(&region)
	pathStyle := o.Endpoint != ""
	if o.PathStyle != nil {
		pathStyle = *o.PathStyle
	}
	b.client = s3.New(s3.Options{
		Region: region, BaseEndpoint: orNil(o.Endpoint), UsePathStyle: pathStyle,
		HTTPClient: client, Credentials: newCredentials(o, region, client), Retryer: newRetryer(),
		// Otherwise uploads get a trailing checksum in an aws-chunked body, which Ceph refuses.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})
	return b, nil
}

func orNil(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// newRetryer gives up soon, and always with the server's error: the callers try again themselves.
func newRetryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.RateLimiter = ratelimit.None
		o.Backoff = retry.BackoffDelayerFunc(func(attempt int, _ error) (time.Duration, error) {
			return time.Duration(attempt) * 100 * time.Millisecond, nil
		})
	})
}

// inRegion sends a request, and sends it again if the server says that the bucket is elsewhere.
func inRegion[Out any](b *bucket, send func(region func(*s3.Options)) (Out, error)) (Out, error) {
	region := *b.region.Load()
	out, err := send(func(o *s3.Options) { o.Region = region })
	if named := regionIn(err); b.learns && named != "" && named != region {
		b.region.Store(&named)
		return send(func(o *s3.Options) { o.Region = named })
	}
	return out, err
}

// call is inRegion for an operation that moves no file.
func call[In, Out any](
	ctx context.Context, b *bucket, operation func(context.Context, In, ...func(*s3.Options)) (Out, error), in In,
) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return inRegion(b, func(region func(*s3.Options)) (Out, error) { return operation(ctx, in, region) })
}

// Put implements Target.
func (b *bucket) Put(ctx context.Context, name string, body io.ReadSeeker) error {
	if err := check(ctx, name); err != nil {
		return err
	}
	size, err := body.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if size > maxObject {
		return fmt.Errorf("write %s: the file has %d bytes, and one upload takes 5 GiB; "+
			"add a backup command that uploads in parts", b.Locate(name), size)
	}
	sum, err := contentMD5(body)
	if err != nil {
		return err
	}
	_, err = inRegion(b, func(region func(*s3.Options)) (*s3.PutObjectOutput, error) {
		if _, err := body.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		return b.client.PutObject(ctx, &s3.PutObjectInput{
			Bucket: &b.name, Key: aws.String(b.prefix + name), Body: body, ContentLength: &size, ContentMD5: &sum,
		}, region)
	})
	return b.explain("write", name, "s3:PutObject", err)
}

// contentMD5 returns the checksum that a bucket with Object Lock demands. It guards against damage
// on the way and is no security function, so the FIPS mode need not refuse it.
func contentMD5(body io.ReadSeeker) (sum string, err error) {
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return "", err
	}
	fips140.WithoutEnforcement(func() {
		h := md5.New() //nolint:gosec // see above
		_, err = io.Copy(h, body)
		sum = base64.StdEncoding.EncodeToString(h.Sum(nil))
	})
	return sum, err
}

// Get implements Target.
func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := check(ctx, name); err != nil {
		return nil, err
	}
	out, err := inRegion(b, func(region func(*s3.Options)) (*s3.GetObjectOutput, error) {
		return b.client.GetObject(forFile(ctx), &s3.GetObjectInput{Bucket: &b.name, Key: aws.String(b.prefix + name)}, region)
	})
	if err != nil {
		return nil, b.explain("read", name, "s3:GetObject", err)
	}
	small := out.ContentLength != nil && *out.ContentLength <= smallObject
	return &download{body: out.Body, bucket: b, name: name, drain: small}, nil
}

// download is the content of an object.
type download struct {
	body   io.ReadCloser
	bucket *bucket
	name   string
	drain  bool
}

// Read never returns io.ErrUnexpectedEOF: a broken connection must not look like a short file.
func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if err == nil || err == io.EOF { //nolint:errorlint // only the bare one is the end
		return n, err
	}
	d.drain = false
	return n, d.bucket.explain("read", d.name, "s3:GetObject", err)
}

func (d *download) Close() error {
	if d.drain {
		_, _ = io.Copy(io.Discard, d.body)
	}
	return d.body.Close()
}

// List implements Target.
func (b *bucket) List(ctx context.Context) ([]Object, error) {
	var all []Object
	var token *string
	for range maxPages {
		page, err := b.page(ctx, token)
		if err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			// Consoles show a folder by an empty object whose name ends in a slash.
			name, ours := strings.CutPrefix(aws.ToString(o.Key), b.prefix)
			if ours && name != "" && !strings.HasSuffix(name, "/") {
				all = append(all, Object{Name: name, Size: aws.ToInt64(o.Size)})
			}
		}
		if !aws.ToBool(page.IsTruncated) {
			slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
			return slices.CompactFunc(all, func(a, b Object) bool { return a.Name == b.Name }), nil
		}
		if next := aws.ToString(page.NextContinuationToken); next == "" || next == aws.ToString(token) {
			return nil, fmt.Errorf("list %s: the server does not say where its list goes on; "+
				"it must support ListObjectsV2", b.Locate(""))
		}
		if len(all) > maxObjects {
			break
		}
		token = page.NextContinuationToken
	}
	return nil, fmt.Errorf("list %s: no end after %d files; give the region a prefix with nothing else in it",
		b.Locate(""), len(all))
}

func (b *bucket) page(ctx context.Context, token *string) (*s3.ListObjectsV2Output, error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &b.prefix, ContinuationToken: token}
	page, err := call(ctx, b, b.client.ListObjectsV2, in)
	if err == nil && page.IsTruncated == nil { // any other web server would look like an empty bucket
		err = errors.New("the answer is no list of a bucket; check the endpoint")
	}
	return page, b.explain("list", "", "s3:ListBucket", err)
}

// Delete implements Target. Without a version, a bucket with versioning only hides the object.
func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := check(ctx, name); err != nil {
		return err
	}
	_, err := call(ctx, b, b.client.DeleteObject, &s3.DeleteObjectInput{Bucket: &b.name, Key: aws.String(b.prefix + name)})
	if codeOf(err) == "NoSuchKey" {
		return nil
	}
	return b.explain("delete", name, "s3:DeleteObject", err)
}

// Versioning implements Target.
func (b *bucket) Versioning(ctx context.Context) (bool, error) {
	out, err := call(ctx, b, b.client.GetBucketVersioning, &s3.GetBucketVersioningInput{Bucket: &b.name})
	if codeOf(err) == "NotImplemented" {
		return false, nil
	}
	if err != nil {
		return false, b.explain("ask for the versioning of", "", "s3:GetBucketVersioning", err)
	}
	return out.Status == types.BucketVersioningStatusEnabled, nil
}

// locked reports whether the bucket is known to have Object Lock.
func (b *bucket) locked(ctx context.Context) bool {
	out, err := call(ctx, b, b.client.GetObjectLockConfiguration, &s3.GetObjectLockConfigurationInput{Bucket: &b.name})
	if err != nil || out.ObjectLockConfiguration == nil {
		return false
	}
	return out.ObjectLockConfiguration.ObjectLockEnabled == types.ObjectLockEnabledEnabled
}

// Locate implements Target.
func (b *bucket) Locate(name string) string { return "s3://" + b.name + "/" + b.prefix + name }
