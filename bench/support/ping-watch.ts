/**
 * Measures how long other clients are blocked, by sending PINGs on a separate connection.
 *
 * A wait is measured as the processor time of the server's main thread until the reply arrives, so
 * other programs on the machine do not affect it.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ServerProcess } from "../../test/support/server-process.ts";

const PAUSE_MS = 5;

export class PingWatch {
  readonly #socket: Socket;
  readonly #pid: number;
  readonly #done: Promise<void>;
  #isEnding = false;
  #longest = 0;

  private constructor(socket: Socket, pid: number) {
    this.#socket = socket;
    this.#pid = pid;
    this.#done = this.#run();
  }

  static async start({ ready, pid }: ServerProcess): Promise<PingWatch> {
    const port = Number(ready.resp?.split(":").at(-1));
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new PingWatch(socket, pid);
  }

  /** Stops the PINGs and returns the longest wait in ms. */
  async end(): Promise<number> {
    this.#isEnding = true;
    await this.#done;
    this.#socket.destroy();
    return this.#longest;
  }

  async #run(): Promise<void> {
    while (!this.#isEnding) {
      const start = loopMs(this.#pid);
      // If a password is required, the reply is an error, which works just as well.
      this.#socket.write("PING\r\n");
      await once(this.#socket, "data");
      this.#longest = Math.max(this.#longest, loopMs(this.#pid) - start);
      await sleep(PAUSE_MS);
    }
  }
}

/** Returns the processor time of the process's main thread, in ms. */
function loopMs(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e6;
}
