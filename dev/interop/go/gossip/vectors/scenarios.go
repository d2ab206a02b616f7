package main

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

var versions = []byte{1, 5, 2, 2, 5, 5}

func aliveFields(name string, incarnation int) fields {
	return fields{
		"Node": name, "Incarnation": incarnation, "Addr": []byte{10, 0, 0, 7}, "Port": 7946,
		"Meta": []byte(nil), "Vsn": versions,
	}
}

// updates returns vectors for the gossiped messages: alive, suspect and dead.
func updates() []vector {
	n := start(nil)
	defer n.Shutdown()
	all := []vector{plainPacket("alive: itself, without metadata", n.awaitUpdate(aliveMsg, "go-1"))}
	pass := func(name string, kind byte, values fields) {
		all = append(all, plainPacket(name, n.rebroadcast(kind, values)))
	}
	v6 := aliveFields("IPv6", 200)
	v6["Addr"], v6["Meta"] = []byte(net.ParseIP("fe80::1")), []byte("tags")
	pass("alive: IPv6", aliveMsg, v6)
	large := aliveFields(strings.Repeat("größte", 20), 4_294_967_290)
	large["Meta"], large["Port"] = bytes.Repeat([]byte{255}, 512), 65_535
	pass("alive: the largest values", aliveMsg, large)
	for _, incarnation := range []int{127, 128, 65_536} {
		name := fmt.Sprint("c", incarnation)
		pass("alive: incarnation "+name[1:], aliveMsg, aliveFields(name, incarnation))
		accusation := fields{"Incarnation": incarnation, "Node": name, "From": "b"}
		pass("suspect: incarnation "+name[1:], suspectMsg, accusation)
		pass("dead: incarnation "+name[1:], deadMsg, accusation)
	}
	return all
}

// pings returns vectors for the failure detector's messages.
func pings() []vector {
	n := start(func(config *memberlist.Config) {
		config.Ping = application{payload: []byte("coordinate")}
	})
	defer n.Shutdown()
	var all []vector
	add := func(name string) { all = append(all, plainPacket(name, <-n.network.sent)) }
	n.receive(encode(pingMsg, fields{"SeqNo": 70_000, "Node": "go-1"}))
	add("compound: ack with payload, alive")
	n.receive(encode(indirectPingMsg, fields{
		"SeqNo": 300, "Target": []byte{10, 0, 0, 7}, "Port": 7946, "Node": "b", "Nack": true,
	}))
	add("ping")
	add("nack")
	plain := start(nil)
	defer plain.Shutdown()
	plain.rebroadcast(aliveMsg, aliveFields("b", 1))
	plain.rebroadcast(aliveMsg, aliveFields("c", 1))
	plain.receive(encode(pingMsg, fields{"SeqNo": 1, "Node": "go-1"}))
	all = append(all, plainPacket("ack without payload", <-plain.network.sent))
	return append(all, probe()...)
}

// probe waits for an unacknowledged probe of member c.
func probe() []vector {
	for {
		n := start(func(config *memberlist.Config) { config.ProbeInterval = 20 * time.Millisecond })
		for _, name := range []string{"b", "c"} {
			n.receive(encode(aliveMsg, aliveFields(name, 1)))
		}
		direct := split(<-n.network.sent)[0]
		indirect := split(<-n.network.sent)[0]
		stream := (<-n.network.dialed).written()
		must(n.Shutdown())
		// Probe order is random, and the first probes may precede the members' arrival.
		isFirst := indirect[0] == indirectPingMsg && describe(direct, false).Fields["SeqNo"] == int64(1)
		if isFirst && describe(direct, false).Fields["Node"] == hex.EncodeToString([]byte("c")) {
			return []vector{
				plainPacket("indirect ping", indirect),
				plainStream("ping in a stream", "request", stream),
			}
		}
	}
}

// streams returns vectors for the TCP exchanges.
func streams() []vector {
	ping := encode(pingMsg, fields{"SeqNo": 5, "Node": "go-1"})
	n := start(nil)
	defer n.Shutdown()
	all := []vector{
		plainStream("ack in a stream", "answer", n.respond(ping)),
		plainStream("error", "answer", n.respond([]byte{10, 0, 0, 0, 1, 0})),
	}
	for _, size := range []int{0, 5, 200} {
		go n.SendReliable(&memberlist.Node{Name: "b"}, bytes.Repeat([]byte{7}, size))
		name := fmt.Sprintf("user message of %d bytes", size)
		all = append(all, plainStream(name, "request", (<-n.network.dialed).written()))
	}
	return append(all, pushPulls()...)
}

// pushPulls returns vectors for member lists. Go shuffles them, so it retries for a fixed order.
func pushPulls() []vector {
	for {
		n := start(func(config *memberlist.Config) {
			config.Delegate = application{state: bytes.Repeat([]byte("state"), 50)}
		})
		n.rebroadcast(aliveMsg, aliveFields("suspect", 2))
		n.rebroadcast(suspectMsg, fields{"Incarnation": 2, "Node": "suspect", "From": "b"})
		n.rebroadcast(aliveMsg, aliveFields("zone", 300))
		n.rebroadcast(deadMsg, fields{"Incarnation": 300, "Node": "zone", "From": "zone"})
		go n.Join([]string{"127.0.0.1:1"})
		request := (<-n.network.dialed).written()
		answer := n.respond(encode(pushPullMsg, fields{"Nodes": 0, "UserStateLen": 0, "Join": false}))
		must(n.Shutdown())
		at := func(name string) int { return bytes.Index(request, []byte(name)) }
		if at("suspect") < at("zone") {
			return []vector{
				plainStream("push/pull to join", "request", request),
				plainStream("push/pull as an answer", "answer", answer),
			}
		}
	}
}

// layers returns vectors for user messages in each kind of envelope.
func layers() []vector {
	var all []vector
	text := []byte(strings.Repeat("what is said again and again is compressed. ", 4))
	for i := range 16 {
		v := vector{Name: fmt.Sprint("layers ", i), Compress: i&4 > 0, Checksum: i&8 > 0}
		v.Key = strings.Repeat(fmt.Sprintf("%02x", i), []int{0, 16, 24, 32}[i%4])
		v.Label = strings.Repeat("blue", i%3)
		all = append(all, wrap(v, 2, text)...)
	}
	// Large enough to overflow the compressor's code table.
	noise := make([]byte, 4_500)
	for i, state := 0, uint32(1); i < len(noise); i++ {
		state = state*1_664_525 + 1_013_904_223
		noise[i] = byte(state >> 24)
	}
	all = append(all, wrap(vector{Name: "compressed noise", Compress: true}, 2, noise)[1])
	padded := vector{Name: "encrypted with padding", Key: strings.Repeat("aa", 16)}
	return append(all, wrap(padded, 1, []byte("protocol version 1"))...)
}

// wrap returns a user message as a packet and as a stream, with the layers that v specifies.
func wrap(v vector, protocol uint8, text []byte) []vector {
	n := start(func(config *memberlist.Config) {
		config.EnableCompression, config.Label, config.ProtocolVersion = v.Compress, v.Label, protocol
		config.SecretKey, _ = hex.DecodeString(v.Key)
	})
	defer n.Shutdown()
	// Checksums are sent to members that support protocol version 5.
	peer := &memberlist.Node{Name: "b", Addr: home.IP, Port: 1, PMax: 4}
	if v.Checksum {
		peer.PMax = 5
	}
	must(n.SendBestEffort(peer, text))
	packet, stream := v, v
	packet.Via, packet.Hex = "packet", hex.EncodeToString(<-n.network.sent)
	packet.Messages = []message{describe(append([]byte{userMsg}, text...), false)}
	go n.SendReliable(peer, text)
	stream.Via, stream.Hex = "request", hex.EncodeToString((<-n.network.dialed).written())
	body := append(encode(userMsg, fields{"UserMsgLen": len(text)}), text...)
	stream.Messages = []message{describe(body, true)}
	return []vector{packet, stream}
}
