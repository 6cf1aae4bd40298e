/** The types of listBlockedKeys(). */

/** Which blocked keys to list. */
export interface BlockedKeysQuery {
  readonly topic: string;
  readonly group: string;
  /** Maximum number of items, 1 to 10,000. Default 100. */
  readonly limit?: number | undefined;
  /** Continue after the page that returned this token. */
  readonly after?: string | undefined;
}

/** A key of an ordered group whose events wait behind a dead letter. */
export interface BlockedKey {
  /** The value of the group's `perKey` tag. */
  readonly key: string;
  /** The id of the dead letter. */
  readonly id: string;
  /** The number of blocked events with this key, among those that the group has read so far. */
  readonly waiting: number;
}
