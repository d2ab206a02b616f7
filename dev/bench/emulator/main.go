// The emulator gives each server of a benchmark cluster a slow network link and a slow disk.
//
//	emulator ROUND_TRIP ADDRESS...
//
// It prints a JSON array with a proxy address and a directory for each ADDRESS. Each input line,
// such as "0 2ms 125000000", then sets one disk's flush time and its write bandwidth in bytes per
// second, where 0 is unlimited. When the input ends or a signal arrives, the emulator unmounts the
// disks, so they do not outlive a harness that crashes.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

type host struct {
	Address   string `json:"address"`
	Directory string `json:"directory"`
}

// sleepUntil is more precise than time.Sleep, which can round up to a millisecond.
func sleepUntil(due time.Time) {
	for wait := time.Until(due); wait > 0; wait = time.Until(due) {
		duration := syscall.NsecToTimespec(int64(wait))
		syscall.Nanosleep(&duration, nil)
	}
}

// readSpeeds returns when the input ends or is invalid.
func readSpeeds(disks []*disk) {
	for {
		var position int
		var text string
		var bytesPerSecond int64
		if _, err := fmt.Scanln(&position, &text, &bytesPerSecond); err != nil {
			return
		}
		flushTime, err := time.ParseDuration(text)
		if err != nil || position < 0 || position >= len(disks) || bytesPerSecond < 0 {
			log.Printf("invalid input: %d %s %d", position, text, bytesPerSecond)
			return
		}
		disks[position].flushNanoseconds.Store(int64(flushTime))
		disks[position].bytesPerSecond.Store(bytesPerSecond)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: emulator ROUND_TRIP ADDRESS...")
	}
	roundTrip, err := time.ParseDuration(args[0])
	if err != nil {
		return err
	}
	signaled, _ := signal.NotifyContext(context.Background(),
		syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	var hosts []host
	var disks []*disk
	for _, target := range args[1:] {
		address, err := startProxy(target, roundTrip/2)
		if err != nil {
			return err
		}
		d := &disk{}
		defer d.unmount()
		if err := d.mount(); err != nil {
			return err
		}
		disks = append(disks, d)
		hosts = append(hosts, host{address, d.directory})
	}
	if err := json.NewEncoder(os.Stdout).Encode(hosts); err != nil {
		return err
	}
	running, stop := context.WithCancel(signaled)
	go func() {
		defer stop()
		readSpeeds(disks)
	}()
	<-running.Done()
	return nil
}

func main() {
	// A goroutine in sleepUntil holds a scheduler slot, and must not delay the other goroutines.
	runtime.GOMAXPROCS(32)
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
