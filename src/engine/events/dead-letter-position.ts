/**
 * Positions in the list of a topic's dead letters, which is ordered by group name, partition and
 * offset. Rows are ordered by group id instead, which depends on the shard that created the group.
 *
 * A page token is the row key followed by the group's name, so it outlives its group. Until all
 * nodes support "deadLettersByName", the list is in row order and tokens have no name.
 */
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import {
  deadLetterKey,
  deadLettersPrefix,
  readDeadLetterKey,
} from "../../models/events/topics/rows.ts";
import { throwInvalidPageToken } from "../common/page.ts";

const KEY_BYTES = deadLetterKey(0, 0, { partition: 0, offset: 0 }).length;

export interface DeadLetterPosition {
  readonly key: Key;
  readonly group: string | undefined;
}

export function encodeDeadLetterPosition({ key, group = "" }: DeadLetterPosition): string {
  return Buffer.concat([keyToBytes(key), Buffer.from(group)]).toString("base64url");
}

export function decodeDeadLetterPosition(token: string, topicId: number): DeadLetterPosition {
  const bytes = Buffer.from(token, "base64url");
  const key = keyFromBytes(bytes.subarray(0, KEY_BYTES));
  if (!key.startsWith(deadLettersPrefix(topicId))) throwInvalidPageToken(token);
  return { key, group: bytes.toString("utf8", KEY_BYTES) || undefined };
}

/** Returns a string that sorts in the order of the list. */
export function rankOfDeadLetter({ key, group }: DeadLetterPosition): string {
  return group === undefined ? key : `${group}\x00${deadLetterKey(0, 0, readDeadLetterKey(key))}`;
}

/** A listing that has begun keeps its order, so that no page repeats or skips dead letters. */
export function isListedByName(
  after: DeadLetterPosition | undefined,
  isSupported: boolean,
): boolean {
  return after === undefined ? isSupported : after.group !== undefined;
}
