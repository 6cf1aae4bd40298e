/**
 * A lazily built DFA that tests whether a regular pattern matches, with one table lookup per
 * character. A state consists of the instructions that wait for a character and the kind of the
 * previous character. States are created when they are first reached, and all are discarded when
 * there are too many.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import type { Pausable } from "../steps.ts";
import { ASCII_END, LINE_FEED } from "./char-set.ts";
import type { CharSet } from "./char-set.ts";
import { RegexOpcode } from "./program.ts";
import type { Instruction, RegexProgram } from "./program.ts";
import { assertionHolds, AdjacentCharKind, adjacentCharKindOf } from "./subject.ts";
import type { RegexSubject } from "./subject.ts";

/**
 * The step limit of the automaton matchers for one subject. The DFA only approaches it if a
 * pattern's states do not fit in the table.
 */
export const AUTOMATON_STEPS_MAX = 200_000_000;

/**
 * The number of bytes scanned between two yields to the event loop, and the number that counts as
 * one work unit.
 */
const SLICE_BYTES = 65_536;
const BYTES_PER_WORK = 8;

const STATES_MAX = 1024;
/** The maximum total number of instructions in all states. */
const MEMBERS_MAX = 200_000;

/**
 * A row of the transition table has a column for each ASCII character, followed by one for each
 * class of other characters.
 */
const ROW_BITS = 8;
const END = 255;
const LAST_LINE_FEED = 254;
/**
 * The column for character classes that do not fit in the row. Their transitions are not cached.
 */
const NO_COLUMN = 253;
/** The size of the cache that maps code points to columns. */
const COLUMNS_KNOWN = 0x8000;

/** Special values in the transition table. State numbers begin at START. */
const UNKNOWN = 0;
const MATCHED = 1;
const DEAD = 2;
const START = 3;
/**
 * The first state with a match in progress. The four states before it are idle, one for each kind
 * of previous character.
 */
const BUSY = START + 4;

interface State {
  readonly waiting: readonly number[];
  readonly before: number;
}

export class Dfa {
  readonly #program: RegexProgram;
  readonly #sets: readonly CharSet[];
  #table = new Uint16Array(16 << ROW_BITS);
  #states: State[] = [];
  readonly #numbers = new Map<string, number>();
  #members = 0;
  /** The column cache. Each entry is a code point times 256, plus its column. */
  #columns: Int32Array | undefined;
  /** The column of each character class, keyed by the list of sets that contain its characters. */
  readonly #classes = new Map<string, number>();
  readonly #visited: Uint32Array;
  #visit = 0;
  /** The position at which the last #scan() stopped. */
  #reached = 0;

  constructor(program: RegexProgram) {
    this.#program = program;
    const chars = program.code.filter(({ op }) => op === RegexOpcode.char);
    this.#sets = [...new Set([program.word, ...chars.map(({ set }) => set)])];
    this.#visited = new Uint32Array(program.code.length);
    this.#reset();
  }

  *test(subject: RegexSubject): Pausable<boolean> {
    const { bytes, start } = subject;
    const hasBreak = subject.end > start && bytes[subject.end - 1] === LINE_FEED;
    const end = hasBreak ? subject.end - 1 : subject.end;
    let state = START;
    for (let at = start; ;) {
      state = this.#scan(subject, state, { from: at, end: Math.min(at + SLICE_BYTES, end) });
      countCpuWork((this.#reached - at) / BYTES_PER_WORK);
      at = this.#reached;
      if (at >= end || state < START) break;
      // Keep the state object instead of its number across the yield, because other searches may
      // use the automaton meanwhile and renumber its states.
      const paused = this.#states[state - START] as State;
      yield subject.endSlice();
      if (this.#states.length >= STATES_MAX) this.#reset();
      state = this.#numberOf(paused);
    }
    if (hasBreak && state >= START) state = this.#next(subject, state, LAST_LINE_FEED);
    return (state >= START ? this.#next(subject, state, END) : state) === MATCHED;
  }

  /**
   * Scans up to `end` and returns the resulting state. It stops early if the result is known or the
   * time slice is over.
   */
  #scan(subject: RegexSubject, begun: number, part: { from: number; end: number }): number {
    const { bytes } = subject;
    let table = this.#table;
    let state = begun;
    let { from: at, end } = part;
    const first = this.#program.isAnchored ? undefined : this.#program.first;
    const special = first === undefined ? START : BUSY;
    while (at < end) {
      let point = bytes[at] as number;
      let column = point;
      if (point < ASCII_END) at++;
      else {
        point = subject.pointAt(at);
        at += subject.width;
        column = this.#columnOf(subject, point);
      }
      let next = table[(state << ROW_BITS) | column] as number;
      if (next < special) {
        if (next === UNKNOWN) next = this.#add(subject, state, { column, point });
        if (next < START || subject.steps > subject.sliceEnd) end = at;
        table = this.#table;
        if (next < special && first !== undefined) {
          // Skip bytes that cannot start a match, except the last one, which determines the next
          // state.
          const from = at;
          while (at < end && first[bytes[at] as number] === 0) at++;
          if (at > from) at--;
        }
      }
      state = next;
    }
    this.#reached = at;
    return state;
  }

  #next(subject: RegexSubject, state: number, column: number): number {
    const known = this.#table[(state << ROW_BITS) | column] as number;
    return known === UNKNOWN ? this.#add(subject, state, { column, point: LINE_FEED }) : known;
  }

  #columnOf(subject: RegexSubject, point: number): number {
    const columns = (this.#columns ??= new Int32Array(COLUMNS_KNOWN));
    const known = columns[point % COLUMNS_KNOWN] as number;
    if (known >> ROW_BITS === point) return known & 0xff;
    let name = "";
    for (const [at, set] of this.#sets.entries()) {
      if (set.has(point)) name += `${at},`;
      chargeAutomatonSteps(subject, 4 * set.cost);
    }
    const column = this.#classes.get(name) ?? Math.min(ASCII_END + this.#classes.size, NO_COLUMN);
    if (column !== NO_COLUMN) this.#classes.set(name, column);
    columns[point % COLUMNS_KNOWN] = (point << ROW_BITS) | column;
    return column;
  }

  /** Computes a transition and caches it. */
  #add(subject: RegexSubject, from: number, input: { column: number; point: number }): number {
    const { column, point } = input;
    const { code, word, isAnchored } = this.#program;
    const side = adjacentCharKindOf(point, word);
    const after =
      column === END
        ? AdjacentCharKind.edge
        : column === LAST_LINE_FEED
          ? AdjacentCharKind.lastLineFeed
          : side;
    const reached = this.#reach(subject, this.#states[from - START] as State, after);
    const waiting = isAnchored ? [] : [0];
    for (const pc of column === END ? [] : (reached ?? [])) {
      if ((code[pc] as Instruction).set.has(point)) waiting.push(pc + 1);
    }
    const isFull = this.#states.length >= STATES_MAX || this.#members > MEMBERS_MAX;
    if (isFull) this.#reset();
    let next = DEAD;
    if (reached === undefined) next = MATCHED;
    else if (column !== END && waiting.length > 0) next = this.#numberOf({ waiting, before: side });
    if (!isFull && column !== NO_COLUMN) this.#table[(from << ROW_BITS) | column] = next;
    return next;
  }

  /**
   * Follows empty transitions and returns the instructions that consume the next character, or
   * undefined if the pattern has matched.
   */
  #reach(subject: RegexSubject, { waiting, before }: State, after: number): number[] | undefined {
    const { code } = this.#program;
    const visited = this.#visited;
    if (this.#visit === 2 ** 30) visited.fill((this.#visit = 0));
    const visit = ++this.#visit;
    const reached: number[] = [];
    const open = waiting.toReversed();
    // Making a state costs about as much as this many instructions.
    let steps = 16;
    for (let pc = open.pop(); pc !== undefined; pc = open.pop(), steps++) {
      if (visited[pc] === visit) continue;
      visited[pc] = visit;
      const { op, target, other, assertion } = code[pc] as Instruction;
      if (op === RegexOpcode.accept) return undefined;
      if (op === RegexOpcode.char) reached.push(pc);
      else if (op === RegexOpcode.split) open.push(other, target);
      else if (op === RegexOpcode.jump) open.push(target);
      else if (op !== RegexOpcode.assert || assertionHolds(assertion, before, after))
        open.push(pc + 1);
    }
    chargeAutomatonSteps(subject, steps);
    return reached;
  }

  #numberOf(state: State): number {
    const key = `${state.before}:${Uint32Array.from(state.waiting).sort().join()}`;
    const known = this.#numbers.get(key);
    if (known !== undefined) return known;
    const number = START + this.#states.push(state) - 1;
    this.#numbers.set(key, number);
    this.#members += state.waiting.length;
    if (number << ROW_BITS >= this.#table.length) {
      const larger = new Uint16Array(Math.min(2 * number, START + STATES_MAX) << ROW_BITS);
      larger.set(this.#table);
      this.#table = larger;
    }
    return number;
  }

  #reset(): void {
    this.#table.fill(UNKNOWN);
    this.#states = [];
    this.#numbers.clear();
    this.#members = 0;
    for (const before of [
      AdjacentCharKind.edge,
      AdjacentCharKind.lineFeed,
      AdjacentCharKind.word,
      AdjacentCharKind.other,
    ]) {
      this.#numberOf({ waiting: [0], before });
    }
  }
}

export function chargeAutomatonSteps(subject: RegexSubject, steps: number): void {
  subject.steps += steps;
  if (subject.steps > AUTOMATON_STEPS_MAX) throw subject.exceeded(`${AUTOMATON_STEPS_MAX} steps`);
}
