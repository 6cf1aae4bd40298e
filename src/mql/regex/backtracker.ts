/**
 * Matches by backtracking, as PCRE does, with limits on the number of steps and on the stack size.
 * A run is a repetition of a single character, and its guard is an optional lookaround before each
 * character. Each stack frame has three numbers:
 *
 *   instruction, position, -1        an alternative to try
 *   instruction, position, bound     a run that can give back characters down to the position
 *                                    `bound`, or, if it is lazy, take `bound` more
 *   ~register, value, -1             a register's previous value
 *
 * The matcher does not recurse: each lookaround or atomic group in progress is a MatchScope. A
 * search can therefore pause before any instruction, and inside instructions that read many
 * characters.
 *
 * Methods that return the next instruction, or FAILED, leave the subject position in #position.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import type { Pausable } from "../steps.ts";
import { ASCII_END, caseVariantsOf } from "./char-set.ts";
import { RegexOpcode } from "./program.ts";
import type { Instruction, RegexProgram } from "./program.ts";
import type { RegexSubject } from "./subject.ts";

/** The step limit is a base amount plus an amount per byte of the subject, up to STEPS_MAX. */
const STEPS_BASE = 3_000_000;
const STEPS_PER_BYTE = 12;
const STEPS_MAX = 40_000_000;
const FRAMES_MAX = 2_000_000;
/** Scanning this many bytes in a tight loop counts as one step. */
const BYTES_PER_STEP = 4;
/**
 * The maximum number of bytes that a tight loop scans between two checks of whether to yield to the
 * event loop.
 */
const SCAN_BYTES = 16_384;

const FRAME = 3;
const FAILED = -1;
const PAUSED = -2;
const NO_BOUND = 2 ** 30;
const firstStack = new Int32Array(FRAME * 1024);

/**
 * How a run or backreference is entered: from the start, to continue after a pause or retry, or
 * with the result of its guard.
 */
const Entry = { fresh: 0, continued: 1, allowed: 2, forbidden: 3 } as const;

/** The whole pattern, or a look-around or atomic group in progress. */
class MatchScope {
  readonly outer: MatchScope | undefined;
  /** The object that is reused for each directly nested body. */
  inner: MatchScope | undefined;
  /**
   * The instruction that opened this body, and the subject position and stack height at that time.
   */
  pc = 0;
  from = 0;
  base = 0;
  /**
   * The position at which the current attempt began. In a lookbehind, it is `length` characters
   * before `from`.
   */
  at = 0;
  length = 0;
  /**
   * The state of the current run: how many more characters it must take, how many it may take, and
   * its earliest end position.
   */
  needed = 0;
  spare = 0;
  least = 0;

  constructor(outer?: MatchScope) {
    this.outer = outer;
  }
}

export class Backtracker {
  readonly #program: RegexProgram;
  readonly #subject: RegexSubject;
  readonly #registers: number[];
  readonly #stepsMax: number;
  /**
   * A finished search leaves nothing on the stack, so all matchers share one stack until they
   * outgrow it or pause.
   */
  #stack = firstStack;
  #top = 0;
  /**
   * Caches the result of each (?=.*x) lookahead, with the range of positions for which it is valid.
   */
  #lookaheadCache: Map<number, { from: number; to: number; isFound: boolean }> | undefined;
  #body = new MatchScope();
  #entry: number = Entry.fresh;
  /** The position in the captured group up to which the current backreference has been compared. */
  #repeated = 0;
  #position = 0;
  #pausedAt = 0;

  constructor(program: RegexProgram, subject: RegexSubject) {
    this.#program = program;
    this.#subject = subject;
    this.#registers = Array<number>(program.registerCount);
    const length = subject.end - subject.start;
    this.#stepsMax = Math.min(STEPS_BASE + STEPS_PER_BYTE * length, STEPS_MAX);
  }

  /**
   * Returns the registers of the first match at or after `from`. Throws if the step limit is
   * exceeded.
   */
  *find(from: number): Pausable<readonly number[] | undefined> {
    const subject = this.#subject;
    const registers = this.#registers;
    const { bytes, end } = subject;
    const { first, isAnchored, run } = this.#program;
    registers.fill(-1);
    this.#top = 0;
    this.#spend(registers.length >> 3);
    for (let at = from; ; at = subject.after(at)) {
      if (isAnchored && at > subject.start) break;
      if (first !== undefined && !isAnchored) {
        const start = at;
        const stop = Math.min(end, at + SCAN_BYTES);
        while (at < stop && first[bytes[at] as number] === 0) at++;
        this.#spendBytes(at - start);
      }
      registers[0] = at;
      let last = this.#match(0, at);
      while (last === PAUSED) {
        if (this.#stack === firstStack) this.#stack = firstStack.slice();
        yield subject.endSlice();
        last = this.#match(this.#pausedAt, this.#position);
      }
      registers[1] = last;
      if (last !== FAILED) return registers;
      if (this.#lookaheadCache !== undefined) at = this.#lastExcluded(at);
      for (let count = 1; at < end && run?.has(subject.pointAt(at)) === true; count++) {
        at += subject.width;
        if (count % SCAN_BYTES > 0) continue;
        countCpuWork(SCAN_BYTES / BYTES_PER_STEP);
        yield undefined;
      }
      if (at >= end) break;
    }
    return undefined;
  }

  /**
   * If a leading (?=.*x) rules out a match at `at`, returns the last position that it also rules
   * out. Otherwise returns `at`.
   */
  #lastExcluded(at: number): number {
    const { code } = this.#program;
    for (
      let pc = 0, lookaround = code[0];
      lookaround?.op === RegexOpcode.look;
      lookaround = code[(pc = lookaround.target)]
    ) {
      const known = this.#lookaheadCache?.get(pc);
      if (known?.isFound === lookaround.isNegative && known.from <= at && at <= known.to)
        return known.to;
    }
    return at;
  }

  #spend(steps: number): void {
    const subject = this.#subject;
    subject.steps += steps;
    if (subject.steps > this.#stepsMax) throw subject.exceeded(`${this.#stepsMax} steps`);
  }

  #spendBytes(count: number): void {
    this.#spend((count / BYTES_PER_STEP) | 0);
  }

  /**
   * Runs the program from instruction `start`. Returns the end position of the match, FAILED or
   * PAUSED.
   */
  #match(start: number, from: number): number {
    const subject = this.#subject;
    const { code } = this.#program;
    for (let pc = start, at = from; ;) {
      if (subject.steps > subject.sliceEnd) {
        this.#pausedAt = pc;
        this.#position = at;
        return PAUSED;
      }
      this.#spend(1);
      const each = code[pc] as Instruction;
      const { op } = each;
      if (op === RegexOpcode.char) {
        at = at < subject.end && each.set.has(subject.pointAt(at)) ? at + subject.width : FAILED;
        pc++;
      } else if (op === RegexOpcode.split || op === RegexOpcode.jump) {
        if (op === RegexOpcode.split) this.#push(each.other, at, -1);
        pc = each.target;
      } else if (op === RegexOpcode.progress) {
        pc = this.#registers[each.register] === at ? each.target : pc + 1;
      } else if (op === RegexOpcode.accept && this.#body.outer === undefined) {
        return at;
      } else {
        pc = this.#execute(each, pc, at);
        at = pc === FAILED ? FAILED : this.#position;
      }
      if (at !== FAILED) continue;
      pc = this.#backtrack();
      if (pc === FAILED) return FAILED;
      at = this.#position;
    }
  }

  /** Executes one instruction and returns the index of the next, or FAILED. */
  #execute(each: Instruction, pc: number, at: number): number {
    this.#position = at;
    switch (each.op) {
      case RegexOpcode.run:
        if (this.#entry === Entry.fresh) this.#beginRun(each.min, each.max - each.min);
        return this.#run(each, pc);
      case RegexOpcode.save:
        this.#set(each.register, at);
        return pc + 1;
      case RegexOpcode.close:
        this.#set(2 * each.other, this.#registers[each.register] as number);
        this.#set(2 * each.other + 1, at);
        return pc + 1;
      case RegexOpcode.assert:
        return this.#subject.holds(each.assertion, at, this.#program.word) ? pc + 1 : FAILED;
      case RegexOpcode.look:
      case RegexOpcode.atomic:
        return this.#open(each, pc);
      case RegexOpcode.accept:
        return this.#close(true);
      case RegexOpcode.reach:
        return this.#registers[each.register] === at ? pc + 1 : FAILED;
      default:
        return this.#matchBackreference(each, pc);
    }
  }

  /** Pops the most recent alternative and returns its instruction, or FAILED if there is none. */
  #backtrack(): number {
    let next = FAILED;
    while (next === FAILED) {
      if (this.#top === this.#body.base) {
        if (this.#body.outer === undefined) break;
        next = this.#retryBody();
        continue;
      }
      const stack = this.#stack;
      const top = (this.#top -= FRAME);
      const pc = stack[top] as number;
      const bound = stack[top + 2] as number;
      this.#position = stack[top + 1] as number;
      if (pc < 0) this.#registers[~pc] = this.#position;
      else next = bound < 0 ? pc : this.#retryRun(pc, bound);
    }
    return next;
  }

  #beginRun(needed: number, spare: number): void {
    const body = this.#body;
    body.needed = needed;
    body.spare = Math.min(spare, NO_BOUND) | 0;
    body.least = this.#position;
  }

  /**
   * Takes characters until the run ends, needs the result of its guard, or should yield to the
   * event loop.
   */
  #run(run: Instruction, pc: number): number {
    const subject = this.#subject;
    const body = this.#body;
    const entry = this.#entry;
    this.#entry = Entry.fresh;
    if (entry === Entry.forbidden) return this.#endRun(run, pc);
    if (entry === Entry.allowed) this.#take(1, subject.after(this.#position));
    const guard = run.other < 0 ? undefined : (this.#program.code[run.other] as Instruction);
    for (;;) {
      const wanted = body.needed > 0 || run.greed === "lazy" ? body.needed : body.spare;
      const at = this.#position;
      if (wanted === 0 || at >= subject.end) break;
      if (subject.steps > subject.sliceEnd) {
        this.#entry = Entry.continued;
        return pc;
      }
      const point = subject.pointAt(at);
      const isTaken = run.set.has(point);
      if (isTaken && point < ASCII_END && this.#takeAscii(run, guard, wanted)) continue;
      this.#spend(point < ASCII_END ? 1 : run.set.cost);
      if (!isTaken) break;
      if (guard !== undefined) return this.#open(guard, run.other);
      this.#take(1, at + subject.width);
    }
    return this.#endRun(run, pc);
  }

  /**
   * Consumes up to `count` ASCII characters that need no guard check. Returns whether it consumed
   * any.
   */
  #takeAscii({ set }: Instruction, guard: Instruction | undefined, count: number): boolean {
    // A negative lookahead only has to be checked at bytes that can start its body.
    const asks = guard?.isNegative === true && guard.look === "ahead" ? guard.first : undefined;
    if (guard !== undefined && asks === undefined) return false;
    const { bytes, end } = this.#subject;
    const { ascii } = set;
    const from = this.#position;
    const stop = Math.min(end, from + Math.min(count, SCAN_BYTES));
    let at = from;
    for (; at < stop; at++) {
      const byte = bytes[at] as number;
      if (ascii[byte] !== 1 || asks?.[byte] === 1) break;
    }
    this.#spendBytes(at - from);
    this.#take(at - from, at);
    return at > from;
  }

  /** Adds `count` characters, which end at `end`, to the run in progress. */
  #take(count: number, end: number): void {
    const body = this.#body;
    this.#position = end;
    if (body.needed === 0) body.spare -= count;
    else {
      body.needed -= count;
      body.least = end;
    }
  }

  #endRun({ greed, target }: Instruction, pc: number): number {
    const { needed, spare, least } = this.#body;
    const at = this.#position;
    if (needed > 0) return FAILED;
    if (greed === "lazy" && spare > 0) this.#push(pc, at, spare);
    else if (greed === "greedy" && at > least) this.#push(pc, at, least);
    return target;
  }

  /**
   * Backtracks into a run: a lazy run takes another character, and a greedy run gives characters
   * back.
   */
  #retryRun(pc: number, bound: number): number {
    const { code } = this.#program;
    const run = code[pc] as Instruction;
    if (run.greed === "lazy") {
      this.#beginRun(1, bound - 1);
      this.#entry = Entry.continued;
      return pc;
    }
    const from = this.#position;
    const { bytes } = this.#subject;
    const next = code[run.target] as Instruction;
    let at = this.#subject.before(from);
    if (next.op === RegexOpcode.char) {
      const { ascii } = next.set;
      const stop = Math.max(bound, at - SCAN_BYTES);
      while (at > stop && (bytes[at] as number) < ASCII_END && ascii[bytes[at] as number] === 0) {
        at = (bytes[at - 1] as number) < ASCII_END ? at - 1 : this.#subject.before(at);
      }
      this.#spendBytes(from - at);
    }
    if (at > bound) this.#push(pc, at, bound);
    this.#position = at;
    return run.target;
  }

  /** Begins a look-around or an atomic group. */
  #open(opening: Instruction, pc: number): number {
    const at = this.#position;
    if (opening.look === "seek") {
      const known = this.#lookaheadCache?.get(pc);
      const isKnown = known !== undefined && known.from <= at && at <= known.to;
      if (isKnown) return this.#after(pc, known.isFound);
    } else if (!this.#mayBegin(opening, at)) return this.#after(pc, false);
    const body = (this.#body = this.#body.inner ??= new MatchScope(this.#body));
    body.pc = pc;
    body.base = this.#top;
    body.from = body.at = at;
    if (opening.look === "ahead") return pc + 1;
    if (opening.look === "seek") return this.#seek(opening, at);
    this.#registers[opening.register] = at;
    body.length = 0;
    return this.#stepBack(opening.min);
  }

  #mayBegin({ first }: Instruction, at: number): boolean {
    const { bytes, end } = this.#subject;
    return first === undefined || (at < end && first[bytes[at] as number] === 1);
  }

  /** Tries the x of (?=.*x) at the next position where it may begin. */
  #seek({ first, set: { ascii } }: Instruction, from: number): number {
    const { bytes, end } = this.#subject;
    let at = from;
    if (first !== undefined) {
      const stop = Math.min(end, from + SCAN_BYTES);
      while (at < stop && first[bytes[at] as number] === 0 && ascii[bytes[at] as number]) at++;
    }
    this.#spendBytes(at - from);
    this.#position = this.#body.at = at;
    return this.#body.pc + 1;
  }

  /**
   * Moves the start of a lookbehind attempt back by up to `count` characters, and returns the next
   * instruction. The lookbehind finds no match if too few characters precede the position.
   */
  #stepBack(count: number): number {
    const subject = this.#subject;
    const body = this.#body;
    for (let left = Math.min(count, SCAN_BYTES); left > 0; left--) {
      if (body.at <= subject.start) return this.#close(false);
      this.#spend(1);
      body.at = subject.before(body.at);
      body.length++;
    }
    this.#position = body.at;
    return body.pc + 1;
  }

  /**
   * Retries a body that has run out of alternatives at its next start position, or fails it if
   * there is none.
   */
  #retryBody(): number {
    const subject = this.#subject;
    const { pc, at, length } = this.#body;
    const opening = this.#program.code[pc] as Instruction;
    const { look, min, max, set } = opening;
    if (look === "behind" && length < max) return this.#stepBack(Math.max(1, min - length));
    const canSeek = look === "seek" && at < subject.end && set.has(subject.pointAt(at));
    return canSeek ? this.#seek(opening, at + subject.width) : this.#close(false);
  }

  /** Ends a look-around or an atomic group. */
  #close(isFound: boolean): number {
    const { pc, from, at, base, outer } = this.#body;
    const { op, look } = this.#program.code[pc] as Instruction;
    this.#body = outer as MatchScope;
    // A guard or a (?=.*x) has no capture groups, so it leaves no registers to restore.
    if (look === "seek" || this.#isGuard(pc)) this.#top = base;
    else this.#dropAlternatives(base);
    // One scan decides (?=.*x) for all positions up to the x, or up to the end of the line.
    if (look === "seek") (this.#lookaheadCache ??= new Map()).set(pc, { from, to: at, isFound });
    if (op === RegexOpcode.look) this.#position = from;
    return this.#after(pc, isFound);
  }

  /** The instruction that follows the look-around or atomic group at `pc`. */
  #after(pc: number, isFound: boolean): number {
    const { isNegative, target } = this.#program.code[pc] as Instruction;
    const holds = isFound !== isNegative;
    if (!this.#isGuard(pc)) return holds ? target : FAILED;
    this.#entry = holds ? Entry.allowed : Entry.forbidden;
    return pc - 1;
  }

  #isGuard(pc: number): boolean {
    const before = pc > 0 ? this.#program.code[pc - 1] : undefined;
    return before?.op === RegexOpcode.run && before.other === pc;
  }

  /**
   * Removes the alternatives above `base` from the stack, but keeps the frames that restore
   * registers.
   */
  #dropAlternatives(base: number): void {
    const stack = this.#stack;
    let kept = base;
    this.#spend((this.#top - base) >> 4);
    for (let frame = base; frame < this.#top; frame += FRAME) {
      if ((stack[frame] as number) >= 0) continue;
      stack[kept] = stack[frame] as number;
      stack[kept + 1] = stack[frame + 1] as number;
      kept += FRAME;
    }
    this.#top = kept;
  }

  /** Matches a backreference. */
  #matchBackreference({ other: group, ignoresCase }: Instruction, pc: number): number {
    const subject = this.#subject;
    const end = this.#registers[2 * group + 1] as number;
    if (end < 0) return FAILED;
    if (this.#entry === Entry.fresh) this.#repeated = this.#registers[2 * group] as number;
    this.#entry = Entry.fresh;
    for (; this.#repeated < end; this.#position += subject.width) {
      if (this.#position >= subject.end) return FAILED;
      if (subject.steps > subject.sliceEnd) {
        this.#entry = Entry.continued;
        return pc;
      }
      this.#spend(1);
      const wanted = subject.pointAt(this.#repeated);
      this.#repeated += subject.width;
      const point = subject.pointAt(this.#position);
      if (point !== wanted && !(ignoresCase && caseVariantsOf(wanted).includes(point)))
        return FAILED;
    }
    return pc + 1;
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
