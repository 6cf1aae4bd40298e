/**
 * Tracks the variables of the function being compiled, and the steps that its code will be charged.
 */
import type { Expression, FunctionDeclaration, Node } from "luaparse";
import { chargeSteps } from "../runtime/meter.ts";
import type { OperandOrigin, SourceLocation } from "../runtime/state.ts";
import type { UpvalueCell, CallFrame, Table, Value } from "../runtime/values.ts";
import { decodeStringLiteral, syntaxError, nestingTooDeepMessage } from "./parse.ts";
import type { ParsedChunk } from "./parse.ts";

const LOCALS_MAX = 200;
/**
 * The maximum depth of the syntax tree. It exceeds Lua's 200, because chains such as `a or b or c`
 * count as nesting here but not in Lua.
 */
const NESTING_MAX = 1_000;

export type CompiledExpression<T = Value> = (frame: CallFrame) => T;

/**
 * The variable usage that the compiler's first pass collects. A declaration node identifies each
 * variable.
 */
export class VariableUsage {
  isComplete = false;
  /** Variables that inner functions use. */
  readonly captured = new Set<Node>();
  /** Variables that get a value after their declaration. */
  readonly assigned = new Set<Node>();
  /** Variables that are read other than to call them. */
  readonly read = new Set<Node>();
  /** For each function, the names of the outer variables that it uses. */
  readonly outerNames = new Map<Node, readonly string[]>();
}

/** The compiler state that all functions of one Lua chunk share. */
export interface CompilationUnit extends ParsedChunk {
  readonly chunk: string;
  readonly globals: Table;
  readonly usage: VariableUsage;
  /** Compiles a function expression. It is injected to avoid an import cycle with compile.ts. */
  readonly compileFunction: (node: FunctionDeclaration, outer: LexicalScope) => CompiledExpression;
}

export interface LocalVariable {
  readonly name: string;
  readonly declaration: Node;
  readonly slot: number;
  /** Whether the call frame stores the variable in an UpvalueCell instead of directly. */
  readonly isCell: boolean;
  /**
   * The variable's value if it is a compile-time constant. It is then not stored in the call frame.
   */
  readonly fixed: UpvalueCell | undefined;
}

export class LexicalScope {
  readonly unit: CompilationUnit;
  /** The outer variables that this function uses, with their indexes in `CallFrame.upvalues`. */
  readonly upvalues = new Map<string, number>();
  slots = 0;
  nesting = 0;
  /** The number of syntax nodes in the current block, excluding nested blocks. */
  steps = 0;
  readonly #outer: LexicalScope | undefined;
  readonly #locals: LocalVariable[] = [];
  #level: number;

  constructor(unit: CompilationUnit, outer?: LexicalScope) {
    this.unit = unit;
    this.#outer = outer;
    this.#level = outer === undefined ? 0 : outer.#level;
  }

  declare(name: string, declaration: Node, fixed?: UpvalueCell): LocalVariable {
    const slot = this.#locals.length;
    if (slot === LOCALS_MAX) {
      this.reject(declaration, `function has more than ${LOCALS_MAX} local variables`);
    }
    const isCell = this.unit.usage.captured.has(declaration);
    const local = { name, declaration, slot, isCell, fixed };
    this.slots = Math.max(this.slots, this.#locals.push(local));
    return local;
  }

  /** Finds a variable in this function or an outer one. Unlike resolve(), it creates no upvalue. */
  find(name: string): LocalVariable | undefined {
    chargeSteps(1 + this.#locals.length);
    return this.#locals.findLast((local) => local.name === name) ?? this.#outer?.find(name);
  }

  note(name: string, use: "assigned" | "read"): void {
    const variable = this.find(name);
    if (variable !== undefined) this.unit.usage[use].add(variable.declaration);
  }

  /** Resolves a name to a local variable, an upvalue index, or undefined for a global. */
  resolve(name: string): LocalVariable | number | undefined {
    chargeSteps(1 + this.#locals.length);
    const own = this.#locals.findLast((local) => local.name === name) ?? this.upvalues.get(name);
    if (own !== undefined) return own;
    const outer = this.#outer?.resolve(name);
    if (outer === undefined) return undefined;
    if (typeof outer !== "number") this.unit.usage.captured.add(outer.declaration);
    return this.upvalues.set(name, this.upvalues.size).size - 1;
  }

  /** Runs `compile` in a new block. Variables that it declares go out of scope afterwards. */
  block<T>(compile: () => T): T {
    const { length } = this.#locals;
    const { steps } = this;
    this.steps = 1;
    const compiled = compile();
    this.#locals.length = length;
    this.steps = steps;
    return compiled;
  }

  /** Counts a syntax node and checks the nesting limit. Call leave() after compiling the node. */
  enter(node: Node): void {
    this.steps++;
    this.nesting = Math.max(this.nesting, ++this.#level);
    if (this.#level > NESTING_MAX) this.reject(node, nestingTooDeepMessage);
  }

  leave<T>(compiled: T): T {
    this.#level--;
    return compiled;
  }

  /** Returns the source location for runtime errors in `node`, using the node's last line. */
  site(node: Node, ...operands: readonly Expression[]): SourceLocation {
    const origins = operands.map((operand) => this.#originOf(operand));
    return { chunk: this.unit.chunk, line: node.loc?.end.line ?? 0, operands: origins };
  }

  reject(node: Node, message: string): never {
    throw syntaxError(this.unit.chunk, node.loc?.start.line ?? 0, message);
  }

  #originOf(node: Expression): OperandOrigin | undefined {
    if (node.type === "MemberExpression") {
      return { kind: node.indexer === ":" ? "method" : "field", name: node.identifier.name };
    }
    if (node.type === "IndexExpression") {
      const { index } = node;
      return {
        kind: "field",
        name: index.type === "StringLiteral" ? decodeStringLiteral(index.raw) : "?",
      };
    }
    if (node.type !== "Identifier") return undefined;
    const variable = this.find(node.name);
    if (variable === undefined) return { kind: "global", name: node.name };
    const isOwn = this.#locals[variable.slot] === variable;
    return { kind: isOwn ? "local" : "upvalue", name: node.name };
  }
}
