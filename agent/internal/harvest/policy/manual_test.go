package policy

import (
	"encoding/xml"
	"os"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/manualtest"
)

// lockingNote matches the sentence that the template repeats for every key.
var lockingNote = regexp.MustCompile(` The owner [^.]*"Locked keys" lists [a-z_]+(\.[a-z_]+)?\.`)

// The manual's table has the built-in defaults, and the help texts of the administrative template.
func TestManualHasTheKeys(t *testing.T) {
	var template struct {
		Strings []struct {
			ID   string `xml:"id,attr"`
			Text string `xml:",chardata"`
		} `xml:"resources>stringTable>string"`
	}
	text, err := os.ReadFile("../../../../deploy/packages/admx/en-US/idlegrid.adml")
	if err == nil {
		err = xml.Unmarshal(text, &template)
	}
	if err != nil {
		t.Fatal(err)
	}
	help := map[string]string{}
	for _, s := range template.Strings {
		help[s.ID] = lockingNote.ReplaceAllString(s.Text, "")
	}
	rows, defaults := [][]string{{"Key", "Default", "Meaning"}}, Defaults()
	for _, k := range keys() {
		meaning := help[strings.ReplaceAll(k.name, ".", "_")+"_help"]
		if meaning == "" {
			t.Errorf("the template has no help for %s", k.name)
		}
		rows = append(rows, []string{"`" + k.name + "`", "`" + k.show(&defaults) + "`", meaning})
	}
	manualtest.Check(t, "../../../../deploy/docs/policy.md", "keys of a policy", manualtest.Table(rows))
}
