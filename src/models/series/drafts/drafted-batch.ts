/** A batch of a draft, which gets its final series ids and its chunk before the commit. */
import { SeriesByteWriter } from "../columns/series-bytes.ts";
import { WriteBatchBuilder } from "../lines/batch-builder.ts";
import { PROVISIONAL_ID_BASE } from "../lines/ingest-models.ts";
import { encodeChunk, shapesOf } from "../points/chunk.ts";

/** A batch is full at the size of one operation of an ordinary write. */
const BATCH_ROWS = 5000;
const BATCH_LINE_BYTES = 1024 * 1024;
/** Room for the step that fills the batch, and for shorter lines. */
const RESERVE_FACTOR = 1.1;

const writer = new SeriesByteWriter();

export class DraftedBatch {
  readonly batch: WriteBatchBuilder;
  #lineBytes = 0;
  #provisionalIds: Uint32Array | undefined;

  constructor(firstBytes: number) {
    this.batch = new WriteBatchBuilder(firstBytes);
  }

  get isFull(): boolean {
    return this.batch.rows >= BATCH_ROWS || this.#lineBytes >= BATCH_LINE_BYTES;
  }

  /** Counts the bytes of parsed lines. The first lines predict the size of the batch. */
  countLines(bytes: number, remainingBytes: number): void {
    if (this.#lineBytes === 0) {
      const rows = (this.batch.rows / bytes) * Math.min(BATCH_LINE_BYTES, bytes + remainingBytes);
      this.batch.reserve(Math.floor(Math.min(BATCH_ROWS, rows) * RESERVE_FACTOR));
    }
    this.#lineBytes += bytes;
  }

  /** Gives the first new series the id `shift` + 1. No rows may be added afterwards. */
  renumber(shift: number): void {
    const { seriesIds, rows } = this.batch;
    const ids = (this.#provisionalIds ??= seriesIds.slice(0, rows));
    for (let row = 0; row < rows; row++) {
      const id = ids[row] as number;
      if (id > PROVISIONAL_ID_BASE) seriesIds[row] = id - PROVISIONAL_ID_BASE + shift;
    }
  }

  encode(): void {
    const shapes = shapesOf(this.batch);
    this.batch.encoded = { shapes, chunk: Buffer.from(encodeChunk(writer, this.batch, shapes)) };
  }
}
