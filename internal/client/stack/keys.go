package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/client/awsclient"
)

const symmetric = "SYMMETRIC_DEFAULT"

// keySettings are what the template says of a key or a replica.
type keySettings struct {
	Description, Policy, Spec, Usage, Origin string
	Primary                                  string // its ARN, for a replica
	Enabled, MultiRegion, Bypass             bool
	Rotation                                 int // days; 0 for none
	Tags                                     map[string]string
	window                                   int
}

type keyMetadata struct {
	KeyID, Description, KeySpec, KeyUsage, Origin, KeyState string
	MultiRegion                                             bool
}

func (k *keyMetadata) ending() bool { return strings.HasSuffix(k.KeyState, "Deletion") }

func (r *run) describe(c *awsclient.Client, id string) (*keyMetadata, error) {
	var out struct{ KeyMetadata keyMetadata }
	return &out.KeyMetadata, callJSON(r.ctx, c, "kms", "TrentService.DescribeKey", object{"KeyId": id}, &out)
}

func sharedSettings(p *properties, policy object) *keySettings {
	return &keySettings{
		Description: p.text("Description", ""), Policy: p.policy("KeyPolicy", policy), Enabled: p.flag("Enabled", true), Tags: p.tags(),
		window: p.number("PendingWindowInDays", 30, 7, 30),
	}
}

func (r *run) key(id string, p *properties) (map[string]string, error) {
	k := sharedSettings(p, object{"Version": "2012-10-17", "Id": "key-default-1", "Statement": []any{object{
		"Sid": "Enable IAM User Permissions", "Effect": "Allow", "Action": "kms:*", "Resource": "*",
		"Principal": object{"AWS": "arn:" + r.partition + ":iam::" + r.account + ":root"},
	}}})
	k.Spec, k.Usage = p.text("KeySpec", symmetric), p.text("KeyUsage", "ENCRYPT_DECRYPT")
	k.Origin = p.text("Origin", "AWS_KMS", "AWS_KMS", "EXTERNAL")
	k.MultiRegion, k.Bypass = p.flag("MultiRegion", false), p.flag("BypassPolicyLockoutSafetyCheck", false)
	if days := p.number("RotationPeriodInDays", 365, 90, 2560); p.flag("EnableKeyRotation", false) {
		k.Rotation = days
	}
	if k.Rotation > 0 && !k.rotates() {
		p.fail("EnableKeyRotation needs the KeySpec %s and the Origin AWS_KMS", symmetric)
	}
	return r.deployKey(id, k, p.done())
}

func (k *keySettings) rotates() bool { return k.Spec == symmetric && k.Origin == "AWS_KMS" }

var multiRegionARN = regexp.MustCompile(`^arn:[^:]+:kms:([^:]+):[0-9]{12}:key/mrk-[0-9a-f]{32}$`)

func (r *run) replica(id string, p *properties) (map[string]string, error) {
	k := sharedSettings(p, nil)
	k.Primary, k.MultiRegion = p.required("PrimaryKeyArn"), true
	if at := multiRegionARN.FindStringSubmatch(k.Primary); at == nil || at[1] == r.Client.Region {
		p.fail("PrimaryKeyArn is not the ARN of a multi-Region key in another region")
	}
	return r.deployKey(id, k, p.done())
}

func (r *run) deployKey(id string, k *keySettings, invalid error) (map[string]string, error) {
	m, _, err := r.newMark(id, kindKey, hash(k), id)
	if err := cmp.Or(invalid, err); err != nil {
		return nil, err
	}
	m.window = k.window
	old, live, err := r.findKey(m.key)
	switch {
	case err != nil:
	case live != nil:
		m.on = old.on
		err = r.updateKey(&m, old, k, live)
	default:
		for _, gone := range r.marks {
			if gone.key == m.key && gone.deletion != deleting {
				r.say("replace", &m, "the key %s is pending deletion; to keep it, cancel that", gone.on.id)
				r.leaving = append(r.leaving, id+" ("+gone.on.id+")")
			}
		}
		err = r.createKey(&m, k)
	}
	arn := fmt.Sprintf("arn:%s:kms:%s:%s:key/%s", r.partition, r.Client.Region, r.account, m.on.id)
	return map[string]string{"": m.on.id, "KeyId": m.on.id, "Arn": arn}, err
}

// findKey returns the key that has a mark. One that is pending deletion does not count.
func (r *run) findKey(markKey string) (found *mark, live *keyMetadata, _ error) {
	for i, m := range r.marks {
		if m.key != markKey {
			continue
		}
		switch k, err := r.describe(r.Client, m.on.id); {
		case err != nil:
			return nil, nil, err
		case k.ending():
		case live != nil:
			return nil, nil, fmt.Errorf("the keys %s and %s both have the tag %s; remove it from the one that is not in use", live.KeyID, k.KeyID, m.key)
		default:
			found, live = &r.marks[i], k
		}
	}
	return found, live, nil
}

// newKeyID begins what stands in a plan for the ID of a key that is yet to be made.
const newKeyID = "new-key-"

func (r *run) createKey(m *mark, k *keySettings) (err error) {
	in := object{"Description": k.Description, "Policy": k.Policy, "Tags": keyTags(m.among(k.Tags))}
	made := struct{ KeyMetadata keyMetadata }{keyMetadata{KeyID: newKeyID + m.id}}
	if k.Primary != "" {
		r.say("create", m, "replica of %s", k.Primary)
		made.KeyMetadata.KeyID, err = lastPart(k.Primary), r.replicate(k.Primary, in)
	} else if r.say("create", m, "key (%s, %s)", k.Spec, k.Usage); r.apply {
		in["KeySpec"], in["KeyUsage"], in["Origin"] = k.Spec, k.Usage, k.Origin
		in["MultiRegion"], in["BypassPolicyLockoutSafetyCheck"] = k.MultiRegion, k.Bypass
		err = r.kms(r.ctx, "CreateKey", in, &made)
	}
	m.on = holder{kindKey, made.KeyMetadata.KeyID}
	r.claimed[m.key] = m.on
	if err == nil && k.Rotation > 0 {
		err = r.setRotation(m.on.id, k.Rotation)
	}
	if err == nil && !k.Enabled && k.Origin != "EXTERNAL" {
		err = r.changeKMS("DisableKey", object{"KeyId": m.on.id})
	}
	return err
}

// replicaWait bounds the wait for a new replica.
const replicaWait = 2 * time.Minute

func (r *run) replicate(primary string, in object) error {
	there := *r.Primary
	there.Region = multiRegionARN.FindStringSubmatch(primary)[1]
	switch k, err := r.describe(&there, primary); {
	case err != nil:
		return fmt.Errorf("the primary key in %s (see --primary-endpoint): %w", there.Region, err)
	case k.Origin != "AWS_KMS":
		return errors.New("a template cannot replicate a key with imported material")
	case !r.apply:
		return nil
	}
	in["KeyId"], in["ReplicaRegion"] = primary, r.Client.Region
	if err := callJSON(r.ctx, &there, "kms", "TrentService.ReplicateKey", in, nil); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.ctx, replicaWait)
	defer cancel()
	for {
		k, err := r.describe(r.Client, lastPart(primary))
		if k.KeyState != "Creating" && !awsclient.IsCode(err, "NotFoundException") {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the replica is not ready yet: %w", ctx.Err())
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (r *run) setRotation(id string, days int) error {
	if days == 0 {
		return r.changeKMS("DisableKeyRotation", object{"KeyId": id})
	}
	return r.changeKMS("EnableKeyRotation", object{"KeyId": id, "RotationPeriodInDays": days})
}

func (r *run) updateKey(m, old *mark, k *keySettings, live *keyMetadata) error {
	id := live.KeyID
	var now struct {
		Policy               string
		KeyRotationEnabled   bool
		RotationPeriodInDays int
	}
	err := r.kms(r.ctx, "GetKeyPolicy", object{"KeyId": id, "PolicyName": "default"}, &now)
	if err == nil && k.rotates() && live.KeySpec == symmetric && live.Origin == k.Origin {
		err = r.kms(r.ctx, "GetKeyRotationStatus", object{"KeyId": id}, &now)
	}
	if err != nil {
		return err
	}
	if !now.KeyRotationEnabled {
		now.RotationPeriodInDays = 0
	}
	if now.RotationPeriodInDays != k.Rotation && live.KeyState == "Disabled" && !k.Enabled {
		return errors.New("the rotation of a disabled key cannot change; set Enabled for one deployment")
	}
	change := func(operation string, in object) func() error {
		in["KeyId"] = id
		return func() error { return r.changeKMS(operation, in) }
	}
	fields := []field{{"PrimaryKeyArn", id, lastPart(k.Primary), nil}}
	if k.Primary == "" {
		fields = []field{
			{"KeySpec", live.KeySpec, k.Spec, nil}, {"KeyUsage", live.KeyUsage, k.Usage, nil}, {"Origin", live.Origin, k.Origin, nil},
			{"MultiRegion", strconv.FormatBool(live.MultiRegion), strconv.FormatBool(k.MultiRegion), nil},
		}
	}
	// A disabled key refuses a change of its rotation, and the new policy may refuse everything.
	if k.Enabled && live.KeyState == "Disabled" {
		fields = append(fields, field{"Enabled", "false", "true", change("EnableKey", object{})})
	}
	fields = append(fields, field{"rotation in days", strconv.Itoa(now.RotationPeriodInDays), strconv.Itoa(k.Rotation), func() error {
		return r.setRotation(id, k.Rotation)
	}})
	if !k.Enabled && live.KeyState == "Enabled" {
		fields = append(fields, field{"Enabled", "true", "false", change("DisableKey", object{})})
	}
	return r.update(m, old, "the key "+id, append(fields,
		field{"Description", live.Description, k.Description, change("UpdateKeyDescription", object{"Description": k.Description})},
		r.tagsField(m.on, k.Tags),
		field{"KeyPolicy", r.canonical(now.Policy), r.canonical(k.Policy),
			change("PutKeyPolicy", object{"PolicyName": "default", "Policy": k.Policy, "BypassPolicyLockoutSafetyCheck": k.Bypass})},
	)...)
}

func (r *run) removeKey(m mark) error {
	if k, err := r.describe(r.Client, m.on.id); err != nil || k.ending() {
		return err
	}
	r.leaving = append(r.leaving, m.id+" ("+m.on.id+")")
	if m.deletion == "Retain" {
		r.say("retain", &m, "the key %s leaves the stack, and stays usable", m.on.id)
		return r.untag(m.on, m.key)
	}
	r.say("delete", &m, "the key %s stops working at once, and is deleted in %d days", m.on.id, m.window)
	var use struct{ SecretCount int }
	switch err := r.kms(r.ctx, "GetKeyLastUsage", object{"KeyId": m.on.id}, &use); {
	case awsclient.IsCode(err, "AccessDeniedException"):
		r.say("delete", &m, "its secrets, if it has any: counting them needs kms:GetKeyLastUsage")
	case err != nil:
		return err
	case use.SecretCount > 0:
		r.say("delete", &m, "its secrets (%d)", use.SecretCount)
	}
	m.deletion = deleting
	if err := r.tag(m.on, m.tag()); err != nil {
		return err
	}
	return r.changeKMS("ScheduleKeyDeletion", object{"KeyId": m.on.id, "PendingWindowInDays": m.window})
}

var aliasName = regexp.MustCompile(`^alias/[a-zA-Z0-9:/_-]{1,250}$`)

func (r *run) alias(id string, p *properties) (map[string]string, error) {
	name, target := p.required("AliasName"), p.required("TargetKeyId")
	if !aliasName.MatchString(name) || strings.HasPrefix(name, "alias/aws/") {
		p.fail("AliasName is alias/ with letters, digits and :/_- after it, and does not begin with alias/aws/")
	}
	if strings.Contains(target, "alias/") {
		p.fail("TargetKeyId is the ID or the ARN of a key, not an alias")
	}
	keyID := lastPart(target)
	m, old, err := r.newMark(id, kindAlias, hash(keyID), name)
	if err := cmp.Or(p.done(), err); err != nil {
		return nil, err
	}
	m.on = holder{kindKey, keyID}
	now, exists := r.aliases[name]
	for i, other := range r.marks { // a key that had the alias before can still have a mark
		if other.key == m.key && other.on == m.on {
			old = &r.marks[i]
		}
	}
	point := func(operation string) error {
		if err := r.tag(m.on, m.tag()); err != nil {
			return err
		}
		return r.changeKMS(operation, object{"AliasName": name, "TargetKeyId": target})
	}
	switch {
	case !exists:
		r.say("create", &m, "%s for the key %s", name, keyID)
		r.claimed[m.key], err = m.on, point("CreateAlias")
	case old == nil:
		err = errForeign(name)
	default:
		err = r.update(&m, old, name, field{"TargetKeyId", now, keyID, func() error { return point("UpdateAlias") }})
	}
	return map[string]string{"": name}, err
}

// removeAlias removes the mark of an alias from a key, and the alias too unless it has moved or is retained.
func (r *run) removeAlias(m *mark) error {
	k, err := r.describe(r.Client, m.on.id)
	if err != nil {
		return err
	}
	_, moved := r.claimed[m.key]
	said := len(r.lines)
	for name, keyID := range r.aliases {
		if moved || keyID != m.on.id || r.markKey(kindAlias, name) != m.key || r.retained(m) {
			continue
		}
		r.say("delete", m, "%s", name)
		if err := r.changeKMS("DeleteAlias", object{"AliasName": name}); err != nil {
			return err
		}
	}
	if k.ending() { // its tags cannot change
		return nil
	}
	if said == len(r.lines) {
		r.say("forget", m, "the stack no longer keeps this alias on the key %s", m.on.id)
	}
	return r.untag(m.on, m.key)
}
