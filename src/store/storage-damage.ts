/**
 * The callback that a base tree invokes when stored bytes fail verification. It supplies a readable
 * name of the row for the error message, and notifies the tree's owner as soon as damage is found.
 */
import type { Key } from "../base/key.ts";

export interface StorageDamage {
  readonly file: string;
  /** The key that was being read, if it is known. */
  readonly key: Key | undefined;
  /** A description of the damage, such as "its checksum does not match". */
  readonly problem: string;
}

/** Returns a readable name of the damaged row, or undefined if none is known. */
export type DamagedRowDescriber = (damage: StorageDamage) => string | undefined;
