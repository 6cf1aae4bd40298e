/** A log whose syncs are steps, over a list of records that outlives the process. */
import type { LogRecordToAppend } from "../../../src/log/log.ts";
import { MemoryLog } from "../../../src/log/memory/memory-log.ts";
import type { ProcessClock } from "./process-clock.ts";

export class SteppedLog extends MemoryLog {
  readonly #durable: LogRecordToAppend[];
  readonly #clock: ProcessClock;
  readonly #waiting: (() => void)[] = [];

  constructor(durable: LogRecordToAppend[], clock: ProcessClock) {
    super();
    this.#durable = durable;
    this.#clock = clock;
  }

  /** The limit applies only to new records. A shard gives one operation half of a record. */
  async load(operationBytesMax: number | undefined): Promise<void> {
    for (const record of this.#durable) await super.append(record);
    if (operationBytesMax === undefined) return;
    Object.assign(this, { bodyBytesMax: 2 * operationBytesMax });
  }

  override async append(record: LogRecordToAppend): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      // Records stay in order even if one step overtakes another.
      this.#clock.defer("sync", () => this.#waiting.shift()?.());
    });
    await super.append(record);
    this.#durable.push({ ...record, chunks: [Buffer.concat(record.chunks)] });
  }
}
