package userfolder

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/table"
)

func TestProtectionKeepsOnlyChangedFiles(t *testing.T) {
	c, since := newCollector(t), time.Now().Add(-time.Hour)
	c.options.Replace, c.options.Protection = true, results.Protection{Since: since}
	for _, name := range []string{"old", "edited", "a.db", "a.db-wal", "b.db", "b.db-wal"} {
		if c.write(name, "mine"); name != "edited" && name != "b.db-wal" {
			must(t, os.Chtimes(filepath.Join(c.target, name), time.Time{}, since.Add(-time.Minute)))
		}
	}
	c.write("delivered", "new")
	c.collect(Collected{Files: 4, Withheld: []Withheld{
		{"b.db", `"b.db-wal" has changed here since the job was submitted`, true},
		{"b.db-wal", "its database is not collected", false},
		{"edited", `"edited" has changed here since the job was submitted`, true},
	}}, "a.db=new a.db-wal=new b.db=new b.db-wal=new delivered=new edited=new old=new")
	c.has("a.db=new a.db-wal=new b.db=mine b.db-wal=mine delivered=new edited=mine old=new")
}

func TestExportsRemoveThePartialFilesOfAKilledOne(t *testing.T) {
	c := newCollector(t)
	temp := c.f.ExportTempName()
	if !durable.IsLeftOver(temp) {
		t.Errorf("%s is not recognised as a temporary file", temp)
	}
	c.write(temp, "ne")
	c.write("t.csv"+temp, "unit,")
	c.collect(Collected{Files: 1}, "a=new")
	file, err := table.CreateFrom(c.f, filepath.Join(c.target, "t.csv"))
	must(t, err)
	must(t, file.Close())
	c.has("a=new")
}
