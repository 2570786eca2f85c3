package config

import (
	"fmt"
	"regexp"
)

// placeName matches the name of a node or a site. It begins with a letter, since HCL would turn
// site = 01 into "1", and has no capitals, so that DC1 and dc1 are never two sites.
var placeName = regexp.MustCompile(`^[a-z][a-z0-9._-]{0,62}$`)

func (f *File) checkPlace() error {
	for _, s := range [][2]string{{"node_name", f.NodeName}, {"site", f.Site}} {
		if s[1] != "" && !placeName.MatchString(s[1]) {
			return fmt.Errorf("%s is %q; it is a lower-case letter and up to 62 more of a-z, 0-9, '.', '_' and '-'", s[0], s[1])
		}
	}
	return nil
}
