/** The scopes that a client can watch: a bucket, a namespace or the whole database. */

/** A scope as a string: "" for the whole database, "namespace", or "namespace\0bucket". */
export type WatchedScope = string;

/** The qualified name of a bucket. An empty `bucket` stands for all buckets of the namespace. */
export interface QualifiedBucketName {
  readonly namespace: string;
  readonly bucket: string;
}

export function encodeWatchedScope(namespace?: string, bucket?: string): WatchedScope {
  if (namespace === undefined) return "";
  return bucket === undefined ? namespace : `${namespace}\0${bucket}`;
}

/** Returns "" for the whole database. */
export function namespaceOfScope(scope: WatchedScope): string {
  const end = scope.indexOf("\0");
  return end < 0 ? scope : scope.slice(0, end);
}

/** Returns the scope followed by all scopes that contain it. */
export function enclosingScopes(scope: WatchedScope): readonly WatchedScope[] {
  if (scope === "") return [""];
  const end = scope.indexOf("\0");
  return end < 0 ? [scope, ""] : [scope, scope.slice(0, end), ""];
}

/** Whether `inner` is `outer` or a part of it. */
export function containsScope(outer: WatchedScope, inner: WatchedScope): boolean {
  return enclosingScopes(inner).includes(outer);
}

/** Returns whether a client that watches `scope` receives changes made in `changed`. */
export function isScopeAffected(scope: WatchedScope, changed: WatchedScope): boolean {
  return containsScope(scope, changed) || (changed.endsWith("\0") && scope.startsWith(changed));
}

export function scopesOverlap(a: WatchedScope, b: WatchedScope): boolean {
  return containsScope(a, b) || containsScope(b, a);
}
