package enrolment

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/shape"
)

// KMIPPath is the path of the users that are made for KMIP clients.
const KMIPPath = "/kmip/"

// KMIPAliases begins the aliases of the keyrings that are made for them.
const KMIPAliases = "alias/kmip/"

// AlreadyEnrolled is the error code for a client that has a certificate, and a keyring in the
// region.
const AlreadyEnrolled = "AlreadyEnrolled"

// KMIPInput asks for a KMIP client, or for its keyring in a further region.
type KMIPInput struct {
	Name string `wire:"Name,required" pattern:"[A-Za-z0-9][\\w-]{0,63}"`
	// Keyring names a key that exists, "" for a new one.
	Keyring string `wire:"Keyring" len:"0..2048" default:""`
	// CertificateBody is what UploadSigningCertificate takes, "" for none.
	CertificateBody string `wire:"CertificateBody" len:"0..16384" default:""`
	// ExistingUser allows a user that enrolment has not made.
	ExistingUser bool `wire:"ExistingUser" default:"false"`
}

// KMIPOutput describes a client.
type KMIPOutput struct {
	ARN     string `wire:"Arn" default:""`
	Keyring string `wire:"Keyring" default:""`
	// CertificateID and Active are about the request's certificate. One that is not active needs an
	// operator's approval.
	CertificateID string `wire:"CertificateId" default:""`
	Active        bool   `wire:"Active" default:"false"`
	// Address is as in ListenerOutput.
	Address string `wire:"Address" default:""`
}

func isKMIPClient(u *fsm.Identity) bool {
	return u.Path == KMIPPath || slices.ContainsFunc(u.Tags, kmip.IsKeyringTag)
}

// Check implements region.Checker.
func (in *KMIPInput) Check() error {
	if _, _, err := clientcert.Parse([]byte(in.CertificateBody)); err != nil && in.CertificateBody != "" {
		return invalid("The certificate is malformed: %v.", err)
	}
	return nil
}

// pinned returns the request's certificate if the user has it.
func (in *KMIPInput) pinned(u *fsm.Identity) *fsm.Credential {
	cert, _, err := clientcert.Parse([]byte(in.CertificateBody))
	if err != nil {
		return nil
	}
	for _, c := range credentials(u, fsm.CredentialCertificate) {
		if bytes.Equal(c.Public, cert.Raw) {
			return &c
		}
	}
	return nil
}

// owns refuses somebody else's user.
func (in *KMIPInput) owns(u *fsm.Identity) error {
	if u == nil || in.ExistingUser || isKMIPClient(u) {
		return nil
	}
	return notMade("user", in.Name, "KMIP client: choose another name.")
}

func (in *KMIPInput) enrolled() error {
	return refuse(AlreadyEnrolled, "The client is enrolled already; 'trent kmip renew %s' gives it a new certificate.", in.Name)
}

func (r *request) enrolKMIP(ctx context.Context, in *KMIPInput) (*KMIPOutput, error) {
	u, err := r.find(ctx, fsm.IdentityUser, in.Name)
	err = cmp.Or(err, in.owns(u))
	if err != nil {
		return nil, err
	}
	keyring, err := r.kmipKeyring(ctx, in, u)
	if err != nil {
		return nil, err
	}
	if err := r.change(ctx, "CreateUser"); err != nil {
		return nil, err
	}
	u, err = r.made(ctx, fsm.IdentityUser, in.Name)
	if err != nil {
		return nil, err
	}
	if keyring == "" {
		if _, err := r.createKeyring(ctx, KMIPAliases+in.Name, "Keyring of the KMIP client "+in.Name, u, kmipClients); err != nil {
			return nil, err
		}
		keyring, err = r.ownKeyring(ctx, in, u)
		if err != nil {
			return nil, err
		}
	}
	if err := r.setKeyrings(ctx, u, kmipClients, keyring); err != nil {
		return nil, err
	}
	if err := r.change(ctx, "TagUser", keyring); err != nil {
		return nil, err
	}
	if err := r.change(ctx, "UploadSigningCertificate"); err != nil {
		return nil, err
	}
	u, err = r.made(ctx, fsm.IdentityUser, in.Name)
	if err != nil {
		return nil, err
	}
	out := &KMIPOutput{ARN: r.service.IdentityARN(u), Keyring: keyring, Address: r.address(KMIP)}
	if c := in.pinned(u); c != nil {
		out.CertificateID, out.Active = c.ID, c.Active
	}
	return out, nil
}

// kmipKeyring returns the ARN of the client's keyring, "" if one has to be made. A client that
// works never gets another: it would find none of its keys there.
func (r *request) kmipKeyring(ctx context.Context, in *KMIPInput, u *fsm.Identity) (string, error) {
	have, works := "", false
	if u != nil {
		have = kmip.KeyringIn(u.Tags, r.service.Region()).Value
		works = have != "" && len(credentials(u, fsm.CredentialCertificate)) > 0
	}
	if works && in.pinned(u) == nil {
		return "", in.enrolled()
	}
	if given := cmp.Or(in.Keyring, have); given != "" {
		keyring, err := r.keyring(ctx, given)
		if err == nil && works && in.Keyring != "" && keyring != have {
			return "", in.enrolled()
		}
		return keyring, err
	}
	keyring, err := r.ownKeyring(ctx, in, u)
	if compose.Is(err, "NotFoundException") {
		return "", nil
	}
	return keyring, err
}

// ownKeyring returns the keyring with the client's name, unless it is that of an earlier namesake.
func (r *request) ownKeyring(ctx context.Context, in *KMIPInput, u *fsm.Identity) (string, error) {
	keyring, err := r.keyring(ctx, KMIPAliases+in.Name)
	if err != nil {
		return "", err
	}
	st := r.service.State()
	if !names(r.keyAt(st, keyring), cmp.Or(u, st.IdentityNamed(r.account, fsm.IdentityUser, in.Name))) {
		return "", refuse("AlreadyExistsException", "The keyring %s exists already. To give the client its secrets, "+
			"name it as the keyring: --keyring %[1]s", KMIPAliases+in.Name)
	}
	return keyring, nil
}

// Plan implements compose.Planner.
func (in *KMIPInput) Plan(s *region.Service, c *region.Call, received string, step compose.Step) (region.Input, error) {
	u := c.State.IdentityNamed(c.Caller.Account, fsm.IdentityUser, in.Name)
	refusal := in.owns(u)
	switch {
	case step.Operation == "CreateUser":
		if u != nil && refusal == nil {
			return nil, nil
		}
		return &iam.CreateUserInput{UserName: in.Name, Path: KMIPPath}, refusal
	case u == nil:
		return nil, noStep(step)
	case step.Operation == "TagUser" && len(step.Keys) == 1 && ownKeys(s, c, received, step):
		tag := kmip.KeyringIn(u.Tags, received)
		if tag.Value == step.Keys[0] {
			return nil, nil
		}
		if tag.Value != "" && len(credentials(u, fsm.CredentialCertificate)) > 0 {
			refusal = in.enrolled()
		}
		tags := []region.IAMTag{{Key: tag.Key, Value: step.Keys[0]}}
		return &iam.TagIdentityInput[iam.OfUser]{Of: iam.OfUser{UserName: in.Name}, Tags: tags}, refusal
	case step.Operation == "UploadSigningCertificate":
		have := in.pinned(u)
		_, proof, _ := clientcert.Parse([]byte(in.CertificateBody))
		if in.CertificateBody == "" || have != nil && (!have.Unproven || proof == nil) {
			return nil, nil
		}
		// Of two enrolments under one name, only the first gets its certificate. A further region
		// can bring a second one.
		regions := len(slices.DeleteFunc(slices.Clone(u.Tags), func(t fsm.Tag) bool { return !kmip.IsKeyringTag(t) }))
		if have == nil && regions == 1 && !in.ExistingUser && len(credentials(u, fsm.CredentialCertificate)) > 0 {
			refusal = in.enrolled()
		}
		return &iam.UploadCertificateInput{UserName: shape.Some(in.Name), CertificateBody: in.CertificateBody}, refusal
	}
	return nil, noStep(step)
}
