// Compares two declaration files. Assignability is not enough: it allows a removed option, a narrower parameter of a
// method, and a removed member of a returned union, and each of these stops a program from compiling.
import ts from 'typescript';

/** A program supplies the values of an `input` type, and receives those of an `output` type. */
type Role = 'input' | 'output';

const options = { strict: true, exactOptionalPropertyTypes: true, lib: ['lib.es2023.d.ts'], types: ['node'] };

/** Parses the standard declarations once for all programs. */
const plainHost = ts.createCompilerHost(options);
const parsed = new Map<string, ts.SourceFile | undefined>();
const host: ts.CompilerHost = {
  ...plainHost,
  getSourceFile(path, ...rest) {
    if (!parsed.has(path)) parsed.set(path, plainHost.getSourceFile(path, ...rest));
    return parsed.get(path);
  },
};

/** For each candidate file, lists the paths at which it breaks a program that was written against `released`. */
export function breakingChanges(released: string, candidates: readonly string[]): string[][] {
  const program = ts.createProgram([released, ...candidates], options, host);
  const checker = program.getTypeChecker();
  const exportsOf = (path: string) => {
    const file = program.getSourceFile(path)!;
    const [error] = [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
    if (error !== undefined) throw new Error(`${path}: ${ts.flattenDiagnosticMessageText(error.messageText, '\n')}`);
    return checker.getExportsOfModule(checker.getSymbolAtLocation(file)!);
  };
  return candidates.map((path) => new Comparison(checker).ofExports(exportsOf(released), exportsOf(path)));
}

class Comparison {
  readonly #checker: ts.TypeChecker;
  /** The released types that a program supplies. */
  readonly #inputs = new Set<ts.Type>();
  /** The released types being compared, which ends the recursion of a type that refers to itself. */
  readonly #open = new Set<ts.Type>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  ofExports(released: readonly ts.Symbol[], current: readonly ts.Symbol[]): string[] {
    const checker = this.#checker;
    const broken: string[] = [];
    // Values come first, because their signatures show which of the named types are inputs.
    for (const meaning of [ts.SymbolFlags.Value, ts.SymbolFlags.Type]) {
      const typeOf = (symbol: ts.Symbol) =>
        meaning === ts.SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : checker.getDeclaredTypeOfSymbol(symbol);
      for (const before of released.filter(({ flags }) => flags & meaning)) {
        const after = current.find(({ name, flags }) => name === before.name && flags & meaning);
        // `openLab` takes any object, so no signature shows that a program supplies the manifest.
        const role = before.name === 'Manifest' || this.#inputs.has(typeOf(before)) ? 'input' : 'output';
        if (after === undefined) broken.push(before.name);
        else broken.push(...this.#ofTypes(typeOf(before), typeOf(after), role, before.name));
      }
    }
    return [...new Set(broken)];
  }

  /** Every released member of a union must remain. An output may gain only codes and kinds. */
  #ofTypes(released: ts.Type, current: ts.Type, role: Role, path: string): string[] {
    const [before, after] = [membersOf(released), membersOf(current)];
    const added = new Set(after);
    const broken: string[] = [];
    for (const member of before) {
      const results = after.map((candidate) => this.#ofMembers(member, candidate, role, path));
      const match = results.findIndex((result) => result.length === 0);
      if (match === -1) broken.push(...(results.length === 1 ? results[0] : [path]));
      else added.delete(after[match]);
    }
    if (broken.length > 0 || role === 'input') return broken;
    const isTag = (type: ts.Type) => type.isStringLiteral() || type.getProperty('kind') !== undefined;
    return added.size === 0 || (before.some(isTag) && [...added].every(isTag)) ? [] : [path];
  }

  #ofMembers(before: ts.Type, after: ts.Type, role: Role, path: string): string[] {
    const checker = this.#checker;
    if (role === 'input') this.#inputs.add(before);
    if (before === after || (this.#open.has(before) && isObject(after))) return [];
    if (before.isTypeParameter() && after.isTypeParameter() && before.symbol.name === after.symbol.name) return [];
    // The checker treats an explicit undefined as assignable to an absent key, although a program cannot assign it.
    if (before === checker.getUndefinedType()) return [path];
    if (!isObject(before) || !isObject(after))
      return role === 'input' && checker.isTypeAssignableTo(before, after) ? [] : [path];
    this.#open.add(before);
    const broken = isContainer(before)
      ? this.#ofContainers(before, after, role, path)
      : [...this.#ofProperties(before, after, role, path), ...this.#ofCalls(before, after, role, path)];
    this.#open.delete(before);
    return broken;
  }

  #ofContainers(before: ts.Type, after: ts.Type, role: Role, path: string): string[] {
    if (before.symbol !== after.symbol) return [path];
    const [released, current] = [before, after].map((type) => this.#checker.getTypeArguments(type as ts.TypeReference));
    return this.#ofTypes(released[0], current[0], role, before.symbol.name === 'Promise' ? path : `${path}[]`);
  }

  #ofProperties(before: ts.Type, after: ts.Type, role: Role, path: string): string[] {
    const checker = this.#checker;
    const added = new Map(after.getProperties().map((property) => [property.escapedName, property]));
    const broken: string[] = [];
    for (const released of before.getProperties()) {
      const current = added.get(released.escapedName);
      const at = `${path}.${checker.symbolToString(released)}`;
      added.delete(released.escapedName);
      if (current === undefined || (role === 'input' && isOptional(released) && !isOptional(current))) broken.push(at);
      else broken.push(...this.#ofTypes(checker.getTypeOfSymbol(released), checker.getTypeOfSymbol(current), role, at));
    }
    const [released, current] = [before.getStringIndexType(), after.getStringIndexType()];
    if (released !== undefined)
      broken.push(...(current === undefined ? [path] : this.#ofTypes(released, current, role, `${path}[]`)));
    const required = role === 'input' ? [...added.values()].filter((property) => !isOptional(property)) : [];
    return [...broken, ...required.map(({ name }) => `${path}.${name}`)];
  }

  #ofCalls(before: ts.Type, after: ts.Type, role: Role, path: string): string[] {
    return before.getCallSignatures().flatMap((released) => {
      const results = after.getCallSignatures().map((current) => this.#ofSignatures(released, current, role, path));
      return results.find((result) => result.length === 0) ?? results[0] ?? [path];
    });
  }

  #ofSignatures(before: ts.Signature, after: ts.Signature, role: Role, path: string): string[] {
    const checker = this.#checker;
    const opposite = role === 'input' ? 'output' : 'input';
    const broken = this.#ofTypes(before.getReturnType(), after.getReturnType(), role, `${path}()`);
    for (const [index, released] of before.parameters.entries()) {
      const current = after.parameters[index];
      const at = `${path}(${released.name})`;
      if (current === undefined) broken.push(at);
      else
        broken.push(
          ...this.#ofTypes(checker.getTypeOfSymbol(released), checker.getTypeOfSymbol(current), opposite, at),
        );
    }
    const mayOmit = (signature: ts.Signature, index: number) => {
      const declaration = signature.parameters[index]?.valueDeclaration as ts.ParameterDeclaration | undefined;
      return declaration === undefined || checker.isOptionalParameter(declaration);
    };
    // A callback may ignore new arguments, but a caller cannot supply them.
    const required = after.parameters.filter((_, index) => mayOmit(before, index) && !mayOmit(after, index));
    return role === 'input' ? broken : [...broken, ...required.map(({ name }) => `${path}(${name})`)];
  }
}

const membersOf = (type: ts.Type) => (type.isUnion() ? type.types : [type]);
const isObject = (type: ts.Type) => (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0;
const isContainer = (type: ts.Type) => ['Array', 'ReadonlyArray', 'Promise'].includes(type.getSymbol()?.name ?? '');
const isOptional = (symbol: ts.Symbol) => (symbol.flags & ts.SymbolFlags.Optional) !== 0;
