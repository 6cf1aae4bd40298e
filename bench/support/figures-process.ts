/**
 * Runs a measurement in a child process, so that the benchmark harness does not distort the results
 * of the embedded library.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import type { Measurements } from "./figures.ts";

/**
 * Forks a program that calls `reportToParentProcess`, passes it the options and returns its
 * measurements.
 */
export async function measureInChildProcess(
  program: string,
  options: object,
): Promise<Measurements> {
  const child = fork(program, [JSON.stringify(options)]);
  const ended = once(child, "exit");
  const [figures] = (await Promise.race([once(child, "message"), ended])) as [
    Measurements | number,
  ];
  if (typeof figures === "number") throw new Error(`The process ended with status ${figures}`);
  await ended;
  return figures;
}

/** Runs `measure` in the child process, sends the result to the parent and exits. */
export async function reportToParentProcess<O>(
  measure: (options: O) => Promise<Measurements>,
): Promise<void> {
  const figures = await measure(JSON.parse(process.argv[2] ?? "") as O);
  // Exit explicitly, since a failed measurement may have left handles open.
  process.send?.(figures, () => process.exit());
}
