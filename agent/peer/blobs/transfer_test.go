package blobs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// lateConn is a connection, and its only stream, on which one step succeeds just after its timeout.
type lateConn struct {
	grpc.ClientConnInterface
	grpc.ClientStream
	lateStep string
}

func (c lateConn) step(name string) error {
	if name == c.lateStep {
		time.Sleep(maxStall + time.Second)
	}
	return nil
}

func (c lateConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return c, c.step("open")
}

func (c lateConn) Invoke(context.Context, string, any, any, ...grpc.CallOption) error { return nil }

func (lateConn) Header() (metadata.MD, error) { return metadata.MD{}, nil }

func (c lateConn) SendMsg(any) error { return c.step("send") }
func (c lateConn) CloseSend() error  { return c.step("close") }
func (c lateConn) RecvMsg(any) error { return c.step("receive") }

// With the race detector, this also checks that the caller reads nothing that the late step writes.
func TestStepEndsAfterItsTimeout(t *testing.T) {
	for _, step := range []string{"open", "send", "close", "receive"} {
		t.Run(step, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := lateConn{lateStep: step}
				// Each transfer has its own goroutine, so that this one's timer does not order it before its late step.
				go func() {
					if reply, err := new(Client).put(t.Context(), Peer{Conn: conn}, header{}, nil); reply != nil || !errors.Is(err, errStalled) {
						t.Errorf("put returned %v and %v, expected a timeout", reply, err)
					}
				}()
				go func() {
					get := &getStream{ctx: t.Context(), conn: conn, attempt: new(attempt)}
					in := &incoming{pace: newPace(t.Context(), nil), next: get.next}
					if n, err := in.Read(make([]byte, 1)); n != 0 || !errors.Is(err, errStalled) {
						t.Errorf("receive returned %d bytes and %v, expected a timeout", n, err)
					}
				}()
				time.Sleep(2 * maxStall)
			})
		})
	}
}
