package gridtest

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
)

const (
	metricsPort  = 9745
	prometheusIP = "10.0.9.1"
)

// RestartWithMetrics restarts the coordinator with a metrics page on the simulated network.
func (g *Grid) RestartWithMetrics() {
	g.T.Helper()
	g.Coordinator.Stop()
	g.Coordinator.servesMetrics = true
	g.Coordinator.Start()
}

// metricsListener returns nil unless the machine serves metrics.
func (m *Machine) metricsListener() net.Listener {
	if !m.servesMetrics {
		return nil
	}
	listener, err := m.grid.Net.Host(m.IP).Listen(metricsPort)
	m.grid.must(err)
	return listener
}

// Scrape returns the coordinator's idlegrid metrics by name and labels, as in `idlegrid_agents{class="office"}`. It needs
// RestartWithMetrics.
func (g *Grid) Scrape() map[string]float64 {
	g.T.Helper()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return g.Net.Host(prometheusIP).Dial(ctx, address)
		},
	}}
	url := "http://" + net.JoinHostPort(g.Coordinator.IP, strconv.Itoa(metricsPort)) + "/metrics"
	request, err := http.NewRequestWithContext(g.T.Context(), http.MethodGet, url, nil)
	g.must(err)
	response, err := client.Do(request)
	g.must(err)
	page, err := io.ReadAll(response.Body)
	g.must(errors.Join(err, response.Body.Close()))
	if response.StatusCode != http.StatusOK {
		g.T.Fatalf("scrape: %s: %s", response.Status, page)
	}
	samples := map[string]float64{}
	for line := range strings.SplitSeq(string(page), "\n") {
		if strings.HasPrefix(line, "idlegrid_") {
			space := strings.LastIndexByte(line, ' ')
			samples[line[:space]], err = strconv.ParseFloat(line[space+1:], 64)
			g.must(err)
		}
	}
	return samples
}
