package region

import (
	"context"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// CreateGrantInput lets a principal or a service use a key.
type CreateGrantInput struct {
	KeyID                    string            `wire:"KeyId,required" is:"KeyIdType"`
	GranteePrincipal         shape.Opt[string] `wire:"GranteePrincipal" is:"PrincipalIdType"`
	RetiringPrincipal        shape.Opt[string] `wire:"RetiringPrincipal" is:"PrincipalIdType"`
	Operations               []GrantOperation  `wire:"Operations,required"`
	Constraints              *GrantConstraints `wire:"Constraints"`
	GrantTokens              `wire:",inline"`
	Name                     shape.Opt[string] `wire:"Name" is:"GrantNameType"`
	DryRun                   shape.Opt[bool]   `wire:"DryRun"`
	GranteeServicePrincipal  shape.Opt[string] `wire:"GranteeServicePrincipal" is:"ServicePrincipalType"`
	RetiringServicePrincipal shape.Opt[string] `wire:"RetiringServicePrincipal" is:"ServicePrincipalType"`
}

// GrantConstraints limit a grant to calls with an encryption context, or on behalf of a resource. A constraint that is not known here is refused: ignoring it
// would make a wider grant.
type GrantConstraints struct {
	EncryptionContextSubset shape.EncryptionContext `wire:"EncryptionContextSubset"`
	EncryptionContextEquals shape.EncryptionContext `wire:"EncryptionContextEquals"`
	SourceARN               shape.Opt[string]       `wire:"SourceArn" is:"GrantConstraintSourceArnType"`
	_                       struct{}                `refuse:"*"`
}

// Limits of a constraint in characters. The limit of a key is this service's own.
const (
	maxConstraintPairs = 8
	maxConstraintKey   = 2048
	maxConstraintValue = 384
)

// context is the pairs of the one constraint that is set. An empty map is no constraint.
func (g *GrantConstraints) context() (shape.EncryptionContext, fsm.ConstraintType) {
	switch {
	case g == nil:
	case g.EncryptionContextEquals.Len() > 0:
		return g.EncryptionContextEquals, fsm.ConstraintEquals
	case g.EncryptionContextSubset.Len() > 0:
		return g.EncryptionContextSubset, fsm.ConstraintSubset
	}
	return shape.EncryptionContext{}, 0
}

func (g *GrantConstraints) check() error {
	pairs, kind := g.context()
	if kind == 0 {
		return nil
	}
	if g.EncryptionContextEquals.Len() > 0 && g.EncryptionContextSubset.Len() > 0 {
		return fault.New(fault.ValidationException, "Constraints must not hold both EncryptionContextEquals and EncryptionContextSubset.")
	}
	if pairs.Len() > maxConstraintPairs {
		return fault.New(fault.ValidationException, "A grant constraint must not hold more than %d encryption context pairs.",
			maxConstraintPairs)
	}
	for k, v := range pairs.Pairs() {
		if utf8.RuneCountInString(k) > maxConstraintKey || utf8.RuneCountInString(v) > maxConstraintValue {
			return fault.New(fault.ValidationException,
				"An encryption context pair in a grant constraint must not have a key of more than %d or a value of more than %d characters.",
				maxConstraintKey, maxConstraintValue)
		}
	}
	return nil
}

// row is the constraint as it is stored, nil for none.
func (g *GrantConstraints) Row() *fsm.GrantConstraint {
	pairs, kind := g.context()
	if kind == 0 {
		return nil
	}
	c := &fsm.GrantConstraint{Type: kind, Pairs: make([]fsm.Pair, 0, pairs.Len())}
	for k, v := range pairs.Pairs() {
		c.Pairs = append(c.Pairs, fsm.Pair{Key: k, Value: v})
	}
	return c
}

// Check implements Checker.
func (in *CreateGrantInput) Check() error {
	switch opsOf(in.Operations) {
	case 0:
		return fault.New(fault.ValidationException, "Operations must hold at least one grant operation.")
	case fsm.GrantCreateGrant:
		return fault.OnlyCreateGrant()
	}
	if err := in.Constraints.check(); err != nil {
		return err
	}
	if err := oneOf("Grantee", in.GranteePrincipal, in.GranteeServicePrincipal, true); err != nil {
		return err
	}
	if err := oneOf("Retiring", in.RetiringPrincipal, in.RetiringServicePrincipal, in.GranteeServicePrincipal.Set); err != nil {
		return err
	}
	if in.GranteeServicePrincipal.Set && in.Constraints.source() == "" {
		return fault.New(fault.ValidationException, "GranteeServicePrincipal requires the SourceArn grant constraint.")
	}
	return nil
}

// oneOf checks a pair of members that name a principal or a service: never both, and at least one if required.
// The member for principals takes services too: older clients, such as Terraform, have no other.
func oneOf(who string, principal, service shape.Opt[string], needed bool) error {
	switch {
	case principal.Set && service.Set:
		return fault.New(fault.ValidationException, "Specify either %[1]sPrincipal or %[1]sServicePrincipal, but not both.", who)
	case needed && !principal.Set && !service.Set:
		return fault.New(fault.ValidationException, "Specify either %[1]sPrincipal or %[1]sServicePrincipal.", who)
	case principal.Set && !strings.HasSuffix(principal.Value, ServiceSuffix) || strings.HasPrefix(principal.Value, arn.Prefix):
		return checkGrantPrincipal(principal.Value)
	}
	return nil
}

// source is the ARN of the resource that a service must call for, "" for none.
func (g *GrantConstraints) source() string {
	if g == nil {
		return ""
	}
	return g.SourceARN.Value
}

// checkGrantPrincipal accepts the ARN of an account root, user, role, role session or federated user. Whether it exists is checked after
// authorization.
func checkGrantPrincipal(s string) error {
	if p, ok := arn.ParsePrincipal(s); !ok || p.Kind == arn.Group {
		return fault.GrantPrincipal(s)
	}
	return nil
}

// Resolve implements Input. The pairs of the constraint count as the encryption context in conditions.
func (in *CreateGrantInput) Resolve(r *Resolver) error {
	t, err := r.Find(in.KeyID)
	if err != nil {
		return err
	}
	t.Grant = in.grant()
	t.Conditions.EncryptionContext, _ = in.Constraints.context()
	r.add(t)
	// Nobody grants the use of secrets without having it: kms:CreateGrant alone releases none.
	for _, action := range (t.Grant.Operations & fsm.GrantSecretOps).Names() {
		also := t
		also.Permission, also.Grant = action, nil
		r.Call.Targets = append(r.Call.Targets, also)
	}
	return nil
}

// grant is the grant as far as the request says.
func (in *CreateGrantInput) grant() *fsm.Grant {
	g := &fsm.Grant{
		Grantee: fsm.GrantPrincipal{ARN: in.GranteePrincipal.Value + in.GranteeServicePrincipal.Value}, SourceARN: in.Constraints.source(), Operations: opsOf(in.Operations), Constraint: in.Constraints.Row(),
		Name: in.Name.Value,
	}
	if name := in.RetiringPrincipal.Value + in.RetiringServicePrincipal.Value; name != "" {
		g.Retiring = &fsm.GrantPrincipal{ARN: name}
		g.Retiring.Plain = in.RetiringPrincipal.Set && g.Retiring.Service()
	}
	g.Grantee.Plain = in.GranteePrincipal.Set && g.Grantee.Service()
	return g
}

// CreateGrantOutput names a grant. Its token appears nowhere else.
type CreateGrantOutput struct {
	GrantToken string `wire:"GrantToken,hidden"`
	GrantID    string `wire:"GrantId"`
}

// CreateGrant makes a grant. If the same named grant exists, it is returned with a new token.
func (s *Service) CreateGrant(ctx context.Context, c *Call, in *CreateGrantInput) (*CreateGrantOutput, error) {
	g, err := s.newGrant(c, in)
	if err != nil {
		return nil, err
	}
	same := c.State.SameGrant(g)
	if q := c.State.QuotasOf(c.Key().Account).GrantsPerKey; same == nil && limited(c.Key()) && int(c.Key().GrantCount) >= q {
		return nil, fault.GrantLimit(q)
	}
	switch {
	case c.DryRun:
		return nil, nil
	case same != nil:
		return s.granted(ctx, c, same.ID)
	}
	var id [grantIDSize]byte
	if err := s.cfg.HSM.Random(ctx, id[:]); err != nil {
		return nil, hsmFault(err)
	}
	g.ID = hex.EncodeToString(id[:])
	out, err := s.granted(ctx, c, g.ID)
	if err != nil {
		return nil, err
	}
	res, err := s.Propose(ctx, c, c.State.NewGrant(*g), out)
	if err != nil {
		return nil, err
	}
	if res.Repeat {
		c.Objects = res.Objects
		return s.CreateGrantAgain(ctx, c, in)
	}
	return out, nil
}

// newGrant checks the request against its key and finds the principals.
func (s *Service) newGrant(c *Call, in *CreateGrantInput) (*fsm.Grant, error) {
	k, g := c.Key(), *c.Targets[0].Grant
	spec, usage := shape.KeySpec(k.Spec), shape.KeyUsageType(k.Usage)
	for _, op := range in.Operations {
		if !c.Edge.Suits(string(op), spec, usage) {
			return nil, fault.New(fault.ValidationException, "Grant operation %s is not valid for a key with key spec %s and key usage %s.",
				op, spec, usage)
		}
	}
	if g.Constraint != nil && spec != shape.KeySpecSymmetricDefault {
		return nil, fault.New(fault.ValidationException,
			"Encryption context constraints are only valid in grants on symmetric encryption keys.")
	}
	grantee, err := s.grantPrincipal(c.State, g.Grantee.ARN)
	if err != nil {
		return nil, err
	}
	grantee.Plain = g.Grantee.Plain
	g.Grantee = grantee
	if g.Retiring != nil {
		retiring, err := s.grantPrincipal(c.State, g.Retiring.ARN)
		if err != nil {
			return nil, err
		}
		retiring.Plain = g.Retiring.Plain
		g.Retiring = &retiring
	}
	g.Account, g.KeyID = k.Account, k.ID
	g.IssuingAccount, g.Parent = c.Caller.Account, c.Decisions[0].Grant
	return &g, nil
}

// limited reports whether the quota of grants applies to a key. It does not apply to AWS managed keys.
func limited(k *fsm.Key) bool { return k.Manager == string(shape.KeyManagerCustomer) }

func (s *Service) granted(ctx context.Context, c *Call, id string) (*CreateGrantOutput, error) {
	token, err := s.newGrantToken(ctx, c.State, id)
	if err != nil {
		return nil, err
	}
	return &CreateGrantOutput{GrantToken: token, GrantID: id}, nil
}

// CreateGrantAgain answers a repeated CreateGrant with the grant that the first attempt made and a token of its own.
func (s *Service) CreateGrantAgain(ctx context.Context, c *Call, in *CreateGrantInput) (*CreateGrantOutput, error) {
	id, err := c.Made()
	if err != nil {
		return nil, err
	}
	if len(c.Targets) == 0 { // the record names the key as the first attempt's did
		r := s.NewResolver(c, c.Operation, false, true)
		if err := r.Key(in.KeyID, Conditions{}); err != nil {
			return nil, err
		}
	}
	return s.granted(ctx, c, id)
}
