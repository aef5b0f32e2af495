# Prometheus for a grid: what deploy/docs/guide/dashboards.md sets up. Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 1m

rule_files:
  - rules/*.yml

scrape_configs:
  # gridcoordinator run --metrics 127.0.0.1:9745, on the same machine. On another it needs an address that this one
  # reaches, and a firewall that lets nobody else in.
  - job_name: idlegrid-coordinator
    static_configs:
      - targets: ["127.0.0.1:9745"]

  # Agents are optional: their pages tell about people, see deploy/docs/monitor.md. Name those of which you want to know
  # in files under agents/; Prometheus reads them anew when they change.
  - job_name: idlegrid-agents
    file_sd_configs:
      - files: ["agents/*.yml"]
