package inhibitor

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"idlegrid/agent/internal/harvest/signals/signalstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Requests are cancelled before logind replies, while the reply is on its way, and after it has arrived.
func TestCancelledRequestLeavesNoLock(t *testing.T) {
	address := signalstest.Bus(t)
	logind, err := dbus.Connect(address)
	must(t, err)
	defer logind.Close()
	_, err = logind.RequestName("org.freedesktop.login1", 0)
	must(t, err)
	messages := make(chan *dbus.Message, 10)
	logind.Eavesdrop(messages)
	defer logind.Eavesdrop(nil)

	for delay := range 500 {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			lock, err := Take(ctx, address, Request{What: "sleep"})
			if err == nil {
				err = lock.Close()
			}
			if err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		}()
		call := nextCall(t, messages)
		if delay == 0 {
			cancel()
			<-done
		}
		lock := grant(t, logind, call)
		for start := time.Now(); time.Since(start) < time.Duration(delay)*time.Microsecond; {
			runtime.Gosched() // Sleep is too coarse.
		}
		cancel()
		<-done
		must(t, lock.SetReadDeadline(time.Now().Add(10*time.Second)))
		if _, err := lock.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Fatalf("cancelled %d µs after the reply: the lock is still held: %v", delay, err)
		}
		must(t, lock.Close())
	}
}

func nextCall(t *testing.T, messages <-chan *dbus.Message) *dbus.Message {
	t.Helper()
	for {
		select {
		case m := <-messages:
			if m.Type == dbus.TypeMethodCall {
				return m
			}
		case <-time.After(time.Minute):
			t.Fatal("logind was not called")
		}
	}
}

// grant replies to a call with a lock, and returns logind's end of it.
func grant(t *testing.T, logind *dbus.Conn, call *dbus.Message) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	must(t, err)
	reply := logind.Send(&dbus.Message{
		Type: dbus.TypeMethodReply, Body: []any{dbus.UnixFD(w.Fd())},
		Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldDestination: call.Headers[dbus.FieldSender], dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()),
			dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(dbus.UnixFD(0))),
		},
	}, nil)
	must(t, errors.Join(reply.Err, w.Close()))
	return r
}

// The sockets never reply, so a request that reaches one ends at its deadline.
func TestAddresses(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{dir + "/a b", "@" + dir} {
		listener, err := net.Listen("unix", name)
		must(t, err)
		t.Cleanup(func() { must(t, listener.Close()) })
	}
	for address, connects := range map[string]bool{
		"unix:guid=1,path=" + dir + "/a%20b":              true,
		"unix:path=" + dir + "/none;unix:abstract=" + dir: true,
		"unix:path=" + dir + "/a%2":                       false,
		"unixexec:argv0=a,path=" + dir + "/a%20b":         false,
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		if _, err := Take(ctx, address, Request{}); errors.Is(err, context.DeadlineExceeded) != connects {
			t.Errorf("%s: got %v", address, err)
		}
		cancel()
	}
}
