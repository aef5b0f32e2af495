package policy

import (
	"encoding/xml"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestRegistryValues(t *testing.T) {
	for _, c := range []struct {
		name      string
		value     any
		key, want string
	}{
		{"Idle", "10 min", "idle", "10m (machine, HKLM) "},
		{"keep_awake", uint64(1), "keep_awake", "true (machine, HKLM) "},
		{"native", uint64(0), "native", "false (machine, HKLM) "},
		{"away.cores", uint64(1), "away.cores", "1 (machine, HKLM) "},
		{"refuse.jobs", []string{"*-test ", "a: b", ""}, "refuse.jobs", `["*-test", "a: b"] (machine, HKLM) `},
		{"locked", []string{"away"}, "away.cores", "100% (built in) HKLM"},
		{"native", uint64(2), "", "HKLM: native: is"},
		{"idle", "", "", "HKLM: idle: "},
		{"idel", "5m", "", "did you mean"},
	} {
		var got string
		if l, err := decodeRegistry(registryLine(c.name, c.value), "HKLM"); err != nil {
			got = err.Error()
		} else {
			s, _ := merge([]*layer{l}).Setting(c.key)
			where := strings.TrimSuffix(fmt.Sprintf("%s, %s", s.Layer, Position(s.File, s.Line)), ", ")
			got = s.Value + " (" + where + ") " + s.Lock
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s = %v: got %q, want %q", c.name, c.value, got, c.want)
		}
	}
}

// The ADMX template has one policy for each key, which writes a value that the agent accepts.
func TestAdministrativeTemplate(t *testing.T) {
	type element struct {
		ID    string `xml:"id,attr"`
		Value string `xml:"valueName,attr"`
	}
	var admx struct {
		Policies []struct {
			Key  string  `xml:"key,attr"`
			Flag string  `xml:"valueName,attr"`
			Text element `xml:"elements>text"`
			List element `xml:"elements>multiText"`
		} `xml:"policies>policy"`
	}
	var adml struct {
		Boxes []struct {
			ID      string `xml:"refId,attr"`
			Default string `xml:"defaultValue"`
		} `xml:"resources>presentationTable>presentation>textBox"`
	}
	read := func(name string, into any) string {
		text, err := os.ReadFile("../../../../deploy/packages/admx/" + name)
		if err == nil {
			err = xml.Unmarshal(text, into)
		}
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	definitions, resources := read("idlegrid.admx", &admx), read("en-US/idlegrid.adml", &adml)
	for _, ref := range regexp.MustCompile(`\$\((\w+)\.(\w+)\)`).FindAllStringSubmatch(definitions, -1) {
		if !strings.Contains(resources, "<"+ref[1]+` id="`+ref[2]+`">`) {
			t.Errorf("the ADML file lacks %s", ref[0])
		}
	}
	defaults := map[string]string{}
	for _, box := range adml.Boxes {
		defaults[box.ID] = box.Default
	}
	var names []string
	for _, p := range admx.Policies {
		name, value := p.Text.Value, any(defaults[p.Text.ID])
		if p.Flag != "" {
			name, value = p.Flag, uint64(0)
		} else if p.List.Value != "" {
			name, value = p.List.Value, []string{}
		}
		names = append(names, name)
		l, err := decodeRegistry(registryLine(name, value), p.Key)
		if err != nil || p.Key != registryKey {
			t.Fatalf("%s in %s: %v", name, p.Key, err)
		}
		got, _ := merge([]*layer{l}).Setting(name)
		if want, _ := merge(nil).Setting(name); got.Value != want.Value {
			t.Errorf("%s: the template's default is %s, want %s", name, got.Value, want.Value)
		}
	}
	if want := append(Keys(), lockedKey); !slices.Equal(names, want) {
		t.Errorf("the template has %v, want %v", names, want)
	}
}
