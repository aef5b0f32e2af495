package software

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

var (
	onAll     = tools.Count{Have: 3}
	onSome    = tools.Count{Have: 1, Lack: 2}
	withOldPC = tools.Count{Lack: 2, Unknown: 1}
)

// row is a job on a grid whose PCs, by default, have no programs.
type row struct {
	command, packages string
	count             tools.Count
	files             map[string]string
	want              string // all messages and the result, with … for any text within a line
}

// check runs each row twice, and the second run must not solve.
func check(t *testing.T, rows []row, decide func(*testing.T, row, Options) string) {
	for _, r := range rows {
		t.Run(r.command, func(t *testing.T) {
			if atDesk(t); strings.Contains(r.command, "py") {
				addVenv(t)
			}
			for name, text := range r.files {
				put(t, name, text)
			}
			for run := range 2 {
				var got string
				result := decide(t, r, Options{Notify: notice.AsText(func(message string) { got += message + "\n" }), Count: func([]string) (map[string]tools.Count, error) {
					return map[string]tools.Count{"ffmpeg": r.count, "gmx": r.count, "Rscript": r.count, "pandoc": r.count, "lame": r.count}, nil
				}})
				got = strings.TrimSpace(strings.Replace(got, "solving packages for linux-64\n", "", 1-run) + result)
				if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(r.want), "…", ".*") + "$").MatchString(got) {
					t.Fatalf("run %d:\n%s\nwant:\n%s", run, got, r.want)
				}
			}
		})
	}
}

func choose(t *testing.T, r row, o Options) string {
	o.IsOneLine = true
	choice, err := Choose(t.Context(), load(t, r.command, r.packages), o)
	if err != nil {
		return err.Error() + "\n" + jobs.HintOf(err)
	}
	return fmt.Sprint(append(choice.Packages, choice.Python.Pins...))
}

func TestChooseTools(t *testing.T) {
	const ofPCs = "risk: the PCs run their own ffmpeg, not …\nhint: add -p ffmpeg=5.1; conda-forge's ffmpeg …\nsoftware: the PCs' own ffmpeg (you have 5.1.6)\n"
	check(t, []row{
		{command: "nice ffmpeg | sort", want: "software: ffmpeg 5.1.2 (you have 5.1.6)\nrisk: conda-forge's ffmpeg …\nhint: … add -p ffmpeg=5.1\n[ffmpeg=5.1]"},
		{command: "gmx", want: "software: gromacs 2026.3\n[gromacs]"},
		{command: "ffmpeg", count: onAll, want: ofPCs + "[]"},
		{command: "lame", count: onSome, want: "hint: lame is missing on 2 of 3 PCs: add -p lame; conda-forge's LAME …\n[]"},
		{command: "gmx", count: withOldPC, want: "risk: … gmx, not …\nhint: add -p gromacs\n[]"},
		{command: "if type lame; then lame; fi", want: "hint: no PC has lame: add -p lame; conda-forge's LAME …\n[]"},
		{command: "/usr/bin/ffmpeg; gromacs; echo gmx", want: "[]"},
		{command: "pandoc", want: "risk: the PCs run their own pandoc, because … cannot provide pandoc for linux-64\nhint: …\n[]"},
		{command: "gmx; ffmpeg", packages: "ffmpeg", want: "software: gromacs 2026.3, ffmpeg 9.0 (you have 5.1.6)\n[gromacs]"},
	}, choose)
}

func TestChooseCondaEnvironment(t *testing.T) {
	const (
		meta  = "../conda/conda-meta/"
		whole = "software from …/conda: runner 1.0, kernel 1.0, numpy 1.0\n[kernel==1.0 runner==1.0 numpy==1.0]"
		alone = ", so only the packages of the job's programs are sent\nsoftware from …: runner 1.0\n[runner==1.0]"
	)
	private := map[string]string{meta + "office-1.0-0.json": `{"channel": "ours", "files": ["bin/office"]}`, "../conda/bin/office": ""}
	check(t, []row{
		{command: "runner", count: onAll, want: whole},
		{command: "./old", want: "cannot choose …\nsoftware from …: python 3.9.1, …\n[kernel==1.0 python==3.9.1 runner==1.0 numpy==1.0]", files: map[string]string{
			"old": "#!/usr/bin/env python", "../conda/bin/python": "#!/bin/sh\nexit 1", meta + "python-3.9.1-0.json": `{"channel": "defaults"}`,
		}},
		{command: "runner; ./plain", want: "risk: … brings a python3 without your packages\nhint: …\nsoftware …\n[…]", files: map[string]string{
			"plain": "#!/usr/bin/env python3", meta + "python-3.9.1-0.json": `{"channel": "defaults"}`,
		}},
		{command: "papermill a.ipynb", packages: "numpy", want: "software …\n[papermill==1.0 ipykernel==1.0]", files: map[string]string{
			"a.ipynb": "", "../conda/bin/papermill": "", meta + "ipykernel-1.0-0.json": "{}",
			meta + "papermill-1.0-0.json": `{"channel": "defaults", "files": ["bin/papermill"]}`,
		}},
		{command: "Rscript -e 'library(yaml)'", want: "software …r-yaml 2.3.7…\n[…r-yaml==2.3.7…]", files: map[string]string{
			"../conda/bin/Rscript": "#!/bin/sh\nexec \"${0%/*}/../../bin/Rscript\"", meta + "r-yaml-2.4-0.json": `{"channel": "defaults"}`,
			meta + "r-base-4.2.2-0.json": `{"channel": "defaults", "files": ["bin/Rscript"]}`,
		}},
		{command: "xz", want: "note: the PCs run their own xz, not …\nhint: …\n[]"},
		{command: "runner", files: map[string]string{meta + "big-1-0.json": `{"size": 1073741825}`}, want: "… more than 1 GiB" + alone},
		{command: "runner", files: map[string]string{meta + "conda-1-0.json": "{}", "../conda/pkgs/a": ""}, want: "… base environment" + alone},
		{command: "runner", files: map[string]string{meta + "rare-1-0.json": `{"channel": "defaults"}`}, want: "risk: … cannot provide rare, …\nhint: … add -p kernel==1.0,runner==1.0,numpy==1.0; …\n" + whole},
		{command: "runner", files: private, want: "risk: … public channel: office\nhint: …\n" + whole},
		{command: "office", files: private, want: "risk: the PCs run their own office, … not from a public channel\nhint: …\n[]"},
		{command: "runner", files: map[string]string{meta + "cut-1-0.json": "{"}, want: "risk: … conda's record of cut: …\nhint: …\n[]"},
	}, choose)
}

func TestChoosePython(t *testing.T) {
	check(t, []row{
		{command: "f2py", want: "software from …/venv: numpy 1.0, python 3.…\n[python=3.… numpy==1.0]"},
		{command: "python fit.py; python3.99 fit.py", want: "software …\n[python=3.… numpy==1.0]"},
		{command: "stray fit.py", want: "risk: the PCs run their own stray, not …\nhint: … ./stray, …\n[]"},
		{command: "python3 -m json", want: "software from …/venv: python 3.…\n[python=3.…]"},
		{command: "python fit.py; gmx", want: "software from …/venv: python 3.…, gromacs 2026.3, numpy 1.0\n[python=3.… gromacs numpy==1.0]"},
		{command: "python fit.py; gmx", count: onSome, want: "risk: … gmx, not …\nhint: add -p python=3.…,gromacs,numpy==1.0\nsoftware …\n[python=3.… numpy==1.0]"},
		{command: "python fit.py; pandoc", want: "risk: the PCs run their own pandoc, …\nhint: …\nsoftware …\n[python=3.… numpy==1.0]"},
	}, choose)
}

func TestChooseR(t *testing.T) {
	staleLock := map[string]string{"renv.lock": `{"R": {"Version": "4.2.2"}, "Packages": {"yaml": {"Version": "2.4", "Repository": "CRAN"},
		"unused": {"Version": "1.0", "Repository": "CRAN"}}}`}
	patchedYAML := map[string]string{"../library/yaml/DESCRIPTION": rDescription("yaml", "2.3.7\nRemoteType: local")}
	check(t, []row{
		{command: "Rscript fit.R", want: "software: r-base 4.2.2, r-mass 7.3_60 (you have 7.3_58), r-yaml 2.3.7\n[r-base==4.2.2 r-yaml==2.3.7 r-mass=7]"},
		{command: "Rscript fit.R", count: onAll, want: "software: …\n[r-base==4.2.2 r-yaml==2.3.7 r-mass=7]"},
		{command: "Rscript -e 1", count: onAll, want: "risk: … Rscript, not …\nhint: add -p r-base==4.2.2\nsoftware: the PCs' own Rscript (you have 4.2.2)\n[]"},
		{command: "Rscript -e 'library(data.table); require(unused)'", want: "software: …\n[r-base==4.2.2 r-data.table r-bit64==1.0]"},
		{command: "Rscript -e 'iconv(name)'", want: "note: conda-forge's R has another iconv, …\nsoftware: …\n[r-base==4.2.2]"},
		{command: "Rscript -e '.libPaths(lib)'", want: "note: … its own R library, …\nsoftware: …\n[r-base==4.2.2]"},
		{command: "Rscript -e 'library(ours)'", want: "risk: … your R package ours (from GitHub), …\nhint: …\nsoftware: r-base 4.2.2\n[r-base==4.2.2]"},
		{command: "Rscript -e 'library(yaml)'", files: staleLock, want: "software: r-base 4.2.2, r-yaml 2.3.7 (renv.lock has 2.4)\n[r-base==4.2.2 r-yaml==2.3.7]"},
		{command: "Rscript --vanilla -e 1", files: map[string]string{".Rprofile": ".libPaths('lib')"}, want: "software: r-base 4.2.2\n[r-base==4.2.2]"},
		{command: "Rscript -e 1", files: map[string]string{".Rprofile": ".libPaths('lib')"}, want: "note: .Rprofile chooses …\nsoftware: …\n[r-base==4.2.2]"},
		{command: "Rscript -e 'library(unused)'", files: staleLock, want: "software: …\n[r-base==4.2.2 r-unused==1.0]"},
		{command: "Rscript -e 'yaml::f()'", files: patchedYAML, want: "risk: … your R package yaml (from a local folder or file), …\nhint: …\nsoftware: …\n[r-base==4.2.2]"},
		{command: "Rscript fit.R", files: patchedYAML, count: onAll, want: "risk: … Rscript, not …\nhint: …\nsoftware: …\nrisk: the PCs load their own …: yaml (from …)\nhint: …\n[]"},
		{command: "Rscript -e 'library(f(), character.only = TRUE)'", want: "note: cannot tell which package …\nsoftware: …\n[r-base==4.2.2]"},
	}, choose)
	check(t, []row{
		{command: "Rscript -e 'library(noSuch)'", want: "conda-forge cannot provide the R package noSuch; nothing was sent\n… add -p r-base==4.2.2; …"},
	}, func(t *testing.T, r row, o Options) string {
		o.WillRun = true
		return choose(t, r, o)
	})
}

func TestReview(t *testing.T) {
	personal := map[string]string{"../bin/mine": ""}
	check(t, []row{
		{command: "python3 fit.py", want: "risk: the PCs run their own python3, not that of …/venv\nhint: add to job.yaml: packages: [python=3.…, numpy==1.0]"},
		{command: "python3 -m json", want: "risk: …\nhint: add to job.yaml: packages: [python=3.…]"},
		{command: "/usr/bin/python3 -c 'import numpy'"},
		{command: "python3 fit.py", packages: "python=3.12, numpy", want: "software: python 3.12…, numpy 2.0 (you have 1.0)"},
		{command: "runner", want: "risk: …\nhint: add to job.yaml: packages: [kernel==1.0, runner==1.0, numpy==1.0]"},
		{command: "lame", want: "hint: no PC has lame: add to job.yaml: packages: [lame]; …"},
		{command: "lame", count: onAll},
		{command: "gmx", count: onAll, want: "risk: … gmx, not …\nhint: add to job.yaml: packages: [gromacs]"},
		{command: "mine", files: personal, want: "risk: the PCs run their own mine, not …/bin/mine\nhint: … ./mine, …"},
		{command: "mine", files: personal, packages: "python=3.12", want: "software: …\nrisk: … mine, not …\nhint: …"},
		{command: "mine", files: personal, packages: "kernel", want: "software: …\nnote: … mine, not …\nhint: unless …"},
		{command: "kernel", files: map[string]string{"../bin/kernel": ""}, packages: "kernel", want: "software: …"},
		{command: "ffmpeg", packages: "ffmpeg", want: "software: ffmpeg 9.0 (you have 5.1.6)"},
		{command: "Rscript fit.R", packages: "r-base, r-mass", want: "software: …\nhint: …: add to packages in job.yaml: r-yaml==2.3.7"},
	}, func(t *testing.T, r row, o Options) string {
		must(t, Review(t.Context(), load(t, r.command, r.packages), o))
		return ""
	})
}

func TestNamesakesAndProjectFiles(t *testing.T) {
	const replaced = "software: …\nrisk: the units get public packages in place of yours, which may be other code: "
	review := func(t *testing.T, r row, o Options) string {
		must(t, Review(t.Context(), load(t, r.command, r.packages), o))
		return ""
	}
	check(t, []row{
		{command: "Rscript fit.R", packages: "r-base, r-yaml, r-mass, r-ours", want: replaced + "r-ours (from GitHub)\nhint: …", files: map[string]string{
			"../library/yaml/DESCRIPTION": rDescription("yaml", "2.3.7\nImports: ours"),
		}},
		{command: "runner; python3 -V", packages: "python=3.12, runner, rates", want: replaced + "rates (from a private channel)\nhint: …", files: map[string]string{
			"../conda/conda-meta/rates-1.0-0.json": `{"channel": "ours"}`, "../venv/lib/python/site-packages/rates-1.0.dist-info/INSTALLER": "conda",
		}},
	}, review)
	for source, want := range map[string]string{"file:///src/numpy": replaced + "numpy (from a folder, …)\nhint: …", "file:///feedstock_root/": "software: …"} {
		const record = "../venv/lib/python/site-packages/numpy-1.0.dist-info/"
		files := map[string]string{record + "INSTALLER": "pip", record + "direct_url.json": `{"url": "` + source + `"}`}
		check(t, []row{{command: "python3 fit.py", packages: "python=3.12, numpy=1.0", files: files, want: want}}, review)
	}
	check(t, []row{
		{command: "python3 -V", packages: "python=3.99", want: "software: python 3.99 (you have 3.…)"},
		{command: "python3 fit.py", packages: "python=3.12, numpy=1.0", want: "software: …"},
		{command: "mine", packages: "kernel", files: map[string]string{"../bin/mine": ""}, want: "software: …\nrisk: … mine, not …\nhint: …"},
		{command: "python3 fit.py", packages: "python=3.12, numpy", want: "note: requirements.txt gives other versions than …/venv has, …numpy 2.0 (you have 1.0)"},
	}, func(t *testing.T, r row, o Options) string {
		o.ProjectFile = "requirements.txt"
		return review(t, r, o)
	})
}

func TestAWheelIsNoNamesake(t *testing.T) {
	s := &survey{own: ownVersions{"my-rates": {version: "1", origin: "a folder"}}}
	for wheel, want := range map[string]string{"My_Rates-1-py3-none-any.whl": "", "rates-1-py3-none-any.whl": "a folder"} {
		if got, err := s.originOf("my-rates", environment.Set{Packages: []environment.Package{{Name: wheel}}}); got != want || err != nil {
			t.Errorf("%s: got %q, %v", wheel, got, err)
		}
	}
}

func TestRemedy(t *testing.T) {
	check(t, []row{
		{command: "Rscript lib.R", count: onAll, want: "add -p r-base==4.2.2,r-unused,r-mass=7 --environment requirements.txt"},
		{command: "/usr/bin/Rscript lib.R", want: "… write Rscript instead, …"},
		{command: "sort; /usr/bin/ffmpeg"},
	}, func(t *testing.T, r row, o Options) string {
		o.IsOneLine, o.ProjectFile = true, "requirements.txt"
		return Remedy(t.Context(), load(t, r.command, ""), []string{"unused"}, o)
	})
}

func TestWithoutGridOrMicromamba(t *testing.T) {
	check(t, []row{{command: "gmx", want: "cannot ask the grid …: offline\nhint: the PCs may lack gmx: add -p gromacs\n[]"}}, func(t *testing.T, r row, o Options) string {
		t.Setenv("PATH", "")
		notify := o.Notify
		o.Count = func([]string) (map[string]tools.Count, error) { return nil, errors.New("offline") }
		o.Notify = func(n notice.Notice) {
			if n.Kind != notice.Progress {
				notify(n)
			}
		}
		return choose(t, r, o)
	})
}

func TestVersionsThatDiffer(t *testing.T) {
	for pair, want := range map[[2]string]bool{{"1.0", "1.0.0"}: false, {"", "1"}: false, {"1.2", "1.20"}: true, {"1.2", "1.2.01"}: true, {"2", "1"}: true} {
		if got := (ownVersion{version: pair[0]}).differs(pair[1]); got != want {
			t.Errorf("%q: %t", pair, got)
		}
	}
}
