# Ranks airports by their mean delay in minutes.
MEANS := $(patsubst data/%.csv,%.mean,$(wildcard data/*.csv))

ranking.txt: $(MEANS)
	sort -k2,2nr $^ > $@
	@read -r airport delay < $@; \
	echo "The worst is $${airport}: $$delay minutes' delay"

%.mean: data/%.csv
	awk -F, 'NR > 1 { sum += $$2 } END { if (NR < 2) exit 1; printf "%s %.1f\n", "$*", sum / (NR - 1) }' $< > $@

.DELETE_ON_ERROR:
