package admission

import (
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// ClosedToken is the outcome of CloseToken.
type ClosedToken struct {
	ID   string
	Keys []jobs.KeyID // that have joined with it, in ascending order
	// StoreErr, if set, is why the token is still usable. Its keys should be revoked anyway.
	StoreErr error
}

// CloseToken makes a token unusable, and finds the keys that have joined with it. Unlike RevokeToken it also accepts a token that
// has expired. The name is the token's text or the start of its ID.
func (s *Service) CloseToken(name string) (ClosedToken, error) {
	s.enrolling.Lock() // No key joins between listing the token's keys and revoking it.
	defer s.enrolling.Unlock()
	keys, err := s.Keys()
	if err != nil {
		return ClosedToken{}, err
	}
	id, unstored, err := s.resolveToken(strings.TrimSpace(name), keys)
	if err != nil {
		return ClosedToken{}, err
	}
	maps.DeleteFunc(keys, func(_ jobs.KeyID, e *gridv1.KeyEntry) bool { return !slices.Contains(e.GetTokens(), id) })
	closed := ClosedToken{ID: id, Keys: slices.SortedFunc(maps.Keys(keys), jobs.KeyID.Compare)}
	closed.StoreErr = s.o.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) error {
		state := unstored
		if value := b.Get([]byte(id)); value != nil {
			state = decodeToken([]byte(id), value)
		}
		if state == nil { // It has expired.
			return nil
		}
		state.Revoked = true
		return s.putToken(b, state, time.Now())
	})
	return closed, nil
}

// resolveToken returns the ID of a token. If the name is the text of a valid token, it also returns the state to store for it
// in case it was never registered.
func (s *Service) resolveToken(name string, keys map[jobs.KeyID]*gridv1.KeyEntry) (id string, unstored *gridv1.TokenState, err error) {
	if len(name) > identity.MaxTokenID {
		if token, err := s.o.Authority.CheckToken(name); err == nil {
			return token.ID, unusedToken(token), nil
		}
		token, err := identity.ParseToken(name) // It has expired, or is another grid's.
		if err != nil {
			return "", nil, err
		}
		name = token.ID
	}
	tokens, err := s.tokenStates()
	if err != nil {
		return "", nil, err
	}
	ids := tokenIDs(tokens)
	for _, entry := range keys {
		ids = append(ids, entry.GetTokens()...)
	}
	id, err = matchTokenID(name, ids, "name a token from `gridcoordinator keys` or `gridcoordinator token list`")
	return id, nil, err
}
