package records

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// author is a signer whose certificate chain leads to the grid's root.
type author struct {
	identity.Caller
	chain [][]byte
}

func verifyChain(chain [][]byte, root []byte) (author, error) {
	who, err := identity.VerifyAuthor(chain, root)
	if err != nil {
		return author{}, err
	}
	return author{Caller: who, chain: chain}, nil
}

// authors is the signers whose chains are stored.
type authors struct {
	mu   sync.Mutex
	byID map[jobs.KeyID]author
}

// loadAuthors reads the chains. Each was valid when it was written, and validity does not depend on the date, so an invalid one is damaged.
func loadAuthors(db *dbfile.DB, root []byte) (*authors, error) {
	a := &authors{byID: map[jobs.KeyID]author{}}
	return stored.View(db, func(tx *stored.Tx) (*authors, error) {
		return a, tx.Bolt.Bucket(stored.BucketChains).ForEach(func(k, v []byte) error {
			var chain gridv1.Chain
			var who author
			err := proto.Unmarshal(v, &chain)
			if err == nil {
				who, err = verifyChain(chain.GetCertificates(), root)
			}
			if err != nil {
				return db.MarkDamaged(fmt.Errorf("read the certificate chain of %x: %w", k, err))
			}
			a.byID[who.ID] = who
			return nil
		})
	})
}

// put writes the chains of new authors, who are known from the commit on.
func (a *authors) put(tx *stored.Tx, added map[jobs.KeyID]author) error {
	for id, who := range added {
		value, err := proto.Marshal(&gridv1.Chain{Certificates: who.chain})
		if err != nil {
			return err
		}
		if err := tx.Bolt.Bucket(stored.BucketChains).Put(id[:], value); err != nil {
			return err
		}
		tx.DB.AfterCommit(func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.byID[id] = who
		})
	}
	return nil
}

func (a *authors) get(id jobs.KeyID) (who author, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	who, known = a.byID[id]
	return who, known
}

func (a *authors) owner(id jobs.KeyID) string {
	who, _ := a.get(id)
	return who.Owner
}

// hasChain reports whether a chain is the stored one of a signer of the envelope.
func (a *authors) hasChain(e record.Envelope, chain [][]byte) bool {
	return slices.ContainsFunc(e.Signatures, func(sig record.Signature) bool {
		who, ok := a.get(sig.Signer())
		return ok && slices.EqualFunc(who.chain, chain, bytes.Equal)
	})
}

func (a *authors) withChains(r Record) WithChains {
	o := WithChains{Record: r}
	for _, sig := range r.Envelope.Signatures {
		if who, ok := a.get(sig.Signer()); ok {
			o.Chains = append(o.Chains, who.chain)
		}
	}
	return o
}

// withChainsOnce returns a withChains that leaves out the chains it has added before. They are larger than most records.
func (a *authors) withChainsOnce() func(Record) WithChains {
	sent := map[string]bool{} // leaf certificates
	return func(r Record) WithChains {
		o := a.withChains(r)
		o.Chains = slices.DeleteFunc(o.Chains, func(chain [][]byte) bool { return sent[string(chain[0])] })
		for _, chain := range o.Chains {
			sent[string(chain[0])] = true
		}
		return o
	}
}

// KeepAuthor stores the certificate chain of a key that has signed nothing yet. It changes nothing for a known key.
func (s *Store) KeepAuthor(chain [][]byte) error {
	who, err := verifyChain(chain, s.o.Root)
	if err != nil {
		return err
	}
	if _, known := s.authors.get(who.ID); known {
		return nil
	}
	err = s.update(s.db.Update, func(tx *stored.Tx) error { return s.authors.put(tx, map[jobs.KeyID]author{who.ID: who}) })
	if err != nil {
		return fmt.Errorf("write a certificate chain: %w", err)
	}
	return nil
}

// Owner returns the owner in a known author's certificate, or "".
func (s *Store) Owner(author jobs.KeyID) string { return s.authors.owner(author) }

// Author returns the subject of a key's certificate.
func (s *Store) Author(id jobs.KeyID) (who identity.Caller, known bool) {
	a, known := s.authors.get(id)
	return a.Caller, known
}

// Certified returns the subjects of all stored certificates; see KeepAuthor.
func (s *Store) Certified() (all []identity.Caller) {
	s.authors.mu.Lock()
	defer s.authors.mu.Unlock()
	for _, a := range s.authors.byID {
		all = append(all, a.Caller)
	}
	return all
}
