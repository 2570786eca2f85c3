package kmip

import (
	"context"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
)

const (
	// maxTemplates is how many templates one request can name.
	maxTemplates = 4
	// maxTemplateSize, in bytes, bounds the memory that a short request can take without reserving it.
	maxTemplateSize = 16 << 10
)

var errLargeTemplate = fail(invalidField, "A template has at most %d bytes.", maxTemplateSize)

// authorizeTemplates finds the templates that a request names, the newest of each name. Their
// attributes will show in the new object, so the caller must be allowed to locate and to get them.
func (c *call) authorizeTemplates(r *pipeline.Request) error {
	var names []string
	for _, tag := range []ttlv.Tag{
		tagTemplateAttribute, tagCommonTemplateAttribute, tagPrivateKeyTemplateAttribute, tagPublicKeyTemplateAttribute,
	} {
		for name := range c.in.Get(tag).All(tagName) {
			if len(names) == maxTemplates || templateName(name) == "" {
				return fail(invalidField, "A request names at most %d templates, each by a Name Value.", maxTemplates)
			}
			names = append(names, templateName(name))
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := c.authorize(r, secrets.ListSecrets, ""); err != nil {
		return err
	}
	c.templates = map[string]*fsm.Secret{}
	for _, name := range names {
		found, err := c.findTemplate(name)
		if err != nil {
			return err
		}
		if err := c.authorize(r, secrets.GetSecretValue, found.ID); err != nil {
			return err
		}
		c.templates[name] = found
	}
	return nil
}

func templateName(name ttlv.Item) string { return name.Get(tagNameValue).Text() }

func (c *call) findTemplate(name string) (*fsm.Secret, error) {
	for s, err := range c.keyring.List(secrets.Query{Name: name}) {
		if err != nil || s.Type == secrets.TypeTemplate {
			return s, err
		}
	}
	return nil, fail(itemNotFound, "The keyring has no template with the name %.512q.", name)
}

// templateOf reads a stored value, which need not have come by Register.
func templateOf(value []byte) (ttlv.Item, error) {
	template := ttlv.Item{Tag: tagTemplate, Type: ttlv.Structure, Value: value}
	if template.Check() != nil || checkTypes(template) != nil {
		return ttlv.Item{}, fail(generalFailure, "The stored template is not a list of attributes in TTLV.")
	}
	return template, nil
}

// take gives a new object the attributes of some Template-Attributes, and of the templates in them.
func (c *call) take(ctx context.Context, o *object, structures ...ttlv.Item) error {
	for _, given := range structures {
		merged, err := c.withTemplates(ctx, given)
		if err != nil {
			return err
		}
		if err := o.take(merged); err != nil {
			return err
		}
	}
	return nil
}

// withTemplates puts the attributes of the templates that a structure names before its own. Of an
// attribute that has one instance the last stays. A Name in a template is the template's own.
func (c *call) withTemplates(ctx context.Context, given ttlv.Item) (ttlv.Item, error) {
	if !given.Get(tagName).Present() {
		return given, nil
	}
	var merged []ttlv.Item
	places := map[string]int{}
	add := func(from ttlv.Item) {
		for it := range from.All(tagAttribute) {
			name := it.Get(tagAttributeName).Text()
			r, _ := ruleOf(name)
			switch at, seen := places[name]; {
			case name == attrName && from.Tag == tagTemplate:
			case seen && !r.many:
				merged[at] = it
			default:
				places[name] = len(merged)
				merged = append(merged, it)
			}
		}
	}
	for name := range given.All(tagName) {
		value, _, err := c.keyring.Value(ctx, c.templates[templateName(name)], 0)
		if err != nil {
			return given, err
		}
		defer value.Wipe() // merged points into it
		if value.Len() > maxTemplateSize {
			return given, errLargeTemplate
		}
		template, err := templateOf(value.Bytes())
		if err != nil {
			return given, err
		}
		add(template)
	}
	add(given)
	return ttlv.Struct(given.Tag, merged...), nil
}

// nameTemplate checks the attributes in a new template, and takes its names from among them:
// that is where versions 1.0 and 1.1 have them.
func (o *object) nameTemplate(value []byte) error {
	if len(value) > maxTemplateSize {
		return errLargeTemplate
	}
	inside := newObject("", templateObject)
	if err := inside.take(ttlv.Item{Type: ttlv.Structure, Value: value}); err != nil {
		return err
	}
	for _, at := range inside.places(attrName) {
		o.own = append(o.own, inside.own[at])
	}
	return nil
}
