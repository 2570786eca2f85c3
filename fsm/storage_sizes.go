package fsm

// owned is a row that counts for the stored bytes of an account. The sum is kept by the tables and
// is in no snapshot, so it cannot drift from the rows.
//
// A size is about what the row and its index entries take of a node's heap if it shares no text
// with others. Sizes decide which commands are refused, so they are part of the log's format: only
// a field that came with a later feature level may add to them.
type owned interface {
	primary() []byte
	owner() string
	size() int
}

func (k *Key) owner() string           { return k.Account }
func (a *Alias) owner() string         { return a.Account }
func (g *Grant) owner() string         { return g.Account }
func (c *Consent) owner() string       { return c.Account }
func (a *AccessKey) owner() string     { return a.Account }
func (i *Identity) owner() string      { return i.Account }
func (p *ManagedPolicy) owner() string { return p.Account }
func (p *OIDCProvider) owner() string  { return p.Account }
func (s *Secret) owner() string        { return s.Account }
func (v *SecretVersion) owner() string { return v.Account }
func (l *Login) owner() string         { return l.Account }

// size includes the row of the key's last use, so that using a key adds nothing.
func (k *Key) size() int {
	n := 640 + len(k.Description) + len(k.Policy) + tagsSize(k.Tags) + principalsSize(k.PolicyPrincipals)
	for i := range k.Materials {
		m := &k.Materials[i]
		n += 176 + len(m.Blob) + len(m.Public) + len(m.Description)
	}
	if k.Set != nil {
		n += 512
		for i := range k.Set.Members {
			n += 256 + k.Set.Members[i].New.size()
		}
	}
	return n
}

func (r *NewReplica) size() int {
	if r == nil {
		return 0
	}
	return len(r.Policy) + principalsSize(r.Principals) + len(r.Description) + tagsSize(r.Tags) + len(r.Record)
}

func (a *Alias) size() int     { return 256 + 2*len(a.Name) }
func (c *Consent) size() int   { return 1024 + c.New.size() + len(c.Record) }
func (a *AccessKey) size() int { return 512 }

func (g *Grant) size() int {
	n := 512 + 2*len(g.Grantee.ARN) + len(g.Parent) + len(g.SourceARN)
	if g.Retiring != nil {
		n += 128 + 2*len(g.Retiring.ARN)
	}
	if g.Name != "" {
		n += 128 + len(g.Name)
	}
	if g.Constraint != nil {
		for _, p := range g.Constraint.Pairs {
			n += entrySize + len(p.Key) + len(p.Value)
		}
	}
	return n
}

func (i *Identity) size() int {
	n := 768 + 2*len(i.Name) + len(i.Path) + len(i.Boundary) + len(i.Trust) + len(i.Description) +
		textsSize(i.Attached) + textsSize(i.Groups) + tagsSize(i.Tags) + principalsSize(i.TrustPrincipals)
	for _, c := range i.Credentials {
		n += 320 + len(c.ID) + len(c.Public)
	}
	for _, p := range i.Inline {
		n += entrySize + len(p.Name) + len(p.Document)
	}
	return n
}

func (p *ManagedPolicy) size() int {
	n := 512 + 2*len(p.Name) + len(p.Path) + len(p.Description) + tagsSize(p.Tags)
	for _, v := range p.Versions {
		n += entrySize + len(v.Document)
	}
	return n
}

func (p *OIDCProvider) size() int {
	return 512 + 2*len(p.URL) + len(p.Keys) + textsSize(p.ClientIDs) + textsSize(p.Thumbprints) + tagsSize(p.Tags)
}

// size is the same for a live and a destroyed secret, so that undeleting adds nothing.
func (s *Secret) size() int {
	n := 576 + 2*len(s.ID)
	for _, name := range s.Names {
		n += 222 + 2*len(name)
	}
	for _, a := range s.Attributes {
		n += 2*entrySize + len(a.Name) + len(a.Value) + len(a.Type)
	}
	return n
}

func (v *SecretVersion) size() int { return 256 + len(v.Ciphertext) }

// A login counts, but no limit on storage refuses it: that would lock clients out. MaxLogins bounds them.
func (l *Login) size() int { return 896 + len(l.Provider) + l.ClaimsSize() }

// entrySize is what an entry of a list takes beside its texts.
const entrySize = 40

func tagsSize(tags []Tag) (n int) {
	for _, t := range tags {
		n += entrySize + len(t.Key) + len(t.Value)
	}
	return n
}

func principalsSize(principals []PolicyPrincipal) (n int) {
	for _, p := range principals {
		n += entrySize + len(p.ARN) + len(p.ID)
	}
	return n
}

func textsSize(texts []string) (n int) {
	for _, s := range texts {
		n += entrySize + len(s)
	}
	return n
}
