package manifest

// ShardBundles is the number of bundles in every shard of a job but its last, which may have fewer.
const ShardBundles = 16384

// Bundles returns how many bundles the job has; the last one may be short.
func (m *Manifest) Bundles() uint64 {
	return ceilDiv(m.Units, uint64(m.Bundle))
}

// Shards returns how many shards the job has.
func (m *Manifest) Shards() uint32 {
	return uint32(ceilDiv(m.Bundles(), ShardBundles))
}

// ShardOf returns the shard of one of the job's bundles.
func (m *Manifest) ShardOf(bundle uint64) uint32 {
	return uint32(bundle / ShardBundles)
}

// ShardRange returns the bundles of a shard; none when the job has no such shard.
func (m *Manifest) ShardRange(shard uint32) (firstBundle, nBundles uint64) {
	first := uint64(shard) * ShardBundles
	if first >= m.Bundles() {
		return 0, 0
	}
	return first, min(ShardBundles, m.Bundles()-first)
}

// BundleOf returns the bundle of one of the job's units.
func (m *Manifest) BundleOf(unit uint64) uint64 {
	return unit / uint64(m.Bundle)
}

// BundleUnits returns the units of a bundle; none when the job has no such bundle.
func (m *Manifest) BundleUnits(bundle uint64) (first, n uint64) {
	if bundle >= m.Bundles() {
		return 0, 0
	}
	first = bundle * uint64(m.Bundle)
	return first, min(uint64(m.Bundle), m.Units-first)
}

func ceilDiv(a, b uint64) uint64 {
	return a/b + min(a%b, 1)
}
