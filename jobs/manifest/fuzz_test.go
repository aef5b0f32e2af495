package manifest_test

import (
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// FuzzDecode: what is decoded has one encoding, which decodes to the same.
func FuzzDecode(f *testing.F) {
	b, err := fixed().Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add(b[:len(b)/2])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := manifest.Decode(b)
		if err != nil {
			if m != nil || jobs.KindOf(err) != jobs.Invalid {
				t.Fatalf("got %v with %v", m, err)
			}
			return
		}
		one, err := m.Encode()
		if err != nil {
			t.Fatal(err) // Too large is no excuse: no encoding is shorter than the canonical one.
		}
		again, err := manifest.Decode(one)
		if err != nil {
			t.Fatal(err)
		}
		two, err := again.Encode()
		if err != nil || string(one) != string(two) {
			t.Fatalf("%x, then %x, %v", one, two, err)
		}
		first, n := m.BundleUnits(m.BundleOf(m.Units - 1))
		if first+n != m.Units || m.ShardOf(m.Bundles()-1) != m.Shards()-1 {
			t.Fatalf("%d units end at %d", m.Units, first+n)
		}
		new(manifest.Table).Values(m.First, m.Original(m.Units-1)).Command(m)
	})
}

// FuzzDecodeInputs: what is decoded can be encoded and is the same again.
func FuzzDecodeInputs(f *testing.F) {
	b, err := manifest.EncodeInputs([]manifest.Input{{Path: "a", Blob: blob("a")}, {Path: "b/c", Blob: blob("c")}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add(b[:len(b)-1])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		inputs, err := manifest.DecodeInputs(b)
		if err != nil {
			if inputs != nil || jobs.KindOf(err) != jobs.Invalid {
				t.Fatalf("got %v with %v", inputs, err)
			}
			return
		}
		one, err := manifest.EncodeInputs(inputs)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := manifest.DecodeInputs(one); err != nil || len(again) != len(inputs) {
			t.Fatalf("decoded %v, then %v, %v", inputs, again, err)
		}
	})
}
