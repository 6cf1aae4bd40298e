/**
 * Finds a match of a regular pattern, with its groups, in one pass over the text: all alternatives
 * advance together, in the order in which backtracking would try them (Pike's algorithm). It is
 * slower than backtracking for most patterns, but never exponential.
 */
import type { Pausable } from "../steps.ts";
import { chargeAutomatonSteps } from "./dfa.ts";
import { RegexOpcode } from "./program.ts";
import type { Instruction, RegexProgram } from "./program.ts";
import type { RegexSubject } from "./subject.ts";

interface Thread {
  readonly pc: number;
  readonly registers: readonly number[];
}

/** Returns the registers of the first match at or after `from`. */
export function* findMatchInLinearTime(
  program: RegexProgram,
  subject: RegexSubject,
  from: number,
): Pausable<readonly number[] | undefined> {
  const { code, isAnchored, registerCount } = program;
  const empty = Array<number>(registerCount).fill(-1);
  const visitedAt = new Int32Array(code.length).fill(-1);
  chargeAutomatonSteps(subject, code.length >> 4);
  let best: readonly number[] | undefined;
  let threads: Thread[] = [];
  for (let at = from; ; at = subject.after(at)) {
    if (subject.steps > subject.sliceEnd) yield subject.endSlice();
    if (best === undefined && (!isAnchored || at === subject.start)) {
      threads.push({ pc: 0, registers: empty.with(0, at) });
    }
    const open = threads.toReversed();
    threads = [];
    for (let thread = open.pop(); thread !== undefined; thread = open.pop()) {
      const { pc, registers } = thread;
      const each = code[pc] as Instruction;
      chargeAutomatonSteps(subject, 1 + (registerCount >> 4));
      // Threads must not be merged at a progress instruction, because they may differ in whether
      // the loop has advanced.
      if (visitedAt[pc] === at && each.op !== RegexOpcode.progress) continue;
      visitedAt[pc] = at;
      if (each.op === RegexOpcode.accept) {
        best = registers.with(1, at);
        break;
      }
      if (each.op === RegexOpcode.char) {
        const fits = at < subject.end && each.set.has(subject.pointAt(at));
        if (fits) threads.push({ pc: pc + 1, registers });
      } else if (
        each.op !== RegexOpcode.assert ||
        subject.holds(each.assertion, at, program.word)
      ) {
        open.push(...successors(each, thread, at));
      }
    }
    const isOver = threads.length === 0 && (best !== undefined || isAnchored);
    if (isOver || at >= subject.end) return best;
  }
}

/**
 * Returns the threads that follow an instruction that consumes no character. The preferred thread
 * is last.
 */
function successors(each: Instruction, { pc, registers }: Thread, at: number): readonly Thread[] {
  const { op, target, other, register } = each;
  const saved = registers[register] as number;
  if (op === RegexOpcode.split)
    return [
      { pc: other, registers },
      { pc: target, registers },
    ];
  if (op === RegexOpcode.jump || (op === RegexOpcode.progress && saved === at))
    return [{ pc: target, registers }];
  if (op === RegexOpcode.save) return [{ pc: pc + 1, registers: registers.with(register, at) }];
  if (op !== RegexOpcode.close) return [{ pc: pc + 1, registers }];
  return [{ pc: pc + 1, registers: registers.with(2 * other, saved).with(2 * other + 1, at) }];
}
