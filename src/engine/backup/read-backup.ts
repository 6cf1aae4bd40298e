/**
 * Reads backups in one file and verifies all of them: checksums, order, and each record. The first
 * one is of everything, each further one of the log behind the one before it.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { META } from "../../cluster/slot-map.ts";
import type { DecodedRecord } from "../../log/record.ts";
import { RecordStream } from "../../log/record-stream.ts";
import { bodyBytesMax } from "../../log/segments/segment-appender.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import { positionAfter } from "../../log/segments/segment-scanner.ts";
import { decodeBlocks } from "./backup-blocks.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { endOfShard, shardsOf, shownShards } from "./increment.ts";
import type { BackupEnd, ShardEnd } from "./increment.ts";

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
  /** What gets that of a further shard; asked again for each backup. */
  shard?(shard: number): Promise<BackupReceiver>;
}

export interface BackupSummary {
  /** Of the files and records in it. */
  readonly bytes: number;
  /** The newest record that is in it; of the meta shard if there are several. */
  readonly last: LogPosition;
  /** Those of the other shards. */
  readonly further: readonly ShardEnd[];
  /** The state of each moment from the first to the second can be restored; Unix ms. */
  readonly from: number;
  readonly until: number;
  /** It has only the log behind another backup. */
  readonly isIncrement: boolean;
}

/** The backup that another one has the further log of. */
interface PreviousBackup {
  readonly name: string;
  readonly end: BackupEnd;
}

/** What a backup of the log behind this one must know of it. */
export function endOfBackup({ last, further }: BackupSummary): BackupEnd {
  return { index: last.index, chain: last.chain, further };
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
    const one = await read(backup, { receiver, previous, isOfMany: true });
    previous = { name: backup.name, end: endOfBackup(one) };
    all = { ...one, bytes: (all?.bytes ?? 0) + one.bytes, from: all?.from ?? one.from };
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
  const { previous } = place;
  const meta = new BackupReader(name, META, place);
  const readers = new Map([[META, meta]]);
  let reader = meta;
  for await (const block of decodeBlocks(chunks, name)) {
    if (block.kind !== "shard") await reader.take(block);
    else {
      const { shard } = block;
      if (previous && !endOfShard(previous.end, shard)) {
        throw otherShards(`${name} has shard ${shard}`, previous);
      }
      const known = readers.get(shard);
      const receiver = known ? undefined : await place.receiver?.shard?.(shard);
      reader = known ?? new BackupReader(name, shard, { ...place, receiver });
      readers.set(shard, reader);
    }
  }
  const all = Array.from(readers, ([shard, each]) => ({ shard, ...each.summary() }));
  const further = all.slice(1).map(({ shard, last: { index, chain } }) => {
    return { shard, index, chain };
  });
  if (previous && further.length < shardsOf(previous.end).length) {
    throw otherShards(`${name} has ${shownShards(shardsOf({ further }))}`, previous);
  }
  return {
    last: meta.summary().last,
    further,
    bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
    from: Math.max(...all.map(({ from }) => from)),
    until: Math.max(...all.map(({ until }) => until)),
    isIncrement: all.some(({ isIncrement }) => isIncrement),
  };
}

function otherShards(state: string, { name, end }: PreviousBackup): CronosError {
  const text = `Backup ${state}, but ${name} has ${shownShards(shardsOf(end))}`;
  return new CronosError("INVALID_ARGUMENT", `${text}: the backups are not consecutive`);
}

/** Of one shard. */
class BackupReader {
  readonly #name: string;
  readonly #shard: number;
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

  constructor(name: string, shard: number, place: BackupPlace) {
    this.#name = name;
    this.#shard = shard;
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
      else if (this.#files === 0) throw this.#damaged("there is data outside of any file");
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

  summary(): Omit<BackupSummary, "further"> {
    const before = this.#before;
    const last = this.#last;
    const until = this.#until;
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
      const part = this.#shard === META ? "" : ` (shard ${this.#shard})`;
      return new CronosError("INVALID_ARGUMENT", `Backup ${this.#name}${part} ${state}`);
    };
    if (previous === undefined) {
      if (!isIncrement || !isOfMany) return;
      throw refused(`has only changes after record ${before.index}: list earlier backups first`);
    }
    const { name } = previous;
    const last = must(endOfShard(previous.end, this.#shard));
    // Behind a shard that had no record yet, all of it is new.
    if (this.#shard !== META && this.#files + last.index + before.index === 0) return;
    if (!isIncrement) throw refused(`is a full backup: list it before ${name}, or alone`);
    if (before.index === last.index && before.chain === last.chain) return;
    if (before.index === last.index) throw refused(`is of another database or state than ${name}`);
    throw refused(`continues after record ${before.index}, but ${name} ends with ${last.index}`);
  }

  #damaged(problem: string): CronosError {
    return new CronosError("CORRUPTION", `Backup ${this.#name} is damaged: ${problem}`);
  }
}
