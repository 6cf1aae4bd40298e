/**
 * The name of a cluster. All its streams and subjects begin with a prefix that has this name, so
 * several databases can share a NATS account, and permissions can keep them apart.
 */

/** Its prefix has no name, as in the releases that had no names. */
export const defaultClusterName = "default";

/** Lower case only: a stream is a directory, and some file systems ignore case. */
export const clusterNamePattern = /^[a-z0-9][a-z0-9_-]{0,31}$/;

export interface InCluster {
  /** Default: defaultClusterName. */
  readonly clusterName?: string | undefined;
}

/** The beginning of each stream's name, and the first token of each subject. */
export function prefixOf({ clusterName = defaultClusterName }: InCluster): string {
  return clusterName === defaultClusterName ? "cronosdb" : `cronosdb-${clusterName}`;
}

/** Replies contain rows, too. The default is that of NATS, which existing permissions allow. */
export function inboxPrefixOf({ clusterName = defaultClusterName }: InCluster): string {
  return clusterName === defaultClusterName ? "_INBOX" : `${prefixOf({ clusterName })}.inbox`;
}
