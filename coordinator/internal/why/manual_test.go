package why_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/manualtest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestManualHasTheReasons(t *testing.T) {
	obstacles := &gridv1.JobObstacles{}
	for _, number := range slices.Sorted(maps.Keys(gridv1.Obstacle_name)) {
		obstacles.Counts = append(obstacles.Counts, &gridv1.ObstacleCount{Obstacle: gridv1.Obstacle(number), Agents: 1})
	}
	var codes []string
	for _, r := range why.Reasons(&manifest.Manifest{}, obstacles) {
		codes = append(codes, "`"+r.Code+"`")
	}
	manualtest.Check(t, "../../../deploy/docs/operate.md", "reasons of gridctl why", strings.Join(codes, ", ")+"\n")
}
