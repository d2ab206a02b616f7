//go:build before17

package main

import (
	"strconv"

	"github.com/hashicorp/raft"
)

func preVoteObservationOf(interface{}) (string, object) {
	return "", nil
}

func currentTerm(r *raft.Raft) uint64 {
	term, _ := strconv.ParseUint(r.Stats()["term"], 10, 64)
	return term
}

func setSince17(*raft.Config, *configFields) {}
