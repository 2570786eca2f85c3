package demo

import (
	"context"
	"math"
	"time"
)

// The demo is an imaginary shop with four problems: a key that is pending deletion but still called, a
// user who is refused, a key that another account may use, and a certificate that is about to expire.

const group, appliance = "support", "shop-nas"

var members = []string{"erin", "bob"}

var users = []string{"checkout", "billing", "nightly-export", "ci", "erin", "bob"}

type key struct {
	alias, description, team string
	spec, usage              string // empty for a symmetric key
	user                     string // may use it
	tenantReader             string // may decrypt under a condition
	partner                  string // another account that may decrypt
	then                     string // an operation on the new key
}

var keys = []key{
	{alias: "orders", description: "Orders and delivery addresses", team: "shop", user: "checkout", tenantReader: "bob", then: "EnableKeyRotation"},
	{alias: "cards", description: "Card tokens", team: "payments", user: "checkout", then: "EnableKeyRotation"},
	{alias: "invoices", description: "Invoice PDFs", team: "payments", user: "billing"},
	{alias: "legacy-exports", description: "Exports to the old warehouse", team: "data", user: "nightly-export", then: "ScheduleKeyDeletion"},
	{alias: "partner-feed", description: "Stock levels for the carrier", team: "data", user: "nightly-export", partner: "444455556666"},
	{alias: "release-signing", description: "Container images", team: "platform", user: "ci", spec: "ECC_NIST_P256", usage: "SIGN_VERIFY"},
	{alias: "webhooks", description: "Outgoing webhooks", team: "shop", user: "billing", spec: "HMAC_256", usage: "GENERATE_VERIFY_MAC"},
	{alias: "backups", description: "Database backups", team: "platform", user: "ci"},
	{alias: "staging", description: "Test data", team: "platform", then: "DisableKey"},
}

// traffic are the calls that repeat, each once in a number of ticks.
var traffic = []struct {
	user, operation, alias string
	every                  int
}{
	{"checkout", "GenerateDataKey", "orders", 1},
	{"checkout", "Encrypt", "cards", 2},
	{"billing", "GenerateDataKey", "invoices", 3},
	{"billing", "GenerateMac", "webhooks", 5},
	{"nightly-export", "Encrypt", "partner-feed", 7},
	{"ci", "Sign", "release-signing", 11},
	{"nightly-export", "GenerateDataKey", "legacy-exports", 13},
	{"erin", "Encrypt", "invoices", 9},
}

func request(operation, alias string) object {
	in, text := object{"KeyId": "alias/" + alias}, []byte("demo")
	switch operation {
	case "GenerateDataKey":
		in["KeySpec"] = "AES_256"
	case "Encrypt":
		in["Plaintext"] = text
	case "GenerateMac":
		in["Message"], in["MacAlgorithm"] = text, "HMAC_SHA_256"
	case "Sign":
		in["Message"], in["SigningAlgorithm"] = text, "ECDSA_SHA_256"
	}
	return in
}

// Run makes about five calls a second, in slow waves, until the context ends.
func (d *Demo) Run(ctx context.Context) {
	for tick := 0; ; tick++ {
		for _, t := range traffic {
			if tick%t.every == 0 {
				_ = call(ctx, d.users[t.user], t.operation, request(t.operation, t.alias), nil) // refusals are part of the show
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(500+250*math.Sin(float64(tick)/150)) * time.Millisecond):
		}
	}
}
