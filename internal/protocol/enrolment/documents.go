package enrolment

import (
	"encoding/json"
	"strings"
)

// members is an object in a policy.
type members = map[string]any

func allow(actions string, resources ...string) members {
	return members{"Effect": "Allow", "Action": strings.Fields(actions), "Resource": resources}
}

func document(statements ...members) string {
	return encode(members{"Version": "2012-10-17", "Statement": statements})
}

func encode(v any) string {
	text, _ := json.Marshal(v) // only what JSON can hold
	return string(text)
}

// parse returns a stored policy and its statements. It was checked when it was put.
func parse(text string) (doc members, statements []members) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if d.Decode(&doc) != nil {
		return members{}, nil
	}
	for _, s := range listOf(doc["Statement"]) {
		if s, ok := s.(members); ok {
			statements = append(statements, s)
		}
	}
	return doc, statements
}

// listOf reads a value of a policy, in which a single item need not be in a list.
func listOf(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

// texts is listOf for strings.
func texts(v any) (all []string) {
	if list, ok := v.([]string); ok {
		return list
	}
	for _, item := range listOf(v) {
		if text, ok := item.(string); ok {
			all = append(all, text)
		}
	}
	return all
}

// principals returns the accounts, users and roles that an Allow names.
func principals(s members) []string {
	principal, _ := s["Principal"].(members)
	if s["Effect"] != "Allow" {
		return nil
	}
	return texts(principal["AWS"])
}
