package groups

import (
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Replace puts an enrolled machine in the place of another in all groups, and returns the names of those groups. After an error
// nothing has changed. The caller checks that an operator asks for this, and records the change with the restore detector.
func (s *Service) Replace(old, successor jobs.AgentID) (names []string, err error) {
	keys, err := s.publicKeys([][]byte{successor[:]})
	if err != nil {
		return nil, err
	}
	err = s.o.Store.UpdateBucket(bucketGroups, func(b *bbolt.Bucket) error {
		var changed []*gridv1.StoredGroup
		err := s.eachIn(b, func(group *gridv1.StoredGroup) {
			if i := slices.IndexFunc(group.GetPublicKeys(), func(key []byte) bool { return idOf(key) == old }); i >= 0 {
				group.PublicKeys[i] = keys[0]
				group.PublicKeys, changed = sortedSet(group.GetPublicKeys()), append(changed, group)
			}
		})
		if err != nil {
			return err
		}
		for _, group := range changed { // A bucket must not change while it is being visited.
			if err := putGroup(b, group); err != nil {
				return err
			}
			names = append(names, group.GetName())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

func putGroup(b *bbolt.Bucket, group *gridv1.StoredGroup) error {
	value, err := proto.Marshal(group)
	if err != nil {
		return fmt.Errorf("encode group %s: %w", group.GetName(), err)
	}
	return b.Put([]byte(group.GetName()), value)
}
