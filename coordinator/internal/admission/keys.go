package admission

import (
	"fmt"
	"net/netip"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/mailrelay"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/quantity"
	"idlegrid/jobs/yamlfile"
)

// key is one thing that the limits file can say.
type key struct {
	name string
	read func(*yamlfile.Reader, yamlfile.Field, *Config)
}

// number is a key of a whole number from 1 on.
func number[N int | int64 | uint64](name string, most uint64, at func(*Config) *N) key {
	return key{name, func(r *yamlfile.Reader, f yamlfile.Field, c *Config) { *at(c) = N(r.Number(f, 1, most)) }}
}

// measure is a key whose name states a unit. It also takes an amount with its own unit, such as 8GiB, if that converts exactly.
func measure[N int | int64 | uint64, Q ~int64](name string, parse func(string) (Q, error), unit Q, most uint64, at func(*Config) *N) key {
	return key{name, func(r *yamlfile.Reader, f yamlfile.Field, c *Config) {
		if amount, err := parse(f.Node.GetToken().Value); err == nil && amount > 0 && amount%unit == 0 && uint64(amount/unit) <= most {
			*at(c) = N(amount / unit)
		} else {
			*at(c) = N(r.Number(f, 1, most))
		}
	}}
}

// decimal is a key of a number from 0 on.
func decimal(name string, most float64, at func(*costs.Settings) *float64) key {
	return key{name, func(r *yamlfile.Reader, f yamlfile.Field, c *Config) { *at(&c.Costs) = r.Decimal(f, 0, most) }}
}

// keys are all there are.
func keys() []key {
	const maxLive = 1_000_000 // jobs of a submitter
	return []key{
		number("max_agents", 1000, func(c *Config) *int { return &c.MaxAgents }),
		number("max_jobs_per_submitter", maxLive, func(c *Config) *int { return &c.MaxJobsPerSubmitter }),
		number("max_units", manifest.MaxUnits, func(c *Config) *uint64 { return &c.MaxUnits }),
		measure("max_memory_mib", quantity.ParseSize, 1<<20, manifest.MaxNativeMemory>>20, func(c *Config) *uint64 { return &c.MaxMemoryMiB }),
		measure("max_timeout_minutes", quantity.ParseDuration, time.Minute, uint64(manifest.MaxTimeout/time.Minute), func(c *Config) *int { return &c.MaxTimeoutMinutes }),
		measure("max_keep_days", quantity.ParseDuration, 24*time.Hour, 30, func(c *Config) *int { return &c.MaxKeepDays }),
		measure("max_job_mib", quantity.ParseSize, 1<<20, manifest.MaxBlob>>20, func(c *Config) *int64 { return &c.MaxJobMiB }),
		measure("max_disk_mib", quantity.ParseSize, 1<<20, manifest.MaxBlob>>20, func(c *Config) *int64 { return &c.MaxDiskMiB }),
		measure("max_audit_mib", quantity.ParseSize, 1<<20, manifest.MaxBlob>>20, func(c *Config) *int64 { return &c.MaxAuditMiB }),
		{"metrics_submitters", func(r *yamlfile.Reader, f yamlfile.Field, c *Config) { c.MetricsSubmitters, _ = r.Flag(f) }},
		decimal("watts_per_core", costs.MaxWatts, func(s *costs.Settings) *float64 { return &s.WattsPerCore }),
		decimal("watts_per_awake_pc", costs.MaxWatts, func(s *costs.Settings) *float64 { return &s.WattsPerAwakePC }),
		decimal("price_per_kwh", costs.MaxPrice, func(s *costs.Settings) *float64 { return &s.PricePerKWh }),
		decimal("co2_grams_per_kwh", costs.MaxCO2, func(s *costs.Settings) *float64 { return &s.CO2PerKWh }),
		{"currency", func(r *yamlfile.Reader, f yamlfile.Field, c *Config) {
			c.Costs.Currency = word(r, f, costs.CheckCurrency)
		}},
		{"prices", readPrices},
		{"wake_subnets", readWakeSubnets},
		{"mail", func(r *yamlfile.Reader, f yamlfile.Field, c *Config) { c.Mail = mailrelay.ReadSettings(r, f) }},
		{"renew_within", readRenewWithin},
		{"organisation", func(r *yamlfile.Reader, f yamlfile.Field, c *Config) { c.Organisation = word(r, f, checkOptionalName) }},
	}
}

// read sets what the text names. Its error tells all that is wrong.
func (c *Config) read(text []byte) error {
	r := &yamlfile.Reader{File: ConfigFile}
	body, problem := yamlfile.Parse(text, "a "+ConfigFile)
	if problem != nil {
		r.Add(problem)
	}
	if body != nil {
		c.readKeys(r, yamlfile.Field{Node: body})
	}
	if len(r.Problems) > 0 {
		return r.Problems.Sorted()
	}
	return nil
}

func (c *Config) readKeys(r *yamlfile.Reader, f yamlfile.Field) {
	known := lists.Map(keys(), func(k key) string { return k.name })
	fields, _ := r.Fields(f, known)
	for _, k := range keys() {
		if f, there := fields[k.name]; there {
			k.read(r, f, c)
		}
	}
}

func readRenewWithin(r *yamlfile.Reader, f yamlfile.Field, c *Config) {
	const least, most = identity.CertificateLife, 3650 * day
	within, err := quantity.ParseDuration(f.Node.GetToken().Value)
	if err != nil || within < least || within > most {
		r.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a duration from 14d to 3650d", "write it with its unit, such as 90d")
	}
	c.RenewWithin = within
}

func readWakeSubnets(r *yamlfile.Reader, f yamlfile.Field, c *Config) {
	const most, shortest, longest = 200, 16, 30
	items, _ := r.List(f)
	if len(items) > most {
		r.Wrong(f, fmt.Sprintf("has %d subnets, expected at most %d", len(items), most), "")
		return
	}
	for _, item := range items {
		text, ok := r.Text(item)
		subnet, err := netip.ParsePrefix(text)
		switch {
		case !ok:
		case err != nil || !subnet.Addr().Is4() || subnet.Addr().IsMulticast() || subnet.Bits() < shortest || subnet.Bits() > longest:
			r.Wrong(item, fmt.Sprintf("is %s, expected an IPv4 subnet from /%d to /%d", yamlfile.Describe(item.Node), shortest, longest),
				"list each subnet as its PCs have it, such as 10.1.2.0/24")
		default:
			c.WakeSubnets = append(c.WakeSubnets, subnet.Masked())
		}
	}
}

func checkOptionalName(name string) error {
	if name == "" {
		return nil
	}
	return costs.CheckName(name)
}

// word reads a text that has to pass a check.
func word(r *yamlfile.Reader, f yamlfile.Field, check func(string) error) string {
	s, ok := r.Text(f)
	if err := check(s); ok && err != nil {
		r.Wrong(f, "is "+yamlfile.Describe(f.Node)+", "+err.Error(), "")
	}
	return s
}

func readPrices(r *yamlfile.Reader, f yamlfile.Field, c *Config) {
	items, ok := r.List(f)
	if !ok {
		return
	}
	if len(items) > costs.MaxPrices {
		r.Wrong(f, fmt.Sprintf("has %d prices, expected at most %d", len(items), costs.MaxPrices), "")
		return
	}
	c.Costs.Prices = nil
	seen := map[string]bool{}
	for _, item := range items {
		if p, ok := readPrice(r, item); ok {
			if seen[p.Name] {
				r.Wrong(item, fmt.Sprintf("is a second price of the name %q", p.Name), "give each a name of its own")
			}
			seen[p.Name] = true
			c.Costs.Prices = append(c.Costs.Prices, p)
		}
	}
}

func readPrice(r *yamlfile.Reader, item yamlfile.Field) (p costs.Price, ok bool) {
	known := []string{"name", "per_core_hour", "date"}
	fields, ok := r.Fields(item, known)
	if !ok {
		return p, false
	}
	for _, name := range known {
		if !fields[name].Present() {
			r.Wrong(item, "has no "+name, `a price is {name: "cloud", per_core_hour: 0.05, date: 2026-11-27}`)
			ok = false
		}
	}
	if ok {
		p.Name = word(r, fields["name"], costs.CheckName)
		p.PerCoreHour = r.Decimal(fields["per_core_hour"], 0, costs.MaxPrice)
		p.Date = word(r, fields["date"], costs.CheckDate)
	}
	return p, ok
}
