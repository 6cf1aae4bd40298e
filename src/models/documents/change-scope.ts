/** What a client can watch: a bucket, a namespace, or everything. */

/** "": everything; a namespace; a namespace, "\0", and a bucket. */
export type WatchedScope = string;

/** A change with the bucket "" concerns all buckets of its namespace. */
export interface BucketPlace {
  readonly namespace: string;
  readonly bucket: string;
}

export function scopeOf(namespace?: string, bucket?: string): WatchedScope {
  if (namespace === undefined) return "";
  return bucket === undefined ? namespace : `${namespace}\0${bucket}`;
}

/** The scope itself and those that contain it. */
export function scopesAround(scope: WatchedScope): readonly WatchedScope[] {
  if (scope === "") return [""];
  const end = scope.indexOf("\0");
  return end < 0 ? [scope, ""] : [scope, scope.slice(0, end), ""];
}

/** Whether `inner` is `outer` or a part of it. */
export function containsScope(outer: WatchedScope, inner: WatchedScope): boolean {
  return scopesAround(inner).includes(outer);
}

/** Whether a client that watches `scope` gets the changes of `changed`, the scope of a place. */
export function concerns(scope: WatchedScope, changed: WatchedScope): boolean {
  return containsScope(scope, changed) || (changed.endsWith("\0") && scope.startsWith(changed));
}

export function overlaps(a: WatchedScope, b: WatchedScope): boolean {
  return containsScope(a, b) || containsScope(b, a);
}
