package node

import (
	"os"
	"strings"
	"testing"
)

func TestPublishedVersions(t *testing.T) {
	for version, want := range map[string]bool{
		"v0.3.0": true, "v0.3.0-rc.1": true, "(devel)": false, "v0.3.0+dirty": false,
		"v0.0.0-20261225045017-6738eda0c1f2": false, "v0.2.1-0.20261225045017-6738eda0c1f2": false,
	} {
		if got := published(version); got != want {
			t.Errorf("published(%q) = %v, want %v", version, got, want)
		}
	}
}

func TestOneVersionEverywhere(t *testing.T) {
	next := strings.TrimSpace(nextRelease)
	for file, want := range map[string]string{
		"CHANGELOG.md":                  "\n## " + next,
		"deploy/helm/trent/Chart.yaml":  `appVersion: "` + next + `"`,
		"deploy/helm/trent/values.yaml": `tag: "` + next + `"`,
	} {
		if text, err := os.ReadFile("../../../" + file); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (%v)", file, want, err)
		}
	}
}
