package rlibrary

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/calls"
)

// summary has the form required|optional|doubt, without empty parts at the end.
func summary(u Uses) string {
	return strings.TrimRight(strings.Join(u.Required, " ")+"|"+strings.Join(u.Optional, " ")+"|"+u.Doubt, "|")
}

func scripts() [][2]string {
	const load = "library(p, character.only = TRUE)"
	return [][2]string{
		{"\uFEFFlibrary(zoo)\r\nrequire(\r\n'MASS')\r\nlibrary(stats); base::library(`aa`)", "aa zoo|MASS"},
		{`suppressMessages(library(quietly = T, package = "aa")); loadNamespace("bb")`, "aa bb"},
		{`aa::f(); "bb":::g; requireNamespace("cc"); library(aa); utils::head(1:n)`, "aa|bb cc"},
		{"# library(aa)\n'\\' library(bb)'; r\"-()\" library(cc))-\"; `dd::x`; '#'; a %#% library(ee)", "ee"},
		{`library(); library(help = aa); x$library(bb); my.library(cc); library("../a"); library(a_b); \::x`, ""},
		{`pacman::p_load(aa, "bb", install = FALSE); v = "cc"; p_load(char = v)`, "aa bb cc pacman"},
		{`foreach(i = 1:3, .packages = c("aa", "bb")) %dopar% i`, "aa bb"},
		{"x <- 'no'\nx <-\n c('aa', # why\n'bb')\nlapply(x, library, character.only = TRUE)\nx <- 'never'", "aa bb"},
		{`v <- "aa"; v <- c(v, "bb"); f(v = "no"); sapply(FUN = "require", v, char = T)`, "|aa bb"},
		{`p <- "aa"; if (x) { p <- "bb" }; ` + load, "aa bb"},
		{"for (p in c('no')) f(p)\nfor (p in c('aa', 'bb'))\n{\n" + load + "\n}", "aa bb"},
		{`v = c("aa", "bb"); for (i in 1:2) require(v[[i]], char = T)`, "|aa bb"},
		{`p <- "no"; v <- "aa"; v <- lapply(v, FUN = function(p) {` + load + `})`, "aa"},
		{`v <- "aa"; v |> purrr::walk(\(p) ` + load + `)`, "aa|purrr"},
		{`use <- function(p, why) ` + load + `; use("aa", "no"); use(why = "no", p = "bb"); lapply("cc", use)`, "aa bb cc"},
		{`use <- function(...) for (p in c(...)) ` + load + `; use("aa", "bb")`, "aa bb"},
		{`do.call(library, list("aa")); library(bb, character.only = FALSE)`, "aa bb"},
		{`p <- commandArgs()[1]; ` + load + `; loadNamespace(q)`, "||library(p) in fit.R"},
		{`requireNamespace(p); require(p, character.only = TRUE)`, "||require(p) in fit.R"},
		{`lapply(c("aa", paste0("no", 1)), require, character.only = TRUE)`, "|aa|require(...) in fit.R"},
		{`f() %>% lapply(library, character.only = TRUE)`, "||library(...) in fit.R"},
		{"library(aa" + calls.Unknown + "); library(bb)", "bb||library(aa...) in fit.R"},
	}
}

func TestScan(t *testing.T) {
	for _, c := range scripts() {
		if got := summary(Scan(Source{"fit.R", c[0]})); got != c[1] {
			t.Errorf("%s\ngot %q, want %q", c[0], got, c[1])
		}
	}
}

func TestScanFollowsVariablesAcrossSources(t *testing.T) {
	got := summary(Scan(Source{"fit.R", "lapply(v, library, character.only = TRUE)"}, Source{"setup.R", "v <- 'aa'"}))
	if got != "aa" {
		t.Errorf("got %q", got)
	}
}

func TestScanReadsOnlyTheCodeOfDocuments(t *testing.T) {
	text := "It's library(no), `r aa::f()` and `{r} bb::f()`.\r\n```{r setup}\r\nlibrary(cc)\r\n```\r\n"
	for _, header := range []string{"r", "{ruby}", "{r, eval = F}", "{r}\n#| eval: false"} {
		text += "```" + header + "\nlibrary(no)\n```\n"
	}
	for _, name := range []string{"a.Rmd", "a.qmd"} {
		if got := summary(Scan(Source{name, text + "> ```{r}\n> library(dd)"})); got != "cc dd|aa bb" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestScanOfRepetitiveCodeIsFast(t *testing.T) {
	const n = 50_000 // Quadratic work would take minutes.
	for _, part := range []string{"library(c(", "x<-", "function(x)", "x<-c(x,'aa');loadNamespace(x);", "p_load(a,", "r'-", "% "} {
		start := time.Now()
		Scan(Source{Text: strings.Repeat(part, n) + strings.Repeat("))", n)})
		if elapsed := time.Since(start); elapsed > 20*time.Second {
			t.Errorf("%q took %v", part, elapsed)
		}
	}
}

func FuzzScan(f *testing.F) {
	for _, c := range scripts() {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		u := Scan(Source{"a.R", text}, Source{"a.Rmd", "```{r}\n" + text})
		for _, name := range slices.Concat(u.Required, u.Optional, MissingIn([]byte("there is no package called "+text))) {
			if !isAddOn(name) || !strings.Contains(text, name) {
				t.Errorf("found %q", name)
			}
		}
	})
}

func TestMissingIn(t *testing.T) {
	var stderr []byte
	for _, name := range []string{"‘zoo’", "'data.table'", "\x91MASS\x92", "‘zoo’", "‘a b’", "'aa\x1b'", "‘cut"} {
		stderr = fmt.Appendf(stderr, "Error: there is no package called %s\n", name)
	}
	if got := MissingIn(stderr); !slices.Equal(got, []string{"MASS", "data.table", "zoo"}) || CondaName(got[0]) != "r-mass" {
		t.Errorf("got %q", got)
	}
	for i := range 100 {
		stderr = fmt.Appendf(stderr, "there is no package called 'p%d'", i)
	}
	if got := MissingIn(stderr); len(got) != maxMissing {
		t.Errorf("got %d packages", len(got))
	}
}
