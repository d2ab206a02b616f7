package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// journal is Journal in journal.ts: an FSM that records the calls that it receives.
type journal struct {
	faults   *faults
	lock     sync.Mutex
	commands int
	calls    []string
}

const maxRecordedCalls = 50

func (j *journal) record(format string, args ...any) {
	j.lock.Lock()
	defer j.lock.Unlock()
	if len(j.calls) < maxRecordedCalls {
		j.calls = append(j.calls, fmt.Sprintf(format, args...))
	}
}

func (j *journal) read() (int, []string) {
	j.lock.Lock()
	defer j.lock.Unlock()
	return j.commands, append([]string{}, j.calls...)
}

func (j *journal) Apply(log *raft.Log) any { return j.handle("apply", log) }

func (j *journal) handle(method string, log *raft.Log) any {
	if log.Type != raft.LogCommand {
		j.record("%s %d %s", method, log.Index, log.Type)
		return nil
	}
	check(j.faults.pass("apply"))
	text := string(log.Data[:min(len(log.Data), 16)])
	j.record("%s %d term=%d data=%s extensions=%s", method, log.Index, log.Term, text, log.Extensions)
	switch text {
	case "throw":
		panic("the FSM failed")
	case "stall":
		check(j.faults.pass("stall"))
	case "reject":
		return errors.New("rejected")
	}
	j.lock.Lock()
	defer j.lock.Unlock()
	j.commands++
	return j.commands
}

func (j *journal) Snapshot() (raft.FSMSnapshot, error) {
	j.record("snapshot")
	commands, _ := j.read()
	return journalSnapshot{j, commands}, nil
}

func (j *journal) Restore(reader io.ReadCloser) error {
	j.record("restore")
	if err := j.faults.pass("restore"); err != nil {
		return err
	}
	j.lock.Lock()
	defer j.lock.Unlock()
	return json.NewDecoder(reader).Decode(&j.commands)
}

type journalSnapshot struct {
	journal  *journal
	commands int
}

func (s journalSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.journal.faults.pass("persist"); err != nil {
		return err
	}
	_, err := fmt.Fprint(sink, s.commands)
	return err
}

func (s journalSnapshot) Release() { s.journal.record("release") }

type configurationJournal struct{ *journal }

func (j configurationJournal) StoreConfiguration(index uint64, c raft.Configuration) {
	j.record("storeConfiguration %d %v", index, c.Servers)
}

type batchingJournal struct{ configurationJournal }

func (j batchingJournal) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	for i, log := range logs {
		results[i] = j.handle("applyBatch", log)
	}
	return results
}

func (j *journal) as(kind string) raft.FSM {
	switch kind {
	case "configurationStore":
		return configurationJournal{j}
	case "batching":
		return batchingJournal{configurationJournal{j}}
	}
	return j
}
