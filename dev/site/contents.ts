/** The structure of the API reference. docs/README.md defines the structure of the guides. */

/** Maps group titles to whitespace-separated member names. `*` is a wildcard. */
export type Groups = Readonly<Record<string, string>>;

/** The settings of `Config` by subject, on its API page and in the configuration reference. */
const CONFIG_SUBJECTS: Groups = {
  'Common options': 'localID logLevel logger heartbeatTimeout electionTimeout leaderLeaseTimeout',
  'Snapshots and compaction':
    'snapshotThreshold snapshotInterval trailingLogs maxLogBytes freesSpace',
  Replication: 'maxCommandSize maxAppendEntries commitTimeout eagerCommit',
  'Elections and leadership': 'notifyCh electionTimeoutMax preVoteDisabled shutdownOnRemove',
  'Logging and metrics': 'logOutput slowApplyThreshold meter noLegacyTelemetry',
  'Startup and recovery': `restoreCommittedLogs noSnapshotRestoreOnStart diskTimeout
    restoreGracePeriod skipEntries`,
  Testing: 'clock random strictTestGuard',
  'Go compatibility': 'protocolVersion batchApplyCh',
};

/** Groups the members of modules and large classes by task. The first match wins. */
export const TASKS: Readonly<Record<string, Groups>> = {
  quorate: {
    Setup: `newRaft Raft defaultConfig Config bootstrapCluster hasExistingState validateConfig
      loadOrCreateServerID ReloadableConfig RaftNode ShutdownOptions tuneGC`,
    'Reads and writes': `Future ApplyFuture IndexFuture ApplyOutcome Log LogInput LogType
      AppliedLog newLog logTypeToString Timeout TimeoutOptions SuggestedMaxDataSize`,
    Membership: `Configuration Server ServerID ServerAddress ServerSuffrage serverSuffrageToString
      MembershipOptions ConfigurationFuture LeadershipTransferFuture getConfiguration recoverCluster
      RecoverClusterOptions
      *ConfigurationChangeCommand configurationChangeCommandToString ConfigurationInput
      ServerInput read*JSON`,
    Snapshots: `SnapshotFuture SnapshotMeta OpenSnapshot SnapshotIdentity SnapshotVersion*
      RestoreReader ClosableReader CountingReader ReadCloserWrapper`,
    Observability: `Observer newObserver Observation* FilterFn *Observation RaftState
      raftStateToString LeaderInfo Channel Logger LogLevel LogFields LineOutput silentLogger`,
    Errors: 'errors RaftError RaftErrorCode Err* *Error',
    'Interfaces to implement': `FSM FSMSnapshot *FSM LogStore StableStore SnapshotStore Transport *Store
      *Sink StableWrite *Transport WithClose WithDisconnectHandler WithPeers WithPreVote
      AppendPipeline AppendFuture ServerAddressProvider PeerName SendChannel MaybePromise`,
    'Wire protocol': `RPC* *Request *Response WithRPCHeader ProtocolVersion* encodeConfiguration
      decodeConfiguration`,
    'Time and random numbers': '*Clock Timestamp TimerHandle *Random',
  },
  'quorate.Config': CONFIG_SUBJECTS,
  'quorate.Raft': {
    'Reads and writes': 'apply applyLog barrier verifyLeader readIndex waitFor*',
    Membership: `addVoter addNonvoter demoteVoter removeServer getConfiguration bootstrapCluster
      leadershipTransfer* addPeer removePeer`,
    Snapshots: 'snapshot restore*',
    Observability: `state leader leaderWithID leaderCh registerObserver deregisterObserver status
      stats lastContact *Index currentTerm clusterID toString`,
    'Configuration and shutdown': 'reload* shutdown stopped fatal *Dispose*',
  },
  'quorate/typed': {
    'Typed commands': 'typedFSM typed Typed* Codec SnapshotItems',
    'Durable state machines': 'Durable* Position',
  },
  'quorate/transport': {
    Setup: `newTCPTransport* newTLSTransport newNetworkTransport* NetworkTransport* Default*
      TLSOptions TLSCredentials PEM`,
    'In memory': '*Inmem*',
    'Interfaces to implement': 'Stream* SocketLike',
    'Stream layers': '*StreamLayer *Mux SocketConnection createConnectionStream',
  },
  'quorate/snapshot': {
    Setup: 'newFileSnapshotStore* FileSnapshot* createSinkStream',
    'For tests': 'newInmem* Inmem* newDiscard* Discard*',
    'Copy-on-write state': 'newCowMap CowMap*',
    'Interfaces to implement': 'WorkerSnapshotSink',
  },
  'quorate/worker': {
    'The FSM in a thread': 'newWorkerFSM WorkerFSM WorkerFSMOptions CallableMethods',
    'Snapshots in a thread': 'withSnapshotWorker SnapshotWorkerOptions WorkerThreadOptions',
  },
  'quorate/observer': {
    Observability: 'newObserver Observer',
    Logs: 'newLogger *Log*',
    Metrics: '*Meter METRICS Metric* Counter Recorder Instrument*',
  },
  'quorate/replica': {
    Setup: 'startReplica Replica *ReplicaOptions DiscoverOptions ReplicaStore',
    'Restore and reset': 'restoreReplica RestoreOptions resetReplica needsReset Reset*',
    'Reads and writes': 'ApplyOptions CommandOf ResponseOf Applier',
    'Interfaces to implement': 'StateMachine Machine',
    'Replicated map':
      'replicatedMap durableMap ReplicatedMap Map* Transaction* ListOptions WatchOptions',
    'Locks and jobs': 'Lock* ReleasableLock LeaseOptions Job OnceOptions',
    Observability: 'Replica* AppliedCommand *Stream',
  },
  'quorate/testing': {
    Clusters: 'makeCluster* Cluster ClusterNode MakeCluster* inmemConfig *VirtualClock',
    'Fakes and mocks': 'Fake* *Mock* WrappingFSM',
    'Conformance suites': `*Conformance Conformance* *Factory TransportPair *Traits
      fileSnapTest`,
    Linearizability: `checkLinearizable CheckOptions Linearizability* SequentialModel Operation Step
      OperationResult keyValueModel KeyValue*`,
  },
  'quorate/testing/sim': {
    Simulation: '*SimulatedCluster* fuzzStateMachine FuzzOptions Replay *aultKind* Violation',
  },
};

/** Search keywords that boost a symbol (keyed by path) or a section (keyed by title). */
export const KEYWORDS: Readonly<Record<string, string>> = {
  'quorate.Raft': 'raft',
  'quorate.Raft.addVoter': 'add voter join member',
  'quorate.Raft.apply': 'apply errors propose command',
  'quorate.LogStore': 'log store implement',
  'quorate.FSM': 'state machine implement',
  'quorate/observer.newObserver': 'filter observations events',
  // The search matches substrings of any query word, so "quorum loss" would find "Glossary" first.
  'Recovering from quorum loss': 'loss',
  'Snapshots and log compaction': 'compaction',
  'Network partitions and split brain': 'partition',
  'Linearizable reads and stale reads': 'stale',
  'Backup and restore': 'backup',
  Benchmarks: 'throughput latency',
  'Writing a log store': 'log store write own',
  "Import a Go server's data": 'move migrate boltdb files',
};

/** Assigns each item to the first matching group, ordered by the group's patterns. */
export function arrange<T>(
  groups: Groups,
  items: readonly T[],
  nameOf: (item: T) => string,
): { groups: [title: string, members: T[]][]; rest: T[] } {
  const rest = new Set(items);
  const take = (name: string): T[] => {
    const pattern = new RegExp(`^${name.replaceAll('.', '\\.').replaceAll('*', '.*')}$`);
    return [...rest].filter((item) => pattern.test(nameOf(item)) && rest.delete(item));
  };
  const filled = Object.entries(groups).map(([title, names]): [string, T[]] => [
    title,
    names.split(/\s+/).flatMap(take),
  ]);
  return { groups: filled.filter(([, members]) => members.length > 0), rest: [...rest] };
}
