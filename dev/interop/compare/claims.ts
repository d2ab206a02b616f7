// Every statement that quorate behaves as Go does, by file. Each key quotes the statement, including
// its reference to Go. coverage.test.ts fails if a statement is missing here, or no longer exists.
import type { DIFFERENCE_SCRIPTS } from './differences.ts';
import type { PARITY_SCRIPTS } from './parity.ts';

/** The script that checks a claim, or why there is none and which test covers the claim instead. */
type Check =
  | keyof typeof PARITY_SCRIPTS
  | keyof typeof DIFFERENCE_SCRIPTS
  | { readonly reason: string; readonly testedIn?: string };

const signature: Check = {
  reason: 'describes declarations, which are compared with a listing of the Go API',
  testedIn: 'dev/parity/surface.test.ts',
};

function bytes(testedIn: string): Check {
  return { reason: 'describes bytes on the wire or on disk, which no API call returns', testedIn };
}

function otherLibrary(library: string, testedIn: string): Check {
  return { reason: `describes ${library}, which the scripts do not call`, testedIn };
}

const testHelper: Check = { reason: "copies a constant that Go's test helpers do not expose" };
const userLogger: Check = {
  reason: 'describes the fields passed to a pino-style logger, which Go does not accept',
  testedIn: 'raft/test/observing/loggers.test.ts',
};
const truncatedStream: Check = {
  reason: 'needs a connection that ends in the middle of a request, which no API call produces',
  testedIn: 'transport/network/snapshot-stream.test.ts',
};

const restoreOrder: Check = {
  reason: "needs a snapshot store whose sinks cannot be read, which the scripts' store is not",
  testedIn: 'raft/test/snapshot/blocking-restore.test.ts',
};

const CONSTANTS = 'reads the constants and the default config';
const COMMANDS = 'applies ordinary, empty and rejected commands';
const ERRORS = 'calls a follower and a stopped node';
const LOGS = 'logs an election and a failed request';
const MEMBERSHIP = 'changes the membership and transfers leadership';
const PEERS = 'reads peers.json';
const PIPELINE = 'fills a pipeline with the default limit';
const SLOW_FSM = 'inspects a node while its FSM blocks';
const SNAPSHOTS = 'takes overlapping snapshots and restores one';
const STARTUP = 'bootstraps, elects a leader and restarts';
const UNCHECKED_ADD = 'adds an unchecked voter to a one-node cluster before it runs';
const UNCHECKED_REMOVE = 'makes an unchecked removal that loses the quorum';
const VOTES = 'asks an empty node and a member for votes';

export const CLAIMS: Record<string, Record<string, Check>> = {
  'SECURITY.md': {
    'As in hashicorp/raft, the Raft port has no auth': bytes('dev/interop/mixes.test.ts'),
  },
  'docs/concepts/glossary.md': {
    '`raft.appliedIndex()`, as in Go': 'waits for a slow FSM beyond the timeout',
  },
  'docs/guides/custom-transports-and-stores.md': {
    'the same interfaces as hashicorp/raft': signature,
    'the same drawbacks as in Go': restoreOrder,
  },
  'docs/guides/worker-threads.md': { 'as hashicorp/raft runs it on its own goroutine': SLOW_FSM },
  'docs/maintainers/safety-invariants.md': { 'load the snapshot, as in Go': restoreOrder },
  'docs/maintainers/behaviour.md': {
    'The default config has the same values as in Go': CONSTANTS,
    'Vote requests are checked in the same order as in Go': VOTES,
    'suffrages have the same numeric values as in Go': CONSTANTS,
    'Errors have the same names and messages as in Go': CONSTANTS,
    'The in-memory store behaves like Go': 'uses the in-memory store and the log cache',
    'node states have the same numeric values as in Go': CONSTANTS,
  },
  'docs/maintainers/decisions.md': {
    'As in Go, a leader starts a restore only': 'restores while a membership change is uncommitted',
    'As in Go, callers write `error === ErrNotLeader`': ERRORS,
    'As in Go, users call factories': signature,
    'a pipeline returns futures in order as Go': 'uses the in-memory transport',
    'receives the log as in Go': MEMBERSHIP,
    'log every event as Go does': LOGS,
  },
  'docs/maintainers/formats.md': {
    'are the same as in hashicorp/raft': bytes('dev/interop/import/stores.test.ts'),
    'escaped as Go escapes it': bytes('snapshot/file/snapshot-meta-codec.test.ts'),
  },
  'docs/migration/differences-from-go.md': {
    'a membership change immediately, as Go does': UNCHECKED_REMOVE,
    'As in Go, an empty server can still vote': VOTES,
    'message in `error`, as in Go': userLogger,
  },
  'docs/migration/mixed-clusters.md': {
    'Like Go, the import cannot detect corruption': otherLibrary(
      'raft-boltdb and raft-wal',
      'dev/interop/import/stores.test.ts',
    ),
    'accepts any server, as Go does': UNCHECKED_ADD,
    'such as hashicorp/raft v1.6': { reason: 'names an example, and compares nothing' },
  },
  'docs/migration/porting-from-go.md': {
    'is an ordinary response, as in Go': COMMANDS,
    'becomes a voter immediately, as in Go': UNCHECKED_ADD,
    'Zero has the same meaning as in Go': 'times out a command on a busy leader',
    'the same three methods as in Go': SNAPSHOTS,
    'As in Go, close the reader afterwards': SNAPSHOTS,
    'As in Go, the node calls the optional `applyBatch`': 'notifies a batching FSM',
    "Decode text, like Go's `string(data)`": {
      reason: 'compares the languages, not the libraries',
    },
    'take the same arguments as in Go': signature,
    'As in Go, the [timeout]': 'waits for a slow FSM beyond the timeout',
    'As in Go: wait for earlier commands, then confirm leadership': COMMANDS,
    'As in Go, a closed channel is always ready': 'receives from a closed channel',
    'the same gossip group as Go programs': otherLibrary('serf', 'dev/interop/gossip/serf.test.ts'),
  },
  'docs/operations/backup-and-restore.md': { 'before it loads it, as in Go': restoreOrder },
  'docs/operations/monitoring.md': {
    'Like hashicorp/raft, a Raft node also reports': {
      reason: 'describes metric names, which no API call returns',
    },
  },
  'docs/operations/disaster-recovery.md': { 'As in hashicorp/raft, an empty node votes': VOTES },
  'docs/operations/production-checklist.md': { 'As in hashicorp/raft, an empty node votes': VOTES },

  'addons/autopilot/autopilot.ts': {
    'on every leadership gain, as in Go': otherLibrary(
      'raft-autopilot',
      'addons/autopilot/autopilot.test.ts',
    ),
  },
  'addons/gossip/core/config.ts': {
    'gossipToTheDeadTime}, as in Go': otherLibrary(
      'memberlist',
      'dev/interop/gossip/names.test.ts',
    ),
  },
  'docs/reference/benchmarks.md': {
    'The default is 64, as in hashicorp/raft': CONSTANTS,
  },
  'internal/channel.ts': { "as Go's `LeaderCh` does": MEMBERSHIP },
  'internal/log/component-logger.ts': { 'Errors become strings, as in Go': userLogger },
  'internal/log/logger.ts': { 'message in `error`, as in Go': userLogger },
  'internal/raft-error.ts': { 'by identity, as in Go': ERRORS },
  'internal/time/duration.ts': { 'A duration as Go prints it': LOGS },
  'internal/time/timestamp.ts': {
    "like Go's `time.Time`": bytes('transport/network/vectors.test.ts'),
  },
  'internal/validators.ts': { 'Reads a JSON object as Go does': PEERS },
  'observer/index.ts': { 'the same hclog format as Go nodes': LOGS },
  'raft/arguments.ts': { 'As in Go, other fields of a full entry are ignored': COMMANDS },
  'raft/configuration.ts': {
    'As in Go, it defaults to voter': STARTUP,
    'As in Go, `suffrage` defaults to voter': STARTUP,
    'As in Go, a no-op change is allowed': MEMBERSHIP,
    "Formats a server as Go's log lines do": LOGS,
    'Formats servers like Go': LOGS,
    'Formats a configuration like Go': PEERS,
  },
  'raft/future.ts': { 'call `error()` as in Go': ERRORS },
  'worker.ts': { 'as hashicorp/raft runs it on a goroutine': SLOW_FSM },
  'raft/node.ts': {
    'before the FSM loads it, as in Go': restoreOrder,
    'makes the change immediately, as Go does': UNCHECKED_REMOVE,
    'adds the server immediately, as Go does': UNCHECKED_ADD,
    'As in Go, the caller closes it afterwards': SNAPSHOTS,
    'Use {@link RaftNode.leaderWithID}, as in Go': signature,
  },
  'raft/ports/fsm.ts': {
    'return an error from `apply`, as in Go': COMMANDS,
    'As in Go, a {@link BatchingFSM} gets it in `applyBatch`': 'notifies a batching FSM',
  },
  'raft/ports/messages.ts': {
    'a heartbeat as Go defines it': bytes('raft/ports/messages.test.ts'),
  },
  'raft/ports/snapshot.ts': { 'Names a snapshot as Go does': 'notifies a plain FSM' },
  'raft/ports/stable.ts': { 'Key of the current term. The same as in Go': STARTUP },
  'raft/ports/transport.ts': { 'As in Go, it ends early if the sender stops': truncatedStream },
  'raft/timeout.ts': { '0 for no limit, as in Go': 'times out a command on a busy leader' },
  'snapshot/file/snapshot-meta-codec.ts': {
    'byte for byte as Go does': bytes('dev/interop/snapshots.test.ts'),
    'As in Go, keys are case-insensitive': bytes('snapshot/file/snapshot-meta-codec.test.ts'),
  },
  'snapshot/snapshot-name.ts': {
    'As in Go, IDs are compared as strings': {
      reason: 'matters only for IDs of different lengths, and a script cannot choose the IDs',
    },
  },
  'store/log-cache.ts': {
    'Wraps an error like hashicorp/raft': 'uses the in-memory store and the log cache',
  },
  'store/peers-json.ts': {
    'As in Go, trailing text is ignored': PEERS,
    'As in Go, `null` means an empty array': PEERS,
  },
  'testing/fake/fake-raft.ts': {
    'As in Go, a configuration advances the snapshot position': 'notifies a plain FSM',
  },
  'testing/kit/cluster.ts': { 'Further ones are dropped, as in Go': testHelper },
  'testing/kit/file-snap-test.ts': { 'Number of snapshots to retain, as in Go': testHelper },
  'transport/network/pipeline.ts': { 'As in Go, the request that fills the pipeline': PIPELINE },
  'transport/network/snapshot-stream.ts': { 'As in Go, an early EOF': truncatedStream },
};
