package jobfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// blocksOf returns the contents of the blocks of a file, or the problem.
func blocksOf(t *testing.T, name, text, keys string) ([]string, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	spec, err := Finished(Read(strings.NewReader("name: a\ncommand: cat\nunits: {split: "+name+", "+keys+"}"), "job.yaml", dir))
	if err != nil {
		return nil, err
	}
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, in := range build.Inputs {
		if in.Role == manifest.RolePerUnit {
			data, err := build.ReadBlob(in.Blob)
			if err != nil {
				t.Fatal(err)
			}
			blocks = append(blocks, string(data))
		}
	}
	return blocks, nil
}

func TestSplit(t *testing.T) {
	const bom = "\xef\xbb\xbf"
	for _, c := range []struct{ name, text, keys, want string }{
		{"a.txt", "1\n2\n3", "records: 2", "1\n2\n¦3"},
		{"a.txt", "1\n2\nlong line\n3\n", "block: 4B", "1\n2\n¦long line\n¦3\n"},
		{"a.csv", "id,text\n1,\"a\nb\"\n2,c\n", "records: 1", "id,text\n1,\"a\nb\"\n¦id,text\n2,c\n"},
		{"a.csv", bom + "\"i\nd\";n\r\n\"a\r\n\";1\r\nb;2\r\n", "records: 1, header: 1", bom + "\"i\nd\";n\r\n\"a\r\n\";1\r\n¦" + bom + "\"i\nd\";n\r\nb;2\r\n"},
		{"a.csv", "\"a\rb\",c\n1,2\n3,4", "records: 1", "\"a\rb\",c\n1,2\n¦\"a\rb\",c\n3,4"},
		{"a.csv", "id,n\r1,\"a\r\nb\"\r3,4", "records: 1", "id,n\r1,\"a\r\nb\"\r¦id,n\r3,4"},
		{"a.csv", "id,n\r1,2\r3,4", "records: 1", "id,n\r1,2\r¦id,n\r3,4"},
		{"a.csv", "1,5\" disk\n2, \"a\nb\"\n3,\"c \\\"d\ne\"\n4,\"C:\\\"\n", "records: 1, header: 0", "1,5\" disk\n¦2, \"a\nb\"\n¦3,\"c \\\"d\ne\"\n¦4,\"C:\\\"\n"},
		{"a.csv", "id,n\r1,\"a\nb\"\r3,4", "records: 1", "id,n\r1,\"a\nb\"\r¦id,n\r3,4"},
		{"a.csv", `1,"say \"hi\"` + "\n" + `C:\\"` + "\n2,b", "records: 1, header: 0", `1,"say \"hi\"` + "\n" + `C:\\"` + "\n¦2,b"},
		{"stdin", "id,n\r1,\"a\nb\"\r3,4\n", "records: 1, header: 1", "id,n\r1,\"a\nb\"\r¦id,n\r3,4\n"},
		{"a.log", "1%\r2%\ndone\n", "records: 1", "1%\r2%\n¦done\n"},
		{"a.fq", "@a\nAC\n+\n\"I\n@b\nAC\n+\n\"I\n", "records: 4", "@a\nAC\n+\n\"I\n¦@b\nAC\n+\n\"I\n"},
		{"a.log", "\"open\nb\n", "records: 1", "\"open\n¦b\n"},
		{"a.jsonl", `{"a":["x","y\""]}` + "\n" + `{"a":"b"}`, "records: 1", `{"a":["x","y\""]}` + "\n¦" + `{"a":"b"}`},
	} {
		if got, err := blocksOf(t, c.name, c.text, c.keys); strings.Join(got, "¦") != c.want || err != nil {
			t.Errorf("%q with %s: got %q, %v", c.text, c.keys, got, err)
		}
	}
}

func TestSplitReportsItsHeader(t *testing.T) {
	for _, c := range []struct{ name, text, keys, warning, info string }{
		{name: "export.txt", text: "item\tn\na\t1\n", warning: `starts with "item n"`},
		{name: "export.txt", text: "item\t2024\na\t1\n", warning: "only the first block"},
		{name: "export.txt", text: "item\tn\na\t1\n", keys: "header: 0"},
		{name: "a.csv", text: "Sales by item, in euros\nitem,2024\na,1\n", warning: `a title above the header "item,2024"`},
		{name: "a.csv", text: "Sales,euros\nitem,2024\na,1\n", warning: "a title"},
		{name: "a.csv", text: "item;n\n\"a; b\";1,5\n", info: `line 1 of a.csv, "item;n"`},
		{name: "a.txt", text: "one\ntwo", info: "no line of a.txt"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, c.name), []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		spec, err := Finished(Read(strings.NewReader("name: a\ncommand: cat\nunits: {split: "+c.name+", "+c.keys+"}"), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		matches := func(got []string, want string) bool {
			return (len(got) == 0) == (want == "") && strings.Contains(strings.Join(got, "\n"), want)
		}
		if !matches(spec.Notes, c.warning) || !matches(spec.Info, c.info) {
			t.Errorf("%q: warnings %q, information %q", c.text, spec.Notes, spec.Info)
		}
	}
}

func TestBlockArrivesWhereTheJobReadsIt(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.txt"), []byte("1\n2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	type delivery struct{ stdin, file, warning, info bool }
	for keys, want := range map[string]delivery{
		"command: cat":                                            {stdin: true},
		"command: cat\nstdin: ${block}":                           {stdin: true},
		"command: tool ${block.stem}":                             {stdin: true},
		"command: [sh, -c, 'block=x; echo $${block}; cat']":       {stdin: true},
		"command: [sh, -c, 'cat >>$GRID_PARAM_block']":            {stdin: true, warning: true},
		"command: tool ${block}\nstdin: ${block}":                 {stdin: true, file: true},
		"command: cat\nenv: {stdin: '${block}'}\nstdin: ${block}": {stdin: true, file: true},
		"command: cat\ninputs: ['${block}']\nstdin: ${block}":     {stdin: true, file: true},
		"command: cat ${block}":                                   {file: true, info: true},
		"command: tool\nargs: ['--in=${block}']":                  {file: true, info: true},
		"command: tool ${block}\nstdin: a.txt":                    {file: true},
		"command: awk -v label=${block} 1":                        {file: true, warning: true},
		"command: cat\nenv: {LABEL: '${block}'}":                  {file: true, warning: true},
		"command: cat\ninputs: ['${block}']":                      {file: true, warning: true},
		"command: cat\nstdin: a.txt":                              {file: true, warning: true},
	} {
		spec, err := Finished(Read(strings.NewReader("name: a\nunits: {split: a.txt, header: 0}\n"+keys), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		got := delivery{spec.Table.Stdin == "${block}", slices.Equal(spec.Table.Inputs, []string{"${block}"}), len(spec.Notes) > 0, len(spec.Info) > 0}
		if got != want {
			t.Errorf("%q: got %+v, want %+v; warnings: %q", keys, got, want, spec.Notes)
		}
	}
}

func TestDefaultBlocksLeaveRoomForLongerOutput(t *testing.T) {
	blocks, err := blocksOf(t, "a.txt", strings.Repeat(strings.Repeat("a", 1023)+"\n", 5<<10), "")
	if err != nil || len(blocks) != 2 || len(blocks[0]) != 4<<20 {
		t.Errorf("got %d blocks, %v", len(blocks), err)
	}
}

func TestSplitRefusals(t *testing.T) {
	for _, c := range []struct{ text, keys, want string }{
		{"1,2\n3,4\n", "records: 1", "may be a header or data"},
		{"name,city\nAda,London\n", "records: 1", "may be a header or data"},
		{"north,NA\nsouth,4\n", "records: 1", "may be a header or data"},
		{"Sales\nregion,2024\n", "records: 1", "may be a header or data"},
		{"a,b\n1,\"open\n2,x\n", "records: 1", "starts in line 2"},
		{"a,b\n1,x\n2,\"say \"hi\" twice\"\n", "records: 1", "starts in line 3"},
		{"a,b\n", "header: 1", "has no records"},
		{"\xff\xfea\x00\n\x00", "header: 0", "UTF-16"},
		{"\x1f\x8b\x08", "header: 0", "not a text file"},
		{"a\n", "block: 1MiB, records: 1", "cannot be used together"},
		{"a\n", "block: 100GiB", "expected a size"},
	} {
		if _, err := blocksOf(t, "a.csv", c.text, c.keys); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with %s: got %v", c.text, c.keys, err)
		}
	}
}
