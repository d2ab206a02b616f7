package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The same values as in quorate-node.ts.
const (
	timeout       = 5 * time.Second
	commitTimeout = 20 * time.Millisecond
)

type overrides struct {
	BatchApplyCh       bool
	LeaderLeaseTimeout int
}

type node struct {
	raft      *raft.Raft
	lease     time.Duration
	transport *raft.InmemTransport
	store     faultyStore
	snapshots *raft.InmemSnapshotStore
	journal   *journal
	observed  chan raft.Observation

	lock         sync.Mutex
	observations []string
	log          []byte
}

// Write receives the node's log output.
func (n *node) Write(text []byte) (int, error) {
	n.lock.Lock()
	defer n.lock.Unlock()
	n.log = append(n.log, text...)
	return len(text), nil
}

// cluster holds the nodes of one script. A node's address is its ID.
type cluster struct {
	lock  sync.Mutex
	nodes map[string]*node
}

func configuration(ids []string) (c raft.Configuration) {
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

func (c *cluster) start(r request) {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(r.Node)
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour
	conf.LeaderLeaseTimeout, conf.CommitTimeout = timeout, commitTimeout
	conf.BatchApplyCh = r.Config.BatchApplyCh
	if r.Config.LeaderLeaseTimeout > 0 {
		conf.LeaderLeaseTimeout = milliseconds(r.Config.LeaderLeaseTimeout)
	}

	faults := newFaults()
	n := &node{
		lease:     conf.LeaderLeaseTimeout,
		store:     faultyStore{raft.NewInmemStore(), faults},
		snapshots: raft.NewInmemSnapshotStore(),
		journal:   &journal{faults: faults},
		observed:  make(chan raft.Observation, 4096),
	}
	conf.LogOutput = n
	if old := c.node(r.Node); r.Op == "restart" {
		n.store.InmemStore, n.snapshots = old.store.InmemStore, old.snapshots
	}
	_, n.transport = raft.NewInmemTransportWithTimeout(raft.ServerAddress(r.Node), timeout)
	if r.Servers != nil {
		check(raft.BootstrapCluster(conf, n.store, n.store, n.snapshots, n.transport, configuration(r.Servers)))
	}
	n.raft = must(raft.NewRaft(conf, n.journal.as(r.FSM), n.store, n.store, n.snapshots, n.transport))
	n.raft.RegisterObserver(raft.NewObserver(n.observed, false, nil))

	c.lock.Lock()
	defer c.lock.Unlock()
	c.nodes[r.Node] = n
	for _, other := range c.nodes {
		other.transport.Connect(n.transport.LocalAddr(), n.transport)
		n.transport.Connect(other.transport.LocalAddr(), other.transport)
	}
}

func (c *cluster) node(id string) *node {
	c.lock.Lock()
	defer c.lock.Unlock()
	return c.nodes[id]
}

func (c *cluster) disconnect(n *node) {
	c.lock.Lock()
	defer c.lock.Unlock()
	n.transport.DisconnectAll()
	for _, other := range c.nodes {
		other.transport.Disconnect(n.transport.LocalAddr())
	}
}

func (c *cluster) run(r request) any {
	n := c.node(r.Node)
	id, address, wait := raft.ServerID(r.Server), raft.ServerAddress(r.Server), milliseconds(r.Timeout)
	switch r.Op {
	case "start", "restart":
		c.start(r)
	case "campaign":
		conf := n.raft.ReloadableConfig()
		conf.HeartbeatTimeout, conf.ElectionTimeout = n.lease, n.lease
		check(n.raft.ReloadConfig(conf))
	case "block", "unblock", "failOnce":
		n.store.faults.set(r.Op, r.Name)
	case "inspect":
		return n.inspect()
	case "readLog":
		n.lock.Lock()
		defer n.lock.Unlock()
		return string(n.log)
	case "bootstrapCluster":
		return outcome(n.raft.BootstrapCluster(configuration(r.Servers)))
	case "apply":
		return applied(n.raft.Apply(command(r), wait))
	case "applyLog":
		log := raft.Log{Index: 99, Term: 99, Type: raft.LogBarrier, Data: command(r), Extensions: []byte(r.Extensions)}
		return applied(n.raft.ApplyLog(log, wait))
	case "applyMany":
		return n.applyMany(r)
	case "barrier":
		return outcome(n.raft.Barrier(wait))
	case "verifyLeader":
		return outcome(n.raft.VerifyLeader())
	case "addVoter":
		return indexed(n.raft.AddVoter(id, address, r.PrevIndex, wait))
	case "addNonvoter":
		return indexed(n.raft.AddNonvoter(id, address, r.PrevIndex, wait))
	case "demoteVoter":
		return indexed(n.raft.DemoteVoter(id, r.PrevIndex, wait))
	case "removeServer":
		return indexed(n.raft.RemoveServer(id, r.PrevIndex, wait))
	case "transfer":
		return outcome(n.raft.LeadershipTransferToServer(id, address))
	case "snapshot":
		return outcome(n.raft.Snapshot())
	case "restore":
		meta, reader, err := n.snapshots.Open(must(n.snapshots.List())[0].ID)
		check(err)
		defer reader.Close()
		watched := &watchedReader{Reader: reader}
		err = n.raft.Restore(meta, watched, wait)
		return object{"error": describe(err), "closedByNode": watched.closed}
	case "shutdown":
		defer c.disconnect(n)
		return outcome(n.raft.Shutdown())
	case "drainLeaderCh":
		return drain(n.raft.LeaderCh())
	case "requestVote":
		return n.requestVote(r)
	default:
		return runWithoutNode(r)
	}
	return nil
}

type watchedReader struct {
	io.Reader
	closed bool
}

func (r *watchedReader) Close() error {
	r.closed = true
	return nil
}

func command(r request) []byte {
	if r.Size > 0 {
		return bytes.Repeat([]byte("x"), r.Size)
	}
	if r.Data == nil {
		return nil
	}
	return []byte(*r.Data)
}

func outcome(future raft.Future) object { return object{"error": describe(future.Error())} }

func indexed(future raft.IndexFuture) object {
	result := outcome(future)
	if result["error"] == nil {
		result["index"] = future.Index()
	}
	return result
}

func applied(future raft.ApplyFuture) object {
	result := indexed(future)
	if result["error"] == nil {
		result["response"] = future.Response()
		if err, ok := future.Response().(error); ok {
			result["response"] = describe(err)
		}
	}
	return result
}

// applyMany makes every call before it waits for any, and returns the distinct errors.
func (n *node) applyMany(r request) []any {
	data := command(r)
	futures := make([]raft.ApplyFuture, r.Count)
	for i := range futures {
		futures[i] = n.raft.Apply(data, milliseconds(r.Timeout))
	}
	seen, errs := map[any]bool{nil: true}, []any{}
	for _, future := range futures {
		if err := describe(future.Error()); !seen[err] {
			seen[err] = true
			errs = append(errs, err)
		}
	}
	return errs
}

func (n *node) requestVote(r request) object {
	_, sender := raft.NewInmemTransportWithTimeout(raft.ServerAddress(r.Server), timeout)
	target := n.transport.LocalAddr()
	sender.Connect(target, n.transport)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(r.Server), Addr: []byte(r.Server)}
	args := raft.RequestVoteRequest{RPCHeader: header, Term: r.Term, LastLogIndex: r.LastIndex, LastLogTerm: r.LastTerm}
	var response raft.RequestVoteResponse
	check(sender.RequestVote(raft.ServerID(target), target, &args, &response))
	return object{"granted": response.Granted, "term": response.Term}
}

func drain(channel <-chan bool) object {
	values := []bool{}
	for {
		select {
		case value, open := <-channel:
			if !open {
				return object{"values": values, "closed": true}
			}
			values = append(values, value)
		default:
			return object{"values": values, "closed": false}
		}
	}
}

func describeObservation(data any) string {
	switch data := data.(type) {
	case raft.RaftState:
		return "RaftState " + data.String()
	case raft.LeaderObservation:
		return fmt.Sprintf("LeaderObservation id=%s address=%s", data.LeaderID, data.LeaderAddr)
	case raft.PeerObservation:
		return fmt.Sprintf("PeerObservation %v removed=%t", data.Peer, data.Removed)
	case raft.RequestVoteRequest:
		return fmt.Sprintf("RequestVoteRequest term=%d transfer=%t", data.Term, data.LeadershipTransfer)
	case raft.RequestPreVoteRequest:
		return "RequestPreVoteRequest"
	case raft.FailedHeartbeatObservation:
		return fmt.Sprintf("FailedHeartbeatObservation %s", data.PeerID)
	case raft.ResumedHeartbeatObservation:
		return fmt.Sprintf("ResumedHeartbeatObservation %s", data.PeerID)
	}
	return fmt.Sprintf("%T", data)
}

// inspect returns NodeView in driver.ts.
func (n *node) inspect() object {
	n.lock.Lock()
	defer n.lock.Unlock()
	state := n.raft.State()
	for len(n.observed) > 0 {
		n.observations = append(n.observations, describeObservation((<-n.observed).Data))
	}
	snapshots := []string{}
	for _, meta := range must(n.snapshots.List()) {
		snapshots = append(snapshots, fmt.Sprintf("%s index=%d term=%d size=%d configuration=%v at %d",
			meta.ID, meta.Index, meta.Term, meta.Size, meta.Configuration.Servers, meta.ConfigurationIndex))
	}
	var lastContact int64
	if contact := n.raft.LastContact(); !contact.IsZero() {
		lastContact = contact.UnixMilli()
	}
	_, leader := n.raft.LeaderWithID()
	commands, calls := n.journal.read()
	return object{
		"state":         state.String(),
		"text":          n.raft.String(),
		"term":          n.raft.CurrentTerm(),
		"storedTerm":    must(n.store.GetUint64([]byte("CurrentTerm"))),
		"leader":        leader,
		"leaderAddress": n.raft.Leader(),
		"lastIndex":     n.raft.LastIndex(),
		"appliedIndex":  n.raft.AppliedIndex(),
		"lastContact":   lastContact,
		"servers":       fmt.Sprint(n.raft.GetConfiguration().Configuration().Servers),
		"snapshots":     snapshots,
		"commands":      commands,
		"calls":         calls,
		"observations":  append([]string{}, n.observations...),
		"blockedCalls":  n.store.faults.blockedCalls(),
		"fatal":         nil,
	}
}
