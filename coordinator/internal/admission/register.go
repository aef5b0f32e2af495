package admission

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// bucketKeys is the register of the keys that this coordinator has certified. It maps a key ID to its KeyEntry. Unlike
// bucketTokens it forgets nothing, so it still knows a key's token after that has expired.
var bucketKeys = []byte("keys")

const week = 7 * 24 * time.Hour

// decodeKey reads an entry of the register. A damaged one counts as empty, and the key's next renewal replaces it.
func (s *Service) decodeKey(value []byte) *gridv1.KeyEntry {
	entry := &gridv1.KeyEntry{}
	if err := proto.Unmarshal(value, entry); err != nil {
		s.log.Warn("ignoring a damaged entry in the register of keys", "err", err)
		entry.Reset()
	}
	return entry
}

// changeKey creates or changes an entry of the register.
func (s *Service) changeKey(b *bbolt.Bucket, id jobs.KeyID, change func(*gridv1.KeyEntry)) error {
	entry := s.decodeKey(b.Get(id[:]))
	before := proto.CloneOf(entry)
	if change(entry); proto.Equal(entry, before) {
		return nil
	}
	value, err := proto.Marshal(entry)
	if err != nil {
		return err
	}
	return b.Put(id[:], value)
}

func addToken(entry *gridv1.KeyEntry, id string) {
	if !slices.Contains(entry.GetTokens(), id) {
		entry.Tokens = append(entry.Tokens, id)
	}
}

// registerCertificate records that a key got a certificate. token is the ID of the token that it joined with, or empty for a
// renewal.
func (s *Service) registerCertificate(ctx context.Context, who identity.Caller, token string) error {
	now := time.Now()
	return s.o.Store.UpdateBucket(bucketKeys, func(b *bbolt.Bucket) error {
		return s.changeKey(b, who.ID, func(e *gridv1.KeyEntry) {
			e.Role, e.Class, e.Owner = gridv1.Role(who.Role), gridv1.Class(who.Class), who.Owner
			e.CertifiedWeek = now.Truncate(week).Unix() // The zero Time is a Monday.
			if token == "" {
				return
			}
			if addToken(e, token); e.GetJoined() == 0 {
				e.Joined, e.Address = now.Unix(), observedAddress(ctx)
			}
		})
	})
}

// observedAddress returns the IP address from which a call came, or "".
func observedAddress(ctx context.Context) string {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(p.Addr.String())
	if err != nil {
		return ""
	}
	return host
}

// importTokenUses copies the keys that joined under an earlier release into the register, before their tokens expire.
func (s *Service) importTokenUses() error {
	var tokens []*gridv1.TokenState
	if err := s.o.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error {
		tokens = allTokens(b)
		return nil
	}); err != nil {
		return err
	}
	return s.o.Store.UpdateBucket(bucketKeys, func(b *bbolt.Bucket) error {
		for _, token := range tokens {
			for _, key := range token.GetKeys() {
				if len(key) != len(jobs.KeyID{}) { // The first release did not record who used a token.
					continue
				}
				if err := s.changeKey(b, jobs.KeyID(key), func(e *gridv1.KeyEntry) { addToken(e, token.GetId()) }); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// Keys returns the register. An entry has only what is known of its key: one from before the register may lack even the role.
func (s *Service) Keys() (map[jobs.KeyID]*gridv1.KeyEntry, error) {
	all := map[jobs.KeyID]*gridv1.KeyEntry{}
	return all, s.o.Store.UpdateBucket(bucketKeys, func(b *bbolt.Bucket) error {
		return b.ForEach(func(key, value []byte) error {
			if len(key) == len(jobs.KeyID{}) { // Any other is damaged, and names nobody.
				all[jobs.KeyID(key)] = s.decodeKey(value)
			}
			return nil
		})
	})
}

// CloseToken makes a token unusable, and returns the keys that have joined with it, in ascending order. Unlike RevokeToken it
// also accepts a token that has expired.
func (s *Service) CloseToken(name string) ([]jobs.KeyID, error) {
	id, err := s.usedTokenID(name)
	if err != nil {
		return nil, err
	}
	s.enrolling.Lock() // No key joins between revoking the token and listing its keys.
	defer s.enrolling.Unlock()
	if err := s.o.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error {
		value := b.Get([]byte(id))
		if value == nil { // It has expired.
			return nil
		}
		state := decodeToken([]byte(id), value)
		state.Revoked = true
		return putToken(b, state, time.Now())
	}); err != nil {
		return nil, err
	}
	keys, err := s.Keys()
	maps.DeleteFunc(keys, func(_ jobs.KeyID, e *gridv1.KeyEntry) bool { return !slices.Contains(e.GetTokens(), id) })
	return slices.SortedFunc(maps.Keys(keys), jobs.KeyID.Compare), err
}

// usedTokenID returns the ID of a token with which a key has joined. The name is the token's text or the start of its ID.
func (s *Service) usedTokenID(name string) (string, error) {
	const hint = "name a token from `gridcoordinator keys`; `gridcoordinator token revoke` revokes one that nobody has used"
	prefix := strings.ToUpper(strings.TrimSpace(name))
	if len(prefix) > identity.MaxTokenID {
		token, err := identity.ParseToken(name)
		if err != nil {
			return "", err
		}
		prefix = token.ID
	} else if len(prefix) < minTokenPrefix {
		return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "token ID %q: expected at least %d characters", name, minTokenPrefix), hint)
	}
	keys, err := s.Keys()
	if err != nil {
		return "", err
	}
	found := map[string]bool{}
	for _, entry := range keys {
		for _, id := range entry.GetTokens() {
			if strings.HasPrefix(id, prefix) {
				found[id] = true
			}
		}
	}
	switch ids := slices.Collect(maps.Keys(found)); len(ids) {
	case 0:
		return "", jobs.WithHint(jobs.Errorf(jobs.NotFound, "no key is known to have joined with token %q", prefix), hint)
	case 1:
		return ids[0], nil
	}
	return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "%d token IDs begin with %q", len(found), prefix), "give more characters")
}
