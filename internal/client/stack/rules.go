package stack

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// checkRules refuses parameters that break one of the template's Rules.
func (s *scope) checkRules() error {
	defer func(resource func(string) (map[string]string, error)) { s.resource, s.inRule = resource, false }(s.resource)
	s.inRule = true
	s.resource = func(id string) (map[string]string, error) { return nil, fmt.Errorf("%s is no parameter", id) }
	for _, name := range sortedKeys(s.rules) {
		// The CDK adds this rule to every template. It is about its bucket and roles in AWS, which no stack needs here.
		if _, given := s.given["BootstrapVersion"]; name == "CheckBootstrapVersion" && !given {
			continue
		}
		rule, _ := s.rules[name].(object)
		if err := s.checkRule(rule); err != nil {
			return fmt.Errorf("rule %s: %w", name, err)
		}
	}
	return nil
}

func (s *scope) checkRule(rule object) error {
	assertions, ok := rule["Assertions"].([]any)
	if !ok || slices.ContainsFunc(sortedKeys(rule), func(k string) bool { return k != "Assertions" && k != "RuleCondition" }) {
		return errors.New("a rule has a list of Assertions, and at most a RuleCondition beside it")
	}
	if when := rule["RuleCondition"]; when != nil {
		if applies, err := s.truth(when); err != nil || !applies {
			return err
		}
	}
	for i, a := range assertions {
		assertion, _ := a.(object)
		holds, err := s.truth(assertion["Assert"])
		if err != nil {
			return err
		}
		if !holds {
			text, _ := assertion["AssertDescription"].(string)
			return fmt.Errorf("the parameters do not meet %q", cmp.Or(text, "assertion "+strconv.Itoa(i+1)))
		}
	}
	return nil
}

// membership applies one of the functions that only rules have.
func (s *scope) membership(function string, arguments []any) (any, error) {
	if !s.inRule {
		return nil, fmt.Errorf("%s can only stand in Rules", function)
	}
	if len(arguments) != 2 {
		return nil, badArguments(function)
	}
	each, among := arguments[0], arguments[1]
	switch function {
	case "Fn::Contains":
		each, among = []any{among}, each
	case "Fn::EachMemberEquals":
		among = []any{among}
	}
	members, isList := texts(each)
	allowed, isSet := texts(among)
	if !isList || !isSet {
		return nil, badArguments(function)
	}
	slices.Sort(allowed)
	return strconv.FormatBool(!slices.ContainsFunc(members, func(m string) bool {
		_, found := slices.BinarySearch(allowed, m)
		return !found
	})), nil
}
