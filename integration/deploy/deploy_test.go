// Package deploy_test checks the files in deploy/ as far as possible without a machine to deploy to: the unit with systemd's own checker, the
// rendered chart against what the program serves and understands, and the image's steps with the shell.
package deploy_test

import (
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"go.yaml.in/yaml/v3"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/integration/trenttest"
)

func TestMain(m *testing.M) { os.Exit(trenttest.Main(m)) }

// folder returns the path of deploy/, or of something below it.
func folder(t *testing.T, below ...string) string {
	t.Helper()
	root, err := trenttest.Root()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(append([]string{root, "deploy"}, below...)...)
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestUnit(t *testing.T) {
	if _, err := config.Parse("/etc/trent/node.hcl", []byte(read(t, folder(t, "systemd", "node.hcl")))); err != nil {
		t.Errorf("the configuration beside the unit: %v", err)
	}
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("NOT CHECKED: systemd-analyze is not installed")
	}
	for _, name := range []string{"trent.service", "trent-kubernetes-kms.service"} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(strings.Replace(read(t, folder(t, "systemd", name)), "/usr/bin/trent", "/bin/true", 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(analyze, "verify", "--man=no", file).CombinedOutput(); err != nil || strings.Contains(string(out), name+":") {
			t.Errorf("systemd-analyze verify: %v\n%s", err, out)
		}
	}
}

// values returns the chart's values with changes.
func values(t *testing.T, change map[string]any) map[string]any {
	t.Helper()
	v := map[string]any{}
	if err := yaml.Unmarshal([]byte(read(t, folder(t, "helm", "trent", "values.yaml"))), &v); err != nil {
		t.Fatal(err)
	}
	for name, x := range change {
		v[name] = x
	}
	return v
}

// render renders the chart as Helm does, as far as the chart needs it. Lookups in the cluster find nothing.
func render(t *testing.T, v map[string]any) []map[string]any {
	t.Helper()
	files, err := filepath.Glob(folder(t, "helm", "trent", "templates", "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatal("no templates", err)
	}
	data := map[string]any{"Values": v, "Release": map[string]any{"Name": "trent", "Namespace": "kms"}}
	all := template.New("").Option("missingkey=error")
	all.Funcs(template.FuncMap{
		"toJson": func(x any) (string, error) { b, err := json.Marshal(x); return string(b), err },
		"include": func(name string, data any) (string, error) {
			var b strings.Builder
			err := all.ExecuteTemplate(&b, name, data)
			return b.String(), err
		},
		"sha256sum": func(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) },
		"lookup":    func(...string) map[string]any { return nil },
		"int":       func(n int) int { return n },
		"until": func(n int) (list []int) {
			for i := range n {
				list = append(list, i)
			}
			return list
		},
	})
	if _, err := all.ParseFiles(append(files, folder(t, "helm", "trent", "templates", "_helpers.tpl"))...); err != nil {
		t.Fatal(err)
	}
	var docs []map[string]any
	for _, file := range files {
		var out bytes.Buffer
		if err := all.ExecuteTemplate(&out, filepath.Base(file), data); err != nil {
			t.Fatal(err)
		}
		docs = append(docs, decode(t, out.Bytes())...)
	}
	return docs
}

func decode(t *testing.T, text []byte) (docs []map[string]any) {
	t.Helper()
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc map[string]any
		if err := d.Decode(&doc); err != nil {
			if err.Error() == "EOF" {
				return docs
			}
			t.Fatalf("%v\n%s", err, text)
		}
		if doc != nil {
			docs = append(docs, doc)
		}
	}
}

// at follows a path of names and numbers.
func at(t *testing.T, x any, path ...any) any {
	t.Helper()
	for _, p := range path {
		switch k := p.(type) {
		case string:
			m, ok := x.(map[string]any)
			if !ok || m[k] == nil {
				t.Fatalf("%v: there is no %q in %v", path, k, x)
			}
			x = m[k]
		case int:
			l, ok := x.([]any)
			if !ok || k >= len(l) {
				t.Fatalf("%v: there is no element %d in %v", path, k, x)
			}
			x = l[k]
		}
	}
	return x
}

func find(t *testing.T, docs []map[string]any, kind, name string) map[string]any {
	t.Helper()
	for _, d := range docs {
		if d["kind"] == kind && at(t, d, "metadata", "name") == name {
			return d
		}
	}
	t.Fatalf("the chart makes no %s %s", kind, name)
	return nil
}

var cases = []struct {
	name     string
	change   map[string]any
	set      []string // the same for Helm
	replicas int
}{
	{"three nodes", nil, nil, 3},
	{"one node with a certificate", map[string]any{"replicas": 1, "tlsSecret": "own"}, []string{"replicas=1", "tlsSecret=own"}, 1},
	{"on OpenShift", map[string]any{"userID": 0}, []string{"userID=0"}, 3},
	{"three nodes with TPMs", withTPM, []string{"tpm.enabled=true", "tpm.group=106", "tpm.pcrs={7}"}, 3},
	{"five nodes with tokens", map[string]any{
		"replicas": 5, "hsm": map[string]any{"kind": "pkcs11", "module": "/opt/hsm/lib.so", "token": "trent", "pinSecret": "trent-pin"},
		"extraVolumes":      []any{map[string]any{"name": "hsm", "hostPath": map[string]any{"path": "/opt/hsm"}}},
		"extraVolumeMounts": []any{map[string]any{"name": "hsm", "mountPath": "/opt/hsm"}},
	}, []string{"replicas=5", "hsm.kind=pkcs11", "hsm.module=/opt/hsm/lib.so", "hsm.token=trent", "extraVolumes[0].name=hsm",
		"extraVolumes[0].hostPath.path=/opt/hsm", "extraVolumeMounts[0].name=hsm", "extraVolumeMounts[0].mountPath=/opt/hsm"}, 5},
}

var withTPM = map[string]any{"tpm": map[string]any{"enabled": true, "resource": "devic.es/tpm", "device": "/dev/tpmrm0", "group": 106, "pcrs": []any{7}}}

// TestChartWithTPM: both containers that open the token get the device, and nobody makes a PIN.
func TestChartWithTPM(t *testing.T) {
	docs := render(t, values(t, withTPM))
	pod := at(t, find(t, docs, "StatefulSet", "trent"), "spec", "template", "spec")
	for _, kind := range []string{"initContainers", "containers"} {
		if got := at(t, pod, kind, 0, "resources", "limits", "devic.es/tpm"); got != 1 {
			t.Errorf("%s ask for %v TPMs, want 1", kind, got)
		}
	}
	if text := fmt.Sprint(pod); strings.Contains(text, "--pin-secret") || !strings.Contains(text, "supplementalGroups:[106]") {
		t.Errorf("the pod is %s, want the device's group and no --pin-secret", text)
	}
}

// TestChartInStrictClusters: what quotas, private registries and OpenShift ask of pods, and a restart for new settings.
func TestChartInStrictClusters(t *testing.T) {
	pod := func(change map[string]any) any {
		return at(t, find(t, render(t, values(t, change)), "StatefulSet", "trent"), "spec", "template")
	}
	usual, changed := pod(nil), pod(map[string]any{"userID": 0, "clusterDomain": "k8s.example", "imagePullSecrets": []any{map[string]any{"name": "r"}}})
	at(t, usual, "spec", "securityContext", "runAsUser")
	at(t, usual, "spec", "initContainers", 0, "resources", "requests", "cpu")
	at(t, changed, "spec", "imagePullSecrets", 0, "name")
	if text := fmt.Sprint(changed); strings.Contains(text, "runAsUser") || strings.Contains(text, "fsGroup:") {
		t.Errorf("with userID 0 the pod is %s, want no fixed user or group", text)
	}
	if path := []any{"metadata", "annotations", "checksum/config"}; at(t, usual, path...) == at(t, changed, path...) {
		t.Error("another name in the certificate does not change the pod")
	}
}

func TestChart(t *testing.T) {
	t.Setenv("TRENT_ADVERTISE", "trent-0.trent-nodes.kms.svc:7602")
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			docs := render(t, values(t, c.change))
			set := find(t, docs, "StatefulSet", "trent")
			if n := at(t, set, "spec", "replicas"); n != c.replicas {
				t.Errorf("%v replicas", n)
			}
			cfg, err := config.Parse("/etc/trent/node.hcl", []byte(at(t, find(t, docs, "ConfigMap", "trent-config"), "data", "node.hcl").(string)))
			if err != nil {
				t.Fatal(err)
			}
			pod := at(t, set, "spec", "template", "spec").(map[string]any)
			if !cfg.Audit.Zstd {
				t.Errorf("compress is %q, want zstd", cfg.Audit.Compression)
			}
			checkMounts(t, pod, cfg)
			checkPorts(t, docs, at(t, pod, "containers", 0), cfg)
			labels := at(t, set, "spec", "template", "metadata", "labels")
			for _, selector := range []any{
				at(t, set, "spec", "selector", "matchLabels"), at(t, find(t, docs, "Service", "trent"), "spec", "selector"),
				at(t, find(t, docs, "Service", "trent-nodes"), "spec", "selector"),
				at(t, find(t, docs, "PodDisruptionBudget", "trent"), "spec", "selector", "matchLabels"),
			} {
				if !reflect.DeepEqual(selector, labels) {
					t.Errorf("a selector %v does not select %v", selector, labels)
				}
			}
			if at(t, set, "spec", "serviceName") != "trent-nodes" {
				t.Error("the pods have no names of their own")
			}
		})
	}
}

// checkMounts checks that all mounts have a volume, and that all files in the configuration are mounted.
func checkMounts(t *testing.T, pod map[string]any, cfg *config.File) {
	t.Helper()
	names := []any{"data"} // from the claim
	for _, v := range at(t, pod, "volumes").([]any) {
		names = append(names, at(t, v, "name"))
	}
	for _, kind := range []string{"initContainers", "containers"} {
		mounted := map[any]bool{}
		for _, m := range at(t, pod, kind, 0, "volumeMounts").([]any) {
			if !slices.Contains(names, at(t, m, "name")) {
				t.Errorf("%s mount %v, which is no volume", kind, at(t, m, "name"))
			}
			mounted[at(t, m, "mountPath")] = true
		}
		for _, path := range []string{"/var/lib/trent", "/etc/trent/node.hcl", "/etc/trent/pin"} {
			if !mounted[path] {
				t.Errorf("%s lack %s", kind, path)
			}
		}
		if mounted["/etc/trent/tls"] != (cfg.Listeners[0].CertFile != "") {
			t.Errorf("%s: certificates are mounted: %t, the configuration has %q", kind, mounted["/etc/trent/tls"], cfg.Listeners[0].CertFile)
		}
	}
}

// checkPorts checks that probes and services use the ports on which the node listens.
func checkPorts(t *testing.T, docs []map[string]any, container any, cfg *config.File) {
	t.Helper()
	ports := map[any]string{}
	for _, p := range at(t, container, "ports").([]any) {
		ports[at(t, p, "name")] = fmt.Sprint(at(t, p, "containerPort"))
	}
	listens := map[any]string{"cluster": cfg.Cluster.Address}
	for _, l := range cfg.Listeners {
		listens[l.Name] = l.Address
	}
	for name, port := range ports {
		if listens[name] != "0.0.0.0:"+port {
			t.Errorf("port %v is %s, the node listens on %q", name, port, listens[name])
		}
	}
	for probe, path := range map[string]string{"startupProbe": "/healthz", "livenessProbe": "/healthz", "readinessProbe": "/readyz"} {
		if at(t, container, probe, "httpGet", "port") != "ops" || at(t, container, probe, "httpGet", "path") != path {
			t.Errorf("%s asks %v", probe, at(t, container, probe, "httpGet"))
		}
	}
	for service, port := range map[string]string{"trent": "api", "trent-nodes": "cluster"} {
		if got := at(t, find(t, docs, "Service", service), "spec", "ports", 0, "targetPort"); got != port {
			t.Errorf("service %s leads to %v", service, got)
		}
	}
}

// TestChartByHelm lets Helm itself check and render the chart, and compares the results.
func TestChartByHelm(t *testing.T) {
	helm, err := exec.LookPath("helm")
	if err != nil {
		t.Skip("NOT CHECKED by Helm, which is not installed; TestChart has rendered the chart")
	}
	chart := folder(t, "helm", "trent")
	if out, err := exec.Command(helm, "lint", "--strict", chart).CombinedOutput(); err != nil {
		t.Errorf("helm lint: %v\n%s", err, out)
	}
	for _, c := range cases {
		args := []string{"template", "trent", chart, "--namespace", "kms", "--kube-version", "1.30.0"}
		for _, s := range c.set {
			args = append(args, "--set", s)
		}
		out, err := exec.Command(helm, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", c.name, err, out)
		}
		ours := render(t, values(t, c.change))
		theirs := decode(t, out)
		if len(theirs) != len(ours) {
			t.Errorf("%s: Helm makes %d objects, not %d", c.name, len(theirs), len(ours))
		}
		for _, d := range theirs {
			o := find(t, ours, d["kind"].(string), at(t, d, "metadata", "name").(string))
			if !reflect.DeepEqual(o, d) {
				t.Errorf("%s: Helm renders\n%v\nand the test\n%v", c.name, d, o)
			}
		}
	}
}

var buildStep = regexp.MustCompile(`(?m)^FROM source AS build-(\w+)\nARG VERSION=\w*\nRUN (.*)$`)

// TestImage checks the syntax of the image's steps with the shell. TRENT_IMAGE=1 runs those that build, which takes minutes.
func TestImage(t *testing.T) {
	file := read(t, folder(t, "docker", "Dockerfile"))
	for _, step := range regexp.MustCompile(`(?m)^RUN (.*)$`).FindAllStringSubmatch(file, -1) {
		if out, err := exec.Command("sh", "-n", "-c", step[1]).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", step[1], err, out)
		}
	}
	steps := buildStep.FindAllStringSubmatch(file, -1)
	if len(steps) != 2 {
		t.Fatalf("%d builds", len(steps))
	}
	if os.Getenv("TRENT_IMAGE") == "" {
		t.Skip("the builds were not run; TRENT_IMAGE=1 runs them")
	}
	for _, step := range steps {
		out := filepath.Join(t.TempDir(), "trent")
		cmd := exec.Command("sh", "-ec", strings.Replace(step[2], "/out/trent", out, 1))
		cmd.Dir, cmd.Env = filepath.Dir(folder(t)), append(os.Environ(), "VERSION=image-test")
		if text, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", step[1], err, text)
		}
		if text, err := exec.Command(out, "version").CombinedOutput(); err != nil || !strings.Contains(string(text), "image-test") {
			t.Errorf("%s: version: %v\n%s", step[1], err, text)
		}
		program, err := elf.Open(out)
		if err != nil {
			t.Fatal(err)
		}
		libraries, err := program.ImportedLibraries()
		if err != nil || (len(libraries) == 0) != (step[1] == "static") {
			t.Errorf("the %s program needs %v, %v", step[1], libraries, err)
		}
		program.Close()
	}
}
