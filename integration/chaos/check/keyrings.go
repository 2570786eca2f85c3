package check

import (
	"github.com/trentkms/trent/integration/chaos/history"
)

// keyrings judges the ledger's operations on secrets: an acknowledged version is never lost or
// changed, and none is released once DisableKey was acknowledged. No keyring is enabled again.
//
// They all carry In secret. CreateSecret and PutSecretValue have In value and Out version,
// GetSecretValue has In version and Out value.
func (f *finding) keyrings(mine []history.Op) {
	type version struct{ keyring, secret, number string }
	stored, disabled := make(map[version]*history.Op), make(map[string]*history.Op)
	for i := range mine {
		switch op := &mine[i]; {
		case op.Kind == "DisableKey":
			disabled[op.Key] = op
		case op.In["value"] == "":
		case op.Outcome == history.Refused:
			f.add([]history.Op{*op}, "a keyring that serves was refused: %s", describe(op))
		case op.Outcome == history.OK:
			v := version{op.Key, op.In["secret"], op.Out["version"]}
			if first := stored[v]; first != nil {
				f.add([]history.Op{*first, *op}, "a version of a secret is acknowledged twice: %s", describe(op))
			}
			stored[v] = op
		}
	}
	for i := range mine {
		op := &mine[i]
		source := stored[version{op.Key, op.In["secret"], op.In["version"]}]
		if op.Kind != "GetSecretValue" || source == nil {
			continue
		}
		pair, off := []history.Op{*source, *op}, disabled[op.Key]
		switch {
		case op.Outcome == history.OK && op.Out["value"] != source.In["value"]:
			f.add(pair, "a secret has changed: %s", describe(op))
		case op.Outcome == history.OK && off != nil && off.Outcome == history.OK && off.Return < op.Call:
			f.add([]history.Op{*off, *op}, "a secret is released after its keyring was disabled: %s", describe(op))
		case op.Outcome == history.Refused && (op.Error != "DisabledException" || off == nil || op.Return < off.Call):
			f.add(pair, "an acknowledged secret is refused: %s", describe(op))
		case op.Outcome == history.Failed && op.In["final"] != "":
			f.add(pair, "a secret is not read by a healed cluster: %s", describe(op))
		}
	}
}
