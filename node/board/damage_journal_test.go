package board

import (
	"testing"

	"outrider/offline/backup"
)

func TestADamagedJournalDoesNotCostTheIndex(t *testing.T) {
	s, err := assess(backup.Report{BadBytes: 10, Files: []backup.File{
		{Entry: backup.Entry{Name: stateName, Size: 100}},
		{Entry: backup.Entry{Name: indexDir + "/000001.sst", Size: 100}},
		{Entry: backup.Entry{Name: journalFile, Size: 100}, Missing: 10},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if len(s.drop) != 0 || len(s.damage.Lost) != 1 {
		t.Errorf("dropped %v and reported %v, want nothing dropped and only the journal reported", s.drop, s.damage.Lost)
	}
}
