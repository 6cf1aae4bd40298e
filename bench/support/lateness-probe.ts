/** Runs the process of lateness-worker.ts while other work goes on. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { Measurements } from "./figures.ts";
import type { LatenessWorkerOptions } from "./lateness-worker.ts";

/** Returns the lateness of the jobs that were due during `work`. They last for 90 seconds. */
export async function latenessDuring(
  options: LatenessWorkerOptions,
  work: () => Promise<unknown>,
): Promise<Measurements> {
  const worker = fork(join(import.meta.dirname, "lateness-worker.js"), [JSON.stringify(options)]);
  const exited = once(worker, "exit").then(() => Promise.reject(new Error("The worker has ended")));
  const nextMessage = () => Promise.race([once(worker, "message"), exited]);
  try {
    await nextMessage();
    await work();
    worker.send("end");
    return (await nextMessage())[0] as Measurements;
  } finally {
    worker.kill();
  }
}
