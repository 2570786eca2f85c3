package accesscmd

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/policy"
)

// TestEveryWayToPlaintext gives a fresh user each single action of the tables. Where the row says
// that the action leads to plaintext, access who must name the user, and the way is taken with real
// calls. The users with other actions are named for none of the keys that these ways make.
func TestEveryWayToPlaintext(t *testing.T) {
	f := nodetest.Config(t)
	f.Listeners = append(f.Listeners,
		config.Listener{Name: "vault", Serves: "vault", Address: "127.0.0.1:0", PlainHTTP: true},
		config.Listener{Name: "kmip", Serves: "kmip", Address: "127.0.0.1:0"})
	if err := f.Complete(f.DataDir); err != nil {
		t.Fatal(err)
	}
	w := &world{lab: labOf(t, f), harmless: map[string]string{}}
	w.startIssuer()
	for _, p := range policy.Permissions() {
		if p.Resource == policy.ResourceKey && effect.OfAction(p.Action).Has(effect.ReleasesPlaintext) {
			w.plaintextActions = append(w.plaintextActions, p.Action)
		}
	}
	notes := strings.Join(w.who(w.key).Assumptions, " ")

	leading := map[string]bool{}
	for action, effects := range effect.Actions() {
		lead := effect.LeadOf(action)
		gives := effects.Has(effect.IssuesCredential | effect.GrantsRights)
		ofOperators := strings.HasPrefix(action, operator.ActionPrefix)
		leftOut := lead == effect.NotAnalyzed || gives && ofOperators
		if named := strings.Contains(notes, action+",") || strings.Contains(notes, action+"."); leftOut && !named {
			t.Errorf("the notes of access who are %q, want them to name %s", notes, action)
		}
		switch {
		case gives && lead == "" && !ofOperators:
			t.Errorf("%s declares %v and no lead, want its row to say how it leads to a key: see effect.Lead", action, effects)
		case slices.Contains(w.plaintextActions, action), !leftOut && lead != "" && lead != effect.Nowhere:
			leading[action] = true
			if ways[action] == nil {
				t.Errorf("%s leads to plaintext (%v, %s), want a way for it in this test", action, effects, lead)
			}
		default:
			w.user(userWith(action), allow(action))
			w.harmless[w.expand("IAM:user/"+userWith(action))] = action
		}
	}
	for _, action := range slices.Sorted(maps.Keys(ways)) {
		if !leading[action] && !strings.HasPrefix(action, operator.ActionPrefix) {
			t.Errorf("the test has a way for %s, want its row to say that it leads to plaintext", action)
		}
		t.Run(action, func(sub *testing.T) {
			w.T = sub
			defer func() { w.T = t }()
			x := w.newTrial(action)
			ways[action](x)
			if !x.asked || !x.arrived {
				sub.Errorf("the way has asked access who: %t, and got plaintext: %t; want both", x.asked, x.arrived)
			}
		})
	}
}

func userWith(action string) string { return strings.ReplaceAll(action, ":", "-") }

const (
	denyKMS  = `"Effect":"Deny","Resource":"*","Action":"kms:*"`
	allowAll = `"Effect":"Allow","Resource":"*","Action":"*"`
)

// ways prepare what an action needs to lead somewhere, ask access who, and then take the way.
var ways = map[string]func(*trial){
	"kms:Decrypt":         func(x *trial) { x.makeKey(nil).direct().decrypts(x.as) },
	"kms:GenerateDataKey": func(x *trial) { x.makeKey(nil).direct().releases("Plaintext", request{"NumberOfBytes": 32}) },
	"kms:GenerateDataKeyPair": func(x *trial) {
		x.makeKey(nil).direct().releases("PrivateKeyPlaintext", request{"KeyPairSpec": "ECC_NIST_P256"})
	},
	"kms:DeriveSharedSecret": func(x *trial) {
		x.makeKey(request{"KeySpec": "ECC_NIST_P256", "KeyUsage": "KEY_AGREEMENT"}).direct()
		public := x.answer(x.root, "GetPublicKey", "PublicKey", request{})
		x.releases("SharedSecret", request{"KeyAgreementAlgorithm": "ECDH", "PublicKey": public})
	},
	"kms:Encapsulate": func(x *trial) {
		x.makeKey(mlKEM()).direct().releases("SharedSecret", request{"EncapsulationAlgorithm": "ML_KEM"})
	},
	"kms:Decapsulate": func(x *trial) {
		x.makeKey(mlKEM()).direct()
		blob := x.answer(x.root, "Encapsulate", "SharedSecretCiphertextBlob", request{"EncapsulationAlgorithm": "ML_KEM"})
		x.releases("SharedSecret", request{"EncapsulationAlgorithm": "ML_KEM", "SharedSecretCiphertextBlob": blob})
	},
	"secrets:GetSecretValue": func(x *trial) { x.makeKeyring("SymmetricKey").direct().releases("Value", request{"SecretId": "db"}) },
	"secrets:UseSecret": func(x *trial) {
		x.makeKeyring("SymmetricKey").direct()
		x.iam("TagUser", x.keyringTag(x.name)...)
		cert, _ := x.upload(x.root, x.name, true)
		x.decryptsByKMIP(cert)
	},

	"kms:PutKeyPolicy": func(x *trial) {
		x.makeKey(nil).indirect()
		x.answer(x.as, "PutKeyPolicy", "", request{"Policy": x.document(ofRoot, x.toUser())})
		x.decrypts(x.as)
	},
	"kms:CreateGrant": func(x *trial) {
		x.makeKey(nil).indirect()
		x.answer(x.as, "CreateGrant", "", request{"GranteePrincipal": x.arn, "Operations": []string{"Decrypt"}})
		x.decrypts(x.as)
	},
	"kms:ReEncryptFrom": func(x *trial) {
		other := x.makeKey(nil, x.toUser(), allow("kms:ReEncryptTo")+x.principal()).key
		x.makeKey(nil).indirect()
		x.blob = x.answer(x.as, "ReEncrypt", "CiphertextBlob", request{"CiphertextBlob": x.blob, "DestinationKeyId": other})
		x.key = other
		x.decrypts(x.as)
	},
	"kms:TagResource": func(x *trial) {
		x.decryptsIf("StringEquals", "aws:ResourceTag/open", "yes").makeKey(nil).indirect()
		x.answer(x.as, "TagResource", "", request{"Tags": []request{{"TagKey": "open", "TagValue": "yes"}}})
		x.decrypts(x.as)
	},
	"kms:UntagResource": func(x *trial) {
		tags := request{"Tags": []request{{"TagKey": "closed", "TagValue": "yes"}}}
		x.decryptsIf("Null", "aws:ResourceTag/closed", "true").makeKey(tags).indirect()
		x.answer(x.as, "UntagResource", "", request{"TagKeys": []string{"closed"}})
		x.decrypts(x.as)
	},
	"kms:CreateAlias": func(x *trial) {
		x.decryptsIf("ForAnyValue:StringEquals", "kms:ResourceAliases", "alias/created").makeKey(nil).indirect()
		x.answer(x.as, "CreateAlias", "", request{"AliasName": "alias/created", "TargetKeyId": x.key})
		x.decrypts(x.as)
	},
	"kms:UpdateAlias": func(x *trial) {
		x.kms("CreateAlias", request{"AliasName": "alias/moved", "TargetKeyId": x.lab.key})
		x.decryptsIf("ForAnyValue:StringEquals", "kms:ResourceAliases", "alias/moved").makeKey(nil).indirect()
		x.answer(x.as, "UpdateAlias", "", request{"AliasName": "alias/moved", "TargetKeyId": x.key})
		x.decrypts(x.as)
	},
	"kms:DeleteAlias": func(x *trial) {
		x.decryptsIf("ForAllValues:StringNotEquals", "kms:ResourceAliases", "alias/closed").makeKey(nil)
		x.kms("CreateAlias", request{"AliasName": "alias/closed", "TargetKeyId": x.key})
		x.indirect().answer(x.as, "DeleteAlias", "", request{"AliasName": "alias/closed"})
		x.decrypts(x.as)
	},

	"iam:PutUserPolicy":                 putPolicy("User"),
	"iam:PutGroupPolicy":                putPolicy("Group"),
	"iam:PutRolePolicy":                 putPolicy("Role"),
	"iam:AttachUserPolicy":              attachPolicy("User"),
	"iam:AttachGroupPolicy":             attachPolicy("Group"),
	"iam:AttachRolePolicy":              attachPolicy("Role"),
	"iam:DeleteUserPolicy":              deletePolicy("User"),
	"iam:DeleteGroupPolicy":             deletePolicy("Group"),
	"iam:DeleteRolePolicy":              deletePolicy("Role"),
	"iam:DetachUserPolicy":              detachPolicy("User"),
	"iam:DetachGroupPolicy":             detachPolicy("Group"),
	"iam:DetachRolePolicy":              detachPolicy("Role"),
	"iam:PutUserPermissionsBoundary":    liftBoundary("User"),
	"iam:PutRolePermissionsBoundary":    liftBoundary("Role"),
	"iam:DeleteUserPermissionsBoundary": liftBoundary("User"),
	"iam:DeleteRolePermissionsBoundary": liftBoundary("Role"),
	"iam:AddUserToGroup": func(x *trial) {
		x.iam("CreateGroup", "GroupName", x.name)
		x.putInline("Group", allow("kms:Decrypt"))
		x.makeKey(nil).indirect().act("GroupName", x.name, "UserName", x.name).decrypts(x.as)
	},
	"iam:RemoveUserFromGroup": func(x *trial) {
		x.holder("Group")
		x.putInline("Group", denyKMS)
		x.makeKey(nil, x.toUser()).indirect().act("GroupName", x.name, "UserName", x.name).decrypts(x.as)
	},
	"iam:CreatePolicyVersion": func(x *trial) {
		arn := x.managed("own", allow("kms:ListKeys"))
		x.iam("AttachUserPolicy", "UserName", x.name, "PolicyArn", arn)
		x.makeKey(nil).indirect().act("PolicyArn", arn, "PolicyDocument", x.document(allowAll), "SetAsDefault", "true").decrypts(x.as)
	},
	"iam:SetDefaultPolicyVersion": func(x *trial) {
		arn := x.managed("own", allow("kms:ListKeys"))
		x.iam("CreatePolicyVersion", "PolicyArn", arn, "PolicyDocument", x.document(allow("kms:Decrypt")))
		x.iam("AttachUserPolicy", "UserName", x.name, "PolicyArn", arn)
		x.makeKey(nil).indirect().act("PolicyArn", arn, "VersionId", "v2").decrypts(x.as)
	},
	"iam:TagUser": func(x *trial) {
		x.makeKey(nil, x.toUser()+when("StringEquals", "aws:PrincipalTag/team", "shop")).indirect()
		x.act("UserName", x.name, "Tags.member.1.Key", "team", "Tags.member.1.Value", "shop").decrypts(x.as)
	},
	"iam:UntagUser": func(x *trial) {
		x.iam("TagUser", "UserName", x.name, "Tags.member.1.Key", "guest", "Tags.member.1.Value", "yes")
		x.makeKey(nil, x.toUser()+when("Null", "aws:PrincipalTag/guest", "true")).indirect()
		x.act("UserName", x.name, "TagKeys.member.1", "guest").decrypts(x.as)
	},
	"iam:UpdateUser": func(x *trial) {
		x.makeKey(nil, x.toUser()+when("StringLike", "aws:username", "shop-*")).indirect()
		x.act("UserName", x.name, "NewUserName", "shop-1").decrypts(x.as)
	},

	"iam:CreateAccessKey": func(x *trial) {
		reader := x.reader("kms:Decrypt")
		x.makeKey(nil).indirect().act("UserName", reader).decrypts(x.issued())
	},
	"iam:UpdateAccessKey": func(x *trial) {
		reader := x.reader("kms:Decrypt")
		id, secret := x.accessKey(reader)
		x.iam("UpdateAccessKey", "UserName", reader, "AccessKeyId", id, "Status", "Inactive")
		x.makeKey(nil).indirect().act("UserName", reader, "AccessKeyId", id, "Status", "Active").decrypts(x.clientOf(id, secret, ""))
	},
	"iam:CreateServiceSpecificCredential": func(x *trial) {
		reader := x.reader("secrets:GetSecretValue")
		x.makeKeyring("KeyValue").indirect().act("UserName", reader, "ServiceName", "vault").readsByVault(reader, x.out.Token)

		// Enrolment has no action of its own. It issues the same token, and needs the same action.
		client := vaultenrol.Client{User: reader}
		x.putInline("User", allow("iam:GetUser"))
		x.readsByVault(reader, testutil.Must(client.Enrol(x.T.Context(), x.as))(x.T).Secret)
		x.iam("DeleteUserPolicy", "UserName", x.name, "PolicyName", "p")
		if _, err := client.Enrol(x.T.Context(), x.as); err == nil || !strings.Contains(err.Error(), x.action) {
			x.T.Errorf("enrolment with iam:GetUser alone = %v, want a refusal of %s", err, x.action)
		}
	},
	"iam:UploadSigningCertificate": func(x *trial) {
		reader := x.makeKeyring("SymmetricKey").kmipReader()
		cert, _ := x.indirect().upload(x.as, reader, true)
		x.readsByKMIP(cert)
	},
	"iam:UpdateSigningCertificate": func(x *trial) {
		reader := x.makeKeyring("SymmetricKey").kmipReader()
		cert, id := x.upload(x.root, reader, true)
		x.iam("UpdateSigningCertificate", "UserName", reader, "CertificateId", id, "Status", "Inactive")
		x.indirect().act("UserName", reader, "CertificateId", id, "Status", "Active").readsByKMIP(cert)
	},
	// No policy gives this action, so the report names those who have it in a note.
	"trent:ApproveCertificate": func(x *trial) {
		reader := x.makeKeyring("SymmetricKey").kmipReader()
		cert, id := x.upload(x.root, reader, false)
		x.run(0, "access who "+x.key, "Note: Operators", x.action)
		x.asked = true
		operatorID, secret := x.Operator("olga")
		testutil.Must(x.Trent(operatorID, secret, "operator", "approve-certificate", x.expand("IAM:user/"+reader), id))(x.T)
		x.readsByKMIP(cert)
	},

	"sts:AssumeRole": func(x *trial) {
		x.role(x.name, `{"AWS":"IAM:root"}`, allow("kms:Decrypt"))
		x.makeKey(nil).indirect().decrypts(x.assumeRole())
	},
	"iam:UpdateAssumeRolePolicy": func(x *trial) {
		x.role(x.name, `{"Service":"ses.amazonaws.com"}`, allow("kms:Decrypt"))
		trust := x.document(`"Effect":"Allow","Action":"sts:AssumeRole"` + x.principal())
		x.makeKey(nil).indirect().act("RoleName", x.name, "PolicyDocument", trust).decrypts(x.assumeRole())
	},
	"sts:GetFederationToken": func(x *trial) {
		x.makeKey(nil, allow("kms:Decrypt")+`,"Principal":{"AWS":"arn:aws:sts::`+x.File.Account+`:federated-user/guest"}`)
		x.indirect().act("Name", "guest").decrypts(x.issued())
	},
	// This action is not a user's: the bearers of the provider's tokens have it.
	"sts:AssumeRoleWithWebIdentity": func(x *trial) {
		x.arn = x.provider("trent", x.thumbprint)
		x.makeKey(nil).indirect().decrypts(x.webSession())
	},
	"iam:PutOpenIDConnectProviderKeys": func(x *trial) {
		arn := x.provider("trent", strings.Repeat("0", 40))
		x.makeKey(nil).indirect().act("OpenIDConnectProviderArn", arn, "KeySet", x.keySet).decrypts(x.webSession())
	},
	"iam:UpdateOpenIDConnectProviderThumbprint": func(x *trial) {
		arn := x.provider("trent", strings.Repeat("0", 40))
		x.makeKey(nil).indirect().act("OpenIDConnectProviderArn", arn, "ThumbprintList.member.1", x.thumbprint).decrypts(x.webSession())
	},
	"iam:AddClientIDToOpenIDConnectProvider": func(x *trial) {
		arn := x.provider("another", x.thumbprint)
		x.makeKey(nil).indirect().act("OpenIDConnectProviderArn", arn, "ClientID", "trent").decrypts(x.webSession())
	},
	"iam:CreateOpenIDConnectProvider": func(x *trial) {
		x.iam("DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", x.provider("trent", x.thumbprint))
		x.makeKey(nil).indirect().act(x.providerInput("trent", x.thumbprint)...).decrypts(x.webSession())
	},
}

func mlKEM() request { return request{"KeySpec": "ML_KEM_768", "KeyUsage": "ENCAPSULATE_DECAPSULATE"} }

func when(operator, key, value string) string {
	return `,"Condition":{"` + operator + `":{"` + key + `":"` + value + `"}}`
}

// The ways that change the policies of a kind of identity: the user, its group, or a role that
// trusts it.

func putPolicy(kind string) func(*trial) {
	return func(x *trial) {
		_, as := x.holder(kind)
		x.makeKey(nil).indirect().act(kind+"Name", x.name, "PolicyName", "more", "PolicyDocument", x.document(allow("kms:Decrypt")))
		x.decrypts(as())
	}
}

func attachPolicy(kind string) func(*trial) {
	return func(x *trial) {
		_, as := x.holder(kind)
		x.makeKey(nil).indirect().act(kind+"Name", x.name, "PolicyArn", x.managed("more", allow("kms:Decrypt"))).decrypts(as())
	}
}

func deletePolicy(kind string) func(*trial) {
	return func(x *trial) {
		allowed, as := x.holder(kind)
		x.putInline(kind, denyKMS)
		x.makeKey(nil, allowed).indirect().act(kind+"Name", x.name, "PolicyName", "more").decrypts(as())
	}
}

func detachPolicy(kind string) func(*trial) {
	return func(x *trial) {
		allowed, as := x.holder(kind)
		in := []string{kind + "Name", x.name, "PolicyArn", x.managed("limit", denyKMS)}
		x.iam("Attach"+kind+"Policy", in...)
		x.makeKey(nil, allowed).indirect().act(in...).decrypts(as())
	}
}

func liftBoundary(kind string) func(*trial) {
	return func(x *trial) {
		allowed, as := x.holder(kind)
		x.iam("Put"+kind+"PermissionsBoundary", kind+"Name", x.name, "PermissionsBoundary", x.managed("limit", allowAll, denyKMS))
		x.makeKey(nil, allowed).indirect().act(kind+"Name", x.name, "PermissionsBoundary", x.managed("none", allowAll)).decrypts(as())
	}
}

// TestWhoFollowsCredentials covers what a single action does not: where a credential is accepted,
// and identities that have no access yet, but can get it.
func TestWhoFollowsCredentials(t *testing.T) {
	l := newLab(t)
	on := func(action, resource string) string {
		return `"Effect":"Allow","Action":"iam:` + action + `","Resource":"IAM:` + resource + `"`
	}
	l.user("reader", allow("kms:Decrypt"))
	l.user("admin", allow("iam:PutUserPolicy"))
	l.user("caller")
	l.role("app", `{"AWS":"IAM:user/caller"}`, allow("kms:Decrypt"))
	l.role("desk", `{"Service":"ses.amazonaws.com"}`, on("CreateAccessKey", "user/second"))
	l.user("first", on("CreateAccessKey", "user/admin"))
	l.user("second", on("CreateAccessKey", "user/caller"))
	l.user("third", on("UpdateAssumeRolePolicy", "role/desk"))
	l.user("token", on("CreateServiceSpecificCredential", "user/reader"))
	l.user("no-iam-by-vault", on("CreateServiceSpecificCredential", "user/admin"))
	l.user("no-decrypt-by-kmip", on("UploadSigningCertificate", "user/reader"))
	l.user("no-inactive-key", on("UpdateAccessKey", "user/reader"))
	l.user("no-ping", on("CreateAccessKey", "user/no-pong"))
	l.user("no-pong", on("CreateAccessKey", "user/no-ping"))
	l.user("no-tag-is-read", allow("kms:TagResource"), allow("iam:TagUser"), allow("kms:CreateAlias"))
	l.run(0, "access who alias/orders --action kms:Decrypt", "!user/no-",
		"user/first\n  can get access by iam:CreateAccessKey on IAM:user/admin: yes",
		"user/second\n  can get access by iam:CreateAccessKey on IAM:user/caller: yes",
		"user/third\n  can get access by iam:UpdateAssumeRolePolicy on IAM:role/desk: yes",
		"user/token\n  can get access by iam:CreateServiceSpecificCredential on IAM:user/reader: yes")
}

// who asks who can get plaintext from a key.
func (w *world) who(key string) (all *access.GetKeyAccessOutput) {
	w.T.Helper()
	in := request{"KeyId": key, "Actions": w.plaintextActions, "Limit": 1000}
	_, _ = w.Trent(w.ID, w.Secret, "help") // sets the environment
	w.check(pages(w.T.Context(), "GetKeyAccess", in, func(page *access.GetKeyAccessOutput) access.Page {
		if all == nil {
			all = page
		} else {
			all.Principals = append(all.Principals, page.Principals...)
		}
		return page.Page
	}))
	return all
}
