import ts from 'typescript';
import { parseField, parseFunction } from './go-signature.ts';
import type { Entry, PackageView } from './package-view.ts';
import type { GoConstant, GoError, GoFunction, GoType, Member, Surface } from './surface-list.ts';
import { hasAsyncIterator, TypeMatch } from './type-match.ts';

/** The members required by each embedded Go standard library type. */
const STDLIB_MEMBERS: Readonly<Record<string, readonly string[]>> = {
  'io.WriteCloser': ['write', 'close'],
  'net.Listener': ['accept', 'close', 'addr'],
  'io.Reader': ['[Symbol.asyncIterator]'],
  'io.ReadCloser': ['[Symbol.asyncIterator]'],
  // Single-threaded code needs no locks.
  'sync.Mutex': [],
  'sync.RWMutex': [],
};

/** Checks a package against the list of hashicorp/raft's exports. */
class ParityChecker {
  readonly problems: string[] = [];
  readonly #types: ReadonlyMap<string, GoType>;
  readonly #view: PackageView;
  readonly #match: TypeMatch;

  constructor(surface: Surface, view: PackageView) {
    this.#types = new Map(surface.types.map((type) => [type.go, type]));
    this.#view = view;
    this.#match = new TypeMatch(view);
  }

  #report(where: string, problem: string): void {
    this.problems.push(`${where}: ${problem}`);
  }

  /** Checks that an entry that overrides the mapping rules documents the difference. */
  member(where: string, { difference, arguments: count, type }: Member): void {
    if ((count !== undefined || type !== undefined) && difference === undefined) {
      this.#report(where, 'overrides the mapping rules without a difference note');
    }
    if (difference !== undefined && (difference.includes('\n') || difference === '')) {
      this.#report(where, 'the difference note must be a single non-empty line');
    }
  }

  #entry(where: string, from: string): Entry | undefined {
    const entry = this.#view.entries.get(from);
    if (entry === undefined) this.#report(where, `${from} cannot be imported`);
    return entry;
  }

  /** Looks up an entry's exported symbol and checks that it is documented. */
  #exported(item: Member & { from: string }, named = true): ts.Symbol | undefined {
    const symbol = this.#entry(item.go, item.from)?.symbols.get(item.name);
    if (symbol === undefined) this.#report(item.go, `${item.from} does not export ${item.name}`);
    else this.#checkDocComment(item.go, symbol, named ? item.go : undefined);
    return symbol;
  }

  /** Requires a doc comment, which must mention `goName` if given. */
  #checkDocComment(where: string, symbol: ts.Symbol, goName: string | undefined): void {
    const { checker } = this.#view;
    const tags = symbol.getJsDocTags(checker).flatMap((tag) => tag.text ?? []);
    const text = ts.displayPartsToString([...symbol.getDocumentationComment(checker), ...tags]);
    if (text === '') this.#report(where, 'has no doc comment');
    else if (goName !== undefined && !new RegExp(`Go:\\s[^]*\\b${goName}\\b`).test(text)) {
      this.#report(where, `its doc comment does not mention Go: \`${goName}\``);
    }
  }

  #typeOf(symbol: ts.Symbol): ts.Type {
    return this.#view.checker.getTypeOfSymbolAtLocation(symbol, this.#view.location);
  }

  function(item: GoFunction): void {
    const symbol = this.#exported(item);
    if (symbol === undefined) return;
    const go = parseFunction(item.signature);
    for (const problem of this.#match.signatureProblems(this.#typeOf(symbol), go, 0, item)) {
      this.#report(item.go, problem);
    }
  }

  error(item: GoError): void {
    const [name = '', member] = item.name.split('.');
    const entry = this.#entry(item.go, item.from);
    let value = entry?.values[name];
    if (member === undefined) {
      if (this.#exported(item) === undefined) return;
    } else {
      // A class in the `errors` namespace.
      const { checker } = this.#view;
      const owner = entry?.symbols.get(name);
      const symbol = owner && checker.tryGetMemberInModuleExports(member, owner);
      if (symbol === undefined) return this.#report(item.go, `${name} has no ${member}`);
      this.#checkDocComment(item.go, symbol, item.go);
      value = Reflect.construct(Object(value)[member], []);
    }
    if (!(value instanceof Error)) this.#report(item.go, 'is not an Error');
    else if (value.message !== item.text) {
      this.#report(item.go, `has message "${value.message}", expected "${item.text}"`);
    }
  }

  constant(item: GoConstant): void {
    const [name = '', member] = item.name.split('.');
    const symbol = this.#exported({ ...item, name }, member === undefined);
    if (symbol === undefined) return;
    let value = this.#view.entries.get(item.from)?.values[name];
    if (member !== undefined) {
      const property = this.#typeOf(symbol).getProperty(member);
      if (property === undefined) this.#report(item.go, `${name} has no ${member}`);
      else this.#checkDocComment(item.go, property, undefined);
      value = new Map(Object.entries(value ?? {})).get(member);
    }
    if (value !== item.value) this.#report(item.go, `is ${String(value)}, expected ${item.value}`);
  }

  type(item: GoType): void {
    const symbol = this.#exported(item);
    if (symbol === undefined) return;
    this.#checkKind(item, symbol);
    const declared = this.#match.declared(symbol);
    for (const embedded of item.embeds ?? []) this.#checkEmbedded(item, declared, embedded);
    for (const member of item.methods ?? []) this.#checkMethod(item, declared, member);
    for (const member of item.fields ?? []) this.#checkField(item, declared, member);
  }

  /** A struct with methods must be a class. Plain structs and interfaces may be interfaces. */
  #checkKind({ go, kind, methods = [], fields = [] }: GoType, symbol: ts.Symbol): void {
    const { Class, Interface, TypeAlias } = ts.SymbolFlags;
    const needsClass = methods.some(({ from }) => from === undefined) && kind === 'struct';
    const flags = symbol.flags;
    const right = needsClass
      ? flags & Class
      : kind === 'named'
        ? flags & TypeAlias
        : flags & (Class | Interface);
    if (right !== 0) return;
    const wanted = needsClass ? 'class' : kind === 'named' ? 'type alias' : 'class or interface';
    this.#report(go, `is not a ${wanted} (${methods.length} methods, ${fields.length} fields)`);
  }

  /** Requires all methods of an embedded type. An embedded `RPCHeader` maps to a field. */
  #checkEmbedded(item: GoType, type: ts.Type, embedded: string): void {
    const { go, kind } = item;
    const names = STDLIB_MEMBERS[embedded];
    if (names !== undefined) {
      for (const name of names) {
        const exists = name.startsWith('[') ? hasAsyncIterator(type) : type.getProperty(name);
        if (!exists) this.#report(go, `is missing ${name}, required by ${embedded}`);
      }
    } else if (kind === 'struct' && embedded === 'RPCHeader') {
      if (type.getProperty('rpcHeader') === undefined) this.#report(go, 'has no rpcHeader');
    } else {
      const embeddedType = this.#types.get(embedded);
      if (embeddedType === undefined) return this.#report(go, `${embedded} is not in the list`);
      for (const further of embeddedType.embeds ?? []) this.#checkEmbedded(item, type, further);
      for (const member of embeddedType.methods ?? []) this.#checkMethod(item, type, member);
    }
  }

  #checkMethod(owner: GoType, type: ts.Type, member: Member): void {
    const where = `${owner.go}.${member.go}`;
    this.member(where, member);
    const symbol =
      member.from === undefined
        ? this.#view.checker.getPropertyOfType(type, member.name)
        : this.#entry(where, member.from)?.symbols.get(member.name);
    if (symbol === undefined) return this.#report(where, `${member.name} is missing`);
    this.#checkDocComment(where, symbol, member.go);
    const extra = member.from === undefined ? 0 : 1;
    const go = parseFunction(member.signature);
    // Go's Error() is the one method whose error is the result.
    const called = member.go === 'Error' ? { ...go, results: ['error'] } : go;
    for (const problem of this.#match.signatureProblems(
      this.#typeOf(symbol),
      called,
      extra,
      member,
    )) {
      this.#report(where, problem);
    }
  }

  #checkField(owner: GoType, type: ts.Type, member: Member): void {
    const where = `${owner.go}.${member.go}`;
    this.member(where, member);
    const symbol = this.#view.checker.getPropertyOfType(type, member.name);
    if (symbol === undefined) return this.#report(where, `${member.name} is missing`);
    this.#checkDocComment(where, symbol, undefined);
    const actual = this.#typeOf(symbol);
    const text = this.#view.checker.typeToString(actual);
    const goType = parseField(member.signature);
    if (member.type !== undefined ? text !== member.type : !this.#match.matches(actual, goType)) {
      this.#report(where, `is ${text}, expected ${member.type ?? `the equivalent of ${goType}`}`);
    }
  }
}

/** Returns every mismatch between the package and the API surface list. */
export function checkParity(surface: Surface, view: PackageView): string[] {
  const checker = new ParityChecker(surface, view);
  const { functions, errors, constants, types } = surface;
  for (const item of [...functions, ...errors, ...constants, ...types])
    checker.member(item.go, item);
  for (const item of functions) checker.function(item);
  for (const item of errors) checker.error(item);
  for (const item of constants) checker.constant(item);
  for (const item of types) checker.type(item);
  return checker.problems;
}
