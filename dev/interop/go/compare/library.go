package main

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

var sentinels = map[string]error{
	"ErrAbortedByRestore":                raft.ErrAbortedByRestore,
	"ErrCantBootstrap":                   raft.ErrCantBootstrap,
	"ErrEnqueueTimeout":                  raft.ErrEnqueueTimeout,
	"ErrLeader":                          raft.ErrLeader,
	"ErrLeadershipLost":                  raft.ErrLeadershipLost,
	"ErrLeadershipTransferInProgress":    raft.ErrLeadershipTransferInProgress,
	"ErrLogNotFound":                     raft.ErrLogNotFound,
	"ErrNothingNewToSnapshot":            raft.ErrNothingNewToSnapshot,
	"ErrNotLeader":                       raft.ErrNotLeader,
	"ErrNotVoter":                        raft.ErrNotVoter,
	"ErrPipelineReplicationNotSupported": raft.ErrPipelineReplicationNotSupported,
	"ErrPipelineShutdown":                raft.ErrPipelineShutdown,
	"ErrRaftShutdown":                    raft.ErrRaftShutdown,
	"ErrTransportShutdown":               raft.ErrTransportShutdown,
	"ErrUnsupportedProtocol":             raft.ErrUnsupportedProtocol,
}

// describe returns the name of a sentinel error, the message of any other error, or nil.
func describe(err error) any {
	if err == nil {
		return nil
	}
	for name, sentinel := range sentinels {
		if err == sentinel {
			return name
		}
	}
	return err.Error()
}

// pipelineCalls counts the calls that fillPipeline has started.
var pipelineCalls atomic.Int64

func runWithoutNode(r request) any {
	switch r.Op {
	case "constants":
		return constants()
	case "readPeersJSON", "readConfigJSON":
		read := raft.ReadPeersJSON
		if r.Op == "readConfigJSON" {
			read = raft.ReadConfigJSON
		}
		c, err := read(r.Path)
		if err != nil {
			return object{"error": describe(err)}
		}
		return fmt.Sprint(c.Servers)
	case "useInmemStore":
		return useInmemStore()
	case "useInmemTransport":
		return useInmemTransport()
	case "receiveFromClosedChannel":
		channel := make(chan bool, 1)
		channel <- true
		close(channel)
		return []object{drain(channel), drain(channel)}
	case "fillPipeline":
		fillPipeline(r.Address)
		return nil
	case "pipelineCalls":
		return pipelineCalls.Load()
	}
	check(fmt.Errorf("unknown op %q", r.Op))
	return nil
}

func names[T interface {
	~int | ~uint8 | ~uint32
	fmt.Stringer
}](count T) (all []string) {
	for value := T(0); value < count; value++ {
		all = append(all, value.String())
	}
	return all
}

func constants() object {
	messages := object{}
	for name, err := range sentinels {
		messages[name] = err.Error()
	}
	c := raft.DefaultConfig()
	return object{
		"errors":    messages,
		"states":    names(raft.Shutdown + 1),
		"logTypes":  names(raft.LogConfiguration + 1),
		"suffrages": names(raft.Staging + 1),
		"changes":   names(raft.Promote + 1),
		"defaultConfig": object{
			"protocolVersion":          c.ProtocolVersion,
			"heartbeatTimeout":         c.HeartbeatTimeout.Milliseconds(),
			"electionTimeout":          c.ElectionTimeout.Milliseconds(),
			"commitTimeout":            c.CommitTimeout.Milliseconds(),
			"leaderLeaseTimeout":       c.LeaderLeaseTimeout.Milliseconds(),
			"snapshotInterval":         c.SnapshotInterval.Milliseconds(),
			"snapshotThreshold":        c.SnapshotThreshold,
			"trailingLogs":             c.TrailingLogs,
			"maxAppendEntries":         c.MaxAppendEntries,
			"batchApplyCh":             c.BatchApplyCh,
			"shutdownOnRemove":         c.ShutdownOnRemove,
			"localID":                  c.LocalID,
			"logLevel":                 c.LogLevel,
			"noSnapshotRestoreOnStart": c.NoSnapshotRestoreOnStart,
			"preVoteDisabled":          c.PreVoteDisabled,
			"noLegacyTelemetry":        c.NoLegacyTelemetry,
		},
	}
}

func useInmemStore() object {
	store := raft.NewInmemStore()
	bounds := func() []uint64 { return []uint64{must(store.FirstIndex()), must(store.LastIndex())} }
	_, missingKey := store.Get([]byte("missing"))
	empty := object{
		"bounds":        bounds(),
		"missingLog":    describe(store.GetLog(1, &raft.Log{})),
		"missingKey":    describe(missingKey),
		"missingNumber": must(store.GetUint64([]byte("missing"))),
	}
	result := object{"empty": empty}
	check(store.StoreLogs([]*raft.Log{{Index: 3}, {Index: 4}, {Index: 5}, {Index: 6}}))
	result["stored"] = bounds()
	check(store.DeleteRange(3, 3))
	check(store.DeleteRange(6, 6))
	result["trimmed"] = bounds()
	check(store.DeleteRange(4, 5))
	result["cleared"] = bounds()

	faults := newFaults()
	faults.set("failOnce", "log")
	cache := must(raft.NewLogCache(4, faultyStore{store, faults}))
	result["cacheError"] = describe(cache.StoreLogs([]*raft.Log{{Index: 7}}))
	return result
}

func useInmemTransport() object {
	_, a := raft.NewInmemTransportWithTimeout("a", 10*time.Millisecond)
	_, b := raft.NewInmemTransport("b")
	send := func() any {
		return describe(a.AppendEntries("b", "b", &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}))
	}
	result := object{"disconnected": send(), "capacity": cap(b.Consumer())}
	a.Connect("b", b)
	result["noResponse"] = send()
	for len(b.Consumer()) < cap(b.Consumer()) {
		send()
	}
	result["full"] = send()
	result["pipelined"] = usePipeline()
	return result
}

// usePipeline responds to three requests in reverse, and returns the terms of the futures in order.
func usePipeline() (terms []uint64) {
	_, a := raft.NewInmemTransportWithTimeout("a", time.Minute)
	_, b := raft.NewInmemTransport("b")
	a.Connect("b", b)
	pipeline := must(a.AppendEntriesPipeline("b", "b"))
	defer pipeline.Close()
	var received []raft.RPC
	for term := uint64(1); term <= 3; term++ {
		must(pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: term}, &raft.AppendEntriesResponse{}))
		received = append([]raft.RPC{<-b.Consumer()}, received...)
	}
	for _, rpc := range received {
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	}
	for range received {
		terms = append(terms, (<-pipeline.Consumer()).Request().Term)
	}
	return terms
}

// fillPipeline sends requests in the background to a server that never responds.
func fillPipeline(address string) {
	logger := hclog.New(&hclog.LoggerOptions{Output: io.Discard})
	config := &raft.NetworkTransportConfig{MaxPool: 1, MaxRPCsInFlight: 0, Timeout: time.Hour, Logger: logger}
	transport := must(raft.NewTCPTransportWithConfig("127.0.0.1:0", nil, config))
	pipeline := must(transport.AppendEntriesPipeline("b", raft.ServerAddress(address)))
	go func() {
		for err := error(nil); err == nil; {
			pipelineCalls.Add(1)
			_, err = pipeline.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		}
	}()
}
