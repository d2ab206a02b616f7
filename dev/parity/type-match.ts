import ts from 'typescript';
import { type GoSignature, inputParameters, resultTypes } from './go-signature.ts';
import type { PackageView } from './package-view.ts';

/** Checks TypeScript types against Go types under the mapping rules. */
export class TypeMatch {
  readonly #view: PackageView;

  constructor(view: PackageView) {
    this.#view = view;
  }

  /** Flattens unions, unwraps promises, and drops `undefined`, `null` and `void`. */
  #parts(type: ts.Type): ts.Type[] {
    const checker = this.#view.checker;
    if (type.isUnion()) return type.types.flatMap((part) => this.#parts(part));
    if (type.flags & (ts.TypeFlags.Undefined | ts.TypeFlags.Null | ts.TypeFlags.Void)) return [];
    if (type.symbol?.name === 'Promise') {
      const [inside] = checker.getTypeArguments(type as ts.TypeReference);
      return inside === undefined ? [] : this.#parts(inside);
    }
    return [type];
  }

  /** Returns whether the awaited type is only `undefined`, `null` or `void`. */
  isVoid(type: ts.Type): boolean {
    return this.#parts(type).length === 0;
  }

  /** Returns whether every union member of `type` corresponds to the Go type. */
  matches(type: ts.Type, goType: string): boolean {
    if (goType === 'interface{}') return true;
    const parts = this.#parts(type);
    return parts.length > 0 && parts.every((part) => this.#matchesPart(part, goType));
  }

  #matchesPart(type: ts.Type, goType: string): boolean {
    const checker = this.#view.checker;
    if (/^(u?int\d*|time\.Duration)$/.test(goType)) return is(type, ts.TypeFlags.NumberLike);
    if (goType === 'bool') return is(type, ts.TypeFlags.BooleanLike);
    if (goType === 'string') return is(type, ts.TypeFlags.StringLike);
    if (goType === 'error') return ['Error', 'CodedError'].includes(type.symbol?.name);
    if (goType === 'time.Time') return ['Date', 'Timestamp'].includes(type.symbol?.name ?? '');
    if (goType === '[]byte') return type.symbol?.name === 'Uint8Array';
    if (goType.startsWith('[]')) {
      const item = checker.getIndexTypeOfType(type, ts.IndexKind.Number);
      return item !== undefined && this.matches(item, goType.slice(2));
    }
    if (/^(<-)?chan\b/.test(goType)) {
      return /^(Send)?Channel$/.test((type.aliasSymbol ?? type.symbol)?.name ?? '');
    }
    if (goType.startsWith('func(')) return type.getCallSignatures().length > 0;
    if (goType.startsWith('map[string]')) return type.getStringIndexType() !== undefined;
    if (/^io\.Read(Clos)?er$/.test(goType)) return hasAsyncIterator(type);
    if (goType === 'io.Writer') return type.getProperty('write') !== undefined;
    if (goType === 'net.Addr') return is(type, ts.TypeFlags.StringLike);
    if (goType === 'net.Conn') return type.symbol?.name === 'StreamConnection';
    return this.#isNamed(type, goType.replace(/^\*/, '').replace('hclog.', ''));
  }

  /** Unexported Go types, such as the test cluster, always match. */
  #isNamed(type: ts.Type, name: string): boolean {
    if (/^[a-z]/.test(name)) return true;
    const symbol = this.#find(name);
    if (symbol === undefined) return false;
    const declared = this.declared(symbol);
    return inherits(type, symbol) || this.#view.checker.isTypeAssignableTo(type, declared);
  }

  #find(name: string): ts.Symbol | undefined {
    const found = [...this.#view.entries.values()].map(({ symbols }) => symbols.get(name));
    return found.find((symbol) => symbol !== undefined);
  }

  /** Returns whether a parameter of `type` accepts the Go type's equivalent. It may be wider. */
  accepts(type: ts.Type, goType: string): boolean {
    if (goType === 'interface{}') return true;
    if (this.#parts(type).some((part) => this.matches(part, goType))) return true;
    const symbol = this.#find(goType.replace(/^\*/, ''));
    if (symbol === undefined) return false;
    return this.#view.checker.isTypeAssignableTo(this.declared(symbol), type);
  }

  /** The type that a class, an interface or an alias declares. */
  declared(symbol: ts.Symbol): ts.Type {
    return this.#view.checker.getDeclaredTypeOfSymbol(symbol);
  }

  /** Returns the mismatches between a function's signature and its Go counterpart. */
  signatureProblems(type: ts.Type, go: GoSignature, extra: number, override: Override): string[] {
    const checker = this.#view.checker;
    const [signature] = type.getCallSignatures();
    if (signature === undefined) return ['is not a function'];
    const given = inputParameters(go);
    const wanted = (override.arguments ?? given.length) + extra;
    const { parameters } = signature;
    const required = parameters.filter((symbol) => !isOptional(symbol)).length;
    const found: string[] = [];
    if (parameters.length < wanted || required > wanted) {
      found.push(`takes ${required} to ${parameters.length} arguments, expected ${wanted}`);
    }
    const comparable = override.arguments === undefined ? given : [];
    for (const [i, { name, type: goType }] of comparable.entries()) {
      const symbol = parameters[i + extra];
      if (symbol === undefined) break;
      const actual = checker.getTypeOfSymbolAtLocation(symbol, this.#view.location);
      if (!this.accepts(actual, goType)) {
        found.push(`argument ${name || i} is ${checker.typeToString(actual)}, for Go's ${goType}`);
      }
    }
    return [...found, ...this.#resultProblems(signature.getReturnType(), go, override)];
  }

  #resultProblems(actual: ts.Type, go: GoSignature, override: Override): string[] {
    const text = this.#view.checker.typeToString(actual);
    if (override.type !== undefined) {
      return text === override.type ? [] : [`returns ${text}, expected ${override.type}`];
    }
    const results = resultTypes(go);
    const [only = ''] = results;
    if (results.length === 0) {
      const waits = this.isVoid(actual) || text === 'Future<void>';
      return waits ? [] : [`returns ${text}, but Go returns nothing`];
    }
    if (results.length === 1)
      return this.matches(actual, only) ? [] : [`returns ${text} for ${only}`];
    const parts = this.#parts(actual);
    const several = parts.every((part) => part.getProperties().length >= results.length);
    return parts.length > 0 && several ? [] : [`returns ${text} for ${results.length} results`];
  }
}

/** Per-entry overrides of the mapping rules. */
export interface Override {
  readonly arguments?: number;
  readonly type?: string;
}

function is(type: ts.Type, flags: ts.TypeFlags): boolean {
  return (type.flags & flags) !== 0;
}

/** Returns whether `type` is or extends `symbol`, ignoring type arguments. */
function inherits(type: ts.Type, symbol: ts.Symbol): boolean {
  if (type.symbol === symbol) return true;
  return (type.getBaseTypes() ?? []).some((base) => inherits(base, symbol));
}

function isOptional(symbol: ts.Symbol): boolean {
  const declaration = symbol.valueDeclaration;
  return (
    declaration !== undefined &&
    ts.isParameter(declaration) &&
    (declaration.questionToken !== undefined ||
      declaration.initializer !== undefined ||
      declaration.dotDotDotToken !== undefined)
  );
}

/** Returns whether the type is async iterable. */
export function hasAsyncIterator(type: ts.Type): boolean {
  return type.getProperties().some(({ name }) => name.startsWith('__@asyncIterator'));
}
