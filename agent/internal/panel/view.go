package panel

import (
	"bytes"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/owner"
	"idlegrid/agent/program"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

//go:embed style.css refresh.js page.html
var files embed.FS

var page = template.Must(template.New("page.html").Funcs(template.FuncMap{
	"id":    func(b []byte) string { return program.ShortJob(hex.EncodeToString(b)) },
	"who":   func(owner string, key []byte) string { return program.OwnerOr(owner, hex.EncodeToString(key)) },
	"cpu":   func(us uint64) string { return program.For(time.Duration(us) * time.Microsecond) },
	"bytes": program.Bytes,
	"count": program.Count[uint32],
	"done":  func(share float64) int { return int(min(max(share, 0), 1) * 100) },
	"mode":  func(mode string) string { return modeTexts[harvest.Mode(mode)] },
	"cpuMs": func(ms uint64) string { return program.For(time.Duration(ms) * time.Millisecond) },
	"ms":    millis,
	"late":  harvest.LateAfterText,
}).ParseFS(files, "page.html"))

// view is all that the page shows.
type view struct {
	Now      time.Time
	Form     string
	First    bool
	Update   bool
	Problem  string
	Title    string
	Why      string
	Look     *gridv1.LookReply
	Tomorrow time.Time
	Reaction string
	Chart    chart
	Why24    []*gridv1.OwnerDecision // the newest first
	History  *gridv1.HistoryReply
	Missing  string // why there is no history
	Policy   *gridv1.PolicyReply

	Organisation string
	FrozenMemory uint64 // bytes
	Week         []dayHours
	Refused      url.Values // the form of a click that failed
	RecordedFrom int64      // when the decisions and the chart begin, in ms; 0: they cover the whole day
}

// Clock and When say when something was or will be, without and with the year.
func (v *view) Clock(ms int64) string { return harvest.Clock(time.UnixMilli(ms), v.Now) }

func (v *view) When(ms int64) string {
	return time.UnixMilli(ms).In(v.Now.Location()).Format("2 Jan 2006 15:04")
}

// Setting returns a key of the policy, or nil.
func (v *view) Setting(key string) *gridv1.OwnerSetting {
	setting, _ := lists.Find(v.Policy.GetSettings(), func(s *gridv1.OwnerSetting) bool { return s.GetKey() == key })
	return setting
}

// Since returns the time that has passed.
func (v *view) Since(ms int64) string { return program.For(max(0, v.Now.Sub(time.UnixMilli(ms)))) }

func (p *Panel) show(w http.ResponseWriter, r *http.Request) {
	if !p.in(r) {
		http.Error(w, closed, http.StatusForbidden)
		return
	}
	v := p.view(r)
	var out bytes.Buffer
	if err := page.Execute(&out, v); err != nil {
		p.o.Log.Error("cannot render the owner's page", "err", err)
		http.Error(w, "internal error while rendering the page; `gridagent status` shows the same information", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(out.Bytes()) // a browser that has gone wants nothing
}

func (p *Panel) view(r *http.Request) *view {
	now := p.now()
	look := p.o.Owner.Look(r.Context())
	v := &view{
		Now: now, Form: p.form, First: p.first(), Update: r.URL.Query().Get("update") != "no", Look: look,
		Title: program.Capitalize(look.GetState()), Why: harvest.WithoutState(look.GetWhy()),
		Tomorrow: owner.Tomorrow(now), Reaction: reaction(look), Policy: p.o.Owner.Policy(), Organisation: p.o.Organisation(),
		FrozenMemory: p.o.Owner.FrozenMemory(),
	}
	if failed := p.failed.Load(); failed != nil && r.URL.Query().Has("failed") && p.failed.CompareAndSwap(failed, nil) {
		v.Problem, v.Refused = failed.message, failed.form
	}
	if valid := p.o.Owner.ValidPolicy(); valid != nil {
		v.Week = week(valid.Hours, v.Refused)
	}
	samples, cores := p.o.Owner.Samples()
	v.Chart = chartOf(samples, cores, now)
	v.Why24 = slices.Clone(p.o.Owner.Why().GetDecisions())
	if len(v.Why24) > 0 && v.Why24[0].GetFromMs() > now.Add(-day).UnixMilli() {
		v.RecordedFrom = v.Why24[0].GetFromMs()
	}
	slices.Reverse(v.Why24)
	var err error
	if v.History, err = p.o.Owner.History(jobsShown, 0); err != nil {
		p.o.Log.Warn("cannot show the history", "err", err)
		v.History, v.Missing = &gridv1.HistoryReply{}, err.Error()
	}
	return v
}

// modeTexts say what work does by a decision.
var modeTexts = map[harvest.Mode]string{harvest.Run: "work may run", harvest.Freeze: "work is frozen", harvest.GiveBack: "work is released to other PCs"}

// millis writes a time whose number and unit stay on one line.
func millis(us uint64) string { return strings.ReplaceAll(program.Millis(float64(us)/1000), " ", " ") }

// reaction says in words how fast work stops.
func reaction(look *gridv1.LookReply) string {
	sum := look.GetSum()
	if sum.GetCount() == 0 {
		return "You have not interrupted any work yet, so there is nothing to measure."
	}
	interrupted := "You have interrupted work " + program.Count(sum.GetCount(), "time")
	usual, longest := millis(sum.GetP50Us()), millis(sum.GetMaxUs())
	if usual == longest {
		return fmt.Sprintf("%s. It stopped within %s of your input.", interrupted, longest)
	}
	return fmt.Sprintf("%s. It typically stopped within %s of your input, and the longest took %s.", interrupted, usual, longest)
}

// chart is the last day's processor time as bars, for an SVG of chartWidth × chartHeight.
type chart struct {
	Bars    []bar
	Summary string // the same in words
}

const (
	chartWidth  = 720
	chartHeight = 120
	day         = 24 * time.Hour
)

// bar is one sample: ours at the bottom, theirs above, idle above that up to the top.
type bar struct{ X, Width, Ours, Theirs, OursY, TheirsY string }

func chartOf(samples []harvest.Sample, cores int, now time.Time) chart {
	c := chart{Summary: "Nothing was measured yet: the first ten minutes are not over, or this PC has no owner."}
	px := func(f float64) string { return fmt.Sprintf("%.1f", f) }
	ours, theirs, n := 0.0, 0.0, 0.0
	for i, s := range samples {
		x := chartWidth * (1 - now.Sub(s.From).Seconds()/day.Seconds())
		if x < 0 || x > chartWidth || cores < 1 {
			continue
		}
		long := 10 * time.Minute
		if i+1 < len(samples) {
			long = min(long, samples[i+1].From.Sub(s.From))
		}
		own := min(max(s.Ours/float64(cores), 0), 1)
		other := min(max(s.Others/float64(cores), 0), 1-own)
		ours, theirs, n = ours+own, theirs+other, n+1
		c.Bars = append(c.Bars, bar{
			X: px(x), Width: px(chartWidth * long.Seconds() / day.Seconds()), Ours: px(own * chartHeight), Theirs: px(other * chartHeight),
			OursY: px(chartHeight * (1 - own)), TheirsY: px(chartHeight * (1 - own - other)),
		})
	}
	if n > 0 {
		c.Summary = fmt.Sprintf("While the PC was on: %.0f %% the grid's work, %.0f %% you and other programs, %.0f %% idle.",
			100*ours/n, 100*theirs/n, 100*(1-(ours+theirs)/n))
	}
	return c
}
