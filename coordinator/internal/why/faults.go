package why

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/wording"
	gridv1 "idlegrid/proto/grid/v1"
)

// DescribeFault describes a fault of a machine in one line. It names the machine, so it is for operators only.
func DescribeFault(m *gridv1.EnrolledMachine, f *gridv1.MachineFault) string {
	text := fmt.Sprintf("%s (%.4x) is faulty: since about %s, at least %s of job %s (%s) failed there and succeeded elsewhere",
		cmp.Or(m.GetEntry().GetDetails().GetHost(), "a machine without a host name"), m.GetId(), wording.Minute(time.Unix(f.GetSince(), 0)),
		program.Count(f.GetFailures(), "unit"), program.ShortJob(hex.EncodeToString(f.GetJob())), f.GetJobName())
	if f.GetExample() == "" {
		return text
	}
	return fmt.Sprintf("%s, for example with %q", text, f.GetExample())
}
