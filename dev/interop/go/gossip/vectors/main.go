// Command vectors prints, as JSON, the bytes that hashicorp/memberlist sends, and what is in them.
// The TypeScript tests hold the codec of quorate/gossip to these bytes.
//
// Nothing is encoded by hand: each message comes out of a running memberlist. What it is to say
// reaches it as gossip of others, which it passes on in its own words.
//
//	go run ./vectors -out ../../vectors
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
)

// A vector is one packet, or one direction of a stream, and the messages in it.
type vector struct {
	Name string `json:"name"`
	// Via is "packet", "request" (of a stream) or "answer".
	Via      string    `json:"via"`
	Label    string    `json:"label,omitempty"`
	Key      string    `json:"key,omitempty"`
	Compress bool      `json:"compress,omitempty"`
	Checksum bool      `json:"checksum,omitempty"`
	Messages []message `json:"messages"`
	Hex      string    `json:"hex"`
}

// steadyBytes stands in for random ones: each nonce is 1, 2, 3 and so on.
type steadyBytes struct{}

func (steadyBytes) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(i + 1)
	}
	return len(p), nil
}

func main() {
	dir := flag.String("out", ".", "directory that the JSON file goes to")
	flag.Parse()
	rand.Reader = steadyBytes{}
	var all []vector
	for _, part := range [][]vector{news(), pings(), streams(), layers()} {
		all = append(all, part...)
	}
	var out bytes.Buffer
	out.WriteString("[\n")
	for i, v := range all {
		line, err := json.Marshal(v)
		must(err)
		out.Write(line)
		if i < len(all)-1 {
			out.WriteString(",")
		}
		out.WriteString("\n")
	}
	out.WriteString("]\n")
	must(os.WriteFile(filepath.Join(*dir, "gossip.json"), out.Bytes(), 0o644))
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
