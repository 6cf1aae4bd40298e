/**
 * Whether a regular pattern occurs in a text, with one table look-up for each character. A state is
 * the set of instructions that wait for a character, and the kind of the previous character. States
 * are made when they are first reached; when there are too many, all are forgotten.
 */
import { countWork } from "../../base/work-meter.ts";
import type { Working } from "../steps.ts";
import { ASCII, LINE_FEED } from "./char-set.ts";
import type { CharSet } from "./char-set.ts";
import { Op } from "./program.ts";
import type { Instruction, Program } from "./program.ts";
import { holds, Side, sideOf } from "./subject.ts";
import type { Subject } from "./subject.ts";

/** Of the automata, for one text. Only patterns whose states do not fit into the table get near. */
export const AUTOMATON_STEPS_MAX = 200_000_000;

/** Bytes between two pauses, and for a unit of work. */
const SLICE_BYTES = 65_536;
const BYTES_PER_WORK = 8;

const STATES_MAX = 1024;
/** Instructions in all states together. */
const MEMBERS_MAX = 200_000;

/** A row has a column for each ASCII character, then for each class of other characters. */
const ROW_BITS = 8;
const END = 255;
const LAST_LINE_FEED = 254;
/** Of characters whose class has no column: their transitions are not kept. */
const NO_COLUMN = 253;
/** Code points whose columns are remembered. */
const COLUMNS_KNOWN = 0x8000;

/** In the table; the numbers of states follow. */
const UNKNOWN = 0;
const MATCHED = 1;
const DEAD = 2;
const START = 3;
/** The states before it are those in which no match has begun, for each previous character. */
const BUSY = START + 4;

interface State {
  readonly waiting: readonly number[];
  readonly before: number;
}

export class Dfa {
  readonly #program: Program;
  readonly #sets: readonly CharSet[];
  #table = new Uint16Array(16 << ROW_BITS);
  #states: State[] = [];
  readonly #numbers = new Map<string, number>();
  #members = 0;
  /** A code point times 256, plus its column. */
  #columns: Int32Array | undefined;
  /** By the sets that their characters are in. */
  readonly #classes = new Map<string, number>();
  readonly #visited: Uint32Array;
  #visit = 0;
  /** Where #scan() has stopped. */
  #reached = 0;

  constructor(program: Program) {
    this.#program = program;
    const chars = program.code.filter(({ op }) => op === Op.char);
    this.#sets = [...new Set([program.word, ...chars.map(({ set }) => set)])];
    this.#visited = new Uint32Array(program.code.length);
    this.#reset();
  }

  *test(subject: Subject): Working<boolean> {
    const { bytes, start } = subject;
    const hasBreak = subject.end > start && bytes[subject.end - 1] === LINE_FEED;
    const end = hasBreak ? subject.end - 1 : subject.end;
    let state = START;
    for (let at = start; ;) {
      state = this.#scan(subject, state, { from: at, end: Math.min(at + SLICE_BYTES, end) });
      countWork((this.#reached - at) / BYTES_PER_WORK);
      at = this.#reached;
      if (at >= end || state < START) break;
      // Other searches use the automaton meanwhile, and may renumber its states.
      const paused = this.#states[state - START] as State;
      yield subject.endSlice();
      if (this.#states.length >= STATES_MAX) this.#reset();
      state = this.#numberOf(paused);
    }
    if (hasBreak && state >= START) state = this.#next(subject, state, LAST_LINE_FEED);
    return (state >= START ? this.#next(subject, state, END) : state) === MATCHED;
  }

  /** The state at `end`, unless the result is known or the slice is over earlier. */
  #scan(subject: Subject, begun: number, part: { from: number; end: number }): number {
    const { bytes } = subject;
    let table = this.#table;
    let state = begun;
    let { from: at, end } = part;
    const first = this.#program.isAnchored ? undefined : this.#program.first;
    const special = first === undefined ? START : BUSY;
    while (at < end) {
      let point = bytes[at] as number;
      let column = point;
      if (point < ASCII) at++;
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
          // The last byte that cannot begin a match is read: it decides about the state.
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

  #next(subject: Subject, state: number, column: number): number {
    const known = this.#table[(state << ROW_BITS) | column] as number;
    return known === UNKNOWN ? this.#add(subject, state, { column, point: LINE_FEED }) : known;
  }

  #columnOf(subject: Subject, point: number): number {
    const columns = (this.#columns ??= new Int32Array(COLUMNS_KNOWN));
    const known = columns[point % COLUMNS_KNOWN] as number;
    if (known >> ROW_BITS === point) return known & 0xff;
    let name = "";
    for (const [at, set] of this.#sets.entries()) {
      if (set.has(point)) name += `${at},`;
      spend(subject, 4 * set.cost);
    }
    const column = this.#classes.get(name) ?? Math.min(ASCII + this.#classes.size, NO_COLUMN);
    if (column !== NO_COLUMN) this.#classes.set(name, column);
    columns[point % COLUMNS_KNOWN] = (point << ROW_BITS) | column;
    return column;
  }

  /** Works out a transition, and keeps it. */
  #add(subject: Subject, from: number, input: { column: number; point: number }): number {
    const { column, point } = input;
    const { code, word, isAnchored } = this.#program;
    const side = sideOf(point, word);
    const after = column === END ? Side.edge : column === LAST_LINE_FEED ? Side.lastLineFeed : side;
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

  /** The instructions that take the next character; undefined: the pattern has matched. */
  #reach(subject: Subject, { waiting, before }: State, after: number): number[] | undefined {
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
      if (op === Op.accept) return undefined;
      if (op === Op.char) reached.push(pc);
      else if (op === Op.split) open.push(other, target);
      else if (op === Op.jump) open.push(target);
      else if (op !== Op.assert || holds(assertion, before, after)) open.push(pc + 1);
    }
    spend(subject, steps);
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
    for (const before of [Side.edge, Side.lineFeed, Side.word, Side.other]) {
      this.#numberOf({ waiting: [0], before });
    }
  }
}

export function spend(subject: Subject, steps: number): void {
  subject.steps += steps;
  if (subject.steps > AUTOMATON_STEPS_MAX) throw subject.exceeded(`${AUTOMATON_STEPS_MAX} steps`);
}
