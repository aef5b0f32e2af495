package why

import gridv1 "idlegrid/proto/grid/v1"

// problemKind describes a gridv1.ProblemKind.
type problemKind struct {
	text     string // with {} for the setting
	unnamed  string // replaces {} if there is no setting
	remedy   string
	explains []gridv1.Obstacle
	// faultOnly is set if the problem explains nothing while it is a warning.
	faultOnly bool
}

const askDoctor = "gridagent doctor on the PC shows the details"

var (
	noSandbox    = []gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_SANDBOX}
	noCores      = []gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_NO_CORES_OFFERED}
	noDisk       = []gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_DISK}
	noConnection = []gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_FIREWALL, gridv1.Obstacle_OBSTACLE_NO_ANSWER}
	failures     = []gridv1.Obstacle{
		gridv1.Obstacle_OBSTACLE_FAULT, gridv1.Obstacle_OBSTACLE_UNITS_FAIL, gridv1.Obstacle_OBSTACLE_FAILURES_UNEXPLAINED,
	}
)

var problemKinds = map[gridv1.ProblemKind]problemKind{
	gridv1.ProblemKind_PROBLEM_KIND_CLOCK: {
		text: "the clock differs from other machines' by about {}", unnamed: "five minutes or more",
		remedy: "set the date, time and time zone, and turn on time synchronisation",
	},
	gridv1.ProblemKind_PROBLEM_KIND_CERTIFICATE: {
		text: "the certificate has not been renewed in time", remedy: "check the PC's date, and that gridcoordinator keys lists its key as active",
	},
	gridv1.ProblemKind_PROBLEM_KIND_DNS: {
		text: "the coordinator's name does not resolve", remedy: "add the name to DNS, or correct the PC's DNS servers",
	},
	gridv1.ProblemKind_PROBLEM_KIND_DISK_SPACE: {
		text: "the state folder's disk is almost full", remedy: "free space on it", explains: noDisk,
	},
	gridv1.ProblemKind_PROBLEM_KIND_DISK_ERROR: {
		text: "the agent cannot write to its state folder", remedy: "free space, and check the disk and the folder's permissions",
		explains: noDisk,
	},
	gridv1.ProblemKind_PROBLEM_KIND_TCP_BLOCKED: {
		text: "other machines cannot connect to the agent", remedy: "open the agent's TCP and UDP port in every firewall", explains: noConnection,
	},
	gridv1.ProblemKind_PROBLEM_KIND_UDP_BLOCKED: {
		text: "other machines do not answer over UDP", remedy: "open the agents' UDP port in every firewall", explains: noConnection,
	},
	gridv1.ProblemKind_PROBLEM_KIND_FIREWALL_PROFILE: {
		text: "the agent's rule in Windows Firewall does not cover the active profile ({})", unnamed: "unknown",
		remedy: "if that is the office network, run gridagent install with --firewall-profiles", explains: noConnection,
	},
	gridv1.ProblemKind_PROBLEM_KIND_POLICY_UNREADABLE: {
		text:   "the service may not read a policy file, so the last valid policy applies, or nothing runs",
		remedy: "make the policy's files and folders readable; gridagent doctor on the PC prints the command", explains: noCores,
	},
	gridv1.ProblemKind_PROBLEM_KIND_POLICY_INVALID: {
		text:   "the administrator's policy has errors, so the last valid policy applies, or nothing runs",
		remedy: "gridagent policy show on the PC lists them", explains: noCores,
	},
	gridv1.ProblemKind_PROBLEM_KIND_HIDDEN_PROCESSES: {
		text: "{} hides other users' processes in /proc, so nothing runs if the policy key exclusive is set", unnamed: "the system",
		remedy:   "remove ProtectProc and PrivatePIDs from the agent's service, or mount /proc with gid=GROUP and give the service SupplementaryGroups=GROUP",
		explains: noCores, faultOnly: true,
	},
	gridv1.ProblemKind_PROBLEM_KIND_HIDDEN_LOAD: {
		text: "subset=pid hides the load in /proc, so nothing runs", remedy: "remove ProcSubset from the agent's service", explains: noCores,
	},
	gridv1.ProblemKind_PROBLEM_KIND_SANDBOX: {
		text: "the sandbox fails its self-test ({}), so native jobs are declined", unnamed: "cause not reported",
		remedy: askDoctor, explains: noSandbox,
	},
	gridv1.ProblemKind_PROBLEM_KIND_NO_CGROUP: {
		text: "the agent has no delegated cgroup, so native jobs are declined", remedy: "run the agent as the systemd service", explains: noSandbox,
	},
	gridv1.ProblemKind_PROBLEM_KIND_RUNS_AS_ROOT: {
		text: "the agent runs native jobs as root", remedy: "run it as an unprivileged user, as gridagent install does",
	},
	gridv1.ProblemKind_PROBLEM_KIND_NOEXEC: {
		text: "{} is mounted noexec, so jobs with packages, such as Python jobs, are declined", unnamed: "the state folder's file system",
		remedy: "mount the agent's state folder with the option exec, or move it to another file system; then restart the agent", explains: noSandbox,
	},
	gridv1.ProblemKind_PROBLEM_KIND_PACKAGES: {
		text: "the sandbox fails a check ({}), so jobs with packages, such as Python jobs, are declined", unnamed: "unknown",
		remedy: askDoctor, explains: noSandbox,
	},
	gridv1.ProblemKind_PROBLEM_KIND_SANDBOX_FEATURE: {
		text: "the sandbox fails a check ({}), so some programs may fail", unnamed: "unknown", remedy: askDoctor, explains: failures,
	},
	gridv1.ProblemKind_PROBLEM_KIND_APPLICATION_CONTROL: {
		text: "{} may block the unsigned programs of native jobs", unnamed: "application control",
		remedy: askDoctor, explains: append([]gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_SANDBOX}, failures...),
	},
	gridv1.ProblemKind_PROBLEM_KIND_SLEEP_TIMEOUT: {
		text:   "the sleep timeout on mains power prevents or interrupts work",
		remedy: "lengthen it or turn it off; on a PC, also consider the policy keys keep_awake and wake",
	},
	gridv1.ProblemKind_PROBLEM_KIND_SLEEP_UNKNOWN: {text: "the agent cannot read the sleep timeout", remedy: askDoctor},
	gridv1.ProblemKind_PROBLEM_KIND_KEEP_AWAKE:    {text: "the agent may not keep the PC awake", remedy: askDoctor},
}
