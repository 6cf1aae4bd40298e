/**
 * Reads single-file backups and verifies their checksums, their block order and every record. In a
 * chain of backups, the first is a full backup and each later one is an increment of its
 * predecessor.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { DecodedRecord } from "../../log/record.ts";
import { RecordStreamDecoder } from "../../log/record-stream.ts";
import { RECORD_BODY_BYTES_MAX } from "../../log/segments/segment-appender.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import { logPositionAfterRecord } from "../../log/segments/segment-scanner.ts";
import { decodeBlocks } from "./backup-blocks.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { lastRecordOfShard, nonMetaShardsOf, formatShards } from "./increment.ts";
import type { BackupEndPosition, ShardBackupEndPosition } from "./increment.ts";

/** The only paths that a restore may write, whatever the backup contains. */
const storePath = /^store\/(?:base\.mdb|runs\/(?:manifest|\d{1,16}\.run))$/;

export interface NamedBackup {
  /** The name to use in error messages. */
  readonly name: string;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** A full backup and its increments, in order. */
export type BackupChain = Iterable<NamedBackup> | AsyncIterable<NamedBackup>;

/** Receives the verified contents of a backup, in order. */
export interface BackupReceiver {
  /** Starts a new file. */
  file(path: string): Promise<void>;
  /** Receives the next bytes of the current file. */
  bytes(bytes: Uint8Array): Promise<void>;
  /** Starts the log, whose first record follows `before`. */
  log(before: LogPosition): Promise<void>;
  record(record: DecodedRecord): Promise<void>;
  /** Returns the receiver for a non-meta shard. It is called again for each backup in the chain. */
  shard?(shard: number): Promise<BackupReceiver>;
}

export interface BackupSummary {
  /** The total size of the backup's files and records. */
  readonly bytes: number;
  /** The newest record in the backup. With several shards, it is the meta shard's. */
  readonly last: LogPosition;
  /** The newest record of each non-meta shard. */
  readonly further: readonly ShardBackupEndPosition[];
  /** Any point in time between `from` and `until` (Unix ms) can be restored. */
  readonly from: number;
  readonly until: number;
  /** True if the backup contains only the log records written since another backup. */
  readonly isIncrement: boolean;
}

/** The backup that an incremental backup continues. */
interface PreviousBackup {
  readonly name: string;
  readonly end: BackupEndPosition;
}

/** Returns the position from which the next incremental backup starts. */
export function endOfBackup({ last, further }: BackupSummary): BackupEndPosition {
  return { index: last.index, chain: last.chain, further };
}

/** Verifies a single full or incremental backup. */
export function readBackup(backup: NamedBackup, receiver?: BackupReceiver): Promise<BackupSummary> {
  return read(backup, { receiver });
}

/**
 * Reads a full backup followed by its increments, in order. Without a receiver, they are only
 * verified. Throws CORRUPTION for a damaged backup and INVALID_ARGUMENT for a broken chain.
 */
export async function readBackups(
  backups: BackupChain,
  receiver?: BackupReceiver,
): Promise<BackupSummary> {
  let all: BackupSummary | undefined;
  let previous: PreviousBackup | undefined;
  for await (const backup of backups) {
    const one = await read(backup, { receiver, previous, isOfMany: true });
    previous = { name: backup.name, end: endOfBackup(one) };
    all = { ...one, bytes: (all?.bytes ?? 0) + one.bytes, from: all?.from ?? one.from };
  }
  return must(all);
}

interface ChainContext {
  readonly receiver?: BackupReceiver | undefined;
  readonly previous?: PreviousBackup | undefined;
  /** True when reading a chain, whose first backup must be a full backup. */
  readonly isOfMany?: boolean;
}

async function read({ name, chunks }: NamedBackup, context: ChainContext): Promise<BackupSummary> {
  const { previous } = context;
  const meta = new BackupReader(name, META_SHARD, context);
  const readers = new Map([[META_SHARD, meta]]);
  let reader = meta;
  for await (const block of decodeBlocks(chunks, name)) {
    if (block.kind !== "shard") await reader.take(block);
    else {
      const { shard } = block;
      if (previous && !lastRecordOfShard(previous.end, shard)) {
        throw otherShards(`${name} has shard ${shard}`, previous);
      }
      const known = readers.get(shard);
      const receiver = known ? undefined : await context.receiver?.shard?.(shard);
      reader = known ?? new BackupReader(name, shard, { ...context, receiver });
      readers.set(shard, reader);
    }
  }
  const all = Array.from(readers, ([shard, each]) => ({ shard, ...each.summary() }));
  const further = all.slice(1).map(({ shard, last: { index, chain } }) => {
    return { shard, index, chain };
  });
  if (previous && further.length < nonMetaShardsOf(previous.end).length) {
    throw otherShards(`${name} has ${formatShards(nonMetaShardsOf({ further }))}`, previous);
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
  const text = `Backup ${state}, but ${name} has ${formatShards(nonMetaShardsOf(end))}`;
  return new CronosError("INVALID_ARGUMENT", `${text}: the backups are not consecutive`);
}

/** Verifies the blocks of one shard and forwards them to the receiver. */
class BackupReader {
  readonly #name: string;
  readonly #shard: number;
  readonly #receiver: BackupReceiver | undefined;
  readonly #context: ChainContext;
  #records: RecordStreamDecoder | undefined;
  #before: LogPosition | undefined;
  #last: LogPosition | undefined;
  #needed = 0;
  #from = 0;
  #until: number | undefined;
  #files = 0;
  #bytes = 0;

  constructor(name: string, shard: number, context: ChainContext) {
    this.#name = name;
    this.#shard = shard;
    this.#receiver = context.receiver;
    this.#context = context;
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
      this.#checkChainOrder(block.before);
      this.#records = new RecordStreamDecoder(block.before, RECORD_BODY_BYTES_MAX);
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

  async #takeRecords(records: RecordStreamDecoder, bytes: Uint8Array): Promise<void> {
    for (const record of records.add(bytes)) {
      this.#last = logPositionAfterRecord(record);
      // The database did not exist before its first record, so no earlier time can be restored.
      if (record.record.index <= Math.max(this.#needed, 1)) this.#from = record.record.time;
      await this.#receiver?.record(record);
    }
  }

  #checkChainOrder(before: LogPosition): void {
    const { previous, isOfMany = false } = this.#context;
    const isIncrement = this.#files === 0 && before.index > 0;
    const refused = (state: string): CronosError => {
      const part = this.#shard === META_SHARD ? "" : ` (shard ${this.#shard})`;
      return new CronosError("INVALID_ARGUMENT", `Backup ${this.#name}${part} ${state}`);
    };
    if (previous === undefined) {
      if (!isIncrement || !isOfMany) return;
      throw refused(`has only changes after record ${before.index}: list earlier backups first`);
    }
    const { name } = previous;
    const last = must(lastRecordOfShard(previous.end, this.#shard));
    // If the shard was empty in the previous backup, its increment starts at the first record.
    if (this.#shard !== META_SHARD && this.#files + last.index + before.index === 0) return;
    if (!isIncrement) throw refused(`is a full backup: list it before ${name}, or alone`);
    if (before.index === last.index && before.chain === last.chain) return;
    if (before.index === last.index) throw refused(`is of another database or state than ${name}`);
    throw refused(`continues after record ${before.index}, but ${name} ends with ${last.index}`);
  }

  #damaged(problem: string): CronosError {
    return new CronosError("CORRUPTION", `Backup ${this.#name} is damaged: ${problem}`);
  }
}
