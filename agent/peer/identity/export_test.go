package identity

import "time"

// VerifyChain returns who a chain (leaf first, without the root) belongs to, if it leads to the root and is
// valid at the given time. An expired one is an error of kind jobs.Expired.
func VerifyChain(chain [][]byte, root []byte, now time.Time) (Caller, error) {
	v, err := verify(chain, root)
	if err != nil {
		return Caller{}, err
	}
	if err := v.at(now); err != nil {
		return Caller{}, err
	}
	return v.caller, nil
}
