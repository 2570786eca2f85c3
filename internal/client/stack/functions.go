package stack

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// scope works out the values of a template.
type scope struct {
	*Template
	given  map[string]string // values of parameters
	pseudo map[string]string
	// resource returns the attributes of a resource, that of Ref under "".
	resource func(id string) (map[string]string, error)

	decided map[string]string // conditions; "" while one is worked out
	spent   int
	inRule  bool
}

// eval returns a value with its functions applied, nil for AWS::NoValue.
func (s *scope) eval(v any) (any, error) {
	if s.spent++; s.spent > maxValues {
		return nil, errTooLarge
	}
	switch v := v.(type) {
	case string:
		if strings.Contains(v, "{{resolve:") {
			return nil, errors.New("dynamic references ({{resolve:…}}) are not supported; use a parameter")
		}
		s.spent += len(v) / 64
	case []any:
		list := []any{}
		for _, item := range v {
			item, err := s.eval(item)
			if err != nil {
				return nil, err
			}
			if item != nil {
				list = append(list, item)
			}
		}
		return list, nil
	case object:
		o := object{}
		for _, name := range sortedKeys(v) {
			if len(v) == 1 && (name == "Ref" || strings.HasPrefix(name, "Fn::")) {
				result, err := s.call(name, v[name])
				if text, ok := result.(string); ok && err == nil {
					return s.eval(text)
				}
				return result, err
			}
			member, err := s.eval(v[name])
			if err != nil {
				return nil, err
			}
			if member != nil {
				o[name] = member
			}
		}
		return o, nil
	}
	return v, nil
}

func badArguments(function string) error { return fmt.Errorf("%s has the wrong arguments", function) }

// texts returns a list that has only strings.
func texts(v any) ([]string, bool) {
	list, ok := v.([]any)
	out := make([]string, len(list))
	for i := 0; i < len(list) && ok; i++ {
		out[i], ok = list[i].(string)
	}
	return out, ok
}

func values(texts []string) []any {
	list := make([]any, len(texts))
	for i, text := range texts {
		list[i] = text
	}
	return list
}

func (s *scope) call(function string, argument any) (any, error) {
	raw, _ := argument.([]any)
	switch function { // these do not work out all their arguments
	case "Fn::If":
		if len(raw) != 3 {
			return nil, badArguments(function)
		}
		holds, err := s.condition(fmt.Sprint(raw[0]))
		if err != nil {
			return nil, err
		}
		return s.eval(map[bool]any{true: raw[1], false: raw[2]}[holds])
	case "Fn::And", "Fn::Or", "Fn::Not":
		return s.logic(function, raw)
	}
	argument, err := s.eval(argument)
	if err != nil {
		return nil, err
	}
	text, isText := argument.(string)
	list, _ := argument.([]any)
	all, _ := texts(argument)
	var first string
	var second any
	if len(list) == 2 {
		first, second = all[0], list[1]
	}
	switch function {
	case "Ref":
		if isText {
			return s.ref(text)
		}
	case "Fn::GetAtt":
		if id, name, ok := strings.Cut(cmp.Or(text, strings.Join(all, ".")), "."); ok && name != "" {
			return s.attributeOf(id, name)
		}
	case "Fn::Sub":
		if variables, ok := second.(object); ok || isText {
			return s.substitute(cmp.Or(text, first), variables)
		}
	case "Fn::Join":
		if parts, ok := texts(second); ok {
			if len(first)*len(parts) > maxTemplate {
				return nil, errTooLarge
			}
			return strings.Join(parts, first), nil
		}
	case "Fn::Split":
		if whole, ok := second.(string); ok && first != "" {
			s.spent += strings.Count(whole, first)
			return values(strings.Split(whole, first)), nil
		}
	case "Fn::Select":
		items, _ := second.([]any)
		if i, err := strconv.Atoi(first); err == nil && i >= 0 && i < len(items) {
			return items[i], nil
		}
	case "Fn::Equals":
		if len(list) == 2 {
			return strconv.FormatBool(toJSON(list[0]) == toJSON(second)), nil
		}
	case "Fn::Contains", "Fn::EachMemberEquals", "Fn::EachMemberIn":
		return s.membership(function, list)
	case "Fn::Base64":
		if isText {
			return base64.StdEncoding.EncodeToString([]byte(text)), nil
		}
	case "Fn::FindInMap":
		if len(list) == 3 {
			return s.findInMap(all)
		}
	default:
		return nil, fmt.Errorf("%s is not supported; pass the value as a parameter", function)
	}
	return nil, badArguments(function)
}

func (s *scope) findInMap(path []string) (any, error) {
	found := any(s.mappings)
	for _, name := range path {
		level, _ := found.(object)
		if found = level[name]; found == nil {
			return nil, fmt.Errorf("the mappings have no %s", strings.Join(path, "/"))
		}
	}
	s.spent += len(toJSON(found)) / 8
	return found, nil
}

func (s *scope) logic(function string, operands []any) (any, error) {
	if len(operands) == 0 || function == "Fn::Not" && len(operands) > 1 {
		return nil, badArguments(function)
	}
	holding := 0
	for _, operand := range operands {
		holds, err := s.truth(operand)
		if err != nil {
			return nil, err
		}
		if holds {
			holding++
		}
	}
	return strconv.FormatBool(map[string]bool{"Fn::And": holding == len(operands), "Fn::Or": holding > 0, "Fn::Not": holding == 0}[function]), nil
}

func (s *scope) truth(v any) (bool, error) {
	if o, _ := v.(object); o["Condition"] != nil {
		return s.condition(fmt.Sprint(o["Condition"]))
	}
	v, err := s.eval(v)
	if text, _ := v.(string); err == nil && text != "true" && text != "false" {
		err = errors.New("a condition is neither true nor false")
	}
	return err == nil && v == "true", err
}

// condition decides a named condition. Without a name it holds.
func (s *scope) condition(name string) (bool, error) {
	known, begun := s.decided[name]
	switch {
	case name == "" || known != "":
		return known != "false", nil
	case begun || s.conditions[name] == nil:
		return false, fmt.Errorf("the condition %s is not defined, or depends on itself", name)
	}
	s.decided[name] = ""
	// What is deployed must not depend on what has been deployed so far.
	defer func(resource func(string) (map[string]string, error)) { s.resource = resource }(s.resource)
	s.resource = func(id string) (map[string]string, error) {
		return nil, fmt.Errorf("the condition %s names %s, which is no parameter", name, id)
	}
	holds, err := s.truth(s.conditions[name])
	s.decided[name] = strconv.FormatBool(holds)
	return holds, err
}

func (s *scope) ref(name string) (any, error) {
	if value, ok := s.pseudo[name]; ok {
		return value, nil
	}
	switch {
	case name == "AWS::NoValue":
		return nil, nil
	case s.parameters[name] != nil:
		return s.parameter(name)
	}
	return s.attributeOf(name, "")
}

func (s *scope) attributeOf(id, name string) (any, error) {
	attributes, err := s.resource(id)
	value, ok := attributes[name]
	if err == nil && !ok {
		err = fmt.Errorf("%s has no attribute %s; it has%s", id, name, strings.Join(sortedKeys(attributes), " "))
	}
	return value, err
}

var variable = regexp.MustCompile(`\$\{[^}]*\}`)

func (s *scope) substitute(text string, variables object) (_ any, err error) {
	text = variable.ReplaceAllStringFunc(text, func(match string) string {
		name := strings.TrimSpace(match[2 : len(match)-1])
		v, given := variables[name]
		switch id, attribute, dotted := strings.Cut(name, "."); {
		case err != nil:
		case strings.HasPrefix(name, "!"):
			return "${" + name[1:] + "}"
		case given:
		case dotted:
			v, err = s.attributeOf(id, attribute)
		default:
			v, err = s.ref(name)
		}
		value, ok := v.(string)
		if s.spent += len(value) / 64; s.spent > maxValues {
			err = cmp.Or(err, errTooLarge)
		} else if !ok {
			err = cmp.Or(err, fmt.Errorf("Fn::Sub: %s is no text", match))
		}
		if err != nil {
			return ""
		}
		return value
	})
	return text, err
}

// parameter returns the value of a parameter, after a check of its constraints. Errors do not show it.
func (s *scope) parameter(name string) (any, error) {
	p, _ := s.parameters[name].(object)
	kind, _ := p["Type"].(string)
	value, ok := s.given[name]
	if !ok && !strings.HasPrefix(kind, "AWS::SSM::") { // whose default is the name of a value, in a store that Trent lacks
		value, ok = p["Default"].(string)
	}
	if !ok {
		return nil, fmt.Errorf("the parameter %s needs a value: --parameter %[1]s=VALUE", name)
	}
	items, isList := []string{value}, strings.Contains(kind, "List")
	if isList {
		items = strings.Split(value, ",")
	}
	for i := range items {
		if isList {
			items[i] = strings.TrimSpace(items[i])
		}
		if rule := brokenRule(p, items[i]); rule != "" {
			return nil, fmt.Errorf("the value of the parameter %s does not meet its %s %v", name, rule, p[rule])
		}
	}
	if s.spent += len(items) + len(value)/64; isList {
		return values(items), nil
	}
	return value, nil
}

// brokenRule returns the first constraint of a parameter that a value does not meet, "" for none.
func brokenRule(p object, value string) string {
	if allowed, ok := texts(p["AllowedValues"]); ok && !slices.Contains(allowed, value) {
		return "AllowedValues"
	}
	if pattern, ok := p["AllowedPattern"].(string); ok {
		// Java has patterns that Go has not. Those are not checked.
		if re, err := regexp.Compile("^(?:" + pattern + ")$"); err == nil && !re.MatchString(value) {
			return "AllowedPattern"
		}
	}
	number, err := strconv.ParseFloat(value, 64)
	if err != nil && strings.Contains(fmt.Sprint(p["Type"]), "Number") {
		return "Type"
	}
	length := float64(len([]rune(value)))
	measures := map[string]float64{"MinLength": length, "MaxLength": length, "MinValue": number, "MaxValue": number}
	for _, rule := range sortedKeys(measures) {
		bound, err := strconv.ParseFloat(fmt.Sprint(p[rule]), 64)
		if n := measures[rule]; err == nil && n != bound && (n < bound) == strings.HasPrefix(rule, "Min") {
			return rule
		}
	}
	return ""
}
