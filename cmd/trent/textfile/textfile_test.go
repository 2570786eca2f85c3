package textfile

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPlace(t *testing.T) {
	var typed struct{ Users []struct{ Name string } }
	text := []byte("{\n\"Users\": [\n{\"Name\": 5}]}")
	if err := Place(text, json.Unmarshal(text, &typed)); err == nil || err.Error() != "line 3: Users.Name must be a string" {
		t.Error(err)
	}
	for in, want := range map[string]string{
		"{\n  “users”: []}":   "line 2 has the quote “",
		"{\n\"users\": [}\n}": "line 2: invalid character '}'",
		"{":                   "unexpected end",
	} {
		var x any
		err := Place([]byte(in), json.Unmarshal([]byte(in), &x))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", in, err)
		}
	}
}

func TestPlaceNamesNoGoType(t *testing.T) {
	for in, want := range map[string]string{
		"[]":                                    "line 1: the file must be an object",
		"{\n\"Users\": {}}":                     "line 2: Users must be a list",
		"{\n\"Value\": 1}":                      "line 2: Value must be a base64 string",
		"{\"Value\": \"?\"}":                    "a binary value is not valid base64",
		"{\"Users\": [\"User\"],\n\"User\": 1}": `line 2: unknown field "User"`,
		"{\n\"Users\": [\n":                     "line 2: unexpected end of the file; a closing bracket or quote is missing",
		"":                                      "the file is empty",
	} {
		var file struct {
			Users []string
			Value []byte
		}
		d := json.NewDecoder(strings.NewReader(in))
		d.DisallowUnknownFields()
		if err := Place([]byte(in), d.Decode(&file)); err == nil || err.Error() != want {
			t.Errorf("Place(%q) = %v, want %s", in, err, want)
		}
	}
}

func TestDecode(t *testing.T) {
	for name, c := range map[string]struct{ in, want, refused string }{
		"plain":                {in: "a = \"ü\"\r\n", want: "a = \"ü\"\r\n"},
		"byte-order mark":      {in: "\xef\xbb\xbfa", want: "a"},
		"UTF-16 little":        {in: "\xff\xfe{\x00\xfc\x00}\x00", want: "{ü}"},
		"UTF-16 big":           {in: "\xfe\xff\x00{\x00}", want: "{}"},
		"old Mac":              {in: "# a\rb\r", want: "# a\nb\n"},
		"empty":                {in: "", want: ""},
		"only a mark":          {in: "\xff\xfe", want: ""},
		"cut off":              {in: "\xff\xfea", refused: "cut off"},
		"UTF-16 without mark":  {in: "{\x00}\x00", refused: "line 1 has a zero byte"},
		"Windows-1252":         {in: "a\nb \xfc", refused: "line 2 is not UTF-8 (byte 0xfc)"},
		"the replacement rune": {in: "\uFFFD", want: "\uFFFD"},
	} {
		got, err := Decode([]byte(c.in))
		if c.refused != "" {
			if err == nil || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("%s: %v, want %q", name, err, c.refused)
			}
			continue
		}
		if err != nil || string(got) != c.want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
