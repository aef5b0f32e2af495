package admission

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// bucketTokens maps a token's ID to its expiry (seconds since 1970, big endian) followed by its TokenState. The first release
// wrote only the expiry, for a used token. If the bucket is lost, Options.TokensSince voids every earlier token.
var bucketTokens = []byte("tokens")

const (
	expiryBytes = 8
	// minTokenPrefix is how many characters of its ID name a token.
	minTokenPrefix = 6

	askForToken = "ask the operator for a new one: `gridcoordinator token`"
)

// decodeToken reads an entry. One without a readable state counts as used.
func decodeToken(id, value []byte) *gridv1.TokenState {
	state := &gridv1.TokenState{}
	if len(value) > expiryBytes && proto.Unmarshal(value[expiryBytes:], state) == nil && state.GetId() == string(id) {
		return state
	}
	state = &gridv1.TokenState{Id: strings.ToValidUTF8(string(id), "?"), Uses: 1, Keys: [][]byte{nil}}
	if len(value) == expiryBytes {
		state.Expires = int64(binary.BigEndian.Uint64(value))
	}
	return state
}

// putToken stores a token's state and deletes expired entries. A damaged entry has no expiry and is kept. A deleted token counts
// as unused if the clock is set back, so only the confirmed time decides.
func (s *Service) putToken(b *bbolt.Bucket, state *gridv1.TokenState, now time.Time) error {
	now = s.o.Store.ConfirmedTime(now)
	for _, old := range allTokens(b) {
		if old.GetExpires() > 0 && old.GetExpires() < now.Unix() {
			if err := b.Delete([]byte(old.GetId())); err != nil {
				return err
			}
		}
	}
	value, err := proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint64(nil, uint64(state.GetExpires())), state)
	if err != nil {
		return err
	}
	return b.Put([]byte(state.GetId()), value)
}

func allTokens(b *bbolt.Bucket) (all []*gridv1.TokenState) {
	c := b.Cursor()
	for id, value := c.First(); id != nil; id, value = c.Next() {
		all = append(all, decodeToken(id, value))
	}
	return all
}

// tokenState returns a token's stored state, or that of an unused token.
func (s *Service) tokenState(b *bbolt.Bucket, t identity.Token) (*gridv1.TokenState, error) {
	if t.Minted.Before(s.o.TokensSince) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "this token is older than the coordinator's disk, which was restored on %s: "+
			"whether it was used is not known", wording.ZonedMinute(s.o.TokensSince)), askForToken)
	}
	if restored := s.o.Restores.RestoredAt(); t.Minted.Before(restored) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "this token is void, because the coordinator was found on %s to be restored from a "+
			"snapshot: whether it was used or revoked is not known", wording.ZonedMinute(restored)), askForToken)
	}
	if value := b.Get([]byte(t.ID)); value != nil {
		return decodeToken([]byte(t.ID), value), nil
	}
	return unusedToken(t), nil
}

func unusedToken(t identity.Token) *gridv1.TokenState {
	return &gridv1.TokenState{
		Id: t.ID, Role: gridv1.Role(t.Role), Class: gridv1.Class(t.Class), Owner: t.Owner, Expires: t.Expires.Unix(), Uses: uint32(t.Uses()),
	}
}

// afterUse returns the state of a token after a key has joined with it, or why the key may not. A key that retries, because
// the reply was lost, counts once.
func (s *Service) afterUse(b *bbolt.Bucket, t identity.Token, key jobs.KeyID) (*gridv1.TokenState, error) {
	state, err := s.tokenState(b, t)
	switch {
	case err != nil:
		return nil, err
	case state.GetRevoked():
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "this token was revoked"), askForToken)
	case slices.ContainsFunc(state.GetKeys(), func(k []byte) bool { return bytes.Equal(k, key[:]) }):
		return state, nil
	case len(state.GetKeys()) < int(state.GetUses()):
		state.Keys = append(state.Keys, key[:])
		return state, nil
	case state.GetUses() == 1:
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "this token was used already"),
			"each machine needs a token of its own, or a shared one: `gridcoordinator token --uses N`")
	}
	return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "this token is used up: all of its %d uses are taken", state.GetUses()), askForToken)
}

// changeToken stores the state that change returns.
func (s *Service) changeToken(now time.Time, change func(*bbolt.Bucket) (*gridv1.TokenState, error)) (state *gridv1.TokenState, err error) {
	err = s.o.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error {
		if state, err = change(b); err != nil {
			return err
		}
		return s.putToken(b, state, now)
	})
	return state, err
}

// redeem records that a key has joined with a token. The token's mail address is in the register by then, and only there can the
// operator remove it.
func (s *Service) redeem(t identity.Token, key jobs.KeyID, now time.Time) error {
	_, err := s.changeToken(now, func(b *bbolt.Bucket) (*gridv1.TokenState, error) {
		state, err := s.afterUse(b, t, key)
		if err == nil {
			state.Mail = ""
		}
		return state, err
	})
	return err
}

// RegisterToken adds a token to the list before its first use. mail is the address of the submitter who joins with it, or empty.
func (s *Service) RegisterToken(text, mail string) (*gridv1.TokenState, error) {
	return s.changeToken(time.Now(), func(b *bbolt.Bucket) (*gridv1.TokenState, error) {
		state, err := s.findToken(b, text)
		if err == nil && mail != "" {
			state.Mail = mail
		}
		return state, err
	})
}

// RevokeToken makes a token unusable. The name is the token's text or the start of its ID.
func (s *Service) RevokeToken(name string) (*gridv1.TokenState, error) {
	s.enrolling.Lock()
	defer s.enrolling.Unlock()
	return s.changeToken(time.Now(), func(b *bbolt.Bucket) (*gridv1.TokenState, error) {
		state, err := s.findToken(b, name)
		if err == nil {
			state.Revoked = true
		}
		return state, err
	})
}

// revokeAllTokens makes the list show that a restore has voided its tokens.
func (s *Service) revokeAllTokens() error {
	return s.o.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error {
		for _, state := range allTokens(b) {
			state.Revoked = true
			if err := s.putToken(b, state, time.Time{}); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) findToken(b *bbolt.Bucket, name string) (*gridv1.TokenState, error) {
	if name = strings.TrimSpace(name); len(name) > identity.MaxTokenID {
		t, err := s.o.Authority.CheckToken(name)
		if err != nil {
			return nil, err
		}
		return s.tokenState(b, t)
	}
	tokens := allTokens(b)
	ids := tokenIDs(tokens)
	id, err := matchTokenID(name, ids, "name an ID from `gridcoordinator token list`, or the whole token")
	if err != nil {
		return nil, err
	}
	return tokens[slices.Index(ids, id)], nil
}

func tokenIDs(tokens []*gridv1.TokenState) []string {
	return lists.Map(tokens, (*gridv1.TokenState).GetId)
}

// matchTokenID returns the only ID that starts with a prefix, in any case. ids may repeat. The hint goes into errors.
func matchTokenID(prefix string, ids []string, hint string) (string, error) {
	if len(prefix) < minTokenPrefix {
		return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "token ID %q: expected at least %d characters", prefix, minTokenPrefix), "%s", hint)
	}
	found := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id string) bool { return !strings.HasPrefix(id, strings.ToUpper(prefix)) })
	switch len(found) {
	case 0:
		return "", jobs.WithHint(jobs.Errorf(jobs.NotFound, "no token has the ID %q", prefix), "%s", hint)
	case 1:
		return found[0], nil
	}
	return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "%d token IDs begin with %q", len(found), prefix), "%s", hint)
}

// Tokens returns the registered or used tokens that have not expired, in order of expiry.
func (s *Service) Tokens() ([]*gridv1.TokenState, error) {
	list, err := s.tokenStates()
	list = slices.DeleteFunc(list, func(t *gridv1.TokenState) bool { return t.GetExpires() <= time.Now().Unix() })
	slices.SortStableFunc(list, func(a, b *gridv1.TokenState) int { return cmp.Compare(a.GetExpires(), b.GetExpires()) })
	return list, err
}
