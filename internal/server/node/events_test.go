package node

import (
	"encoding/json"
	"testing"
)

// TestEventOf: the three internal events become notifications with the documented keys; nothing else does.
func TestEventOf(t *testing.T) {
	record := func(name, more string) string {
		return `{"eventTime":"2026-01-31T12:00:00Z","eventName":"` + name + `","awsRegion":"us-east-1","eventID":"id-1","eventType":"AwsServiceEvent",` +
			`"resources":[{"accountId":"111122223333","type":"AWS::KMS::Key","ARN":"arn:aws:kms:us-east-1:111122223333:key/k1"}],` + more + `"recipientAccountId":"111122223333"}`
	}
	event := func(kind, detail string) string {
		return `{"version":"0","id":"id-1","detail-type":"` + kind + `","source":"aws.kms","account":"111122223333","time":"2026-01-31T12:00:00Z",` +
			`"region":"us-east-1","resources":["arn:aws:kms:us-east-1:111122223333:key/k1"],"detail":{` + detail + `"key-id":"k1"}}`
	}
	for _, c := range []struct{ record, want string }{
		{record("DeleteKey", ""), event("KMS CMK Deletion", "")},
		{record("RotateKey", `"serviceEventDetails":{"rotationType":"ON_DEMAND","keyId":"k1","keyOrigin":"AWS_KMS","previousKeyMaterialId":"a","currentKeyMaterialId":"b"},`),
			event("KMS CMK Rotation", `"current-key-material-id":"b",`)},
		{record("DeleteExpiredKeyMaterial", `"serviceEventDetails":{"keyId":"k1","keyMaterialId":"a"},`), event("KMS Imported Key Material Expiration", "")},
		{record("CreateKey", ""), "null"}, {`{"eventName":"DeleteKey","eventType":"AwsApiCall"}`, "null"}, {"{", "null"},
	} {
		e := eventOf([]byte(c.record))
		if e != nil && e.DetailType == "KMS CMK Rotation" {
			if e.Detail["rotation-type"] != "ON_DEMAND" || e.Detail["key-origin"] != "AWS_KMS" || e.Detail["previous-key-material-id"] != "a" {
				t.Errorf("the detail of a rotation: %v", e.Detail)
			}
			e.Detail = map[string]string{"key-id": "k1", "current-key-material-id": "b"}
		} else if e != nil {
			delete(e.Detail, "key-material-id")
		}
		if b, _ := json.Marshal(e); string(b) != c.want {
			t.Errorf("got  %s\nwant %s", b, c.want)
		}
	}
}
