package environment

import (
	"strings"
	"testing"

	"idlegrid/jobs"
)

func TestHintsAtTheCondaNamesOfRPackages(t *testing.T) {
	for specs, hint := range map[string]string{
		"r-base doParallel":    "for the R package doParallel, write r-doparallel",
		"doParallel>=1":        "for the R package doParallel, write r-doparallel",
		"python r-base DESeq2": "write bioconductor-deseq2",
		"r-base r-splines":     "r-splines is part of r-base",
		"r-base absent":        "an R package is named r-absent, or bioconductor-absent in the channel bioconda",
		"r-base=9":             "micromamba search",
		"r-base geo=9":         "micromamba search",
		"python doParallel":    "micromamba search",
	} {
		t.Run(specs, func(t *testing.T) { newFixture(t, strings.Fields(specs)...).fails(t, jobs.Invalid, hint) })
	}
}
