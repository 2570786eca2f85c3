// Package demo fills an account with keys and users and keeps them busy, for trent dev --demo. It is a
// client of the public API, and changes nothing that it has not created.
package demo

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kmipenrol"
)

// object is a request or a policy in JSON.
type object = map[string]any

// userPath tells the demo's users from others with the same names.
const userPath = "/demo/"

// Demo is a filled account.
type Demo struct {
	root    *awsclient.Client
	account string
	users   map[string]*awsclient.Client
}

// Fill creates what an earlier run has not, and gives the users new access keys.
func Fill(ctx context.Context, root *awsclient.Client, account string) (*Demo, error) {
	d := &Demo{root: root, account: account, users: make(map[string]*awsclient.Client)}
	for _, name := range users {
		if err := d.addUser(ctx, name); err != nil {
			return nil, fmt.Errorf("user %s: %w", name, err)
		}
	}
	for _, k := range keys {
		if err := d.addKey(ctx, k); err != nil {
			return nil, fmt.Errorf("key %s: %w", k.alias, err)
		}
	}
	if err := d.addGroup(ctx); err != nil {
		return nil, fmt.Errorf("group %s: %w", group, err)
	}
	if err := d.addAppliance(ctx); err != nil {
		return nil, fmt.Errorf("KMIP client %s: %w", appliance, err)
	}
	return d, nil
}

// addGroup lets the people look at keys.
func (d *Demo) addGroup(ctx context.Context) error {
	err := d.root.IAM(ctx, "CreateGroup", url.Values{"GroupName": {group}, "Path": {userPath}}, nil)
	if awsclient.IsCode(err, "EntityAlreadyExists") {
		return nil
	} else if err != nil {
		return err
	}
	const look = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:List*","kms:DescribeKey"],"Resource":"*"}}`
	err = d.root.IAM(ctx, "PutGroupPolicy", url.Values{"GroupName": {group}, "PolicyName": {"view-keys"}, "PolicyDocument": {look}}, nil)
	for _, name := range members {
		err = errors.Join(err, d.root.IAM(ctx, "AddUserToGroup", url.Values{"GroupName": {group}, "UserName": {name}}, nil))
	}
	return err
}

// addAppliance enrols a KMIP client with some secrets, and a certificate that expires soon. Nobody keeps its key.
func (d *Demo) addAppliance(ctx context.Context) error {
	c, err := kmipenrol.Enrol(ctx, d.root, appliance, "")
	if errors.Is(err, kmipenrol.ErrEnrolled) {
		return nil
	} else if err != nil {
		return err
	}
	for i := range 4 {
		in := object{"KeyId": c.Keyring, "NumberOfBytes": 32, "Names": []string{fmt.Sprint("volume-", i+1)}, "UniqueNames": false}
		if err := call(ctx, d.root, "CreateSecret", in, nil); err != nil {
			return err
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := clientcert.SelfSigned(key, appliance, time.Now().AddDate(0, 0, 12))
	if err != nil {
		return err
	}
	body, err := clientcert.Body(der, key, c.ARN)
	if err != nil {
		return err
	}
	return d.root.IAM(ctx, "UploadSigningCertificate", url.Values{"UserName": {appliance}, "CertificateBody": {body}}, nil)
}

func (d *Demo) addUser(ctx context.Context, name string) error {
	user := url.Values{"UserName": {name}}
	err := d.root.IAM(ctx, "CreateUser", url.Values{"UserName": {name}, "Path": {userPath}}, nil)
	if awsclient.IsCode(err, "EntityAlreadyExists") {
		err = d.deleteAccessKeys(ctx, name)
	}
	if err != nil {
		return err
	}
	var made struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret []byte `xml:"AccessKey>SecretAccessKey"`
	}
	if err := d.root.IAM(ctx, "CreateAccessKey", user, &made); err != nil {
		return err
	}
	c := *d.root
	c.Credentials = sigv4.Credentials{AccessKeyID: made.ID, SecretAccessKey: made.Secret}
	d.users[name] = &c
	return nil
}

// deleteAccessKeys deletes those of an earlier run, whose secrets are gone.
func (d *Demo) deleteAccessKeys(ctx context.Context, name string) error {
	user := url.Values{"UserName": {name}}
	var found struct {
		Path string   `xml:"User>Path"`
		IDs  []string `xml:"AccessKeyMetadata>member>AccessKeyId"`
	}
	for _, operation := range []string{"GetUser", "ListAccessKeys"} {
		if err := d.root.IAM(ctx, operation, user, &found); err != nil {
			return err
		}
	}
	if found.Path != userPath {
		return fmt.Errorf("the account has its own user %s; start the demo with another --data", name)
	}
	for _, id := range found.IDs {
		if err := d.root.IAM(ctx, "DeleteAccessKey", url.Values{"UserName": {name}, "AccessKeyId": {id}}, nil); err != nil {
			return err
		}
	}
	return nil
}

func (d *Demo) addKey(ctx context.Context, k key) error {
	alias := "alias/" + k.alias
	err := call(ctx, d.root, "DescribeKey", object{"KeyId": alias}, nil)
	if !awsclient.IsCode(err, "NotFoundException") {
		return err
	}
	policy, err := json.Marshal(d.policy(k))
	if err != nil {
		return err
	}
	in := object{"Description": k.description, "Policy": string(policy), "Tags": []object{{"TagKey": "team", "TagValue": k.team}}}
	if k.spec != "" {
		in["KeySpec"], in["KeyUsage"] = k.spec, k.usage
	}
	var made struct{ KeyMetadata struct{ KeyID string } }
	if err := call(ctx, d.root, "CreateKey", in, &made); err != nil {
		return err
	}
	id := made.KeyMetadata.KeyID
	if err := call(ctx, d.root, "CreateAlias", object{"AliasName": alias, "TargetKeyId": id}, nil); err != nil {
		return err
	}
	switch k.then {
	case "":
		return nil
	case "ScheduleKeyDeletion":
		if err := call(ctx, d.users[k.user], "GenerateDataKey", request("GenerateDataKey", k.alias), nil); err != nil {
			return err
		}
		return call(ctx, d.root, k.then, object{"KeyId": id, "PendingWindowInDays": 7}, nil)
	}
	return call(ctx, d.root, k.then, object{"KeyId": id}, nil)
}

func (d *Demo) policy(k key) object {
	allow := func(sid, principal string, actions ...string) object {
		return object{"Sid": sid, "Effect": "Allow", "Principal": object{"AWS": principal}, "Action": actions, "Resource": "*"}
	}
	here := "arn:aws:iam::" + d.account
	statements := []object{allow("Enable IAM User Permissions", here+":root", "kms:*")}
	if k.user != "" {
		statements = append(statements, allow("The application", here+":user"+userPath+k.user,
			"kms:Encrypt", "kms:Decrypt", "kms:GenerateDataKey", "kms:Sign", "kms:GenerateMac", "kms:DescribeKey"))
	}
	if k.tenantReader != "" {
		s := allow("Support for one tenant", here+":user"+userPath+k.tenantReader, "kms:Decrypt")
		s["Condition"] = object{"StringEquals": object{"kms:EncryptionContext:tenant": "acme"}}
		statements = append(statements, s)
	}
	if k.partner != "" {
		s := allow("The partner", "*", "kms:Decrypt") // as a principal, the account would have to exist
		s["Condition"] = object{"StringEquals": object{"kms:CallerAccount": k.partner}}
		statements = append(statements, s)
	}
	return object{"Version": "2012-10-17", "Statement": statements}
}

// call calls KMS. out may be nil.
func call(ctx context.Context, c *awsclient.Client, operation string, in object, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := c.JSON(ctx, "kms", "TrentService."+operation, body)
	defer clear(answer)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(answer, out)
}
