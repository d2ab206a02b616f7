/** Names that meant something only here, and the terms of the field that replaced them. */
const OLD_NAMES: Readonly<Record<string, string>> = {
  'Summons|confirmSummons|onSummonsReply': 'TransferOffer',
  'Ticket|lastTicket': 'RequestID',
  Ledger: 'PendingReplies',
  'Guest|WaitingRoom': 'QueuedRequest, RequestQueue',
  'SharedQuestion|Breath': 'CoalescedRequest, Batch',
  'LeadershipNews|LeadershipNewsOptions|isTelling': 'LeadershipNotifier',
  'takeOffice|leaveOffice': 'startLeadership, endLeadership',
  'standForElection|reasonNotToStand': 'startElection, reasonNotToCampaign',
  'hearLeader|hearsAnother|noticeLostDisk': 'noteLeaderContact, hasAnotherLeader, detectLostDisk',
  'beatWanted|beatFailed|beatFailures|beatReplied': 'heartbeatPending and its like',
  'handOver|handedTo|handedOver|isHandingOverTo': 'applyCommitted, isTransferringTo',
  '\\w*([Pp]atience|PATIENCE)\\w*': 'a timeout or limit, with its unit',
  'Performer|PerformerOptions|newPerformer': 'EffectRunner',
  'admitProposals|admitSender': 'dequeueProposals, dequeueSender',
  Refusal: 'the name of what has failed, such as FailedRestore',
  Nemesis: 'FaultInjector',
  'poked|takeRing|Ring': 'mustSend, consumeFired, onFire',
  'MOST_\\w+': 'MAX_',
  'LEAST_\\w+': 'MIN_',
  'UNSAID_\\w+': 'DEFAULT_',
  'Court|Scribe': 'InvariantChecker, TraceRecorder',
  'Errand|Volume': 'FsmTask, Segment',
  PendingVerdicts: 'PendingChecks',
  'untold|pausing': 'backlog, backingOff',
  '(refusal|fault|objection)Of': 'validateX, which returns an error or null',
};

/** Phrases that stop a reader who knows the Raft paper, and what to say instead. */
const OLD_PHRASES: Readonly<Record<string, string>> = {
  breath: 'in the same tick, in one batch',
  'pictures? of (the )?state|taking the picture': 'snapshot',
  'waiting room': 'queue',
  office: 'leadership',
  '(hand|hands|handed|handing)( \\w+)? over': 'transfers, sends or delivers',
  'guests?': 'request in the queue',
  'stands? for election|reason not to stand|(node|server|target) stands': 'starts an election',
  'stands where': 'the counterpart of',
  'who has no vote': 'a nonvoter',
  'that story': 'scenario',
  'errands?': 'task',
  summons: 'request to take over',
  'tickets?': 'request id',
  'ledgers?': 'pending replies',
  'whoever|whomever': 'name the component or the person',
  'dice of its own|draws? lots': 'random numbers',
  '(timers?|timer that) (r[aiu]ng|rings)': 'the timer fires',
};

function search(path: string, text: string, old: Readonly<Record<string, string>>, flags: string) {
  return Object.entries(old).flatMap(([words, now]) =>
    [...text.matchAll(new RegExp(`(?<![\\w-])(${words})(?!\\w)`, flags))].map((found) => {
      const line = text.slice(0, found.index).split('\n').length;
      return `${path}:${line}: ${found[0].replace(/\s+/g, ' ')}; say ${now}`;
    }),
  );
}

/** Names in a source that must not come back. */
export function oldNames(path: string, text: string): string[] {
  return search(path, text, OLD_NAMES, 'g');
}

/** Phrases that must not come back, in a source or a document. */
export function oldPhrases(path: string, text: string): string[] {
  return search(path, path.endsWith('.md') ? proseOf(text) : text, OLD_PHRASES, 'gi');
}

/** A document without its code and its addresses, which may quote others. */
function proseOf(text: string): string {
  const blank = (quoted: string) => quoted.replace(/[^\n]/g, ' ');
  const prose = text.replace(/^```[\s\S]*?^```$/gm, blank).replace(/`[^`]+`/g, blank);
  return prose.replace(/\]\([^)]*\)/g, blank);
}
