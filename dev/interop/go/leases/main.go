// Command leases is a small Go service for the migration rehearsal in dev/interop/rehearsal, where
// port.ts is its port. It runs one server, whose data directory is its argument. It prints its
// address, and then answers one JSON call per line.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// call is Call in server.ts.
type call struct {
	Op      string
	Address string
	Path    string
	Body    string
}

type server struct {
	raft    *raft.Raft
	fsm     *fsm
	address raft.ServerAddress
}

func (s *server) run(c call) (any, error) {
	switch c.Op {
	case "bootstrap":
		self := raft.Server{ID: raft.ServerID(s.address), Address: s.address}
		if err := s.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error(); err != nil {
			return nil, err
		}
		<-s.raft.LeaderCh()
		return nil, nil
	case "barrier":
		return nil, s.raft.Barrier(0).Error()
	case "restore":
		store := must(raft.NewFileSnapshotStore(c.Path, 1, io.Discard))
		meta, reader, err := store.Open(must(store.List())[0].ID)
		if err != nil {
			return nil, err
		}
		defer reader.Close()
		return nil, s.raft.Restore(meta, reader, time.Minute)
	case "snapshot":
		return nil, s.raft.Snapshot().Error()
	case "addNonvoter":
		return nil, s.raft.AddNonvoter(raft.ServerID(c.Address), raft.ServerAddress(c.Address), 0, 0).Error()
	case "request":
		var request command
		if json.Unmarshal([]byte(c.Body), &request) != nil || request.Key == "" {
			return "bad request", nil
		}
		return s.propose(request)
	case "runTimer":
		return s.propose(command{Op: "sweep", TimeMs: time.Now().UnixMilli()})
	case "lastCommand":
		return s.fsm.lastCommand.Load(), nil
	case "dump":
		return s.fsm.dump(), nil
	}
	return nil, errors.New("unknown call")
}

func (s *server) propose(c command) (any, error) {
	future := s.raft.Apply(must(json.Marshal(c)), 0)
	if err := future.Error(); err != nil {
		return nil, err
	}
	return future.Response(), nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	transport := must(raft.NewTCPTransport("127.0.0.1:0", nil, 3, time.Minute, io.Discard))
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(transport.LocalAddr())
	config.Logger = hclog.New(&hclog.LoggerOptions{Level: hclog.Info})
	timeout := 50 * time.Millisecond
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout
	store := raft.NewInmemStore()
	snapshots := must(raft.NewFileSnapshotStore(os.Args[1], 1, io.Discard))
	s := &server{fsm: newFSM(), address: transport.LocalAddr()}
	s.raft = must(raft.NewRaft(config, s.fsm, store, store, snapshots, transport))
	fmt.Println(s.address)

	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var c call
		if input.Decode(&c) != nil {
			return
		}
		result, err := s.run(c)
		reply := map[string]any{"result": result}
		if err != nil {
			reply["error"] = err.Error()
		}
		must(0, output.Encode(reply))
	}
}
