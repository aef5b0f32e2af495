package userfolder

import (
	"path"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// applyEffects creates the empty folders that the units made, and lists the files that they deleted. It deletes nothing: a
// job may treat its working directory as a scratch copy, and a PC can claim anything.
func (c *collection) applyEffects() error {
	for row := range c.from.Rows().All() {
		if row.Status != ledger.Accepted {
			continue
		}
		tail, err := c.from.StderrTail(row.Unit)
		if err != nil {
			return err
		}
		effects, _ := jobs.CutEffects(tail)
		c.result.Unlisted += max(0, effects.More)
		for _, name := range effects.Deleted {
			if _, err := c.target.root.Lstat(name); err == nil && databaseOf(name) == "" {
				c.result.Undeleted = append(c.result.Undeleted, name)
			}
		}
		for _, name := range effects.EmptyFolders {
			if err := c.makeFolder(name); err != nil {
				return err
			}
		}
	}
	slices.Sort(c.result.Undeleted)
	c.result.Undeleted = slices.Compact(c.result.Undeleted)
	return nil
}

// makeFolder creates a folder where a file in it could be delivered. Other folders are left out, because no data is lost with them.
func (c *collection) makeFolder(name string) error {
	inside := path.Join(name, "file")
	if isValid := record.CheckPath(name) == nil; !isValid || c.target.protection(inside) != "" || c.target.windows && strings.ContainsAny(name, `<>:"|?*`) {
		return nil
	}
	if _, blocked, err := c.target.inspect(inside); blocked != nil || err != nil {
		return err
	}
	c.unflushed = append(c.unflushed, name+"/")
	return c.target.makeFolder(name)
}
