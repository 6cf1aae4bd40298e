/**
 * Tracks the index and checksum of the newest record that a node has seen. They are saved before
 * each flush, so the rows on disk never include a later record, even after a crash during the
 * flush. log/jetstream/local-history.ts compares them with the stream.
 */
import { divergedHistoryError } from "../log/jetstream/local-history.ts";
import type { LocalRecordHistory, RecordIdentity } from "../log/jetstream/local-history.ts";
import type { Disk } from "../ports/disk.ts";
import { createStateFile } from "./state-file.ts";
import type { StateFile } from "./state-file.ts";

export function newestRecordFile(disk: Disk, directory: string): StateFile<RecordIdentity> {
  return createStateFile<RecordIdentity>(disk, directory, "history");
}

export class NewestRecordTracker implements LocalRecordHistory {
  readonly #file: StateFile<RecordIdentity>;
  readonly #stream: string;
  #newest: RecordIdentity | undefined;
  #saved: RecordIdentity | undefined;
  #saving: Promise<unknown> = Promise.resolve();

  private constructor(
    file: StateFile<RecordIdentity>,
    stream: string,
    saved: RecordIdentity | undefined,
  ) {
    this.#file = file;
    this.#stream = stream;
    this.#newest = this.#saved = saved;
  }

  /** Loads the history from `file`. `stream` is the name of the log stream, for error messages. */
  static async open(file: StateFile<RecordIdentity>, stream: string): Promise<NewestRecordTracker> {
    return new NewestRecordTracker(file, stream, await file.read());
  }

  get newest(): RecordIdentity | undefined {
    return this.#newest;
  }

  add({ chain, ...mark }: RecordIdentity & { readonly chain: number }): void {
    const newest = this.#newest;
    if (newest !== undefined) {
      const ahead = mark.index - newest.index;
      const crc = ahead === 0 ? mark.crc : ahead === 1 ? chain : newest.crc;
      if (crc !== newest.crc) throw divergedHistoryError(this.#stream, newest.index);
      // Ignore a record that was seen before. After a restart, the records since the last flush are
      // read again.
      if (ahead <= 0) return;
    }
    this.#newest = mark;
  }

  save(): Promise<void> {
    const saving = this.#saving.then(async () => {
      const newest = this.#newest;
      if (newest === this.#saved) return;
      await (newest === undefined ? this.#file.remove() : this.#file.write(newest));
      this.#saved = newest;
    });
    this.#saving = saving.catch(() => undefined);
    return saving;
  }

  /** Adopts the newest record of another node, whose rows are replacing the local rows. */
  replace(newest: RecordIdentity | undefined): void {
    this.#newest = newest;
  }
}
