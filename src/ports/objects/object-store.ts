/**
 * The port for a store of immutable objects outside of this machine. The implementations are
 * s3-object-store.ts and directory-object-store.ts.
 *
 * Names are relative to the store's prefix, and have the form "folder/name". An object appears
 * completely or not at all. A failure that may pass is UNAVAILABLE, and its request may have succeeded.
 */
import type { CancelSignal } from "../../base/cancellation.ts";

export interface ObjectStore {
  /** Names the store in messages. It contains no secret. */
  readonly url: string;
  /** Stores a new object. Returns false, and changes nothing, if the name is taken. */
  create(name: string, bytes: Uint8Array, signal: CancelSignal): Promise<boolean>;
  /** Returns a buffer that the caller owns, or undefined if there is no such object. */
  read(name: string, signal: CancelSignal): Promise<Buffer | undefined>;
  /**
   * Returns the first names in a folder that follow `after`, in ascending order and without the
   * folder. Throws NOT_FOUND if the bucket or directory of the store is missing.
   */
  list(folder: string, after: string, signal: CancelSignal): Promise<ObjectNames>;
  /** Does nothing if there is no such object. */
  remove(name: string, signal: CancelSignal): Promise<void>;
}

export interface ObjectNames {
  readonly names: readonly string[];
  readonly hasMore: boolean;
}

/** A larger object or response is refused without reading all of it. */
export const OBJECT_BYTES_MAX = 8 * 1024 * 1024;
