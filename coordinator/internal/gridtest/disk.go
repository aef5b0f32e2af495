package gridtest

import (
	"sync"
	"testing/synctest"
)

// disk is a machine's disk as far as a test decides about it.
type disk struct {
	mu      sync.Mutex    // guards everything below
	err     error         // of each write
	refused int           // writes
	hang    chan struct{} // writes wait until it is closed; nil: they do not
}

// Fill lets every write of an agent fail with err, as a disk that is full does; nil empties the disk. What an
// agent reads is not concerned.
func (m *Machine) Fill(err error) {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	m.disk.err = err
}

// Refused returns how many writes failed so far.
func (m *Machine) Refused() int {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	return m.disk.refused
}

// HangDisk blocks every write of an agent until the disk is released, or the machine goes off.
func (m *Machine) HangDisk() {
	synctest.Wait() // A write that blocked while it holds a mutex would stop virtual time.
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	m.disk.hang = make(chan struct{})
}

// ReleaseDisk ends HangDisk.
func (m *Machine) ReleaseDisk() {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	if m.disk.hang != nil {
		close(m.disk.hang)
		m.disk.hang = nil
	}
}

func (m *Machine) beforeWrite() error {
	m.disk.mu.Lock()
	hang := m.disk.hang
	m.disk.mu.Unlock()
	if hang != nil {
		<-hang
	}
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	if m.disk.err != nil {
		m.disk.refused++
	}
	return m.disk.err
}
