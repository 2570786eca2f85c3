package target

import (
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// MaxHanging bounds the calls that a Directory leaves behind.
const MaxHanging = maxHanging

// SendThrough gives a bucket's requests to a client, in place of the network.
func SendThrough(t Target, client s3.HTTPClient) {
	b := t.(*bucket)
	b.client = s3.New(b.client.Options(), func(o *s3.Options) { o.HTTPClient = client })
}

// OpenImpatient is Open for a bucket that gives up on a silent server after stall.
func OpenImpatient(location string, o S3Options, stall time.Duration) (Target, error) {
	return openBucket(location, o, stall)
}
