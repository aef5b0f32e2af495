package offer

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"

	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// DefaultVariable is the environment variable that answers for undecided jobs.
const DefaultVariable = "GRID_SEND_FOLDER"

// ErrUndecided is wrapped in the error for a job that needs a decision. That error reads as a clause after "because".
var ErrUndecided = errors.New("your script may need files that are not sent")

// gap is the part of a folder that the stored answers leave undecided. It is the zero value if there is none.
type gap struct {
	files    []file   // or only folders, whose paths end with a slash
	obstacle error    // is set if there is no offer; see survey.refusal
	approved []string // by an earlier yes
}

func (g gap) exists() bool { return len(g.files) > 0 || g.obstacle != nil }

// decide returns the files for a job that runs the user's code, and has no setting.
func (c *chooser) decide(ctx context.Context) (survey, error) {
	byDefault, err := strconv.ParseBool(c.Default)
	if err != nil && c.Default != "" {
		return survey{}, jobs.Errorf(jobs.Invalid, "%s is %.40q, expected true or false", DefaultVariable, c.Default)
	}
	r := c.load()
	g := c.gapIn(r)
	switch _, isApproved := r.approvalFor(c.scope()); {
	case g.exists() && byDefault:
		return c.chooseAll()
	case c.Default != "" && !byDefault && (g.exists() || !isApproved && !c.yesLasts(r)):
		r.Declined, g = append(r.Declined, c.Script), gap{}
	case g.exists() && c.Terminal != nil && c.Terminal.IsFree():
		if r, err = c.askAndRecord(ctx, r); err != nil {
			return survey{}, err
		}
		g = c.gapIn(r)
	}
	chosen, err := c.follow(ctx, r, g.exists())
	if err == nil && g.exists() {
		err = c.undecided(g)
	}
	return chosen, err
}

// follow returns the files that the answers send.
func (c *chooser) follow(ctx context.Context, r folderRecord, hasGap bool) (survey, error) {
	approved, isApproved := r.approvalFor(c.scope())
	switch isDeclined := slices.Contains(r.Declined, c.Script); {
	case !isDeclined && !hasGap && (isApproved || c.yesLasts(r)):
		c.choice.IsAgreed = true
		if err := c.renewApproval(ctx, approved); err != nil {
			return survey{}, err
		}
		return c.chooseAll()
	case isApproved:
		return c.chooseApproved(c.withUnchangedOutputs(approved.Paths))
	case isDeclined:
		c.choice.IsFinal = true
	case !hasGap: // The folder has nothing else to send.
		return c.send(survey{excluded: c.all.excluded}), nil
	}
	return survey{}, nil
}

func (c *chooser) gapIn(r folderRecord) gap {
	if slices.Contains(r.Declined, c.Script) || c.all.refusal == nil && c.yesLasts(r) {
		return gap{}
	}
	c.excludeByContent(&c.all)
	approved, isApproved := r.approvalFor(c.scope())
	g := gap{files: c.filesOutside(approved.Paths), obstacle: c.all.refusal, approved: approved.Paths}
	if isApproved {
		g.files = c.filesOutside(c.withUnchangedOutputs(approved.Paths))
	} else if !g.exists() {
		g = c.gapWithoutFiles()
	}
	return g
}

// gapWithoutFiles returns the other ways in which a unit may differ from a run in a folder that has no file to offer.
func (c *chooser) gapWithoutFiles() (g gap) {
	for _, dir := range c.all.folders {
		if !c.isTop(path.Dir(dir)) && !c.hasSentFiles(dir) { // Package folders selects the empty ones at the top.
			g.files = append(g.files, file{path: dir + "/"})
		}
	}
	if g.exists() {
		return g
	}
	if i := slices.IndexFunc(c.all.excluded, exclusion.mayBeNeeded); i >= 0 {
		g.obstacle = fmt.Errorf("has %s", c.all.excluded[i])
	} else if cause := c.obstacleToSharing(nil); cause != "" && len(c.UnitFiles) > 1 {
		g.obstacle = fmt.Errorf("has the files of other %ss, which a %[1]s does not get because %s", c.Wording.Unit, cause)
	}
	return g
}

// withUnchangedOutputs adds to some sorted paths the files that gridctl has delivered for this script, grid and group.
func (c *chooser) withUnchangedOutputs(approved []string) []string {
	paths := slices.Clone(approved)
	delivered, scopes := provenance.UserStore().Outputs(c.Dir), []string{c.scope().checksum(), c.outputScope().checksum()}
	for _, f := range c.filesOutside(approved) {
		if d := delivered.Of(f.path); slices.Contains(scopes, d.Scope) {
			if content, err := undo.DigestOf(c.root.Open, f.path); err == nil && content == d.Content { // An unreadable file needs a decision.
				paths = append(paths, f.path)
			}
		}
	}
	slices.Sort(paths)
	return paths
}

// askAndRecord returns the record with the user's answer, or without one if the user has given none.
func (c *chooser) askAndRecord(ctx context.Context, earlier folderRecord) (folderRecord, error) {
	return c.update(ctx, earlier, func(r *folderRecord) (isChanged bool, _ error) {
		g := c.gapIn(*r)
		if !g.exists() || !c.Terminal.IsFree() { // Another command of make -j has asked meanwhile.
			return false, nil
		}
		isYes, err := c.ask(ctx, g)
		if errors.Is(err, keyboard.ErrNoAnswer) || err == nil && g.obstacle != nil && !isYes {
			return false, nil
		} else if err != nil {
			return false, err
		}
		if *r = c.reload(*r); isYes && g.obstacle == nil { // Other commands ignore the lock while this one is stopped.
			r.approve(c.approvalOfAll(*r))
			return true, nil
		}
		r.Declined = append(r.Declined, c.Script)
		c.Notify(notice.Infof("gridctl will not ask again for this script in this folder").WithHint("to be asked again, run gridctl forget-answers"))
		return true, nil
	})
}

// approvalOfAll returns an approval of the whole offer. It keeps the earlier paths that still exist, which this job may name as inputs. It
// also has the files of a submitted job's units, so that running only some of those again needs no decision.
func (c *chooser) approvalOfAll(r folderRecord) approval {
	earlier, _ := r.approvalFor(c.scope())
	paths := slices.Concat(slices.DeleteFunc(earlier.Paths, func(name string) bool { return !c.exists(name) }), pathsOf(c.all.files), c.all.folders)
	if !c.IsLocal && len(c.UnitFiles) <= maxFiles {
		paths = append(paths, c.UnitFiles...)
	}
	return approval{c.scope(), slices.Compact(slices.Sorted(slices.Values(paths))), currentMakeRun()}
}

// update changes the stored record under the login's lock, so that the concurrent commands of make -j ask one after the other and see each
// other's answers. If the record cannot be stored, the change counts only for this job.
func (c *chooser) update(ctx context.Context, r folderRecord, change func(*folderRecord) (isChanged bool, _ error)) (folderRecord, error) {
	unlock, storeErr := c.Answers.lock(ctx)
	if err := context.Cause(ctx); err != nil && storeErr != nil {
		return r, err
	}
	r = c.reload(r)
	isChanged, err := change(&r)
	if storeErr == nil {
		if isChanged {
			storeErr = c.Answers.save(r)
		}
		storeErr = errors.Join(storeErr, unlock())
	}
	if storeErr != nil && isChanged {
		c.Notify(notice.Warningf("your answer cannot be remembered: %v", storeErr))
	}
	return r, err
}

// load returns an empty record if the stored one is damaged.
func (c *chooser) load() folderRecord {
	r, err := c.Answers.load(c.resolved)
	if err != nil {
		c.Notify(notice.Warningf("your earlier answer about this folder's files does not count: %v", err).WithHint("gridctl forget-answers deletes it"))
	}
	return r
}

// reload keeps a record if the stored one is damaged, which load has reported.
func (c *chooser) reload(r folderRecord) folderRecord {
	if latest, err := c.Answers.load(c.resolved); err == nil {
		return latest
	}
	return r
}

// undecided returns the error for a gap.
func (c *chooser) undecided(g gap) error {
	if g.obstacle != nil {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "%w, and the folder cannot go with it: %s %w", ErrUndecided, c.resolved, g.obstacle),
			"name the files that it needs with %s; to run with only the listed files, %s", c.Wording.Inputs, c.Wording.Decline)
	}
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "%w: %s", ErrUndecided, summarize(g.files)),
		"to send them, %s (%s can then read them)\nto run without them, %s", c.Wording.Send, sent.Job{Group: c.Group}.Readers(), c.Wording.Decline)
}
