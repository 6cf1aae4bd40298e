/** Uploads all pieces of a backup file but the last, which is stored with its entry. */
import { readBackup } from "../read-backup.ts";
import type { BackupReceiver, BackupSummary } from "../read-backup.ts";
import type { Archive } from "./archive.ts";
import { partName } from "./archive-entry.ts";
import { PIECE_BYTES } from "./object-codec.ts";

const PARTS_IN_FLIGHT = 3;

export interface UploadOptions {
  readonly archive: Archive;
  readonly name: string;
  /** Receives the time of each shard's first record. */
  readonly onFirstRecord?: (time: number) => void;
  /** Called for each chunk. It may throw to end the upload. */
  readonly check: () => void;
}

export interface Upload {
  readonly name: string;
  readonly summary: BackupSummary;
  readonly parts: number;
  readonly lastPiece: Uint8Array;
}

/** Verifies the backup while it is sent. After a failure, it tries to remove the parts. */
export async function uploadParts(
  chunks: AsyncIterable<Uint8Array>,
  options: UploadOptions,
): Promise<Upload> {
  const { archive, name, onFirstRecord, check } = options;
  const pieces = new PieceSender(options);
  async function* sentChunks(): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      check();
      yield chunk;
      await pieces.add(chunk);
    }
  }
  const sent = sentChunks();
  try {
    const receiver = onFirstRecord && firstRecordReceiver(onFirstRecord);
    const summary = await readBackup({ name: archive.url, chunks: sent }, receiver);
    const lastPiece = await pieces.finish();
    return { name, summary, parts: pieces.parts, lastPiece };
  } catch (error) {
    // This releases the snapshot and the log that the backup holds.
    await sent.return();
    await pieces.settled();
    const parts = Array.from({ length: pieces.parts }, (_, index) => partName(name, index));
    // What stays is removed with the old generations.
    void archive.remove(parts).catch(() => {});
    throw error;
  }
}

/** Reads an increment only as far as its first record. Returns undefined if it has none. */
export async function timeOfFirstRecord(
  chunks: AsyncIterable<Uint8Array>,
): Promise<number | undefined> {
  let time: number | undefined;
  async function* untilFound(): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      if (time !== undefined) return;
      yield chunk;
    }
  }
  const receiver = firstRecordReceiver((first) => (time ??= first));
  await readBackup({ name: "the log", chunks: untilFound() }, receiver).catch((error: unknown) => {
    if (time === undefined) throw error;
  });
  return time;
}

class PieceSender {
  parts = 0;
  readonly #options: UploadOptions;
  /** Each resolves with its buffer, which is then reused. */
  readonly #sending: Promise<Buffer>[] = [];
  #piece: Buffer = Buffer.allocUnsafeSlow(PIECE_BYTES);
  #filled = 0;

  constructor(options: UploadOptions) {
    this.#options = options;
  }

  async add(chunk: Uint8Array): Promise<void> {
    for (let at = 0; at < chunk.length;) {
      if (this.#filled === PIECE_BYTES) await this.#send();
      const part = chunk.subarray(at, at + PIECE_BYTES - this.#filled);
      this.#piece.set(part, this.#filled);
      this.#filled += part.length;
      at += part.length;
    }
  }

  async finish(): Promise<Uint8Array> {
    await Promise.all(this.#sending);
    return this.#piece.subarray(0, this.#filled);
  }

  settled(): Promise<unknown> {
    return Promise.allSettled(this.#sending);
  }

  async #send(): Promise<void> {
    const { archive, name } = this.#options;
    const piece = this.#piece;
    const sending = archive.putPart(name, this.parts++, piece).then(() => piece);
    // The failure is reported when the buffer is needed, or by finish().
    sending.catch(() => {});
    const isFull = this.#sending.push(sending) === PARTS_IN_FLIGHT;
    this.#piece = (isFull && (await this.#sending.shift())) || Buffer.allocUnsafeSlow(PIECE_BYTES);
    this.#filled = 0;
  }
}

function firstRecordReceiver(onFirstRecord: (time: number) => void): BackupReceiver {
  const ignore = async (): Promise<void> => {};
  let hasRecord = false;
  return {
    file: ignore,
    bytes: ignore,
    log: ignore,
    record: async ({ record }) => {
      if (!hasRecord) onFirstRecord(record.time);
      hasRecord = true;
    },
    shard: async () => firstRecordReceiver(onFirstRecord),
  };
}
