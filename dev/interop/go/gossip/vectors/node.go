package main

import (
	"bytes"
	"encoding/hex"
	"io"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

var home = &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7946}

// A conn feeds `in` to memberlist and records what it writes.
type conn struct {
	in     *bytes.Reader
	out    bytes.Buffer
	closed chan struct{}
}

func newConn(in []byte) *conn {
	return &conn{in: bytes.NewReader(in), closed: make(chan struct{})}
}

func (c *conn) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *conn) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *conn) LocalAddr() net.Addr              { return home }
func (c *conn) RemoteAddr() net.Addr             { return home }
func (c *conn) SetDeadline(time.Time) error      { return nil }
func (c *conn) SetReadDeadline(time.Time) error  { return nil }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

func (c *conn) Close() error {
	select {
	case <-c.closed:
	default:
		close(c.closed)
	}
	return nil
}

// written waits for the connection to close and returns the bytes that memberlist sent.
func (c *conn) written() []byte {
	<-c.closed
	return c.out.Bytes()
}

// A network is a fake transport that injects packets and records what memberlist sends.
type network struct {
	packets chan *memberlist.Packet
	streams chan net.Conn
	sent    chan []byte
	dialed chan *conn
}

func (n *network) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return home.IP.To4(), home.Port, nil
}

func (n *network) WriteTo(b []byte, _ string) (time.Time, error) {
	n.sent <- bytes.Clone(b)
	return time.Now(), nil
}

func (n *network) DialTimeout(string, time.Duration) (net.Conn, error) {
	c := newConn(nil)
	n.dialed <- c
	return c, nil
}

func (n *network) PacketCh() <-chan *memberlist.Packet { return n.packets }
func (n *network) StreamCh() <-chan net.Conn           { return n.streams }
func (n *network) Shutdown() error                     { return nil }

// An application supplies the payloads for acks and push/pulls.
type application struct{ payload, state []byte }

func (a application) AckPayload() []byte                                         { return a.payload }
func (a application) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {}
func (a application) NodeMeta(int) []byte                                        { return []byte("meta") }
func (a application) NotifyMsg([]byte)                                           {}
func (a application) GetBroadcasts(int, int) [][]byte                            { return nil }
func (a application) LocalState(bool) []byte                                     { return a.state }
func (a application) MergeRemoteState([]byte, bool)                              {}

// A node is a memberlist on an isolated network, with background activity disabled.
type node struct {
	*memberlist.Memberlist
	network *network
}

func start(configure func(*memberlist.Config)) *node {
	n := &network{
		packets: make(chan *memberlist.Packet),
		streams: make(chan net.Conn),
		sent:    make(chan []byte, 1000),
		dialed: make(chan *conn, 1000),
	}
	config := memberlist.DefaultLANConfig()
	config.Name = "go-1"
	config.Transport = n
	config.LogOutput = io.Discard
	config.EnableCompression = false
	config.RetransmitMult = 1
	config.GossipInterval = 0
	config.PushPullInterval = 0
	config.ProbeInterval = time.Hour
	config.ProbeTimeout = time.Millisecond
	if configure != nil {
		configure(config)
	}
	list, err := memberlist.Create(config)
	must(err)
	return &node{list, n}
}

// receive hands a packet to memberlist.
func (n *node) receive(packet []byte) {
	n.network.packets <- &memberlist.Packet{Buf: packet, From: home, Timestamp: time.Now()}
}

// respond returns memberlist's response to a stream of these bytes.
func (n *node) respond(request []byte) []byte {
	c := newConn(request)
	n.network.streams <- c
	return c.written()
}

// awaitUpdate waits until memberlist piggybacks an update about a member on an ack.
func (n *node) awaitUpdate(kind byte, name string) []byte {
	for {
		n.receive(encode(pingMsg, fields{"SeqNo": 1, "Node": "go-1"}))
		for _, part := range split(<-n.network.sent) {
			if part[0] == kind && describe(part, false).Fields["Node"] == hex.EncodeToString([]byte(name)) {
				return part
			}
		}
		time.Sleep(time.Millisecond)
	}
}

// rebroadcast injects an update about a member and waits until memberlist gossips it.
func (n *node) rebroadcast(kind byte, update fields) []byte {
	n.receive(encode(kind, update))
	return n.awaitUpdate(kind, update["Node"].(string))
}
