/**
 * Writes line protocol to the server. If a batch is partly rejected, the first bad lines are found
 * by bisection. Resending stored lines is harmless as long as every line has a timestamp.
 */
import { extractErrorMessage } from "../http-client-response.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export interface PointWriteDestination {
  readonly database: string;
  readonly policy?: string | undefined;
  readonly precision?: string | undefined;
}

/** A line and its location in the input, such as "Line 7". */
export interface LineWithLocation {
  readonly text: string;
  readonly place: string;
}

export interface PointBatch {
  readonly target: PointWriteDestination;
  readonly body: string | Buffer;
  readonly count: number;
  /** Returns the individual lines. It is called only if the server rejects part of the batch. */
  readonly lines: () => readonly LineWithLocation[];
}

export class PointBatchWriter {
  readonly #link: TransferHttpClient;
  readonly #tally: TransferProgressTracker;

  constructor(link: TransferHttpClient, tally: TransferProgressTracker) {
    this.#link = link;
    this.#tally = tally;
  }

  async write({ target, body, count, lines }: PointBatch): Promise<void> {
    const reason = await this.#refusal(target, body);
    if (reason === undefined) return this.#tally.wrote(count);
    await this.#search(target, lines(), reason);
  }

  /** Finds the rejected lines by bisection. `reason` is the server's error for all of `lines`. */
  async #search(
    target: PointWriteDestination,
    lines: readonly LineWithLocation[],
    reason: string,
  ): Promise<void> {
    const [first] = lines;
    if (first === undefined) return;
    if (lines.length === 1) {
      const text = reason.replace(/^partial write: (.*) dropped=\d+$/s, "$1");
      return this.#tally.refuse(first.place, text);
    }
    const refused = refusedIn(reason);
    if (refused !== undefined && !this.#tally.canListMoreRefusals) {
      this.#tally.refuseMany(refused);
      return this.#tally.wrote(Math.max(0, lines.length - refused));
    }
    const middle = Math.ceil(lines.length / 2);
    for (const half of [lines.slice(0, middle), lines.slice(middle)]) {
      const body = half.map(({ text }) => text).join("\n");
      const found = await this.#refusal(target, body);
      if (found === undefined) this.#tally.wrote(half.length);
      else await this.#search(target, half, found);
    }
  }

  /**
   * Writes the lines. Returns the server's error if any were rejected, or undefined if all were
   * stored.
   */
  async #refusal(
    target: PointWriteDestination,
    body: string | Buffer,
  ): Promise<string | undefined> {
    const { database: db, policy: rp, precision } = target;
    const answer = await this.#link.request("/write", { query: { db, rp, precision }, body });
    const text = await answer.text();
    if (answer.ok) return undefined;
    if (answer.status !== 400) throw this.#link.toError(answer.status, text);
    return extractErrorMessage(text);
  }
}

/** Returns the number of rejected points in an error, or undefined if the whole request failed. */
function refusedIn(reason: string): number | undefined {
  const dropped = Number(/ dropped=(\d+)$/.exec(reason)?.[1] ?? 0);
  const unreadable = reason.match(/^(?:partial write: )?unable to parse /gm)?.length ?? 0;
  const more = Number(/^and (\d+) more lines/m.exec(reason)?.[1] ?? 0);
  const all = dropped + unreadable + more;
  return all === 0 ? undefined : all;
}
