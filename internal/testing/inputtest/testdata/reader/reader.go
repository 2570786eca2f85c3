package reader

import "net/http"

type params struct{}

func (*params) text(name string) string           { return name }
func (*params) each(name string, f func(*params)) {}

type plan struct {
	Name  string      `json:"name,omitempty"`
	Steps []step      `json:"steps"`
	Head  http.Header `json:"head"`
	own   int
}

type step struct {
	Size int `json:"size"`
}

const colour = "colour"

func shared(p *params) { p.text(colour) }

func create(p *params) (plan, error) {
	shared(p)
	p.each("tags", func(p *params) { p.text("key") })
	return change(p)
}

func change(p *params) (plan, error) {
	known := []string{"a", "b"}
	for _, name := range known {
		p.text(name)
	}
	return plan{}, nil
}

func header(r *http.Request, which string) string { return r.Header.Get("Token") + r.Header.Get(which) }
