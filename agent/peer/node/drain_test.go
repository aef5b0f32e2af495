package node

import "testing"

func TestDrainReasonsArePrivateByDefault(t *testing.T) {
	inPool(t, func(p *pool) {
		n, stop := p.serve(1, p.folder())
		defer stop()
		expect := func(local, public string) {
			t.Helper()
			if n.Draining() != local || n.PublicDraining() != public {
				t.Errorf("got %q here and %q for others, want %q and %q", n.Draining(), n.PublicDraining(), local, public)
			}
		}
		expect("", "")
		n.Drain("new", "on a train")
		expect("on a train", privateDrainText)
		n.DrainPublicly("leave", "leaving")
		expect("leaving; on a train", privateDrainText)
		n.Drain("new", "")
		expect("leaving", "leaving")
	})
}
