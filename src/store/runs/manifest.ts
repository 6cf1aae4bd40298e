/**
 * The manifest lists the run files that make up a tree. A new manifest is synced under a temporary
 * name and then renamed to "manifest", so a crash leaves either the old or the new version.
 *
 *   0   8  magic "CRONMANI"
 *   8   4  format version, little-endian
 *   12  n  varints: applied index, next run id, number of partitions; for each partition: its
 *          prefix (length, bytes), number of runs, and each run, newest first: id, file bytes,
 *          rows with a value, tombstones, deleted ranges, hidden rows, hidden bytes, first and last
 *          key (length, bytes)
 *       4  crc32 of all preceding bytes
 */
import { crc32 } from "node:zlib";
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { varintSize, writeVarint } from "../../base/protobuf.ts";
import { modifyFileAndSync, readWholeFile } from "../../ports/whole-file.ts";
import { RunTreePartitionSet } from "./partitions.ts";
import type { RunTreePartition, PartitionRun } from "./partitions.ts";
import { SortedRunFile } from "./run.ts";
import type { RunFileStore } from "./run.ts";

const manifestName = "manifest";
const magic = Buffer.from("CRONMANI", "latin1");
const formatVersion = 1;
const headBytes = 12;
const checksumBytes = 4;

export interface Manifest {
  readonly appliedIndex: LogIndex;
  /** The id for the next run file. Neither it nor any higher id has been used. */
  readonly nextId: number;
  readonly partitions: RunTreePartitionSet;
}

/** Caches the encoding of partitions, which are immutable and usually appear in many manifests. */
const encodedPartitions = new WeakMap<RunTreePartition, Buffer>();

/** Returns the temporary path at which a new manifest is written before it is renamed. */
export function temporaryManifestPath({ directory }: RunFileStore, attempt: number): string {
  return `${directory}/${manifestName}.${attempt}`;
}

/**
 * Replaces the manifest and resolves when that is durable. `attempt` must be unique to this call.
 */
export async function saveManifest(
  files: RunFileStore,
  manifest: Manifest,
  attempt: number,
): Promise<void> {
  const { disk, directory } = files;
  const path = temporaryManifestPath(files, attempt);
  await modifyFileAndSync(disk, path, (file) => file.write([encodeManifest(manifest)], 0));
  await disk.rename(path, `${directory}/${manifestName}`);
  await disk.syncDirectory(directory);
}

export function isManifestName(name: string): boolean {
  return name === manifestName;
}

/** Reads the manifest; undefined if there is none. */
export async function loadManifest(files: RunFileStore): Promise<Manifest | undefined> {
  return (await readManifest(files))?.manifest;
}

/** Works like loadManifest(), but also returns the bytes of the file. */
export async function readManifest(
  files: RunFileStore,
): Promise<{ readonly manifest: Manifest; readonly bytes: Buffer } | undefined> {
  const path = `${files.directory}/${manifestName}`;
  if (!(await files.disk.exists(path))) return undefined;
  const bytes = await readWholeFile(files.disk, path);
  const end = bytes.length - checksumBytes;
  if (end < headBytes || !bytes.subarray(0, magic.length).equals(magic)) {
    throw corruption(path, "it is not a manifest");
  }
  if (crc32(bytes.subarray(0, end)) !== bytes.readUInt32LE(end)) {
    throw corruption(path, "its checksum does not match");
  }
  const version = bytes.readUInt32LE(magic.length);
  if (version !== formatVersion) {
    throw corruption(path, `it has format ${version}, not ${formatVersion}`);
  }
  return { manifest: decodeManifest(files, new Reader(bytes)), bytes };
}

function encodeManifest({ appliedIndex, nextId, partitions }: Manifest): Buffer {
  const head = Buffer.alloc(headBytes);
  head.set(magic, 0);
  head.writeUInt32LE(formatVersion, magic.length);
  const all = [...partitions.all()];
  const chunks = [head, ...[appliedIndex, nextId, all.length].map(varint)];
  for (const partition of all) chunks.push(encodePartition(partition));
  const bytes = Buffer.concat([...chunks, Buffer.alloc(checksumBytes)]);
  const end = bytes.length - checksumBytes;
  bytes.writeUInt32LE(crc32(bytes.subarray(0, end)), end);
  return bytes;
}

function encodePartition(partition: RunTreePartition): Buffer {
  let encoded = encodedPartitions.get(partition);
  if (encoded === undefined) {
    const { prefix, entries } = partition;
    encoded = Buffer.concat([
      ...text(prefix),
      varint(entries.length),
      ...entries.flatMap(({ run: { info }, hiddenRows, hiddenBytes }) => [
        ...[info.id, info.fileBytes, info.puts, info.tombstones, info.rangeCount].map(varint),
        ...[hiddenRows, hiddenBytes].map(varint),
        ...text(info.firstKey),
        ...text(info.lastKey),
      ]),
    ]);
    encodedPartitions.set(partition, encoded);
  }
  return encoded;
}

function decodeManifest(files: RunFileStore, reader: Reader): Manifest {
  const appliedIndex = logIndex(reader.varint());
  const nextId = reader.varint();
  const partitions: RunTreePartition[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const prefix = reader.text();
    const entries: PartitionRun[] = [];
    for (let runs = reader.varint(); runs > 0; runs--) entries.push(readEntry(files, reader));
    partitions.push({ prefix, entries });
  }
  return { appliedIndex, nextId, partitions: new RunTreePartitionSet(partitions) };
}

function readEntry(files: RunFileStore, reader: Reader): PartitionRun {
  const id = reader.varint();
  const fileBytes = reader.varint();
  const puts = reader.varint();
  const tombstones = reader.varint();
  const rangeCount = reader.varint();
  const hiddenRows = reader.varint();
  const hiddenBytes = reader.varint();
  const firstKey = reader.text();
  const lastKey = reader.text();
  const info = { id, fileBytes, puts, tombstones, rangeCount, firstKey, lastKey };
  return { run: new SortedRunFile(files, info), hiddenRows, hiddenBytes };
}

function varint(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(varintSize(value));
  writeVarint(bytes, 0, value);
  return bytes;
}

function text(key: Key): Buffer[] {
  return [varint(key.length), Buffer.from(key, "latin1")];
}

class Reader {
  readonly #bytes: Buffer;
  #at = headBytes;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  varint(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 0x80) {
      const byte = this.#bytes.readUInt8(this.#at++);
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }

  text(): Key {
    const length = this.varint();
    this.#at += length;
    return this.#bytes.toString("latin1", this.#at - length, this.#at);
  }
}

function corruption(file: string, what: string): CronosError {
  return new CronosError("CORRUPTION", `Cannot open ${file}: ${what}`, { details: { file } });
}
