/** Restores lists, sets, sorted sets, streams and large hashes in steps, as hidden collections. */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { PackedKeyList } from "../../../base/packed-key-list.ts";
import { forEachInSteps, sortInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { fillHash, isLargeHash } from "../hashes.ts";
import type { HashField } from "../hashes.ts";
import { keyTypeCodes } from "../header.ts";
import type { KeyTypeName } from "../header.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import type { KeyOperationContext } from "../keys.ts";
import { List } from "../lists/list.ts";
import { fillList } from "../lists/lists.ts";
import { MemberSet } from "../sets/member-set.ts";
import { compareScoredMembers } from "../sorted/sorted-set.ts";
import type { ScoredMember } from "../sorted/sorted-set.ts";
import { storeSortedSet } from "../sorted/sorted-sets.ts";
import { Stream, streamEntryBytes } from "../streams/stream.ts";
import { dumpTooLargeError, repeatedNameError } from "./rdb-input.ts";
import { RestoredStreamBuilder } from "./restored-stream-builder.ts";
import { rdbElementByteSize } from "./value-elements.ts";
import type { RdbValueElement, RdbStreamElement } from "./value-elements.ts";

/** The memory limit for a decoded value. Each part counts as its size plus PART_BYTES. */
const DECODED_BYTES_MAX = 512 * 1024 * 1024;
const PART_BYTES = 128;
/** The work of storing a group, a consumer or a pending entry, as a size for forEachInSteps(). */
const STREAM_PART_BYTES = 512;

/** A decoded value. At most one of the lists has items. */
export interface DecodedParts {
  readonly elements: Buffer[];
  readonly members: PackedKeyList;
  readonly scored: ScoredMember[];
  readonly fields: HashField[];
  readonly stream: RdbStreamElement[];
  /** The value of a string. */
  text?: Buffer;
}

export function* decodeInSteps(all: Iterable<RdbValueElement | undefined>): Steps<DecodedParts> {
  const parts: DecodedParts = {
    elements: [],
    members: new PackedKeyList(),
    scored: [],
    fields: [],
    stream: [],
  };
  const names = new Set<Key>();
  const newName = (bytes: Buffer): Key => {
    const name = keyFromBytes(bytes);
    if (names.size === names.add(name).size) throw repeatedNameError();
    return name;
  };
  let total = 0;
  yield* forEachInSteps(all, (part) => {
    if (part === undefined) return 0;
    const bytes = rdbElementByteSize(part);
    if ((total += bytes + PART_BYTES) > DECODED_BYTES_MAX)
      throw dumpTooLargeError(DECODED_BYTES_MAX);
    if (part.kind === "list") parts.elements.push(part.value);
    else if (part.kind === "set") parts.members.push(part.value);
    else if (part.kind === "zset")
      parts.scored.push({ member: newName(part.value), score: part.score });
    else if (part.kind === "hash") parts.fields.push([newName(part.name), part.value]);
    else if ("value" in part) parts.text = part.value;
    else parts.stream.push(part);
    return bytes;
  });
  return parts;
}

/** Replaces the key with the value. Returns false, and writes nothing, for other kinds of values. */
export function* storeAsHiddenCollection(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, parts }: { readonly key: Key; readonly parts: DecodedParts },
): Steps<boolean> {
  const { elements, members, scored, fields } = parts;
  const hidden = (name: KeyTypeName) =>
    CollectionKeyHandle.hidden(tx, keys, { key, type: keyTypeCodes[name] });
  if (scored.length > 0) {
    const entries = yield* sortInSteps(scored, compareScoredMembers);
    yield* storeSortedSet(tx, keys, { key, entries, event: "restore" });
    return true;
  }
  if (parts.stream.length > 0) {
    const stream = Stream.hidden(tx, keys, key);
    const builder = new RestoredStreamBuilder(tx, stream);
    yield* forEachInSteps(parts.stream, (part) => {
      builder.add(part);
      return part.kind === "entry" ? streamEntryBytes(part) : STREAM_PART_BYTES;
    });
    builder.save(tx, "restore");
    stream.reveal(tx, "restore");
    return true;
  }
  let collection: CollectionKeyHandle;
  let list: List | undefined;
  if (elements.length > 0) {
    list = new List(tx, (collection = hidden("list")));
    yield* fillList(tx, list, elements);
  } else if (members.length > 0) {
    const set = new MemberSet(tx, (collection = hidden("set")));
    if (!(yield* set.fill(tx, members))) throw repeatedNameError();
  } else if (tx.allowsHashIds === true && (yield* isLargeHash(fields))) {
    yield* fillHash(tx, (collection = hidden("hash")), fields);
  } else return false;
  collection.removeOldValue(tx);
  (list ?? collection).save(tx, "restore");
  return true;
}
