package when

import (
	"testing"
	"time"
)

func TestNeverIsAfterEveryDeadline(t *testing.T) {
	far := time.Now().AddDate(100, 0, 0)
	if Earlier(Never(), far) != far || Later(Never(), far) != Never() || time.Until(Never()) <= 0 {
		t.Errorf("%s is not after %s", Never(), far)
	}
}
