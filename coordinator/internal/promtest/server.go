// Package promtest runs a real Prometheus for tests, and draws the dashboards from it.
package promtest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

const startTimeout = 2 * time.Minute

var listening = regexp.MustCompile(`msg="Listening on".* address=(\S+)`)

// Require ends the test, as testenv.Missing does, unless Prometheus and these further programs are installed.
func Require(t testing.TB, programs ...string) {
	t.Helper()
	for _, name := range append([]string{"prometheus", "promtool"}, programs...) {
		if _, err := exec.LookPath(name); err != nil {
			testenv.Missing(t, "%v (Debian: apt install prometheus %s)", err, strings.Join(programs, " "))
		}
	}
}

// Server is a Prometheus on loopback that runs until the test ends.
type Server struct {
	t   testing.TB
	url string
}

// Start runs Prometheus with the file prometheus.yml and the folder data in dir, and waits until it is ready.
func Start(t testing.TB, dir string) *Server {
	t.Helper()
	log, err := os.Create(filepath.Join(dir, "prometheus.log"))
	testenv.Check(t, err)
	defer log.Close() // The process has a copy.
	readLog := func() string {
		text, err := os.ReadFile(log.Name())
		if err != nil {
			t.Error(err)
		}
		return string(text)
	}
	cmd := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--storage.tsdb.retention.time=400d",
		"--web.listen-address=127.0.0.1:0")
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	testenv.Check(t, cmd.Start())
	t.Cleanup(func() {
		if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
			t.Errorf("Prometheus: %v\n%s", err, readLog())
		}
	})
	for began := time.Now(); time.Since(began) < startTimeout; time.Sleep(100 * time.Millisecond) {
		text := readLog()
		if address := listening.FindStringSubmatch(text); address != nil && strings.Contains(text, "Server is ready") {
			return &Server{t, "http://" + address[1]}
		}
	}
	t.Fatalf("Prometheus is not ready after %s:\n%s", startTimeout, readLog())
	return nil
}

// StartWithHistory runs a Prometheus that scrapes nothing, and has the samples that write gives in the OpenMetrics format.
func StartWithHistory(t testing.TB, write func(io.Writer)) *Server {
	t.Helper()
	dir := t.TempDir()
	file, err := os.Create(filepath.Join(dir, "history.txt"))
	testenv.Check(t, err)
	text := bufio.NewWriter(file)
	write(text)
	fmt.Fprintln(text, "# EOF")
	testenv.Check(t, errors.Join(text.Flush(), file.Close(), os.WriteFile(filepath.Join(dir, "prometheus.yml"), nil, 0o600)))
	backfill := exec.Command("promtool", "tsdb", "create-blocks-from", "openmetrics", "--max-block-duration=1500h", file.Name(), filepath.Join(dir, "data"))
	if out, err := backfill.CombinedOutput(); err != nil {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
	return Start(t, dir)
}

// Get calls a path below /api/v1/, and decodes the data of the reply.
func (s *Server) Get(path string, parameters url.Values, data any) {
	s.t.Helper()
	resp, err := http.Get(s.url + "/api/v1/" + path + "?" + parameters.Encode())
	testenv.Check(s.t, err)
	defer resp.Body.Close()
	reply := struct {
		Status, Error string
		Data          any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&reply); err != nil {
		s.t.Fatalf("%s: %s, %v", path, resp.Status, err)
	}
	if reply.Status != "success" {
		s.t.Fatalf("%s %s: %s", path, parameters.Get("query"), reply.Error)
	}
}
