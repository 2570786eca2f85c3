// Package console serves the web console: static files, which are one more client of the APIs.
//
// It guarantees:
//   - there are no cookies: the browser signs each request, like any other client;
//   - a page runs only this listener's scripts, and connects only to the listener and the providers that people sign in with
//     (Content-Security-Policy);
//   - a visitor who has not signed in learns nothing about accounts and roles;
//   - all files are embedded in the program.
package console

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"
)

// Prefix begins the paths of the console.
const Prefix = "/console/"

//go:embed web
var web embed.FS

// maxToken bounds the body of a request to sign in with a token, in bytes.
const maxToken = 1 << 10

// Config is what the console needs to know about its node.
type Config struct {
	// Region is the region in the scope of signatures, Partition that of ARNs.
	Region, Partition string
	Version           string
	// Door signs people in with a token; nil for none.
	Door *Door
	// SignIns are the ways to sign in with an OpenID Connect provider.
	SignIns []SignIn
	// KeySpecs are the key specs that the HSM has, by key usage; nil offers all.
	KeySpecs map[string][]string
	// AdminSocket is added to the commands that pages show. It is public, so only a development node sets it.
	AdminSocket string
	// Regions are the addresses of other regions' listeners with a console, by region. They are public.
	Regions map[string]string
	// CA returns the certificates of the region's CA in PEM, for the clients that people enrol; nil for none.
	CA func() string
}

// file is a static file in the form in which it is sent.
type file struct {
	body      []byte
	mediaType string
	tag       string
}

// Console serves the paths below Prefix. It is safe for concurrent use.
type Console struct {
	files   map[string]file // by path below Prefix
	policy  string          // Content-Security-Policy
	door    *Door
	signIns []SignIn
	ca      func() string
}

// New makes a console.
func New(cfg Config) *Console {
	h := &Console{files: make(map[string]file), policy: contentPolicy(cfg.SignIns), door: cfg.Door, signIns: cfg.SignIns, ca: cfg.CA}
	err := fs.WalkDir(web, "web", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		body, err := web.ReadFile(name)
		h.files[strings.TrimPrefix(name, "web/")] = newFile(name, body)
		return err
	})
	if err != nil {
		panic("console: the files in the program cannot be read: " + err.Error())
	}
	about, err := json.Marshal(map[string]any{
		"region": cfg.Region, "partition": cfg.Partition, "version": cfg.Version, "tokens": cfg.Door != nil,
		"signIns": append([]SignIn{}, cfg.SignIns...), "keySpecs": cfg.KeySpecs, "socket": cfg.AdminSocket, "regions": cfg.Regions,
	})
	if err != nil {
		panic("console: " + err.Error()) // strings and a bool
	}
	h.files["node.json"] = newFile("node.json", about)
	h.files[""] = h.files["index.html"]
	return h
}

// mediaTypes are the media types of the files, independent of the machine's own table.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml", ".json": "application/json", ".pem": "application/x-pem-file",
}

func newFile(name string, body []byte) file {
	sum := sha256.Sum256(body)
	media := mediaTypes[path.Ext(name)]
	if media == "" {
		media = mime.TypeByExtension(path.Ext(name))
	}
	return file{body, media, `"` + base64.RawURLEncoding.EncodeToString(sum[:12]) + `"`}
}

// contentPolicy allows a page to load and run what this listener serves, and to connect to the listener and the providers. No page may
// frame it.
func contentPolicy(signIns []SignIn) string {
	reach := []string{"'self'"}
	for _, s := range signIns {
		reach = append(reach, s.origins()...)
	}
	slices.Sort(reach)
	return "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src " + strings.Join(slices.Compact(reach), " ") +
		"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
}

// protect sets the headers that every answer has.
func (h *Console) protect(to http.Header) {
	to.Set("Content-Security-Policy", h.policy)
	to.Set("X-Content-Type-Options", "nosniff")
	to.Set("Referrer-Policy", "no-referrer")
	to.Set("Cross-Origin-Opener-Policy", "same-origin")
	to.Set("Cross-Origin-Resource-Policy", "same-origin")
	to.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
}

// ServeHTTP implements http.Handler.
func (h *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.protect(w.Header())
	name, below := strings.CutPrefix(r.URL.Path, Prefix)
	f, found := h.files[name]
	if name == "ca.pem" && h.ca != nil { // it changes while the node runs
		f, found = newFile(name, []byte(h.ca())), true
	}
	switch {
	case !below: // without the slash at the end
		http.Redirect(w, r, Prefix, http.StatusMovedPermanently)
	case name == "token" && r.Method == http.MethodPost && h.door != nil:
		h.signIn(w, r)
	case !found:
		http.Error(w, "The console has no such page.", http.StatusNotFound)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "The console's files can only be read.", http.StatusMethodNotAllowed)
	default:
		f.serve(w, r)
	}
}

// serve sends the file, unless the browser has it already. The browser always asks, so it gets the new file after an upgrade.
func (f *file) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", f.tag)
	if r.Header.Get("If-None-Match") == f.tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	w.Header().Set("Content-Type", f.mediaType)
	_, _ = w.Write(f.body)
}

// signIn exchanges a token for credentials.
func (h *Console) signIn(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/json")
	var in struct {
		Token string `json:"token"`
	}
	if err := json.NewDecoder(io.LimitReader(r.Body, maxToken)).Decode(&in); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `{"error":"The request has no token."}`)
		return
	}
	c, ok := h.door.use(in.Token)
	if !ok {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"error":"This address was used before. trent dev has printed a new one."}`)
		return
	}
	_ = json.NewEncoder(w).Encode(c)
}
