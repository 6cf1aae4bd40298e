/**
 * The log of a shard of a cluster, as causal-cut.ts looks at it.
 *
 * That needs its true end, which a NATS server that is behind does not tell. So an end is believed
 * only if it reaches all that the node has heard of, and is the newest of several.
 */
import { must } from "../../base/assert.ts";
import { logIndex } from "../../base/ids.ts";
import { readRecords } from "../../log/jetstream/read-records.ts";
import type { ShardStream } from "../../log/jetstream/shard-stream.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";
import type { GrowingLog, TimedRecord } from "./causal-cut.ts";
import { extentOf } from "./node-log-blocks.ts";
import type { LogExtent } from "./node-log-blocks.ts";

const LOOKS = 4;
const LOOK_MS = 25;

export class GrowingStream implements GrowingLog {
  readonly #stream: ShardStream;
  readonly #clock: Clock;
  readonly #heard: () => Promise<number>;
  #extent: LogExtent | undefined;

  /** `heard` tells the newest record that the node knows of. */
  constructor(stream: ShardStream, clock: Clock, heard: () => Promise<number>) {
    this.#stream = stream;
    this.#clock = clock;
    this.#heard = heard;
  }

  /** The oldest record that was there at the last look. */
  get first(): number {
    return this.#extent?.runs?.first ?? 1;
  }

  async newest(time: number): Promise<TimedRecord> {
    const heard = await this.#heard();
    for (let looks = 1; ; looks++) {
      const known = Math.max(heard, this.#extent?.head.index ?? 0);
      this.#extent = await extentOf({ stream: this.#stream }, this.#clock, known);
      const { head } = this.#extent;
      if (head.time > time || looks === LOOKS) return head;
      await sleep(this.#clock, LOOK_MS);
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
