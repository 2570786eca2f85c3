package api_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	ststypes "github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/aws/smithy-go"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// deciding is a document that decides alone whether somebody may use a key.
type deciding struct {
	name string
	// who is the client that it decides about. A document whose end also ends the client's credentials gives it new ones.
	who        func() *kms.Client
	take, give func() error
	anew       bool
	key        *string // nil: the lab's
	// write is a change that the document allows; nil: of the key's description.
	write func(*kms.Client) error
}

// documentLab makes documents that decide about one key.
type documentLab struct {
	*grantLab
	admin *iam.Client
	key   *string
}

// TestDocumentsAreReadAnew checks, for every document that leads to a decision, that nothing remembers it longer than it is in force: it is
// used, changed, and used again, by reads and by changes, and it changes while a change is under way.
func TestDocumentsAreReadAnew(t *testing.T) {
	g := newGrantLab(t)
	l := &documentLab{g, g.root(owner).iam, g.key()}
	for _, d := range slices.Concat(l.ofUsers(), l.ofSessions(), l.ofKeys(), l.ofOthers()) {
		t.Run(d.name, func(t *testing.T) {
			key, write := d.key, d.write
			if key == nil {
				key = l.key
			}
			if write == nil {
				write = func(c *kms.Client) error {
					_, err := c.UpdateKeyDescription(t.Context(), &kms.UpdateKeyDescriptionInput{KeyId: key, Description: aws.String(d.name)})
					return err
				}
			}
			done := func(what string, err error) {
				t.Helper()
				if err != nil {
					t.Fatalf("%s: %v", what, err)
				}
			}
			refused := func(what string, err error) {
				t.Helper()
				var e smithy.APIError
				if !errors.As(err, &e) || e.ErrorCode() != "AccessDeniedException" && e.ErrorCode() != "UnrecognizedClientException" {
					t.Errorf("%s: %v", what, err)
				}
			}
			read := func() error {
				_, err := d.who().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: key})
				return err
			}
			done("a read that is allowed", read())
			done("a change that is allowed", write(d.who()))
			done("take", d.take())
			refused("a read that is not allowed any more", read())
			refused("a change that is not allowed any more", write(d.who()))
			done("give", d.give())
			done("a read that is allowed again", read())
			done("a change that is allowed again", write(d.who()))
			during := func(f func() error) {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.before = func() {
					if err := f(); err != nil {
						t.Error(err)
					}
				}
			}
			during(d.take)
			refused("a change that is under way when its right goes", write(d.who()))
			done("give", d.give())
			if !d.anew {
				during(func() error { return errors.Join(d.take(), d.give()) })
				done("a change that is under way when its right goes and comes back", write(d.who()))
			}
		})
	}
}

// only drops what a call returns besides its error.
func only[T any](_ T, err error) error { return err }

// managed makes a managed policy that allows everything, and what switches it to a version that denies it, and back.
func (l *documentLab) managed(name string) (arn *string, take, give func() error) {
	l.t.Helper()
	ctx := l.t.Context()
	arn = testutil.Must(l.admin.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: &name, PolicyDocument: aws.String(statement("Allow", "*", "*"))}))(l.t).Policy.Arn
	testutil.Must(l.admin.CreatePolicyVersion(ctx, &iam.CreatePolicyVersionInput{PolicyArn: arn, PolicyDocument: aws.String(statement("Deny", "*", "*"))}))(l.t)
	to := func(version string) func() error {
		return func() error {
			return only(l.admin.SetDefaultPolicyVersion(ctx, &iam.SetDefaultPolicyVersionInput{PolicyArn: arn, VersionId: &version}))
		}
	}
	return arn, to("v2"), to("v1")
}

func of(w *login) func() *kms.Client { return func() *kms.Client { return w.kms } }

// ofUsers are the documents that decide about users.
func (l *documentLab) ofUsers() []deciding {
	ctx, all := l.t.Context(), statement("Allow", "*", "*")
	var list []deciding
	add := func(name string, who *login, take, give func() error) {
		list = append(list, deciding{name: name, who: of(who), take: take, give: give})
	}
	user := func(name string) *string { return &name }

	byKey := l.newUser(owner, "byKey", all)
	status := func(s iamtypes.StatusType) func() error {
		return func() error {
			return only(l.admin.UpdateAccessKey(ctx, &iam.UpdateAccessKeyInput{UserName: user("byKey"), AccessKeyId: &byKey.id, Status: s}))
		}
	}
	add("access key", byKey, status(iamtypes.StatusTypeInactive), status(iamtypes.StatusTypeActive))

	add("user's policy", l.newUser(owner, "inline", all), func() error {
		return only(l.admin.DeleteUserPolicy(ctx, &iam.DeleteUserPolicyInput{UserName: user("inline"), PolicyName: aws.String("p")}))
	}, func() error {
		return only(l.admin.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: user("inline"), PolicyName: aws.String("p"), PolicyDocument: &all}))
	})

	arn, take, give := l.managed("users")
	u := l.newUser(owner, "managed", "")
	testutil.Must(l.admin.AttachUserPolicy(ctx, &iam.AttachUserPolicyInput{UserName: user("managed"), PolicyArn: arn}))(l.t)
	add("user's managed policy", u, take, give)

	arn, take, give = l.managed("boundaries")
	u = l.newUser(owner, "bounded", all)
	testutil.Must(l.admin.PutUserPermissionsBoundary(ctx, &iam.PutUserPermissionsBoundaryInput{UserName: user("bounded"), PermissionsBoundary: arn}))(l.t)
	add("boundary", u, take, give)

	arn, take, give = l.managed("groups")
	u = l.newUser(owner, "member", "")
	group := testutil.Must(l.admin.CreateGroup(ctx, &iam.CreateGroupInput{GroupName: aws.String("g")}))(l.t).Group.GroupName
	testutil.Must(l.admin.AttachGroupPolicy(ctx, &iam.AttachGroupPolicyInput{GroupName: group, PolicyArn: arn}))(l.t)
	testutil.Must(l.admin.AddUserToGroup(ctx, &iam.AddUserToGroupInput{GroupName: group, UserName: user("member")}))(l.t)
	add("group's managed policy", u, take, give)
	add("membership of a group", u, func() error {
		return only(l.admin.RemoveUserFromGroup(ctx, &iam.RemoveUserFromGroupInput{GroupName: group, UserName: user("member")}))
	}, func() error {
		return only(l.admin.AddUserToGroup(ctx, &iam.AddUserToGroupInput{GroupName: group, UserName: user("member")}))
	})
	own := testutil.Must(l.admin.CreateGroup(ctx, &iam.CreateGroupInput{GroupName: aws.String("h")}))(l.t).Group.GroupName
	u = l.newUser(owner, "another", "")
	testutil.Must(l.admin.AddUserToGroup(ctx, &iam.AddUserToGroupInput{GroupName: own, UserName: user("another")}))(l.t)
	give = func() error {
		return only(l.admin.PutGroupPolicy(ctx, &iam.PutGroupPolicyInput{GroupName: own, PolicyName: aws.String("p"), PolicyDocument: &all}))
	}
	if err := give(); err != nil {
		l.t.Fatal(err)
	}
	add("group's policy", u, func() error {
		return only(l.admin.DeleteGroupPolicy(ctx, &iam.DeleteGroupPolicyInput{GroupName: own, PolicyName: aws.String("p")}))
	}, give)

	u = l.newUser(owner, "tagged", statement("Allow", "*", "*", `"Condition":{"StringEquals":{"aws:PrincipalTag/team":"red"}}`))
	tag := func(team string) func() error {
		return func() error {
			return only(l.admin.TagUser(ctx, &iam.TagUserInput{UserName: user("tagged"), Tags: []iamtypes.Tag{{Key: aws.String("team"), Value: &team}}}))
		}
	}
	if err := tag("red")(); err != nil {
		l.t.Fatal(err)
	}
	add("user's tags", u, tag("blue"), tag("red"))
	return list
}

// ofSessions are the documents that decide about temporary credentials.
func (l *documentLab) ofSessions() []deciding {
	ctx, all := l.t.Context(), statement("Allow", "*", "*")
	u := l.newUser(owner, "assuming", all)
	role := l.newRole(owner, "inline", rootOf(owner), all)
	list := []deciding{{
		name: "role's policy", who: of(l.newSession(u, &sts.AssumeRoleInput{RoleArn: &role})),
		take: func() error {
			return only(l.admin.DeleteRolePolicy(ctx, &iam.DeleteRolePolicyInput{RoleName: aws.String("inline"), PolicyName: aws.String("p")}))
		},
		give: func() error {
			return only(l.admin.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: aws.String("inline"), PolicyName: aws.String("p"), PolicyDocument: &all}))
		},
	}}

	arn, take, give := l.managed("sessions")
	full := l.newRole(owner, "full", rootOf(owner), all)
	list = append(list, deciding{name: "managed policy of a session", take: take, give: give,
		who: of(l.newSession(u, &sts.AssumeRoleInput{RoleArn: &full, PolicyArns: []ststypes.PolicyDescriptorType{{Arn: arn}}}))})

	parent := l.newUser(owner, "parent", all)
	status := func(s iamtypes.StatusType) func() error {
		return func() error {
			return only(l.admin.UpdateAccessKey(ctx, &iam.UpdateAccessKeyInput{UserName: aws.String("parent"), AccessKeyId: &parent.id, Status: s}))
		}
	}
	list = append(list, deciding{name: "access key behind a session", who: of(l.newSession(parent, &sts.AssumeRoleInput{RoleArn: &full})),
		take: status(iamtypes.StatusTypeInactive), give: status(iamtypes.StatusTypeActive)})

	broker := l.newUser(owner, "broker", all)
	c := testutil.Must(broker.sts.GetFederationToken(ctx, &sts.GetFederationTokenInput{Name: aws.String("guest"), Policy: &all}))(l.t).Credentials
	list = append(list, deciding{name: "policy of the user behind a federated user", who: of(l.login(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken)),
		take: func() error {
			return only(l.admin.DeleteUserPolicy(ctx, &iam.DeleteUserPolicyInput{UserName: aws.String("broker"), PolicyName: aws.String("p")}))
		},
		give: func() error {
			return only(l.admin.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: aws.String("broker"), PolicyName: aws.String("p"), PolicyDocument: &all}))
		}})
	return list
}

// ofKeys are the documents that belong to the key.
func (l *documentLab) ofKeys() []deciding {
	ctx, root := l.t.Context(), l.root(owner).kms
	admitted := l.newUser(owner, "named", "")
	put := func(key *string, statements ...string) error {
		return only(root.PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{KeyId: key, Policy: aws.String(keyPolicy(append(statements, rootStatement)...))}))
	}
	list := []deciding{{name: "key policy", who: of(admitted),
		take: func() error { return put(l.key) }, give: func() error { return put(l.key, named(userARN("named"), "kms:*")) }}}

	// A role of the same name is another one, whom a policy admits once it has been put again.
	u, role := l.newUser(owner, "assuming2", statement("Allow", "*", "*")), "arn:aws:iam::"+owner+":role/anew"
	var session *login
	anew := func() {
		l.newRole(owner, "anew", rootOf(owner), "")
		session = l.newSession(u, &sts.AssumeRoleInput{RoleArn: &role})
	}
	anew()
	another := l.grantLab.key()
	list = append(list, deciding{name: "key policy of a role made anew", anew: true, key: another, who: func() *kms.Client { return session.kms },
		take: func() error {
			err := only(l.admin.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: aws.String("anew")}))
			anew()
			return err
		},
		give: func() error { return put(another, named(role, "kms:*")) }})

	tagged := l.newUser(owner, "byTag", statement("Allow", "*", "*", `"Condition":{"StringEquals":{"aws:ResourceTag/team":"red"}}`))
	tag := func(team string) func() error {
		return func() error {
			return only(root.TagResource(ctx, &kms.TagResourceInput{KeyId: l.key, Tags: []types.Tag{{TagKey: aws.String("team"), TagValue: &team}}}))
		}
	}
	list = append(list, deciding{name: "key's tags", who: of(tagged), take: tag("blue"), give: tag("red")})

	aliased := l.newUser(owner, "byAlias", statement("Allow", "*", "*", `"Condition":{"ForAnyValue:StringEquals":{"kms:ResourceAliases":"alias/red"}}`))
	list = append(list, deciding{name: "key's aliases", who: of(aliased),
		take: func() error {
			return only(root.DeleteAlias(ctx, &kms.DeleteAliasInput{AliasName: aws.String("alias/red")}))
		},
		give: func() error {
			return only(root.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/red"), TargetKeyId: l.key}))
		}})

	var id *string
	list = append(list, deciding{name: "grant", who: func() *kms.Client { return l.as(partner) },
		take: func() error { return only(root.RevokeGrant(ctx, &kms.RevokeGrantInput{KeyId: l.key, GrantId: id})) },
		give: func() error {
			g, err := root.CreateGrant(ctx, &kms.CreateGrantInput{KeyId: l.key, GranteePrincipal: aws.String(rootOf(partner)),
				Operations: []types.GrantOperation{types.GrantOperationCreateGrant, types.GrantOperationDescribeKey}})
			if err == nil {
				id = g.GrantId
			}
			return err
		},
		write: func(c *kms.Client) error {
			return only(c.CreateGrant(ctx, &kms.CreateGrantInput{KeyId: l.key, GranteePrincipal: aws.String(rootOf(stranger)),
				Operations: []types.GrantOperation{types.GrantOperationDescribeKey}}))
		}})
	for _, d := range list {
		if err := d.give(); err != nil {
			l.t.Fatalf("%s: %v", d.name, err)
		}
	}
	return list
}

// ofOthers are the documents of operators and services.
func (l *documentLab) ofOthers() []deciding {
	ctx := l.t.Context()
	u := l.newUser(owner, "railed", statement("Allow", "*", "*"))
	rail := statement("Deny", "*", "*", `"Condition":{"ArnEquals":{"aws:PrincipalArn":"`+userARN("railed")+`"}}`)
	list := []deciding{{name: "guard rail", who: of(u),
		take: func() error { return l.service.PutGuardrail(ctx, owner, "rail", rail) },
		give: func() error { return l.service.DeleteGuardrail(ctx, owner, "rail") }}}

	served := l.newUser(owner, "served", statement("Allow", "*", "*"))
	ssm := l.newService("ssm")
	return append(list, deciding{name: "access key of a service that calls on behalf of somebody", anew: true,
		who:  func() *kms.Client { return ssm.saying(forWhom(served)...) },
		take: func() error { return l.service.DeleteService(ctx, "ssm", "") },
		give: func() error { ssm = l.newService("ssm"); return nil }})
}
