/** Reads and writes the objects of a continuous backup, and repeats requests that fail briefly. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { rejectOnAbort } from "../../../base/cancellation.ts";
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { retry } from "../../../ports/backoff.ts";
import type { Clock } from "../../../ports/clock.ts";
import { freeBuffer } from "../../../ports/free-buffer.ts";
import type { ObjectStore } from "../../../ports/objects/object-store.ts";
import {
  ENTRY_FOLDER,
  entryName,
  entryOfObject,
  formatEntryNumber,
  parseEntryNumber,
  partName,
} from "./archive-entry.ts";
import type { ArchiveEntry, EntryDescription } from "./archive-entry.ts";
import { parseObject } from "./object-codec.ts";
import type { ObjectCodec, SealedObject } from "./object-codec.ts";

/** How many objects are downloaded ahead. Small increments are limited by the round trip. */
const READ_AHEAD = 8;
/** Parts are large, and a running database reads them back within its memory. */
const PARTS_AHEAD = 3;

export interface ArchiveDependencies {
  readonly store: ObjectStore;
  readonly codec: ObjectCodec;
  readonly clock: Clock;
}

/** What one task, such as an upload, allows its requests. */
export interface RequestPolicy {
  readonly signal: CancelSignal;
  /** How long a request is repeated after failures that may pass. */
  readonly retryMs: number;
}

export class Archive {
  readonly url: string;
  readonly signal: CancelSignal;
  readonly #deps: ArchiveDependencies;
  readonly #retryMs: number;

  constructor(deps: ArchiveDependencies, policy: RequestPolicy) {
    this.url = deps.store.url;
    this.#deps = deps;
    this.signal = policy.signal;
    this.#retryMs = policy.retryMs;
  }

  /** Returns the numbers of the entries after `after`, in ascending order. */
  async numbers(after = 0): Promise<number[]> {
    const names = await this.names(ENTRY_FOLDER, after > 0 ? formatEntryNumber(after) : "");
    return names.flatMap((name) => parseEntryNumber(name) ?? []).filter((it) => it > after);
  }

  async names(folder: string, start = ""): Promise<string[]> {
    const all: string[] = [];
    for (let after = start; ;) {
      const page = await this.#request((store, signal) => store.list(folder, after, signal));
      for (const name of page.names) all.push(name);
      if (!page.hasMore) return all.sort();
      const last = page.names.at(-1) ?? "";
      if (last <= after) throw new CronosError("UNAVAILABLE", `${this.url} repeats its listing`);
      after = last;
    }
  }

  /** Throws CORRUPTION if the entry is missing or damaged. */
  async entry(number: number): Promise<ArchiveEntry> {
    return entryOfObject(await this.#read(entryName(number)), number);
  }

  entries(numbers: readonly number[]): AsyncGenerator<ArchiveEntry, void> {
    return readAhead(numbers, (number) => this.entry(number));
  }

  /** Yields the entry's backup file. A chunk is valid until the next one is requested. */
  async *contentOf({ upload, parts, object }: ArchiveEntry): AsyncGenerator<Uint8Array, void> {
    const { codec } = this.#deps;
    // This comes first, so that a wrong key is reported before anything is downloaded.
    const last = await codec.open(object);
    const indexes = Array.from({ length: parts }, (_, index) => index);
    const read = (index: number) => this.#read(partName(upload, index));
    for await (const part of readAhead(indexes, read, PARTS_AHEAD)) {
      const content = await codec.open(part, { isFull: true });
      freeBuffer(part.body);
      yield content;
      freeBuffer(content);
    }
    yield last;
  }

  /** Whether this archive's key, or lack of one, fits the entry. */
  canOpen({ object }: ArchiveEntry): Promise<boolean> {
    return this.#deps.codec.open(object).then(
      () => true,
      () => false,
    );
  }

  /** Whether the entry is encrypted, while new entries would not be. */
  lacksKeyFor({ object }: ArchiveEntry): boolean {
    return object.salt !== undefined && !this.#deps.codec.hasKey;
  }

  async putPart(upload: string, index: number, content: Uint8Array): Promise<void> {
    const name = partName(upload, index);
    const bytes = await this.#deps.codec.seal(name, content);
    // The name is unique, so it can only be taken by an attempt whose response was lost.
    await this.#request((store, signal) => store.create(name, bytes, signal));
    // After a failure, a request may still be using the bytes.
    freeBuffer(bytes);
  }

  /** Returns false if another entry has the number. */
  async putEntry(description: EntryDescription, content: Uint8Array): Promise<boolean> {
    const name = entryName(description.number);
    const bytes = await this.#deps.codec.seal(name, content, description);
    if (await this.#request((store, signal) => store.create(name, bytes, signal))) return true;
    // An earlier attempt may have succeeded without a response.
    return (await this.entry(description.number)).upload === description.upload;
  }

  async remove(names: readonly string[]): Promise<void> {
    const removing = readAhead(names, (name) => {
      return this.#request((store, signal) => store.remove(name, signal));
    });
    while ((await removing.next()).done !== true);
  }

  async #read(name: string): Promise<SealedObject> {
    const bytes = await this.#request((store, signal) => store.read(name, signal));
    if (bytes !== undefined) return parseObject(bytes, name, this.url);
    const file = `${this.url}/${name}`;
    throw new CronosError("CORRUPTION", `Object ${file} is missing`, { details: { file } });
  }

  #request<T>(send: (store: ObjectStore, signal: CancelSignal) => Promise<T>): Promise<T> {
    const { store, clock } = this.#deps;
    const { signal } = this;
    const isTransient = (error: unknown) => !signal.aborted && isCronosError(error, "UNAVAILABLE");
    const policy = { firstMs: 100, maxMs: 2000, forMs: this.#retryMs, isTransient };
    const attempts = retry(clock, policy, async () => {
      signal.throwIfAborted();
      return send(store, signal);
    });
    return rejectOnAbort(attempts, signal);
  }
}

/** Yields the results in order, while the next few are already being fetched. */
async function* readAhead<Key, T>(
  keys: readonly Key[],
  fetch: (key: Key) => Promise<T>,
  count = READ_AHEAD,
): AsyncGenerator<T, void> {
  const pending: Promise<T>[] = [];
  for (const key of keys) {
    const fetching = fetch(key);
    // A failure is reported in its turn, if the reader gets that far.
    fetching.catch(() => {});
    pending.push(fetching);
    if (pending.length === count) yield await (pending.shift() as Promise<T>);
  }
  for (const fetching of pending) yield await fetching;
}
