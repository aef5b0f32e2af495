package blobs

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"

	"idlegrid/jobs"
)

// Kind is what a blob is to a job, which says how many copies there are and what goes first from a full disk.
type Kind uint8

// The kinds. The first three are those of the protocol.
const (
	Input      Kind = iota // a program or an input, kept here for others
	Pack                   // outcomes, kept here for others
	Checkpoint             // a part of a unit's checkpoint, by its author
	Own                    // this peer's own pack: durable here until the job is sealed or expired
	Cached                 // needed here only; nobody has a receipt for it
	Unpacked               // a file that was rebuilt here from ranges of other blobs; it has no replicas and needs none
)

// IsCache reports whether a blob of this kind is stored only for this peer's own use.
func (k Kind) IsCache() bool { return k == Cached || k == Unpacked }

// Claim is why a blob is kept. It is kept as long as there is one.
type Claim struct {
	Job    jobs.JobID
	Kind   Kind
	Author jobs.AgentID // of a checkpoint; of an input or a pack the agent that brought it here, zero: nobody's share
	Unit   uint64       // of a checkpoint
}

// For returns the claim of a job's program or input.
func For(job jobs.JobID) Claim { return Claim{Job: job} }

// covers reports whether the claim does what another would.
func (c Claim) covers(o Claim) bool {
	if c.Kind == Checkpoint || o.Kind == Checkpoint {
		return c == o || c.Job == o.Job && o.Kind.IsCache()
	}
	return c.Job == o.Job && (o.Kind.IsCache() || c.Kind == o.Kind || c.Kind == Own && o.Kind == Pack)
}

func (c Claim) compare(o Claim) int {
	return cmp.Or(bytes.Compare(c.Job[:], o.Job[:]), cmp.Compare(c.Kind, o.Kind), c.Author.Compare(o.Author), cmp.Compare(c.Unit, o.Unit))
}

// The ends of refs' names. A ref without any is of an input; that of a checkpoint has its unit. Before them is the author,
// if there is one.
const (
	packSuffix     = ".pack"
	ownSuffix      = ".own"
	cachedSuffix   = ".cached"
	unpackedSuffix = ".unpacked"
)

// refName is the file that stands for a claim.
func refName(c Claim, d jobs.Digest) string {
	name := refs + "/" + c.Job.String() + "." + d.String()
	if !c.Author.IsZero() || c.Kind == Checkpoint {
		name += "." + c.Author.String()
	}
	switch c.Kind {
	case Pack:
		return name + packSuffix
	case Own:
		return name + ownSuffix
	case Cached:
		return name + cachedSuffix
	case Unpacked:
		return name + unpackedSuffix
	case Checkpoint:
		return name + "." + strconv.FormatUint(c.Unit, 10)
	default:
		return name
	}
}

// parseRef reads what refName wrote, without the folder.
func parseRef(name string) (Claim, jobs.Digest, bool) {
	parts := strings.Split(name, ".")
	if len(parts) < 2 {
		return Claim{}, jobs.Digest{}, false
	}
	c, rest := Claim{}, parts[2:]
	var errs [4]error
	var d jobs.Digest
	c.Job, errs[0] = jobs.ParseJobID(parts[0])
	d, errs[1] = jobs.ParseDigest(parts[1])
	switch {
	case strings.HasSuffix(name, packSuffix):
		c.Kind = Pack
	case strings.HasSuffix(name, ownSuffix):
		c.Kind = Own
	case strings.HasSuffix(name, cachedSuffix):
		c.Kind = Cached
	case strings.HasSuffix(name, unpackedSuffix):
		c.Kind = Unpacked
	case len(rest) == 2:
		c.Kind = Checkpoint
		c.Unit, errs[2] = strconv.ParseUint(rest[1], 10, 64)
	}
	if len(rest) == 2 || len(rest) == 1 && c.Kind == Input {
		c.Author, errs[3] = jobs.ParseKeyID(rest[0])
	}
	return c, d, cmp.Or(errs[:]...) == nil && refName(c, d) == refs+"/"+name
}
