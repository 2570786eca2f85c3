package stack

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

const preamble = `
Parameters:
  Stage: {Type: String, Default: prod, AllowedValues: [prod, test]}
  Teams: {Type: CommaDelimitedList, Default: "a, b"}
  Days: {Type: Number, Default: 6, MinValue: 7}
  Version: {Type: "AWS::SSM::Parameter::Value<String>", Default: /version}
Mappings: {Windows: {prod: {Days: 30}}}
Conditions:
  Prod: !Equals [!Ref Stage, prod]
  Never: !And [!Condition Prod, !Not [!Condition Prod]]
  Either: !Or [!Condition Never, !Condition Prod]
  Loop: !Not [!Condition Loop]
  OfKey: !Equals [!Ref Key, x]
Resources: {}
Outputs:
  Value: `

func evaluate(text string) (any, error) {
	t, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	s := &scope{Template: t, decided: map[string]string{}, pseudo: map[string]string{"AWS::Region": "eu-west-1"}}
	s.resource = func(id string) (map[string]string, error) {
		if id != "Key" {
			return nil, errors.New("no such resource")
		}
		return map[string]string{"": "id", "Arn": "arn"}, nil
	}
	if err := s.checkRules(); err != nil {
		return nil, err
	}
	return s.eval(t.outputs["Value"])
}

var expressions = map[string]string{
	`[012345678901, 2012-10-17, true, ~]`:                              `["012345678901","2012-10-17","true"]`,
	`!Sub "${AWS::Region}/${Key}/${Key.Arn}/${!aws:userid}"`:           `"eu-west-1/id/arn/${aws:userid}"`,
	`!Sub ["${A}-${Stage}", {A: !GetAtt Key.Arn}]`:                     `"arn-prod"`,
	`{"Fn::GetAtt": [Key, Arn]}`:                                       `"arn"`,
	`!Join ["", [!Select [1, !Ref Teams], !Base64 x]]`:                 `"beA=="`,
	`!Split [":", "a:b"]`:                                              `["a","b"]`,
	`!FindInMap [Windows, !Ref Stage, Days]`:                           `"30"`,
	`{A: !If [Never, !Ref Missing, !Ref "AWS::NoValue"], B: x}`:        `{"B":"x"}`,
	`!If [Either, {Condition: {Bool: {"aws:SecureTransport": 1}}}, 0]`: `{"Condition":{"Bool":{"aws:SecureTransport":"1"}}}`,

	`!If [Loop, a, b]`:           "depends on itself",
	`!If [OfKey, a, b]`:          "which is no parameter",
	`!Ref Days`:                  "MinValue 7",
	`!Ref Version`:               "needs a value",
	`!GetAtt Key.Name`:           "no attribute Name",
	`!Select [2, [a]]`:           "wrong arguments",
	`!ImportValue shared`:        "Fn::ImportValue is not supported",
	`!Sub "${Teams}"`:            "is no text",
	`"{{resolve:ssm:/x}}"`:       "dynamic references",
	`{A: 1, A: 2}`:               "occurs twice",
	`&a [*a]`:                    "too deeply nested",
	"x\nTransform: AWS::Include": "Transform is not supported",

	`!Contains [[a], a]`:                                                             "only stand in Rules",
	asserting + `!Contains [!Ref Teams, b]}]}}`:                                      `"x"`,
	asserting + `!Contains [!Ref Teams, c]}]}}`:                                      `rule R: the parameters do not meet "assertion 1"`,
	asserting + `!EachMemberIn [!Ref Teams, [c, b, a]]}]}}`:                          `"x"`,
	asserting + `!EachMemberIn [!Ref Teams, [a]]}]}}`:                                "do not meet",
	asserting + `!EachMemberEquals [[a, a], a]}]}}`:                                  `"x"`,
	asserting + `!EachMemberEquals [!Ref Teams, a], AssertDescription: one team}]}}`: `"one team"`,
	asserting + `false}], RuleCondition: !Equals [!Ref Stage, test]}}`:               `"x"`,
	asserting + `false}], RuleCondition: !Equals [!Ref Stage, prod]}}`:               "do not meet",
	asserting + `true}], Rulecondition: false}}`:                                     "at most a RuleCondition",
	asserting + `!Equals [!Ref Key, id]}]}}`:                                         "Key is no parameter",
	asserting + `!Contains [!RefAll "AWS::EC2::VPC::Id", a]}]}}`:                     "Fn::RefAll is not supported",
}

const asserting = "x\nRules: {R: {Assertions: [{Assert: "

func TestFunctions(t *testing.T) {
	for expression, want := range expressions {
		v, err := evaluate(preamble + expression)
		if got := toJSON(v); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s = %s, %v; want %s", expression, got, err, want)
		}
	}
}

func TestJSON(t *testing.T) {
	for text, want := range map[string]string{
		"\uFEFF{\n\t\"Resources\": {}, \"Outputs\": {\"Value\": [\"a\\/\\ud83d\\ude00\", 111122223333]}}": "[a/😀 111122223333] <nil>",
		`{"Resources": {}, "Resources": {}}`: "occurs twice",
		`{"Resources": {}} x`:                "text follows",
		"{\n\"Resources\": ":                 "line 2",
	} {
		if got := fmt.Sprintln(evaluate(text)); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", text, got, want)
		}
	}
}

func FuzzTemplate(f *testing.F) {
	for expression := range expressions {
		f.Add(preamble + expression)
	}
	f.Add(`{"Resources": {}, "Outputs": {"Value": {"Fn::Join": ["", ["a", 1]]}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		a, errA := evaluate(text)
		if b, errB := evaluate(text); fmt.Sprint(a, errA) != fmt.Sprint(b, errB) {
			t.Errorf("%q gives %v, %v and then %v, %v", text, a, errA, b, errB)
		}
	})
}
