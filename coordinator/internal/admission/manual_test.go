package admission

import (
	"testing"

	"idlegrid/jobs/manualtest"
)

func TestManualHasTheDefaults(t *testing.T) {
	manualtest.Check(t, "../../../deploy/docs/operate.md", "defaults of coordinator.yaml", "```yaml\n"+configText+"```\n")
}
