import type { Mutant } from './mutant.ts';

/**
 * Bugs that were planted without looking at the simulator: most of them where a value is reused, a
 * limit is reached or something happens for the second time. Ordinary runs must catch them.
 */
export const brokenUnseen: readonly Mutant[] = [
  {
    name: 'term-begins-one-entry-early',
    title: 'a new leader takes the last entry of an earlier term for the first of its own',
    file: 'raft/core/leader.ts',
    find: 'new Commitment(latest, lastIndexOf(node) + 1)',
    replace: 'new Commitment(latest, lastIndexOf(node))',
    seeds: 200,
  },
  {
    name: 'votes-carried-into-next-round',
    title: 'a candidate that starts again keeps the votes of the round before',
    edits: [
      {
        file: 'raft/core/election/election.ts',
        find: '  const candidacy = becomeCandidate(node, fromTransfer, now, out);',
        replace:
          '  const before = node.candidacy;\n' +
          '  const fresh = becomeCandidate(node, fromTransfer, now, out);\n' +
          '  const candidacy = before === null ? fresh : Object.assign(before, fresh);\n' +
          '  node.candidacy = candidacy;',
      },
      {
        file: 'raft/core/election/election.ts',
        find: "'asking-votes';\n  candidacy.tally = new Tally(candidacy.tally.needed);\n",
        replace:
          "'asking-votes';\n" +
          '  candidacy.votes ??= new Tally(candidacy.tally.needed);\n' +
          '  candidacy.tally = candidacy.votes;\n',
      },
    ],
    seeds: 200,
  },
  {
    name: 'cut-spares-the-configuration-at-the-cut',
    title: 'a configuration exactly where the log is truncated stays in force',
    file: 'raft/core/membership/configuration-entries.ts',
    find: 'if (configurations.latestIndex < from) return;',
    replace: 'if (configurations.latestIndex <= from) return;',
    seeds: 200,
  },
  {
    name: 'heartbeat-confirms-rounds-sent-after-it',
    title: 'the reply to a heartbeat confirms the newest round instead of its own',
    file: 'raft/core/replication/peer-replies.ts',
    find: 'if (reply.success) confirmRound(node, peer, sent.round, out)',
    replace: 'if (reply.success) confirmRound(node, peer, peer.leadership.round, out)',
    seeds: 200,
  },
  {
    name: 'promotion-beside-another-change',
    title: 'a server becomes a voter while another change of the membership is not committed',
    file: 'raft/core/membership/membership.ts',
    find: '  if (!acceptsConfigurationChange(node, catchUp)) return;\n',
    replace: '',
    seeds: 200,
  },
  {
    name: 'one-answer-acknowledges-all-in-flight',
    title:
      'the first answer of a pipeline counts for everything that was sent, not for its own entries',
    file: 'raft/core/replication/peer-replies.ts',
    find: 'advance(peer, sent.prevIndex + sent.count, out);',
    replace: 'advance(peer, peer.sendIndex - 1, out);',
    seeds: 200,
  },
  {
    name: 'first-lost-future-stays',
    title: 'when leadership is lost the future of the first unapplied entry is not failed',
    file: 'raft/runtime/main-lane/pending-replies.ts',
    find: '    while (this.#futures.length > 0 && this.#lastIndex > after) {',
    replace:
      '    const count = Math.min(this.#futures.length, this.#lastIndex - after);\n' +
      '    for (let failed = 1; failed < count; failed += 1) {',
    seeds: 200,
  },
  {
    name: 'responses-stop-at-a-configuration',
    title: 'commands behind a change of members in the same batch get no response of the FSM',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: '      if (isWanted) next += 1;',
    replace: '      if (isWanted && log.type === LogCommand) next += 1;',
    seeds: 200,
  },
  {
    name: 'late-reads-join-an-old-round',
    title: 'a linear read shares the round of heartbeats of an earlier one that is still open',
    file: 'raft/runtime/main-lane/coalesced-request.ts',
    find: '      this.#batch = null;\n' + '      post(this.#input(requestID));',
    replace:
      '      first.whenSettled(() => {\n' +
      '        this.#batch = null;\n' +
      '      });\n' +
      '      post(this.#input(requestID));',
    seeds: 200,
  },
  {
    name: 'vote-skipped-for-a-saved-term',
    title: 'a vote is not written when its term is on the disk already',
    edits: [
      {
        file: 'raft/runtime/log/store-writer.ts',
        find: '  #compactedLast = false;',
        replace:
          '  #compactedLast = false;\n' +
          '  /** The term that is on the disk, or will be before anything that is queued ' +
          'later. */\n' +
          '  #savedTerm = 0;',
      },
      {
        file: 'raft/runtime/log/store-writer.ts',
        find: "    return this.#run('persistHardState', async () => {",
        replace:
          '    if (term === this.#savedTerm) return Promise.resolve();\n' +
          '    this.#savedTerm = term;\n' +
          "    return this.#run('persistHardState', async () => {",
      },
    ],
    seeds: 200,
  },
  {
    name: 'command-shares-the-callers-buffer',
    title: 'a command is not copied, and its caller may reuse the buffer',
    file: 'raft/runtime/main-lane/requests.ts',
    find: '[data && sliceOf(data), extensions && sliceOf(extensions)];',
    replace: '[data, extensions && sliceOf(extensions)];',
    seeds: 200,
  },
  {
    name: 'vote-requests-share-a-header',
    title: 'all vote requests that are read share one header',
    edits: [
      {
        file: 'transport/network/wire.ts',
        find: '    const message = new Message({ rpcHeader: headerDraft() });',
        replace:
          '    const isVote = Message === RequestVoteRequest;\n' +
          '    const message = new Message({ rpcHeader: isVote ? voteHeader : headerDraft() });',
      },
      {
        file: 'transport/network/wire.ts',
        find: 'const readSnapshotRequest =',
        replace: 'const voteHeader = headerDraft();\nconst readSnapshotRequest =',
      },
    ],
    seeds: 200,
  },
  {
    name: 'snapshot-buffer-refilled-too-soon',
    title: 'a buffer of the snapshot file is filled again while the disk still has to write it',
    edits: [
      {
        file: 'snapshot/file/file-snapshot-sink.ts',
        find: '    await this.#taken();\n' + '    const bytes',
        replace: '    if (this.#failure !== null) throw this.#failure;\n' + '    const bytes',
      },
      {
        file: 'snapshot/file/file-snapshot-sink.ts',
        find: '    this.#writing = this.#init.stateFile.write(bytes).catch((thrown: unknown) => {',
        replace:
          '    const written = this.#writing.then(() => this.#init.stateFile.write(bytes));\n' +
          '    this.#writing = written.catch((thrown: unknown) => {',
      },
    ],
    seeds: 200,
  },
  {
    name: 'names-in-the-snapshot-not-synced',
    title: 'the names of the files in a snapshot are not synced',
    file: 'snapshot/file/file-snapshot-sink.ts',
    find: '      await fileSystem.syncDirectory(temporaryDirectory);\n',
    replace: '',
    seeds: 200,
  },
  {
    name: 'slab-begins-again',
    title: 'when the common buffer for copies is full, it is used from its start again',
    file: 'internal/slab.ts',
    find: '    slab = new Uint8Array(SLAB_BYTES);\n' + '    used = 0;',
    replace: '    used = 0;',
    seeds: 200,
  },
  {
    name: 'start-skips-what-a-short-read-left',
    title: 'the start skips entries where the store returned fewer than it was asked for',
    file: 'raft/runtime/startup.ts',
    find: '    index += entries.length;',
    replace: '    index += 1024;',
    seeds: 200,
  },
  {
    name: 'catch-up-is-looked-at-once',
    title: 'a new voter that was not ready at the first check is never checked again',
    file: 'raft/core/membership/membership.ts',
    find: '  catchUp.reported = false;\n',
    replace: '',
    seeds: 500,
  },
  {
    name: 'no-snapshot-after-a-failed-one',
    title: 'after the first automatic snapshot that fails no further one is taken',
    file: 'raft/runtime/fsm/snapshot-loop.ts',
    find: 'this.take().whenSettled(() => this.start());',
    replace: 'void this.take().then(() => this.start(), () => {});',
    seeds: 500,
  },
  {
    name: 'transfer-flag-outlives-its-election',
    title: 'a server that was told to take over, and was not elected, goes on without pre-votes',
    edits: [
      {
        file: 'raft/core/election/election.ts',
        find: "restarting election');\n  campaign(node, now, out);",
        replace:
          "restarting election');\n" +
          '  campaign(node, now, out, { fromTransfer: node.candidateFromTransfer });',
      },
    ],
    run: {},
    seeds: 500,
  },
  {
    name: 'joined-callers-are-never-subtracted',
    title: 'callers who shared a request count as waiting for ever',
    edits: [
      {
        file: 'raft/runtime/main-lane/pending-replies.ts',
        find: '    this.#others -= waiter?.others ?? 0;\n',
        replace: '',
      },
    ],
    run: {},
    seeds: 500,
  },
  {
    name: 'read-ahead-never-paid-back',
    title: 'a connection that has carried so many bytes takes no more requests',
    edits: [
      {
        file: 'transport/network/server-connection.ts',
        find: '        this.#slotBytes -= slot.sizeBytes;\n',
        replace: '',
      },
    ],
    run: {},
    seeds: 500,
  },
];
