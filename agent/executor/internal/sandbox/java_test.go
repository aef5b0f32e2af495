package sandbox

import "testing"

func TestJavaOptions(t *testing.T) {
	for memory, heap := range map[uint64]string{64 << 20: "32m", 256 << 20: "128m", 384 << 20: "256m", 1 << 30: "768m", 64 << 30: "49152m"} {
		if got, want := javaOptions(3, memory), "-XX:MaxRAMPercentage=100.0 -XX:ErgoHeapSizeLimit="+heap+" -XX:ActiveProcessorCount=3"; got != want {
			t.Errorf("%d MiB: %q, want %q", memory>>20, got, want)
		}
	}
}

func TestOnlyTheNoticeOfTheDefaultJavaOptionsIsRemoved(t *testing.T) {
	const notice = "Picked up JAVA_TOOL_OPTIONS: -XX:MaxRAMPercentage=100.0 -XX:ErgoHeapSizeLimit=768m -XX:ActiveProcessorCount=1"
	for stderr, want := range map[string]string{
		notice + "\n": "",
		"a\n" + notice + "\r\nb\n" + notice + "\n": "a\nb\n",
		notice + " -Down\n":                        notice + " -Down\n",
	} {
		if got := withoutJavaNotice([]byte(stderr), Variables(1, 1<<30)); string(got) != want {
			t.Errorf("%q became %q, want %q", stderr, got, want)
		}
	}
}
