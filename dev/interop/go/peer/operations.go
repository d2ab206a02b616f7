package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

const (
	leaderID     = "a"
	firstCommand = 2
	fillBatch    = 64
	scatter      = 2654435761
)

// task is the argument of "peer operation", which mirrors dev/bench/operations. The process
// measures one operation and exits, so it panics on any error.
type task struct {
	Operation, Store, Address, Data, Scratch string
	Count, EntryBytes, Calls, WarmUpCalls    int
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func timed(run func()) object {
	start, cpu := time.Now(), cpuSeconds()
	run()
	return object{"cpuMs": (cpuSeconds() - cpu) * 1000, "elapsedMs": time.Since(start).Seconds() * 1000}
}

func (t *task) timedCalls(call func(number int)) object {
	run := func(first, count int) {
		for number := range count {
			call(first + number)
		}
	}
	run(0, t.WarmUpCalls)
	return timed(func() { run(t.WarmUpCalls, t.Calls) })
}

func (o object) withWork(format string, values ...any) object {
	o["work"] = fmt.Sprintf(format, values...)
	return o
}

// counter counts commands and bytes. It expects count commands, and its snapshot has count MiB.
type counter struct {
	count, commands, bytes int
	buffer                 []byte
	done                   chan struct{}
}

func newCounter(count int) *counter {
	return &counter{count: count, buffer: bytes.Repeat([]byte("x"), 1<<20), done: make(chan struct{}, 2)}
}

func (c *counter) Apply(log *raft.Log) any {
	c.bytes += len(log.Data)
	if c.commands++; c.commands == c.count {
		c.done <- struct{}{}
	}
	return nil
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return c, nil }

func (c *counter) Release() {}

func (c *counter) Persist(sink raft.SnapshotSink) error {
	for range c.count {
		must(sink.Write(c.buffer))
	}
	return sink.Close()
}

func (c *counter) Restore(reader io.ReadCloser) error {
	// On its own, io.Discard would read only 8 KiB per system call.
	c.bytes = int(must(io.CopyBuffer(struct{ io.Writer }{io.Discard}, reader, c.buffer[:256<<10])))
	c.done <- struct{}{}
	return nil
}

func (c *counter) addWork(cost object) object {
	return cost.withWork("%d commands, %d bytes", c.commands, c.bytes)
}

func operationConfig(id string, timeoutMs int) *raft.Config {
	o := &options{id: id, config: fmt.Sprintf(`{"heartbeatTimeout": %[1]d, "electionTimeout": %[1]d,
		"leaderLeaseTimeout": %[1]d, "snapshotThreshold": 2147483648, "trailingLogs": 0,
		"noLegacyTelemetry": true}`, timeoutMs)}
	return must(o.raftConfig(hclog.New(&hclog.LoggerOptions{Level: hclog.Error})))
}

func (t *task) openStore(data string) store {
	check(os.MkdirAll(data, 0o755))
	return must(openStore(t.Store, filepath.Join(data, "raft"), false))
}

func (t *task) startServer(id string, timeoutMs int, fsm raft.FSM) (*raft.Raft, raft.Server) {
	data, bind := filepath.Join(t.Scratch, id), "127.0.0.1:0"
	if id == leaderID {
		bind = t.Address
		if t.EntryBytes > 0 {
			data = t.Data
		}
	}
	s := t.openStore(data)
	snapshots := must(raft.NewFileSnapshotStore(data, 1, io.Discard))
	transport := must(raft.NewTCPTransport(bind, nil, 3, 10*time.Second, io.Discard))
	r := must(raft.NewRaft(operationConfig(id, timeoutMs), fsm, must(cached(512, s)), s, snapshots, transport))
	return r, raft.Server{ID: raft.ServerID(id), Address: transport.LocalAddr()}
}

func awaitLeadership(r *raft.Raft) {
	<-r.LeaderCh()
	check(r.Barrier(0).Error())
	c := r.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = time.Second, time.Second
	check(r.ReloadConfig(c))
}

func (t *task) startLeader(fsm raft.FSM) *raft.Raft {
	r, server := t.startServer(leaderID, 20, fsm)
	if t.EntryBytes == 0 {
		check(r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{server}}).Error())
	}
	awaitLeadership(r)
	return r
}

func (t *task) fill() object {
	s := t.openStore(t.Data)
	_, transport := raft.NewInmemTransport("")
	servers := raft.Configuration{Servers: []raft.Server{{ID: leaderID, Address: raft.ServerAddress(t.Address)}}}
	check(raft.BootstrapCluster(operationConfig(leaderID, 1000), s, s, raft.NewInmemSnapshotStore(), transport, servers))
	data := bytes.Repeat([]byte("x"), t.EntryBytes)
	for at := 0; at < t.Count; at += fillBatch {
		logs := make([]*raft.Log, min(fillBatch, t.Count-at))
		for i := range logs {
			logs[i] = &raft.Log{Index: uint64(firstCommand + at + i), Term: 1, Data: data}
		}
		check(s.StoreLogs(logs))
	}
	check(s.(io.Closer).Close())
	return object{}
}

func (t *task) readLogs(step uint32) object {
	s, sum := t.openStore(t.Data), 0
	var log raft.Log
	cost := t.timedCalls(func(call int) {
		check(s.GetLog(uint64(firstCommand+int(uint32(call)*step)%t.Count), &log))
		sum += int(log.Index) + len(log.Data)
	})
	return cost.withWork("checksum %d", sum)
}

func (t *task) timeJoin(leader *raft.Raft) object {
	fsm := newCounter(t.Count)
	_, server := t.startServer("b", 1000, fsm)
	cost := timed(func() {
		check(leader.AddNonvoter(server.ID, server.Address, 0, 0).Error())
		<-fsm.done
	})
	check(leader.RemoveServer(server.ID, 0, 0).Error())
	return fsm.addWork(cost)
}

func (t *task) startWithSnapshot(fsm raft.FSM) (*raft.Raft, raft.SnapshotFuture) {
	r := t.startLeader(fsm)
	check(r.Apply([]byte{0}, 0).Error())
	snapshot := r.Snapshot()
	check(snapshot.Error())
	return r, snapshot
}

func (t *task) callLeader(call func(*node) error) object {
	t.Store = "inmem"
	r, leader := t.startServer(leaderID, 500, newCounter(0))
	servers := []raft.Server{leader}
	for len(servers) < t.Count {
		_, follower := t.startServer(fmt.Sprint("follower", len(servers)), 5000, newCounter(0))
		servers = append(servers, follower)
	}
	check(r.BootstrapCluster(raft.Configuration{Servers: servers}).Error())
	awaitLeadership(r)
	n := &node{raft: r}
	cost := t.timedCalls(func(int) { check(call(n)) })
	return cost.withWork("%d calls, last index %d", t.Calls, r.LastIndex())
}

type userRecord struct {
	ID, At      int
	Name, Email string
	Score       float64
	Tags        []string
}

func (t *task) timeCodec() object {
	handle := &codec.MsgpackHandle{}
	var records, decoded []userRecord
	for id := range t.Count {
		name, email := fmt.Sprint("user number ", id), fmt.Sprint("u", id, "@example.com")
		records = append(records, userRecord{id, 1800000000, name, email, float64(id) + 0.5, []string{"red", "green"}})
	}
	var data []byte
	encode := func(int) {
		data = nil
		check(codec.NewEncoderBytes(&data, handle).Encode(records))
	}
	decode := func(int) {
		decoded = nil
		check(codec.NewDecoderBytes(data, handle).Decode(&decoded))
	}
	encode(0)
	cost := t.timedCalls(map[string]func(int){"encode": encode, "decode": decode}[t.Operation])
	decode(0)
	sum := 0
	for _, r := range decoded {
		sum += r.ID + len(r.Name) + len(r.Email) + int(2*r.Score) + len(strings.Join(r.Tags, "")) + r.At
	}
	return cost.withWork("checksum %d", sum)
}

func (t *task) run() object {
	fsm := newCounter(t.Count)
	switch t.Operation {
	case "fill":
		return t.fill()
	case "getLog":
		return t.readLogs(1)
	case "getRandomLog":
		return t.readLogs(scatter)
	case "replay":
		return fsm.addWork(timed(func() { t.startLeader(fsm) }))
	case "catchUp":
		return t.timeJoin(t.startLeader(fsm))
	case "installSnapshot":
		r, _ := t.startWithSnapshot(fsm)
		return t.timeJoin(r)
	case "restoreSnapshot":
		r, snapshot := t.startWithSnapshot(fsm)
		return fsm.addWork(timed(func() {
			meta, reader, err := snapshot.Open()
			check(err)
			check(r.Restore(meta, reader, 0))
		}))
	case "barrier":
		return t.callLeader(func(n *node) error { return n.raft.Barrier(0).Error() })
	case "verifyLeader":
		return t.callLeader(func(n *node) error { return n.raft.VerifyLeader().Error() })
	case "readIndex":
		return t.callLeader((*node).linearRead)
	case "encode", "decode":
		return t.timeCodec()
	}
	panic("unknown operation " + t.Operation)
}

func runOperation(argument string) {
	t := &task{}
	check(json.Unmarshal([]byte(argument), t))
	newPrinter(os.Stdout).print(t.run())
}
