package record_test

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// Earlier releases may put any bytes into field 7 of a UnitReport, and all peers must accept the same reports.
func TestReportWithAnObservationStaysValid(t *testing.T) {
	plain := sampleReport().Encode()
	want := testenv.Must(record.DecodeReport(plain))
	for _, observation := range []string{`{"missing":["a.csv"]}`, "\xff\x00", strings.Repeat("x", 280_000)} {
		var p gridv1.Report
		if err := proto.Unmarshal(plain, &p); err != nil {
			t.Fatal(err)
		}
		field := protowire.AppendString(protowire.AppendTag(nil, 7, protowire.BytesType), observation)
		p.GetBundles()[0].GetUnits()[1].ProtoReflect().SetUnknown(field)
		signed := record.Sign(record.TypeReport, testenv.Must(proto.Marshal(&p)), key(1))

		stored := testenv.Must(record.DecodeEnvelope(signed.Encode()))
		if err := stored.Verify(signer(1)); err != nil || stored.ID() != signed.ID() || !strings.Contains(string(stored.Payload), observation) {
			t.Errorf("%.20q: the envelope has changed: %v", observation, err)
		}
		if got, err := record.DecodeReport(stored.Payload); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%.20q: got %+v, %v", observation, got, err)
		}
	}
}
