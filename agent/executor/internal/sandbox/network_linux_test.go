package sandbox_test

import (
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
)

// printAddresses lists the network addresses through netlink, as the C library does for ZeroMQ. It leaves out ::1, which a
// machine without IPv6 lacks.
func printAddresses() error {
	addresses, err := net.InterfaceAddrs()
	for _, a := range addresses {
		if a.String() != "::1/128" {
			fmt.Println(a)
		}
	}
	return err
}

// setLoopbackLink sends a netlink request that changes nothing, but needs the right to configure the loopback interface.
func setLoopbackLink() error {
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	request, err := binary.Append(nil, binary.NativeEndian, struct {
		unix.NlMsghdr
		unix.IfInfomsg
	}{
		unix.NlMsghdr{Len: unix.SizeofNlMsghdr + unix.SizeofIfInfomsg, Type: unix.RTM_SETLINK, Flags: unix.NLM_F_REQUEST | unix.NLM_F_ACK},
		unix.IfInfomsg{Index: 1},
	})
	if err != nil {
		return err
	}
	if _, err := unix.Write(socket, request); err != nil {
		return err
	}
	reply := make([]byte, 1024)
	if _, err := unix.Read(socket, reply); err != nil {
		return err
	}
	if code := int32(binary.NativeEndian.Uint32(reply[unix.SizeofNlMsghdr:])); code != 0 {
		return fmt.Errorf("the kernel replied: %w", unix.Errno(-code))
	}
	return nil
}

func TestNetlinkOnlyShowsTheLoopback(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program()
	expect(t, p, prog, helper("addresses"), "127.0.0.1/8\n")
	if r := run(t, p, prog, helper("setlink")); !strings.Contains(string(r.Outcome.Stderr), "replied: operation not permitted") {
		t.Errorf("configuring the interface: exit code %d, stderr %q", r.Outcome.ExitCode, r.Outcome.Stderr)
	}
}
