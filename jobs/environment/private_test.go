package environment

import "testing"

func TestPrivateChannels(t *testing.T) {
	for url, want := range map[string]bool{
		"https://conda.anaconda.org/conda-forge/linux-64/a-1-0.conda":  false,
		"https://mirror.example/conda/bioconda/noarch/a-1-0.tar.bz2":   false,
		"https://conda.anaconda.org/finance/linux-64/a-1-0.conda":      true,
		"file:///home/me/conda-forge/own-channel/linux-64/a-1-0.conda": true,
		"": true,
	} {
		if got := (lockedPackage{URL: url}).isPrivate(); got != want {
			t.Errorf("%q is private: %v", url, got)
		}
	}
}
