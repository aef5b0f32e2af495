package web

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"html/template"
	"io/fs"
	"sync"
	"time"

	"github.com/acarl005/stripansi"

	"idlegrid/agent/program"
	"idlegrid/jobs"
)

//go:embed templates
var templates embed.FS

// version is of all static files together, so that browsers keep them as long as they are the same.
var version = sync.OnceValue(func() string {
	sum := sha256.New()
	err := fs.WalkDir(static, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := static.ReadFile(path)
		sum.Write(text)
		return err
	})
	if err != nil {
		panic(err) // it is part of the program
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
})

// pages are the templates by name: each is the frame with a main part of its own.
var pages = sync.OnceValue(func() map[string]*template.Template {
	frame := template.Must(template.New("frame.html").Funcs(template.FuncMap{
		"version":  version,
		"when":     func(t time.Time) string { return t.Local().Format("2 Jan 2006 15:04 MST") },
		"stamp":    func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"failure":  failureText,
		"lead":     lead,
		"ago":      func(t, now time.Time) string { return program.For(max(0, now.Sub(t))) },
		"cpu":      cpu,
		"bytes":    program.Bytes,
		"size":     func(n int64) string { return program.Bytes(uint64(n)) },
		"short":    func(id jobs.JobID) string { return id.Short() },
		"count":    counted,
		"number":   number,
		"hours":    hours,
		"brief":    briefHours,
		"share":    share,
		"plain":    stripansi.Strip,
		"day":      func(t time.Time) string { return t.Format("Mon 2 Jan") },
		"number64": func(n int) string { return number(uint64(max(0, n))) },
	}).ParseFS(templates, "templates/frame.html", "templates/shared.html"))
	all := map[string]*template.Template{}
	for _, name := range []string{"overview", "jobs", "job", "units", "unit", "rows", "pool", "machine", "harvest", "login", "message"} {
		all[name] = template.Must(template.Must(frame.Clone()).ParseFS(templates, "templates/"+name+".html"))
	}
	return all
})
