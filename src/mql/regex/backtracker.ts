/**
 * Matches by backtracking, as PCRE does, within a number of steps and a size of the stack. The
 * stack has frames of three numbers:
 *
 *   instruction, position, -1        an alternative
 *   instruction, position, bound     a run that can give back characters down to the position
 *                                    `bound`, or, if it is lazy, take `bound` more
 *   ~register, value, -1             what a register held
 */
import type { Working } from "../steps.ts";
import { ASCII, casesOf } from "./char-set.ts";
import { Op } from "./program.ts";
import type { Instruction, Program } from "./program.ts";
import type { Subject } from "./subject.ts";

/** Steps for any text, and more for each of its bytes, up to a maximum. */
const STEPS_BASE = 3_000_000;
const STEPS_PER_BYTE = 12;
const STEPS_MAX = 40_000_000;
const FRAMES_MAX = 2_000_000;
/** Passing so many bytes in a tight loop is one step. */
const BYTES_PER_STEP = 4;

const FRAME = 3;
const FAILED = -1;
const PAUSED = -2;
const NO_BOUND = 2 ** 30;
const firstStack = new Int32Array(FRAME * 1024);

export class Backtracker {
  readonly #program: Program;
  readonly #subject: Subject;
  readonly #registers: number[];
  readonly #stepsMax: number;
  /** A search leaves nothing on the stack, so all share one until it is too small. */
  #stack = firstStack;
  #top = 0;
  /** Of each (?=.*x), the positions for which the result is known. */
  #sought: Map<number, { from: number; to: number; isFound: boolean }> | undefined;
  /** Where backtracking has arrived, or the search has paused. */
  #position = 0;
  #pausedAt = 0;

  constructor(program: Program, subject: Subject) {
    this.#program = program;
    this.#subject = subject;
    this.#registers = Array<number>(program.registerCount);
    const length = subject.end - subject.start;
    this.#stepsMax = Math.min(STEPS_BASE + STEPS_PER_BYTE * length, STEPS_MAX);
  }

  /** The registers of the first match from a position on. Throws if it takes too long. */
  *find(from: number): Working<readonly number[] | undefined> {
    const [subject, registers] = [this.#subject, this.#registers];
    const { bytes, end } = subject;
    const { first, isAnchored, run } = this.#program;
    registers.fill(-1);
    this.#top = 0;
    this.#spend(registers.length >> 3);
    for (let at = from; ; at = subject.after(at)) {
      if (isAnchored && at > subject.start) break;
      if (first !== undefined && !isAnchored) {
        while (at < end && first[bytes[at] as number] === 0) at++;
      }
      registers[0] = at;
      let last = this.#match(0, at, true);
      while (last === PAUSED) {
        if (this.#stack === firstStack) this.#stack = firstStack.slice();
        yield subject.endSlice();
        last = this.#match(this.#pausedAt, this.#position, true);
      }
      registers[1] = last;
      if (last !== FAILED) return registers;
      if (this.#sought !== undefined) at = this.#lastExcluded(at);
      while (at < end && run?.has(subject.pointAt(at)) === true) at += subject.width;
      if (at >= end) break;
    }
    return undefined;
  }

  /** The last position that a (?=.*x) at the start of the pattern rules out, like `at`. */
  #lastExcluded(at: number): number {
    const { code } = this.#program;
    for (let pc = 0, look = code[0]; look?.op === Op.look; look = code[(pc = look.target)]) {
      const known = this.#sought?.get(pc);
      if (known?.isFound === look.isNegative && known.from <= at && at <= known.to) return known.to;
    }
    return at;
  }

  #spend(steps: number): void {
    const subject = this.#subject;
    subject.steps += steps;
    if (subject.steps > this.#stepsMax) throw subject.exceeded(`${this.#stepsMax} steps`);
  }

  /**
   * Where the code from `pc` on ends its match, or FAILED. A match leaves its frames. Only the
   * outermost call can return PAUSED, not those for look-arounds and atomic groups.
   */
  #match(start: number, from: number, isOutermost = false): number {
    const subject = this.#subject;
    const { code } = this.#program;
    const base = isOutermost ? 0 : this.#top;
    for (let pc = start, at = from; ; ) {
      if (isOutermost && subject.steps > subject.sliceEnd) {
        this.#pausedAt = pc;
        this.#position = at;
        return PAUSED;
      }
      this.#spend(1);
      const each = code[pc] as Instruction;
      const { op } = each;
      if (op === Op.accept) return at;
      if (op === Op.char) {
        at = at < subject.end && each.set.has(subject.pointAt(at)) ? at + subject.width : FAILED;
        pc++;
      } else if (op === Op.split || op === Op.jump) {
        if (op === Op.split) this.#push(each.other, at, -1);
        pc = each.target;
      } else if (op === Op.progress) {
        pc = this.#registers[each.register] === at ? each.target : pc + 1;
      } else {
        at = this.#execute(each, pc, at);
        pc = each.target || pc + 1;
      }
      if (at !== FAILED) continue;
      pc = this.#backtrack(base);
      if (pc === FAILED) return FAILED;
      at = this.#position;
    }
  }

  /** The position after an instruction, or FAILED. */
  #execute(each: Instruction, pc: number, at: number): number {
    switch (each.op) {
      case Op.run:
        return this.#run(each, pc, at);
      case Op.save:
        this.#set(each.register, at);
        return at;
      case Op.close:
        this.#set(2 * each.other, this.#registers[each.register] as number);
        this.#set(2 * each.other + 1, at);
        return at;
      case Op.assert:
        return this.#subject.holds(each.assertion, at, this.#program.word) ? at : FAILED;
      case Op.look:
        return this.#looks(pc, at) ? at : FAILED;
      case Op.atomic:
        return this.#matchOnce(pc + 1, at);
      case Op.reach:
        return this.#registers[each.register] === at ? at : FAILED;
      default:
        return this.#repeatGroup(each, at);
    }
  }

  /** Takes the newest alternative above `base`: returns its instruction, or FAILED. */
  #backtrack(base: number): number {
    while (this.#top > base) {
      const stack = this.#stack;
      const top = (this.#top -= FRAME);
      const pc = stack[top] as number;
      const bound = stack[top + 2] as number;
      this.#position = stack[top + 1] as number;
      if (pc < 0) this.#registers[~pc] = this.#position;
      else if (bound < 0) return pc;
      else if (this.#retryRun(pc, bound)) return (this.#program.code[pc] as Instruction).target;
    }
    return FAILED;
  }

  #run(run: Instruction, pc: number, from: number): number {
    const { min, max, greed } = run;
    let least = from;
    for (let count = 0; count < min && least !== FAILED; count++) least = this.#take(run, least);
    if (least === FAILED || min === max) return least;
    if (greed === "lazy") {
      this.#push(pc, least, Math.min(max - min, NO_BOUND));
      return least;
    }
    const most = this.#extend(run, least, Math.min(max - min, NO_BOUND));
    if (most > least && greed === "greedy") this.#push(pc, most, least);
    return most;
  }

  /** Behind up to `count` characters of a run. */
  #extend(run: Instruction, from: number, count: number): number {
    const { bytes, end } = this.#subject;
    const { ascii } = run.set;
    const guard = run.other < 0 ? undefined : (this.#program.code[run.other] as Instruction);
    // A guard that forbids something need only be asked where that may begin.
    const asks = guard?.isNegative === true && guard.look === "ahead" ? guard.first : undefined;
    let at = from;
    for (let left = count; left > 0 && at < end; left--) {
      const byte = bytes[at] as number;
      const isFree = guard === undefined || (asks !== undefined && asks[byte] === 0);
      const next = isFree && ascii[byte] === 1 ? at + 1 : this.#take(run, at);
      if (next === FAILED) break;
      at = next;
    }
    this.#spend(((at - from) / BYTES_PER_STEP) | 0);
    return at;
  }

  /** Behind one character of a run, or FAILED. */
  #take({ set, other: guard }: Instruction, at: number): number {
    const subject = this.#subject;
    if (at >= subject.end) return FAILED;
    const point = subject.pointAt(at);
    const next = at + subject.width;
    this.#spend(point < ASCII ? 1 : set.cost);
    return set.has(point) && (guard < 0 || this.#looks(guard, at)) ? next : FAILED;
  }

  /** Makes a run longer or shorter. False: it has no other length. */
  #retryRun(pc: number, bound: number): boolean {
    const { code } = this.#program;
    const run = code[pc] as Instruction;
    const from = this.#position;
    if (run.greed === "lazy") {
      const at = this.#take(run, from);
      if (at !== FAILED && bound > 1) this.#push(pc, at, bound - 1);
      this.#position = at;
      return at !== FAILED;
    }
    const { bytes } = this.#subject;
    const next = code[run.target] as Instruction;
    let at = this.#subject.before(from);
    if (next.op === Op.char) {
      const { ascii } = next.set;
      while (at > bound && (bytes[at] as number) < ASCII && ascii[bytes[at] as number] === 0) {
        at = (bytes[at - 1] as number) < ASCII ? at - 1 : this.#subject.before(at);
      }
      this.#spend(((from - at) / BYTES_PER_STEP) | 0);
    }
    if (at > bound) this.#push(pc, at, bound);
    this.#position = at;
    return true;
  }

  /** Whether the look-around at `pc` holds. */
  #looks(pc: number, at: number): boolean {
    const look = this.#program.code[pc] as Instruction;
    const base = this.#top;
    let isFound: boolean;
    if (look.look === "seek") isFound = this.#seek(look, pc, at);
    else if (look.look === "behind") isFound = this.#lookBehind(look, pc, at);
    else isFound = this.#mayBegin(look, at) && this.#matchOnce(pc + 1, at) !== FAILED;
    // Only what registers held is left of the body.
    if (look.isNegative) this.#backtrack(base);
    return isFound !== look.isNegative;
  }

  #mayBegin({ first }: Instruction, at: number): boolean {
    const { bytes, end } = this.#subject;
    return first === undefined || (at < end && first[bytes[at] as number] === 1);
  }

  /** One scan answers (?=.*x) for all positions up to the x, or up to the end of the line. */
  #seek(look: Instruction, pc: number, from: number): boolean {
    const known = (this.#sought ??= new Map()).get(pc);
    if (known !== undefined && known.from <= from && from <= known.to) return known.isFound;
    const subject = this.#subject;
    const { bytes, end } = subject;
    const { first, set } = look;
    const { ascii } = set;
    const base = this.#top;
    let at = from;
    let isFound = false;
    for (; ; at += subject.width) {
      if (first !== undefined) {
        while (at < end && first[bytes[at] as number] === 0 && ascii[bytes[at] as number]) at++;
      }
      isFound = this.#match(pc + 1, at) !== FAILED;
      if (isFound || at >= end || !set.has(subject.pointAt(at))) break;
    }
    this.#top = base;
    this.#spend(((at - from) / BYTES_PER_STEP) | 0);
    this.#sought.set(pc, { from, to: at, isFound });
    return isFound;
  }

  #lookBehind({ min, max, register }: Instruction, pc: number, end: number): boolean {
    const subject = this.#subject;
    this.#registers[register] = end;
    for (let at = end, length = 0; length <= max; length++) {
      if (length >= min && this.#matchOnce(pc + 1, at) !== FAILED) return true;
      if (at <= subject.start) break;
      this.#spend(1);
      at = subject.before(at);
    }
    return false;
  }

  /** Matches a body and drops its alternatives. */
  #matchOnce(pc: number, at: number): number {
    let kept = this.#top;
    const end = this.#match(pc, at);
    const stack = this.#stack;
    this.#spend((this.#top - kept) >> 4);
    for (let frame = kept; frame < this.#top; frame += FRAME) {
      if ((stack[frame] as number) >= 0) continue;
      stack[kept] = stack[frame] as number;
      stack[kept + 1] = stack[frame + 1] as number;
      kept += FRAME;
    }
    this.#top = kept;
    return end;
  }

  /** A back-reference. */
  #repeatGroup({ other: group, ignoresCase }: Instruction, from: number): number {
    const subject = this.#subject;
    const end = this.#registers[2 * group + 1] as number;
    if (end < 0) return FAILED;
    let at = from;
    for (let own = this.#registers[2 * group] as number; own < end; at += subject.width) {
      if (at >= subject.end) return FAILED;
      this.#spend(1);
      const wanted = subject.pointAt(own);
      own += subject.width;
      const point = subject.pointAt(at);
      if (point !== wanted && !(ignoresCase && casesOf(wanted).includes(point))) return FAILED;
    }
    return at;
  }

  #set(register: number, value: number): void {
    this.#push(~register, this.#registers[register] as number, -1);
    this.#registers[register] = value;
  }

  #push(first: number, second: number, third: number): void {
    const top = this.#top;
    if (top === this.#stack.length) {
      if (top === FRAME * FRAMES_MAX) throw this.#subject.exceeded(`${FRAMES_MAX} open choices`);
      const larger = new Int32Array(Math.min(4 * top, FRAME * FRAMES_MAX));
      larger.set(this.#stack);
      this.#stack = larger;
    }
    const stack = this.#stack;
    stack[top] = first;
    stack[top + 1] = second;
    stack[top + 2] = third;
    this.#top = top + FRAME;
  }
}
