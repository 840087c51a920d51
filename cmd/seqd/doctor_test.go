package main

import (
	"testing"

	"seqd/cmd/seqd/tools/doctor"
)

func TestDoctorStatusIgnoresOrder(t *testing.T) {
	clean := &doctor.Report{}
	found := &doctor.Report{Findings: []doctor.Finding{{Level: doctor.Critical}}}
	unread := &doctor.Report{Unread: []string{"public.orders"}}
	failed := &doctor.Report{Error: "connection refused"}

	for _, c := range []struct {
		a, b *doctor.Report
		want int
	}{
		{clean, clean, exitNoneLeft},
		{clean, found, exitFound},
		{clean, unread, exitNotChecked},
		{unread, found, exitFound},
		{failed, found, exitNotChecked},
	} {
		for _, reports := range [][]*doctor.Report{{c.a, c.b}, {c.b, c.a}} {
			if got := doctorStatus(reports, doctor.Note); got != c.want {
				t.Errorf("%+v, %+v: got %d, want %d", reports[0], reports[1], got, c.want)
			}
		}
	}
}
