/**
 * Compiles a parsed pattern to instructions. Execution continues with the next instruction unless
 * stated otherwise. Registers hold positions: 2n and 2n + 1 are the bounds of group n, and the
 * others are temporary.
 *
 * A program for an automaton uses only the opcodes up to `accept`. The body of a lookaround or an
 * atomic group follows its instruction, and ends with its own `accept`.
 */
import {
  possibleFirstBytes,
  asCharWithLookaround,
  isAnchored,
  isCaptureFree,
  leadingRepeatedCharSet,
  matchLengthRange,
} from "./analyze.ts";
import { anyChar } from "./char-set.ts";
import type { CharSet } from "./char-set.ts";
import type {
  Assertion,
  Greediness,
  LookaroundNode,
  ParsedPattern,
  PatternNode,
  RepeatNode,
} from "./syntax.ts";

/**
 * The maximum length of a program. Counted repetitions are unrolled, so a short pattern can produce
 * a long program.
 */
export const INSTRUCTIONS_MAX = 100_000;

export const RegexOpcode = {
  /** Matches one character of `set`. */
  char: 0,
  /** Tries `target`, then `other`. */
  split: 1,
  jump: 2,
  /** Puts the position into `register`. */
  save: 3,
  /** Ends group `other`, which began at the position in `register`. */
  close: 4,
  /**
   * Exits a loop to `target` if the position still equals `register`, which means that the
   * iteration was empty.
   */
  progress: 5,
  assert: 6,
  accept: 7,
  /**
   * Matches `min` to `max` characters of `set`. `other` is the lookaround to check before each
   * character, or -1.
   */
  run: 8,
  /** Checks a lookaround, then continues at `target`. */
  look: 9,
  /** Matches an atomic group, then continues at `target`. */
  atomic: 10,
  /** Matches the text captured by group `other`. */
  reference: 11,
  /** Succeeds only at the position in `register`. It ends the body of a lookbehind. */
  reach: 12,
} as const;

/** An instruction. All opcodes share one object shape, which keeps the matchers' loops fast. */
export class Instruction {
  readonly op: number;
  target = 0;
  other = -1;
  register = 0;
  set: CharSet = anyChar;
  assertion: Assertion = "textStart";
  min = 0;
  max = 0;
  greed: Greediness = "greedy";
  /**
   * The kind of lookaround. "seek" is (?=.*x): the body x is tried after any number of characters
   * of `set`.
   */
  look: "ahead" | "behind" | "seek" = "ahead";
  isNegative = false;
  ignoresCase = false;
  /** The bytes that the body of a look-around may begin with. */
  first: Uint8Array | undefined = undefined;

  constructor(op: number) {
    this.op = op;
  }
}

export interface RegexProgram {
  readonly code: readonly Instruction[];
  readonly registerCount: number;
  readonly word: CharSet;
  readonly isAnchored: boolean;
  readonly first: Uint8Array | undefined;
  /**
   * The character set of a leading repetition. If no match starts at the beginning of a run of
   * these characters, none starts inside it.
   */
  readonly run: CharSet | undefined;
}

/** Returns undefined if the program would be too long. */
export function compileProgram(
  pattern: ParsedPattern,
  use: "automaton" | "backtracking",
): RegexProgram | undefined {
  const { root, word, hasReferences } = pattern;
  const compiler = new Compiler(pattern, use === "automaton");
  compiler.node(root);
  compiler.emit(RegexOpcode.accept);
  if (compiler.isTooLong) return undefined;
  const { code, registerCount } = compiler;
  const run = hasReferences ? undefined : leadingRepeatedCharSet(root);
  return {
    code,
    registerCount,
    word,
    isAnchored: isAnchored(root),
    first: possibleFirstBytes(root),
    run,
  };
}

class Compiler {
  readonly code: Instruction[] = [];
  registerCount: number;
  readonly #pattern: ParsedPattern;
  readonly #isAutomaton: boolean;
  /** The number of nodes compiled, including nodes that emit no instruction, as in (?:){9999}. */
  #nodes = 0;
  /** Caches the analysis of each lookaround for its unrolled copies. */
  readonly #lookarounds = new Map<LookaroundNode, readonly [Partial<Instruction>, PatternNode]>();

  constructor(pattern: ParsedPattern, isAutomaton: boolean) {
    this.#pattern = pattern;
    this.#isAutomaton = isAutomaton;
    this.registerCount = 2 * (pattern.groupCount + 1);
  }

  get isTooLong(): boolean {
    return this.code.length > INSTRUCTIONS_MAX || this.#nodes > 2 * INSTRUCTIONS_MAX;
  }

  emit(op: number, fields?: Partial<Instruction>): Instruction {
    const instruction = Object.assign(new Instruction(op), fields);
    this.code.push(instruction);
    return instruction;
  }

  node(node: PatternNode): void {
    this.#nodes++;
    if (this.isTooLong) return;
    if (node.kind === "char") this.emit(RegexOpcode.char, { set: node.set });
    else if (node.kind === "sequence") for (const part of node.parts) this.node(part);
    else if (node.kind === "choice") this.#choice(node.parts);
    else if (node.kind === "repeat") this.#repeat(node);
    else if (node.kind === "assert") this.emit(RegexOpcode.assert, { assertion: node.assertion });
    else if (node.kind === "keep") this.emit(RegexOpcode.save, { register: 0 });
    else if (node.kind === "look") this.#lookaround(node);
    else if (node.kind === "atomic") this.#enclose(this.emit(RegexOpcode.atomic), node.body);
    else if (node.kind === "group") {
      const { register } = this.emit(RegexOpcode.save, { register: this.registerCount++ });
      this.node(node.body);
      this.emit(RegexOpcode.close, { register, other: node.group });
    } else if (node.kind === "reference") {
      const { group, ignoresCase } = node;
      const other = typeof group === "number" ? group : (this.#pattern.names.get(group) as number);
      this.emit(RegexOpcode.reference, { other, ignoresCase });
    }
  }

  #choice(parts: readonly PatternNode[]): void {
    const ends: Instruction[] = [];
    for (const part of parts.slice(0, -1)) {
      const split = this.emit(RegexOpcode.split, { target: this.code.length + 1 });
      this.node(part);
      ends.push(this.emit(RegexOpcode.jump));
      split.other = this.code.length;
    }
    this.node(parts.at(-1) as PatternNode);
    for (const end of ends) end.target = this.code.length;
  }

  #repeat(node: RepeatNode): void {
    const { body, min, max, greed } = node;
    const char = this.#isAutomaton ? undefined : asCharWithLookaround(body);
    if (char !== undefined) {
      const other = char.guard === undefined ? -1 : this.code.length + 1;
      const run = this.emit(RegexOpcode.run, { set: char.set, min, max, greed, other });
      if (char.guard !== undefined) this.#lookaround(char.guard);
      run.target = this.code.length;
    } else if (greed === "possessive") {
      this.#enclose(this.emit(RegexOpcode.atomic), { ...node, greed: "greedy" });
    } else if (max === Infinity) this.#loop(node);
    else {
      this.#copies(body, min);
      const splits: number[] = [];
      while (splits.length < max - min && !this.isTooLong) {
        splits.push(this.code.length);
        this.emit(RegexOpcode.split);
        this.node(body);
      }
      for (const at of splits) this.#branch(at, at + 1, greed);
    }
  }

  #loop({ body, min, greed }: RepeatNode): void {
    this.#copies(body, min - 1);
    const entry = this.code.length;
    if (min === 0) this.emit(RegexOpcode.split);
    const start = this.code.length;
    const mayBeEmpty = matchLengthRange(body)[0] === 0;
    const register = mayBeEmpty ? this.registerCount++ : 0;
    if (mayBeEmpty) this.emit(RegexOpcode.save, { register });
    this.node(body);
    if (mayBeEmpty) this.emit(RegexOpcode.progress, { register, target: this.code.length + 2 });
    this.emit(RegexOpcode.split);
    this.#branch(this.code.length - 1, start, greed);
    if (min === 0) this.#branch(entry, start, greed);
  }

  #copies(body: PatternNode, count: number): void {
    for (let left = count; left > 0 && !this.isTooLong; left--) this.node(body);
  }

  /** Makes the split at `at` choose between the body and what is emitted next. */
  #branch(at: number, body: number, greed: Greediness): void {
    const split = this.code[at] as Instruction;
    const end = this.code.length;
    [split.target, split.other] = greed === "lazy" ? [end, body] : [body, end];
  }

  #lookaround(node: LookaroundNode): void {
    const known = this.#lookarounds.get(node) ?? describeLookaround(node);
    this.#lookarounds.set(node, known);
    const lookaround = this.emit(RegexOpcode.look, known[0]);
    if (node.isBehind) lookaround.register = this.registerCount++;
    this.#enclose(lookaround, known[1]);
  }

  #enclose(opening: Instruction, body: PatternNode): void {
    this.node(body);
    if (opening.look === "behind") this.emit(RegexOpcode.reach, { register: opening.register });
    this.emit(RegexOpcode.accept);
    opening.target = this.code.length;
  }
}

/**
 * Returns the instruction fields for a lookaround, and the body to compile after the instruction.
 */
function describeLookaround(node: LookaroundNode): readonly [Partial<Instruction>, PatternNode] {
  const { body, isBehind, isNegative } = node;
  if (isBehind) {
    const [min, max] = matchLengthRange(body);
    return [{ look: "behind", isNegative, min, max }, body];
  }
  const [run, ...parts] = body.kind === "sequence" ? body.parts : [];
  const isOptional = run?.kind === "repeat" && run.min === 0 && run.greed !== "possessive";
  const set = isOptional && leadingRepeatedCharSet(run);
  if (!set || !isCaptureFree(body)) return [{ isNegative, first: possibleFirstBytes(body) }, body];
  const rest = { kind: "sequence", parts } as const;
  return [{ look: "seek", isNegative, set, first: possibleFirstBytes(rest) }, rest];
}
