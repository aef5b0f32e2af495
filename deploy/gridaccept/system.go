package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strconv"
)

// system holds the paths and commands that differ between operating systems.
type system struct {
	agent  string // the installed program
	state  string // the agent's state folder
	native bool   // whether the system has a sandbox for native jobs
	// isWindows adds the probes and prepare-sandbox.
	isWindows bool

	// agentPackage and toolPackage are the ends of the packages' file names, in which %s is the processor type.
	agentPackage, toolPackage string
	// tools is the folder, within an unpacked package, of gridctl or gridcoordinator.
	tools  string
	unpack func(file, folder string) error

	// install installs a package and joins the grid. Its features are flags of gridagent join, without their dashes.
	install func(file, token string, features ...string) [][]string
	upgrade func(file string) [][]string
	// remove removes the package and keeps the state folder; purge is the command, if any, that deletes the rest.
	remove func(file string) [][]string
	purge  [][]string
	kill   func(pid int) []string
	// dropService gets rid of a service that has resisted its removal.
	dropService [][]string

	// service is a command that fails, or prints nothing, unless the service is installed.
	service []string
	// confinement has commands that show how the service is restricted.
	confinement []expectation
	// describe has commands whose output helps to read a report, and logs the log files, relative to the temporary folder.
	describe [][]string
	logs     []string
}

// expectation is a command with a text that it must print, and optionally one that it must not.
type expectation struct {
	command        []string
	want, unwanted string
}

func flags(features []string) (list []string) {
	for _, feature := range features {
		list = append(list, "--"+feature)
	}
	return list
}

func killOnUnix(pid int) []string { return []string{"kill", "-9", strconv.Itoa(pid)} }

func debian(r *runner) system {
	const agent = "/usr/bin/gridagent"
	return system{
		agent: agent, state: "/var/lib/idlegrid/agent", native: true,
		agentPackage: "_%s.deb", toolPackage: "_%s.deb", tools: "usr/bin",
		unpack: func(file, folder string) error { return r.runAll([]string{"dpkg-deb", "-x", file, folder}) },
		install: func(file, token string, features ...string) [][]string {
			return [][]string{{"dpkg", "-i", file}, append([]string{agent, "join", token}, flags(features)...), {"systemctl", "start", "gridagent"}}
		},
		upgrade:     func(file string) [][]string { return [][]string{{"dpkg", "-i", file}} },
		remove:      func(string) [][]string { return [][]string{{"dpkg", "-r", "gridagent"}} },
		purge:       [][]string{{"dpkg", "-P", "gridagent"}},
		kill:        killOnUnix,
		dropService: [][]string{{"systemctl", "kill", "--signal=KILL", "gridagent"}},
		service:     []string{"systemctl", "cat", "gridagent"},
		confinement: []expectation{
			{command: []string{"systemctl", "show", "--property=User", "gridagent"}, want: "User=idlegrid\n"},
			{command: []string{"stat", "--format=%U %a", "/var/lib/idlegrid/agent"}, want: "idlegrid 700"},
		},
		describe: [][]string{{"uname", "-r"}, {"cat", "/etc/os-release"}, {"journalctl", "--no-pager", "--lines=200", "--unit=gridagent"}},
	}
}

func macOS(r *runner) system {
	const agent, folder, state = "/usr/local/bin/gridagent", "/usr/local/bin", "/Library/Application Support/idlegrid/agent"
	place := func(file string) [][]string {
		// A program is deleted before it is replaced, because macOS kills one whose signed file was changed in place.
		return [][]string{{"mkdir", "-p", folder}, {"rm", "-f", agent}, {"tar", "-xzf", file, "-C", folder}}
	}
	service := []string{"launchctl", "print", "system/org.idlegrid.gridagent"}
	return system{
		agent: agent, state: state,
		agentPackage: "_darwin_%s.tar.gz", toolPackage: "_darwin_%s.tar.gz",
		unpack: func(file, folder string) error { return r.runAll([]string{"tar", "-xzf", file, "-C", folder}) },
		install: func(file, token string, features ...string) [][]string {
			return append(place(file), append([]string{agent, "install", "--join-token", token}, flags(features)...))
		},
		upgrade: func(file string) [][]string { return append(place(file), []string{agent, "install"}) },
		remove:  func(string) [][]string { return [][]string{{agent, "uninstall"}, {"rm", agent}} },
		purge:   [][]string{{"rm", "-f", agent}},
		kill:    killOnUnix,
		service: service,
		confinement: []expectation{
			{command: service, want: "_idlegrid"},
			{command: []string{"stat", "-f", "%Su %Lp", state}, want: "_idlegrid 700"},
		},
		describe: [][]string{{"sw_vers"}, {"pmset", "-g"}, {"pmset", "-g", "assertions"}},
		logs:     []string{"/Library/Logs/gridagent/gridagent.log"},
	}
}

func windows() system {
	const account = `NT SERVICE\gridagent`
	state := filepath.Join(cmp.Or(os.Getenv("ProgramData"), `C:\ProgramData`), "idlegrid", "agent")
	properties := map[string]string{"native": "NATIVE=1", "wake": "WAKE=1"}
	const log = "msiexec.log"
	msiexec := func(action, file string) []string { return []string{"msiexec", action, file, "/qn", "/liwe+", log} }
	return system{
		agent: filepath.Join(os.Getenv("ProgramFiles"), "idlegrid", "gridagent.exe"), state: state, native: true, isWindows: true,
		agentPackage: "_windows_%s.msi", toolPackage: "_windows_%s.zip",
		unpack: unzip,
		install: func(file, token string, features ...string) [][]string {
			command := append(msiexec("/i", file), "JOIN_TOKEN="+token)
			for _, feature := range features {
				command = append(command, properties[feature])
			}
			return [][]string{command}
		},
		upgrade:     func(file string) [][]string { return [][]string{msiexec("/i", file)} },
		remove:      func(file string) [][]string { return [][]string{msiexec("/x", file)} },
		kill:        func(pid int) []string { return []string{"taskkill", "/F", "/PID", strconv.Itoa(pid)} },
		dropService: [][]string{{"sc", "delete", "gridagent"}, {"taskkill", "/F", "/FI", "SERVICES eq gridagent"}},
		service:     []string{"reg", "query", `HKLM\SYSTEM\CurrentControlSet\Services\gridagent`},
		confinement: []expectation{
			{command: []string{"reg", "query", `HKLM\SYSTEM\CurrentControlSet\Services\gridagent`, "/v", "ObjectName"}, want: account},
			{command: []string{"icacls", state}, want: account, unwanted: "(I)"}, // no inherited rights
			{command: []string{"netsh", "advfirewall", "firewall", "show", "rule", "name=Idle grid agent", "verbose"}, want: "gridagent.exe"},
		},
		describe: [][]string{{"cmd", "/c", "ver"}, {"powercfg", "/a"}},
		logs:     []string{log, filepath.Join(os.Getenv("SystemRoot"), "gridagent-setup.log"), filepath.Join(state, "gridagent.log")},
	}
}
