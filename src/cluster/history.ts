/**
 * Tracks the index and checksum of the newest record that a node has seen. They are saved before
 * each flush, so the rows on disk never include a later record, even after a crash during the
 * flush. log/jetstream/own-history.ts compares them with the stream.
 */
import { otherHistory } from "../log/jetstream/own-history.ts";
import type { OwnHistory, RecordMark } from "../log/jetstream/own-history.ts";
import type { Disk } from "../ports/disk.ts";
import { stateFile } from "./state-file.ts";
import type { StateFile } from "./state-file.ts";

export function historyFile(disk: Disk, directory: string): StateFile<RecordMark> {
  return stateFile<RecordMark>(disk, directory, "history");
}

export class NodeHistory implements OwnHistory {
  readonly #file: StateFile<RecordMark>;
  readonly #stream: string;
  #newest: RecordMark | undefined;
  #saved: RecordMark | undefined;
  #saving: Promise<unknown> = Promise.resolve();

  private constructor(file: StateFile<RecordMark>, stream: string, saved: RecordMark | undefined) {
    this.#file = file;
    this.#stream = stream;
    this.#newest = this.#saved = saved;
  }

  /** `stream` is named in errors. */
  static async open(file: StateFile<RecordMark>, stream: string): Promise<NodeHistory> {
    return new NodeHistory(file, stream, await file.read());
  }

  get newest(): RecordMark | undefined {
    return this.#newest;
  }

  add({ chain, ...mark }: RecordMark & { readonly chain: number }): void {
    const newest = this.#newest;
    if (newest !== undefined) {
      const ahead = mark.index - newest.index;
      const crc = ahead === 0 ? mark.crc : ahead === 1 ? chain : newest.crc;
      if (crc !== newest.crc) throw otherHistory(this.#stream, newest.index);
      // After a restart, the records since the last flush are read again.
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
  replace(newest: RecordMark | undefined): void {
    this.#newest = newest;
  }
}
