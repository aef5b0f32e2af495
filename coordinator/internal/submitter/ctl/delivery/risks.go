package delivery

import (
	"errors"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs/notice"
)

// explainRisks adds the repairs and the override to the error of a delivery that is withheld. incomplete is the error of showUnits.
func (d *delivery) explainRisks(err, incomplete error) error {
	withheld, isRisk := errors.AsType[*risk.Error](err)
	if !isRisk {
		return err
	}
	for i := range withheld.Risks {
		withheld.Risks[i].Hint = d.Adviser.WithFileName(withheld.Risks[i].Hint)
	}
	accepting, further := d.Options, risk.Accepted{Names: risk.Overrides(withheld.Risks)}
	accepting.AcceptRisks = slices.Concat(accepting.AcceptRisks, further.Names)
	var override string
	switch {
	case d.Claim != nil:
		override = "the results are kept; to use them anyway: " + d.continueCommand() + risk.Accepted{Names: accepting.AcceptRisks}.Arguments()
	case d.job != nil:
		override = "the results are kept; to use them anyway: " + accepting.FetchCommand(d.job)
	default:
		override = "to use such results anyway, repeat the command with" + further.Arguments()
	}
	needsRerun := func(n notice.Notice) bool {
		return !strings.HasPrefix(n.Name, "table:") && !strings.HasPrefix(n.Name, "printed:")
	}
	if !d.Options.Temporary && !d.Options.NoFolder && !d.Options.Replace && slices.ContainsFunc(withheld.Risks, needsRerun) {
		override = "after a repair, run the job again with --replace, because " + d.Dir + " has these results\n" + override
	}
	d.con.ReportError(incomplete) // Its exit code would claim that the existing results were delivered.
	return withheld.WithOverride(override)
}
