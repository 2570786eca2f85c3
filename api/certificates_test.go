package api_test

import (
	"crypto"
	"crypto/ed25519"
	"crypto/sha256"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/request/authn"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	regioniam "github.com/trentkms/trent/region/iam"
)

// TestClientCertificates: a certificate identifies only the user for whom it is proven, while it is
// active and has not expired.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	l, ctx := newGrantLab(t), t.Context()
	admin, holders := l.root(owner).iam, authn.New(l.service, slog.New(slog.DiscardHandler))
	for _, name := range []string{"ann", "eve"} {
		testutil.Must(admin.CreateUser(ctx, &iam.CreateUserInput{UserName: &name}))(t)
	}
	_, key, _ := ed25519.GenerateKey(nil)
	certificate := func() []byte { return testutil.Must(clientcert.SelfSigned(key, "nas", l.Now().Add(time.Hour)))(t) }
	ends := func(what string, err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Fatalf("%s: error %v, want %q", what, err, want)
		}
	}
	upload := func(user string, der []byte, prover crypto.Signer, provenFor, want string) (id *string) {
		t.Helper()
		body := testutil.Must(clientcert.Body(der, prover, userARN(provenFor)))(t)
		out, err := admin.UploadSigningCertificate(ctx, &iam.UploadSigningCertificateInput{UserName: &user, CertificateBody: &body})
		if ends("UploadSigningCertificate for "+user, err, want); err != nil {
			return nil
		}
		return out.Certificate.CertificateId
	}
	holder := func(der []byte, after time.Duration, want string) {
		t.Helper()
		caller, err := holders.Holder(&region.Call{State: l.State(), Now: l.Now().Add(after)}, fsm.CredentialCertificate, sha256.Sum256(der))
		if err == nil && caller.UserName != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Fatalf("Holder = %v, %v, want %q", caller, err, want)
		}
	}
	set := func(user string, id *string, status types.StatusType, want string) {
		t.Helper()
		_, err := admin.UpdateSigningCertificate(ctx, &iam.UpdateSigningCertificateInput{UserName: &user, CertificateId: id, Status: status})
		ends("UpdateSigningCertificate", err, want)
	}
	approve := func(user string, id *string, want string) {
		t.Helper()
		_, err := regioniam.Service{Service: l.service}.ApproveCertificate(ctx, userARN(user), *id, false)
		ends("ApproveCertificate", err, want)
	}
	first, second := certificate(), certificate()
	copied := upload("eve", first, nil, "", "")
	holder(first, 0, "No user")
	set("eve", copied, "Active", "approve-certificate")
	upload("eve", first, key, "ann", "InvalidCertificate")
	upload("ann", first, nil, "", "")
	id := upload("ann", first, key, "ann", "")
	holder(first, 0, "ann")
	holder(first, 2*time.Hour, "expired")
	upload("ann", first, key, "ann", "DuplicateCertificate")
	upload("eve", first, key, "eve", "DuplicateCertificate")
	approve("eve", copied, "each client needs its own")
	set("ann", id, "Inactive", "")
	holder(first, 0, "inactive")
	set("ann", id, "Active", "")

	approve("ann", upload("ann", second, nil, "", ""), "")
	holder(second, 0, "ann")
	upload("ann", certificate(), key, "ann", "LimitExceeded")
	upload("ann", []byte("x"), nil, "", "MalformedCertificate")
	listed := testutil.Must(admin.ListSigningCertificates(ctx, &iam.ListSigningCertificatesInput{UserName: new("ann")}))(t).Certificates
	if len(listed) != 2 || listed[0].Status != "Active" || strings.Contains(*listed[0].CertificateBody+*listed[1].CertificateBody, "PROOF") {
		t.Errorf("ListSigningCertificates = %+v, want two active ones without proofs", listed)
	}
	answer := l.raw(l.root(owner), "iam", l.Now(), "", "Action=ListSigningCertificates&Version=2010-05-08&UserName=ann")
	if n := strings.Count(answer, "<LastUsedDate>"); n != 2 {
		t.Errorf("ListSigningCertificates = %s with %d last uses, want 2", answer, n)
	}
	_, err := admin.DeleteUser(ctx, &iam.DeleteUserInput{UserName: new("ann")})
	ends("DeleteUser", err, "signing certificates")
	testutil.Must(admin.DeleteSigningCertificate(ctx, &iam.DeleteSigningCertificateInput{UserName: new("ann"), CertificateId: id}))(t)
	holder(first, 0, "No user")
	holder(second, 0, "ann")
}
