package main

import (
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// faults lets a script block or fail a node's store and FSM at named points.
type faults struct {
	lock    sync.Mutex
	gates   map[string]chan struct{}
	failing map[string]bool
	blocked int
}

func newFaults() *faults {
	return &faults{gates: map[string]chan struct{}{}, failing: map[string]bool{}}
}

func (f *faults) set(op, name string) {
	f.lock.Lock()
	defer f.lock.Unlock()
	switch op {
	case "block":
		f.gates[name] = make(chan struct{})
	case "unblock":
		close(f.gates[name])
		delete(f.gates, name)
	case "failOnce":
		f.failing[name] = true
	}
}

// pass waits while the point is blocked, and returns an error if the point must fail.
func (f *faults) pass(name string) error {
	f.lock.Lock()
	defer f.lock.Unlock()
	if gate := f.gates[name]; gate != nil {
		f.blocked++
		f.lock.Unlock()
		<-gate
		f.lock.Lock()
		f.blocked--
	}
	if f.failing[name] {
		delete(f.failing, name)
		return errors.New("injected failure")
	}
	return nil
}

func (f *faults) blockedCalls() int {
	f.lock.Lock()
	defer f.lock.Unlock()
	return f.blocked
}

type faultyStore struct {
	*raft.InmemStore
	faults *faults
}

func (s faultyStore) StoreLogs(logs []*raft.Log) error {
	if err := s.faults.pass("log"); err != nil {
		return err
	}
	return s.InmemStore.StoreLogs(logs)
}

func (s faultyStore) SetUint64(key []byte, value uint64) error {
	if err := s.faults.pass("stable"); err != nil {
		return err
	}
	return s.InmemStore.SetUint64(key, value)
}
