/**
 * The name of a cluster. All its streams and subjects begin with a prefix that has this name, so
 * several databases can share a NATS account, and permissions can keep them apart.
 */

/**
 * The name used if none is configured. It is left out of stream names and subjects, for
 * compatibility with CronosDB releases that had no cluster names.
 */
export const defaultClusterName = "default";

/**
 * Names must be lowercase, because NATS stores a stream as a directory and some file systems ignore
 * case.
 */
export const clusterNamePattern = /^[a-z0-9][a-z0-9_-]{0,31}$/;

export interface ClusterNameOptions {
  /** Default: defaultClusterName. */
  readonly clusterName?: string | undefined;
}

/**
 * Returns the cluster's prefix, which starts each stream name and is the first token of each
 * subject.
 */
export function clusterPrefixOf({ clusterName = defaultClusterName }: ClusterNameOptions): string {
  return clusterName === defaultClusterName ? "cronosdb" : `cronosdb-${clusterName}`;
}

/**
 * Returns the prefix of NATS reply subjects. Replies contain data too, so each named cluster has
 * its own prefix to which permissions can be restricted. The default cluster keeps "_INBOX", which
 * existing permissions allow.
 */
export function inboxPrefixOf({ clusterName = defaultClusterName }: ClusterNameOptions): string {
  return clusterName === defaultClusterName
    ? "_INBOX"
    : `${clusterPrefixOf({ clusterName })}.inbox`;
}
