/** Helpers that the workloads of bench/jobs.ts and bench/workflows.ts share. */
import type { Measurements } from "./figures.ts";

export interface JobLoad {
  readonly load: string;
  /** A directory, or the address of a server. */
  readonly target: string;
  readonly count: number;
}

export const CALLERS = 100;
export const CHILDREN = 1000;

/** Makes `count` calls; each caller waits for its call before it makes the next. */
export async function callAll(
  count: number,
  callers: number,
  call: (n: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
}

/** Measures calls per second, after a warm-up of `count` / 2 calls. */
export async function measureCallRate(
  count: number,
  callers: number,
  call: (n: number) => Promise<unknown>,
): Promise<Measurements> {
  await callAll(count / 2, callers, (n) => call(count + n));
  const start = performance.now();
  await callAll(count, callers, call);
  return { perSecond: (count * 1000) / (performance.now() - start) };
}
