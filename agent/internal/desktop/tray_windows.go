package desktop

import (
	"context"
	"log/slog"
	"runtime"
	"strings"
	"time"

	"fyne.io/systray"

	"idlegrid/agent/internal/local"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	refreshEvery = 5 * time.Second
	maxSummary   = 110 // A tooltip holds 127 characters.
)

// Tray shows the tray icon of the agent at socket until ctx ends. A process can call it once.
func Tray(ctx context.Context, socket string, log *slog.Logger) {
	conn, err := local.Dial(socket)
	if err != nil {
		log.Warn("cannot show the tray icon", "err", err)
		return
	}
	defer conn.Close()
	ready := make(chan struct{})
	go func() {
		runtime.LockOSThread() // A window's messages go to the thread that created it.
		systray.Run(func() { close(ready) }, nil)
	}()
	select {
	case <-ctx.Done():
	case <-ready:
		defer systray.Quit()
		t := &tray{agent: gridv1.NewOwnerClient(conn), log: log, changed: make(chan struct{}, 1)}
		t.run(ctx)
	}
}

type tray struct {
	agent   gridv1.OwnerClient
	log     *slog.Logger
	changed chan struct{} // an action has run
}

func (t *tray) run(ctx context.Context) {
	heading := systray.AddMenuItem(title, "")
	systray.AddSeparator()
	for _, action := range Actions()[1:] { // The heading replaces "Show status".
		go t.serveClicks(ctx, systray.AddMenuItem(action.Label, ""), action)
	}
	heading.Disable()
	for shown := ""; ctx.Err() == nil; {
		if state, text := t.look(ctx); text != shown {
			shown = text
			systray.SetIcon(icon(state))
			systray.SetTooltip(title + "\n" + text)
			heading.SetTitle(strings.ReplaceAll(text, "&", "&&"))
		}
		select {
		case <-ctx.Done():
		case <-t.changed:
		case <-time.After(refreshEvery):
		}
	}
}

func (t *tray) look(ctx context.Context) (state, text string) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	look, err := t.agent.Look(ctx, &gridv1.LookRequest{Brief: true})
	if text = summary(look); err != nil {
		text = explain(rpc.FromStatus(err))
	}
	return look.GetState(), program.Brief(text, maxSummary)
}

func (t *tray) serveClicks(ctx context.Context, item *systray.MenuItem, action Action) {
	for await.Next(ctx, item.ClickedCh) {
		if message, err := action.Run(ctx, t.agent); err != nil {
			if err := Notify(ctx, message); err != nil {
				t.log.Warn("cannot show a message", "message", message, "err", err)
			}
		}
		await.Wake(t.changed)
	}
}
