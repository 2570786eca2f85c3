package kmip

import (
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
)

// KeyringTag is the tag of a user whose value is the ARN of its keyring. The tag for a further
// region has a colon and that region's name appended.
const KeyringTag = "kmip:keyring"

// IsKeyringTag reports whether a tag names the user's keyring in some region.
func IsKeyringTag(t fsm.Tag) bool {
	return t.Key == KeyringTag || strings.HasPrefix(t.Key, KeyringTag+":")
}

// KeyringIn returns the tag that names a user's keyring in a region. If the user has none, the
// value is "" and the key is the one to use.
func KeyringIn(tags []fsm.Tag, region string) fsm.Tag {
	found := fsm.Tag{Key: KeyringTag}
	for _, t := range tags {
		switch of, further := strings.CutPrefix(t.Key, KeyringTag+":"); {
		case further && of == region:
			return t
		case t.Key == KeyringTag:
			found = t
		}
	}
	if a, ok := arn.Parse(found.Value); ok && a.Region != region {
		return fsm.Tag{Key: KeyringTag + ":" + region}
	}
	return found
}
