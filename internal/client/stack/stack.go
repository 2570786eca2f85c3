// Package stack deploys the keys, aliases, roles and policies of CloudFormation templates through the
// public API. It guarantees that
//   - the whole template is worked out, and the plan shown, before anything changes;
//   - all state is in tags, which are written with or before what they stand for and removed after it,
//     so a run that was interrupted can be repeated, from any machine;
//   - it changes only what the stack has made, and no key leaves a stack unless that is allowed.
package stack

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/client/awsclient"
)

// Stack is a stack in the client's account and region.
type Stack struct {
	Name   string
	Client *awsclient.Client
	// Primary reaches the regions of the primary keys of replicas, whatever its own region is.
	Primary *awsclient.Client
	// Template is nil to delete the stack.
	Template   *Template
	Parameters map[string]string
	// SkipUnsupported leaves out resources of other types. RemoveKeys lets keys leave the stack.
	SkipUnsupported, RemoveKeys bool
	// Log gets the plan, and what has been done.
	Log io.Writer
}

var stackName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]{0,63}$`)

// Plan shows what Deploy would do.
func (s *Stack) Plan(ctx context.Context) error {
	_, err := s.plan(ctx)
	return err
}

// Deploy shows the plan, carries it out, and returns the outputs.
func (s *Stack) Deploy(ctx context.Context) (map[string]string, error) {
	planned, err := s.plan(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(planned.leaving) > 0 && !s.RemoveKeys:
		return nil, exit.Held(fmt.Errorf("nothing was changed, since keys would leave the stack: %s. No new key decrypts their data. "+
			"If that is meant, add --remove-keys", strings.Join(planned.leaving, ", ")))
	case len(planned.lines) == 0:
		return planned.results, nil
	}
	r := s.newRun(ctx, planned.inventory, true)
	if err := r.walk(); err != nil {
		return nil, fmt.Errorf("%w; what was done so far stays, and the same command continues from there", err)
	}
	_, err = fmt.Fprintln(s.Log, "Done.")
	return r.results, err
}

func (s *Stack) plan(ctx context.Context) (*run, error) {
	if !stackName.MatchString(s.Name) {
		return nil, exit.Usage(errors.New("the name of a stack has up to 64 letters, digits and hyphens, and begins with a letter"))
	}
	inv, err := s.readInventory(ctx)
	if err != nil {
		return nil, err
	}
	r := s.newRun(ctx, inv, false)
	if err := r.walk(); err != nil {
		return nil, err
	}
	lines := slices.Concat(r.notes, r.lines)
	if inv.noIAM != nil {
		lines = append(lines, "Roles and policies of this stack are not seen: "+inv.noIAM.Error())
	}
	if len(r.lines) == 0 {
		lines = append(lines, "No changes.")
	}
	_, err = fmt.Fprintln(s.Log, strings.Join(lines, "\n"))
	return r, err
}

// run is one pass over a template. The pass that plans takes the same steps as the one that applies,
// without the calls that change something.
type run struct {
	*Stack
	*inventory
	ctx   context.Context
	apply bool
	scope *scope

	done    map[string]map[string]string // attributes of resources; nil while one is worked on
	claimed map[string]holder            // the keys of the marks that the template has, and where they belong
	hidden  bool                         // a parameter has NoEcho, so no values are shown

	lines, notes, leaving []string
	results               map[string]string
}

func (s *Stack) newRun(ctx context.Context, inv *inventory, apply bool) *run {
	r := &run{
		Stack: s, inventory: inv, ctx: ctx, apply: apply,
		done: map[string]map[string]string{}, claimed: map[string]holder{}, results: map[string]string{},
	}
	region := s.Client.Region
	r.scope = &scope{
		Template: cmp.Or(s.Template, &Template{}), given: s.Parameters, resource: r.reference, decided: map[string]string{},
		pseudo: map[string]string{
			"AWS::AccountId": inv.account, "AWS::Partition": inv.partition, "AWS::Region": region, "AWS::StackName": s.Name,
			"AWS::URLSuffix": "amazonaws.com",
			"AWS::StackId":   fmt.Sprintf("arn:%s:cloudformation:%s:%s:stack/%s/%s", inv.partition, region, inv.account, s.Name, hash(region, inv.account, s.Name)),
		},
	}
	return r
}

// deployer returns the function that deploys a type of resource and returns its attributes.
func (r *run) deployer(resourceType string) func(id string, p *properties) (map[string]string, error) {
	return map[string]func(string, *properties) (map[string]string, error){
		"AWS::KMS::Key": r.key, "AWS::KMS::ReplicaKey": r.replica, "AWS::KMS::Alias": r.alias,
		"AWS::IAM::Role": r.role, "AWS::IAM::Policy": r.policy, "AWS::IAM::RolePolicy": r.rolePolicy, "AWS::IAM::ManagedPolicy": r.managedPolicy,
	}[resourceType]
}

func (r *run) walk() error {
	t := r.scope.Template
	if err := r.checkParameters(); err != nil {
		return exit.Usage(err)
	}
	var wanted, unsupported []string
	for _, id := range sortedKeys(t.resources) {
		active, err := r.scope.condition(t.attribute(id, "Condition"))
		switch resourceType := t.attribute(id, "Type"); {
		case err != nil:
			return fmt.Errorf("%s: %w", id, err)
		case !active || resourceType == "AWS::CDK::Metadata": // which only reports to AWS
		case r.deployer(resourceType) == nil:
			unsupported = append(unsupported, id+" ("+resourceType+")")
			r.notes = append(r.notes, "skip    "+id+" ("+resourceType+")")
		case r.noIAM != nil && strings.HasPrefix(resourceType, "AWS::IAM::"):
			return fmt.Errorf("%s: %w", id, r.noIAM)
		default:
			wanted = append(wanted, id)
		}
	}
	if len(unsupported) > 0 && !r.SkipUnsupported {
		return exit.Usage(fmt.Errorf("these resources cannot be deployed: %s; --skip-unsupported leaves them out", strings.Join(unsupported, ", ")))
	}
	for _, id := range wanted {
		if _, err := r.reference(id); err != nil {
			return err
		}
	}
	for _, name := range sortedKeys(t.outputs) {
		if err := r.output(name); errors.Is(err, errSkipped) {
			r.notes = append(r.notes, "skip    the output "+name)
		} else if err != nil {
			return fmt.Errorf("output %s: %w", name, err)
		}
	}
	return r.removeRest()
}

func (r *run) checkParameters() error {
	for _, name := range sortedKeys(r.Parameters) {
		if r.scope.parameters[name] == nil {
			return fmt.Errorf("the template has no parameter %s", name)
		}
		if _, err := r.scope.parameter(name); err != nil {
			return err
		}
	}
	for _, v := range r.scope.parameters {
		p, _ := v.(object)
		r.hidden = r.hidden || strings.EqualFold(fmt.Sprint(p["NoEcho"]), "true")
	}
	return r.scope.checkRules()
}

func (r *run) output(name string) error {
	o, _ := r.scope.outputs[name].(object)
	condition, _ := o["Condition"].(string)
	if active, err := r.scope.condition(condition); err != nil || !active {
		return err
	}
	v, err := r.scope.eval(o["Value"])
	text, ok := v.(string)
	if r.results[name] = text; err != nil || !ok {
		delete(r.results, name)
		return cmp.Or(err, errors.New("its Value is no text"))
	}
	return nil
}

var errSkipped = errors.New("which is skipped; pass its name or ARN as a parameter")

// reference deploys a resource, after those that it names, and returns its attributes.
func (r *run) reference(id string) (map[string]string, error) {
	t := r.scope.Template
	attributes, begun := r.done[id]
	active, err := r.scope.condition(t.attribute(id, "Condition"))
	deploy := r.deployer(t.attribute(id, "Type"))
	switch {
	case attributes != nil || err != nil:
		return attributes, err
	case begun:
		return nil, fmt.Errorf("%s depends on itself", id)
	case t.resources[id] == nil || !active:
		return nil, fmt.Errorf("%s is not in the template, or its condition is false", id)
	case deploy == nil:
		return nil, fmt.Errorf("it needs %s, %w", id, errSkipped)
	}
	r.done[id] = nil
	p, err := r.prepare(id)
	if err == nil {
		r.done[id], err = deploy(id, p)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", id, err)
	}
	return r.done[id], nil
}

// prepare deploys what a resource depends on, and works out its properties.
func (r *run) prepare(id string) (*properties, error) {
	t := r.scope.Template
	resource, _ := t.resources[id].(object)
	for _, name := range sortedKeys(resource) {
		known := []string{"Type", "Properties", "Condition", "DependsOn", "DeletionPolicy", "UpdateReplacePolicy", "Metadata"}
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown or unsupported attribute %s", name) // a misspelt DeletionPolicy would cost the key
		}
		if strings.HasSuffix(name, "Policy") && !slices.Contains([]string{"Delete", "Retain", "RetainExceptOnCreate"}, t.attribute(id, name)) {
			return nil, fmt.Errorf("%s is not one of Delete, Retain, RetainExceptOnCreate", name)
		}
	}
	if resource["Condition"] != nil && t.attribute(id, "Condition") == "" {
		return nil, errors.New("its Condition is not the name of one")
	}
	first, ok := texts(resource["DependsOn"])
	if !ok {
		first = strings.Fields(t.attribute(id, "DependsOn"))
	}
	for _, other := range first {
		// What is skipped or switched off is not waited for.
		active, _ := r.scope.condition(t.attribute(other, "Condition"))
		if t.resources[other] != nil && (!active || r.deployer(t.attribute(other, "Type")) == nil) {
			continue
		}
		if _, err := r.reference(other); err != nil {
			return nil, err
		}
	}
	v, err := r.scope.eval(resource["Properties"])
	o, ok := v.(object)
	if err == nil && v != nil && !ok {
		err = errors.New("its Properties are no mapping")
	}
	return &properties{left: o}, err
}

// newMark returns the mark of something that a resource has, and the mark that it has now, if any.
func (r *run) newMark(id string, k kind, digest string, names ...string) (m mark, old *mark, err error) {
	m = mark{key: r.markKey(k, names...), kind: k, deletion: "Delete", digest: digest, id: id}
	if strings.HasPrefix(r.scope.attribute(id, "DeletionPolicy"), "Retain") {
		m.deletion = "Retain"
	}
	if _, twice := r.claimed[m.key]; twice {
		return m, nil, fmt.Errorf("the template has %s twice", strings.Join(names, " "))
	}
	for i := range r.marks {
		if r.marks[i].key == m.key {
			old = &r.marks[i]
		}
	}
	return m, old, nil
}

func (r *run) say(verb string, m *mark, format string, args ...any) {
	r.lines = append(r.lines, fmt.Sprintf("%-7s %s: %s", verb, m.id, fmt.Sprintf(format, args...)))
}

func errForeign(what string) error {
	return fmt.Errorf("%s exists already, and is not of this stack; remove it, or choose another name", what)
}

func errFixed(what string, f field) error {
	return fmt.Errorf("%s of %s is %q and cannot change; for a new one, give it another name in the template", f.name, what, f.have)
}

// field is a property as it is and as it should be.
type field struct {
	name, have, want string
	set              func() error // nil if it cannot change
}

// update sets the fields that differ, and then the mark.
func (r *run) update(m, old *mark, what string, fields ...field) error {
	r.claimed[m.key] = m.on
	fields = slices.DeleteFunc(fields, func(f field) bool { return f.have == f.want })
	verb := "change"
	if old.digest == m.digest {
		verb = "drift"
	}
	for _, f := range fields {
		if f.set == nil {
			return errFixed(what, f)
		}
	}
	for _, f := range fields {
		if r.say(verb, m, "%s of %s", f.name, what); !r.hidden {
			r.lines = append(r.lines, "          is   "+f.have, "          gets "+f.want)
		}
		if err := f.set(); err != nil {
			return err
		}
	}
	if old.value() == m.value() && old.on == m.on {
		return nil
	}
	if len(fields) == 0 || old.deletion != m.deletion || old.window != m.window {
		r.say("change", m, "the stack's tag for %s (DeletionPolicy %s)", what, m.deletion)
	}
	return r.tag(m.on, m.tag())
}

// removeRest removes what has a mark and is not in the template, dependent things first.
func (r *run) removeRest() error {
	for _, k := range []kind{kindAlias, kindInline, kindAttachment, kindKey, kindPolicy, kindRole} {
		for _, m := range r.marks {
			if m.kind != k || r.claimed[m.key] == m.on {
				continue
			}
			var err error
			switch {
			case k == kindKey:
				err = r.removeKey(m)
			case k == kindAlias:
				err = r.removeAlias(&m)
			case r.retained(&m):
				r.say("retain", &m, "%s on %s leaves the stack", strings.ToLower(string(k)), m.on.id)
				err = r.untag(m.on, m.key)
			default:
				err = r.removeIAM(&m)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", m.id, err)
			}
		}
	}
	return nil
}

// retained reports whether something stays when it leaves the stack. If its resource is still in the
// template, it was replaced; but a permission that the template has taken away always ends.
func (r *run) retained(m *mark) bool {
	attributes, replaced := r.done[m.id]
	if !replaced {
		return m.deletion == "Retain"
	}
	ofOldRole := r.scope.attribute(m.id, "Type") == "AWS::IAM::Role" && attributes[""] != m.on.id
	return r.scope.attribute(m.id, "UpdateReplacePolicy") == "Retain" && (m.kind != kindInline && m.kind != kindAttachment || ofOldRole)
}

func callJSON(ctx context.Context, c *awsclient.Client, service, target string, in, out any) error {
	answer, err := c.JSON(ctx, service, target, []byte(toJSON(in)))
	if err != nil {
		return fmt.Errorf("%s: %w", target[strings.IndexByte(target, '.')+1:], err)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(answer, out)
}

func (s *Stack) kms(ctx context.Context, operation string, in, out any) error {
	return callJSON(ctx, s.Client, "kms", "TrentService."+operation, in, out)
}

func (r *run) changeKMS(operation string, in object) error {
	if !r.apply {
		return nil
	}
	return r.kms(r.ctx, operation, in, nil)
}

func (r *run) changeIAM(operation string, in url.Values) error {
	if !r.apply {
		return nil
	}
	if err := r.Client.IAM(r.ctx, operation, in, nil); err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}
	return nil
}
