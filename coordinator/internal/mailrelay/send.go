package mailrelay

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	gomail "github.com/wneessen/go-mail"

	"idlegrid/jobs"
	"idlegrid/jobs/textfile"
)

const (
	// timeout bounds one mail. It is long, because giving up on a slow relay that then accepts the mail would repeat it.
	timeout      = 5 * time.Minute
	maxFileBytes = 1 << 20
)

// Message is a mail for one recipient.
type Message struct {
	To, Subject, Body string
	// ID, if set, is the first part of the Message-ID, by which mail systems recognise a duplicate. It has only letters and digits.
	ID string
}

// Relay sends mails.
type Relay struct {
	Settings
	// Dir is the folder in which relative paths start.
	Dir string
}

// Send returns nil once the relay has accepted a mail. Its errors have hints. It breaks the connection when ctx ends.
func (r Relay) Send(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	message, err := r.encode(m)
	if err != nil {
		return err
	}
	client, err := r.newClient(ctx)
	if err != nil {
		return err
	}
	if err := client.DialAndSendWithContext(ctx, message); !message.IsDelivered() { // A failure to end the session does not undo the mail.
		return r.explain(ctx, err)
	}
	return nil
}

func (r Relay) encode(m Message) (*gomail.Msg, error) {
	message := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	if err := errors.Join(message.From(r.from.String()), message.To(m.To)); err != nil {
		return nil, err
	}
	message.Subject(m.Subject)
	message.SetBodyString(gomail.TypeTextPlain, m.Body)
	message.SetGenHeader("Auto-Submitted", "auto-generated") // Both prevent out-of-office replies.
	message.SetGenHeader("X-Auto-Response-Suppress", "OOF, AutoReply")
	if m.ID != "" {
		message.SetMessageIDWithValue(m.ID + r.from.Address[strings.LastIndexByte(r.from.Address, '@'):])
	}
	return message, nil
}

// newClient returns a client whose connection is closed when ctx ends.
func (r Relay) newClient(ctx context.Context) (*gomail.Client, error) {
	config, err := r.tlsConfig()
	if err != nil {
		return nil, err
	}
	policy := map[tlsMode]gomail.TLSPolicy{tlsVerify: gomail.TLSMandatory, tlsOptional: gomail.TLSOpportunistic, tlsOff: gomail.NoTLS}[r.tls]
	dial := (&net.Dialer{}).DialContext
	if r.implicitTLS {
		dial, policy = (&tls.Dialer{Config: config}).DialContext, gomail.NoTLS
	}
	options := []gomail.Option{
		gomail.WithPort(r.port), gomail.WithTimeout(timeout), gomail.WithTLSConfig(config), gomail.WithTLSPolicy(policy),
		gomail.WithoutNoop(), gomail.WithoutRset(),
		gomail.WithDialContextFunc(func(dialCtx context.Context, network, _ string) (net.Conn, error) {
			conn, err := dial(dialCtx, network, r.Server()) // The library's own address lacks the brackets of IPv6.
			if err == nil {
				context.AfterFunc(ctx, func() { _ = conn.Close() }) // The client may have closed it already.
			}
			return conn, err
		}),
	}
	if r.user != "" {
		password, err := r.readPassword()
		if err != nil {
			return nil, err
		}
		// The policy above decides on encryption, and is applied before the login.
		options = append(options, gomail.WithUsername(r.user), gomail.WithPassword(password),
			gomail.WithOpportunisticSMTPAuth(gomail.SMTPAuthPlainNoEnc, gomail.SMTPAuthLoginNoEnc))
	}
	return gomail.NewClient(r.host, options...)
}

func (r Relay) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{ServerName: r.host, MinVersion: tls.VersionTLS12, InsecureSkipVerify: r.tls != tlsVerify} //nolint:gosec // See tlsMode.
	if r.caFile == "" {
		return config, nil
	}
	text, err := r.readText("ca_file", r.caFile)
	if err != nil {
		return nil, err
	}
	if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM([]byte(text)) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "mail.ca_file: %s has no certificate in PEM format", r.caFile),
			"export the certificate as PEM, which Windows calls Base-64 encoded X.509")
	}
	return config, nil
}

func (r Relay) readPassword() (string, error) {
	text, err := r.readText("password_file", r.passwordFile)
	if err != nil {
		return "", err
	}
	password := strings.TrimSpace(text) // The echo of cmd.exe adds a space.
	if password == "" || strings.ContainsAny(password, "\r\n\x00") || !utf8.ValidString(password) {
		return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "mail.password_file: %s is not one line of UTF-8 text", r.passwordFile),
			"write only the password into it, and save it as UTF-8")
	}
	return password, nil
}

// readText reads the file that a key names. Windows' tools may have saved it as UTF-16, or with a byte-order mark.
func (r Relay) readText(key, path string) (_ string, err error) {
	defer func() {
		if err != nil {
			err = jobs.WithHint(fmt.Errorf("mail.%s: %w", key, err), "the coordinator's own account must be able to read it; a relative path starts in the state folder")
		}
	}()
	if !filepath.IsAbs(path) {
		path = filepath.Join(r.Dir, path)
	}
	info, err := os.Stat(path) // Opening a named pipe would block.
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return "", fmt.Errorf("%s is not a regular file of at most 1 MiB", path)
	}
	text, err := os.ReadFile(path)
	return string(textfile.Decode(text)), err
}
