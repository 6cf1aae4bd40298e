/**
 * Adapts the JetStream log of a cluster shard for causal-cut.ts.
 *
 * The cut needs the log's true end, but a lagging NATS server reports a stale one. So the end is
 * polled several times, and is accepted only if it covers every record that this node knows of.
 */
import { must } from "../../base/assert.ts";
import { logIndex } from "../../base/ids.ts";
import { readRecords } from "../../log/jetstream/read-records.ts";
import type { ShardStream } from "../../log/jetstream/shard-stream.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";
import type { LogTimestampReader, RecordIndexAndTime } from "./causal-cut.ts";
import { readLogExtent } from "./node-log-blocks.ts";
import type { LogExtent } from "./node-log-blocks.ts";

const POLLS = 4;
const POLL_MS = 25;

export class StreamLogTimestampReader implements LogTimestampReader {
  readonly #stream: ShardStream;
  readonly #clock: Clock;
  readonly #knownIndex: () => Promise<number>;
  #extent: LogExtent | undefined;

  /** `knownIndex` returns the index of the newest log record that this node knows of. */
  constructor(stream: ShardStream, clock: Clock, knownIndex: () => Promise<number>) {
    this.#stream = stream;
    this.#clock = clock;
    this.#knownIndex = knownIndex;
  }

  /** The index of the oldest record, as of the last poll. */
  get first(): number {
    return this.#extent?.runs?.first ?? 1;
  }

  async newest(time: number): Promise<RecordIndexAndTime> {
    const knownIndex = await this.#knownIndex();
    for (let polls = 1; ; polls++) {
      const known = Math.max(knownIndex, this.#extent?.head.index ?? 0);
      this.#extent = await readLogExtent({ stream: this.#stream }, this.#clock, known);
      const { head } = this.#extent;
      if (head.time > time || polls === POLLS) return head;
      await sleep(this.#clock, POLL_MS);
    }
  }

  async timeOf(index: number): Promise<number> {
    const range = { runs: must(this.#extent?.runs), from: logIndex(index), to: logIndex(index) };
    let time: number | undefined;
    for await (const { record } of readRecords(this.#stream, this.#clock, range)) {
      time = record.time;
    }
    return must(time);
  }
}
