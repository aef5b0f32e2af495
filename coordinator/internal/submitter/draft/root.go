package draft

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs/notice"
)

// loadInRoot loads a job. If it needs files above its folder, the user must agree to the lowest root that has them all.
func (d *Draft) loadInRoot(ctx context.Context, document *jobfile.Document, options jobfile.Options, o *Options) (*jobfile.Loader, error) {
	loader, loadErr := document.Load(options)
	if options.Root != "" || o.SkipUnsent || loadErr == nil && !loader.MentionsParent() {
		return loader, loadErr
	}
	root, err := d.chooseRoot(ctx, document, options, o)
	if root == "" && err == nil {
		return loader, loadErr
	}
	if loadErr == nil {
		loader.Close()
	}
	if options.Root = root; err != nil {
		return nil, err
	}
	return document.Load(options)
}

// chooseRoot returns "" if the job keeps its folder. It finds the job's needs by loading it in the highest possible root.
func (d *Draft) chooseRoot(ctx context.Context, document *jobfile.Document, options jobfile.Options, o *Options) (root string, _ error) {
	var isRepository bool
	options.Root, isRepository = offer.HighestRoot(document.Dir())
	trial, needs := needsAbove(document, options, isRepository)
	if len(needs) == 0 {
		return "", nil
	}
	levels := 0
	for _, m := range needs {
		for strings.HasPrefix(m.Name+"/", strings.Repeat("../", levels+1)) {
			levels++
		}
	}
	root = filepath.Join(trial.StartDir(), strings.Repeat("../", levels))
	if isRepository {
		j := offer.Job{Dir: document.Dir(), Script: ownCodeOf(trial), Group: trial.Job.Group.NameOrEmpty()}
		if d.line == nil { // Another or an edited job.yaml may send any file of the root, so it needs a yes of its own.
			j.Script = document.Digest().String()
		}
		reason := describeMissing("The job reaches outside its folder, for ", needs) + "."
		agrees, err := offer.AgreesToRoot(ctx, j, root, notice.Infof("%s", reason).String(), offer.Options{Answers: o.Folder.Answers, Terminal: o.Folder.Terminal, Notify: o.Notify})
		if agrees || err != nil {
			return root, err
		}
	}
	accepted, risks := risk.Accepted{Names: slices.Concat(d.accepted.Names, trial.AcceptRisks), Option: d.accepted.Option}, []notice.Notice(nil)
	for _, m := range unaccepted(needs, accepted) {
		risks = append(risks, m.Risk().Newf("the units cannot reach %s (%s)", m, m.Reason).WithHint("to make "+root+" the job's folder, pass"+RootArgument(root)))
	}
	if len(risks) == 0 {
		return "", nil
	}
	return "", o.stopOrWarn((&risk.Error{Consequence: consequences[o.Purpose], Risks: risks}).WithOverride("to run the job anyway, " + accepted.Remedy(risks)))
}

// RootArgument returns the flag for an absolute root, after a space.
func RootArgument(root string) string {
	if relative, err := filepath.Rel(provenance.Resolved("."), root); err == nil { // Otherwise it is on another drive.
		root = relative
	}
	return " --root " + wording.QuotePath(root)
}

// needsAbove loads a job in a root, and lists the things that it needs outside its start folder, by their paths from there. A job that
// does not load has none, because its problems are reported for its own folder.
func needsAbove(document *jobfile.Document, options jobfile.Options, isRepository bool) (s *jobfile.Spec, needs []unsent.Missing) {
	if _, start, _ := offer.Root(options.Root, document.Dir()); start == "" { // That includes a root that is not allowed.
		return nil, nil
	}
	loader, err := document.Load(options)
	if err != nil {
		return nil, nil
	}
	defer loader.Close()
	if s, err = loader.Finish(offer.Choice{}); err != nil {
		return nil, nil
	}
	for source := range s.Sources(nil) {
		if name := folders.Relative(s.Job.StartFolder, source.Path); strings.HasPrefix(name, "../") {
			m := unsent.Missing{Kind: unsent.Outside, Name: name, Reason: "an input"}
			if source.Entry == "" {
				m.Reason = source.Reason
			}
			needs = append(needs, m)
		}
	}
	slices.SortFunc(needs, func(a, b unsent.Missing) int { return strings.Compare(a.Name, b.Name) })
	if j, err := unsentJobOf(s); err == nil {
		needs = append(needs, unsent.Above(j, isRepository)...)
	}
	return s, unaccepted(needs, risk.Accepted{})
}

// moveTo makes the paths that describe a line relative to the job's folder, as those of its Spec are.
func (l *Line) moveTo(start string) {
	if l.start = start; start == "" {
		return
	}
	l.Causes, l.Arguments, l.ValueFiles = below(start, l.Causes), below(start, l.Arguments), below(start, l.ValueFiles)
	for i, name := range l.LabelFolders {
		l.LabelFolders[i] = path.Join(start, name)
	}
}

func below[T any](start string, byPath map[string]T) map[string]T {
	moved := make(map[string]T, len(byPath))
	for name, value := range byPath {
		if !filepath.IsAbs(name) { // A file of values may be anywhere.
			name = path.Join(start, name)
		}
		moved[name] = value
	}
	return moved
}
