// Command compare makes calls to hashicorp/raft for the scripts in dev/interop/compare, where
// quorate-driver.ts makes the same calls to quorate. It reads one JSON request per line, runs each
// in its own goroutine, and prints one JSON reply per line. It never recovers from a panic, because
// the scripts compare what happens after a fatal error.
package main

import (
	"encoding/json"
	"os"
	"sync"
	"time"
)

// request is Request in driver.ts, plus the ID that pairs it with its reply.
type request struct {
	ID         int
	Op         string
	Node       string
	Server     string
	Servers    []string
	FSM        string
	Config     overrides
	Data       *string
	Extensions string
	Size       int
	Count      int
	Timeout    int
	PrevIndex  uint64
	Name       string
	Term       uint64
	LastIndex  uint64
	LastTerm   uint64
	Path       string
	Address    string
}

type object = map[string]any

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func must[T any](value T, err error) T {
	check(err)
	return value
}

// check exits on a mistake in a script. The exit status differs from a panic's, which is 2.
func check(err error) {
	if err != nil {
		os.Stderr.WriteString(err.Error() + "\n")
		os.Exit(1)
	}
}

func main() {
	cluster := &cluster{nodes: map[string]*node{}}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var outputLock sync.Mutex
	for {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		go func() {
			result := cluster.run(r)
			outputLock.Lock()
			defer outputLock.Unlock()
			check(output.Encode(object{"id": r.ID, "result": result}))
		}()
	}
}
