package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

type lease struct {
	Data      []byte `json:",omitempty"`
	ExpiresMs int64  `json:",omitempty"`
}

// command puts or deletes a lease, or sweeps those that have expired.
type command struct {
	Op     string
	Key    string `json:",omitempty"`
	TimeMs int64  `json:",omitempty"`
	lease
}

type state struct {
	Leases map[string]lease
	// Ended lists the deleted and expired keys. It is nil, and so null in JSON, until there is one.
	Ended   []string
	SweptMs int64
}

type fsm struct {
	lock        sync.Mutex
	state       state
	lastCommand atomic.Uint64
}

func newFSM() *fsm {
	return &fsm{state: state{Leases: map[string]lease{}}}
}

func (f *fsm) Apply(log *raft.Log) any {
	defer f.lastCommand.Store(log.Index)
	f.lock.Lock()
	defer f.lock.Unlock()
	var c command
	if json.Unmarshal(log.Data, &c) != nil {
		return "bad command"
	}
	switch c.Op {
	case "put":
		f.state.Leases[c.Key] = c.lease
	case "delete":
		if _, exists := f.state.Leases[c.Key]; !exists {
			return "not found"
		}
		f.end(c.Key)
	case "sweep":
		f.state.SweptMs = c.TimeMs
		for _, key := range slices.Sorted(maps.Keys(f.state.Leases)) {
			if expiry := f.state.Leases[key].ExpiresMs; expiry != 0 && expiry <= c.TimeMs {
				f.end(key)
			}
		}
	default:
		return "bad command"
	}
	return "ok"
}

func (f *fsm) end(key string) {
	delete(f.state.Leases, key)
	f.state.Ended = append(f.state.Ended, key)
}

func (f *fsm) dump() []string {
	f.lock.Lock()
	defer f.lock.Unlock()
	lines := []string{fmt.Sprint("swept ", f.state.SweptMs)}
	for _, key := range f.state.Ended {
		lines = append(lines, fmt.Sprintf("ended %x", key))
	}
	for _, key := range slices.Sorted(maps.Keys(f.state.Leases)) {
		lease := f.state.Leases[key]
		lines = append(lines, fmt.Sprintf("lease %x %x %d", key, lease.Data, lease.ExpiresMs))
	}
	return lines
}

func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.lock.Lock()
	defer f.lock.Unlock()
	encoded, err := json.Marshal(f.state)
	return snapshot(encoded), err
}

func (f *fsm) Restore(reader io.ReadCloser) error {
	var restored state
	if err := json.NewDecoder(reader).Decode(&restored); err != nil {
		return err
	}
	f.lock.Lock()
	defer f.lock.Unlock()
	f.state = restored
	return nil
}

type snapshot []byte

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}
