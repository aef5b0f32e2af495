package identity

import (
	"crypto/ed25519"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MaxRevoked bounds the keys that a grid can revoke: the whole list fits into one message.
	MaxRevoked = 10_000
	// MaxReason bounds what is said of each, in bytes.
	MaxReason = 100
	// maxRevocations is what such a list has at most, in bytes.
	maxRevocations = MaxRevoked * (MaxReason + 64)

	// revocationContext keeps the signature of a list from being taken for another.
	revocationContext = "idlegrid revocations v1\x00"
	fillerContext     = "idlegrid revocation filler v1\x00"

	maxSeconds = 253402300799 // the last of the year 9999
)

// Revocation takes a key out of the grid, for good.
type Revocation struct {
	Key    jobs.KeyID
	Since  time.Time // in whole seconds
	Reason string    // for people; all peers have it
	// Left means that the holder gave the key up. It has no access any more, but its results still count.
	Left bool
	// Filler marks an entry that is not a real key; see the function Filler.
	Filler bool
}

// Filler returns an entry that revokes no real key. Peers of all releases replace their list only with a longer one, so a change
// that adds no key needs a filler to spread. Equal causes give equal entries.
func Filler(cause []byte) Revocation {
	return Revocation{Key: jobs.KeyID(jobs.DigestOf(append([]byte(fillerContext), cause...))), Since: time.Unix(0, 0), Filler: true}
}

// err is what whoever has the key is told.
func (r Revocation) err() error {
	why := ""
	if r.Reason != "" {
		why = ": " + r.Reason
	}
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "the key %s was revoked on %s%s", r.Key.Short(), r.Since.UTC().Format(time.DateOnly), why),
		"revocation is permanent; to join again, use a new token and an empty state folder")
}

// Revocations are all keys that a grid has revoked, signed as one. The list only grows: of two that stands which has
// all keys of the other, and more. Where neither has, because the authority lost its own before it signed one, it signs
// both as one. The zero value has no key, and no signature.
type Revocations struct {
	all        []Revocation // in ascending order of their keys
	signed     *gridv1.RevocationList
	issuerEnds time.Time
}

// Revoke signs a list. If a key is named twice, the first entry counts, except that a plain revocation replaces a leave.
func (a *Authority) Revoke(all []Revocation) (Revocations, error) {
	all = mergeRevocations(all)
	for i, r := range all {
		all[i].Since = time.Unix(r.Since.Unix(), 0)
	}
	if err := checkRevocations(all); err != nil {
		return Revocations{}, err
	}
	text, err := encodeRevocations(all)
	if err != nil {
		return Revocations{}, err
	}
	return Revocations{all, &gridv1.RevocationList{
		Revocations: text, Issuing: a.issuing, Signature: ed25519.Sign(a.key, append([]byte(revocationContext), text...)),
	}, a.Ends()}, nil
}

// mergeRevocations returns one entry for each key, in ascending order.
func mergeRevocations(all []Revocation) []Revocation {
	byKey := make(map[jobs.KeyID]Revocation, len(all))
	for _, r := range all {
		switch first, known := byKey[r.Key]; {
		case !known:
			byKey[r.Key] = r
		case first.Left && !r.Left:
			filler := Filler(r.Key[:])
			r.Since = first.Since
			byKey[r.Key], byKey[filler.Key] = r, filler
		}
	}
	return slices.SortedFunc(maps.Values(byKey), func(x, y Revocation) int { return x.Key.Compare(y.Key) })
}

// RevocationsFromProto reads a list from another peer. It counts if an issuing key of the grid signed it. If that key has
// expired, the error is of kind jobs.Expired.
func RevocationsFromProto(p *gridv1.RevocationList, root []byte) (Revocations, error) {
	list, err := StoredRevocations(p, root)
	if len(list.all) > 0 && time.Now().After(list.issuerEnds) {
		return Revocations{}, jobs.WithHint(jobs.Errorf(jobs.Expired, "the list of revoked keys is signed by an issuing key that expired on %s",
			list.issuerEnds.UTC().Format(time.DateOnly)), "the coordinator signs it again after `gridcoordinator reissue`")
	}
	return list, err
}

// StoredRevocations is RevocationsFromProto for a list that this machine has accepted before. Its issuer may have expired since.
func StoredRevocations(p *gridv1.RevocationList, root []byte) (Revocations, error) {
	text := p.GetRevocations()
	if len(text) == 0 {
		return Revocations{}, nil
	}
	if len(text) > maxRevocations {
		return Revocations{}, jobs.Errorf(jobs.Invalid, "list of revoked keys of %d bytes, at most %d", len(text), maxRevocations)
	}
	issuer, err := IssuerKey(p.GetIssuing(), root)
	if err != nil {
		return Revocations{}, err
	}
	if !ed25519.Verify(issuer, append([]byte(revocationContext), text...), p.GetSignature()) {
		return Revocations{}, jobs.Errorf(jobs.Denied, "the list of revoked keys is not signed by this grid")
	}
	all, err := decodeRevocations(text)
	if err != nil {
		return Revocations{}, err
	}
	issuing, err := parse(p.GetIssuing())
	if err != nil {
		return Revocations{}, err
	}
	return Revocations{all, p, issuing.NotAfter}, nil
}

func encodeRevocations(all []Revocation) ([]byte, error) {
	list := &gridv1.Revocations{}
	for _, r := range all {
		list.Revoked = append(list.Revoked, &gridv1.Revocation{Key: r.Key[:], Since: r.Since.Unix(), Reason: r.Reason, Left: r.Left, Filler: r.Filler})
	}
	return proto.Marshal(list)
}

func decodeRevocations(text []byte) ([]Revocation, error) {
	var list gridv1.Revocations
	if err := proto.Unmarshal(text, &list); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "list of revoked keys: %w", err)
	}
	var all []Revocation
	for _, p := range list.GetRevoked() {
		key, err := jobs.KeyIDFromBytes(p.GetKey())
		if err != nil {
			return nil, err
		}
		all = append(all, Revocation{Key: key, Since: time.Unix(p.GetSince(), 0), Reason: p.GetReason(), Left: p.GetLeft(), Filler: p.GetFiller()})
	}
	if err := checkRevocations(all); err != nil {
		return nil, err
	}
	return all, nil
}

// checkRevocations takes the form that Revoke writes and nothing else.
func checkRevocations(all []Revocation) error {
	if len(all) > MaxRevoked {
		return jobs.Errorf(jobs.Invalid, "%d revoked keys, a grid can have %d", len(all), MaxRevoked)
	}
	for i, r := range all {
		switch {
		case i > 0 && all[i-1].Key.Compare(r.Key) >= 0:
			return jobs.Errorf(jobs.Invalid, "the revoked keys are not in order")
		case len(r.Reason) > MaxReason:
			return jobs.Errorf(jobs.Invalid, "reason of %d bytes, at most %d", len(r.Reason), MaxReason)
		case !printable(r.Reason):
			return jobs.Errorf(jobs.Invalid, "reason %q has characters that cannot be printed", r.Reason)
		case r.Since.Unix() < 0 || r.Since.Unix() > maxSeconds:
			return jobs.Errorf(jobs.Invalid, "a revocation at second %d", r.Since.Unix())
		}
	}
	return nil
}

// ToProto returns the list as the protocol has it, byte for byte as it was signed.
func (r Revocations) ToProto() *gridv1.RevocationList {
	if r.signed == nil {
		return &gridv1.RevocationList{}
	}
	return r.signed
}

// All returns the revocations, which are not the caller's to change.
func (r Revocations) All() []Revocation { return r.all }

// IssuerEnds returns when the issuing key that signed the list expires.
func (r Revocations) IssuerEnds() time.Time { return r.issuerEnds }

func (r Revocations) find(key jobs.KeyID) (int, bool) {
	return slices.BinarySearchFunc(r.all, key, func(r Revocation, key jobs.KeyID) int { return r.Key.Compare(key) })
}

// Since returns when a key was revoked; false: it was not.
func (r Revocations) Since(key jobs.KeyID) (time.Time, bool) {
	i, is := r.find(key)
	if !is {
		return time.Time{}, false
	}
	return r.all[i].Since, true
}

// Has reports whether a key is revoked.
func (r Revocations) Has(key jobs.KeyID) bool {
	_, revoked := r.find(key)
	return revoked
}

// Voids reports whether a key's results no longer count: it is revoked, and not because its holder left.
func (r Revocations) Voids(key jobs.KeyID) bool {
	i, revoked := r.find(key)
	return revoked && !r.all[i].Left
}

// Check returns the error for whoever comes with a key that is revoked, and nil for others.
func (r Revocations) Check(key jobs.KeyID) error {
	i, revoked := r.find(key)
	if !revoked {
		return nil
	}
	return r.all[i].err()
}

// Covers reports whether all keys of other are in the list, and void if they are void there.
func (r Revocations) Covers(other Revocations) bool {
	return !slices.ContainsFunc(other.all, func(o Revocation) bool { return !r.Has(o.Key) || !o.Left && !r.Voids(o.Key) })
}

// Digest is equal for lists of the same keys, of which the same have left. For a list in which none has left, it must remain
// what earlier releases compute.
func (r Revocations) Digest() jobs.Digest {
	keys := make([]byte, 0, len(r.all)*len(jobs.KeyID{}))
	for _, o := range r.all {
		keys = append(keys, o.Key[:]...)
		if o.Left {
			keys = append(keys, o.Key[:]...) // No list has a key twice, so this is unambiguous.
		}
	}
	return jobs.DigestOf(keys)
}
