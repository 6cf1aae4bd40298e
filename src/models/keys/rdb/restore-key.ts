/** RESTORE: creates a key from a payload of DUMP, element by element. */
import { isCronosError } from "../../../base/errors.ts";
import { keyFromBytes, keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { setHashFields } from "../hashes.ts";
import { keyTypeCodes } from "../header.ts";
import { withoutNotifications } from "../key-transfer.ts";
import { KeyCommandError } from "../key-error.ts";
import { notifyKeyChanged, findHeaderForWrite, putExpiry, removeKey } from "../keys.ts";
import type { KeyOperationContext } from "../keys.ts";
import { List } from "../lists/list.ts";
import { MemberSet } from "../sets/member-set.ts";
import { SortedSet } from "../sorted/sorted-set.ts";
import { ConsumerGroup } from "../streams/consumer-group.ts";
import { Stream } from "../streams/stream.ts";
import { setString } from "../strings.ts";
import { verifyAndStripDumpFooter, verifyAndStripDumpFooterInSteps } from "./payload-footer.ts";
import { RdbInput, repeatedNameError } from "./rdb-input.ts";
import type { RdbParseGenerator } from "./rdb-input.ts";
import {
  runRdbParserOnBuffer,
  valueReadersByRdbType,
  runRdbParserWithPauses,
} from "./read-value.ts";
import { RestoredStreamBuilder } from "./restored-stream-builder.ts";
import type { RdbValueElement } from "./value-elements.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import { decodeInSteps, storeAsHiddenCollection } from "./restore-collection.ts";

/**
 * The limit on the decompressed size of a payload's compressed strings.
 */
const UNPACKED_BYTES_MAX = 32 * 1024 * 1024;
const BATCH_FIELDS = 1000;
const badData = "ERR Bad data format";

export interface RestoreRequest {
  readonly key: Key;
  readonly payload: Buffer;
  /** The expiry in Unix ms, or 0 for none. */
  readonly expiry: number;
  readonly replace: boolean;
}

export function* restoreKey(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  restore: RestoreRequest,
): Steps<void> {
  const { key, payload, expiry } = restore;
  const old = findHeaderForWrite(tx, keys, key);
  if (old !== undefined && !restore.replace)
    throw new KeyCommandError("BUSYKEY Target key name already exists.");
  const quiet = { space: keys.space, now: keys.now, watcher: withoutNotifications(keys.watcher) };
  try {
    const body = yield* verifyAndStripDumpFooterInSteps(payload);
    const parts = yield* decodeInSteps(
      runRdbParserWithPauses(body.subarray(1), valueReaderOf(body)),
    );
    if (!(yield* storeAsHiddenCollection(tx, quiet, { key, parts }))) {
      if (old !== undefined) removeKey(tx, keys, { key, row: old });
      const builder = new RestoredKeyBuilder(tx, quiet, key);
      if (parts.text !== undefined) builder.add({ kind: "string", value: parts.text });
      yield* forEachInSteps(parts.fields, ([name, value]) => {
        builder.add({ kind: "hash", name: keyToBytes(name), value });
        return name.length + value.length;
      });
      builder.finish();
    }
  } catch (error) {
    throw isCronosError(error, "INVALID_ARGUMENT") ? new KeyCommandError(badData) : error;
  }
  const row = findHeaderForWrite(tx, keys, key);
  if (row === undefined) throw new KeyCommandError(badData);
  if (expiry !== 0 && expiry <= keys.now) {
    removeKey(tx, keys, { key, row });
    if (old !== undefined) notifyKeyChanged(tx, keys, { event: "del", key });
    return;
  }
  putExpiry(tx, keys, { key, row, expiry });
  for (const event of ["new", "restore"]) notifyKeyChanged(tx, keys, { event, key });
}

export function decodeDumpPayload(payload: Buffer): Iterable<RdbValueElement> {
  const body = verifyAndStripDumpFooter(payload);
  return runRdbParserOnBuffer(body.subarray(1), valueReaderOf(body));
}

function valueReaderOf(body: Buffer): RdbParseGenerator<void, RdbValueElement> {
  const type = body[0] ?? 0;
  const read = valueReadersByRdbType[type];
  if (read === undefined)
    throw new KeyCommandError(`${badData}: RDB type ${type} is not supported`);
  return read(new RdbInput(UNPACKED_BYTES_MAX));
}

/**
 * Builds a key from decoded parts. The key must be new, or hold only earlier parts of the same
 * value.
 */
export class RestoredKeyBuilder {
  readonly #tx: Transaction;
  readonly #keys: KeyOperationContext;
  readonly #key: Key;
  readonly #fields: [Key, Buffer][] = [];
  #list: List | undefined;
  #set: MemberSet | undefined;
  #sorted: SortedSet | undefined;
  #stream: RestoredStreamBuilder | undefined;

  constructor(tx: Transaction, keys: KeyOperationContext, key: Key) {
    this.#tx = tx;
    this.#keys = keys;
    this.#key = key;
  }

  add(part: RdbValueElement): void {
    const tx = this.#tx;
    const keys = this.#keys;
    const key = this.#key;
    switch (part.kind) {
      case "string":
        return setString(tx, keys, { key, value: part.value });
      case "hash":
        if (this.#fields.length === BATCH_FIELDS) this.#saveFields();
        return void this.#fields.push([keyFromBytes(part.name), part.value]);
      case "list":
        this.#list ??= new List(
          tx,
          CollectionKeyHandle.open(tx, keys, { key, type: keyTypeCodes.list }),
        );
        return this.#list.insert(tx, this.#list.length, [part.value]);
      case "set":
        this.#set ??= new MemberSet(
          tx,
          CollectionKeyHandle.open(tx, keys, { key, type: keyTypeCodes.set }),
        );
        return requireNew(this.#set.add(tx, keyFromBytes(part.value)));
      case "zset": {
        const member = keyFromBytes(part.value);
        this.#sorted ??= new SortedSet(
          tx,
          CollectionKeyHandle.open(tx, keys, { key, type: keyTypeCodes.zset }),
        );
        requireNew(this.#sorted.scoreOf(member) === undefined);
        return this.#sorted.set(tx, { member, score: part.score }, undefined);
      }
      default:
        this.#stream ??= new RestoredStreamBuilder(tx, Stream.open(tx, keys, key));
        return this.#stream.add(part);
    }
  }

  /** Directs the following consumer and pending-entry parts to an existing consumer group. */
  continueGroup(name: Key): void {
    const stream = Stream.open(this.#tx, this.#keys, this.#key);
    this.#stream = new RestoredStreamBuilder(this.#tx, stream, ConsumerGroup.find(stream, name));
  }

  finish(): void {
    if (this.#fields.length > 0) this.#saveFields();
    const open = this.#list ?? this.#set?.collection ?? this.#sorted ?? this.#stream;
    open?.save(this.#tx, "restore");
  }

  #saveFields(): void {
    const fields = this.#fields.splice(0);
    requireNew(setHashFields(this.#tx, this.#keys, { key: this.#key, fields }) === fields.length);
  }
}

function requireNew(isNew: boolean): void {
  if (!isNew) throw repeatedNameError();
}
