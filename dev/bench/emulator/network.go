package main

import (
	"bytes"
	"net"
	"time"
)

// maxChunksInFlight is high enough that the proxy does not limit the bandwidth.
const maxChunksInFlight = 4096

type chunk struct {
	data []byte
	due  time.Time
}

// startProxy returns an address that forwards to target, with a delay in each direction.
func startProxy(target string, delay time.Duration) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			go forward(client, server, delay)
			go forward(server, client, delay)
		}
	}()
	return listener.Addr().String(), nil
}

func forward(from, to net.Conn, delay time.Duration) {
	inFlight := make(chan chunk, maxChunksInFlight)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for next := range inFlight {
			sleepUntil(next.due)
			// If the connection is broken, the read in the opposite direction fails too.
			to.Write(next.data)
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		count, err := from.Read(buffer)
		if err != nil {
			return
		}
		inFlight <- chunk{bytes.Clone(buffer[:count]), time.Now().Add(delay)}
	}
}
