package mailtest

import (
	"bytes"
	"fmt"
	"io"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"idlegrid/jobs/testenv"
)

const python = "/usr/bin/python3"

// Server accepts mails only after STARTTLS. It can be used in a synctest bubble, whose clock does not advance during a call to it.
type Server struct {
	Address string

	t                  testing.TB
	cert, key, maildir string
	process            *exec.Cmd // nil while it is stopped
}

// Mail is a mail that the server has accepted.
type Mail struct {
	To            string // of the envelope
	Subject, Body string
}

// Start starts a server, which ends with the test.
func Start(t testing.TB) *Server {
	t.Helper()
	if err := exec.CommandContext(t.Context(), python, "-c", "import aiosmtpd").Run(); err != nil {
		testenv.Missing(t, "needs Debian's python3-aiosmtpd: %v", err)
	}
	s := &Server{t: t, maildir: filepath.Join(t.TempDir(), "mail")}
	s.cert, s.key = Certificate(t)
	// The socket is bound but never listens, so that no other test gets the port while the server is stopped.
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	testenv.Check(s.t, err)
	t.Cleanup(func() { testenv.Check(s.t, syscall.Close(socket)) })
	testenv.Check(s.t, syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	testenv.Check(s.t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(socket)
	testenv.Check(s.t, err)
	s.Address = fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
	t.Cleanup(s.Stop)
	s.Resume()
	return s
}

// Config returns the line of coordinator.yaml with which the coordinator verifies the server's certificate.
func (s *Server) Config() string {
	return fmt.Sprintf("mail: {server: %q, from: grid@example.com, ca_file: %q}\n", s.Address, s.cert)
}

// Resume starts a stopped server, and waits until it listens.
func (s *Server) Resume() {
	s.t.Helper()
	log, err := os.Create(s.maildir + ".log")
	testenv.Check(s.t, err)
	s.process = exec.Command(python, "-m", "aiosmtpd", "--nosetuid", "--listen", s.Address, "--tlscert", s.cert, "--tlskey", s.key, //nolint:noctx // Stop ends it.
		"--class", "aiosmtpd.handlers.Mailbox", s.maildir)
	s.process.Stderr = log
	testenv.Check(s.t, s.process.Start())
	testenv.Check(s.t, log.Close())
	for range 3000 {
		if conn, err := (&net.Dialer{}).DialContext(s.t.Context(), "tcp", s.Address); err == nil {
			testenv.Check(s.t, conn.Close())
			return
		}
		_ = syscall.Nanosleep(&syscall.Timespec{Nsec: 20e6}, nil) // This is real time, and a signal may shorten it.
	}
	text, err := os.ReadFile(log.Name())
	s.t.Fatalf("the SMTP server does not listen: %s (%v)", text, err)
}

// Stop kills the server.
func (s *Server) Stop() {
	if s.process != nil {
		testenv.Check(s.t, s.process.Process.Kill())
		_ = s.process.Wait() // It reports the kill.
		s.process = nil
	}
}

// Take returns the mails that have arrived since the last call, in no particular order.
func (s *Server) Take() (mails []Mail) {
	s.t.Helper()
	files, err := filepath.Glob(filepath.Join(s.maildir, "new", "*"))
	testenv.Check(s.t, err)
	for _, file := range files {
		data, err := os.ReadFile(file)
		testenv.Check(s.t, err)
		message, err := mail.ReadMessage(bytes.NewReader(data))
		testenv.Check(s.t, err)
		body, err := io.ReadAll(quotedprintable.NewReader(message.Body))
		testenv.Check(s.t, err)
		testenv.Check(s.t, os.Remove(file))
		mails = append(mails, Mail{message.Header.Get("X-RcptTo"), message.Header.Get("Subject"), strings.ReplaceAll(string(body), "\r", "")})
	}
	return mails
}
