package target

import "time"

// OpenImpatient is Open for a bucket that gives up on a silent server after stall.
func OpenImpatient(location string, o S3Options, stall time.Duration) (Target, error) {
	return openBucket(location, o, stall)
}
