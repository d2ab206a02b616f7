package main

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// readDelay is the interval at which a linearizable read polls the applied index.
const readDelay = 50 * time.Microsecond

const fillingWriters = 256

// stops counts the stopWrites requests.
var stops atomic.Int64

func (n *node) bench(r *request) (object, error) {
	if r.Concurrency < 1 || r.Seconds <= 0 || (r.Mode != "write" && r.Mode != "read") {
		return nil, errors.New("bench requires seconds, concurrency and a mode of write or read")
	}
	act := n.linearRead
	if r.Mode == "write" {
		data := make([]byte, max(r.Size, 1))
		act = func() error { return n.raft.Apply(data, 0).Error() }
	}
	if _, err := closedLoop(r.Concurrency, milliseconds(r.Warmup*1000), act); err != nil {
		return nil, err
	}
	start, cpu := time.Now(), cpuSeconds()
	times, err := closedLoop(r.Concurrency, milliseconds(r.Seconds*1000), act)
	if err != nil {
		return nil, err
	}
	seconds := time.Since(start).Seconds()
	slices.Sort(times)
	return object{
		"ops": len(times), "seconds": seconds,
		"p50": percentile(times, 0.5), "p90": percentile(times, 0.9),
		"p99": percentile(times, 0.99), "max": percentile(times, 1),
		"cpuSeconds": cpuSeconds() - cpu, "rss": residentBytes(),
	}, nil
}

// closedLoop runs operations back to back on each client and returns the latencies in ms.
func closedLoop(clients int, limit time.Duration, act func() error) ([]float64, error) {
	var group sync.WaitGroup
	times, failures := make([][]float64, clients), make([]error, clients)
	end := time.Now().Add(limit)
	for client := range clients {
		group.Add(1)
		go func() {
			defer group.Done()
			// The shared slices are written once: clients would contend for their cache lines.
			var own []float64
			for start := time.Now(); start.Before(end); {
				if err := act(); err != nil {
					failures[client] = err
					break
				}
				now := time.Now()
				own = append(own, float64(now.Sub(start))/float64(time.Millisecond))
				start = now
			}
			times[client] = own
		}()
	}
	group.Wait()
	return slices.Concat(times...), errors.Join(failures...)
}

// fill writes exactly Count raw commands, as fast as possible.
func (n *node) fill(r *request) (object, error) {
	var group sync.WaitGroup
	var started atomic.Int64
	data, failures := make([]byte, max(r.Size, 1)), make([]error, fillingWriters)
	for writer := range failures {
		group.Go(func() {
			for failures[writer] == nil && started.Add(1) <= r.Count {
				failures[writer] = n.raft.Apply(data, 0).Error()
			}
		})
	}
	group.Wait()
	return nil, errors.Join(failures...)
}

// stopWrites ends the running openLoop and randomWrites requests early.
func (n *node) stopWrites(*request) (object, error) {
	stops.Add(1)
	return nil, nil
}

// openLoop updates customers at a fixed rate, and counts the garbage collections in that time.
func (n *node) openLoop(r *request) (object, error) {
	nextCommand := func() ([]byte, error) {
		return json.Marshal(newCustomerEntry(rand.IntN(n.options.customers)))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	result, err := n.writeOnSchedule(r, nextCommand, func() float64 { return 1 })
	if err != nil {
		return nil, err
	}
	runtime.ReadMemStats(&after)
	result["fullCollections"] = after.NumGC - before.NumGC
	return result, nil
}

// randomWrites writes raw commands that arrive independently of each other, as a Poisson process.
func (n *node) randomWrites(r *request) (object, error) {
	data := make([]byte, max(r.Size, 1))
	return n.writeOnSchedule(r, func() ([]byte, error) { return data, nil }, rand.ExpFloat64)
}

// writeOnSchedule measures latency from each write's scheduled send time. nextGap returns the time
// until the next write, as a multiple of the mean.
func (n *node) writeOnSchedule(r *request, nextCommand func() ([]byte, error), nextGap func() float64) (object, error) {
	var group sync.WaitGroup
	times := make([]float64, int(r.Rate*r.Seconds))
	next, stopsBefore, sent := time.Now(), stops.Load(), 0
	for i := range times {
		if stops.Load() != stopsBefore {
			break
		}
		sent++
		due := next
		next = due.Add(milliseconds(nextGap() * 1000 / r.Rate))
		time.Sleep(time.Until(due))
		group.Add(1)
		go func() {
			defer group.Done()
			times[i] = math.NaN()
			command, err := nextCommand()
			if err == nil && n.raft.Apply(command, 0).Error() == nil {
				times[i] = float64(time.Since(due)) / float64(time.Millisecond)
			}
		}()
	}
	group.Wait()
	succeeded := slices.DeleteFunc(times[:sent], math.IsNaN)
	slices.Sort(succeeded)
	return object{
		"failed": sent - len(succeeded), "p50": percentile(succeeded, 0.5),
		"p99": percentile(succeeded, 0.99), "p999": percentile(succeeded, 0.999),
	}, nil
}

type ballastObject struct {
	id   int
	name string
	tags []int
}

// ballast stands in for the rest of a service's heap.
var ballast = map[string]*ballastObject{}

func allocateBallast(objects int) {
	for id := range objects {
		ballast["key"+strconv.Itoa(id)] = &ballastObject{id, "n" + strconv.Itoa(id), []int{id}}
	}
}

func (n *node) linearRead() error {
	index := n.raft.CommitIndex()
	if err := n.raft.VerifyLeader().Error(); err != nil {
		return err
	}
	for n.raft.AppliedIndex() < index {
		time.Sleep(readDelay)
	}
	return nil
}

func percentile(sorted []float64, share float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[max(int(math.Ceil(share*float64(len(sorted))))-1, 0)]
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func residentBytes() int64 {
	status, _ := os.ReadFile("/proc/self/statm")
	fields := strings.Fields(string(status))
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize())
}
