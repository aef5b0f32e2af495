package upload

const MinPackSize = minPackSize

func (b *Build) SetProgress(p Progress) { b.progress = p }

// ForgetPacks makes all predictions of packs wrong.
func (b *Build) ForgetPacks() { b.packs = nil }
