package host

import (
	"runtime"
	"slices"
	"testing"
)

func TestVariableNamesIgnoreCaseOnlyOnWindows(t *testing.T) {
	want := []string{"PATHEXT=x", "PATH=b", "Path=c"}
	if runtime.GOOS == "windows" {
		want = []string{"PATHEXT=x", "Path=c"}
	}
	if got := SetVariable(SetVariable([]string{"PATHEXT=x", "PATH=a"}, "PATH=b"), "Path=c"); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
