import { join } from 'node:path';
import { Application, Comment, type DeclarationReflection, ReflectionKind } from 'typedoc';
import { beforeAll, expect, it } from 'vitest';
import { errors } from '../../index.ts';
import { typeErrors } from '../documentation/programs.ts';
import { ROOT } from '../root.ts';
import { addErrorExamples, addExamples, commentOf, sharedExamples, symbolsOf } from './examples.ts';

/** Symbols that need no example, grouped by reason. */
const EXEMPT = {
  'deprecated, as in Go': 'Raft.addPeer Raft.removePeer Raft.leader',
  'called implicitly by the language': 'Raft.toString Replica.[asyncDispose]',
  'only quorate implements it': `RaftNode WithRPCHeader CountingReader ReadCloserWrapper
    WorkerSnapshotSink ReadableSnapshotSink MessageLink LoopbackTransport`,
  'returned by a function that has an example': `TypedFSM TypedRaft Mux TLSStreamLayer
    MessageStreamLayer CowMap CowMapSnapshot LMDBStore WALStore IndexedDBStore Gossip GossipKeys
    Replica ReplicatedMap SimulatedCluster ClusterMember CallFuture`,
};
const exempt = Object.values(EXEMPT).flatMap((names) => names.split(/\s+/));

let symbols = new Map<string, DeclarationReflection>();
beforeAll(async () => {
  const options = { options: join(ROOT, 'typedoc.json'), skipErrorChecking: true };
  const app = await Application.bootstrap(options);
  const project = await app.convert();
  if (project === undefined) throw new Error('typedoc could not read the sources');
  addExamples(app.converter, project);
  addErrorExamples(project);
  symbols = symbolsOf(project);
});

function needsExample(name: string, symbol: DeclarationReflection): boolean {
  if (symbol.kindOf(ReflectionKind.Method)) return /^(Raft|Replica|ClusterMember)\./.test(name);
  if (symbol.kindOf(ReflectionKind.Function)) return true;
  const methods = symbol.getChildrenByKind(ReflectionKind.Method);
  return symbol.kindOf(ReflectionKind.Interface) && methods.length > 0;
}

it('has an example for every function, method of a node, and interface with methods', () => {
  const without = [...symbols]
    .filter(([name, symbol]) => needsExample(name, symbol))
    .filter(([, symbol]) => commentOf(symbol)?.getTag('@example') === undefined)
    .map(([name]) => name);
  expect(without.sort()).toEqual(exempt.sort());
});

it('shows the import and an instanceof check that compile for every error class', () => {
  const examples = Object.keys(errors).map((name) => {
    const tag = symbols.get(`errors.${name}`)?.comment?.getTag('@example');
    const text = /```ts\n(.*)```/s.exec(Comment.combineDisplayParts(tag?.content))?.[1] ?? '';
    expect(text).toContain("import { errors } from 'quorate';");
    expect(text).toContain(`error instanceof errors.${name})`);
    return { name, document: name, text, output: undefined };
  });
  expect(typeErrors(ROOT, examples)).toEqual([]);
});

it('calls every function and method listed in the heading of each example', () => {
  const uncalled = sharedExamples().flatMap(({ names, markdown }) =>
    names
      .filter((name) => symbols.get(name)?.kindOf(ReflectionKind.FunctionOrMethod))
      .filter((name) => !markdown.includes(`${name.replace(/^\w+\./, '.')}(`)),
  );
  expect(uncalled).toEqual([]);
});
