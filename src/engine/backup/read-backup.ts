/**
 * Reads backups in one file and verifies all of them: checksums, order, and each record. The first
 * one is of everything, each further one of the log behind the one before it.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { DecodedRecord } from "../../log/record.ts";
import { RecordStream } from "../../log/record-stream.ts";
import { bodyBytesMax } from "../../log/segments/segment-appender.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import { positionAfter } from "../../log/segments/segment-scanner.ts";
import { decodeBlocks } from "./backup-blocks.ts";
import type { BackupBlock } from "./backup-blocks.ts";

/** Nothing else is written, whatever a backup says. */
const storePath = /^store\/(?:base\.mdb|runs\/(?:manifest|\d{1,16}\.run))$/;

export interface NamedBackup {
  /** For messages. */
  readonly name: string;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** Gets what is in a backup, verified, in its order. */
export interface BackupReceiver {
  /** A file begins. */
  file(path: string): Promise<void>;
  /** The next bytes of the file. */
  bytes(bytes: Uint8Array): Promise<void>;
  /** The log begins behind this record. */
  log(before: LogPosition): Promise<void>;
  record(record: DecodedRecord): Promise<void>;
  /** What gets that of a further shard. */
  shard?(shard: number): Promise<BackupReceiver>;
}

export interface BackupSummary {
  /** Of the files and records in it. */
  readonly bytes: number;
  /** The newest record that is in it. */
  readonly last: LogPosition;
  /** The state of each moment from the first to the second can be restored; Unix ms. */
  readonly from: number;
  readonly until: number;
  /** It has only the log behind another backup. */
  readonly isIncrement: boolean;
}

/** The backup that another one has the further log of. */
interface PreviousBackup {
  readonly name: string;
  readonly last: LogPosition;
}

/** Verifies one backup, of everything or of the log behind another. */
export function readBackup(backup: NamedBackup): Promise<BackupSummary> {
  return read(backup, {});
}

/**
 * Reads a backup of everything and those of the log behind it, in their order. Without a receiver
 * they are only verified. Throws CORRUPTION, INVALID_ARGUMENT.
 */
export async function readBackups(
  backups: readonly NamedBackup[],
  receiver?: BackupReceiver,
): Promise<BackupSummary> {
  let all: BackupSummary | undefined;
  let previous: PreviousBackup | undefined;
  for (const backup of backups) {
    const { name } = backup;
    const { last, bytes, ...rest } = await read(backup, { receiver, previous, isOfMany: true });
    previous = { name, last };
    all = { ...rest, last, bytes: (all?.bytes ?? 0) + bytes, from: all?.from ?? rest.from };
  }
  return must(all);
}

interface BackupPlace {
  readonly receiver?: BackupReceiver | undefined;
  readonly previous?: PreviousBackup | undefined;
  /** Without a previous one it must be of everything. */
  readonly isOfMany?: boolean;
}

async function read({ name, chunks }: NamedBackup, place: BackupPlace): Promise<BackupSummary> {
  const meta = new BackupReader(name, place);
  const readers = new Map([[0, meta]]);
  let reader = meta;
  for await (const block of decodeBlocks(chunks, name)) {
    if (block.kind !== "shard") await reader.take(block);
    else {
      const known = readers.get(block.shard);
      const receiver = known ? undefined : await place.receiver?.shard?.(block.shard);
      reader = known ?? new BackupReader(name, { ...place, receiver });
      readers.set(block.shard, reader);
    }
  }
  const all = [...readers.values()].map((each) => each.summary());
  const bytes = all.reduce((sum, each) => sum + each.bytes, 0);
  return { ...meta.summary(), bytes, from: Math.max(...all.map(({ from }) => from)) };
}

class BackupReader {
  readonly #name: string;
  readonly #receiver: BackupReceiver | undefined;
  readonly #place: BackupPlace;
  #records: RecordStream | undefined;
  #before: LogPosition | undefined;
  #last: LogPosition | undefined;
  #needed = 0;
  #from = 0;
  #until: number | undefined;
  #files = 0;
  #bytes = 0;

  constructor(name: string, place: BackupPlace) {
    this.#name = name;
    this.#receiver = place.receiver;
    this.#place = place;
  }

  async take(block: BackupBlock): Promise<void> {
    if (block.kind === "file") {
      if (this.#records !== undefined) throw this.#damaged("a file follows the log");
      if (!storePath.test(block.path)) throw this.#damaged(`a file cannot be ${block.path}`);
      this.#files++;
      await this.#receiver?.file(block.path);
    } else if (block.kind === "bytes") {
      this.#bytes += block.bytes.length;
      if (this.#records !== undefined) await this.#takeRecords(this.#records, block.bytes);
      else if (this.#files === 0) throw this.#damaged("there are bytes of no file");
      else await this.#receiver?.bytes(block.bytes);
    } else if (block.kind === "log") {
      if (this.#records !== undefined) throw this.#damaged("there are two logs");
      this.#checkPlace(block.before);
      this.#records = new RecordStream(block.before, bodyBytesMax);
      this.#before = block.before;
      this.#last = block.before;
      this.#needed = block.needed;
      this.#from = block.before.time;
      await this.#receiver?.log(block.before);
    } else if (block.kind === "end" || block.kind === "shard end") {
      const { last, time } = block;
      const isWhole = this.#records?.isInRecord === false && this.#last?.index === last.index;
      if (!isWhole || this.#needed > last.index) {
        throw this.#damaged(`record ${last.index} is missing`);
      }
      this.#until = Math.max(time, last.time);
    }
  }

  summary(): BackupSummary {
    const [before, last, until] = [this.#before, this.#last, this.#until];
    if (before === undefined || last === undefined || until === undefined) {
      throw this.#damaged("it has no end");
    }
    const isIncrement = this.#files === 0 && before.index > 0;
    const from = last.index === 0 ? until : this.#from;
    return { bytes: this.#bytes, last, from, until, isIncrement };
  }

  async #takeRecords(records: RecordStream, bytes: Uint8Array): Promise<void> {
    for (const record of records.add(bytes)) {
      this.#last = positionAfter(record);
      // Before its first record there was no database.
      if (record.record.index <= Math.max(this.#needed, 1)) this.#from = record.record.time;
      await this.#receiver?.record(record);
    }
  }

  #checkPlace(before: LogPosition): void {
    const { previous, isOfMany = false } = this.#place;
    const isIncrement = this.#files === 0 && before.index > 0;
    const refused = (state: string): CronosError => {
      return new CronosError("INVALID_ARGUMENT", `Backup ${this.#name} ${state}`);
    };
    if (previous === undefined) {
      if (!isIncrement || !isOfMany) return;
      throw refused(`has only what came after record ${before.index}: name those before it, too`);
    }
    const { name, last } = previous;
    if (!isIncrement) throw refused(`is of everything: name it before ${name}, or alone`);
    if (before.index === last.index && before.chain === last.chain) return;
    if (before.index === last.index) throw refused(`is of another database or state than ${name}`);
    throw refused(`goes on behind record ${before.index}, but ${name} ends with ${last.index}`);
  }

  #damaged(problem: string): CronosError {
    return new CronosError("CORRUPTION", `Backup ${this.#name} is damaged: ${problem}`);
  }
}
