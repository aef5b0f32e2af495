package admission

import (
	"encoding/json"
	"errors"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// keyOrigin is where bucketKeys stores the register's origin. It is shorter than a key ID.
var keyOrigin = []byte("origin")

// origin describes how the register began.
type origin struct {
	// Began is when it was created. Keys that were certified earlier may be missing from it.
	Began time.Time
	// Upgraded means that it was seeded from the state of an earlier release. Otherwise the grid was new, or the records were lost.
	Upgraded bool
}

// openRegister seeds a new register, and copies the keys that joined under an earlier release into it before their tokens
// expire. It returns an error only for a damaged file: a full disk must not keep the coordinator from starting.
func (s *Service) openRegister() error {
	tokens, err := s.tokenStates()
	if err != nil {
		return err
	}
	err = s.o.Store.ViewBucket(bucketKeys, func(b *bbolt.Bucket) error {
		if value := b.Get(keyOrigin); value != nil && json.Unmarshal(value, &s.origin) != nil {
			s.log.Warn("the origin of the register of keys is damaged; seeding the register again")
			s.origin = origin{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	var seeds map[jobs.KeyID]*gridv1.KeyEntry
	if s.origin.Began.IsZero() {
		seeds = s.o.EarlierKeys()
		s.origin = origin{Began: time.Now(), Upgraded: len(seeds) > 0}
	}
	err = s.o.Store.UpdateBucket(bucketKeys, func(b *bbolt.Bucket) error { return s.seed(b, seeds, tokens) })
	if err == nil || errors.Is(err, records.ErrDamaged) {
		return err
	}
	s.log.Warn("cannot update the register of keys; the next start will try again", "err", err)
	return nil
}

func (s *Service) seed(b *bbolt.Bucket, seeds map[jobs.KeyID]*gridv1.KeyEntry, tokens []*gridv1.TokenState) error {
	for key, seed := range seeds {
		if err := changeKey(s.log, b, key, func(e *gridv1.KeyEntry) { proto.Merge(e, seed) }); err != nil {
			return err
		}
	}
	for key, token := range tokenUses(tokens) {
		if err := changeKey(s.log, b, key, func(e *gridv1.KeyEntry) { addToken(e, token) }); err != nil {
			return err
		}
	}
	value, err := json.Marshal(s.origin)
	if err != nil {
		return err
	}
	return b.Put(keyOrigin, value)
}
