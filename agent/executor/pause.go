package executor

// SetPaused freezes one running unit and lends its slots to other units, or ends that. A pause is a freeze like that of Allow, and
// SetPaused does not wait for it. A unit resumes at once, so the caller must first end the units that have borrowed its slots.
// It reports whether the unit was running.
func (p *Pool) SetPaused(u *Unit, paused bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.running[u]
	if c != nil {
		p.setPaused(c, paused)
	}
	return c != nil
}

// setPaused needs p.mu.
func (p *Pool) setPaused(c *process, paused bool) {
	if c.paused == paused {
		return
	}
	if c.paused = paused; paused {
		p.slots.release(c.kind.cores)
	} else {
		p.slots.overdraw(c.kind.cores)
	}
	p.apply()
}

// PausedMemory returns how many bytes a unit keeps if it is paused now. It returns false for a unit that should not be paused,
// because it has not started, has finished, or cannot be measured.
func (p *Pool) PausedMemory(u *Unit) (uint64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.running[u]
	if c == nil {
		return 0, false
	}
	return c.memory()
}

// track lets a unit be paused, until the returned function is called.
func (p *Pool) track(u *Unit, c *process) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running[u] = c
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.running, u)
		p.setPaused(c, false)
	}
}
