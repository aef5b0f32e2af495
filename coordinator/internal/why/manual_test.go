package why_test

import (
	"maps"
	"slices"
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
	rows := [][]string{{"Code", "Reason"}}
	for _, r := range why.Reasons(&manifest.Manifest{Memory: 4 << 30, Cores: 2, Platforms: []string{"linux-64"}}, obstacles) {
		rows = append(rows, []string{"`" + r.Code + "`", r.Text})
	}
	manualtest.Check(t, "../../../deploy/docs/operate.md", "reasons of gridctl why", manualtest.Table(rows))
}
