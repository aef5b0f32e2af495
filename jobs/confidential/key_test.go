package confidential

import (
	"bytes"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"idlegrid/jobs"
)

func TestDamagedCiphertextIsCorrupt(t *testing.T) {
	key, random := must(NewKey()), rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{0, 1, 64 << 10, 200 << 10, 8 << 20} {
		plaintext := bytes.Repeat([]byte{7}, size)
		ciphertext := must(io.ReadAll(must(key.Encrypt(bytes.NewReader(plaintext)))))
		if int64(len(ciphertext)) > MaxEncryptedSize(int64(size)) || !bytes.Equal(must(key.DecryptBytes(ciphertext)), plaintext) {
			t.Fatalf("%d bytes do not survive encryption", size)
		}
		if _, err := must(NewKey()).DecryptBytes(ciphertext); jobs.KindOf(err) != jobs.Corrupt {
			t.Errorf("%d bytes with another key: %v", size, err)
		}
		for range 10 {
			at, flipped := random.IntN(len(ciphertext)), bytes.Clone(ciphertext)
			flipped[at] ^= 1
			for _, damaged := range [][]byte{flipped, ciphertext[:at]} {
				if _, err := key.DecryptBytes(damaged); jobs.KindOf(err) != jobs.Corrupt {
					t.Errorf("%d bytes, damaged at %d: %v", size, at, err)
				}
			}
		}
	}
}

func TestEncryptedTextFitsIntoAReport(t *testing.T) {
	key := must(NewKey())
	for _, text := range []string{
		"secret", strings.Repeat("x", maxText),
		"first " + strings.Repeat("é", jobs.MaxFailureText/2) + " last",
	} {
		encrypted := must(key.EncryptText(text))
		got := key.DecryptText(encrypted)
		if len(encrypted) > jobs.MaxFailureText || !utf8.ValidString(got) || got[:5] != text[:5] || !strings.HasSuffix(got, text[len(text)-5:]) {
			t.Errorf("%d bytes became %d, and then %.20q", len(text), len(encrypted), got)
		}
		if len(text) <= maxText && got != text {
			t.Errorf("%d bytes were shortened", len(text))
		}
		for _, hidden := range []string{Hide(encrypted), must(NewKey()).DecryptText(encrypted), key.DecryptText(encrypted[:40])} {
			if hidden != HiddenText {
				t.Errorf("without the key or the whole text: %q", hidden)
			}
		}
	}
	if got := Hide("exit code 1"); got != "exit code 1" {
		t.Errorf("an ordinary message became %q", got)
	}
}

func TestReportedDigestsAreEqualOnlyForRunsOfOneUnit(t *testing.T) {
	key, unit, outcome := must(NewKey()), jobs.UnitID{Job: jobs.JobID{1}, Unit: 1}, jobs.Digest{1}
	reported := key.ReportedDigest(unit, outcome)
	if again := must(parseKey(key.identity.String())).ReportedDigest(unit, outcome); again != reported {
		t.Error("two members report the same outcome differently")
	}
	for name, other := range map[string]jobs.Digest{
		"no key":          (*Key)(nil).ReportedDigest(unit, outcome),
		"another key":     must(NewKey()).ReportedDigest(unit, outcome),
		"another unit":    key.ReportedDigest(jobs.UnitID{Job: unit.Job, Unit: 2}, outcome),
		"another job":     key.ReportedDigest(jobs.UnitID{Job: jobs.JobID{2}, Unit: 1}, outcome),
		"another outcome": key.ReportedDigest(unit, jobs.Digest{2}),
	} {
		if other == reported {
			t.Errorf("%s gives the same digest", name)
		}
	}
}
